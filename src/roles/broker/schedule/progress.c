#include "roles/broker/schedule/progress.h"

#include <stdio.h>

#include "roles/broker/billing/budget.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/job_end.h"
#include "roles/broker/jobs/loss_curve.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/segment/settle.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"

static const uint64_t STOPPED_MAX_MS = (uint64_t)30 * 24 * 3600 * 1000;

/* Whether the job can end without this task's replay. Such a replay only checks a worker that
   abandoned the task earlier, and a trusted worker can do that without the job. */
static bool may_be_dropped(const struct gm_broker_task *task)
{
    return task->state == GM_BROKER_ACCEPTED && task->replay == GM_BROKER_FORCED &&
           task->replica == GM_BROKER_REPLICA_NONE && !task->doubted;
}

static bool replays_pending(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++) {
        if (gm_broker_task_unconfirmed(job->tasks[i]) && !may_be_dropped(job->tasks[i]))
            return true;
    }
    return false;
}

static bool tasks_left(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++) {
        if (!may_be_dropped(job->tasks[i]))
            return true;
    }
    return gm_broker_job_awaits_runs(job);
}

static bool has_all_steps(const struct gm_broker_job *job)
{
    return gm_broker_job_at_end(job) && !gm_broker_job_repeats(job) && !tasks_left(job);
}

static enum gm_status job_finish(struct gm_broker *broker, struct gm_broker_job *job)
{
    uint32_t last;
    const uint32_t lost = gm_broker_loss_curve_empty_rounds(job, &last);
    if (lost > 0 && (lost == job->step || job->federation.needs_all_rounds))
        return gm_broker_job_end(broker, job, GM_JOB_FAILED,
                                 lost == job->step ? "nothing was trained"
                                                   : "not all rounds were trained");
    const bool early = gm_broker_job_head(job) < job->recipe.step_count;
    const char *text = !early ? "done"
                       : job->recipe.fed
                           ? "stopped early by its buyer"
                           : "stopped early, because the validation loss no longer fell";
    /* The text is updated, since a recheck may have changed where the job ends. */
    if (job->recheck.outcome == GM_JOB_DONE)
        snprintf(job->text, sizeof job->text, "%s", text);
    return gm_broker_job_end(broker, job, GM_JOB_DONE, text);
}

/* Whether a finished job's recheck ends for lack of budget. It does not wait for credits, since the
   buyer can ask for it again. */
static bool recheck_is_out_of_budget(const struct gm_broker *broker,
                                     const struct gm_broker_job *job)
{
    return job->recheck.outcome != 0 && gm_broker_job_idle(job) &&
           gm_broker_budget_stops(broker, job, (char[GM_WIRE_TEXT_MAX]){0});
}

/* Whether a rechecked job had stopped early, and only the pending evaluation of its new weights can
   say whether it still does. */
static bool early_stop_is_undecided(const struct gm_broker_job *job)
{
    return job->recheck.outcome == GM_JOB_DONE && !gm_broker_job_repeats(job) &&
           job->step < gm_broker_feeds_end(job) && !gm_broker_loss_curve_evaluated(job, job->step);
}

enum gm_status gm_broker_job_settle(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (job->state == GM_JOB_RUNNING && !job->broken)
        GM_TRY(gm_broker_segments_settle(broker, job));
    job->touched = false;
    job->settled = true;
    if (job->state != GM_JOB_RUNNING)
        return GM_OK;
    if (job->recheck.closing)
        return gm_broker_job_awaits_work(broker, job)
                   ? GM_OK
                   : gm_broker_job_end(broker, job, GM_JOB_CANCELLED, "");
    if (job->broken)
        return GM_OK;
    if (has_all_steps(job))
        GM_TRY(gm_broker_withheld_steps_doubt(broker, job));
    GM_TRY(gm_broker_recheck_settle(broker, job));
    if (recheck_is_out_of_budget(broker, job)) {
        if (!early_stop_is_undecided(job)) {
            GM_TRY(gm_broker_withheld_steps_doubt(broker, job));
            return job_finish(broker, job);
        }
        /* The job becomes an ordinary running job again, and waits for credits. */
        job->recheck.outcome = 0;
        job->dirty = true;
    }
    if (gm_broker_job_wanted_step(job) != job->step)
        return gm_broker_checkpoints_trim(broker, job);
    /* Results that are unconfirmed or still uploading may yet send the job back, so it ends as
       diverged or done only after them. */
    const struct gm_broker_task *diverged = gm_broker_job_diverged(job);
    if (diverged != NULL && !replays_pending(job) && !gm_broker_job_awaits_runs(job) &&
        gm_broker_job_behind(job) == NULL) {
        char text[GM_WIRE_TEXT_MAX];
        snprintf(text, sizeof text, "diverged at step %u: %s %u gives NaN or infinity", job->step,
                 gm_task_kind_name(diverged->id.kind), diverged->id.index);
        return gm_broker_job_end(broker, job, GM_JOB_DIVERGED, text);
    }
    if (has_all_steps(job))
        return job_finish(broker, job);
    return gm_broker_checkpoints_trim(broker, job);
}

enum gm_status gm_broker_budgets_tick(struct gm_broker *broker)
{
    const uint64_t now = broker->event->now.unix_ms;
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        char why[GM_WIRE_TEXT_MAX];
        uint64_t *since = &job->budget.stopped_unix_ms;
        const bool stops = gm_broker_budget_stops(broker, job, why);
        /* A job that has already ended for its buyer is checked in every tick, so that it stops as
           soon as it can. */
        job->touched |= job->recheck.outcome != 0;
        if (stops != (*since != 0)) {
            gm_broker_job_visit(job);
            *since = stops ? now : 0;
            job->dirty = true;
            if (stops)
                GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN, "job %s %.400s",
                                          job->recipe.name, why));
        }
        if (stops && now > *since && now - *since > STOPPED_MAX_MS)
            GM_TRY(gm_broker_job_end(broker, job, GM_JOB_CANCELLED,
                                     "ended: its budget kept it waiting for 30 days"));
    }
    return GM_OK;
}
