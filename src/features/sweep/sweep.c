#include "features/sweep/sweep.h"

#include <stdio.h>
#include <string.h>

#include "features/buying/budget.h"
#include "features/buying/feed.h"
#include "features/buying/fetch.h"
#include "features/buying/folder.h"
#include "features/buying/job_json.h"
#include "features/buying/submission.h"
#include "features/call/dir_lock.h"
#include "features/sweep/compare.h"
#include "features/sweep/record.h"
#include "features/sweep/total.h"
#include "features/train/job_options.h"
#include "features/train/rewards.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "training/model/pretrained.h"
#include "training/trainer/result/result_files.h"

enum { POLL_MS = 200, POLL_MS_PER_JOB = 50, PLACE_RETRY_MS = 600000 };

struct job {
    struct sweep *sweep;
    json_t *record; /* the job's entry in sweep.json */
    char folder[GM_PATH_MAX];
    enum { JOB_PENDING, JOB_RUNNING, JOB_ENDED, JOB_DROPPED } phase;
    uint8_t id[GM_ID_BYTES];
    uint64_t step, step_count;
    /* what the job is waiting for, or "" if it is not waiting */
    char waiting[GM_WIRE_TEXT_MAX + 1];
    bool stuck; /* Only the buyer can end the wait, and has been warned. */
};

struct sweep {
    struct gm_buyer *buyer;
    const char *folder;
    struct gm_job_source source;
    struct gm_budget_options limits;
    struct gm_sweep_total total;
    json_t *records;
    size_t count;
    struct job jobs[GM_SWEEP_JOBS_MAX];
    /* The broker is full, so submit nothing until this time or until one of our jobs ends. */
    uint64_t full_until_ms;

    /* The original log callback. Most messages would repeat for every job, so `told` filters out
       duplicates. */
    void (*tell)(void *ctx, const char *line);
    void *tell_ctx;
    pthread_mutex_t told_mutex;
    json_t *told;
};

static const char *name_of(const struct job *job)
{
    return gm_sweep_job_field_text(job->record, "name");
}

static size_t jobs_in_phase_count(const struct sweep *sweep, unsigned phase)
{
    size_t count = 0;
    for (size_t i = 0; i < sweep->count; i++)
        count += sweep->jobs[i].phase == phase;
    return count;
}

static bool has_weights(const struct job *job)
{
    char *path = gm_result_weights_path(job->folder);
    const bool found = path != NULL && gm_path_exists(path);
    gm_mem_free(path);
    return found;
}

/* ---- reporting to the user ---- */

static void message_log_once(void *ctx, const char *line)
{
    struct sweep *sweep = ctx;
    (void)pthread_mutex_lock(&sweep->told_mutex);
    const bool told = json_object_get(sweep->told, line) != NULL;
    (void)json_object_set_new_nocheck(sweep->told, line, json_true());
    (void)pthread_mutex_unlock(&sweep->told_mutex);
    if (!told)
        sweep->tell(sweep->tell_ctx, line);
}

static void repeated_messages_hide(struct sweep *sweep, bool hidden)
{
    sweep->buyer->market.tell = hidden ? message_log_once : sweep->tell;
    sweep->buyer->market.tell_ctx = hidden ? sweep : sweep->tell_ctx;
}

/* Reports the sweep's progress. The jobs queue behind each other, so a reason for waiting is shown
   only if none of them is being computed. */
static void progress_report(const struct sweep *sweep)
{
    uint64_t step = 0, step_count = 0;
    const char *waiting = NULL;
    for (const struct job *job = sweep->jobs; job < sweep->jobs + sweep->count; job++) {
        step +=
            job->phase == JOB_PENDING || job->phase == JOB_RUNNING ? job->step : job->step_count;
        step_count += job->step_count;
        if (job->phase == JOB_RUNNING && (waiting == NULL || job->waiting[0] == '\0'))
            waiting = job->waiting;
    }
    const size_t ended =
        jobs_in_phase_count(sweep, JOB_ENDED) + jobs_in_phase_count(sweep, JOB_DROPPED);
    gm_call_event_emit(sweep->buyer->call,
                       gm_sweep_progress_json(sweep->records, ended, step, step_count,
                                              waiting != NULL ? waiting : ""));
}

/* Reports the job's new state and saves it in sweep.json. `why` is NULL unless the job has
   failed. */
static enum gm_status state_set(struct job *job, const char *state, const struct gm_error *why,
                                struct gm_error *err)
{
    struct sweep *sweep = job->sweep;
    GM_TRY(gm_sweep_job_state_set(sweep->buyer->call, job->record, state, why, err));
    enum gm_status status;
    uint32_t retries = 0;
    do
        status = gm_sweep_record_write(sweep->folder, sweep->records, err);
    while (gm_market_disk_await(&sweep->buyer->market, status, &retries, err));
    return status;
}

/* Handles a job's `status`. A failure specific to this job only drops it from this run; any other
   is returned, and stops the sweep. */
static enum gm_status job_failure_handle(struct job *job, enum gm_status status,
                                         struct gm_error *err)
{
    if (status == GM_OK)
        return GM_OK;
    if (!gm_sweep_failure_is_job_specific(status, err))
        return gm_error_at(err, status, "%s", name_of(job));
    struct gm_error why = *err;
    why.status = status;
    job->phase = JOB_DROPPED;
    (void)json_object_del(job->record, "fingerprint");
    return state_set(job, "failed", &why, err);
}

/* ---- quoting and submitting ---- */

static enum gm_status job_compose(struct job *job, bool outline, gm_market_job_fn *use,
                                  struct gm_error *err)
{
    struct sweep *sweep = job->sweep;
    struct gm_sweep_source source;
    enum gm_status status = gm_sweep_source_make(&sweep->source, job->record, &source, err);
    repeated_messages_hide(sweep, true);
    if (status == GM_OK)
        status = gm_market_compose(&sweep->buyer->market, &source.job, outline, use, job, err);
    repeated_messages_hide(sweep, false);
    json_decref(source.texts);
    return status;
}

static enum gm_status composed_job_quote(void *ctx, const struct gm_composed *composed,
                                         struct gm_error *err)
{
    struct job *job = ctx;
    struct sweep *sweep = job->sweep;
    job->step_count = composed->recipe.step_count;
    return gm_sweep_total_add(&sweep->total, &sweep->buyer->market, job->record, composed,
                              sweep->limits.budget, err);
}

/* Gets price quotes for the jobs that have no budget yet, so that a bad value is rejected before
   anything is spent. *left_nano is what remains of --budget after the other jobs' budgets. */
static enum gm_status jobs_quote(struct sweep *sweep, uint64_t *left_nano, struct gm_error *err)
{
    *left_nano = sweep->limits.budget.nano;
    for (struct job *job = sweep->jobs; job < sweep->jobs + sweep->count; job++) {
        *left_nano -= gm_u64_min(*left_nano, gm_sweep_job_field_nano(job->record, "budget"));
        const enum gm_status status = json_object_get(job->record, "budget") == NULL
                                          ? job_compose(job, true, composed_job_quote, err)
                                          : GM_OK;
        if (status != GM_OK)
            return gm_error_at(err, status, "%s", name_of(job));
    }
    return GM_OK;
}

/* Runs a job whose data the buyer supplies step by step. If it ended badly, it is collected like
   any other job. If it could still run, the error stops the sweep, so that the job is not left
   waiting with its budget. */
static enum gm_status fed_job_run(struct job *job, const struct gm_composed *composed,
                                  struct gm_market_budget budget, struct gm_error *err)
{
    struct gm_buyer *buyer = job->sweep->buyer;
    struct gm_market_sent sent = {.needs_credits = false};
    struct gm_job_view view;
    repeated_messages_hide(job->sweep, false);
    const enum gm_status status =
        gm_buyer_fed_job_run(buyer, composed, job->folder, budget, &sent, err);
    if (status == GM_OK || !gm_submission_matches_job(job->folder, &composed->recipe_name, NULL) ||
        !gm_job_of_folder(job->folder, job->id) ||
        gm_job_view_get(&buyer->market, job->id, &view, NULL) != GM_OK)
        return status;
    if (view.state != GM_JOB_DONE && gm_job_view_rests(&view))
        return GM_OK;
    return gm_error_because(err, GM_REASON_NEEDS_OWNER, status);
}

/* By default, earlier jobs get higher priorities. Jobs of equal priority would take turns on a GPU,
   and each switch transfers a whole training state. */
static uint64_t priority_of(const struct job *job)
{
    const struct sweep *sweep = job->sweep;
    if (gm_args_given(&sweep->buyer->call->args, "--priority") != NULL)
        return sweep->limits.budget.priority;
    return sweep->count - 1 - (size_t)(job - sweep->jobs);
}

static enum gm_status composed_job_submit(void *ctx, const struct gm_composed *composed,
                                          struct gm_error *err)
{
    struct job *job = ctx;
    struct gm_buyer *buyer = job->sweep->buyer;
    struct gm_market_budget budget = job->sweep->limits.budget;
    struct gm_market_sent sent = {.needs_credits = false};
    struct gm_submission submission = {.buyer = buyer, .composed = composed, .folder = job->folder};
    const bool has_ended = json_object_get(job->record, "fingerprint") != NULL ||
                           (!composed->recipe.fed && has_weights(job));
    if (has_ended && !gm_submission_matches_job(job->folder, &composed->recipe_name, NULL))
        return gm_error_set(err, GM_EXISTS,
                            "%s belongs to another run, or to other settings or data, so --out "
                            "needs another folder",
                            job->folder);
    budget.nano = gm_sweep_job_field_nano(job->record, "budget");
    budget.priority = priority_of(job);
    job->step_count = composed->recipe.step_count;
    gm_sweep_validation_record(buyer->call, job->record, composed);
    /* Do not resubmit, since a broker that has removed the job would train it again. */
    if (has_ended)
        return GM_OK;
    buyer->transfer.what = "sending";
    if (composed->recipe.fed)
        return fed_job_run(job, composed, budget, err);
    GM_TRY(
        gm_submission_open(&submission, NULL, gm_pretrained_has(job->folder, "config.json"), err));
    const enum gm_status status = gm_submission_send(&submission, budget, &sent, err);
    if (status == GM_OK && sent.warning[0] != '\0')
        gm_call_log(buyer->call, GM_LOG_WARN, "%s: %s", name_of(job), sent.warning);
    return status != GM_OK && sent.needs_credits
               ? gm_error_because(err, GM_REASON_NEEDS_CREDITS, status)
               : status;
}

/* Submits one job. If the broker is full while other jobs of the sweep are running, this returns so
   that they can be polled, instead of blocking for a free slot. */
static enum gm_status job_submit(struct job *job, struct gm_error *err)
{
    struct sweep *sweep = job->sweep;
    struct gm_market *market = &sweep->buyer->market;
    enum gm_status status;
    uint32_t retries = 0;
    market->queues = jobs_in_phase_count(sweep, JOB_RUNNING) == 0;
    gm_call_log(sweep->buyer->call, GM_LOG_INFO, "prepares %s (%td of %zu)", name_of(job),
                job - sweep->jobs + 1, sweep->count);
    do
        status = job_compose(job, false, composed_job_submit, err);
    while (gm_market_redo_await(market, status, &retries, err));
    gm_client_pin(market->client, 0);
    if (!market->queues &&
        (status == GM_BUSY || (status == GM_REFUSED && err->reason == GM_REASON_TOO_MANY_JOBS))) {
        gm_call_log(sweep->buyer->call, GM_LOG_INFO, "%s waits for its turn: %s", name_of(job),
                    err->text);
        sweep->full_until_ms = gm_clock_monotonic_ms() + PLACE_RETRY_MS;
        return GM_OK;
    }
    if (status == GM_OK && !gm_job_of_folder(job->folder, job->id))
        status = gm_error_set(err, GM_EXISTS, "%s has a model of another run", job->folder);
    if (status != GM_OK)
        return job_failure_handle(job, status, err);
    job->phase = JOB_RUNNING;
    (void)json_object_set_new(job->record, "job", gm_json_hex(job->id, GM_ID_BYTES));
    return json_object_get(job->record, "fingerprint") != NULL
               ? GM_OK
               : state_set(job, "running", NULL, err);
}

/* ---- collecting results ---- */

/* Hashes the job's outcome at the broker. The hash changes if a worker's later ban makes the
   weights untrusted, or if a recheck replaces them. */
static enum gm_status fingerprint_get(struct job *job, const struct gm_job_view *view, json_t **out,
                                      struct gm_error *err)
{
    const uint64_t facts[] = {view->state,          view->step,         view->doubtful_steps,
                              view->disputed_steps, view->single_steps, view->cost_nano};
    struct gm_state_view state;
    struct gm_blake3 hasher;
    gm_blake3_init(&hasher);
    gm_blake3_update(&hasher, facts, sizeof facts);
    if (view->state == GM_JOB_DONE && view->fed != GM_FED_PROMPTS) {
        GM_TRY(gm_state_view_get(&job->sweep->buyer->market, job->id, UINT64_MAX, &state, err));
        gm_blake3_update(&hasher, state.roots, state.root_count * sizeof *state.roots);
        gm_state_view_fini(&state);
    }
    *out = gm_json_hex(gm_blake3_final(&hasher).bytes, GM_HASH_SIZE);
    return GM_OK;
}

/* A broker never sees GRPO's rewards, so they come from the job's folder. */
static enum gm_status curves_get(struct job *job, const struct gm_job_view *view,
                                 struct gm_error *err)
{
    struct gm_reward_history rewards = {.count = 0};
    struct gm_buf points;
    enum gm_status status = GM_OK;
    gm_buf_init(&points, SIZE_MAX);
    if (view->fed == GM_FED_NOTHING)
        status = gm_job_points_get(&job->sweep->buyer->market, job->id, 0, &points, err);
    else if (gm_reward_record_exists(job->folder))
        status = gm_reward_record_read(job->folder, &rewards, err);
    if (status == GM_OK)
        (void)json_object_set_new(job->record, "curves",
                                  view->fed == GM_FED_ROWS_AND_PROMPTS
                                      ? gm_sweep_reward_curves(&rewards)
                                      : gm_sweep_loss_curves(gm_buf_view(&points)));
    gm_reward_history_fini(&rewards);
    gm_buf_fini(&points);
    return status;
}

static enum gm_status results_get(struct job *job, const struct gm_job_view *view, bool fetches,
                                  struct gm_error *err)
{
    json_t *fetched = NULL, *status = gm_job_view_json(view);
    gm_sweep_fields_copy(
        job->record, status,
        "step replicas loss_last cost currency assurance single_steps doubtful_steps "
        "disputed_steps");
    json_decref(status);
    if (view->state != GM_JOB_DONE)
        (void)json_object_del(job->record, "assurance");
    GM_TRY(curves_get(job, view, err));
    if (!fetches)
        return GM_OK;
    gm_call_log(job->sweep->buyer->call, GM_LOG_INFO, "fetches %s", name_of(job));
    GM_TRY(gm_buyer_weights_fetch(job->sweep->buyer, job->id, job->folder, &fetched, err));
    gm_sweep_fields_copy(job->record, fetched,
                         "step params loss_validation best_loss_validation reward_validation "
                         "best_reward_validation best_step");
    json_decref(fetched);
    return GM_OK;
}

static enum gm_status job_collect(struct job *job, const struct gm_job_view *view,
                                  struct gm_error *err)
{
    struct gm_error why = {.status = GM_OK};
    json_t *fingerprint;
    const enum gm_status outcome = gm_job_view_outcome(view, &why);
    const bool fetches = outcome == GM_OK && view->fed != GM_FED_PROMPTS;
    GM_TRY(fingerprint_get(job, view, &fingerprint, err));
    const bool doubtful = outcome == GM_UNTRUSTED;
    const bool known =
        json_equal(fingerprint, json_object_get(job->record, "fingerprint")) &&
        (!fetches || has_weights(job)) &&
        doubtful == (strcmp(gm_sweep_job_field_text(job->record, "state"), "doubtful") == 0);
    enum gm_status status = known ? GM_OK : results_get(job, view, fetches, err);
    if (status == GM_OK && !known && doubtful && has_weights(job))
        status = gm_buyer_weights_withdraw(job->folder, err);
    if (status == GM_OK)
        (void)json_object_set(job->record, "fingerprint", fingerprint);
    json_decref(fingerprint);
    if (status != GM_OK || known)
        return status;
    const char *state = doubtful                 ? "doubtful"
                        : outcome == GM_DIVERGED ? "diverged"
                                                 : gm_job_state_name(view->state);
    return state_set(job, state, outcome != GM_OK ? &why : NULL, err);
}

static void wait_reason_record(struct job *job, const struct gm_job_view *view)
{
    const bool stuck = gm_job_view_unfunded(view) || gm_job_view_has(view, GM_REASON_NEEDS_OWNER) ||
                       gm_job_view_has(view, GM_REASON_BLOBS_MISSING);
    if (stuck && !job->stuck)
        gm_call_log(job->sweep->buyer->call, GM_LOG_WARN, "%s: %s", name_of(job), view->text);
    job->stuck = stuck;
    (void)snprintf(job->waiting, sizeof job->waiting, "%s",
                   gm_job_view_has(view, GM_REASON_WAITS) ? view->text : "");
}

static enum gm_status job_poll(struct job *job, struct gm_error *err)
{
    struct gm_job_view view;
    const enum gm_status status = gm_job_view_get(&job->sweep->buyer->market, job->id, &view, err);
    const bool was_running = job->phase == JOB_RUNNING;
    job->phase = status == GM_OK && !gm_job_view_rests(&view) ? JOB_RUNNING : JOB_ENDED;
    if (was_running && job->phase == JOB_ENDED)
        job->sweep->full_until_ms = 0;
    if (status == GM_NOT_FOUND && json_object_get(job->record, "fingerprint") != NULL)
        return GM_OK; /* The broker has removed the job, so keep the saved record. */
    GM_TRY(status);
    job->step = view.step;
    if (job->phase == JOB_ENDED)
        return job_collect(job, &view, err);
    if (view.fed != GM_FED_NOTHING && view.state == GM_JOB_RUNNING)
        return gm_error_set(err, GM_REFUSED,
                            "the job has gone back, and the same command feeds it again");
    wait_reason_record(job, &view);
    return GM_OK;
}

static enum gm_status jobs_poll(struct sweep *sweep, unsigned phase, struct gm_error *err)
{
    for (struct job *job = sweep->jobs; job < sweep->jobs + sweep->count; job++) {
        if (job->phase == phase)
            GM_TRY(job_failure_handle(job, job_poll(job, err), err));
    }
    return GM_OK;
}

/* ---- running the whole sweep ---- */

/* Submits and polls the jobs until all have ended. A cheater caught in the last job makes earlier
   results suspect too, so all jobs are polled once more at the end. */
static enum gm_status jobs_run(struct sweep *sweep, struct gm_error *err)
{
    for (struct job *next = sweep->jobs, *end = next + sweep->count;;) {
        if (next < end && gm_clock_monotonic_ms() >= sweep->full_until_ms) {
            GM_TRY(job_submit(next, err));
            next += next->phase != JOB_PENDING;
        } else if (!gm_transfer_wait(&sweep->buyer->market.transfer,
                                     POLL_MS + POLL_MS_PER_JOB * (uint32_t)jobs_in_phase_count(
                                                                     sweep, JOB_RUNNING))) {
            return gm_error_set(err, GM_CANCELLED, "stopped");
        }
        GM_TRY(jobs_poll(sweep, JOB_RUNNING, err));
        if (next == end && jobs_in_phase_count(sweep, JOB_RUNNING) == 0)
            GM_TRY(jobs_poll(sweep, JOB_ENDED, err));
        progress_report(sweep);
        if (next == end && jobs_in_phase_count(sweep, JOB_RUNNING) == 0)
            return GM_OK;
    }
}

static enum gm_status jobs_init(struct sweep *sweep, struct gm_error *err)
{
    sweep->count = json_array_size(sweep->records);
    for (size_t i = 0; i < sweep->count; i++) {
        struct job *job = &sweep->jobs[i];
        *job = (struct job){.sweep = sweep, .record = json_array_get(sweep->records, i)};
        if (json_object_get(job->record, "local") != NULL)
            return gm_error_set(
                err, GM_EXISTS,
                "%s has a sweep on this machine's own devices: repeat that command, "
                "or give --out another folder",
                sweep->folder);
        if (snprintf(job->folder, sizeof job->folder, "%s/%s", sweep->folder, name_of(job)) >=
            GM_PATH_MAX)
            return gm_error_set(err, GM_USAGE, "--out: the path is too long");
    }
    return GM_OK;
}

static json_t *quote_make(struct sweep *sweep, uint64_t budget_nano)
{
    return gm_sweep_total_json(&sweep->total, budget_nano,
                               gm_market_currency(&sweep->buyer->market));
}

static enum gm_status locked_folder_run(struct sweep *sweep, struct gm_error *err)
{
    struct gm_buyer *buyer = sweep->buyer;
    uint64_t left_nano;
    json_t *result;
    GM_TRY(gm_sweep_record_read(sweep->folder, sweep->records, err));
    GM_TRY(jobs_init(sweep, err));
    gm_buyer_endure(buyer);
    GM_TRY(jobs_quote(sweep, &left_nano, err));
    if (sweep->total.count > 0)
        gm_call_event_emit(buyer->call, quote_make(sweep, left_nano));
    GM_TRY(gm_sweep_budget_divide(&sweep->total, left_nano, buyer->market.currency, err));
    GM_TRY(gm_sweep_record_write(sweep->folder, sweep->records, err));
    GM_TRY(jobs_run(sweep, err));
    GM_TRY(gm_sweep_compare(sweep->folder, sweep->records, &result, err));
    GM_TRY(gm_call_result(buyer->call, result, err));
    return gm_sweep_outcome(sweep->records, err);
}

static enum gm_status sweep_command_run(struct sweep *sweep, struct gm_error *err)
{
    const struct gm_args *args = &sweep->buyer->call->args;
    struct gm_dir_lock lock;
    uint64_t budget_nano;
    GM_TRY(gm_sweep_grid_read(args, &sweep->records, err));
    GM_TRY(gm_budget_read(args, &sweep->limits, err));
    if (gm_args_has(args, "--dry-run")) {
        sweep->folder = ".";
        GM_TRY(jobs_init(sweep, err));
        GM_TRY(jobs_quote(sweep, &budget_nano, err));
        return gm_call_result(sweep->buyer->call, quote_make(sweep, budget_nano), err);
    }
    if (sweep->folder == NULL || sweep->folder[0] == '\0')
        return gm_error_set(err, GM_USAGE, "--sweep needs --out, a folder for the jobs' results");
    GM_TRY(gm_dir_make(sweep->folder, 0777, err));
    GM_TRY(gm_dir_lock_take(&lock, sweep->folder, err));
    const enum gm_status status = locked_folder_run(sweep, err);
    gm_dir_lock_release(&lock);
    return status;
}

enum gm_status gm_sweep_run(struct gm_buyer *buyer, struct gm_error *err)
{
    const struct gm_args *args = &buyer->call->args;
    if (buyer->operand == NULL || gm_args_given(args, "--state") != NULL)
        return gm_error_set(err, GM_USAGE, "--sweep needs a job file: a resumed job cannot change");
    if (gm_args_given(args, "--id") != NULL)
        return gm_error_set(err, GM_USAGE,
                            "--id does not apply to a sweep, whose folder keeps it from being "
                            "booked twice");
    struct sweep *sweep = gm_mem_new(1, sizeof *sweep);
    if (sweep == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    sweep->buyer = buyer;
    sweep->folder = gm_args_value(args, "--out");
    sweep->source = gm_args_job(args, buyer->operand);
    sweep->source.rules = gm_sweep_rules_find(sweep->folder);
    sweep->source.has_rewards = sweep->source.feeds = true;
    sweep->tell = buyer->market.tell;
    sweep->tell_ctx = buyer->market.tell_ctx;
    sweep->told = json_object();
    (void)pthread_mutex_init(&sweep->told_mutex, NULL);
    const enum gm_status status = sweep_command_run(sweep, err);
    (void)pthread_mutex_destroy(&sweep->told_mutex);
    gm_sweep_total_fini(&sweep->total);
    json_decref(sweep->told);
    json_decref(sweep->records);
    gm_mem_free(sweep);
    return status;
}
