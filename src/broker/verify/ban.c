/* A proven lie: its key is banned, and what came of it is undone. */
#include <stdio.h>

#include "broker/billing/bond.h"
#include "broker/billing/pay.h"
#include "broker/partitions.h"
#include "broker/schedule/job.h"
#include "broker/schedule/lease.h"
#include "broker/state/escrow.h"
#include "broker/state/invariant.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "broker/verify/result.h"
#include "broker/verify/trust.h"
#include "broker/verify/unanswered.h"

/* What was found right of the running step, and late of steps before it, may have been undone: it
   counts no more. */
static void drawn_undo(struct gm_broker_job *job)
{
    const struct gm_broker_kept *kept = gm_broker_kept_find(job, job->step);
    job->tally.drawn = kept == NULL ? (struct gm_broker_drawn){0} : kept->drawn;
    job->dirty = true;
}

/* Everything of the key in this job that no replay confirmed, and what was built on it. */
static enum gm_status job_cleanse(struct gm_broker *broker, struct gm_broker_job *job,
                                  const struct gm_key_public *key)
{
    uint32_t first = UINT32_MAX;
    for (size_t i = job->trusted_count; i-- > 0;) {
        if (!gm_key_public_equal(&job->trusted[i]->key, key))
            continue;
        first = job->trusted[i]->step;
        GM_TRY(gm_broker_trusted_remove(broker, job, i));
    }
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (gm_broker_task_unconfirmed(task) && gm_key_public_equal(&task->key, key) &&
            task->id.step < first)
            first = task->id.step;
    }
    if (first < job->step)
        GM_TRY(gm_broker_job_rewind(broker, job, first));
    if (first != UINT32_MAX)
        drawn_undo(job);
    /* Each reset changes the list, so the search begins anew. */
    for (size_t i = 0; i < job->task_count; i++) {
        struct gm_broker_task *task = job->tasks[i];
        if (task->state < GM_BROKER_COMMITTED || task->replay == GM_BROKER_CONFIRMED ||
            !gm_key_public_equal(&task->key, key))
            continue;
        GM_TRY(gm_broker_job_reset(broker, job, task));
        drawn_undo(job);
        i = (size_t)-1;
    }
    return GM_OK;
}

static enum gm_status jobs_cleanse(struct gm_broker *broker, const struct gm_key_public *key)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        if (broker->jobs[i]->state == GM_JOB_RUNNING && broker->jobs[i]->loaded)
            GM_TRY(job_cleanse(broker, broker->jobs[i], key));
    }
    return GM_OK;
}

static enum gm_status leases_cleanse(struct gm_broker *broker, const struct gm_key_public *key)
{
    GM_TRY(gm_broker_unanswered_drop(broker, NULL, key));
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    for (size_t i = 0; i < own.count; i++) {
        if (gm_broker_lease_open(own.at[i]))
            GM_TRY(gm_broker_lease_end(broker, own.at[i], "its worker is banned"));
    }
    return GM_OK;
}

enum gm_status gm_broker_ban(struct gm_broker *broker, const struct gm_key_public *banned,
                             const char *why)
{
    struct gm_broker_worker *worker;
    struct gm_broker_loss *before;
    struct gm_key_public key = *banned; /* what holds it may go */
    char hex[GM_KEY_HEX_SIZE];
    GM_TRY(gm_broker_worker_get(broker, &key, &worker));
    worker->banned = true;
    gm_broker_mark_set(&worker->mark);
    worker->banned_unix_ms = broker->event->now.unix_ms;
    snprintf(worker->why, sizeof worker->why, "%s", why);
    gm_broker_escrow_void(&worker->escrow);
    GM_TRY(gm_broker_loss_begin(broker, &before));
    GM_TRY(gm_broker_forfeit(broker, worker));
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN, "key %s is banned: %s",
                              gm_key_public_hex(hex, &key), worker->why));
    GM_TRY(jobs_cleanse(broker, &key));
    GM_TRY(gm_broker_loss_end(broker, worker, before));
    if (broker->event->kind != GM_BROKER_LETTER)
        GM_TRY(gm_broker_ban_tell(broker, &key, worker->why));
    return leases_cleanse(broker, &key);
}

enum gm_status gm_broker_bans_enforce(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->worker_count; i++) {
        const struct gm_broker_worker *worker = broker->workers[i];
        if (!worker->banned)
            continue;
        if (gm_broker_worker_broken(broker, worker) != NULL)
            GM_TRY(jobs_cleanse(broker, &worker->key));
        GM_TRY(leases_cleanse(broker, &worker->key));
    }
    return GM_OK;
}

enum gm_status gm_broker_convict(struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_task *task, const char *how)
{
    char why[GM_WIRE_TEXT_MAX];
    struct gm_broker_lease *lie = gm_broker_lease_find(broker, &task->lease);
    if (lie != NULL)
        GM_TRY(gm_broker_lease_judge(broker, lie, GM_VERDICT_REJECTED));
    snprintf(why, sizeof why, "job %.128s, step %u, %s %u: %.300s", job->recipe.name, task->id.step,
             gm_task_kind_name(task->id.kind), task->id.index, how);
    job->rejected++;
    job->tally.wrong++;
    job->dirty = true;
    return gm_broker_ban(broker, &task->key, why);
}
