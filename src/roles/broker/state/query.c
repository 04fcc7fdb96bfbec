#include "roles/broker/state/query.h"
#include "roles/broker/state/trust.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/table.h"
#include "training/job/cost.h"

uint64_t gm_broker_task_flops(const struct gm_broker_job *job, struct gm_task_id id)
{
    return gm_cost_task_flops(&job->recipe, &job->programs, id, false);
}

uint64_t gm_broker_lease_flops(const struct gm_broker_job *job, const struct gm_broker_lease *lease)
{
    return lease->segment != NULL ? gm_broker_segment_flops(job, lease->segment)
                                  : gm_broker_task_flops(job, lease->task);
}

bool gm_broker_task_unconfirmed(const struct gm_broker_task *task)
{
    return task->state >= GM_BROKER_COMMITTED &&
           (task->replay == GM_BROKER_FORCED || task->replay == GM_BROKER_DRAWN ||
            task->replica == GM_BROKER_REPLICA_DUE || gm_broker_replica_open(task));
}

bool gm_broker_replica_open(const struct gm_broker_task *task)
{
    return task->replica == GM_BROKER_REPLICA_RUNNING ||
           task->replica == GM_BROKER_REPLICA_DISPUTED;
}

const struct gm_broker_task *gm_broker_job_behind(const struct gm_broker_job *job)
{
    if (job->step == 0)
        return NULL;
    const struct gm_broker_task *update =
        gm_broker_task_find(job, (struct gm_task_id){GM_TASK_UPDATE, job->step - 1, 0, 0});
    return update != NULL && update->state != GM_BROKER_ACCEPTED ? update : NULL;
}

bool gm_broker_task_awaited(const struct gm_broker_job *job, const struct gm_broker_task *task)
{
    return task->id.step + 1 == job->step && task->id.kind != GM_TASK_EVALUATE &&
           task->state == GM_BROKER_ACCEPTED && gm_broker_job_behind(job) != NULL;
}

bool gm_broker_job_doubtful(const struct gm_broker_job *job)
{
    return job->doubtful_steps > 0;
}

bool gm_broker_job_idle(const struct gm_broker_job *job)
{
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if ((task->state != GM_BROKER_READY && task->state != GM_BROKER_ACCEPTED) ||
            gm_broker_task_unconfirmed(task))
            return false;
    }
    for (size_t i = 0; i < job->segments.count; i++) {
        if (!gm_broker_run_survives_rewind(job, job->segments.at[i]))
            return false;
    }
    return true;
}

uint32_t gm_broker_loss_curve_blocks(const struct gm_broker_job *job)
{
    const size_t block_bytes = (size_t)GM_BROKER_LOSS_CURVE_BLOCK * GM_POINT_BYTES;
    return (uint32_t)((job->losses.curve.size_bytes + block_bytes - 1) / block_bytes);
}

bool gm_broker_lease_open(const struct gm_broker_lease *lease)
{
    return lease->state == GM_BROKER_LEASE_LIVE || lease->state == GM_BROKER_LEASE_COMMITTED;
}

bool gm_broker_lease_apart(const struct gm_broker_lease *lease)
{
    return lease->role == GM_BROKER_REDO || lease->role == GM_BROKER_OVERTAKEN;
}

bool gm_broker_audit_open(const struct gm_broker_lease *lease)
{
    return lease->audit == GM_BROKER_AUDIT_ASKED || lease->audit == GM_BROKER_AUDIT_ANSWERED;
}

bool gm_broker_unanswered(const struct gm_broker_lease *lease)
{
    return lease->inputs.size_bytes != 0 && lease->role == GM_BROKER_RESULT;
}

bool gm_broker_key_has_unanswered_audit(const struct gm_broker *broker,
                                        const struct gm_key_public *key)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    for (size_t i = 0; i < own.count; i++) {
        if (gm_broker_unanswered(own.at[i]))
            return true;
    }
    return false;
}

bool gm_broker_key_is_new(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key, uint64_t flops)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    uint64_t verified = worker == NULL ? 0 : worker->verified_flops;
    return verified / flops < broker->config.replay_first &&
           !gm_broker_is_vouched(broker, job, key);
}

bool gm_broker_is_recent(const struct gm_broker *broker, uint64_t heard_mono_ms, uint64_t mono_ms)
{
    return gm_broker_listened_ms(broker, (int64_t)heard_mono_ms, mono_ms) <=
           gm_broker_silence_ms(&broker->config);
}

bool gm_broker_slot_is_at_work(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t number, uint64_t mono_ms)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &peer->key);
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (lease->slot == number && lease->role != GM_BROKER_PROOF &&
            gm_broker_lease_open(lease) &&
            gm_broker_is_recent(broker, lease->heard_mono_ms, mono_ms))
            return true;
    }
    for (size_t i = 0; i < broker->parked_count; i++) {
        if (broker->parked[i].slot == number &&
            gm_key_public_equal(&broker->parked[i].key, &peer->key))
            return true;
    }
    return false;
}

/* A device that has waited long for its lease sends nothing until its first heartbeat, and one that
   got no lease sends nothing until its next request. So waiting counts as being heard. */
bool gm_broker_slot_heard(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                          uint32_t number, uint64_t mono_ms)
{
    const struct gm_broker_slot *slot = &peer->slots[number];
    const uint64_t last_ms = gm_u64_max(slot->heard_mono_ms, slot->parked_mono_ms);
    return slot->there && (gm_broker_is_recent(broker, last_ms, mono_ms) ||
                           gm_broker_slot_is_at_work(broker, peer, number, mono_ms));
}

void gm_broker_draw(struct gm_broker *broker, uint8_t *out, size_t size_bytes)
{
    assert(size_bytes <= GM_HASH_SIZE);
    uint8_t text[GM_BROKER_RANDOM_BYTES + 8];
    memcpy(text, broker->event->random, GM_BROKER_RANDOM_BYTES);
    gm_store_u64(text + GM_BROKER_RANDOM_BYTES, broker->drawn++);
    struct gm_hash hash = gm_blake3_derive("gradmill 2026-11-22 broker draw 1", text, sizeof text);
    memcpy(out, hash.bytes, size_bytes);
}

bool gm_broker_passes(enum gm_status status)
{
    return status == GM_IO || status == GM_NO_SPACE || status == GM_NO_MEMORY;
}

bool gm_broker_job_visible(const struct gm_broker *broker, const struct gm_broker_job *job,
                           const struct gm_key_public *key)
{
    return gm_key_public_equal(&job->owner, key) || gm_broker_is_house(broker, key) ||
           gm_key_public_equal(&broker->config.key->public_key, key);
}

bool gm_broker_answer_due(const struct gm_broker_lease *lease)
{
    return lease->state == GM_BROKER_LEASE_COMMITTED && lease->audit == GM_BROKER_AUDIT_ASKED;
}

bool gm_broker_challenge_is_open(const struct gm_broker_lease *lease)
{
    return lease->state == GM_BROKER_LEASE_COMMITTED && lease->audit != GM_BROKER_AUDIT_NONE;
}
