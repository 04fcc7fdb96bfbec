#include "api/local/rewards.h"

#include <float.h>
#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/local/answer_json.h"
#include "api/local/value.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/text.h"

enum { OWN, GIVEN };
enum { FLAT_STEPS = 10 };

static const char record_name[] = "rollouts.jsonl", line_begins[] = "{\"step\":";

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static bool goes_on(const struct gm_reward_source *source)
{
    return source->composed->recipe.fed || gm_args_has(&source->call->args, "--resume");
}

enum gm_status gm_reward_source_open(struct gm_reward_source *source, struct gm_call *call,
                                     const struct gm_composed *composed, const char *folder,
                                     struct gm_error *err)
{
    const char *record = composed->job->grpo.record;
    struct stat own, given;
    *source = (struct gm_reward_source){
        .call = call,
        .composed = composed,
        .paths = {gm_path_join(folder, record_name),
                  record != NULL ? gm_job_path(composed->job, record) : NULL}};
    if (source->paths[OWN] == NULL || (record != NULL && source->paths[GIVEN] == NULL))
        return no_memory(err);
    if (record == NULL && !gm_call_has_reward(call))
        return gm_error_set(err, GM_USAGE,
                            "GRPO needs rewards: pass a function to Python's %s as "
                            "reward, or name an earlier run's rollouts.jsonl as objective.record",
                            composed->recipe.fed ? "Broker.submit" : "gradmill.train");
    if (record != NULL)
        GM_TRY(gm_json_lines_open(&source->given, source->paths[GIVEN], NULL, err));
    if (stat(source->paths[OWN], &own) != 0 || own.st_size == 0)
        return GM_OK;
    if (record != NULL && stat(source->paths[GIVEN], &given) == 0 && own.st_dev == given.st_dev &&
        own.st_ino == given.st_ino)
        return gm_error_set(err, GM_USAGE, "%s is the job's record, so --out needs another folder",
                            source->paths[OWN]);
    if (goes_on(source) || gm_args_has(&call->args, "--overwrite"))
        return GM_OK;
    return gm_error_set(err, GM_EXISTS,
                        "%s: exists already; --resume continues it, and --overwrite replaces it",
                        source->paths[OWN]);
}

enum gm_status gm_reward_source_begin(struct gm_reward_source *source, struct gm_error *err)
{
    GM_TRY(gm_json_lines_open(&source->own, source->paths[OWN], line_begins, err));
    return goes_on(source) ? GM_OK : gm_json_lines_cut(&source->own, err);
}

void gm_reward_source_close(struct gm_reward_source *source)
{
    gm_json_lines_close(&source->own);
    gm_json_lines_close(&source->given);
    gm_mem_free(source->paths[OWN]);
    gm_mem_free(source->paths[GIVEN]);
    *source = (struct gm_reward_source){.call = NULL};
}

bool gm_reward_record_exists(const char *folder)
{
    char *path = gm_path_join(folder, record_name);
    const bool exists = path != NULL && access(path, F_OK) == 0;
    gm_mem_free(path);
    return exists;
}

void gm_reward_record_remove(const char *folder)
{
    struct gm_json_lines lines = {.file = NULL};
    json_t *first = NULL;
    char *path = gm_path_join(folder, record_name);
    if (path != NULL && gm_json_lines_open(&lines, path, NULL, NULL) == GM_OK &&
        gm_json_lines_read(&lines, &first, NULL) == GM_OK &&
        json_object_get(first, "step") != NULL && json_object_get(first, "finish_reason") != NULL)
        (void)unlink(path);
    json_decref(first);
    gm_json_lines_close(&lines);
    gm_mem_free(path);
}

static bool is_reward(double number)
{
    return fabs(number) <= FLT_MAX;
}

static json_t *line_make(const struct gm_reward_source *source, uint32_t step,
                         const struct gm_rollout *rollout)
{
    const struct gm_job_prompts *prompts = source->composed->prompts;
    const struct gm_answer *answer = &rollout->answer;
    return json_pack("{s:I, s:I, s:o, s:s, s:o}", "step", (json_int_t)step + 1, "index",
                     (json_int_t)rollout->index, "completion",
                     gm_json_completion(&prompts->speech, answer,
                                        gm_prompts_at(&prompts->read, rollout->index)->chat),
                     "finish_reason", answer->stopped ? "stop" : "length", "tokens",
                     gm_json_tokens(answer->tokens, answer->count));
}

/* ---- from a record ---- */

static enum gm_status line_take(const struct gm_json_lines *lines, const json_t *line,
                                const json_t *sampled, float *reward, struct gm_error *err)
{
    static const char *const fields[] = {"step", "index", "tokens", "completion"};
    const json_t *number = json_object_get(line, "reward");
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (!json_equal(json_object_get(line, fields[i]), json_object_get(sampled, fields[i])))
            return gm_error_set(err, GM_STALE,
                                "%s:%llu: \"%s\" is not what this job samples in step %lld; the "
                                "record is of another job, or has been changed",
                                lines->path, (unsigned long long)lines->count, fields[i],
                                json_integer_value(json_object_get(sampled, "step")));
    }
    if (!json_is_null(number) && !(json_is_number(number) && is_reward(json_number_value(number))))
        return gm_error_set(err, GM_INVALID, "%s:%llu: has no \"reward\"", lines->path,
                            (unsigned long long)lines->count);
    *reward = json_is_null(number) ? NAN : (float)json_number_value(number);
    return GM_OK;
}

/* Skips the lines of earlier steps. If the file ends within this step, its lines do not count. */
static enum gm_status step_read(struct gm_json_lines *lines, const json_t *sampled,
                                struct gm_rollouts *rollouts, bool *found, struct gm_error *err)
{
    const json_int_t step = json_integer_value(json_object_get(json_array_get(sampled, 0), "step"));
    struct gm_json_lines before = *lines;
    *found = false;
    for (uint32_t i = 0; i < rollouts->count;) {
        json_t *line;
        GM_TRY(gm_json_lines_read(lines, &line, err));
        if (line == NULL) {
            *lines = before;
            return GM_OK;
        }
        const json_int_t its_step = json_integer_value(json_object_get(line, "step"));
        const bool earlier = i == 0 && its_step > 0 && its_step < step;
        const enum gm_status status = earlier ? GM_OK
                                              : line_take(lines, line, json_array_get(sampled, i),
                                                          &rollouts->list[i].reward, err);
        json_decref(line);
        if (status != GM_OK)
            *lines = before;
        GM_TRY(status);
        before = earlier ? *lines : before;
        i += !earlier;
    }
    *found = true;
    return GM_OK;
}

/* ---- from the function ---- */

static json_t *batch_make(const struct gm_reward_source *source, const json_t *sampled,
                          const struct gm_rollouts *rollouts)
{
    json_t *answers = json_array();
    for (uint32_t i = 0; i < rollouts->count; i++) {
        json_t *answer = json_copy(json_array_get(sampled, i));
        json_t *row =
            json_array_get(source->composed->prompts->read.records, rollouts->list[i].index);
        if (json_array_append_new(answers, answer) != 0 ||
            json_object_set(answer, "row", row) != 0) {
            json_decref(answers);
            return NULL;
        }
    }
    return json_pack("{s:I, s:I, s:o}", "steps", (json_int_t)source->composed->job->train.steps,
                     "group", (json_int_t)rollouts->group, "answers", answers);
}

static enum gm_status function_ask(const struct gm_reward_source *source, const json_t *sampled,
                                   struct gm_rollouts *rollouts, struct gm_error *err)
{
    if (!gm_call_has_reward(source->call))
        return gm_error_set(err, GM_NOT_FOUND, "%s has no further steps", source->paths[GIVEN]);
    double *rewards = gm_mem_new(rollouts->count, sizeof *rewards);
    if (rewards == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < rollouts->count; i++)
        rewards[i] = NAN;
    enum gm_status status = gm_call_reward(source->call, batch_make(source, sampled, rollouts),
                                           rewards, rollouts->count, err);
    for (uint32_t i = 0; status == GM_OK && i < rollouts->count; i++) {
        if (rewards[i] == GRADMILL_REWARD_NONE)
            rollouts->list[i].reward = NAN;
        else if (is_reward(rewards[i]))
            rollouts->list[i].reward = (float)rewards[i];
        else
            status = gm_error_set(err, GM_INVALID, "the reward of an answer to prompt %llu is %g",
                                  (unsigned long long)rollouts->list[i].index, rewards[i]);
    }
    gm_mem_free(rewards);
    return status;
}

/* ---- a step ---- */

static enum gm_status rewards_find(struct gm_reward_source *source, const json_t *sampled,
                                   struct gm_rollouts *rollouts, struct gm_error *err)
{
    bool found = false;
    const enum gm_status status = step_read(&source->own, sampled, rollouts, &found, err);
    if (status != GM_STALE || !source->composed->recipe.fed)
        GM_TRY(status);
    if (found)
        return GM_OK;
    if (source->given.file != NULL)
        GM_TRY(step_read(&source->given, sampled, rollouts, &found, err));
    if (!found)
        GM_TRY(function_ask(source, sampled, rollouts, err));
    for (uint32_t i = 0; i < rollouts->count; i++) {
        json_t *line = json_array_get(sampled, i);
        if (json_object_set_new(line, "reward", gm_value_number(rollouts->list[i].reward)) != 0)
            return no_memory(err);
        GM_TRY(gm_json_lines_append(&source->own, line, GM_F32_DIGITS, err));
    }
    return GM_OK;
}

static void gap_note(struct gm_reward_source *source, uint64_t answer_count)
{
    if (source->has_gap || source->own.count == answer_count)
        return;
    source->has_gap = true;
    gm_call_log(source->call, GM_LOG_WARN,
                "%s lacks answers of earlier steps, so the run cannot be repeated from it",
                source->own.path);
}

static void flatness_note(struct gm_reward_source *source, uint32_t step,
                          const struct gm_rollouts *rollouts)
{
    source->flat_steps = gm_rollouts_metrics(rollouts).reward_std == 0 ? source->flat_steps + 1 : 0;
    if (source->flat_steps != gm_u64_min(FLAT_STEPS, source->composed->job->train.steps) ||
        source->warned)
        return;
    source->warned = true;
    gm_call_log(source->call, GM_LOG_WARN,
                "step %u: no answer has had a better reward than the others to its prompt for %u "
                "step%s, so GRPO learns nothing; check the reward function, and whether the task "
                "is too hard or too easy",
                step + 1, source->flat_steps, gm_text_s(source->flat_steps));
}

static enum gm_status files_rewind(struct gm_reward_source *source, struct gm_error *err)
{
    gm_json_lines_close(&source->own);
    gm_json_lines_close(&source->given);
    if (source->paths[GIVEN] != NULL)
        GM_TRY(gm_json_lines_open(&source->given, source->paths[GIVEN], NULL, err));
    return gm_reward_source_begin(source, err);
}

enum gm_status gm_reward_source_get(struct gm_reward_source *source, uint32_t step,
                                    struct gm_rollouts *rollouts, struct gm_error *err)
{
    if (step < source->next_step)
        GM_TRY(files_rewind(source, err));
    source->next_step = step + 1;
    json_t *sampled = json_array();
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; status == GM_OK && i < rollouts->count; i++) {
        if (json_array_append_new(sampled, line_make(source, step, &rollouts->list[i])) != 0)
            status = no_memory(err);
    }
    if (status == GM_OK)
        status = rewards_find(source, sampled, rollouts, err);
    if (status == GM_OK) {
        gap_note(source, (uint64_t)(step + 1) * rollouts->count);
        flatness_note(source, step, rollouts);
    }
    json_decref(sampled);
    return status;
}

/* Reads the own record anew, up to its first line of an answer after `step` steps or more. */
static enum gm_status record_seek(struct gm_reward_source *source, uint32_t step,
                                  struct gm_error *err)
{
    gm_json_lines_close(&source->own);
    GM_TRY(gm_json_lines_open(&source->own, source->paths[OWN], line_begins, err));
    for (bool earlier = true; earlier;) {
        const struct gm_json_lines before = source->own;
        json_t *line;
        GM_TRY(gm_json_lines_read(&source->own, &line, err));
        earlier = line != NULL && json_integer_value(json_object_get(line, "step")) <= step;
        source->own = earlier ? source->own : before;
        json_decref(line);
    }
    return GM_OK;
}

enum gm_status gm_reward_source_retract(struct gm_reward_source *source, uint32_t step,
                                        struct gm_error *err)
{
    GM_TRY(record_seek(source, step, err));
    return gm_json_lines_cut(&source->own, err);
}

enum gm_status gm_reward_source_end(struct gm_reward_source *source, struct gm_error *err)
{
    const struct gm_job_train *train = &source->composed->job->train;
    GM_TRY(record_seek(source, (uint32_t)train->steps, err));
    gap_note(source, train->steps * train->batch);
    return GM_OK;
}
