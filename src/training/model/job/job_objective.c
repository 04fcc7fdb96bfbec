/* Parses a job file's "objective", and checks the other fields against GRPO's requirements. */
#include <string.h>

#include "training/model/job/job_sections.h"

enum { ANSWERS_MAX = 1024, TOKENS_MAX = 1 << 20 };

static enum gm_status grpo_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_IGNORED("name"),
        GM_COUNT(answers, struct gm_job_grpo, false, 2, ANSWERS_MAX),
        GM_COUNT(tokens, struct gm_job_grpo, false, 1, TOKENS_MAX),
        GM_REAL(temperature, struct gm_job_grpo, 0.01, 100),
        GM_JOB_TEXT(record, struct gm_job_grpo, false),
        GM_NODE(reward_weights, struct gm_job_grpo),
        GM_FLAG(mask_truncated, struct gm_job_grpo),
        GM_NODE(tools, struct gm_job_grpo),
        GM_COUNT(tool_turns, struct gm_job_grpo, false, 1, GM_TOOL_TURNS_MAX),
        GM_COUNT(result_bytes, struct gm_job_grpo, false, GM_RESULT_BYTES_MIN, GM_RESULT_BYTES_MAX),
    };
    job->objective = GM_OBJECTIVE_GRPO;
    job->grpo = (struct gm_job_grpo){.answers = 8,
                                     .tokens = 512,
                                     .temperature = 1,
                                     .tool_turns = GM_TOOL_TURNS,
                                     .result_bytes = GM_RESULT_BYTES};
    const json_t *weights = json_object_get(object, "reward_weights");
    bool numbers = weights == NULL || json_array_size(weights) > 0;
    for (size_t i = 0; i < json_array_size(weights); i++)
        numbers = numbers && json_is_number(json_array_get(weights, i));
    if (!numbers)
        return gm_json_fail(job->doc, "objective.reward_weights", GM_INVALID, err,
                            "expected a list with a number for each reward function");
    if (json_object_get(object, "beta") != NULL)
        return gm_json_fail(job->doc, "objective.beta", GM_UNSUPPORTED, err,
                            "GRPO has no reference model, as in TRL's default; leave this out");
    if (object == NULL)
        return GM_OK;
    GM_TRY(gm_json_read(job->doc, object, "objective", fields, GM_FIELD_COUNT(fields), &job->grpo,
                        err));
    if (job->grpo.tools != NULL && !json_is_array(job->grpo.tools))
        return gm_json_fail(job->doc, "objective.tools", GM_INVALID, err,
                            "expected a list with the JSON schema of each tool");
    job->grpo.tools = json_array_size(job->grpo.tools) > 0 ? job->grpo.tools : NULL;
    return GM_OK;
}

/* Parses a job that only generates text. A published base model gets a minimal adapter that changes
   nothing. That freezes its weights, so workers cache them and there is hardly any state to
   upload. */
static enum gm_status generate_parse(struct gm_job *job, const json_t *object, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_IGNORED("name"),
        GM_COUNT(answers, struct gm_job_grpo, false, 1, ANSWERS_MAX),
        GM_COUNT(tokens, struct gm_job_grpo, false, 0, TOKENS_MAX),
        GM_REAL(temperature, struct gm_job_grpo, 0, 100),
    };
    job->objective = GM_OBJECTIVE_GRPO;
    job->grpo =
        (struct gm_job_grpo){.answers = 1, .tokens = 200, .temperature = 0.8, .only_answers = true};
    job->train.seed = 0; /* This matches the default seed of `gradmill generate`. */
    if (job->model.base != NULL && !job->adapter.wanted)
        job->adapter = (struct gm_job_adapter){.wanted = true, .idle = true, .rank = 1, .alpha = 1};
    return object == NULL ? GM_OK
                          : gm_json_read(job->doc, object, "objective", fields,
                                         GM_FIELD_COUNT(fields), &job->grpo, err);
}

enum gm_status gm_job_objective_parse(struct gm_job *job, const json_t *value, struct gm_error *err)
{
    static const struct gm_field fields[] = {
        GM_IGNORED("name"),
        GM_REAL(beta, struct gm_job, 1e-6, 100),
    };
    const bool detailed = json_is_object(value);
    const char *name = json_string_value(detailed ? json_object_get(value, "name") : value);
    if (value == NULL || (name != NULL && strcmp(name, "sft") == 0))
        return detailed ? gm_json_read(job->doc, value, "objective", fields, 1, job, err) : GM_OK;
    if (name != NULL && strcmp(name, "grpo") == 0)
        return grpo_parse(job, detailed ? value : NULL, err);
    if (name != NULL && strcmp(name, "generate") == 0)
        return generate_parse(job, detailed ? value : NULL, err);
    if (name == NULL || strcmp(name, "dpo") != 0)
        return gm_json_fail(job->doc, "objective", GM_UNSUPPORTED, err,
                            "expected \"sft\", \"dpo\", \"grpo\", \"generate\" or {\"name\": "
                            "\"dpo\", \"beta\": 0.1}");
    job->objective = GM_OBJECTIVE_DPO;
    job->beta = 0.1;
    return detailed ? gm_json_read(job->doc, value, "objective", fields, GM_FIELD_COUNT(fields),
                                   job, err)
                    : GM_OK;
}

static enum gm_status grpo_refuse(const struct gm_job *job, const char *field, const char *why,
                                  struct gm_error *err)
{
    return gm_json_fail(job->doc, field, GM_UNSUPPORTED, err, "does not go with %s, %s",
                        job->grpo.only_answers ? "generation" : "GRPO", why);
}

enum gm_status gm_job_grpo_check(const struct gm_job *job, struct gm_error *err)
{
    const json_t *data = json_object_get(job->doc->root, "data");
    const char *kind = json_string_value(json_object_get(data, "kind"));
    const json_t *validation = json_object_get(data, "validation");
    if (kind != NULL && strcmp(kind, "private") == 0)
        return grpo_refuse(job, "data.kind", "whose rewards would have to see the sites' answers",
                           err);
    if (kind != NULL && strcmp(kind, "text") != 0)
        return grpo_refuse(job, "data.kind", "whose prompts are records of the kind \"text\"", err);
    if (job->grpo.tools != NULL && job->source.feeds)
        return gm_json_fail(job->doc, "objective.tools", GM_UNSUPPORTED, err,
                            "a job with tools cannot run through a broker or over SSH, because its "
                            "answers wait for the tools; train it on this machine's own devices");
    if (job->train.diloco.outer.replicas != 0)
        return grpo_refuse(job, "train.diloco", "which samples each step from the newest weights",
                           err);
    if (job->second_first != 0)
        return grpo_refuse(job, "profile", "which samples and trains under one profile", err);
    if (job->grpo.only_answers && validation != NULL &&
        !(json_is_number(validation) && json_number_value(validation) == 0))
        return grpo_refuse(job, "data.validation", "which answers all prompts", err);
    if (json_object_get(data, "packing") != NULL || json_object_get(data, "join") != NULL)
        return grpo_refuse(job, json_object_get(data, "join") ? "data.join" : "data.packing",
                           "which always packs its answers; leave this out", err);
    return GM_OK;
}
