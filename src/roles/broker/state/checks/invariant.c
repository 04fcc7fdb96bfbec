#include "roles/broker/state/checks/invariant.h"

#include "roles/broker/state/escrow.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

enum gm_status gm_broker_hold(struct gm_broker_out *out, const struct gm_entry_key *key,
                              const char *broken)
{
    static const char *const kinds[] = {
        [GM_ENTRY_JOB] = "job",         [GM_ENTRY_STATE] = "state",
        [GM_ENTRY_TASK] = "task",       [GM_ENTRY_PROVENANCE] = "provenance",
        [GM_ENTRY_LEASE] = "lease",     [GM_ENTRY_KEY] = "worker",
        [GM_ENTRY_STAGE] = "blob",      [GM_ENTRY_PAST] = "past result",
        [GM_ENTRY_ACCOUNT] = "account", [GM_ENTRY_LOT] = "held pay",
        [GM_ENTRY_ORDER] = "order",     [GM_ENTRY_BOOK] = "book",
        [GM_ENTRY_CURVE] = "losses",    [GM_ENTRY_DEBT] = "debt",
        [GM_ENTRY_FEED] = "feed",
    };
    char name[2 * GM_ENTRY_KEY_MAX + 1];
    if (broken == NULL)
        return GM_OK;
    gm_hex_encode(name, key->bytes, key->size_bytes);
    return gm_error_set(&out->err, GM_INTERNAL, "%s (%s %s)", broken, kinds[key->kind], name);
}

/* ---- tasks ---- */

static bool lease_is_open(const struct gm_broker *broker, const struct gm_broker_id *id)
{
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, id);
    return lease != NULL && gm_broker_lease_open(lease);
}

static bool is_leased_out(const struct gm_broker_task *task)
{
    return task->state == GM_BROKER_LEASED || task->state == GM_BROKER_COMMITTED;
}

const char *gm_broker_parting_broken(const struct gm_broker *broker,
                                     const struct gm_broker_task *task)
{
    if ((is_leased_out(task) && lease_is_open(broker, &task->lease)) ||
        (task->replaying && lease_is_open(broker, &task->replay_lease)) ||
        (task->replica == GM_BROKER_REPLICA_RUNNING && lease_is_open(broker, &task->replica_lease)))
        return "a task is removed under an open lease";
    return NULL;
}

/* Returns whether the task still holds a banned worker's unconfirmed result. A ban must undo every
   result that no replay confirmed, or else mark its step as doubtful. */
static bool is_unconfirmed_and_banned(const struct gm_broker_job *job,
                                      const struct gm_broker_task *task,
                                      const struct gm_broker_worker *worker)
{
    if (worker->banned && gm_broker_task_awaited(job, task) &&
        gm_broker_provenance_is(job, GM_BROKER_STEPS_DOUBTFUL, task->id.step))
        return false;
    return worker->banned && task->state >= GM_BROKER_COMMITTED &&
           task->replay != GM_BROKER_CONFIRMED && gm_key_public_equal(&task->key, &worker->key);
}

/* Checks the invariants of a task whose result a worker has signed. */
static const char *result_violation(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_broker_task *task,
                                    const struct gm_broker_lease *lease)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &task->key);
    if (worker == NULL)
        return "a result of nobody";
    if (lease == NULL)
        return "a result whose lease is forgotten";
    if (is_unconfirmed_and_banned(job, task, worker))
        return "an unseen result of a banned key";
    if (task->replay != GM_BROKER_UNSEEN &&
        !gm_profile_is_exact(gm_graph_profile(&job->recipe, task->id.kind)))
        return "a fast result waits for a replay";
    if (task->state == GM_BROKER_UPLOADED && task->replay != GM_BROKER_FORCED &&
        !gm_broker_audit_open(lease))
        return "a result waits for nothing";
    if (task->state == GM_BROKER_ACCEPTED && lease->audit != GM_BROKER_AUDIT_NONE &&
        lease->audit != GM_BROKER_AUDIT_RIGHT && task->replay != GM_BROKER_CONFIRMED &&
        !worker->banned &&
        /* A disputed result was confirmed by a replay earlier. */
        task->replica != GM_BROKER_REPLICA_DISPUTED)
        return "a result was taken whose audit was not right";
    return NULL;
}

const char *gm_broker_task_broken(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_task *task)
{
    if (is_leased_out(task) && !lease_is_open(broker, &task->lease))
        return "a task waits for a lease that is over";
    if (task->replaying && !lease_is_open(broker, &task->replay_lease))
        return "a task waits for a replay that is over";
    if (task->replica == GM_BROKER_REPLICA_RUNNING && !lease_is_open(broker, &task->replica_lease))
        return "a task waits for a replica that is over";
    if (task->state < GM_BROKER_COMMITTED || !job->loaded)
        return NULL;
    return result_violation(broker, job, task, gm_broker_lease_find(broker, &task->lease));
}

/* ---- leases ---- */

static bool task_refers_to_lease(const struct gm_broker_lease *lease,
                                 const struct gm_broker_task *task)
{
    switch (lease->role) {
    case GM_BROKER_REPLAY:
        return task->replaying && gm_broker_id_equal(&task->replay_lease, &lease->id);
    case GM_BROKER_REPLICA:
        return task->replica == GM_BROKER_REPLICA_RUNNING &&
               gm_broker_id_equal(&task->replica_lease, &lease->id);
    case GM_BROKER_RESULT:
    case GM_BROKER_PROOF: /* This role and the following ones are not tied to a task. */
    case GM_BROKER_REDO:
    case GM_BROKER_OVERTAKEN:
    case GM_BROKER_SEGMENT:
        break;
    }
    return gm_broker_id_equal(&task->lease, &lease->id) &&
           task->state ==
               (lease->state == GM_BROKER_LEASE_LIVE ? GM_BROKER_LEASED : GM_BROKER_COMMITTED);
}

/* Returns whether the task's result is visible to the buyer. While a worker is computing a task,
   only trusted workers may be able to learn its result. */
static bool is_result_published(const struct gm_broker_job *job, const struct gm_broker_task *task)
{
    for (size_t i = 0; i < job->past_count; i++) {
        if (gm_task_id_equal(job->past[i]->id, task->id))
            return true;
    }
    return false;
}

static const char *open_lease_violation(const struct gm_broker_lease *lease,
                                        const struct gm_broker_job *job,
                                        const struct gm_broker_task *task)
{
    if (job == NULL || job->state != GM_JOB_RUNNING)
        return "an open lease of a job that is over";
    if (task == NULL)
        return "an open lease without its task";
    if (!task_refers_to_lease(lease, task))
        return "an open lease that its task does not know";
    if (lease->role == GM_BROKER_RESULT)
        return NULL;
    if (gm_key_public_equal(&task->key, &lease->key))
        return "a key checks its own work";
    if (job->loaded && !gm_profile_is_exact(gm_graph_profile(&job->recipe, task->id.kind)))
        return "a replay of other bits";
    if (lease->role == GM_BROKER_REPLICA && is_result_published(job, task))
        return "a result is shown while others work on it";
    return NULL;
}

/* Checks the invariants of a lease's audit. `task` is NULL for a proof of capacity. */
static const char *audit_violation(const struct gm_broker_lease *lease,
                                   const struct gm_broker_task *task)
{
    const bool proof = lease->role == GM_BROKER_PROOF;
    if (lease->audit == GM_BROKER_AUDIT_NONE)
        return NULL;
    if (lease->role != GM_BROKER_RESULT && !proof)
        return "a replay is audited";
    if (lease->audit != GM_BROKER_AUDIT_FAILED && lease->challenge.size_bytes == 0)
        return "an audit without a challenge";
    if (lease->audit != GM_BROKER_AUDIT_ANSWERED)
        return NULL;
    if (lease->answer.size_bytes == 0)
        return "a check without an answer";
    if (lease->verdict != GM_VERDICT_PENDING)
        return NULL; /* The lease's task is no longer needed. */
    if (lease->state != GM_BROKER_LEASE_DONE)
        return "a check before the upload";
    if (!proof && (task == NULL || task->state != GM_BROKER_UPLOADED))
        return "a check of no result";
    return NULL;
}

/* Checks the leases that keep their own inputs, so that a trusted worker can recompute the task
   whatever has become of the job. */
static const char *redo_violation(const struct gm_broker *broker,
                                  const struct gm_broker_lease *lease,
                                  const struct gm_broker_job *job)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    const bool open = gm_broker_lease_open(lease);
    const bool redo = gm_broker_lease_apart(lease);
    if (lease->inputs.size_bytes == 0)
        return redo && open ? "a comparison without inputs" : NULL;
    if (job == NULL)
        return "a comparison about a job that is forgotten";
    if (redo != open)
        return redo ? "a comparison that is over keeps its inputs"
                    : "an answer is owed that may still come";
    return worker == NULL || worker->banned ? "a banned key owes an answer" : NULL;
}

static const char *segment_violation(const struct gm_broker *broker,
                                     const struct gm_broker_lease *lease,
                                     const struct gm_broker_job *job)
{
    const struct gm_broker_segment *segment = lease->segment;
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    const bool paid_early =
        segment != NULL && segment->adopted && lease->verdict == GM_VERDICT_ACCEPTED;
    if ((segment != NULL) !=
        (gm_broker_lease_open(lease) || lease->verdict == GM_VERDICT_PENDING || paid_early))
        return "a segment and its lease do not end together";
    if (segment == NULL)
        return NULL;
    if (job == NULL || job->state != GM_JOB_RUNNING)
        return "a segment of a job that is over";
    if (worker == NULL || worker->banned)
        return "a segment of a banned key";
    if (segment->plan.purpose != GM_SEGMENT_TRAIN || segment->adopted)
        return NULL;
    const struct gm_broker_task *task = gm_broker_task_find(job, lease->task);
    if (!gm_broker_unit(job)->chained)
        return task == NULL || task->state != GM_BROKER_READY ? "a segment runs for no task" : NULL;
    return job->loaded && segment->plan.first != job->step &&
                   gm_broker_segment_find(broker, &segment->follows) == NULL
               ? "a segment begins from no state"
               : NULL;
}

const char *gm_broker_lease_broken(const struct gm_broker *broker,
                                   const struct gm_broker_lease *lease)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    const char *broken = redo_violation(broker, lease, job);
    if (lease->role == GM_BROKER_SEGMENT)
        return segment_violation(broker, lease, job);
    if (lease->role == GM_BROKER_PROOF)
        return job != NULL ? "a proof about a job" : audit_violation(lease, NULL);
    if (broken != NULL || gm_broker_lease_apart(lease))
        return broken;
    if (gm_broker_lease_open(lease))
        broken = open_lease_violation(lease, job, task);
    if (broken == NULL)
        broken = audit_violation(lease, task);
    /* The task is checked too, since it may be waiting for this lease, which may have ended. */
    return broken != NULL || task == NULL ? broken : gm_broker_task_broken(broker, job, task);
}

/* ---- jobs ---- */

const char *gm_broker_provenance_broken(const struct gm_broker *broker,
                                        const struct gm_broker_provenance *block)
{
    for (size_t i = 0; i < block->author_count; i++) {
        const struct gm_broker_author *author = &block->authors[i];
        const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &author->key);
        if (author->unverified != 0 && worker != NULL && worker->banned)
            return "a banned key is trusted";
    }
    return (block->stale & ~block->doubtful) != 0 ? "a stale step is not in doubt" : NULL;
}

/* Returns whether the job still has a state from which any step can be recomputed after a ban: the
   initial state, or the one with which it moved here from another broker. A finished job may have
   deleted it. */
static bool has_starting_state(const struct gm_broker_job *job)
{
    if (job->kept_count == 0)
        return job->step == 0;
    return job->tasks[0]->id.step >= job->kept[0]->step;
}

const char *gm_broker_job_broken(const struct gm_broker_job *job)
{
    const bool begun = job->kept_count > 0;
    if (job->state != GM_JOB_RUNNING)
        return job->task_count + job->segments.count > 0 ? "a job that is over has tasks" : NULL;
    if (!job->loaded) /* The ready tasks of a job that is not loaded are unknown. */
        return NULL;
    /* A paused job may have no tasks, since it ends or begins its recheck only when it resumes. */
    if (job->task_count == 0)
        return job->broken || job->segments.count > 0 ? NULL
                                                      : "nothing is left to do, but the job runs";
    if (job->tasks[job->task_count - 1]->id.step > job->step)
        return "a task of the future";
    if (!has_starting_state(job))
        return "the first state is not kept";
    if (begun && gm_broker_kept_find(job, job->step) == NULL)
        return "the running state is not kept";
    if (gm_broker_job_behind(job) != NULL && gm_broker_kept_find(job, job->step - 1) == NULL)
        return "there is no way back from a state that is not whole";
    return NULL;
}

/* ---- workers ---- */

/* Checks that a ban has taken full effect. Like the ban itself, this scans all jobs. */
static const char *ban_violation(const struct gm_broker *broker,
                                 const struct gm_broker_worker *worker)
{
    if (gm_broker_escrow_held(&worker->escrow) != 0)
        return "a banned key has pay to come";
    for (size_t i = 0; i < broker->job_count; i++) {
        const struct gm_broker_job *job = broker->jobs[i];
        if (!job->loaded) /* The ban is applied to this job once its missing blobs are back. */
            continue;
        for (size_t j = 0; j < job->task_count; j++) {
            if (is_unconfirmed_and_banned(job, job->tasks[j], worker))
                return "an unseen result of a banned key";
        }
    }
    return NULL;
}

const char *gm_broker_worker_broken(const struct gm_broker *broker,
                                    const struct gm_broker_worker *worker)
{
    return worker->banned ? ban_violation(broker, worker) : NULL;
}

/* ---- the ledger ---- */

const char *gm_broker_account_broken(const struct gm_broker_account *account)
{
    return account->nano < 0 && account->row.account.bytes[0] != GM_ACCOUNT_OUTSIDE
               ? "an account is overdrawn"
               : NULL;
}
