/* Reads the config of an exported model, all but its nodes, which exported_build.c interprets. */
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/families/exported.h"
#include "training/model/families/family.h"
#include "training/model/hf_fields.h"

enum { VERSION = 3, NOTES_MAX = 32, VALUES_MAX = 1 << 16, SAMPLES_MAX = 1 << 30 };
static const uint64_t WIDTH_MAX = UINT32_MAX;

/* A model's tensors may not have these names, which programs use for their other inputs and
   outputs. */
static const char reserved[] = "x y seed step loss count";

/* The top level of the file. */
struct parts {
    struct gm_exported_part training; /* It is first, so that its fields' offsets hold here too. */
    uint64_t version;
    uint32_t x, y;
    const json_t *parameters, *frozen, *constants, *fields, *nodes, *notes;
    const json_t *statistics, *masks, *evaluation;
    const char *source;
};

const struct gm_exported *gm_exported_of(const struct gm_model *model)
{
    return model->family == &gm_family_exported ? model->config : NULL;
}

bool gm_exported_is_config(const json_t *config)
{
    const char *type = json_string_value(json_object_get(config, "model_type"));
    return type != NULL && strcmp(type, gm_family_exported.model_type) == 0;
}

bool gm_exported_is_file(const char *folder, const char *name)
{
    struct gm_json *config = gm_json_find(folder, name);
    const bool exported = config != NULL && gm_exported_is_config(config->root);
    gm_json_free(config);
    return exported;
}

bool gm_exported_has_tensor(const struct gm_exported *graph, const char *name)
{
    for (uint32_t i = 0; i < graph->tensor_count; i++) {
        if (strcmp(graph->tensors[i].name, name) == 0)
            return true;
    }
    return false;
}

static enum gm_status list_check(const struct gm_json *doc, const json_t *list, const char *path,
                                 size_t least, size_t most, struct gm_error *err)
{
    const size_t count = json_array_size(list);
    if ((list == NULL || json_is_array(list)) && count >= least && count <= most)
        return GM_OK;
    return gm_json_fail(doc, path, count > most ? GM_LIMIT : GM_INVALID, err,
                        "expected a list of %zu to %zu entries, and found %zu", least, most, count);
}

/* Appends the dimensions of `shape` to those that `desc` has. */
static enum gm_status shape_read(const struct gm_json *doc, const json_t *shape, const char *path,
                                 struct gm_tensor_desc *desc, struct gm_error *err)
{
    size_t rank;
    GM_TRY(gm_json_read_u64s(doc, shape, path, desc->rank == 0, GM_RANK_MAX - desc->rank, 1,
                             WIDTH_MAX, desc->dims + desc->rank, &rank, err));
    desc->rank += (uint32_t)rank;
    return gm_tensor_desc_valid(desc)
               ? GM_OK
               : gm_json_fail(doc, path, GM_LIMIT, err, "is larger than 2^48 bytes");
}

static enum gm_status tensors_read(const struct gm_json *doc, const json_t *list, const char *name,
                                   struct gm_exported *graph, struct gm_error *err)
{
    for (size_t i = 0; i < json_array_size(list); i++) {
        struct gm_param tensor = {.desc.dtype = GM_DTYPE_F32};
        char path[GM_JSON_PATH_CHARS];
        const char *text;
        json_t *shape, *entry = json_array_get(list, i);
        int decay = -1;
        (void)snprintf(path, sizeof path, "%s[%zu]", name, i);
        if (json_unpack(entry, json_array_size(entry) > 2 ? "[sob!]" : "[so]", &text, &shape,
                        &decay) != 0)
            return gm_json_fail(doc, path, GM_INVALID, err, "expected [name, shape]");
        if (strlen(text) > GM_PARAM_NAME_MAX)
            return gm_json_fail(doc, path, GM_LIMIT, err,
                                "the name \"%.60s...\" has more than %d bytes", text,
                                GM_PARAM_NAME_MAX);
        if (gm_text_word_find(reserved, text) != NULL || gm_exported_has_tensor(graph, text))
            return gm_json_fail(doc, path, GM_INVALID, err, "the name \"%s\" is taken", text);
        (void)snprintf(tensor.name, sizeof tensor.name, "%s", text);
        GM_TRY(shape_read(doc, shape, path, &tensor.desc, err));
        tensor.decay = decay < 0 ? tensor.desc.rank > 1 : decay != 0;
        graph->tensors[graph->tensor_count++] = tensor;
    }
    return GM_OK;
}

static enum gm_status weights_read(const struct gm_json *doc, const struct parts *parts,
                                   struct gm_exported *graph, struct gm_error *err)
{
    const size_t frozen_count = json_array_size(parts->frozen);
    GM_TRY(list_check(doc, parts->parameters, "parameters", 1, GM_MODEL_PARAMS_MAX, err));
    GM_TRY(list_check(doc, parts->frozen, "frozen", 0, GM_MODEL_PARAMS_MAX, err));
    GM_TRY(
        list_check(doc, parts->constants, "constants", 0, GM_MODEL_PARAMS_MAX - frozen_count, err));
    graph->trained_count = (uint32_t)json_array_size(parts->parameters);
    graph->constant_count = (uint32_t)json_array_size(parts->constants);
    graph->tensors = gm_mem_new(graph->trained_count + frozen_count + graph->constant_count,
                                sizeof *graph->tensors);
    if (graph->tensors == NULL)
        return gm_error_no_memory_for(err, "a graph");
    GM_TRY(tensors_read(doc, parts->parameters, "parameters", graph, err));
    GM_TRY(tensors_read(doc, parts->frozen, "frozen", graph, err));
    GM_TRY(tensors_read(doc, parts->constants, "constants", graph, err));
    graph->frozen = (struct gm_model){.family = &gm_family_exported,
                                      .config = graph,
                                      .params = graph->tensors + graph->trained_count,
                                      .param_count = graph->tensor_count - graph->trained_count};
    return GM_OK;
}

static enum gm_status fields_read(const struct gm_json *doc, const struct parts *parts,
                                  struct gm_exported *graph, struct gm_error *err)
{
    static const enum gm_dtype types[] = {GM_DTYPE_U8, GM_DTYPE_U32, GM_DTYPE_F32};
    const enum gm_dtype dtypes[GM_EXPORTED_ARRAYS] = {types[parts->x], types[parts->y]};
    uint64_t widths[GM_EXPORTED_ARRAYS] = {0};
    GM_TRY(list_check(doc, parts->fields, "fields", 1, GM_EXPORTED_FIELDS_MAX, err));
    for (size_t i = 0; i < json_array_size(parts->fields); i++) {
        struct gm_exported_field *field = &graph->fields[graph->field_count++];
        char path[GM_JSON_PATH_CHARS];
        const char *array;
        json_t *shape;
        (void)snprintf(path, sizeof path, "fields[%zu]", i);
        if (json_unpack(json_array_get(parts->fields, i), "[sso!]", &field->name, &array, &shape) !=
                0 ||
            (strcmp(array, "x") != 0 && strcmp(array, "y") != 0))
            return gm_json_fail(doc, path, GM_INVALID, err,
                                "expected [name, \"x\" or \"y\", shape]");
        field->array = array[0] == 'y';
        field->first = widths[field->array];
        field->desc = gm_tensor_desc_make(dtypes[field->array], 1, (uint64_t[]){1});
        field->limit = UINT32_MAX;
        GM_TRY(shape_read(doc, shape, path, &field->desc, err));
        widths[field->array] += gm_tensor_count(&field->desc);
        if (widths[field->array] > WIDTH_MAX)
            return gm_json_fail(doc, path, GM_LIMIT, err, "a sample has 2^32 elements or more");
    }
    for (int i = 0; i < GM_EXPORTED_ARRAYS; i++)
        graph->arrays[i] =
            gm_tensor_desc_make(dtypes[i], 2, (uint64_t[]){1, gm_u64_max(widths[i], 1)});
    return GM_OK;
}

/* Each statistic is a trained tensor, and is named once. */
static enum gm_status statistics_read(const struct gm_json *doc, struct gm_exported *graph,
                                      struct gm_error *err)
{
    GM_TRY(list_check(doc, graph->statistics, "statistics", 0, graph->trained_count, err));
    for (size_t i = 0; i < json_array_size(graph->statistics); i++) {
        json_int_t tensor, step;
        if (json_unpack(json_array_get(graph->statistics, i), "[II!]", &tensor, &step) != 0 ||
            (uint64_t)tensor >= graph->trained_count || graph->tensors[tensor].statistic ||
            (uint64_t)step > VALUES_MAX)
            return gm_json_fail(doc, "statistics", GM_INVALID, err,
                                "expected [parameter, step], at most once for each parameter");
        graph->tensors[tensor].statistic = true;
    }
    return GM_OK;
}

static enum gm_status masks_read(const struct gm_json *doc, const json_t *masks,
                                 struct gm_exported *graph, struct gm_error *err)
{
    uint64_t fields[GM_EXPORTED_MASKS_MAX];
    size_t count = 0;
    if (masks != NULL)
        GM_TRY(gm_json_read_u64s(doc, masks, "masks", 0, GM_EXPORTED_MASKS_MAX, 0,
                                 graph->field_count - 1, fields, &count, err));
    while (graph->mask_count < count) {
        graph->masks[graph->mask_count] = (uint32_t)fields[graph->mask_count];
        graph->mask_count++;
    }
    return GM_OK;
}

static enum gm_status notes_check(const struct gm_json *doc, const json_t *notes,
                                  struct gm_error *err)
{
    GM_TRY(list_check(doc, notes, "notes", 0, NOTES_MAX, err));
    for (size_t i = 0; i < json_array_size(notes); i++) {
        if (!json_is_string(json_array_get(notes, i)))
            return gm_json_fail(doc, "notes", GM_INVALID, err, "expected a list of texts");
    }
    return GM_OK;
}

#define ARRAY_TYPE(name_)                                                                          \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_CHOICE, .offset = offsetof(struct parts, name_),          \
        .required = true, .choices = "u8|u32|f32"                                                  \
    }

#define PART_FIELDS                                                                                \
    GM_COUNT(loss, struct gm_exported_part, true, 0, VALUES_MAX),                                  \
        GM_COUNT_OR_NULL(count, struct gm_exported_part, 0, VALUES_MAX),                           \
        GM_COUNT_OR_NULL(logits, struct gm_exported_part, 0, VALUES_MAX),                          \
        GM_COUNT_OR_NULL(labels, struct gm_exported_part, 0, VALUES_MAX),                          \
        GM_COUNT_OR_NULL(scores, struct gm_exported_part, 0, VALUES_MAX),                          \
        GM_COUNT_OR_NULL(targets, struct gm_exported_part, 0, VALUES_MAX),                         \
        GM_CHOICE(measure, struct gm_exported_part, "binary|regression"),                          \
        GM_FLAG(couples_samples, struct gm_exported_part),                                         \
        GM_COUNT(samples_min, struct gm_exported_part, false, 1, SAMPLES_MAX),                     \
        GM_COUNT(samples_max, struct gm_exported_part, false, 1, SAMPLES_MAX)

/* Reads an object whose `fields` include those of a part. `out` begins with that part. */
static enum gm_status part_read(const struct gm_json *doc, const json_t *object, const char *path,
                                const struct gm_field *fields, size_t field_count, void *out,
                                struct gm_error *err)
{
    const uint64_t none = GM_EXPORTED_ABSENT;
    struct gm_exported_part *part = out;
    *part = (struct gm_exported_part){
        none, none, none, none, none, none, .samples_min = 1, .samples_max = SAMPLES_MAX};
    GM_TRY(gm_json_read(doc, object, path, fields, field_count, out, err));
    if ((part->logits == none) != (part->labels == none))
        return gm_json_fail(doc, "logits", GM_INVALID, err,
                            "a graph names both \"logits\" and \"labels\", or neither");
    return (part->scores == none) == (part->targets == none)
               ? GM_OK
               : gm_json_fail(doc, "scores", GM_INVALID, err,
                              "a graph names both \"scores\" and \"targets\", or neither");
}

static enum gm_status parts_read(const struct gm_json *doc, struct parts *out, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_IGNORED("model_type"),
        GM_IGNORED("pytorch"),
        GM_IGNORED("columns"),
        GM_COUNT(version, struct parts, true, 1, VERSION),
        ARRAY_TYPE(x),
        ARRAY_TYPE(y),
        GM_NODE(parameters, struct parts),
        GM_NODE(frozen, struct parts),
        GM_NODE(constants, struct parts),
        GM_NODE(fields, struct parts),
        GM_NODE(nodes, struct parts),
        GM_NODE(notes, struct parts),
        GM_NODE(statistics, struct parts),
        GM_NODE(masks, struct parts),
        GM_NODE(evaluation, struct parts),
        PART_FIELDS,
        {.name = "source", .kind = GM_FIELD_TEXT, .offset = offsetof(struct parts, source)},
    };
    const json_int_t version = json_integer_value(json_object_get(doc->root, "version"));
    if (version >
        VERSION) /* Check the version first, since a newer one may have added unknown fields. */
        return gm_json_fail(doc, "version", GM_UNSUPPORTED, err,
                            "a newer Gradmill has exported this graph; update gradmill");
    *out = (struct parts){0};
    GM_TRY(part_read(doc, doc->root, "", fields, sizeof fields / sizeof *fields, out, err));
    GM_TRY(list_check(doc, out->nodes, "nodes", 1, GM_EXPORTED_NODES_MAX, err));
    return notes_check(doc, out->notes, err);
}

static enum gm_status exported_parse(const struct gm_json *doc, bool dropout_off, void *config,
                                     struct gm_error *err)
{
    static const struct gm_field part_fields[] = {PART_FIELDS};
    struct gm_exported *graph = config;
    struct parts parts;
    GM_TRY(parts_read(doc, &parts, err));
    *graph = (struct gm_exported){.root = json_incref(doc->root),
                                  .version = parts.version,
                                  .nodes = parts.nodes,
                                  .notes = parts.notes,
                                  .source = parts.source,
                                  .training = parts.training,
                                  .evaluation = parts.training,
                                  .statistics = parts.statistics,
                                  .dropout_off = dropout_off};
    GM_TRY(weights_read(doc, &parts, graph, err));
    GM_TRY(fields_read(doc, &parts, graph, err));
    GM_TRY(statistics_read(doc, graph, err));
    GM_TRY(masks_read(doc, parts.masks, graph, err));
    if (parts.evaluation != NULL)
        GM_TRY(part_read(doc, parts.evaluation, "evaluation", part_fields,
                         sizeof part_fields / sizeof *part_fields, &graph->evaluation, err));
    const enum gm_status status = gm_exported_validate(graph, err);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "%s", doc->name);
}

static enum gm_status exported_params_declare(struct gm_model *model, struct gm_error *err)
{
    const struct gm_exported *graph = model->config;
    (void)err;
    model->positions = 1;
    model->param_count = graph->trained_count;
    memcpy(model->params, graph->tensors, graph->trained_count * sizeof *model->params);
    return GM_OK;
}

static void exported_fini(void *config)
{
    struct gm_exported *graph = config;
    json_decref(graph->root);
    gm_mem_free(graph->tensors);
}

/* An exported graph needs both x and y, so it has no forward pass from x alone. */
static gm_value exported_forward(const struct gm_net *net, gm_value x)
{
    (void)x;
    gm_builder_fail(net->builder, GM_UNSUPPORTED, "an exported model computes only its own loss");
    return GM_VALUE_NONE;
}

const struct gm_model_family gm_family_exported = {
    .model_type = "gradmill-graph",
    .config_bytes = sizeof(struct gm_exported),
    .parse = exported_parse,
    .describe = exported_params_declare,
    .forward = exported_forward,
    .fini = exported_fini,
};
