#include "training/model/job/job_file.h"

#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"
#include "training/model/adapter.h"
#include "training/model/config_file.h"
#include "training/model/families/exported.h"
#include "training/model/hf_fields.h"
#include "training/model/job/job_adapter.h"
#include "training/model/job/job_base.h"
#include "training/model/job/job_profile.h"
#include "training/model/job/job_sections.h"
#include "training/model/private_folder.h"
#include "training/model/weights.h"

enum {
    NAME_SIZE_MAX = 64,
    BYTE_VOCAB_MAX = 1024, /* bytes, and some marks */
};

#define OBJECT(name_, required_)                                                                   \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_NODE, .offset = offsetof(struct parts, name_),            \
        .required = (required_)                                                                    \
    }

/* The file's top level. */
struct parts {
    uint64_t version;
    const char *name, *chat_template;
    const json_t *model, *adapter, *data, *train, *verify, *objective;
    struct gm_job_profile given;
};

static enum gm_status name_check(const struct gm_json *doc, const char *name, struct gm_error *err)
{
    static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
                                  "0123456789._-";
    size_t size = strlen(name);
    if (size <= NAME_SIZE_MAX && strspn(name, allowed) == size && name[0] != '.' && name[0] != '-')
        return GM_OK;
    return gm_json_fail(doc, "name", GM_INVALID, err,
                        "\"%.80s\" is not a name (expected 1 to %d letters, digits, '.', '_', '-', "
                        "starting with a letter, digit or '_')",
                        name, NAME_SIZE_MAX);
}

static enum gm_status model_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    const json_t *config = json_object_get(object, "config");
    if (json_is_object(config) && json_object_get(object, "base") != NULL)
        job->model.overrides = config;
    const struct gm_field fields[] = {
        GM_JOB_TEXT(base, struct gm_job_model, false),
        job->model.overrides != NULL
            ? (struct gm_field)GM_IGNORED("config")
            : (struct gm_field)GM_JOB_TEXT(config, struct gm_job_model, false),
        GM_JOB_TEXT(weights, struct gm_job_model, false),
        GM_JOB_TEXT(quantize, struct gm_job_model, false),
        GM_COUNT(init_seed, struct gm_job_model, false, 0, INT64_MAX),
    };
    GM_TRY(
        gm_json_read(job->doc, object, "model", fields, GM_FIELD_COUNT(fields), &job->model, err));
    if (job->model.base != NULL)
        return gm_job_base_begin(job, err);
    if (job->model.config == NULL && json_object_get(job->doc->root, "adapter") != NULL)
        return gm_json_fail(
            job->doc, "model.base", GM_INVALID, err,
            "is missing: an adapter needs its base model, also one that is continued");
    if (job->model.config == NULL)
        return gm_json_fail(job->doc, "model.config", GM_INVALID, err, "is missing");
    if (job->model.weights != NULL && json_object_get(object, "init_seed") != NULL)
        return gm_json_fail(job->doc, "model.init_seed", GM_INVALID, err,
                            "cannot be combined with \"weights\"; leave one of them out");
    return GM_OK;
}

static enum gm_status verify_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_REAL(replay, struct gm_job_verify, 0, 1),
        GM_REAL(replicate, struct gm_job_verify, 0, 1),
        {.name = "samples",
         .kind = GM_FIELD_U64,
         .offset = offsetof(struct gm_job_verify, samples),
         .min = 0,
         .max = 1024},
        {.name = "pairs",
         .kind = GM_FIELD_U64,
         .offset = offsetof(struct gm_job_verify, pairs),
         .min = 1,
         .max = 4096},
    };
    if (object == NULL)
        return GM_OK;
    job->verify.replicate_given = json_is_number(json_object_get(object, "replicate"));
    return gm_json_read(job->doc, object, "verify", fields, GM_FIELD_COUNT(fields), &job->verify,
                        err);
}

/* Parses "allow", which is a list of names or a single one. After gm_job_rules_add, only the job of
   a run that began before the checks lacks the field. */
static enum gm_status allow_parse(struct gm_job *job, const json_t *value, struct gm_error *err)
{
    job->allowed = value == NULL ? GM_CHECKS_ALL : 0;
    for (size_t i = 0; i < (json_is_array(value) ? json_array_size(value) : value != NULL); i++) {
        const char *name =
            json_string_value(json_is_array(value) ? json_array_get(value, i) : value);
        char names[GM_ERROR_TEXT_SIZE] = "";
        uint32_t check = 1;
        for (; check < GM_CHECKS_ALL && (name == NULL || strcmp(name, gm_check_name(check)) != 0);
             check <<= 1)
            gm_text_append(names, sizeof names, "%s%s", check > 1 ? "|" : "", gm_check_name(check));
        if (check > GM_CHECKS_ALL)
            return gm_json_fail(job->doc, "allow", GM_INVALID, err, "expected a list of %s", names);
        job->allowed |= check;
    }
    return GM_OK;
}

bool gm_job_keeps_types(const struct gm_job *job)
{
    return gm_profile_is_exact(job->profile) ||
           (job->profile == GM_PROFILE_FAST && job->traits->keeps_types_under_fast);
}

bool gm_job_has_twins(const struct gm_job *job)
{
    return gm_profile_is_exact(job->profile) &&
           (!job->verify.replicate_given || job->verify.replicate == 1);
}

static enum gm_status job_fill(struct gm_job *job, struct gm_error *err)
{
    struct gm_field fields[] = {
        GM_IGNORED("$schema"),
        GM_IGNORED("allow"),
        GM_JOB_TEXT(name, struct parts, true),
        GM_COUNT(version, struct parts, false, 1, gm_job_version_latest),
        GM_JOB_TEXT(chat_template, struct parts, false),
        OBJECT(model, true),
        OBJECT(adapter, false),
        OBJECT(data, true),
        OBJECT(train, false),
        OBJECT(verify, false),
        OBJECT(objective, false),
        {.name = "f32_forward",
         .kind = GM_FIELD_BOOL,
         .offset = offsetof(struct parts, given.f32_forward)},
        {.name = "precision",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct parts, given.precision),
         .choices = "f32|bf16|int8"},
        {.name = "profile",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct parts, given.profile),
         .choices = GM_PROFILE_NAMES},
    };
    _Static_assert(sizeof(enum gm_profile) == sizeof(uint32_t), "a choice is read into an enum");
    /* Defaults; docs/reference/job-file.md. */
    job->train = (struct gm_job_train){.shards = 1, .seed = 1, .eval_batches = 4};
    job->train.update.optimizer =
        (struct gm_optimizer_config){.beta1 = 0.9, .beta2 = 0.999, .eps = 1e-8};
    job->verify = (struct gm_job_verify){.replay = 0.05, .replicate = 0.01};
    struct parts parts = {.given = {GM_JOB_PRECISION_ABSENT, GM_PROFILE_EXACT, NULL, false}};
    GM_TRY(gm_job_rules_add(&job->source, job->doc, err));
    GM_TRY(gm_job_precision_check(job->doc, err));
    GM_TRY(gm_job_hints_check(job->doc, err));
    if (json_is_object(json_object_get(job->doc->root, "profile")))
        fields[GM_FIELD_COUNT(fields) - 1] =
            (struct gm_field){.name = "profile",
                              .kind = GM_FIELD_NODE,
                              .offset = offsetof(struct parts, given.shares)};
    GM_TRY(gm_json_read(job->doc, job->doc->root, "", fields, GM_FIELD_COUNT(fields), &parts, err));
    GM_TRY(allow_parse(job, json_object_get(job->doc->root, "allow"), err));
    job->version = parts.version;
    job->traits = gm_job_traits_get(parts.version);
    job->name = parts.name;
    job->chat_template = parts.chat_template;
    GM_TRY(gm_job_profile_parse(job, &parts.given, parts.train, err));
    GM_TRY(gm_job_diloco_parse(job, parts.train, err));
    GM_TRY(name_check(job->doc, job->name, err));
    GM_TRY(model_parse(job, parts.model, err));
    GM_TRY(gm_job_adapter_parse(job, parts.adapter, err));
    GM_TRY(gm_job_objective_parse(job, parts.objective, err));
    GM_TRY(gm_job_quantize_check(job, err));
    if (job->objective == GM_OBJECTIVE_GRPO)
        GM_TRY(gm_job_grpo_check(job, err));
    if (job->model.base != NULL)
        GM_TRY(gm_job_base_defaults(job, &parts.data, &parts.train, err));
    if (parts.train == NULL)
        return gm_json_fail(job->doc, "train", GM_INVALID, err, "is missing");
    GM_TRY(gm_job_data_parse(job, parts.data, err));
    if (job->data.kind != GM_DATA_ARRAYS || job->model.weights == NULL) /* else see fit_check */
        GM_TRY(gm_job_int8_choose(job, err));
    if (job->objective == GM_OBJECTIVE_DPO && job->data.kind != GM_DATA_TEXT)
        return gm_json_fail(job->doc, "objective", GM_INVALID, err,
                            "DPO needs preference pairs, as data of the kind \"text\"");
    GM_TRY(gm_job_train_parse(job, parts.train, err));
    return verify_parse(job, parts.verify, err);
}

/* Takes `doc` in every case. `source` may be NULL. */
static enum gm_status job_new(const char *path, const struct gm_job_source *source,
                              struct gm_json *doc, struct gm_job **out, struct gm_error *err)
{
    *out = NULL;
    struct gm_job *job = gm_mem_new(1, sizeof *job);
    if (job == NULL) {
        gm_json_free(doc);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    }
    if (source != NULL)
        job->source = *source;
    job->doc = doc;
    job->folder = gm_path_folder(path);
    enum gm_status status = job->folder == NULL
                                ? gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path)
                                : job_fill(job, err);
    if (status != GM_OK) {
        gm_job_free(job);
        return status;
    }
    *out = job;
    return GM_OK;
}

enum gm_status gm_job_parse(const char *path, struct gm_bytes text, struct gm_job **out,
                            struct gm_error *err)
{
    *out = NULL;
    struct gm_json *doc;
    GM_TRY(gm_json_parse(path, text, &doc, err));
    return job_new(path, NULL, doc, out, err);
}

enum gm_status gm_job_open(const struct gm_job_source *source, struct gm_job **out,
                           struct gm_error *err)
{
    *out = NULL;
    struct gm_json *doc;
    GM_TRY(gm_job_source_load(source, &doc, err));
    return job_new(source->path, source, doc, out, err);
}

enum gm_status gm_job_load(const char *path, struct gm_job **out, struct gm_error *err)
{
    return gm_job_open(&(struct gm_job_source){.path = path}, out, err);
}

void gm_job_free(struct gm_job *job)
{
    if (job == NULL)
        return;
    gm_json_free(job->doc);
    gm_mem_free(job->folder);
    gm_mem_free(job->base);
    gm_mem_free(job->from);
    gm_mem_free(job);
}

char *gm_job_path(const struct gm_job *job, const char *path)
{
    return gm_path_is_absolute(path) ? gm_mem_copy_text(path)
                                     : gm_private_file_path(job->folder, path);
}

char *gm_job_start_path(const struct gm_job *job)
{
    if (job->adapter.wanted)
        return job->from != NULL ? gm_path_join(job->from, gm_adapter_weights_file) : NULL;
    if (job->base != NULL)
        return gm_weights_path(job->base);
    return job->model.weights != NULL ? gm_job_path(job, job->model.weights) : NULL;
}

static enum gm_status exported_check(struct gm_job *job, const struct gm_exported *graph,
                                     struct gm_error *err)
{
    if (job->model.base != NULL)
        return gm_json_fail(job->doc, "model.base", GM_UNSUPPORTED, err,
                            "an exported model is no base; to train it further, load it into "
                            "PyTorch with load_into, and export it again");
    if (job->model.weights == NULL)
        return gm_json_fail(job->doc, "model.weights", GM_INVALID, err,
                            "is missing: an exported model starts from the weights that it had");
    const bool at_sites = job->data.kind == GM_DATA_PRIVATE;
    if (json_array_size(graph->statistics) > 0 &&
        (at_sites || job->train.diloco.outer.replicas > 0))
        return gm_json_fail(job->doc, at_sites ? "data.kind" : "train.diloco", GM_UNSUPPORTED, err,
                            "a %s job cannot keep the running statistics of batch norm; export a "
                            "pretrained model with batch_norm=\"frozen\", or use group norm",
                            at_sites ? "federated" : "DiLoCo");
    if (at_sites && graph->training.couples_samples)
        return gm_json_fail(job->doc, "data.kind", GM_UNSUPPORTED, err,
                            "a federated job cannot train a loss that couples samples, because a "
                            "site runs one record at a time");
    /* With frozen weights, a job may name int8/1. That is also what the precision means for a graph
       of version 1, whose jobs keep their hashes. */
    const bool keeps_int8_1 =
        graph->frozen.param_count > graph->constant_count &&
        (graph->version == 1 || json_object_get(job->doc->root, "precision") == NULL);
    return keeps_int8_1 ? GM_OK : gm_job_int8_choose(job, err);
}

/* A misspelt name would silently leave its parameters at the optimizer's own rate. */
static enum gm_status groups_check(const struct gm_job *job, const struct gm_model *model,
                                   struct gm_error *err)
{
    const struct gm_optimizer_config *config = &job->train.update.optimizer;
    bool used[GM_OPTIMIZER_GROUPS_MAX + 1] = {0};
    for (uint32_t i = 0; i < model->param_count; i++)
        used[gm_optimizer_group_find(config, model->params[i].name)] |= !model->params[i].statistic;
    for (uint32_t group = 0; group < config->group_count; group++) {
        if (!used[group])
            return gm_json_fail(job->doc, "train.optimizer.groups", GM_INVALID, err,
                                "group %u gets no trained parameter; a parameter belongs to the "
                                "first group with a part of its name, such as \"%s\"",
                                group, model->params[0].name);
    }
    return GM_OK;
}

static enum gm_status fit_check(struct gm_job *job, const struct gm_model *model,
                                struct gm_error *err)
{
    static const char *const kinds[] = {"bytes", "tokens", "arrays", "text", "private"};
    const char *kind = kinds[job->data.kind];
    const bool at_sites = job->data.kind == GM_DATA_PRIVATE;
    const bool arrays = job->data.kind == GM_DATA_ARRAYS || (at_sites && !model->tokens);
    GM_TRY(groups_check(job, model, err));
    if (gm_exported_of(model) == NULL) /* An exported model can have frozen weights of its own. */
        GM_TRY(gm_job_int8_choose(job, err));
    if (at_sites && model->tokens && job->model.base == NULL)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "sites with texts need \"base\" in \"model\": a published model, whose "
                            "tokenizer reads them");
    if (model->tokens == arrays)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "\"%s\" does not fit the model (expected %s)", kind,
                            model->tokens ? "text, tokens or bytes" : "arrays");
    if (model->tokens && job->train.seq > model->positions)
        return gm_json_fail(job->doc, "train.seq", GM_INVALID, err,
                            "%" PRIu64 " is more than the model's %" PRIu32 " positions",
                            job->train.seq, model->positions);
    if (job->data.kind == GM_DATA_BYTES && model->vocab < 256)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "\"bytes\" needs a vocabulary of 256 or more, the model has %" PRIu32,
                            model->vocab);
    if (job->data.kind == GM_DATA_BYTES && model->vocab > BYTE_VOCAB_MAX)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "the model knows %" PRIu32
                            " tokens, which are not bytes: use \"text\", and \"base\" in \"model\"",
                            model->vocab);
    return GM_OK;
}

enum gm_status gm_job_model_load(struct gm_job *job, struct gm_model **out, struct gm_error *err)
{
    *out = NULL;
    if (job->model.base != NULL)
        GM_TRY(gm_job_base_find(job, err));
    if (job->from != NULL && !job->source.as_released)
        GM_TRY(gm_job_overrides_inherit(job, err));
    const struct gm_model_config_options options = {job->model.overrides, job->train.dropout_off,
                                                    job->base != NULL, &job->warnings};
    char *path = job->base != NULL ? gm_path_join(job->base, "config.json")
                                   : gm_job_path(job, job->model.config);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", job->doc->name);
    enum gm_status status = gm_model_config_load(path, &options, out, err);
    gm_mem_free(path);
    if (status == GM_OK && gm_exported_of(*out) != NULL)
        status = exported_check(job, gm_exported_of(*out), err);
    if (status == GM_OK && (*out)->bnb && !job->adapter.wanted)
        status = gm_json_fail(job->doc, "model", GM_INVALID, err,
                              "its weights are quantized and cannot be trained: name it as "
                              "\"base\" and add \"adapter\": {}");
    if (status == GM_OK && (*out)->has_experts && !job->adapter.wanted)
        status = gm_json_fail(job->doc, "model", GM_UNSUPPORTED, err,
                              "a mixture of experts cannot be trained as a whole, as %s: name it "
                              "as \"base\" and add \"adapter\": {}",
                              gm_model_routed_text);
    if (status == GM_OK && job->adapter.wanted)
        status = gm_job_adapt(job, out, err);
    else if (status == GM_OK && job->base != NULL)
        gm_model_leave_padding_out(*out);
    if (status == GM_OK && job->base != NULL && job->train.seq == 0 && (*out)->tokens &&
        job->objective != GM_OBJECTIVE_GRPO)
        job->train.seq =
            job->traits->packs_steps ? gm_job_batched_seq(*out, 0) : gm_job_base_seq(job, *out);
    if (status == GM_OK) {
        (*out)->packed = job->data.packing || job->objective == GM_OBJECTIVE_GRPO;
        status = fit_check(job, *out, err);
    }
    if (status != GM_OK) {
        gm_model_free(*out);
        *out = NULL;
    }
    return status;
}
