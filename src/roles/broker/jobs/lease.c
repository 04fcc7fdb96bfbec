#include "roles/broker/jobs/lease.h"

#include <assert.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/billing/terms.h"
#include "roles/broker/devices/disk_turns.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/jobs/unanswered.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"

/* The rest of a lease's id is random. A broker that has lost a lease in a restore may grant a late
   copy of its request, and must not take the first lease's results for those of the second. */
enum { ID_REQUEST_BYTES = GM_ID_BYTES / 2 };

struct gm_broker_id gm_broker_lease_id(const struct gm_key_public *key, uint32_t slot,
                                       const uint8_t request[static GM_ID_BYTES])
{
    uint8_t text[GM_KEY_SIZE + GM_ID_BYTES + 4];
    memcpy(text, key->bytes, GM_KEY_SIZE);
    memcpy(text + GM_KEY_SIZE, request, GM_ID_BYTES);
    gm_store_u32(text + GM_KEY_SIZE + GM_ID_BYTES, slot);
    struct gm_hash hash = gm_blake3_derive("gradmill 2026-11-22 lease id 2", text, sizeof text);
    return gm_broker_id_of(hash.bytes);
}

const struct gm_broker_lease *gm_broker_lease_granted(const struct gm_broker *broker,
                                                      const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    for (size_t i = 0; i < own.count; i++) {
        if (memcmp(own.at[i]->id.bytes, request->lease.bytes, ID_REQUEST_BYTES) == 0)
            return own.at[i];
    }
    return NULL;
}

enum gm_status gm_broker_lease_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                     const struct gm_broker_parked *request,
                                     struct gm_broker_lease **out)
{
    const struct gm_broker_time *now = &broker->event->now;
    struct gm_broker_worker *worker;
    assert(gm_broker_job_admits(broker, job, &request->key));
    GM_TRY(gm_broker_worker_get(broker, &request->key, &worker));
    struct gm_broker_id id = request->lease;
    uint8_t nonce[sizeof(*out)->nonce];
    gm_broker_draw(broker, nonce, sizeof nonce);
    memcpy(id.bytes + ID_REQUEST_BYTES, nonce, GM_ID_BYTES - ID_REQUEST_BYTES);
    GM_TRY(gm_broker_lease_add(broker, &id, &request->key, out));
    struct gm_broker_lease *lease = *out;
    lease->slot = request->slot;
    lease->job = job->id;
    lease->state = GM_BROKER_LEASE_LIVE;
    memcpy(lease->nonce, nonce, sizeof nonce);
    lease->granted_unix_ms = now->unix_ms;
    lease->granted_mono_ms = (int64_t)now->mono_ms;
    lease->granted_here = true;
    lease->heard_mono_ms = now->mono_ms;
    gm_broker_disk_note(broker, job, request);
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer != NULL && peer->slots[request->slot].leased_mono_ms == 0)
        peer->slots[request->slot].leased_mono_ms = now->mono_ms;
    return GM_OK;
}

static enum gm_status task_encode(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                  struct gm_bytes *out)
{
    struct gm_task task;
    struct gm_buf bytes;
    if (lease->segment != NULL)
        return gm_broker_out_copy(broker->out, gm_broker_text_view(&lease->segment->encoding), out);
    GM_TRY(gm_broker_lease_task(broker, lease, &task));
    gm_buf_init(&bytes, GM_TASK_ENCODED_MAX);
    enum gm_status status = gm_task_encode(&task, &bytes);
    gm_task_fini(&task);
    if (status == GM_OK)
        status = gm_broker_out_copy(broker->out, gm_buf_view(&bytes), out);
    gm_buf_fini(&bytes);
    return status;
}

enum gm_status gm_broker_lease_reply(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                     uint64_t handle)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_message reply = {.type = GM_MESSAGE_LEASE};
    reply.lease.segment = lease->segment != NULL;
    if (lease->segment != NULL)
        reply.lease.devices_max = gm_broker_run_devices_max(broker, lease->segment);
    reply.lease.chain_size = lease->chain.size;
    reply.lease.chain_steps = lease->chain.steps;
    reply.lease.by_processor = lease->by_processor;
    reply.lease.hello = !gm_broker_greeted(broker, &lease->key, lease->slot);
    reply.lease.unpaid = job != NULL && lease->price == 0 && gm_broker_price(broker) != 0 &&
                         !gm_broker_is_house(broker, &lease->key);
    if (job != NULL)
        memcpy(reply.lease.owner, job->owner.bytes, GM_KEY_BYTES);
    if (job != NULL && job->loaded && job->recipe.frozen_count > 0 &&
        (lease->segment != NULL || gm_graph_frozen_count(&job->recipe, lease->task.kind) > 0)) {
        memcpy(reply.lease.model, job->recipe.frozen[0].bytes, GM_ROOT_BYTES);
        memcpy(reply.lease.manifest, job->base.manifest.bytes, GM_ROOT_BYTES);
    }
    if (lease->role == GM_BROKER_RESULT && lease->task.kind == GM_TASK_UPDATE &&
        gm_broker_unit(job)->early_weights) {
        /* Gradients are computed from the weights alone. */
        reply.lease.late_first = job->recipe.param_count;
        reply.lease.late_count = job->recipe.state_count - job->recipe.param_count;
    }
    GM_TRY(task_encode(broker, lease, &reply.lease.task));
    struct gm_bytes token = {lease->token.data, lease->token.size_bytes};
    GM_TRY(gm_broker_out_copy(broker->out, token, &reply.lease.token));
    reply.lease.deadline_ms = gm_broker_lease_left_ms(broker, lease, broker->event->now.mono_ms);
    return gm_broker_out_reply(broker->out, handle, &reply);
}

/* Only the house may do this; the key was the house's when it got the lease, and may be no more. */
static bool trusted_work(const struct gm_broker_lease *lease)
{
    return lease->role == GM_BROKER_REPLAY || lease->role == GM_BROKER_REDO ||
           (lease->role == GM_BROKER_RESULT && lease->task.kind != GM_TASK_GRADIENT);
}

/* If its worker may be so much later than was agreed. */
static uint64_t left_with(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                          uint64_t mono_ms, uint64_t late_ms)
{
    if (trusted_work(lease) && !gm_broker_is_house(broker, &lease->key))
        return 0;
    /* Nobody waits for a proof, so its worker need not say that it lives. */
    if (lease->role != GM_BROKER_PROOF &&
        gm_broker_listened_ms(broker, (int64_t)lease->heard_mono_ms, mono_ms) >
            gm_broker_silence_ms(&broker->config) + late_ms)
        return 0;
    int64_t until = lease->granted_mono_ms + (int64_t)(lease->length_ms + late_ms);
    return until > (int64_t)mono_ms ? (uint64_t)(until - (int64_t)mono_ms) : 0;
}

/* The work is done, and a lid may have closed before the answer for it. */
static bool may_be_late(const struct gm_broker_lease *lease)
{
    return lease->role == GM_BROKER_RESULT && gm_broker_answer_due(lease);
}

uint64_t gm_broker_lease_left_ms(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease, uint64_t mono_ms)
{
    uint64_t late_ms = may_be_late(lease) ? broker->config.lease_ms_min : 0;
    /* A segment is worth waiting for as long as it would take to compute again. */
    if (lease->segment != NULL && gm_broker_segment_done(lease->segment) > 0) {
        const uint64_t worked_ms =
            (uint64_t)((int64_t)lease->heard_mono_ms - lease->granted_mono_ms);
        late_ms = worked_ms < broker->config.lease_ms_min ? worked_ms : broker->config.lease_ms_min;
    }
    return left_with(broker, lease, mono_ms, late_ms);
}

bool gm_broker_lease_late(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    return may_be_late(lease) && left_with(broker, lease, broker->event->now.mono_ms, 0) == 0;
}

static void lease_over(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    assert(gm_broker_lease_open(lease));
    lease->state = GM_BROKER_LEASE_OVER;
    lease->over_mono_ms = broker->event->now.mono_ms;
    gm_broker_mark_set(&lease->mark);
}

enum gm_status gm_broker_lease_end(struct gm_broker *broker, struct gm_broker_lease *lease,
                                   const char *why)
{
    struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    assert(gm_broker_lease_open(lease));
    if (worker != NULL) {
        worker->dropped++;
        gm_broker_mark_set(&worker->mark);
    }
    if (lease->segment != NULL)
        return gm_broker_segment_void(broker, job, lease->segment, why);
    lease_over(broker, lease);
    if (gm_broker_lease_apart(lease))
        gm_broker_unanswered_end(broker, lease);
    if (task == NULL || gm_broker_lease_apart(lease))
        return GM_OK;
    job->reissued++;
    job->dirty = true;
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO, "job %s: step %u %s %u is ready again: %s",
                              job->recipe.name, task->id.step, gm_task_kind_name(task->id.kind),
                              task->id.index, why));
    gm_broker_mark_set(&task->mark);
    switch (lease->role) {
    case GM_BROKER_REPLAY:
        task->replaying = false;
        return GM_OK;
    case GM_BROKER_REPLICA:
        task->replica = GM_BROKER_REPLICA_DUE;
        job->news = true;
        return GM_OK;
    case GM_BROKER_RESULT:
    case GM_BROKER_PROOF: /* has no task */
    case GM_BROKER_REDO:
    case GM_BROKER_OVERTAKEN:
    case GM_BROKER_SEGMENT:
        break;
    }
    return gm_broker_job_reset(broker, job, task);
}

enum gm_status gm_broker_lease_withdraw(struct gm_broker *broker, struct gm_broker_lease *lease,
                                        const char *why)
{
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    GM_TRY(gm_broker_lease_end(broker, lease, why));
    if (worker != NULL)
        worker->dropped--;
    return lease->attestation.size_bytes != 0 && lease->verdict == 0
               ? gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID)
               : GM_OK;
}

enum gm_status gm_broker_lease_void(struct gm_broker *broker, const struct gm_broker_id *id)
{
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, id);
    if (lease == NULL || lease->state == GM_BROKER_LEASE_OVER)
        return GM_OK;
    if (gm_broker_lease_open(lease)) {
        struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (job != NULL && !gm_broker_job_over(job)) {
            job->reissued++;
            job->dirty = true;
        }
        lease_over(broker, lease);
    }
    /* Without an attestation there is nothing to judge. */
    if (lease->attestation.size_bytes == 0 ||
        (lease->verdict != 0 && lease->verdict != GM_VERDICT_PENDING))
        return GM_OK;
    return gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID);
}

enum gm_status gm_broker_none_send(struct gm_broker *broker, uint64_t handle, uint64_t retry_ms,
                                   const char *reason, uint32_t partition, bool hello)
{
    struct gm_message reply = {.type = GM_MESSAGE_LEASE_NONE};
    reply.lease_none.retry_ms = retry_ms;
    reply.lease_none.partition = partition;
    reply.lease_none.hello = hello;
    struct gm_bytes text = {(const uint8_t *)reason, strlen(reason)};
    GM_TRY(gm_broker_out_copy(broker->out, text, &reply.lease_none.reason));
    return gm_broker_out_reply(broker->out, handle, &reply);
}

enum gm_status gm_broker_none_reply(struct gm_broker *broker, uint64_t handle, uint64_t retry_ms,
                                    const char *reason)
{
    return gm_broker_none_send(broker, handle, retry_ms, reason, 0, false);
}

/* A request that was answered before: with the same lease, if that can still be worked on. */
enum gm_status gm_broker_repeated_reply(struct gm_broker *broker,
                                        const struct gm_broker_lease *lease)
{
    uint64_t handle = broker->event->handle;
    if (gm_broker_lease_open(lease) &&
        gm_broker_lease_left_ms(broker, lease, broker->event->now.mono_ms) > 0)
        return gm_broker_lease_reply(broker, lease, handle);
    return gm_broker_none_reply(broker, handle, 0,
                                "the lease of this request has ended: ask for a new one");
}

enum gm_status gm_broker_result_take(struct gm_broker_task *task,
                                     const struct gm_broker_lease *lease,
                                     const struct gm_broker_given *given)
{
    struct gm_hash *copy = gm_mem_new(given->root_count, sizeof *copy);
    if (copy == NULL)
        return GM_NO_MEMORY;
    if (given->root_count != 0)
        memcpy(copy, given->roots, given->root_count * sizeof *copy);
    gm_mem_free(task->roots);
    task->roots = copy;
    task->root_count = given->root_count;
    task->state = GM_BROKER_COMMITTED;
    task->replica = GM_BROKER_REPLICA_NONE;
    task->lease = lease->id;
    task->key = lease->key;
    task->confirmer = (struct gm_key_public){{0}};
    task->diverged = given->said.diverged;
    task->traced = given->said.traced;
    task->trace = given->said.trace;
    gm_broker_mark_set(&task->mark);
    return GM_OK;
}
