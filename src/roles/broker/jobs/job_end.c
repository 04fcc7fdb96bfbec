#include "roles/broker/jobs/job_end.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/text.h"
#include "roles/broker/billing/budget.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/records/record.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

const struct gm_broker_task *gm_broker_job_diverged(const struct gm_broker_job *job)
{
    for (size_t i = 0; (i = gm_broker_sites_skip(job, i)) < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->diverged && task->state == GM_BROKER_ACCEPTED && task->id.step == job->step &&
            task->id.kind != GM_TASK_EVALUATE)
            return task;
    }
    return NULL;
}

/* A replay or a replica has differed from the result, and nobody has decided yet. */
static bool is_contradicted(const struct gm_broker_task *task)
{
    return task->doubted || task->replica == GM_BROKER_REPLICA_DISPUTED;
}

/* It is uploaded and has passed one check, and waits only for the other. An audit says nothing
   about a claim of divergence. */
static bool is_payable(const struct gm_broker_task *task, const struct gm_broker_lease *lease)
{
    return task->state == GM_BROKER_UPLOADED &&
           (task->replay == GM_BROKER_CONFIRMED ||
            (lease->audit == GM_BROKER_AUDIT_RIGHT && !task->diverged));
}

/* When a key is found wrong, its results that are still tasks are replayed instead of being put in
   doubt. That replay will not come now. */
static enum gm_status result_credit(const struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_broker_task *task)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &task->key);
    if (worker != NULL && worker->faults > 0 && task->replay != GM_BROKER_CONFIRMED &&
        gm_broker_task_unconfirmed(task))
        GM_TRY(gm_broker_provenance_doubt(job, task->id.step, false));
    return gm_broker_provenance_credit(broker, job, task);
}

/* Nobody can say yet which of the two is right. So it is paid like the result that it contradicts,
   into an escrow that stays closed until a trusted worker has recomputed the task. */
static enum gm_status replica_close(struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_broker_task *task)
{
    struct gm_broker_lease *replica = gm_broker_lease_find(broker, &task->replica_lease);
    if (replica == NULL || replica->verdict != GM_VERDICT_PENDING || broker->restored.pending)
        return GM_OK;
    GM_TRY(gm_broker_unanswered_begin(broker, job, replica));
    return gm_broker_lease_settle(broker, replica, GM_SETTLE_SECOND_RUN);
}

/* Dropping a task neither takes the pay for checked work away nor closes a dispute: a trusted
   worker still recomputes a contradicted result, as it does after an unanswered challenge. */
static enum gm_status result_close(struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_task *task)
{
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, &task->lease);
    if (task->state == GM_BROKER_ACCEPTED && task->id.step < gm_broker_job_oldest(job) &&
        task->id.kind != GM_TASK_EVALUATE)
        GM_TRY(result_credit(broker, job, task));
    if (!job->loaded || task->state < GM_BROKER_COMMITTED || gm_broker_is_house(broker, &task->key))
        return GM_OK;
    if (task->replica == GM_BROKER_REPLICA_DISPUTED)
        GM_TRY(replica_close(broker, job, task));
    if (is_contradicted(task)) {
        job->dropped_contradicted = true;
        if (gm_broker_job_shown_state(job) == GM_JOB_CANCELLED)
            GM_TRY(gm_broker_job_record(broker, job));
        return gm_broker_unanswered_begin(broker, job, lease);
    }
    /* During a restore the ledger is newer than the job, and may have paid already. */
    return is_payable(task, lease) && !broker->restored.pending
               ? gm_broker_lease_settle(broker, lease, GM_SETTLE_UNUSED)
               : GM_OK;
}

enum gm_status gm_broker_tasks_close(struct gm_broker *broker, struct gm_broker_job *job,
                                     uint32_t step)
{
    const size_t first = gm_broker_task_place(job, (struct gm_task_id){GM_TASK_INIT, step, 0, 0});
    GM_TRY(gm_broker_segments_close(broker, job, step));
    for (size_t i = first; i < job->task_count; i++)
        GM_TRY(result_close(broker, job, job->tasks[i]));
    while (job->task_count > first)
        GM_TRY(gm_broker_task_void(broker, job, job->tasks[job->task_count - 1]));
    return GM_OK;
}

/* An update completes a step. Any other task is awaited only for the pay of a stranger, who works
   on it or has delivered and waits for the audit. */
static bool is_awaited(const struct gm_broker *broker, const struct gm_broker_task *task)
{
    const struct gm_broker_lease *lease =
        task->state == GM_BROKER_READY ? NULL : gm_broker_lease_find(broker, &task->lease);
    if (lease == NULL)
        return false;
    if (task->id.kind == GM_TASK_UPDATE)
        return gm_broker_lease_open(lease);
    return lease->price != 0 && !gm_broker_is_house(broker, &lease->key) &&
           (gm_broker_lease_open(lease) || gm_broker_audit_open(lease) ||
            task->replica == GM_BROKER_REPLICA_RUNNING);
}

bool gm_broker_job_awaits_tasks(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    for (size_t i = 0; !job->broken && i < job->task_count; i++) {
        if (is_awaited(broker, job->tasks[i]))
            return true;
    }
    return false;
}

bool gm_broker_job_awaits_work(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    for (size_t i = 0; !job->broken && i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        if (segment->plan.purpose != GM_SEGMENT_DISPUTE &&
            (gm_broker_lease_open(segment->lease) || segment->query_count > 0))
            return true;
    }
    return gm_broker_job_awaits_tasks(broker, job);
}

void gm_broker_job_closing_begin(struct gm_broker_job *job)
{
    if (job->recheck.outcome == 0) {
        job->recheck.outcome = GM_JOB_CANCELLED;
        snprintf(job->text, sizeof job->text, "cancelled");
    }
    job->recheck.closing = GM_BROKER_CLOSING_FOR_PAY;
    job->dirty = true;
}

enum gm_status gm_broker_job_cancel(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (job->recheck.closing)
        return GM_OK;
    if (!gm_broker_job_awaits_work(broker, job))
        return gm_broker_job_end(broker, job, GM_JOB_CANCELLED, "cancelled");
    gm_broker_job_closing_begin(job);
    return gm_broker_budget_close(broker, job);
}

/* Until its last dispute has ended, the job keeps the disputed pay and stays among those that run.
 */
static enum gm_status job_leave(struct gm_broker *broker, struct gm_broker_job *job)
{
    if (job->segments.count > 0)
        return gm_broker_budget_close(broker, job);
    job->state = gm_broker_job_shown_state(job);
    job->recheck.outcome = job->recheck.closing = 0;
    job->dirty = true;
    GM_TRY(gm_broker_budget_end(broker, job));
    job->ended_mono_ms = broker->event->now.mono_ms;
    broker->out->sweep = true;
    return gm_broker_checkpoints_trim(broker, job);
}

enum gm_status gm_broker_job_end(struct gm_broker *broker, struct gm_broker_job *job,
                                 enum gm_job_state state, const char *text)
{
    if (job->recheck.closing == GM_BROKER_CLOSING_FOR_DISPUTES) {
        GM_TRY(gm_broker_segments_close(broker, job, 0));
        return job_leave(broker, job);
    }
    const bool waited = job->recheck.closing == GM_BROKER_CLOSING_FOR_PAY;
    const bool behind = gm_broker_job_behind(job) != NULL;
    const uint32_t progress = gm_broker_job_progress(job);
    if (job->recheck.outcome == 0)
        snprintf(job->text, sizeof job->text, "%s", text);
    if (job->recheck.outcome == 0 || job->ended_unix_ms == 0)
        job->ended_unix_ms = broker->event->now.unix_ms;
    job->recheck.outcome = job->recheck.outcome == 0 ? state : job->recheck.outcome;
    job->recheck.closing = GM_BROKER_CLOSING_FOR_DISPUTES;
    job->recheck.choice = job->recheck.choice == GM_RECHECK_KEEP ? GM_RECHECK_KEEP : 0;
    job->budget.stopped_unix_ms = 0;
    job->fetched = false; /* a recheck may have replaced the weights */
    job->dirty = true;
    GM_TRY(gm_broker_tasks_close(broker, job, 0));
    const bool loses = behind || gm_broker_job_progress(job) < progress;
    if (loses)
        gm_broker_setback_note(job, "it ended before those weights were uploaded");
    /* The text is stored, unlike the note. */
    if ((loses || (waited && gm_broker_job_progress(job) < job->setback.step)) &&
        job->setback.step != 0 && strstr(job->text, job->setback.why) == NULL)
        gm_text_append(job->text, sizeof job->text, "; %s", job->setback.why);
    if (behind) /* what is kept is whole */
        GM_TRY(gm_broker_job_step_back(broker, job));
    if (gm_broker_job_repeats(job))
        gm_broker_job_step_set(job, gm_broker_job_head(job));
    GM_TRY(job_leave(broker, job));
    char kept[GM_TEXT_SIZE_CHARS];
    const uint64_t kept_ms = broker->config.job_kept_ms;
    return gm_broker_out_line(broker->out, GM_LOG_INFO, "job %s: %s; its weights are kept for %s%s",
                              job->recipe.name, job->text, kept_ms == 0 ? "" : "at least ",
                              kept_ms == 0 ? "good"
                                           : gm_text_from_seconds(kept, (double)kept_ms / 1000));
}
