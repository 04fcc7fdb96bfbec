#include "features/train/rewards.h"

#include <math.h>

#include "features/inference/answer_json.h"
#include "features/train/loss_log.h"
#include "features/train/reward_call.h"
#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/own/own.h"
#include "foundations/base/text.h"
#include "training/model/pretrained.h"
#include "training/model/private_folder.h"
#include "training/trainer/local/local_rollouts.h"
#include "training/trainer/result/model_card.h"
#include "training/trainer/result/provenance.h"

enum { OWN, GIVEN };
enum { FLAT_STEPS = 10 };

/* The state of one batch in a job with tool calls. */
struct tool_batch {
    struct gm_episodes *episodes;
    const struct gm_json_lines *record; /* the file that `lines` were just read from, or NULL */
    json_t *lines;
};

static const char line_begins[] = "{\"step\":";

static bool run_keeps_record(const struct gm_reward_source *source)
{
    return source->composed->recipe.fed || gm_args_has(&source->call->args, "--resume");
}

static bool records_lack(const struct gm_reward_source *source, const char *field)
{
    return gm_reward_file_lacks(source->paths[GIVEN], field) ||
           (run_keeps_record(source) && gm_reward_file_lacks(source->paths[OWN], field));
}

struct gm_best gm_reward_best_read(const char *folder)
{
    struct gm_json *note = gm_json_find(folder, "best/checkpoint.json");
    const json_t *reward = note != NULL ? json_object_get(note->root, "reward_validation") : NULL;
    struct gm_best best = {0, NAN};
    if (json_is_number(reward))
        best = (struct gm_best){(uint32_t)json_integer_value(json_object_get(note->root, "step")),
                                -(float)json_number_value(reward)};
    gm_json_free(note);
    return best;
}

static void saved_best_set(struct gm_reward_history *history, struct gm_best best)
{
    history->saved_step = best.step;
    history->saved_reward = -best.loss;
}

static enum gm_status line_check(const struct gm_reward_source *source, const char *path,
                                 uint64_t number, const json_t *line, struct gm_error *err)
{
    const enum gm_status status =
        gm_reward_line_check(source->call, source->composed->job, line, err);
    return status == GM_OK ? GM_OK
                           : gm_error_at(err, status, "%s:%llu", path, (unsigned long long)number);
}

/* Checks the rewards in this run's existing record before anything is trained or paid for. Damaged
   lines are reported later, when the run reaches them. */
static enum gm_status own_record_check(const struct gm_reward_source *source, struct gm_error *err)
{
    struct gm_json_lines lines = {.file = NULL};
    json_t *line;
    enum gm_status status = gm_json_lines_open(&lines, source->paths[OWN], NULL, err);
    while (status == GM_OK && gm_json_lines_read(&lines, &line, NULL) == GM_OK && line != NULL) {
        status = line_check(source, lines.path, lines.count, line, err);
        json_decref(line);
    }
    gm_json_lines_close(&lines);
    return status;
}

static enum gm_status new_record_place(struct gm_reward_source *source, struct gm_error *err)
{
    char folder[GM_PATH_MAX];
    GM_TRY(gm_private_folder_make(source->folder, folder, err));
    gm_mem_free(source->paths[OWN]);
    source->paths[OWN] = gm_path_join(folder, gm_rewards_file);
    return source->paths[OWN] != NULL ? GM_OK : gm_error_no_memory(err);
}

enum gm_status gm_reward_source_open(struct gm_reward_source *source, struct gm_call *call,
                                     const struct gm_composed *composed, const char *folder,
                                     struct gm_error *err)
{
    const char *record = composed->job->grpo.record;
    *source = (struct gm_reward_source){
        .call = call,
        .composed = composed,
        .folder = folder,
        .paths = {gm_private_file_path(folder, gm_rewards_file),
                  record != NULL ? gm_job_path(composed->job, record) : NULL}};
    if (source->paths[OWN] == NULL || (record != NULL && source->paths[GIVEN] == NULL))
        return gm_error_no_memory(err);
    if (record == NULL && !gm_call_has_reward(call))
        return gm_error_set(err, GM_USAGE,
                            "GRPO needs rewards: pass a function to Python's %s as "
                            "reward, or name an earlier run's rollouts.jsonl as objective.record",
                            composed->recipe.fed ? "Broker.submit" : "gradmill.train");
    if (record == NULL && composed->job->grpo.tools != NULL && !gm_call_has_tools(call))
        return gm_error_set(err, GM_USAGE,
                            "the job has only the schemas of its tools: pass the functions to "
                            "Python's gradmill.train as tools, or name an earlier run's "
                            "rollouts.jsonl as objective.record");
    GM_TRY(gm_reward_weights_check(call, composed->job, err));
    if (record != NULL)
        GM_TRY(gm_json_lines_open(&source->given, source->paths[GIVEN], NULL, err));
    source->omits_job_version = records_lack(source, "job_version");
    source->omits_job_allow = records_lack(source, "job_allow");
    if (gm_path_size_bytes(source->paths[OWN]) == 0)
        return new_record_place(source, err);
    if (record != NULL && gm_path_is_same(source->paths[GIVEN], source->paths[OWN]))
        return gm_error_set(err, GM_USAGE, "%s is the job's record, so --out needs another folder",
                            source->paths[OWN]);
    source->continues = run_keeps_record(source);
    if (source->continues)
        return own_record_check(source, err);
    GM_TRY(gm_own_file_check(source->paths[OWN], "{\"step\":*,\"index\":*", err));
    if (gm_args_has(&call->args, "--overwrite"))
        return new_record_place(source, err);
    return gm_error_set(err, GM_EXISTS,
                        "%s: exists already; --resume continues it, and --overwrite replaces it",
                        source->paths[OWN]);
}

enum gm_status gm_reward_source_begin(struct gm_reward_source *source, struct gm_error *err)
{
    GM_TRY(gm_json_lines_open(&source->own, source->paths[OWN], line_begins, err));
    /* A record that this one replaces would hide it, if it lies in the result's own folder. */
    char replaced[GM_PATH_MAX] = "";
    gm_text_append(replaced, sizeof replaced, "%s/%s", source->folder, gm_rewards_file);
    if (!gm_path_is_same(replaced, source->paths[OWN]))
        gm_path_discard(replaced);
    saved_best_set(&source->history, gm_reward_best_read(source->folder));
    return run_keeps_record(source) ? GM_OK : gm_json_lines_truncate(&source->own, err);
}

void gm_reward_source_close(struct gm_reward_source *source)
{
    const bool is_unused = source->own.file != NULL && gm_path_size_bytes(source->own.path) == 0;
    gm_json_lines_close(&source->own);
    gm_json_lines_close(&source->given);
    if (is_unused)
        gm_path_discard(source->paths[OWN]);
    if (source->folder != NULL)
        gm_private_folder_tidy(source->folder);
    gm_reward_history_fini(&source->history);
    gm_mem_free(source->paths[OWN]);
    gm_mem_free(source->paths[GIVEN]);
    *source = (struct gm_reward_source){.call = NULL};
}

/* Makes an answer's line for rollouts.jsonl. `episodes` is NULL for a job without tools. */
static json_t *line_make(const struct gm_reward_source *source, struct gm_rollout_batch batch,
                         const struct gm_rollout *rollout, struct gm_episodes *episodes)
{
    const struct gm_job_prompts *prompts = source->composed->prompts;
    const struct gm_answer *answer = &rollout->answer;
    const bool held = batch.validation > 0;
    const bool versioned = prompts->read.rules != GM_PROMPTS_UNCORRECTED;
    json_t *line = json_pack(
        "{s:I, s:o*, s:o*, s:o*, s:O*, s:I, s:o, s:s, s:o}", "step",
        (json_int_t)gm_rollout_batch_step(batch), "validation",
        held ? json_integer(batch.validation) : NULL, "version",
        versioned ? json_integer(GM_RECORD_VERSION) : NULL, "job_version",
        source->omits_job_version ? NULL : json_integer((json_int_t)source->composed->job->version),
        "job_allow",
        source->omits_job_allow ? NULL : json_object_get(source->composed->job->doc->root, "allow"),
        "index", (json_int_t)(rollout->index - (held ? prompts->validation_first : 0)),
        "completion",
        episodes != NULL
            ? json_null()
            : gm_json_completion(&prompts->speech, &prompts->read, rollout->index, answer),
        "finish_reason", answer->stopped ? "stop" : "length", "tokens",
        gm_json_tokens(answer->tokens, answer->count));
    if (episodes == NULL || json_object_update_new(line, gm_episode_json(episodes, answer)) == 0)
        return line;
    json_decref(line);
    return NULL;
}

static float reward_of(const json_t *line)
{
    const json_t *number = json_object_get(line, "reward");
    return json_is_number(number) ? (float)json_number_value(number) : NAN;
}

/* ---- reading recorded rewards ---- */

/* Returns a batch's place: a sort key that ascends through rollouts.jsonl. */
static uint64_t batch_sort_key(struct gm_rollout_batch batch)
{
    return (uint64_t)gm_rollout_batch_step(batch) << 32 | batch.validation;
}

/* Returns the place (sort key) of a recorded line's batch, or 0 if it belongs to none. */
static uint64_t line_sort_key(const json_t *line)
{
    return (uint64_t)json_integer_value(json_object_get(line, "step")) << 32 |
           (uint32_t)json_integer_value(json_object_get(line, "validation"));
}

/* Skips the lines of the batches before `place`, adding them to `history` unless that is NULL. */
static enum gm_status lines_skip(struct gm_json_lines *lines, uint64_t place,
                                 struct gm_reward_history *history, struct gm_error *err)
{
    for (;;) {
        const json_t *next;
        json_t *line;
        GM_TRY(gm_json_lines_peek(lines, &next, err));
        if (line_sort_key(next) == 0 || line_sort_key(next) >= place)
            return GM_OK;
        if (history != NULL)
            GM_TRY(gm_reward_history_add(history, next, err));
        GM_TRY(gm_json_lines_read(lines, &line, err));
        json_decref(line);
    }
}

enum gm_status gm_reward_record_read(const char *folder, struct gm_reward_history *history,
                                     struct gm_error *err)
{
    struct gm_json_lines lines = {.file = NULL};
    char *path = gm_private_file_path(folder, gm_rewards_file);
    enum gm_status status =
        path != NULL ? gm_json_lines_open(&lines, path, NULL, err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = lines_skip(&lines, UINT64_MAX, history, err);
    saved_best_set(history, gm_reward_best_read(folder));
    gm_json_lines_close(&lines);
    gm_mem_free(path);
    return status;
}

/* Checks that a recorded line has the same answer as `sampled`, and copies its rewards there. */
static enum gm_status recorded_reward_copy(const struct gm_reward_source *source, const char *path,
                                           uint64_t line_number, const json_t *line,
                                           json_t *sampled, struct gm_error *err)
{
    static const char *const fields[] = {"step",       "validation", "index",
                                         "tokens",     "completion", "tool_results",
                                         "tool_spans", "tool_calls", "tool_failures"};
    json_t *number = json_object_get(line, "reward"), *named = json_object_get(line, "rewards");
    gm_episode_trim_as_recorded(json_object_get(sampled, "completion"),
                                json_object_get(line, "completion"));
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        const json_t *was = json_object_get(line, fields[i]),
                     *is = json_object_get(sampled, fields[i]);
        if (was != is && !json_equal(was, is))
            return gm_error_set(err, GM_STALE,
                                "%s:%llu: \"%s\" is not what this job samples in step %lld; the "
                                "record is of another job, or has been changed",
                                path, (unsigned long long)line_number, fields[i],
                                json_integer_value(json_object_get(sampled, "step")));
    }
    if (!json_is_null(number) &&
        !(json_is_number(number) && gm_reward_is_valid(json_number_value(number))))
        return gm_error_set(err, GM_INVALID, "%s:%llu: has no \"reward\"", path,
                            (unsigned long long)line_number);
    GM_TRY(line_check(source, path, line_number, line, err));
    if (json_object_set_new(sampled, "reward", gm_value_number(reward_of(line))) != 0 ||
        (named != NULL && json_object_set(sampled, "rewards", named) != 0))
        return gm_error_no_memory(err);
    return GM_OK;
}

/* Reads the recorded rewards of a batch. If the file ends within the batch, those lines are
   discarded and *found is false. */
static enum gm_status batch_read(const struct gm_reward_source *source, struct gm_json_lines *lines,
                                 json_t *sampled, bool *found, struct gm_error *err)
{
    const struct gm_json_lines before = *lines;
    enum gm_status status = GM_OK;
    *found = true;
    for (size_t i = 0; *found && i < json_array_size(sampled); i++) {
        json_t *line;
        GM_TRY(gm_json_lines_read(lines, &line, err));
        status = line != NULL ? recorded_reward_copy(source, lines->path, lines->count, line,
                                                     json_array_get(sampled, i), err)
                              : GM_OK;
        *found = line != NULL && status == GM_OK;
        json_decref(line);
    }
    if (!*found)
        gm_json_lines_uncount(lines, &before);
    return status;
}

enum gm_status gm_reward_source_seek(struct gm_reward_source *source, struct gm_rollout_batch batch,
                                     struct gm_error *err)
{
    if (batch_sort_key(batch) < source->next_place) {
        gm_json_lines_close(&source->own);
        gm_json_lines_close(&source->given);
        gm_reward_history_fini(&source->history);
        saved_best_set(&source->history, gm_reward_best_read(source->folder));
        if (source->paths[GIVEN] != NULL)
            GM_TRY(gm_json_lines_open(&source->given, source->paths[GIVEN], NULL, err));
        GM_TRY(gm_json_lines_open(&source->own, source->paths[OWN], line_begins, err));
    }
    source->next_place = batch_sort_key(batch);
    return lines_skip(&source->own, source->next_place, &source->history, err);
}

enum gm_status gm_reward_source_resume(struct gm_reward_source *source, uint32_t step,
                                       struct gm_best best, struct gm_error *err)
{
    GM_TRY(gm_reward_source_begin(source, err));
    saved_best_set(&source->history, best);
    return gm_reward_source_seek(source, (struct gm_rollout_batch){step, 1}, err);
}

/* ---- rewarding a batch ---- */

static enum gm_status record_exhausted_error(const struct gm_reward_source *source,
                                             struct gm_error *err)
{
    return gm_error_set(err, GM_NOT_FOUND, "%s has no further steps", source->paths[GIVEN]);
}

/* Looks for the batch's rewards in this run's record, and then in the one that the job names.
 *record gets the file that has them, or NULL. */
static enum gm_status records_search(struct gm_reward_source *source, json_t *sampled,
                                     const struct gm_json_lines **record, struct gm_error *err)
{
    bool found = false;
    const enum gm_status status = batch_read(source, &source->own, sampled, &found, err);
    if (status != GM_STALE || !source->composed->recipe.fed)
        GM_TRY(status);
    *record = found ? &source->own : NULL;
    if (found || source->given.file == NULL)
        return GM_OK;
    GM_TRY(lines_skip(&source->given, source->next_place, NULL, err));
    GM_TRY(batch_read(source, &source->given, sampled, &found, err));
    *record = found ? &source->given : NULL;
    return GM_OK;
}

/* Gets a batch's rewards from a record or from the reward functions, and records them. Lines with
   tool calls get more digits, since the calls' arguments must be read back exactly. */
static enum gm_status rewards_find(struct gm_reward_source *source, const struct tool_batch *tools,
                                   json_t *sampled, const struct gm_rollouts *rollouts,
                                   struct gm_error *err)
{
    const struct gm_json_lines *record = tools->record;
    const int digits = tools->episodes != NULL ? DBL_DECIMAL_DIG : GM_F32_DIGITS;
    for (uint32_t i = 0; record != NULL && i < rollouts->count; i++)
        GM_TRY(recorded_reward_copy(source, record->path, record->count - rollouts->count + i + 1,
                                    json_array_get(tools->lines, i), json_array_get(sampled, i),
                                    err));
    if (tools->episodes == NULL)
        GM_TRY(records_search(source, sampled, &record, err));
    if (record == NULL && !gm_call_has_reward(source->call))
        return record_exhausted_error(source, err);
    if (record == NULL)
        GM_TRY(gm_reward_call(source->call, source->composed, rollouts, sampled, err));
    for (uint32_t i = 0; record != &source->own && i < rollouts->count; i++)
        GM_TRY(gm_json_lines_append(&source->own, json_array_get(sampled, i), digits, err));
    return GM_OK;
}

static enum gm_status rollout_rewards_assign(struct gm_reward_source *source,
                                             struct gm_rollout_batch batch,
                                             const struct tool_batch *tools,
                                             struct gm_rollouts *rollouts, json_t *sampled,
                                             struct gm_error *err)
{
    for (uint32_t i = 0; i < rollouts->count; i++)
        GM_TRY(gm_json_append(sampled,
                              line_make(source, batch, &rollouts->list[i], tools->episodes), err));
    GM_TRY(rewards_find(source, tools, sampled, rollouts, err));
    for (uint32_t i = 0; i < rollouts->count; i++) {
        struct gm_rollout *rollout = &rollouts->list[i];
        rollout->reward = reward_of(json_array_get(sampled, i));
        rollout->masked = source->composed->job->grpo.mask_truncated && !rollout->answer.stopped;
        GM_TRY(gm_reward_history_add(&source->history, json_array_get(sampled, i), err));
    }
    return GM_OK;
}

static void missing_answers_warn(struct gm_reward_source *source, uint32_t steps)
{
    if (source->has_gap ||
        source->history.trained_count == steps * source->composed->job->train.batch)
        return;
    source->has_gap = true;
    gm_call_log(source->call, GM_LOG_WARN,
                "%s lacks answers of earlier steps, so the run cannot be repeated from it",
                source->own.path);
}

static void no_advantage_warn(struct gm_reward_source *source, uint32_t step,
                              const struct gm_rollouts *rollouts)
{
    const struct gm_job *job = source->composed->job;
    const struct gm_rollout_metrics figures = gm_rollouts_metrics(rollouts);
    const bool masked = figures.truncated == 1 && job->grpo.mask_truncated;
    source->cut_steps = figures.truncated == 1 ? source->cut_steps + 1 : 0;
    source->flat_steps = figures.reward_std == 0 || masked ? source->flat_steps + 1 : 0;
    if (source->flat_steps != gm_u64_min(FLAT_STEPS, job->train.steps) || source->warned)
        return;
    source->warned = true;
    gm_call_log(source->call, GM_LOG_WARN,
                "step %u: no answer has %s for %u step%s, so GRPO learns nothing; %scheck the "
                "reward function, and whether the task is too hard or too easy",
                step,
                masked ? "been in the loss" : "had a better reward than the others to its prompt",
                source->flat_steps, gm_text_s(source->flat_steps),
                source->cut_steps >= source->flat_steps
                    ? "every answer was cut off, so raise \"objective.tokens\", or else "
                    : "");
}

static enum gm_status batch_rewards_assign(struct gm_reward_source *source,
                                           struct gm_rollout_batch batch,
                                           const struct tool_batch *tools,
                                           struct gm_rollouts *rollouts, struct gm_error *err)
{
    json_t *sampled = json_array();
    const enum gm_status status =
        rollout_rewards_assign(source, batch, tools, rollouts, sampled, err);
    json_decref(sampled);
    source->next_place++;
    if (status == GM_OK && batch.validation == 0) {
        missing_answers_warn(source, batch.updates + 1);
        no_advantage_warn(source, batch.updates + 1, rollouts);
    }
    return status;
}

enum gm_status gm_reward_source_rollouts_score(struct gm_reward_source *source,
                                               struct gm_rollout_batch batch,
                                               struct gm_rollouts *rollouts, struct gm_error *err)
{
    GM_TRY(gm_reward_source_seek(source, batch, err));
    return batch_rewards_assign(source, batch, &(struct tool_batch){.episodes = NULL}, rollouts,
                                err);
}

/* Reads the recorded lines of a batch with tools. If the file ends within the batch, they are
   discarded, and all tools are called again. */
static enum gm_status tool_lines_read(struct gm_json_lines *lines, uint32_t count,
                                      struct tool_batch *tools, struct gm_error *err)
{
    const struct gm_json_lines before = *lines;
    (void)json_array_clear(tools->lines);
    for (uint32_t i = 0; i < count; i++) {
        json_t *line;
        GM_TRY(gm_json_lines_read(lines, &line, err));
        if (line == NULL) {
            gm_json_lines_uncount(lines, &before);
            return GM_OK;
        }
        GM_TRY(gm_json_append(tools->lines, line, err));
    }
    tools->record = lines;
    return GM_OK;
}

static enum gm_status episodes_begin(struct gm_reward_source *source, struct gm_rollout_batch batch,
                                     struct tool_batch *tools, struct gm_error *err)
{
    const struct gm_composed *composed = source->composed;
    const uint32_t count = gm_composed_answer_count(composed, batch);
    tools->lines = json_array();
    GM_TRY(tool_lines_read(&source->own, count, tools, err));
    if (tools->record == NULL && source->given.file != NULL) {
        GM_TRY(lines_skip(&source->given, source->next_place, NULL, err));
        GM_TRY(tool_lines_read(&source->given, count, tools, err));
    }
    const bool replays = tools->record != NULL;
    if (!replays && !gm_call_has_reward(source->call))
        return record_exhausted_error(source, err);
    if (!replays && !gm_call_has_tools(source->call))
        return gm_error_set(err, GM_NOT_FOUND,
                            "%s has no further steps, and later ones need the tools' functions",
                            source->paths[GIVEN]);
    tools->episodes = gm_episodes_new(&composed->prompts->read.toolset,
                                      gm_composed_first_answer_number(composed, batch), count,
                                      replays ? NULL : gm_call_tools_run, source->call);
    if (tools->episodes == NULL)
        return gm_error_no_memory(err);
    for (uint32_t i = 0; replays && i < count; i++)
        tools->episodes->list[i].recorded =
            json_object_get(json_array_get(tools->lines, i), "tool_results");
    return GM_OK;
}

enum gm_status gm_reward_source_sample(struct gm_reward_source *source, struct gm_local *local,
                                       struct gm_rollout_batch batch, struct gm_rollouts *rollouts,
                                       struct gm_error *err)
{
    struct tool_batch tools = {.episodes = NULL};
    *rollouts = (struct gm_rollouts){.list = NULL};
    enum gm_status status = gm_reward_source_seek(source, batch, err);
    if (status == GM_OK && source->composed->job->grpo.tools != NULL)
        status = episodes_begin(source, batch, &tools, err);
    if (status == GM_OK)
        status = gm_local_episodes_sample(local, batch, tools.episodes, rollouts, err);
    if (status == GM_OK)
        status = batch_rewards_assign(source, batch, &tools, rollouts, err);
    gm_episodes_free(tools.episodes);
    json_decref(tools.lines);
    return status;
}

enum gm_status gm_reward_source_truncate(struct gm_reward_source *source,
                                         struct gm_rollout_batch batch, struct gm_error *err)
{
    GM_TRY(gm_reward_source_seek(source, batch, err));
    return gm_json_lines_truncate(&source->own, err);
}

enum gm_status gm_reward_source_end(struct gm_reward_source *source, uint32_t steps,
                                    struct gm_error *err)
{
    GM_TRY(gm_reward_source_seek(source, (struct gm_rollout_batch){steps, 0}, err));
    missing_answers_warn(source, steps);
    return gm_json_lines_sync(&source->own, err);
}

/* ---- metrics ---- */

uint32_t gm_reward_last_step(const struct gm_reward_source *source, struct gm_best best)
{
    struct gm_recipe view = gm_composed_evaluation_recipe(source->composed);
    const struct gm_reward_point *points = source->history.points;
    for (size_t i = source->history.count;
         view.patience != 0 && i-- > 0 && points[i].step > best.step;)
        view.patience += points[i].validation && points[i].reward.count == 0;
    return gm_best_last_step(&view, best);
}

json_t *gm_reward_step_metrics_add(json_t *object, const struct gm_reward_history *history,
                                   uint32_t step, bool validation)
{
    const struct gm_reward_point *point = gm_reward_history_find(history, step, validation);
    struct gm_log_figure figures[GM_LOG_REWARD_FIGURES_MAX];
    const size_t count = gm_log_reward_figures(history, point, figures);
    for (size_t i = 0; i < count; i++)
        (void)json_object_set_new(object, figures[i].field, gm_value_number(figures[i].value));
    return object;
}

json_t *gm_reward_summary_add(json_t *object, const struct gm_reward_history *history,
                              uint32_t step)
{
    const struct gm_best best = gm_run_best_reward(history);
    if (best.step != 0)
        (void)json_object_update_new(
            object, json_pack("{s:o, s:I, s:o}", "reward_validation_first",
                              gm_value_number(gm_reward_history_mean_at(history, 0, true)),
                              "best_step", (json_int_t)best.step, "best_reward_validation",
                              gm_value_number(-best.loss)));
    return gm_reward_step_metrics_add(object, history, step, true);
}

void gm_reward_evaluation_emit(const struct gm_reward_source *source, uint32_t step,
                               uint32_t best_step, bool last)
{
    json_t *event =
        json_pack("{s:s, s:I, s:n, s:b, s:b}", "event", "evaluation", "step", (json_int_t)step,
                  "loss_validation", "best", step > 0 && step == best_step, "last", last);
    gm_call_event_emit(source->call,
                       gm_reward_step_metrics_add(event, &source->history, step, true));
}
