/* Listing, watching and cancelling jobs. */
#include "features/buying/job.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#include "features/buying/buyer.h"
#include "features/buying/calls.h"
#include "features/buying/job_json.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/retry.h"
#include "roles/client/recheck.h"
#include "training/job/best.h"

enum { POLL_MS = 200, REFUND_MS = 10000 };

static enum gm_status job_json_append(void *list, const struct gm_job_view *job,
                                      struct gm_error *err)
{
    return gm_json_append(list, gm_job_view_json(job), err);
}

enum gm_status gm_buyer_jobs_list(struct gm_buyer *buyer, struct gm_error *err)
{
    json_t *list = json_array();
    GM_TRY(gm_call_result(buyer->call, json_pack("{s:o}", "jobs", list), err));
    return gm_market_jobs(&buyer->market, &(struct gm_jobs_filter){0}, job_json_append, list, err);
}

static enum gm_status job_view_find(struct gm_buyer *buyer, enum gm_job_choice choice,
                                    struct gm_job_view *out, struct gm_error *err)
{
    uint8_t id[GM_ID_BYTES];
    GM_TRY(gm_buyer_job_find(buyer, choice, id, err));
    return gm_job_view_get(&buyer->market, id, out, err);
}

static enum gm_status job_status(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_job_view view;
    GM_TRY(job_view_find(buyer, GM_JOB_ONLY, &view, err));
    return gm_call_result(buyer->call, gm_job_view_json(&view), err);
}

gradmill_status gm_job_status_call(gradmill_context *context, gradmill_broker *broker,
                                   const char *job)
{
    return gm_buyer_run(context, broker, "status", NULL, NULL, job, job_status);
}

/* ---- watching ---- */

struct watch {
    struct gm_buyer *buyer;
    struct gm_job_view view;
    json_t *status; /* The last "status" event that was emitted. */
    uint64_t step;  /* The last step that was reported. */
    /* A byte for each step up to the last evaluation, set once that step's evaluation was
       reported. */
    struct gm_buf evaluated;
    float loss_validation; /* The job's validation loss when its loss curve was last read. */
};

static void evaluation_event_emit(struct watch *watch, uint64_t step, float loss)
{
    struct gm_buf *told = &watch->evaluated;
    while (told->size_bytes <= step && told->status == GM_OK)
        gm_buf_append(told, "", 1);
    if (told->status != GM_OK || told->data[step] != 0)
        return;
    told->data[step] = 1;
    gm_call_event_emit(watch->buyer->call,
                       json_pack("{s:s, s:I, s:o}", "event", "evaluation", "step", (json_int_t)step,
                                 "loss_validation", gm_loss_json(loss)));
}

static void step_event_emit(struct watch *watch, float loss)
{
    watch->step++;
    gm_call_event_emit(watch->buyer->call,
                       json_pack("{s:s, s:I, s:I, s:o, s:n, s:n, s:I}", "event", "step", "step",
                                 (json_int_t)watch->step, "steps",
                                 (json_int_t)watch->view.step_count, "loss", gm_loss_json(loss),
                                 "learning_rate", "grad_norm", "tokens_per_s",
                                 (json_int_t)watch->view.tokens_per_s));
}

/* Emits events for new points of the loss curve. Point N has the evaluation after N steps, and the
   loss of step N + 1. */
static void curve_points_emit(struct watch *watch, uint64_t first, struct gm_bytes points)
{
    for (uint32_t i = 0; i < points.size_bytes / GM_POINT_BYTES; i++) {
        if (first + i > watch->view.step || atomic_load(watch->buyer->call->cancelled))
            return;
        if (gm_best_loss_bits(points, i) != GM_LOSS_UNKNOWN)
            evaluation_event_emit(watch, first + i, gm_best_loss(points, i));
        if (first + i == watch->step && watch->step < watch->view.step)
            step_event_emit(watch, gm_job_point_loss(points, i));
    }
}

/* Reads and reports only the new part of the loss curve, since a long job's curve has megabytes.
   Evaluations run alongside training, so one that finished out of order is found by a full read at
   the end. */
static enum gm_status loss_curve_report(struct watch *watch, bool ended, struct gm_error *err)
{
    const float before = watch->loss_validation, now = watch->view.loss_validation;
    const bool evaluated = !isnan(now) && now != before;
    uint64_t first = ended ? 0 : watch->step;
    struct gm_buf points;
    if (!ended && !evaluated && watch->view.step <= watch->step)
        return GM_OK;
    if (evaluated && watch->evaluated.size_bytes < first)
        first = watch->evaluated.size_bytes;
    watch->loss_validation = now;
    gm_buf_init(&points, SIZE_MAX);
    const enum gm_status status =
        gm_job_points_get(&watch->buyer->market, watch->view.job, first, &points, err);
    if (status == GM_OK)
        curve_points_emit(watch, first, gm_buf_view(&points));
    gm_buf_fini(&points);
    if (atomic_load(watch->buyer->call->cancelled))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    if (watch->evaluated.status != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    /* A key that is no longer a buyer may see the job's status, but is refused its curve. */
    return status == GM_REFUSED ? GM_OK : status;
}

static enum gm_status status_event_emit(struct watch *watch, struct gm_error *err)
{
    struct gm_call *call = watch->buyer->call;
    json_t *status = gm_job_view_json(&watch->view);
    GM_TRY(gm_call_result(call, status, err));
    json_t *event = json_copy(status);
    (void)json_object_set_new(event, "event", json_string("status"));
    const bool same = json_equal(event, watch->status) != 0;
    json_decref(watch->status);
    watch->status = event;
    gm_call_event_emit(call, same ? json_pack("{s:s}", "event", "tick") : json_incref(event));
    return GM_OK;
}

/* Warns that the job was rolled back. It supplies a reason if there is none, since a broker does
   not know what it lost in a failover. */
static void rollback_warn(struct gm_call *call, const struct gm_job_view *before,
                          struct gm_job_view *now)
{
    const bool fell = now->step < before->step;
    if (fell && now->setback[0] == '\0')
        (void)snprintf(now->setback, sizeof now->setback,
                       "it went back, because a worker or the broker lost the later state");
    if (fell || (now->setback[0] != '\0' && strcmp(now->setback, before->setback) != 0))
        gm_call_log(call, GM_LOG_WARN, "the job is at %s %llu: %s", gm_job_view_unit(now),
                    (unsigned long long)now->step, now->setback);
}

static enum gm_status watch_run(struct watch *watch, struct gm_error *err)
{
    struct gm_job_view *view = &watch->view;
    uint8_t id[GM_ID_BYTES];
    GM_TRY(gm_buyer_job_find(watch->buyer, GM_JOB_ONLY, id, err));
    for (;; gm_clock_wait_ms(POLL_MS)) {
        const struct gm_job_view before = *view;
        GM_TRY(gm_job_view_get(&watch->buyer->market, id, view, err));
        rollback_warn(watch->buyer->call, &before, view);
        const bool ended = gm_job_view_rests(view);
        GM_TRY(loss_curve_report(watch, ended, err));
        GM_TRY(status_event_emit(watch, err));
        if (ended)
            break;
    }
    gm_buyer_kept_doubt_warn(watch->buyer, view);
    gm_buyer_bad_loss_warn(watch->buyer, view->loss_validation);
    return gm_job_view_outcome(view, err);
}

static enum gm_status job_watch(struct gm_buyer *buyer, struct gm_error *err)
{
    struct watch watch = {.buyer = buyer, .loss_validation = NAN};
    gm_buyer_endure(buyer);
    gm_buf_init(&watch.evaluated, SIZE_MAX);
    const enum gm_status status = watch_run(&watch, err);
    gm_buf_fini(&watch.evaluated);
    json_decref(watch.status);
    return status;
}

gradmill_status gm_job_watch_call(gradmill_context *context, gradmill_broker *broker,
                                  const char *job)
{
    return gm_buyer_run(context, broker, "status", NULL, NULL, job, job_watch);
}

/* ---- watching all jobs ---- */

/* The state of watching all jobs. `pending` maps each job's id to whether it has yet to be
   watched. */
struct sweep {
    json_t *pending;
    /* The first listing is done, so a job found from now on is watched even if it has ended. */
    bool begun;
};

static enum gm_status watchlist_add(void *ctx, const struct gm_job_view *job, struct gm_error *err)
{
    const struct sweep *sweep = ctx;
    char hex[GM_JOB_HEX_SIZE];
    gm_hex_encode(hex, job->job, GM_ID_BYTES);
    if (json_object_get(sweep->pending, hex) != NULL)
        return GM_OK;
    const bool pending = sweep->begun || job->state == GM_JOB_RUNNING || !gm_job_view_rests(job);
    return json_object_set_new(sweep->pending, hex, json_boolean(pending)) == 0
               ? GM_OK
               : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* Adds newly seen jobs. The broker's list has only the newest jobs, so the running ones are also
   requested separately. */
static enum gm_status watchlist_refresh(struct gm_market *market, struct sweep *sweep,
                                        struct gm_error *err)
{
    for (uint32_t retries = 0;; retries++) {
        enum gm_status status = gm_market_jobs(market, &(struct gm_jobs_filter){.running = true},
                                               watchlist_add, sweep, err);
        if (status == GM_OK)
            status = gm_market_jobs(market, &(struct gm_jobs_filter){0}, watchlist_add, sweep, err);
        if (status != GM_PEER || !atomic_load(&market->reached))
            return status;
        GM_TRY(gm_market_partition_await(market, retries, err));
    }
}

static bool watchlist_is_done(const struct sweep *sweep)
{
    const char *id;
    json_t *pending;
    bool over = true;
    json_object_foreach(sweep->pending, id, pending)
    {
        over = over && !json_is_true(pending);
    }
    return over;
}

/* Refreshes the list of jobs. The broker does not know of a submit that is waiting at the limit on
   running jobs, so after the last job has ended this allows time for a few of its retries. */
static enum gm_status watchlist_update(struct gm_market *market, struct sweep *sweep,
                                       struct gm_error *err)
{
    enum { ATTEMPTS = 3 };
    GM_TRY(watchlist_refresh(market, sweep, err));
    for (int i = 0; i < ATTEMPTS && sweep->begun && watchlist_is_done(sweep); i++) {
        if (!gm_transfer_wait(&market->transfer, gm_retry_wait_ms(GM_RETRY_REQUEST, UINT32_MAX)))
            return gm_error_set(err, GM_CANCELLED, "stopped");
        GM_TRY(watchlist_refresh(market, sweep, err));
    }
    return GM_OK;
}

static enum gm_status watchlist_watch(struct gm_buyer *buyer, struct sweep *sweep,
                                      struct gm_error *err)
{
    struct gm_error first = {.status = GM_OK};
    json_t *pending;
    for (bool watched = true; watched; sweep->begun = true) {
        GM_TRY(watchlist_update(&buyer->market, sweep, err));
        watched = false;
        json_object_foreach(sweep->pending, buyer->operand, pending)
        {
            if (!json_is_true(pending))
                continue;
            gm_call_log(buyer->call, GM_LOG_INFO, "waits for job %s", buyer->operand);
            const enum gm_status status = job_watch(buyer, err);
            if (status != GM_OK && first.status == GM_OK)
                (void)gm_error_set(&first, status, "%s: %s", buyer->operand, err->text);
            (void)json_object_set_new(sweep->pending, buyer->operand, json_false());
            watched = true;
        }
    }
    *err = first;
    return first.status;
}

static enum gm_status jobs_watch(struct gm_buyer *buyer, struct gm_error *err)
{
    struct sweep sweep = {.pending = json_object()};
    gm_buyer_endure(buyer);
    const enum gm_status status = watchlist_watch(buyer, &sweep, err);
    json_decref(sweep.pending);
    return status;
}

gradmill_status gm_jobs_watch(gradmill_context *context, gradmill_broker *broker)
{
    return gm_buyer_run(context, broker, "status", NULL, NULL, NULL, jobs_watch);
}

/* ---- cancelling ---- */

/* Waits briefly for a cancelled job's refund and its last weights. The job is cancelled in any
   case, so a failure only leaves the view as it was. */
static void refund_wait(struct gm_market *market, struct gm_job_view *view, unsigned *waited_ms)
{
    for (;; *waited_ms += POLL_MS) {
        struct gm_job_view now;
        const enum gm_status status = gm_job_view_get(market, view->job, &now, NULL);
        if (status == GM_OK)
            *view = now;
        if (status == GM_NOT_FOUND)
            view->left_nano = 0;
        const bool closed = view->left_nano == 0 && view->stored_steps == view->step;
        if (status != GM_OK || closed || *waited_ms >= REFUND_MS)
            return;
        gm_clock_wait_ms(POLL_MS);
    }
}

/* Waits for a cancelled job to settle, and warns about what is unfinished. Several jobs share
   `waited_ms`, so that the wait does not grow with their number. */
static void cancel_outcome_await(struct gm_buyer *buyer, struct gm_job_view *view,
                                 unsigned *waited_ms)
{
    const struct gm_job_view before = *view;
    refund_wait(&buyer->market, view, waited_ms);
    rollback_warn(buyer->call, &before, view);
    if (view->stored_steps < view->step)
        gm_call_log(buyer->call, GM_LOG_WARN,
                    "the weights of step %llu are still on a worker: keep it running until it has "
                    "uploaded them",
                    (unsigned long long)view->step);
    struct gm_error doubt;
    if (gm_job_view_usable(view, UINT64_MAX, &doubt) != GM_OK)
        gm_call_log(buyer->call, GM_LOG_WARN, "%s", doubt.text);
    if (view->withheld_steps != 0)
        gm_call_log(buyer->call, GM_LOG_WARN,
                    "no second key has confirmed the last %llu of the job's %llu %ss, so they are "
                    "withheld until a twin or gradmill recheck does",
                    (unsigned long long)view->withheld_steps,
                    (unsigned long long)view->stored_steps, gm_job_view_unit(view));
    else if (view->second != GM_SECOND_NONE && view->single_steps != 0)
        gm_call_log(
            buyer->call, GM_LOG_WARN,
            "the second key has not repeated %llu of the job's %llu %ss, so they rest on one key",
            (unsigned long long)view->single_steps, (unsigned long long)view->step,
            gm_job_view_unit(view));
}

static enum gm_status cancel_send(struct gm_buyer *buyer, const struct gm_job_view *view,
                                  struct gm_error *err)
{
    GM_TRY(gm_market_job_cancel(&buyer->market, view->job, err));
    json_t *event = gm_job_view_json(view);
    (void)json_object_set_new(event, "event", json_string("cancelled"));
    (void)json_object_set_new(event, "was", json_string(gm_job_state_name(view->state)));
    (void)json_object_set_new(event, "generates", json_boolean(view->fed == GM_FED_PROMPTS));
    gm_call_event_emit(buyer->call, event);
    return GM_OK;
}

enum gm_status gm_buyer_job_cancel(struct gm_buyer *buyer, struct gm_error *err)
{
    struct gm_job_view view;
    GM_TRY(job_view_find(buyer, GM_JOB_ONLY_RUNNING, &view, err));
    GM_TRY(cancel_send(buyer, &view, err));
    const char *was = gm_job_state_name(view.state);
    if (view.state == GM_JOB_RUNNING)
        view.state = GM_JOB_CANCELLED;
    cancel_outcome_await(buyer, &view, &(unsigned){0});
    gm_buyer_pending_pay_warn(buyer, &view);
    json_t *result = gm_job_view_json(&view);
    (void)json_object_set_new(result, "was", json_string(was));
    return gm_call_result(buyer->call, result, err);
}

struct cancelling {
    struct gm_buyer *buyer;
    size_t count;
    bool funded; /* Some cancelled job had credits left. */
    /* The struct gm_job_view of each job that has computed steps, which it could lose. */
    struct gm_buf begun;
};

static enum gm_status listed_job_cancel(void *ctx, const struct gm_job_view *job,
                                        struct gm_error *err)
{
    struct cancelling *all = ctx;
    all->count++;
    all->funded |= job->left_nano != 0;
    if (job->step > 0)
        gm_buf_append(&all->begun, job, sizeof *job);
    return cancel_send(all->buyer, job, err);
}

static enum gm_status matching_jobs_cancel(struct gm_buyer *buyer, struct cancelling *all,
                                           struct gm_error *err)
{
    const struct gm_jobs_filter filter = {.match = buyer->operand, .running = true, .own = true};
    uint8_t id[GM_ID_BYTES];
    size_t before;
    do { /* The broker's list is limited in length, so this repeats while it is full. */
        before = all->count;
        GM_TRY(gm_market_jobs(&buyer->market, &filter, listed_job_cancel, all, err));
    } while (all->count - before >= GM_JOBS_LISTED_MAX);
    if (all->count == 0 && buyer->operand != NULL && gm_job_of_folder(buyer->operand, id)) {
        char hex[GM_JOB_HEX_SIZE];
        struct gm_jobs_filter by_id = filter;
        gm_hex_encode(hex, id, sizeof id);
        by_id.match = hex;
        GM_TRY(gm_market_jobs(&buyer->market, &by_id, listed_job_cancel, all, err));
    }
    return GM_OK;
}

enum gm_status gm_buyer_all_cancel(struct gm_buyer *buyer, struct gm_error *err)
{
    struct cancelling all = {.buyer = buyer};
    unsigned waited_ms = 0;
    gm_buf_init(&all.begun, SIZE_MAX);
    const enum gm_status status = matching_jobs_cancel(buyer, &all, err);
    struct gm_job_view *views = (void *)all.begun.data;
    for (size_t i = 0; status == GM_OK && i < all.begun.size_bytes / sizeof *views; i++)
        cancel_outcome_await(buyer, &views[i], &waited_ms);
    gm_buf_fini(&all.begun);
    GM_TRY(status);
    if (all.funded)
        gm_call_log(buyer->call, GM_LOG_INFO,
                    "tasks that are under way are still delivered and paid for, so a job's cost "
                    "and weights are final only when gradmill status shows no credits left");
    return gm_call_result(buyer->call, json_pack("{s:I}", "cancelled", (json_int_t)all.count), err);
}
