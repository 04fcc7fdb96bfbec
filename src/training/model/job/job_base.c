#include "training/model/job/job_base.h"

#include <math.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/hub/hub.h"
#include "training/model/adapter.h"
#include "training/model/job/job_profile.h"
#include "training/model/pretrained.h"

enum { GENERATION_BATCH = 64 }; /* Generation decodes this many answers at a time by default. */
enum { EPOCHS = 3, BATCH = 8, SEQ = 512, SEQ_TRL = 1024, EVALUATIONS = 20 };

/* These defaults suit a few hundred to some thousand texts. docs/reference/job-file.md lists
   them. */
static const char data_defaults[] = "{\"kind\": \"text\", \"validation\": 0.05}";
static const char train_defaults[] = "{\"clip_norm\": 1, \"dropout\": 0, \"optimizer\": {},"
                                     " \"schedule\": {\"name\": \"linear\"}}";

/* Returns the default learning rate, which is ten times higher for adapters than for full models.
   The rates of the objectives other than supervised training are TRL's. */
static double default_learning_rate(const struct gm_job *job)
{
    if (job->objective != GM_OBJECTIVE_SUPERVISED)
        return job->adapter.wanted ? 1e-5 : 1e-6;
    return job->adapter.wanted ? 5e-4 : 5e-5;
}

static bool default_add(json_t *object, const char *name, json_t *value)
{
    if (json_is_object(object) && json_object_get(object, name) == NULL)
        return json_object_set_new(object, name, value) == 0;
    json_decref(value);
    return true;
}

/* Adds the defaults that depend on other settings. The default learning rates are for AdamW, so a
   job with SGD must give its own. */
static bool train_defaults_add(const struct gm_job *job, json_t *train)
{
    json_t *optimizer = json_object_get(train, "optimizer");
    const char *name = json_string_value(json_object_get(optimizer, "name"));
    const json_int_t said = json_integer_value(json_object_get(train, "shards"));
    const json_int_t usual =
        job->train.diloco.outer.replicas > 0 ? (json_int_t)job->train.shards : 1;
    const json_int_t shards = said > 0 && said <= GM_JOB_SHARDS_MAX ? said : usual;
    const json_int_t group =
        job->objective == GM_OBJECTIVE_GRPO ? (json_int_t)job->grpo.answers : 1;
    const json_int_t prompts =
        job->grpo.only_answers ? (GENERATION_BATCH + group - 1) / group : BATCH;
    return default_add(train, "batch",
                       json_integer((prompts + shards - 1) / shards * shards * group)) &&
           default_add(json_object_get(train, "schedule"), "name", json_string("linear")) &&
           ((name != NULL && strcmp(name, "adamw") != 0) ||
            default_add(optimizer, "lr", json_real(default_learning_rate(job))));
}

enum gm_status gm_job_base_begin(const struct gm_job *job, struct gm_error *err)
{
    static const char *const others[] = {"config", "weights", "init_seed"};
    const json_t *model = json_object_get(job->doc->root, "model");
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        char path[GM_JSON_PATH_CHARS];
        const json_t *value = json_object_get(model, others[i]);
        if (value != NULL && value != job->model.overrides)
            return gm_json_fail(job->doc, gm_json_path(path, "model", others[i]), GM_INVALID, err,
                                "cannot be combined with \"base\"; leave one of them out");
    }
    return GM_OK;
}

enum gm_status gm_job_base_defaults(struct gm_job *job, const json_t **data, const json_t **train,
                                    struct gm_error *err)
{
    json_t *root = job->doc->root;
    json_t *kept[2] = {json_object_get(root, "data"), json_object_get(root, "train")};
    json_t *added[2] = {json_loads(data_defaults, 0, NULL), json_loads(train_defaults, 0, NULL)};
    const char *kind = json_string_value(json_object_get(kept[0], "kind"));
    bool done = added[0] != NULL && added[1] != NULL;
    if (done && kind != NULL && strcmp(kind, "private") == 0)
        /* Private data stays at its sites, so no validation set can be split off. */
        (void)json_object_clear(added[0]);
    if (job->objective == GM_OBJECTIVE_GRPO)
        (void)json_object_del(added[0], "validation");
    if (done && kept[1] == NULL) {
        kept[1] = json_object();
        done = json_object_set_new(root, "train", kept[1]) == 0;
    }
    job->data.validation_open = json_object_get(kept[0], "validation") == NULL;
    job->train.batch_open = json_object_get(kept[1], "batch") == NULL;
    for (int i = 0; i < 2; i++) {
        /* A section that is not an object is left for the parser to report. */
        if (done && json_is_object(kept[i]))
            done = json_object_update_missing(kept[i], added[i]) == 0;
        json_decref(added[i]);
    }
    if (!done || !train_defaults_add(job, kept[1]))
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", job->doc->name);
    *data = kept[0];
    *train = kept[1];
    return GM_OK;
}

enum gm_status gm_job_base_find(struct gm_job *job, struct gm_error *err)
{
    if (job->base != NULL)
        return GM_OK;
    char *folder = gm_job_path(job, job->model.base);
    if (folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "%s: not enough memory", job->doc->name);
    enum gm_status status =
        gm_pretrained_find(folder, job->model.base, &job->base, &job->base_pulled, err);
    const bool adapter = status != GM_OK && gm_pretrained_has(folder, gm_adapter_config_file);
    gm_mem_free(folder);
    if (adapter)
        return gm_json_fail(job->doc, "model.base", GM_NOT_FOUND, err,
                            "\"%.200s\" is an adapter; to train it further, name it as "
                            "\"adapter.from\", and its base model here",
                            job->model.base);
    if (status == GM_INVALID)
        return gm_json_fail(job->doc, "model.base", GM_NOT_FOUND, err,
                            "\"%.200s\" is neither a folder with a config.json nor a model name",
                            job->model.base);
    return status == GM_OK ? GM_OK : gm_error_at(err, status, "%s", job->doc->name);
}

enum gm_status gm_job_base_find_config(struct gm_job *job, struct gm_error *err)
{
    const enum gm_status status = gm_job_base_find(job, err);
    if (status == GM_NOT_FOUND)
        job->base = gm_hub_find_config(job->model.base);
    return job->base != NULL ? GM_OK : status;
}

uint64_t gm_job_base_seq(const struct gm_job *job, const struct gm_model *model)
{
    const uint64_t seq = job->objective == GM_OBJECTIVE_DPO ? SEQ_TRL : SEQ;
    const uint64_t most = model->seq_default_max > 0 && model->seq_default_max < model->positions
                              ? model->seq_default_max
                              : model->positions;
    return most < seq ? most : seq;
}

/* The default is capped at kept_positions, beyond which one long sample would change LongRoPE's
   factors for all samples. */
uint64_t gm_job_batched_seq(const struct gm_model *model, uint64_t needed)
{
    const struct gm_model *whole = model->base != NULL ? model->base : model;
    return gm_u64_min(gm_u64_max(needed, SEQ_TRL), whole->kept_positions);
}

uint64_t gm_job_total_step_count(const struct gm_job *job, uint64_t epoch_steps)
{
    const double epochs = job->train.epochs > 0 ? job->train.epochs : EPOCHS;
    return job->train.steps > 0 ? job->train.steps : (uint64_t)ceil(epochs * (double)epoch_steps);
}

void gm_job_complete(struct gm_job *job, uint64_t sample_count)
{
    struct gm_job_train *train = &job->train;
    if (train->steps == 0) {
        const double epochs = train->epochs > 0 ? train->epochs : EPOCHS;
        const uint64_t samples = (uint64_t)llround(epochs * (double)sample_count);
        train->steps = (samples + train->batch - 1) / train->batch;
        train->steps = train->steps > 0 ? train->steps : 1;
    }
    if (train->diloco.inner_steps > train->steps)
        train->diloco.inner_steps = train->steps;
    if (train->eval_every == 0)
        train->eval_every = (train->steps + EVALUATIONS - 1) / EVALUATIONS;
    struct gm_schedule_config *schedule = &train->update.schedule;
    schedule->total_steps = train->steps;
    if (train->warmup_share > 0)
        schedule->warmup_steps = (uint64_t)ceil(train->warmup_share * (double)train->steps);
    if (schedule->warmup_steps > train->steps)
        schedule->warmup_steps = train->steps;
}
