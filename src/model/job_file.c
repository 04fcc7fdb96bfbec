#include "model/job_file.h"

#include <inttypes.h>
#include <stddef.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"
#include "core/task.h"
#include "model/hf_fields.h"
#include "model/job_adapter.h"
#include "model/job_base.h"
#include "model/job_profile.h"

enum {
    NAME_SIZE_MAX = 64,
    BYTE_VOCAB_MAX = 1024 /* bytes, and some marks */,
    PRIVATE_SETS_MAX = 4096
};

#define TEXT(name_, type, required_)                                                               \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_TEXT, .offset = offsetof(type, name_),                    \
        .required = (required_)                                                                    \
    }
#define OBJECT(name_, required_)                                                                   \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_NODE, .offset = offsetof(struct parts, name_),            \
        .required = (required_)                                                                    \
    }
#define COUNT_OF(fields) (sizeof(fields) / sizeof *(fields))

/* The file's top level. */
struct parts {
    const char *name;
    const json_t *model, *adapter, *data, *train, *verify;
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
    static const struct gm_field fields[] = {
        TEXT(base, struct gm_job_model, false),
        TEXT(config, struct gm_job_model, false),
        TEXT(weights, struct gm_job_model, false),
        TEXT(quantize, struct gm_job_model, false),
        GM_COUNT(init_seed, struct gm_job_model, false, 0, INT64_MAX),
    };
    GM_TRY(gm_json_read(job->doc, object, "model", fields, COUNT_OF(fields), &job->model, err));
    if (job->model.base != NULL)
        return gm_job_base_begin(job, err);
    if (job->model.config == NULL)
        return gm_json_fail(job->doc, "model.config", GM_INVALID, err, "is missing");
    if (job->model.weights != NULL && json_object_get(object, "init_seed") != NULL)
        return gm_json_fail(job->doc, "model.init_seed", GM_INVALID, err,
                            "cannot be combined with \"weights\"; leave one of them out");
    return GM_OK;
}

/* What cannot be said of data that nobody here has is refused. */
static enum gm_status private_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const char *const useless[] = {"validation", "join"};
    struct gm_job_data *data = &job->data;
    const size_t count = json_array_size(data->sets);
    for (size_t i = 0; i < COUNT_OF(useless); i++) {
        char path[GM_JSON_PATH_CHARS];
        if (json_object_get(object, useless[i]) != NULL)
            return gm_json_fail(job->doc, gm_json_path(path, "data", useless[i]), GM_INVALID, err,
                                "does not fit this kind of data (expected sets, and x and y, or "
                                "path)");
    }
    if (data->path != NULL && (job->model.base == NULL || data->x != NULL))
        return gm_json_fail(job->doc, "data.path", GM_INVALID, err,
                            "is for texts, and needs \"base\" in \"model\"");
    if (count == 0 || count > PRIVATE_SETS_MAX)
        return gm_json_fail(
            job->doc, "data.sets", GM_INVALID, err,
            "expected 1 to %d lines that \"gradmill data show\" prints at the sites",
            PRIVATE_SETS_MAX);
    if ((data->x == NULL) != (data->y == NULL))
        return gm_json_fail(job->doc, data->x == NULL ? "data.x" : "data.y", GM_INVALID, err,
                            "is missing: both are, or none");
    if (job->profile != GM_PROFILE_EXACT)
        return gm_json_fail(
            job->doc,
            json_object_get(job->doc->root, "precision") != NULL ? "precision" : "profile",
            GM_INVALID, err, "private data has a profile of its own; leave this out");
    job->profile = GM_PROFILE_PRIVATE;
    job->train.shards = count;
    return GM_OK;
}

static enum gm_status data_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        {.name = "kind",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_data, kind),
         .required = true,
         .choices = "bytes|tokens|arrays|text|private"}, /* in the order of enum gm_data_kind */
        TEXT(path, struct gm_job_data, false),
        TEXT(x, struct gm_job_data, false),
        TEXT(y, struct gm_job_data, false),
        GM_NODE(sets, struct gm_job_data),
        GM_REAL(validation, struct gm_job_data, 0, 0.5),
        {.name = "join",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_data, join),
         .choices = "texts|all|none"},
    };
    _Static_assert(sizeof(enum gm_data_kind) == sizeof(uint32_t), "a choice is read into an enum");
    struct gm_job_data *data = &job->data;
    GM_TRY(gm_json_read(job->doc, object, "data", fields, COUNT_OF(fields), data, err));
    if (data->kind == GM_DATA_PRIVATE)
        return private_parse(job, object, err);
    if (data->sets != NULL)
        return gm_json_fail(job->doc, "data.sets", GM_INVALID, err, "is for \"private\" alone");
    const bool arrays = data->kind == GM_DATA_ARRAYS;
    const char *needed[] = {arrays ? "data.x" : "data.path", arrays ? "data.y" : "data.path"};
    const char *useless[] = {arrays ? "data.path" : "data.x", arrays ? "data.path" : "data.y"};
    const char *texts[] = {data->path, data->x, data->y};
    for (int i = 0; i < 2; i++) {
        if (texts[arrays ? i + 1 : 0] == NULL)
            return gm_json_fail(job->doc, needed[i], GM_INVALID, err, "is missing");
        if (texts[arrays ? 0 : i + 1] != NULL)
            return gm_json_fail(job->doc, useless[i], GM_INVALID, err,
                                "does not fit this kind of data (expected %s)",
                                arrays ? "x and y" : "path");
    }
    if (data->kind == GM_DATA_TEXT && job->model.base == NULL)
        return gm_json_fail(job->doc, "data.kind", GM_INVALID, err,
                            "\"text\" needs \"base\" in \"model\": a published model, whose "
                            "tokenizer reads it");
    if (data->kind != GM_DATA_TEXT && json_object_get(object, "join") != NULL)
        return gm_json_fail(job->doc, "data.join", GM_INVALID, err, "is for \"text\" alone");
    return GM_OK;
}

static enum gm_status betas_parse(struct gm_job *job, const json_t *betas,
                                  struct gm_optimizer_config *config, struct gm_error *err)
{
    if (betas == NULL)
        return GM_OK;
    double *targets[2] = {&config->beta1, &config->beta2};
    bool valid = json_is_array(betas) && json_array_size(betas) == 2;
    for (size_t i = 0; i < 2 && valid; i++) {
        const json_t *value = json_array_get(betas, i);
        *targets[i] = json_number_value(value);
        valid = json_is_number(value) && *targets[i] >= 0 && *targets[i] <= 0.9999999;
    }
    if (!valid)
        return gm_json_fail(job->doc, "train.optimizer.betas", GM_INVALID, err,
                            "expected [beta1, beta2], both from 0 to 0.9999999");
    return GM_OK;
}

#define NAME_CHOICE(choices_)                                                                      \
    {                                                                                              \
        .name = "name", .kind = GM_FIELD_CHOICE, .required = true, .choices = (choices_)           \
    }
#define SETTING(name_, low_, high_) GM_REAL(name_, struct gm_optimizer_config, low_, high_)
#define LR                                                                                         \
    {                                                                                              \
        .name = "lr", .kind = GM_FIELD_REAL, .offset = offsetof(struct gm_optimizer_config, lr),   \
        .required = true, .low = 0, .high = 100                                                    \
    }

static enum gm_status adamw_parse(struct gm_job *job, const json_t *object,
                                  struct gm_optimizer_config *config, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_IGNORED("name"),
        LR,
        GM_IGNORED("betas"),
        SETTING(eps, 1e-30, 1),
        SETTING(weight_decay, 0, 100),
    };
    GM_TRY(
        gm_json_read(job->doc, object, "train.optimizer", fields, COUNT_OF(fields), config, err));
    return betas_parse(job, json_object_get(object, "betas"), config, err);
}

static enum gm_status sgd_parse(struct gm_job *job, const json_t *object,
                                struct gm_optimizer_config *config, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_IGNORED("name"),
        LR,
        SETTING(momentum, 0, 0.9999999),
        GM_FLAG(nesterov, struct gm_optimizer_config),
        SETTING(weight_decay, 0, 100),
    };
    GM_TRY(
        gm_json_read(job->doc, object, "train.optimizer", fields, COUNT_OF(fields), config, err));
    if (config->nesterov && config->momentum == 0)
        return gm_json_fail(job->doc, "train.optimizer.nesterov", GM_INVALID, err,
                            "needs a momentum above 0");
    return GM_OK;
}

static enum gm_status optimizer_parse(struct gm_job *job, const json_t *object,
                                      struct gm_error *err)
{
    struct gm_optimizer_config *config = &job->train.update.optimizer;
    const char *name = json_string_value(json_object_get(object, "name"));
    if (!json_is_object(object))
        return gm_json_fail(job->doc, "train.optimizer", GM_INVALID, err,
                            "expected an object: { ... }");
    if (name != NULL && strcmp(name, "adamw") == 0) {
        config->kind = GM_OPTIMIZER_ADAMW;
        return adamw_parse(job, object, config, err);
    }
    if (name != NULL && strcmp(name, "sgd") == 0) {
        config->kind = GM_OPTIMIZER_SGD;
        return sgd_parse(job, object, config, err);
    }
    return gm_json_fail(job->doc, "train.optimizer.name", GM_UNSUPPORTED, err,
                        "\"%.40s\" is not a known optimizer (expected adamw or sgd)",
                        name == NULL ? "" : name);
}

struct schedule {
    uint32_t name;
    uint64_t warmup;
    double min_lr;
};

static enum gm_status schedule_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    /* In the order of GM_SCHEDULE_... (core/op.h). */
    const struct gm_field fields[] = {
        NAME_CHOICE("constant|linear|cosine"),
        GM_COUNT(warmup, struct schedule, false, 0,
                 job->train.steps > 0 ? job->train.steps : 1 << 24),
        GM_REAL(min_lr, struct schedule, 0, job->train.update.optimizer.lr),
    };
    struct schedule schedule = {.name = GM_SCHEDULE_CONSTANT};
    if (object != NULL)
        GM_TRY(gm_json_read(job->doc, object, "train.schedule", fields, COUNT_OF(fields), &schedule,
                            err));
    job->train.update.schedule = (struct gm_schedule_config){.kind = schedule.name,
                                                             .warmup_steps = schedule.warmup,
                                                             .total_steps = job->train.steps,
                                                             .min_lr = schedule.min_lr};
    return GM_OK;
}

static enum gm_status rounds_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_COUNT(local_steps, struct gm_job_rounds, false, 1, GM_LOCAL_STEPS_MAX),
        {.name = "lr",
         .kind = GM_FIELD_REAL,
         .offset = offsetof(struct gm_job_rounds, lr),
         .required = true,
         .low = 1e-9,
         .high = 100},
        GM_REAL(mu, struct gm_job_rounds, 0, 100),
        {.name = "combine",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct gm_job_rounds, combine),
         .choices = "mean|median|trimmed|secure"}, /* as enum gm_job_combine */
        GM_REAL(trim, struct gm_job_rounds, 0.01, 0.5),
    };
    struct gm_job_rounds *rounds = &job->train.rounds;
    if (object == NULL)
        return GM_OK;
    if (job->data.kind != GM_DATA_PRIVATE)
        return gm_json_fail(job->doc, "train.rounds", GM_INVALID, err,
                            "is for \"private\" data alone");
    *rounds = (struct gm_job_rounds){.local_steps = 1, .trim = 0.2};
    GM_TRY(gm_json_read(job->doc, object, "train.rounds", fields, COUNT_OF(fields), rounds, err));
    if (rounds->combine != GM_JOB_TRIMMED && json_object_get(object, "trim") != NULL)
        return gm_json_fail(job->doc, "train.rounds.trim", GM_INVALID, err,
                            "is for \"trimmed\" alone");
    if (rounds->combine != GM_JOB_MEAN && job->train.shards > GM_AGGREGATE_SITES_MAX)
        return gm_json_fail(job->doc, "train.rounds.combine", GM_INVALID, err,
                            "takes %d datasets at most, there are %" PRIu64, GM_AGGREGATE_SITES_MAX,
                            job->train.shards);
    if (rounds->combine == GM_JOB_SECURE && job->train.shards < GM_SECAGG_SITES_MIN)
        return gm_json_fail(job->doc, "train.rounds.combine", GM_INVALID, err,
                            "\"secure\" takes %d datasets at least, there are %" PRIu64,
                            GM_SECAGG_SITES_MIN, job->train.shards);
    return GM_OK;
}

struct train {
    struct gm_job_train values;
    double clip_norm;
    const json_t *optimizer, *schedule, *rounds;
};
#define TRAIN_COUNT(name_, required_, min_, max_)                                                  \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_U64, .offset = offsetof(struct train, values.name_),      \
        .required = (required_), .min = (min_), .max = (max_)                                      \
    }

static enum gm_status train_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    const bool based = job->model.base != NULL;
    const struct gm_field fields[] = {
        TRAIN_COUNT(steps, !based, 1, 1 << 24), /* the schedule counts exactly up to there */
        TRAIN_COUNT(batch, true, 1, 65536),
        TRAIN_COUNT(seq, false, 1, 1 << 20),
        TRAIN_COUNT(shards, false, 1, GM_JOB_SHARDS_MAX),
        TRAIN_COUNT(seed, false, 0, INT64_MAX),
        TRAIN_COUNT(eval_every, false, 1, 1 << 24),
        TRAIN_COUNT(eval_batches, false, 1, 65536),
        GM_REAL(clip_norm, struct train, 0, 1e6),
        GM_FIXED("dropout", "0"),
        {.name = "optimizer",
         .kind = GM_FIELD_NODE,
         .offset = offsetof(struct train, optimizer),
         .required = true},
        GM_NODE(schedule, struct train),
        GM_NODE(rounds, struct train),
    };
    struct train train = {.values = job->train};
    GM_TRY(gm_json_read(job->doc, object, "train", fields, COUNT_OF(fields), &train, err));
    job->train = train.values;
    job->train.dropout_off = json_is_number(json_object_get(object, "dropout"));
    job->train.update.clip_norm = train.clip_norm;
    if (job->train.batch % job->train.shards != 0 && job->second_first != 0)
        return gm_json_fail(job->doc, "profile", GM_INVALID, err,
                            "its %" PRIu64 " shards do not divide train.batch, %" PRIu64,
                            job->train.shards, job->train.batch);
    if (job->train.batch % job->train.shards != 0)
        return gm_json_fail(job->doc, "train.shards", GM_INVALID, err,
                            "%" PRIu64 " does not divide train.batch, %" PRIu64, job->train.shards,
                            job->train.batch);
    const bool at_sites = job->data.kind == GM_DATA_PRIVATE;
    if (at_sites && job->train.shards != json_array_size(job->data.sets))
        return gm_json_fail(job->doc, "train.shards", GM_INVALID, err,
                            "each dataset is one: leave this out");
    const bool arrays = job->data.kind == GM_DATA_ARRAYS || (at_sites && !based);
    if (at_sites && job->train.steps == 0)
        return gm_json_fail(job->doc, "train.steps", GM_INVALID, err, "is missing");
    if (arrays != (job->train.seq == 0) && (arrays || !based))
        return gm_json_fail(job->doc, "train.seq", GM_INVALID, err, "%s",
                            arrays ? "has no meaning for arrays" : "is missing");
    GM_TRY(rounds_parse(job, train.rounds, err));
    GM_TRY(optimizer_parse(job, train.optimizer, err));
    GM_TRY(schedule_parse(job, train.schedule, err));
    if (job->train.steps > 0)
        gm_job_complete(job, 0);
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
    };
    if (object == NULL)
        return GM_OK;
    return gm_json_read(job->doc, object, "verify", fields, COUNT_OF(fields), &job->verify, err);
}

static enum gm_status job_fill(struct gm_job *job, struct gm_error *err)
{
    struct gm_field fields[] = {
        TEXT(name, struct parts, true),
        OBJECT(model, true),
        OBJECT(adapter, false),
        OBJECT(data, true),
        OBJECT(train, false),
        OBJECT(verify, false),
        {.name = "precision",
         .kind = GM_FIELD_CHOICE,
         .offset = offsetof(struct parts, given.precision),
         .choices = "f32|bf16"},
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
    struct parts parts = {.given = {GM_JOB_PRECISION_ABSENT, GM_PROFILE_EXACT, NULL}};
    GM_TRY(gm_job_precision_check(job->doc, err));
    if (json_is_object(json_object_get(job->doc->root, "profile")))
        fields[COUNT_OF(fields) - 1] =
            (struct gm_field){.name = "profile",
                              .kind = GM_FIELD_NODE,
                              .offset = offsetof(struct parts, given.shares)};
    GM_TRY(gm_json_read(job->doc, job->doc->root, "", fields, COUNT_OF(fields), &parts, err));
    job->name = parts.name;
    GM_TRY(gm_job_profile_parse(job, &parts.given, parts.train, err));
    GM_TRY(name_check(job->doc, job->name, err));
    GM_TRY(model_parse(job, parts.model, err));
    GM_TRY(gm_job_adapter_parse(job, parts.adapter, err));
    GM_TRY(gm_job_quantize_check(job, err));
    if (job->model.base != NULL)
        GM_TRY(gm_job_base_defaults(job, &parts.data, &parts.train, err));
    if (parts.train == NULL)
        return gm_json_fail(job->doc, "train", GM_INVALID, err, "is missing");
    GM_TRY(data_parse(job, parts.data, err));
    GM_TRY(train_parse(job, parts.train, err));
    return verify_parse(job, parts.verify, err);
}

/* Takes `doc` in every case. */
static enum gm_status job_new(const char *path, struct gm_json *doc, struct gm_job **out,
                              struct gm_error *err)
{
    *out = NULL;
    struct gm_job *job = gm_mem_new(1, sizeof *job);
    if (job == NULL) {
        gm_json_free(doc);
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", path);
    }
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
    return job_new(path, doc, out, err);
}

enum gm_status gm_job_load(const char *path, struct gm_job **out, struct gm_error *err)
{
    *out = NULL;
    struct gm_json *doc;
    GM_TRY(gm_json_load(path, &doc, err));
    return job_new(path, doc, out, err);
}

void gm_job_free(struct gm_job *job)
{
    if (job == NULL)
        return;
    gm_json_free(job->doc);
    gm_mem_free(job->folder);
    gm_mem_free(job->base);
    gm_mem_free(job);
}

char *gm_job_path(const struct gm_job *job, const char *path)
{
    return path[0] == '/' ? gm_mem_copy_text(path) : gm_path_join(job->folder, path);
}

static enum gm_status fit_check(const struct gm_job *job, const struct gm_model *model,
                                struct gm_error *err)
{
    static const char *const kinds[] = {"bytes", "tokens", "arrays", "text", "private"};
    const char *kind = kinds[job->data.kind];
    const bool at_sites = job->data.kind == GM_DATA_PRIVATE;
    const bool arrays = job->data.kind == GM_DATA_ARRAYS || (at_sites && !model->tokens);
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
                            "%" PRIu64 " is more than the model's %" PRIu32 " positions%s",
                            job->train.seq, model->positions,
                            model->windowed ? ", its sliding_window" : "");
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
    char *path = job->base != NULL ? gm_path_join(job->base, "config.json")
                                   : gm_job_path(job, job->model.config);
    if (path == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", job->doc->name);
    enum gm_status status = gm_model_load(path, job->train.dropout_off, out, err);
    gm_mem_free(path);
    if (status == GM_OK && (*out)->bnb && !job->adapter.wanted)
        status = gm_json_fail(job->doc, "model", GM_INVALID, err,
                              "its weights are quantized and cannot be trained: name it as "
                              "\"base\" and add \"adapter\": {}");
    if (status == GM_OK && job->adapter.wanted)
        status = gm_job_adapt(job, out, err);
    else if (status == GM_OK && job->base != NULL)
        gm_model_leave_padding_out(*out);
    if (status == GM_OK && job->base != NULL && job->train.seq == 0 && (*out)->tokens)
        job->train.seq = gm_job_base_seq(*out);
    if (status == GM_OK)
        status = fit_check(job, *out, err);
    if (status != GM_OK) {
        gm_model_free(*out);
        *out = NULL;
    }
    return status;
}
