/* What a ban undoes; gm_broker_ban does it in this order:
   - The key's work in escrow is void.
   - Its unverified results of a running step are computed again. A second key that contradicted one
     is paid.
   - Earlier steps that used such results, or that no other key has confirmed, are marked as
     doubtful, and rechecked (recheck.h).
   - Its pay in escrow goes back to the jobs that paid it, and its stake is frozen for
     their rechecks.
   - The other partitions are told, and its leases end.
   Results that a trusted worker or the buyer's named key has confirmed stay, and so does pay that
   has left escrow. */
#include "roles/broker/jobs/ban.h"

#include <assert.h>
#include <stdio.h>

#include "roles/broker/billing/history.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/billing/stake.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/recheck.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/checks/invariant.h"
#include "roles/broker/state/escrow.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

/* What was found right of the running step, and late of steps before it, may have been undone: it
   counts no more. */
static void drawn_undo(struct gm_broker_job *job)
{
    const struct gm_broker_kept *kept = gm_broker_kept_find(job, job->step);
    job->tally.drawn = kept == NULL ? (struct gm_broker_drawn){0} : kept->drawn;
    job->dirty = true;
}

static bool is_unverified_of(const struct gm_broker_task *task, const struct gm_key_public *key)
{
    return task->state >= GM_BROKER_COMMITTED && task->replay != GM_BROKER_CONFIRMED &&
           gm_key_public_equal(&task->key, key);
}

/* The key of the task's result was banned while a replica is running: that runs on apart from the
   task, like an overtaken lease, so that it can be paid. */
static enum gm_status replica_detach(struct gm_broker *broker, const struct gm_broker_job *job,
                                     struct gm_broker_task *task)
{
    struct gm_broker_lease *replica = gm_broker_lease_find(broker, &task->replica_lease);
    task->replica = GM_BROKER_REPLICA_NONE;
    replica->role = GM_BROKER_OVERTAKEN;
    replica->doubted = true;
    replica->doubt = task->lease;
    gm_broker_mark_set(&replica->mark);
    return gm_broker_task_inputs(job, task->id, &replica->inputs);
}

/* Who has contradicted a liar is paid like one who agrees with an honest worker. */
static enum gm_status replica_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task)
{
    if (task->replica == GM_BROKER_REPLICA_RUNNING)
        return replica_detach(broker, job, task);
    struct gm_broker_lease *replica = task->replica == GM_BROKER_REPLICA_DISPUTED
                                          ? gm_broker_lease_find(broker, &task->replica_lease)
                                          : NULL;
    if (replica == NULL || replica->verdict != GM_VERDICT_PENDING || broker->restored.pending)
        return GM_OK;
    return gm_broker_lease_settle(broker, replica, GM_SETTLE_SECOND_RUN);
}

/* The update that read the result has not come whole, and may have to read it again. */
static enum gm_status operand_keep(struct gm_broker *broker, struct gm_broker_task *task)
{
    if (task->replaying)
        GM_TRY(gm_broker_lease_void(broker, &task->replay_lease));
    if (gm_broker_replica_open(task))
        GM_TRY(gm_broker_lease_void(broker, &task->replica_lease));
    task->replay = GM_BROKER_UNSEEN;
    task->replica = GM_BROKER_REPLICA_NONE;
    task->replaying = task->doubted = false;
    task->confirmer = (struct gm_key_public){{0}};
    gm_broker_mark_set(&task->mark);
    return GM_OK;
}

/* A result of the running step is computed again. An earlier one is in the weights already. */
static enum gm_status result_drop(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task)
{
    GM_TRY(replica_pay(broker, job, task));
    if (task->id.step == job->step || task->id.kind == GM_TASK_EVALUATE) {
        drawn_undo(job);
        return gm_broker_job_reset(broker, job, task);
    }
    job->recheck.liar = task->key;
    job->touched = job->dirty = true;
    GM_TRY(gm_broker_provenance_doubt(job, task->id.step, false));
    return gm_broker_task_awaited(job, task) ? operand_keep(broker, task)
                                             : gm_broker_task_void(broker, job, task);
}

static enum gm_status results_drop(struct gm_broker *broker, const struct gm_key_public *key)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        struct gm_broker_job *job = broker->jobs[i];
        /* A drop changes the list only from its own place on. */
        for (size_t j = job->loaded ? job->task_count : 0; j-- > 0;) {
            if (is_unverified_of(job->tasks[j], key))
                GM_TRY(result_drop(broker, job, job->tasks[j]));
        }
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
        else if (own.at[i]->segment != NULL)
            GM_TRY(gm_broker_segment_void(broker, gm_broker_job_find(broker, &own.at[i]->job),
                                          own.at[i]->segment, "its worker is banned"));
    }
    return GM_OK;
}

enum gm_status gm_broker_ban(struct gm_broker *broker, const struct gm_key_public *banned,
                             const char *why)
{
    struct gm_broker_worker *worker;
    struct gm_key_public key = *banned; /* what holds it may go */
    char hex[GM_KEY_HEX_SIZE];
    GM_TRY(gm_broker_worker_get(broker, &key, &worker));
    worker->banned = true;
    gm_broker_mark_set(&worker->mark);
    worker->banned_unix_ms = broker->event->now.unix_ms;
    snprintf(worker->why, sizeof worker->why, "%s", why);
    gm_broker_escrow_void(&worker->escrow);
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_WARN, "key %s is banned: %s",
                              gm_key_public_hex(hex, &key), worker->why));
    GM_TRY(results_drop(broker, &key));
    GM_TRY(gm_broker_recheck_begin(broker, &key));
    GM_TRY(gm_broker_forfeit(broker, worker));
    gm_broker_stake_freeze(broker, worker);
    if (broker->event->kind != GM_BROKER_MAIL)
        GM_TRY(gm_broker_ban_tell(broker, &key, worker->why));
    return leases_cleanse(broker, &key);
}

/* Results that are still tasks are not in any job's provenance yet, so no recheck finds them. */
static void results_replay(struct gm_broker *broker, const struct gm_broker_worker *worker)
{
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        for (size_t j = 0; j < job->task_count; j++) {
            struct gm_broker_task *task = job->tasks[j];
            if (!is_unverified_of(task, &worker->key) || !task->traced ||
                task->replay != GM_BROKER_UNSEEN)
                continue;
            task->replay = GM_BROKER_DRAWN;
            gm_broker_mark_set(&task->mark);
        }
    }
}

enum gm_status gm_broker_distrust(struct gm_broker *broker, struct gm_broker_worker *worker)
{
    gm_broker_trust_fault(worker);
    results_replay(broker, worker);
    GM_TRY(gm_broker_recheck_begin(broker, &worker->key));
    return gm_broker_forfeit(broker, worker);
}

enum gm_status gm_broker_bans_enforce(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->worker_count; i++) {
        const struct gm_broker_worker *worker = broker->workers[i];
        if (!worker->banned && worker->faults > 0) /* which may be newer than the jobs */
            results_replay(broker, worker);
        if (!worker->banned)
            continue;
        if (gm_broker_worker_broken(broker, worker) != NULL)
            GM_TRY(results_drop(broker, &worker->key));
        GM_TRY(leases_cleanse(broker, &worker->key));
    }
    return gm_broker_recheck_begin(broker, NULL);
}

enum gm_status gm_broker_convict(struct gm_broker *broker, struct gm_broker_job *job,
                                 struct gm_broker_task *task, const char *how)
{
    char why[GM_WIRE_TEXT_MAX];
    struct gm_broker_lease *lie = gm_broker_lease_find(broker, &task->lease);
    assert(lie != NULL);
    GM_TRY(gm_broker_lease_settle(broker, lie, GM_SETTLE_REJECTED));
    snprintf(why, sizeof why, "job %.128s, step %u, %s %u: %.300s", job->recipe.name, task->id.step,
             gm_task_kind_name(task->id.kind), task->id.index, how);
    return gm_broker_ban(broker, &task->key, why);
}
