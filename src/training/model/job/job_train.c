/* The section "train" of a job file. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/tensors/task.h"
#include "training/model/job/job_profile.h"
#include "training/model/job/job_sections.h"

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
        GM_IGNORED("groups"),
    };
    GM_TRY(gm_json_read(job->doc, object, "train.optimizer", fields, GM_FIELD_COUNT(fields), config,
                        err));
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
        GM_IGNORED("groups"),
    };
    GM_TRY(gm_json_read(job->doc, object, "train.optimizer", fields, GM_FIELD_COUNT(fields), config,
                        err));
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
                            "expected an object such as {\"name\": \"adamw\"}");
    if (json_object_get(object, "name") == NULL || (name != NULL && strcmp(name, "adamw") == 0)) {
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

static enum gm_status group_parse(struct gm_job *job, const json_t *object, const char *path,
                                  struct gm_optimizer_group *group, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_NODE(names, struct gm_optimizer_group),
        GM_REAL(lr, struct gm_optimizer_group, 0, 100),
        GM_REAL(weight_decay, struct gm_optimizer_group, 0, 100),
    };
    *group = (struct gm_optimizer_group){.lr = job->train.update.optimizer.lr, .weight_decay = -1};
    GM_TRY(gm_json_read(job->doc, object, path, fields, GM_FIELD_COUNT(fields), group, err));
    bool texts = json_array_size(group->names) > 0;
    for (size_t i = 0; i < json_array_size(group->names); i++)
        texts = texts && json_is_string(json_array_get(group->names, i));
    return texts ? GM_OK
                 : gm_json_fail(job->doc, path, GM_INVALID, err,
                                "expected \"names\": a list of texts that the parameters' names "
                                "contain, such as [\"classifier.\"]");
}

static enum gm_status groups_parse(struct gm_job *job, const json_t *groups, struct gm_error *err)
{
    struct gm_optimizer_config *config = &job->train.update.optimizer;
    if (groups != NULL &&
        (!json_is_array(groups) || json_array_size(groups) > GM_OPTIMIZER_GROUPS_MAX))
        return gm_json_fail(job->doc, "train.optimizer.groups", GM_INVALID, err,
                            "expected a list of at most %d groups", GM_OPTIMIZER_GROUPS_MAX);
    config->group_count = (uint32_t)json_array_size(groups);
    for (uint32_t i = 0; i < config->group_count; i++) {
        char path[GM_JSON_PATH_CHARS];
        (void)snprintf(path, sizeof path, "train.optimizer.groups[%u]", i);
        GM_TRY(group_parse(job, json_array_get(groups, i), path, &config->groups[i], err));
    }
    return GM_OK;
}

struct schedule {
    uint32_t name;
    uint64_t warmup;
    double min_lr;
};

static enum gm_status schedule_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    const double share = json_real_value(json_object_get(object, "warmup"));
    job->train.warmup_share = share > 0 && share < 1 ? share : 0;
    /* The choices are in the order of GM_SCHEDULE_... (tensors/op.h). */
    const struct gm_field fields[] = {
        GM_CHOICE(name, struct schedule, "constant|linear|cosine"),
        job->train.warmup_share > 0
            ? (struct gm_field)GM_IGNORED("warmup")
            : (struct gm_field)GM_COUNT(warmup, struct schedule, false, 0,
                                        job->train.steps > 0 ? job->train.steps : GM_JOB_STEPS_MAX),
        GM_REAL(min_lr, struct schedule, 0, job->train.update.optimizer.lr),
    };
    struct schedule schedule = {.name = GM_SCHEDULE_CONSTANT};
    if (json_is_string(object))
        return gm_json_fail(job->doc, "train.schedule", GM_INVALID, err,
                            "expected an object such as {\"name\": \"cosine\"}");
    if (object != NULL)
        GM_TRY(gm_json_read(job->doc, object, "train.schedule", fields, GM_FIELD_COUNT(fields),
                            &schedule, err));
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
         .choices = "mean|median|trimmed|secure"}, /* in the order of enum gm_job_combine */
        GM_REAL(trim, struct gm_job_rounds, 0.01, 0.5),
    };
    struct gm_job_rounds *rounds = &job->train.rounds;
    if (object == NULL)
        return GM_OK;
    if (job->data.kind != GM_DATA_PRIVATE)
        return gm_json_fail(
            job->doc, "train.rounds", GM_INVALID, err,
            "is for \"private\" data alone; other jobs take local steps with \"diloco\"");
    *rounds = (struct gm_job_rounds){.local_steps = 1, .trim = 0.2};
    GM_TRY(gm_json_read(job->doc, object, "train.rounds", fields, GM_FIELD_COUNT(fields), rounds,
                        err));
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

static enum gm_status counts_check(const struct gm_job *job, struct gm_error *err)
{
    const bool based = job->model.base != NULL;
    if (job->train.steps > 0 && job->train.epochs > 0)
        return gm_json_fail(job->doc, "train.epochs", GM_INVALID, err,
                            "cannot be combined with \"steps\"; leave one of them out");
    const bool uneven = !job->data.batched && job->train.batch % job->train.shards != 0;
    if (uneven && job->second_first != 0)
        return gm_json_fail(job->doc, "profile", GM_INVALID, err,
                            "its %" PRIu64 " shards do not divide train.batch, %" PRIu64,
                            job->train.shards, job->train.batch);
    if (uneven)
        return gm_json_fail(job->doc, "train.shards", GM_INVALID, err,
                            "%" PRIu64 " does not divide train.batch, %" PRIu64, job->train.shards,
                            job->train.batch);
    const bool at_sites = job->data.kind == GM_DATA_PRIVATE;
    if (at_sites && job->train.shards != json_array_size(job->data.sets))
        return gm_json_fail(job->doc, "train.shards", GM_INVALID, err,
                            "each dataset is one: leave this out");
    const bool arrays = job->data.kind == GM_DATA_ARRAYS || (at_sites && !based);
    if (at_sites && job->train.steps == 0)
        return gm_json_fail(
            job->doc, "train.steps", GM_INVALID, err, "is missing%s",
            job->train.epochs > 0 ? ": sites sample their records, so they have no epochs" : "");
    if (arrays != (job->train.seq == 0) && (arrays || !based) &&
        job->objective != GM_OBJECTIVE_GRPO)
        return gm_json_fail(job->doc, "train.seq", GM_INVALID, err, "%s",
                            arrays ? "has no meaning for arrays" : "is missing");
    return GM_OK;
}

struct train {
    struct gm_job_train values;
    double clip_norm, epochs;
    const json_t *optimizer, *schedule, *rounds;
};
#define TRAIN_COUNT(name_, required_, min_, max_)                                                  \
    {                                                                                              \
        .name = #name_, .kind = GM_FIELD_U64, .offset = offsetof(struct train, values.name_),      \
        .required = (required_), .min = (min_), .max = (max_)                                      \
    }

enum gm_status gm_job_train_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    const bool based = job->model.base != NULL;
    const bool by_epochs = json_object_get(object, "epochs") != NULL;
    const struct gm_field fields[] = {
        TRAIN_COUNT(steps, !based && !by_epochs, 1, GM_JOB_STEPS_MAX),
        GM_REAL(epochs, struct train, 1e-6, 1e6),
        TRAIN_COUNT(batch, true, 1, 65536),
        TRAIN_COUNT(seq, false, 1, 1 << 20),
        TRAIN_COUNT(shards, false, 1, GM_JOB_SHARDS_MAX),
        TRAIN_COUNT(seed, false, 0, INT64_MAX),
        TRAIN_COUNT(eval_every, false, 1, 1 << 24),
        TRAIN_COUNT(eval_batches, false, 1, 65536),
        TRAIN_COUNT(save_every, false, 1, 1 << 24),
        TRAIN_COUNT(early_stopping, false, 1, 1 << 16),
        GM_REAL(clip_norm, struct train, 0, 1e6),
        GM_FIXED("dropout", "0"),
        {.name = "optimizer",
         .kind = GM_FIELD_NODE,
         .offset = offsetof(struct train, optimizer),
         .required = true},
        GM_NODE(schedule, struct train),
        GM_NODE(rounds, struct train),
        GM_IGNORED("diloco"),
    };
    struct train train = {.values = job->train};
    GM_TRY(gm_json_read(job->doc, object, "train", fields, GM_FIELD_COUNT(fields), &train, err));
    job->train = train.values;
    job->train.epochs = train.epochs;
    job->train.seq_open = job->train.seq == 0;
    job->train.shards_open = json_object_get(object, "shards") == NULL && job->second_first == 0;
    job->train.eval_every_open = job->train.eval_every == 0;
    job->train.eval_batches_open = json_object_get(object, "eval_batches") == NULL;
    job->train.dropout_off = json_is_number(json_object_get(object, "dropout"));
    job->train.update.clip_norm = train.clip_norm;
    GM_TRY(gm_job_diloco_check(job, err));
    GM_TRY(counts_check(job, err));
    GM_TRY(rounds_parse(job, train.rounds, err));
    GM_TRY(optimizer_parse(job, train.optimizer, err));
    GM_TRY(groups_parse(job, json_object_get(train.optimizer, "groups"), err));
    GM_TRY(schedule_parse(job, train.schedule, err));
    if (job->train.steps > 0)
        gm_job_complete(job, 0);
    return GM_OK;
}
