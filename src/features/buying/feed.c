#include "features/buying/feed.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "features/buying/feed_best.h"
#include "features/inference/answer_json.h"
#include "features/train/rewards.h"
#include "features/train/value.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/client/feeder.h"
#include "roles/client/jobs.h"
#include "roles/client/recheck.h"
#include "training/trainer/result/model_card.h"

enum {
    /* The polling interval is a quarter of the wait so far, within these bounds. */
    POLL_MS_MIN = 20,
    POLL_MS_MAX = 1000,
    TELL_MS = 5000, /* The least time between two progress lines. */
};

struct feeding {
    struct gm_buyer *buyer;
    struct gm_feeder feeder;
    struct gm_submission submission;
    struct gm_reward_source rewards; /* Only GRPO jobs use this. */
    /* The steps that the broker has data for, as far as this process knows, or 0 before it has
       asked. */
    uint64_t count;
    bool stopped; /* The last request has ended the job early, and a rollback may undo that. */
    bool over;    /* The job has ended, and its last answers are only scored. */
    uint64_t moved_ms, told_ms;
    char told[GM_WIRE_TEXT_MAX + 1];
};

static void GM_PRINTF(2, 3) progress_print(struct feeding *f, const char *format, ...)
{
    const struct gm_market *market = &f->buyer->market;
    char line[2 * GM_WIRE_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    f->told_ms = gm_clock_monotonic_ms();
    if (market->tell != NULL)
        market->tell(market->tell_ctx, line);
}

static bool is_training_job(const struct feeding *f)
{
    return f->feeder.composed->recipe.fed == GM_FED_ROWS_AND_PROMPTS;
}

/* Sleeps for one polling interval. Every few seconds it reports the job's status, such as that it
   waits for credits or for a worker. */
static enum gm_status job_await(struct feeding *f, struct gm_error *err)
{
    struct gm_job_view view;
    if (atomic_load(f->buyer->call->cancelled))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    gm_clock_wait_ms((uint32_t)gm_u64_min(
        POLL_MS_MAX, gm_u64_max(POLL_MS_MIN, (gm_clock_monotonic_ms() - f->moved_ms) / 4)));
    if (gm_clock_monotonic_ms() - f->told_ms < TELL_MS)
        return GM_OK;
    GM_TRY(gm_job_view_get(&f->buyer->market, f->feeder.job, &view, err));
    f->told_ms = gm_clock_monotonic_ms();
    if (strcmp(view.text, f->told) == 0)
        return GM_OK;
    memcpy(f->told, view.text, sizeof f->told);
    if (gm_job_view_has(&view, GM_REASON_WAITS))
        gm_call_log(f->buyer->call, GM_LOG_WARN, "%s", view.text);
    else if (!is_training_job(f))
        progress_print(f, "step %llu of %llu", (unsigned long long)view.step,
                       (unsigned long long)view.step_count);
    return GM_OK;
}

/* ---- the output folder ---- */

static const char answers_name[] = "answers.jsonl";

static bool folder_has(const struct feeding *f, const char *name)
{
    char *path = gm_path_join(f->submission.folder, name);
    const bool exists = path != NULL && gm_path_exists(path);
    gm_mem_free(path);
    return exists;
}

static enum gm_status folder_open(struct feeding *f, const char *given_id, struct gm_error *err)
{
    if (f->submission.folder == NULL)
        return gm_error_set(err, GM_USAGE, "this job needs --out, a folder for its answers");
    if (is_training_job(f))
        GM_TRY(gm_reward_source_open(&f->rewards, f->buyer->call, f->feeder.composed,
                                     f->submission.folder, err));
    const bool has_results =
        gm_reward_record_exists(f->submission.folder) || folder_has(f, answers_name) ||
        (gm_composed_schedule(f->feeder.composed).eval_every != 0 && folder_has(f, "best"));
    GM_TRY(gm_submission_open(&f->submission, given_id, has_results, err));
    if (!is_training_job(f))
        return GM_OK;
    if (f->rewards.continues && gm_call_has_reward(f->buyer->call))
        gm_call_log(f->buyer->call, GM_LOG_WARN,
                    "the rewards that an earlier submit has recorded in %s stay as they are; if "
                    "the reward function has changed, start anew with another --out",
                    f->submission.folder);
    return gm_reward_source_begin(&f->rewards, err);
}

/* ---- GRPO ---- */

static void step_report(struct feeding *f, uint32_t step, const struct gm_rollouts *rollouts)
{
    const struct gm_rollout_metrics figures = gm_rollouts_metrics(rollouts);
    const uint64_t steps = f->feeder.composed->job->train.steps;
    json_t *event =
        json_pack("{s:s, s:I, s:I, s:n, s:o}", "event", "step", "step", (json_int_t)step, "steps",
                  (json_int_t)steps, "loss", "reward_std", gm_value_number(figures.reward_std));
    gm_call_event_emit(f->buyer->call,
                       gm_reward_step_metrics_add(event, &f->rewards.history, step, false));
    if (gm_clock_monotonic_ms() - f->told_ms >= TELL_MS || step == steps)
        progress_print(f, "step %u of %llu: reward %.4g, answers of %.1f tokens", step,
                       (unsigned long long)steps, (double)figures.reward,
                       (double)figures.answer_tokens);
}

/* Returns whether the step before `step` was the last batch of an evaluation. */
static bool evaluation_just_ended(const struct feeding *f, uint32_t step)
{
    const uint32_t batches = gm_composed_schedule(f->feeder.composed).eval_batches;
    return step > 0 && batches > 0 &&
           gm_feeder_batch_for_step(f->feeder.composed, step - 1).validation == batches;
}

/* Returns whether the job ends after `updates` updates, which takes a complete evaluation at that
   point. */
static bool is_final_evaluation(const struct feeding *f, uint32_t updates)
{
    const struct gm_reward_point *point =
        gm_reward_history_find(&f->rewards.history, updates, true);
    return point != NULL &&
           point->answer_tokens.count == gm_composed_sample_counts(f->feeder.composed).evaluated &&
           updates >= gm_reward_last_step(&f->rewards, gm_run_best_reward(&f->rewards.history));
}

/* Waits until the broker has usable weights after `step`. The worker uploads them only when its
   multi-step lease ends, so this asks for that. */
static enum gm_status uploaded_weights_await(struct feeding *f, uint32_t step,
                                             const struct gm_hash *answers, struct gm_error *err)
{
    for (bool first = true, told_doubt = false;; first = false) {
        struct gm_state_view state;
        struct gm_job_view view;
        struct gm_error doubt;
        struct gm_msg_feeds feeds;
        const enum gm_status status =
            gm_state_view_get(&f->buyer->market, f->feeder.job, step, &state, err);
        if (status == GM_OK)
            gm_state_view_fini(&state);
        GM_TRY(gm_feeder_status_get(&f->feeder, UINT64_MAX, &feeds, err));
        if (feeds.count != step || memcmp(feeds.answers, answers->bytes, GM_ROOT_BYTES) != 0)
            return gm_error_set(err, GM_STALE, "the answers of step %u no longer stand", step);
        GM_TRY(gm_job_view_get(&f->buyer->market, f->feeder.job, &view, err));
        const bool doubted = status == GM_OK && gm_job_view_usable(&view, step, &doubt) != GM_OK;
        if ((status != GM_NOT_FOUND && !doubted) || feeds.over)
            return status;
        if (doubted && !told_doubt)
            gm_call_log(f->buyer->call, GM_LOG_WARN, "best/ has to wait: %s", doubt.text);
        else if (first)
            progress_print(f, "waiting for these weights to be uploaded and confirmed");
        told_doubt |= doubted;
        if (!doubted)
            GM_TRY(gm_feeder_halt(&f->feeder, step, answers, false, err));
        GM_TRY(job_await(f, err));
    }
}

static enum gm_status evaluation_result_handle(struct feeding *f, uint32_t step,
                                               const struct gm_fed_answers *answers,
                                               struct gm_error *err)
{
    const struct gm_reward_history *history = &f->rewards.history;
    const uint32_t updates = gm_feeder_batch_for_step(f->feeder.composed, step).updates;
    const uint32_t best = gm_run_best_reward(history).step;
    const bool saves = best > 0 && best == updates, last = is_final_evaluation(f, updates);
    progress_print(f, "step %u: validation reward %.4g", updates,
                   (double)gm_reward_history_mean_at(history, updates, true));
    if (updates > 0 && !saves)
        gm_feed_best_stale_remove(&f->submission, history);
    if (saves)
        GM_TRY(uploaded_weights_await(f, step, &answers->name, err));
    if (saves)
        GM_TRY(gm_feed_best_save(&f->submission, step, history, err));
    gm_reward_evaluation_emit(&f->rewards, updates, best, last);
    if (f->over)
        return GM_OK;
    f->stopped = last;
    if (!last)
        return gm_feeder_append(&f->feeder, step, answers, err);
    return gm_feeder_halt(&f->feeder, step, &answers->name, true, err);
}

/* Scores a step's generated answers and supplies the next step's data. The rewards are synced to
   disk before the broker gets anything that depends on them. */
static enum gm_status answers_score_and_feed(struct feeding *f, uint32_t step,
                                             struct gm_fed_answers *answers, struct gm_error *err)
{
    const struct gm_rollout_batch batch = gm_feeder_batch_for_step(f->feeder.composed, step - 1);
    const enum gm_status status =
        gm_reward_source_rollouts_score(&f->rewards, batch, &answers->rollouts, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "step %u", gm_rollout_batch_step(batch));
    GM_TRY(gm_json_lines_sync(&f->rewards.own, err));
    if (evaluation_just_ended(f, step))
        return evaluation_result_handle(f, step, answers, err);
    GM_TRY(gm_feeder_append(&f->feeder, step, answers, err));
    if (batch.validation == 0)
        step_report(f, gm_rollout_batch_step(batch), &answers->rollouts);
    return GM_OK;
}

/* ---- the loop that supplies each step's data ---- */

static bool has_answers(const struct gm_msg_feeds *feeds)
{
    static const uint8_t none[GM_ROOT_BYTES];
    return memcmp(feeds->answers, none, sizeof none) != 0;
}

/* Scores the evaluation's batches before `step` again if the reward log has lost them, because the
   best step must not be chosen from only a part of the held-out prompts. */
static enum gm_status evaluation_recover(struct feeding *f, uint32_t step, struct gm_error *err)
{
    const struct gm_composed *composed = f->feeder.composed;
    const struct gm_rollout_batch batch = gm_feeder_batch_for_step(composed, step);
    GM_TRY(gm_reward_source_seek(&f->rewards, batch, err));
    if (gm_reward_history_find(&f->rewards.history, batch.updates, true) != NULL)
        return GM_OK;
    for (uint32_t earlier = step + 1 - batch.validation; earlier < step; earlier++) {
        struct gm_msg_feeds feeds;
        struct gm_fed_answers answers;
        GM_TRY(gm_feeder_status_get(&f->feeder, earlier, &feeds, err));
        enum gm_status status =
            gm_feeder_answers_get(&f->feeder, earlier, feeds.answers, &answers, err);
        if (status == GM_OK)
            status = gm_reward_source_rollouts_score(
                &f->rewards, gm_feeder_batch_for_step(composed, earlier), &answers.rollouts, err);
        gm_fed_answers_fini(&answers);
        GM_TRY(status);
    }
    return GM_OK;
}

static enum gm_status next_step_feed(struct feeding *f, const struct gm_msg_feeds *feeds,
                                     struct gm_error *err)
{
    const uint32_t step = (uint32_t)feeds->count;
    struct gm_fed_answers answers;
    f->stopped = false;
    if (!is_training_job(f) || step == 0)
        return gm_feeder_append(&f->feeder, step, NULL, err);
    GM_TRY(evaluation_recover(f, step - 1, err));
    enum gm_status status =
        gm_feeder_answers_get(&f->feeder, step - 1, feeds->answers, &answers, err);
    if (status == GM_OK)
        status = answers_score_and_feed(f, step, &answers, err);
    gm_fed_answers_fini(&answers);
    return status;
}

/* Gives way to another process that has fed this step. This process's rewards for it are retracted,
   since they may differ, and the log must hold only those that the broker has used. */
static enum gm_status other_feeder_defer(struct feeding *f, struct gm_error *err)
{
    GM_TRY(gm_reward_source_truncate(
        &f->rewards, gm_feeder_batch_for_step(f->feeder.composed, (uint32_t)f->count - 1), err));
    return gm_error_set(err, GM_BUSY,
                        "another process has fed step %llu of this job, and has its record",
                        (unsigned long long)f->count);
}

/* Supplies the data of each step until the job ends. Whatever the broker has lost or dropped is
   sent again, so a rejected step is no error if the job has changed meanwhile. */
static enum gm_status job_feed(struct feeding *f, struct gm_error *err)
{
    struct gm_msg_feeds feeds, failed = {.count = UINT64_MAX};
    for (;;) {
        GM_TRY(gm_feeder_status_get(&f->feeder, UINT64_MAX, &feeds, err));
        if (is_training_job(f) && f->count != 0 && feeds.count > f->count)
            return other_feeder_defer(f, err);
        if (feeds.over)
            return GM_OK;
        if (feeds.count < f->count)
            gm_call_log(f->buyer->call, GM_LOG_WARN,
                        "the job goes back to step %llu: the broker was restored, or has found "
                        "false answers",
                        (unsigned long long)feeds.count);
        f->count = feeds.count;
        if (!feeds.wanted || (is_training_job(f) && feeds.count > 0 && !has_answers(&feeds))) {
            GM_TRY(job_await(f, err));
            continue;
        }
        const enum gm_status status = next_step_feed(f, &feeds, err);
        const bool again = memcmp(&feeds, &failed, sizeof feeds) == 0;
        if (status != GM_OK && (again || (status != GM_STALE && status != GM_NOT_FOUND)))
            return status;
        failed = status != GM_OK ? feeds : (struct gm_msg_feeds){.count = UINT64_MAX};
        f->count += status == GM_OK && !f->stopped;
        f->moved_ms = gm_clock_monotonic_ms();
    }
}

/* ---- generation ---- */

static json_t *answer_json_make(const struct gm_composed *composed,
                                const struct gm_rollout *rollout, const float *losses,
                                float *logprobs)
{
    const struct gm_job *job = composed->job;
    const struct gm_answer_origin origin = {&composed->prompts->read,
                                            &composed->prompts->speech,
                                            (uint32_t)job->grpo.answers,
                                            (float)job->grpo.temperature,
                                            job->train.seed,
                                            job->version};
    struct gm_answer answer = rollout->answer;
    for (uint32_t t = 0; t < rollout->prompt_count - 1 + answer.count; t++)
        logprobs[t] = 0.0F - losses[t];
    answer.logprobs = logprobs + rollout->prompt_count - 1;
    json_t *line = gm_json_answer(&origin, &answer);
    if (job->grpo.tokens == 0 &&
        json_object_set_new(line, "prompt_logprobs",
                            gm_json_reals(logprobs, rollout->prompt_count - 1)) != 0) {
        json_decref(line);
        return NULL;
    }
    return line;
}

static enum gm_status step_write(const struct feeding *f, const struct gm_fed_answers *answers,
                                 struct gm_json_lines *out, struct gm_error *err)
{
    const struct gm_composed *composed = f->feeder.composed;
    float *logprobs = gm_mem_new(composed->recipe.tokens_per_sample, sizeof *logprobs);
    enum gm_status status = GM_OK;
    for (uint32_t i = 0; status == GM_OK && i < answers->rollouts.count; i++) {
        json_t *line = logprobs == NULL ? NULL
                                        : answer_json_make(composed, &answers->rollouts.list[i],
                                                           answers->losses[i], logprobs);
        status = line != NULL ? gm_json_lines_append(out, line, GM_F32_DIGITS, err)
                              : gm_error_no_memory(err);
        json_decref(line);
    }
    gm_mem_free(logprobs);
    return status;
}

/* Writes the answers of the first `steps` steps. This is done for a cancelled job too, since it has
   paid for them. */
static enum gm_status steps_write(const struct feeding *f, uint64_t steps,
                                  struct gm_json_lines *out, struct gm_error *err)
{
    for (uint32_t step = 0; step < steps; step++) {
        struct gm_msg_feeds feeds;
        struct gm_fed_answers answers;
        GM_TRY(gm_feeder_status_get(&f->feeder, step, &feeds, err));
        if (feeds.count <= step || !has_answers(&feeds))
            return gm_error_set(err, GM_NOT_FOUND,
                                "the broker lacks the answers of step %u; try again", step + 1);
        enum gm_status status =
            gm_feeder_answers_get(&f->feeder, step, feeds.answers, &answers, err);
        if (status == GM_OK)
            status = step_write(f, &answers, out, err);
        gm_fed_answers_fini(&answers);
        GM_TRY(status);
    }
    return gm_json_lines_sync(out, err);
}

/* Returns how many steps precede the first one that is withheld or in doubt. */
static uint64_t deliverable_steps(const struct gm_job_view *view)
{
    const uint64_t steps = view->twins ? view->stored_steps - view->withheld_steps : view->step;
    return gm_job_view_usable(view, steps, NULL) == GM_OK ? steps : view->sound_steps;
}

/* Writes answers.jsonl. This waits for the job's end, since any answer can be replaced while the
   job runs. */
static enum gm_status answers_write(struct feeding *f, const struct gm_job_view *view,
                                    struct gm_error *err)
{
    struct gm_json_lines out = {.file = NULL};
    char *path = gm_path_join(f->submission.folder, answers_name);
    enum gm_status status =
        path != NULL ? gm_json_lines_open(&out, path, "{\"index\":", err) : gm_error_no_memory(err);
    if (status == GM_OK)
        status = steps_write(f, deliverable_steps(view), &out, err);
    if (status == GM_OK)
        progress_print(f, "%s has %llu answers", path, (unsigned long long)out.count);
    struct gm_error doubt;
    if (status == GM_OK && gm_job_view_usable(view, view->step, &doubt) != GM_OK)
        gm_call_log(f->buyer->call, GM_LOG_WARN, "the later answers are left out: %s", doubt.text);
    else if (status == GM_OK && view->withheld_steps != 0)
        gm_call_log(f->buyer->call, GM_LOG_WARN,
                    "the answers of the last %llu step%s are withheld, since no second key has "
                    "confirmed them",
                    (unsigned long long)view->withheld_steps, view->withheld_steps == 1 ? "" : "s");
    else if (status == GM_OK && view->single_steps != 0)
        gm_call_log(f->buyer->call, GM_LOG_WARN,
                    "only one untrusted key computed %llu of %llu steps, so their tokens were not "
                    "checked; twins check all",
                    (unsigned long long)view->single_steps, (unsigned long long)view->step);
    gm_json_lines_close(&out);
    gm_mem_free(path);
    if (status == GM_OK)
        gm_job_fetch_confirm(&f->buyer->market, view->job, deliverable_steps(view));
    return status;
}

/* ---- running the whole job ---- */

static void outcome_report(struct feeding *f, uint32_t updates)
{
    const struct gm_reward_history *history = &f->rewards.history;
    const struct gm_run_facts run = {
        .rewarded = true, .step = updates, .best = gm_run_best_reward(history), .rewards = history};
    char decline[GM_RUN_DECLINE_CHARS];
    /* This is only a note, since the `fetch` that follows prints the warning. */
    if (gm_run_got_worse(&run, decline))
        progress_print(f, "%s", decline);
    if (updates < f->feeder.composed->job->train.steps)
        progress_print(f, "stopped early, after step %u", updates);
    if (run.best.step != 0 && gm_feed_best_is_saved(f->submission.folder, history))
        progress_print(f, "%s/best has step %u, with a validation reward of %.4g",
                       f->submission.folder, run.best.step, (double)-run.best.loss);
    else if (run.best.step != 0)
        gm_call_log(f->buyer->call, GM_LOG_WARN,
                    "step %u was the best, but %s/best does not have it; `train` with the job's "
                    "record computes it again",
                    run.best.step, f->submission.folder);
}

/* Completes the reward log. No step follows the last answers, so they are scored here, unless their
   scores were what stopped the job early. */
static enum gm_status reward_log_finish(struct feeding *f, const struct gm_job_view *view,
                                        struct gm_error *err)
{
    const uint32_t step = (uint32_t)view->step;
    const struct gm_rollout_batch next = gm_feeder_batch_for_step(f->feeder.composed, step);
    struct gm_msg_feeds feeds;
    f->over = true;
    if (view->state == GM_JOB_DONE && evaluation_just_ended(f, step) && !f->stopped) {
        GM_TRY(gm_feeder_status_get(&f->feeder, UINT64_MAX, &feeds, err));
        GM_TRY(next_step_feed(f, &feeds, err));
    }
    GM_TRY(gm_reward_source_seek(&f->rewards, next, err));
    if (view->state != GM_JOB_DONE)
        return GM_OK;
    outcome_report(f, next.updates);
    return gm_reward_source_end(&f->rewards, next.updates, err);
}

static enum gm_status job_finish(struct feeding *f, struct gm_error *err)
{
    struct gm_job_view view;
    GM_TRY(gm_job_view_get(&f->buyer->market, f->feeder.job, &view, err));
    GM_TRY(is_training_job(f) ? reward_log_finish(f, &view, err) : answers_write(f, &view, err));
    gm_buyer_kept_doubt_warn(f->buyer, &view);
    if (view.state == GM_JOB_CANCELLED)
        return gm_error_set(err, GM_CANCELLED,
                            "the job was cancelled after step %llu; a new --id starts it anew",
                            (unsigned long long)view.step);
    return gm_job_view_outcome(&view, err);
}

static enum gm_status job_run(struct feeding *f, struct gm_market_budget budget,
                              struct gm_market_sent *sent, struct gm_error *err)
{
    char hex[GM_JOB_HEX_SIZE];
    GM_TRY(folder_open(f, budget.id, err));
    GM_TRY(gm_submission_send(&f->submission, budget, sent, err));
    memcpy(f->feeder.job, sent->id, GM_ID_BYTES);
    gm_hex_encode(hex, sent->id, GM_ID_BYTES);
    progress_print(
        f,
        "job %s runs for as long as it is fed from here; after Ctrl-C it waits, and the same "
        "%s goes on with it",
        hex, f->buyer->is_private ? "command" : "submit");
    if (sent->warning[0] != '\0')
        gm_call_log(f->buyer->call, GM_LOG_WARN, "%s", sent->warning);
    sent->warning[0] = sent->waits[0] = '\0';
    sent->needs_credits = false;
    f->moved_ms = gm_clock_monotonic_ms();
    const enum gm_status status = job_feed(f, err);
    if (status == GM_OK)
        return job_finish(f, err);
    /* No hint is needed if another process feeds the job, or in a private pool, which prints its
       own. */
    if (status == GM_BUSY || f->buyer->is_private)
        return status;
    gm_call_log(f->buyer->call, GM_LOG_WARN,
                "unless a restore of the broker has lost it, job %s waits with its budget: the "
                "same submit goes on with it, and gradmill cancel ends it",
                hex);
    return status;
}

enum gm_status gm_buyer_fed_job_run(struct gm_buyer *buyer, const struct gm_composed *composed,
                                    const char *folder, struct gm_market_budget budget,
                                    struct gm_market_sent *sent, struct gm_error *err)
{
    struct feeding f = {.buyer = buyer,
                        .feeder = {.market = &buyer->market, .composed = composed},
                        .submission = {.buyer = buyer, .composed = composed, .folder = folder}};
    const enum gm_status status = job_run(&f, budget, sent, err);
    gm_reward_source_close(&f.rewards);
    return status;
}
