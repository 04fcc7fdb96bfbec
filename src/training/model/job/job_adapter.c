#include "training/model/job/job_adapter.h"

#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "foundations/hub/hub.h"
#include "training/model/adapter.h"
#include "training/model/config_file.h"
#include "training/model/families/family.h"
#include "training/model/fingerprint.h"
#include "training/model/hf_fields.h"
#include "training/model/pretrained.h"

enum { LAYERS_MAX = 128 };

enum gm_status gm_job_adapter_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_COUNT(rank, struct gm_job_adapter, false, 1, 1024),
        GM_REAL(alpha, struct gm_job_adapter, 1e-6, 1e6),
        GM_FLAG(rslora, struct gm_job_adapter),
        GM_NODE(modules, struct gm_job_adapter),
        GM_NODE(layers, struct gm_job_adapter),
        /* This field and the next are read later, when the layers are chosen. */
        GM_IGNORED("modules_to_save"),
        GM_IGNORED("ensure_weight_tying"),
        {.name = "from", .kind = GM_FIELD_TEXT, .offset = offsetof(struct gm_job_adapter, from)},
    };
    struct gm_job_adapter *adapter = &job->adapter;
    if (object == NULL)
        return GM_OK;
    if (json_is_string(object))
        return gm_json_fail(
            job->doc, "adapter", GM_INVALID, err,
            "expected an object; to continue an adapter, name it as \"adapter.from\"");
    *adapter = (struct gm_job_adapter){.wanted = true, .rank = 16, .alpha = 32};
    GM_TRY(gm_json_read(job->doc, object, "adapter", fields, sizeof fields / sizeof *fields,
                        adapter, err));
    if (job->model.base == NULL)
        return gm_json_fail(job->doc, "adapter", GM_INVALID, err,
                            "needs \"base\" in \"model\": the published model that it adapts");
    for (size_t i = 0; adapter->from != NULL && i + 1 < sizeof fields / sizeof *fields; i++) {
        char path[GM_JSON_PATH_CHARS];
        if (json_object_get(object, fields[i].name) != NULL)
            return gm_json_fail(job->doc, gm_json_path(path, "adapter", fields[i].name), GM_INVALID,
                                err, "cannot be combined with \"from\"; leave one of them out");
    }
    if (adapter->from != NULL && (job->from = gm_job_path(job, adapter->from)) == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", job->doc->name);
    return GM_OK;
}

/* Merges the continued adapter's config overrides (`noted`) into the job's (`own`), and warns where
   the job's differ. Returns false if out of memory. */
static bool overrides_join(struct gm_job *job, const char *path, json_t *own, json_t *noted)
{
    char inner[GM_JSON_PATH_CHARS];
    const char *name;
    json_t *value;
    bool done = true;
    json_object_foreach(own, name, value)
    {
        json_t *was = json_object_get(noted, name);
        const bool same = json_is_number(was) && json_is_number(value)
                              ? json_number_value(was) == json_number_value(value)
                              : json_equal(was, value);
        (void)gm_json_path(inner, path, name);
        if (json_is_object(was) && json_is_object(value))
            done = overrides_join(job, inner, value, was) && done;
        else if (!same)
            gm_warn(&job->warnings,
                    "%s was trained with %s of %s, so this job may start from another model; to "
                    "keep the training, leave that field out",
                    job->adapter.from, was != NULL ? "another override" : "no override", inner);
    }
    return done && (noted == NULL || json_object_update_missing(own, noted) == 0);
}

enum gm_status gm_job_overrides_inherit(struct gm_job *job, struct gm_error *err)
{
    struct gm_json *noted = gm_json_find(job->from, gm_model_overrides_file);
    json_t *model = json_object_get(job->doc->root, "model");
    json_t *before = noted != NULL && json_is_object(noted->root) ? noted->root : NULL;
    const bool done = job->model.overrides != NULL
                          ? overrides_join(job, "", json_object_get(model, "config"), before)
                          : before == NULL || json_object_set(model, "config", before) == 0;
    job->model.overrides = json_object_get(model, "config");
    gm_json_free(noted);
    return done ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

enum gm_status gm_job_quantize_check(const struct gm_job *job, struct gm_error *err)
{
    const char *name = job->model.quantize;
    if (name != NULL && !gm_dtype_is_quant(gm_adapter_quant_find(name)))
        return gm_json_fail(
            job->doc, "model.quantize", GM_INVALID, err,
            "\"%.40s\" is not supported (expected nf4 or q8)%s", name,
            strcmp(name, "int8") == 0
                ? ": q8 stores the base in 8 bits, and \"precision\": \"int8\" computes in them"
                : "");
    if (name != NULL && !job->adapter.wanted)
        return gm_json_fail(
            job->doc, "model.quantize", GM_INVALID, err,
            "quantized weights cannot be trained: add \"adapter\": {} to train LoRA over them");
    return GM_OK;
}

/* ---- choosing the layers to adapt ---- */

/* Returns whether the parameter is in layer `number`. Its layer is the first numeric part of its
   name, such as 3 in "model.layers.3.mlp.up_proj". */
static bool in_layer(const struct gm_param *param, uint64_t number)
{
    for (const char *at = param->name; at != NULL; at = strchr(at, '.')) {
        at += *at == '.';
        char *end;
        const uint64_t found = strtoull(at, &end, 10);
        if (end != at && *end == '.')
            return found == number;
    }
    return false;
}

static const json_t *option_get(const struct gm_job *job, const char *name)
{
    return json_object_get(json_object_get(job->doc->root, "adapter"), name);
}

bool gm_job_has_reference_copy(const struct gm_job *job)
{
    const bool saves = json_array_size(option_get(job, "modules_to_save")) > 0;
    return job->objective == GM_OBJECTIVE_DPO &&
           (!job->adapter.wanted || job->adapter.from != NULL ||
            (saves && job->profile == GM_PROFILE_INT8));
}

json_t *gm_job_default_modules(const struct gm_model *base)
{
    char kind[GM_PARAM_NAME_MAX + 1];
    json_t *kinds = json_array();
    for (uint32_t k = 0; gm_adapter_linear_name_at(base, k, kind); k++) {
        bool has = false;
        for (uint32_t i = 0; i < base->param_count && !has; i++)
            has = gm_adapter_module_matches(&base->params[i], kind);
        if (has && json_array_append_new(kinds, json_string(kind)) != 0) {
            json_decref(kinds);
            return NULL;
        }
    }
    return kinds;
}

/* Lists the kinds of linear layers that this model has, as in "q_proj|k_proj". */
static const char *kinds_text(char *text, size_t size, const struct gm_model *base)
{
    json_t *kinds = gm_job_default_modules(base);
    text[0] = '\0';
    for (size_t i = 0; i < json_array_size(kinds); i++)
        gm_text_append(text, size, "%s%s", i > 0 ? "|" : "",
                       json_string_value(json_array_get(kinds, i)));
    json_decref(kinds);
    return text;
}

/* Marks the parameters whose layers the list `names` selects. With `pairs`, only layers that can
   take LoRA matrices match. */
static enum gm_status named_layers_select(const struct gm_job *job, const struct gm_model *base,
                                          const json_t *names, bool pairs, bool *chosen,
                                          struct gm_error *err)
{
    char kinds[256];
    const char *path = pairs ? "adapter.modules" : "adapter.modules_to_save";
    if (!json_is_array(names) || (pairs && json_array_size(names) == 0))
        return gm_json_fail(job->doc, path, GM_INVALID, err,
                            "expected names of layers: [\"%s\", ...]%s",
                            pairs ? "q_proj" : "lm_head",
                            pairs ? "; without this field, all linear layers are adapted" : "");
    for (size_t m = 0; m < json_array_size(names); m++) {
        const char *name = json_string_value(json_array_get(names, m));
        const struct gm_param *param;
        bool found = false;
        for (uint32_t i = 0; name != NULL && (param = gm_adapter_target(base, i)) != NULL; i++) {
            if (gm_adapter_module_matches(param, name) &&
                (!pairs || gm_adapter_fits(base, param) ||
                 gm_adapter_is_embeddings_or_head(base, param)))
                chosen[i] = found = true;
        }
        if (!found)
            return gm_json_fail(
                job->doc, path, GM_INVALID, err, "\"%.60s\": the model has no such %s%s%s%s",
                name == NULL ? "" : name,
                pairs ? "linear layer or token embedding; it has " : "layer",
                pairs ? kinds_text(kinds, sizeof kinds, base) : "", base->has_experts ? "; " : "",
                base->has_experts ? gm_model_routed_text : "");
    }
    return GM_OK;
}

/* Warns about module names that PEFT and Unsloth would also apply to routed experts, which Gradmill
   leaves frozen. */
static void experts_warn(struct gm_job *job)
{
    static const char *const layers[] = {"gate_proj",    "up_proj",      "down_proj",
                                         "gate_up_proj", "input_linear", "output_linear"};
    const json_t *module;
    char names[128] = "";
    size_t i;
    json_array_foreach(job->adapter.modules, i, module)
    {
        for (size_t k = 0; json_is_string(module) && k < sizeof layers / sizeof *layers; k++) {
            if (strcmp(json_string_value(module), layers[k]) == 0)
                gm_text_append(names, sizeof names, "%s%s", names[0] != '\0' ? ", " : "",
                               layers[k]);
        }
    }
    if (names[0] != '\0')
        gm_warn(&job->warnings,
                "of the modules %s, only the dense and shared layers get an adapter: %s", names,
                gm_model_routed_text);
}

static enum gm_status modules_choose(struct gm_job *job, const struct gm_model *base, bool *beside,
                                     struct gm_error *err)
{
    if (base->has_experts)
        experts_warn(job);
    if (job->adapter.modules != NULL)
        return named_layers_select(job, base, job->adapter.modules, true, beside, err);
    for (uint32_t i = 0; i < base->param_count; i++)
        beside[i] = gm_adapter_fits(base, &base->params[i]);
    return GM_OK;
}

/* Selects the layers of "modules_to_save". As in PEFT, a layer that is trained in full gets no LoRA
   matrices. */
static enum gm_status modules_to_save_select(const struct gm_job *job, const struct gm_model *base,
                                             struct gm_adapter *adapter, struct gm_error *err)
{
    const json_t *names = option_get(job, "modules_to_save");
    const json_t *tying = option_get(job, "ensure_weight_tying");
    if (tying != NULL && !json_is_boolean(tying))
        return gm_json_fail(job->doc, "adapter.ensure_weight_tying", GM_INVALID, err,
                            "expected true or false");
    if (names != NULL && !json_is_null(names))
        GM_TRY(named_layers_select(job, base, names, false, adapter->saved, err));
    if (json_is_true(tying))
        gm_adapter_head_tie_to_embeddings(adapter, base);
    bool any = false;
    for (uint32_t i = 0; gm_adapter_target(base, i) != NULL; i++) {
        adapter->beside[i] = adapter->beside[i] && !adapter->saved[i];
        any = any || adapter->beside[i];
    }
    return any ? GM_OK
               : gm_json_fail(job->doc, "adapter", GM_INVALID, err,
                              "leaves no layer of the model for LoRA");
}

/* Deselects the parameters outside the layers that "adapter.layers" lists. */
static enum gm_status layers_choose(const struct gm_job *job, const struct gm_model *base,
                                    bool *beside, struct gm_error *err)
{
    uint64_t layers[LAYERS_MAX];
    size_t count;
    if (job->adapter.layers == NULL)
        return GM_OK;
    GM_TRY(gm_json_read_u64s(job->doc, job->adapter.layers, "adapter.layers", 1, LAYERS_MAX, 0,
                             base->kept_count + base->shared_count - 1, layers, &count, err));
    for (uint32_t i = 0; i < base->param_count; i++) {
        /* The embeddings and the head belong to no layer, so they stay selected. */
        bool wanted = gm_adapter_is_embeddings_or_head(base, &base->params[i]);
        for (size_t l = 0; l < count; l++)
            wanted = wanted || in_layer(&base->params[i], layers[l]);
        beside[i] = beside[i] && wanted;
    }
    return GM_OK;
}

static enum gm_status adapter_choose(struct gm_job *job, const struct gm_model *base,
                                     struct gm_adapter *out, struct gm_error *err)
{
    GM_TRY(gm_adapter_init(out, base, err));
    out->rank = job->adapter.rank;
    out->alpha = job->adapter.alpha;
    out->rslora = job->adapter.rslora;
    enum gm_status status = modules_choose(job, base, out->beside, err);
    if (status == GM_OK)
        status = layers_choose(job, base, out->beside, err);
    if (status == GM_OK)
        status = modules_to_save_select(job, base, out, err);
    if (status != GM_OK)
        gm_adapter_fini(out);
    return status;
}

/* Checks that the continued adapter was trained on the job's revision of the base model, by
   comparing their cache folders, since one commit may have several names. An adapter that records
   no revision, or another model's name, passes. */
static enum gm_status revision_compare(const struct gm_job *job, const json_t *config,
                                       struct gm_error *err)
{
    const char *name = json_string_value(json_object_get(config, "base_model_name_or_path"));
    const char *revision = json_string_value(json_object_get(config, "revision"));
    char pinned[2 * (GM_HUB_NAME_SIZE + GM_HUB_REVISION_SIZE)], *folder = NULL;
    struct gm_hub_model base;
    GM_TRY(gm_hub_model_read(job->model.base, NULL, &base, err));
    if (name == NULL || revision == NULL || strcmp(name, base.name) != 0)
        return GM_OK;
    (void)snprintf(pinned, sizeof pinned, "%s@%s", name, revision);
    const bool same = gm_hub_find(pinned, &folder, NULL) == GM_OK && strcmp(folder, job->base) == 0;
    gm_mem_free(folder);
    return same ? GM_OK
                : gm_json_fail(
                      job->doc, "adapter.from", GM_INVALID, err,
                      "this adapter was trained on \"%.200s\", not on revision %s: name that in "
                      "model.base, or remove \"revision\" from its adapter_config.json",
                      pinned, base.revision);
}

static enum gm_status revision_check(const struct gm_job *job, struct gm_error *err)
{
    struct gm_json *doc = gm_json_find(job->from, gm_adapter_config_file);
    const enum gm_status status = doc != NULL ? revision_compare(job, doc->root, err) : GM_OK;
    gm_json_free(doc);
    return status;
}

/* Gives a job without "quantize" that of the adapter which it continues, since the adapter fits
   only the rounded weights. */
static enum gm_status quantization_inherit(struct gm_job *job, const struct gm_model *base,
                                           struct gm_error *err)
{
    struct gm_model before = {0};
    if (job->from == NULL || job->model.quantize != NULL || base->bnb ||
        (job->allowed & GM_CHECK_UNQUANTIZED_BASE) != 0 ||
        gm_adapter_quant_read(job->from, &before, NULL) != GM_OK ||
        !gm_dtype_is_quant(before.quantize))
        return GM_OK;
    job->model.quantize = gm_dtype_name(before.quantize);
    return json_object_set_new(json_object_get(job->doc->root, "model"), "quantize",
                               json_string(job->model.quantize)) == 0
               ? GM_OK
               : gm_error_no_memory(err);
}

/* Warns if the continued adapter was trained with a different "quantize". A missing record means
   none only for Gradmill's own adapters, which have a fingerprint file. */
static void quantization_compare(struct gm_job *job, const struct gm_model *base)
{
    struct gm_model before = {0};
    if (base->bnb || gm_adapter_quant_read(job->from, &before, NULL) != GM_OK ||
        before.quantize == base->quantize)
        return;
    if (gm_dtype_is_quant(before.quantize))
        gm_warn(&job->warnings,
                "%s was trained over a base in %s, and this job's is %s, so it starts from another "
                "model; to keep the training, set \"quantize\": \"%s\" in \"model\"",
                job->adapter.from, gm_dtype_name(before.quantize),
                job->model.quantize != NULL ? job->model.quantize : "not quantized",
                gm_dtype_name(before.quantize));
    else if (gm_pretrained_has(job->from, gm_fingerprint_file))
        gm_warn(&job->warnings,
                "%s was trained without \"quantize\", and this job's base is in %s, so it starts "
                "from another model; to keep the training, leave that field out",
                job->adapter.from, job->model.quantize);
}

static enum gm_status adapter_find(struct gm_job *job, const struct gm_model *base,
                                   struct gm_adapter *out, struct gm_error *err)
{
    if (job->from == NULL)
        return adapter_choose(job, base, out, err);
    if (!gm_pretrained_has(job->from, gm_adapter_config_file) && gm_pretrained_has(job->from, "."))
        return gm_json_fail(job->doc, "adapter.from", GM_NOT_FOUND, err, "\"%.200s\" has no %s; %s",
                            job->adapter.from, gm_adapter_config_file,
                            gm_pretrained_has(job->from, "config.json")
                                ? "to train a whole model further, name it as \"model.base\""
                                : "name the adapter's own folder, such as a checkpoint-N in it");
    if (job->base_pulled)
        GM_TRY(revision_check(job, err));
    quantization_compare(job, base);
    return gm_adapter_read(job->from, base, out, err);
}

enum gm_status gm_job_adapt(struct gm_job *job, struct gm_model **model, struct gm_error *err)
{
    struct gm_adapter adapter = {0};
    char *text;
    /* Split "name@revision", since PEFT has a separate field for the revision. In a local folder's
       name, '@' has no special meaning. */
    struct gm_hub_model pulled;
    const bool pinned = job->base_pulled && strchr(job->model.base, '@') != NULL;
    if (pinned)
        GM_TRY(gm_hub_model_read(job->model.base, NULL, &pulled, err));
    if (job->model.quantize != NULL && (*model)->bnb)
        return gm_json_fail(job->doc, "model.quantize", GM_INVALID, err,
                            "the base is quantized already; leave this out");
    GM_TRY(quantization_inherit(job, *model, err));
    (*model)->quantize = gm_adapter_quant_find(job->model.quantize);
    GM_TRY(adapter_find(job, *model, &adapter, err));
    for (uint32_t i = 0, pairs = 0; job->adapter.idle && i < (*model)->param_count; i++)
        adapter.beside[i] = adapter.beside[i] && pairs++ == 0;
    enum gm_status status =
        gm_adapter_write(&adapter, *model, pinned ? pulled.name : job->model.base,
                         pinned ? pulled.revision : NULL, &text, err);
    if (status == GM_OK) {
        status = gm_model_adapt(*model, &adapter, text, model, err);
        if (status != GM_OK)
            gm_mem_free(text);
    }
    job->adapter.rank = adapter.rank;
    job->adapter.alpha = adapter.alpha;
    job->adapter.rslora = adapter.rslora;
    gm_adapter_fini(&adapter);
    return status;
}
