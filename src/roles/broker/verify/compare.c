#include "roles/broker/verify/compare.h"

#include <stdio.h>
#include <string.h>

#include "roles/broker/billing/settle.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/verify/result.h"

static bool result_equal(const struct gm_broker_task *task, const struct gm_broker_given *given)
{
    if (task->diverged != given->said.diverged || task->root_count != given->root_count)
        return false;
    if (task->traced && given->said.traced && !gm_hash_equal(&task->trace, &given->said.trace))
        return false;
    return given->root_count == 0 ||
           memcmp(task->roots, given->roots, given->root_count * sizeof *given->roots) == 0;
}

static enum gm_status replica_convict(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_lease *lie)
{
    char why[GM_WIRE_TEXT_MAX];
    snprintf(why, sizeof why, "job %.128s, step %u, %s %u: a replay differed", job->recipe.name,
             lie->task.step, gm_task_kind_name(lie->task.kind), lie->task.index);
    GM_TRY(gm_broker_lease_settle(broker, lie, GM_SETTLE_REJECTED));
    return gm_broker_ban(broker, &lie->key, why);
}

/* The other side of a dispute, now that the house has spoken. */
static enum gm_status dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_lease *other,
                                  const struct gm_broker_lease *house)
{
    bool agree;
    GM_TRY(gm_broker_attestations_agree(gm_broker_text_view(&other->attestation),
                                        gm_broker_text_view(&house->attestation), &agree));
    if (other->verdict != GM_VERDICT_PENDING)
        return GM_OK;
    return agree ? gm_broker_lease_settle(broker, other, GM_SETTLE_UPHELD)
                 : replica_convict(broker, job, other);
}

/* The task's own result, judged by the house's. */
static enum gm_status result_judge(struct gm_broker *broker, struct gm_broker_job *job,
                                   struct gm_broker_task *task, struct gm_broker_lease *lease,
                                   const struct gm_broker_given *given)
{
    bool drawn = task->replay == GM_BROKER_DRAWN;
    job->tally.replays += !gm_broker_is_house(broker, &task->key);
    job->dirty = true;
    if (result_equal(task, given)) {
        job->tally.drawn.replays += drawn;
        /* If the second key differs, another replay has to decide, and the buyer pays for one. */
        if (task->replica == GM_BROKER_REPLICA_RUNNING)
            lease->price = 0;
        lease->state = GM_BROKER_LEASE_DONE;
        GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_SECOND_RUN));
        return gm_broker_confirm(broker, job, task);
    }
    job->tally.found.replays += drawn;
    struct gm_task_id id = task->id;
    /* The replay stands on its own now: it must not fall with the task that it was for. */
    task->replaying = false;
    GM_TRY(gm_broker_convict(broker, job, task, "a replay differed"));
    /* If the task is to be done again, it has been. */
    task = gm_broker_task_find(job, id);
    lease->role = GM_BROKER_RESULT;
    if (task == NULL || task->state != GM_BROKER_READY) {
        lease->state = GM_BROKER_LEASE_DONE;
        return gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID);
    }
    return gm_broker_result_take(task, lease, given);
}

enum gm_status gm_broker_leases_agree(const struct gm_broker_lease *lease,
                                      const struct gm_broker_lease *other, bool *agree)
{
    *agree = false;
    return other == NULL
               ? GM_OK
               : gm_broker_attestations_agree(gm_broker_text_view(&lease->attestation),
                                              gm_broker_text_view(&other->attestation), agree);
}

/* The replay accuses somebody, and no other agrees with it yet: the task is done once more, by the
   house's processor. */
static enum gm_status doubt_begin(struct gm_broker *broker, struct gm_broker_job *job,
                                  struct gm_broker_task *task, struct gm_broker_lease *lease)
{
    task->replaying = false;
    task->doubted = true;
    task->doubt = lease->id;
    gm_broker_mark_set(&task->mark);
    job->touched = true;
    lease->state = GM_BROKER_LEASE_DONE;
    GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID));
    return gm_broker_out_line(
        broker->out, GM_LOG_WARN,
        "job %s: step %u %s %u: a replay differs; a trusted worker repeats the task on its CPU",
        job->recipe.name, task->id.step, gm_task_kind_name(task->id.kind), task->id.index);
}

enum gm_status gm_broker_sick_note(struct gm_broker *broker, const struct gm_broker_job *job,
                                   const struct gm_broker_lease *sick)
{
    char hex[GM_KEY_HEX_SIZE];
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &sick->key);
    if (peer != NULL && !sick->by_processor)
        peer->slots[sick->slot].sick = true;
    return gm_broker_out_line(
        broker->out, GM_LOG_WARN,
        "job %s: step %u %s %u: the replay by trusted worker %s, slot %u, was wrong: its %s",
        job->recipe.name, sick->task.step, gm_task_kind_name(sick->task.kind), sick->task.index,
        gm_key_public_hex(hex, &sick->key), sick->slot,
        sick->by_processor
            ? "CPU is faulty"
            : "device is faulty, and its CPU takes over until the worker is restarted");
}

enum gm_status gm_broker_replay_compare(struct gm_broker *broker, struct gm_broker_job *job,
                                        struct gm_broker_task *task, struct gm_broker_lease *lease,
                                        const struct gm_broker_given *given)
{
    struct gm_broker_lease *other = NULL;
    const struct gm_broker_lease *before =
        task->doubted ? gm_broker_lease_find(broker, &task->doubt) : NULL;
    const bool agrees = result_equal(task, given);
    bool repeated;
    bool seconded;
    if (task->replica == GM_BROKER_REPLICA_DISPUTED)
        other = gm_broker_lease_find(broker, &task->replica_lease);
    GM_TRY(gm_broker_leases_agree(lease, before, &repeated));
    GM_TRY(gm_broker_leases_agree(lease, other, &seconded));
    /* A device that is always wrong in the same way agrees with itself, and with others of its
       kind: it accuses nobody. */
    if (!lease->by_processor && (!agrees || other != NULL))
        return doubt_begin(broker, job, task, lease);
    if (before != NULL && !repeated)
        GM_TRY(gm_broker_sick_note(broker, job, before));
    if (!agrees && !repeated && !seconded)
        return doubt_begin(broker, job, task, lease);
    task->doubted = false;
    /* Settled, so that the other side is not voided with the task. */
    if (task->replica != GM_BROKER_REPLICA_RUNNING)
        task->replica = GM_BROKER_REPLICA_NONE;
    GM_TRY(result_judge(broker, job, task, lease, given));
    return other == NULL ? GM_OK : dispute_end(broker, job, other, lease);
}

enum gm_status gm_broker_replica_compare(struct gm_broker *broker, struct gm_broker_job *job,
                                         struct gm_broker_task *task, struct gm_broker_lease *lease,
                                         const struct gm_broker_given *given)
{
    char first[GM_KEY_HEX_SIZE], second[GM_KEY_HEX_SIZE];
    lease->state = GM_BROKER_LEASE_DONE;
    gm_broker_mark_set(&lease->mark);
    gm_broker_mark_set(&task->mark);
    job->tally.replicas++;
    job->dirty = true;
    if (result_equal(task, given)) {
        task->replica = GM_BROKER_REPLICA_AGREED;
        task->confirmer = lease->key;
        GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_SECOND_RUN));
        return gm_broker_task_settle(broker, job, task);
    }
    lease->verdict = GM_VERDICT_PENDING;
    task->replica = GM_BROKER_REPLICA_DISPUTED;
    task->replay = GM_BROKER_FORCED;
    return gm_broker_out_line(broker->out, GM_LOG_WARN,
                              "job %s: step %u %s %u: two workers differ; a trusted worker decides "
                              "(first key %.16s, second key %.16s)",
                              job->recipe.name, task->id.step, gm_task_kind_name(task->id.kind),
                              task->id.index, gm_key_public_hex(first, &task->key),
                              gm_key_public_hex(second, &lease->key));
}
