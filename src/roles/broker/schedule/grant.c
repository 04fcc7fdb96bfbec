#include "roles/broker/schedule/grant.h"

#include "foundations/base/mem.h"
#include "roles/broker/billing/pay.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/job.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/jobs/takeover.h"
#include "roles/broker/schedule/expiry.h"
#include "roles/broker/schedule/pick.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/verify/straggler.h"

enum { CPU_FLOPS_PER_S = 1000000000 }; /* Deadlines assume that a CPU is at least this fast. */

/* Whether a trusted worker must run the task on its CPU. Its device may be faulty, so the device's
   result alone never convicts anybody, and once it is found faulty the CPU does all its tasks. */
static bool must_run_on_cpu(const struct gm_broker *broker, const struct gm_broker_offer *offer,
                            const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    return (offer->role == GM_BROKER_REPLAY && offer->task->doubted) ||
           (offer->owed != NULL && offer->owed->doubted) ||
           (peer != NULL && peer->slots[request->slot].sick);
}

/* Returns a lease's duration: the download plus eight times the expected compute time, or a fixed
   time if the rate is unknown. */
static uint64_t lease_duration_ms(const struct gm_broker *broker, uint64_t rate, uint64_t flops,
                                  uint64_t input_bytes)
{
    const struct gm_broker_config *config = &broker->config;
    if (rate == 0)
        return config->lease_ms_unknown;
    uint64_t seconds = flops / rate;
    uint64_t most_ms = (uint64_t)7 * 24 * 3600 * 1000;
    uint64_t ms = seconds > most_ms / 8000 ? most_ms : seconds * 8000;
    return gm_u64_max(ms + gm_broker_transfer_ms(broker, input_bytes), config->lease_ms_min);
}

/* Fills in the lease's task hash, input root and duration, and signs it. */
static enum gm_status lease_fill_and_sign(struct gm_broker *broker, const struct gm_broker_job *job,
                                          struct gm_broker_lease *lease)
{
    const struct gm_broker_work work = gm_broker_work_of(job, lease->task);
    const struct gm_program *program = work.program;
    struct gm_task task;
    GM_TRY(gm_broker_lease_task(broker, lease, &task));
    enum gm_status status = gm_task_hash(&task, &lease->task_name);
    if (status == GM_OK)
        status = gm_task_inputs_root(&task, program, &lease->inputs_root);
    uint64_t seed = task.seed;
    enum gm_profile task_profile = task.profile;
    gm_task_fini(&task);
    GM_TRY(status);
    uint64_t rate = lease->by_processor
                        ? CPU_FLOPS_PER_S
                        : gm_broker_rate(broker, &lease->key, lease->slot, task_profile);
    /* This estimates the download. The weights are as large as their gradients. An update reads as
       much state as it writes; it also reads the gradients, for which no time is added. */
    const uint64_t input_bytes = gm_u64_max(job->sizes.upload_bytes[GM_TASK_GRADIENT],
                                            job->sizes.upload_bytes[lease->task.kind]);
    lease->length_ms = lease_duration_ms(broker, rate, work.flops, input_bytes);
    if (gm_graph_frozen_count(&job->recipe, lease->task.kind) > 0 &&
        !gm_broker_has_model(gm_broker_peer_find(broker, &lease->key), job))
        lease->length_ms = gm_u64_max(
            lease->length_ms,
            gm_u64_min(lease->length_ms + gm_broker_transfer_ms(broker, job->sizes.frozen_bytes),
                       broker->config.lease_ms_unknown));
    return gm_broker_sign_lease(broker, &work, lease, seed);
}

/* Records in the task that this lease is computing it. */
static void task_mark_leased(struct gm_broker_task *task, const struct gm_broker_lease *lease)
{
    gm_broker_mark_set(&task->mark);
    switch (lease->role) {
    case GM_BROKER_RESULT:
        task->state = GM_BROKER_LEASED;
        task->lease = lease->id;
        break;
    case GM_BROKER_REPLAY:
        task->replaying = true;
        task->replay_lease = lease->id;
        break;
    case GM_BROKER_REPLICA:
        task->replica = GM_BROKER_REPLICA_RUNNING;
        task->replica_lease = lease->id;
        break;
    case GM_BROKER_PROOF: /* Leases with these roles do not change a task's state. */
    case GM_BROKER_REDO:
    case GM_BROKER_OVERTAKEN:
    case GM_BROKER_SEGMENT:
        break;
    }
}

enum gm_status gm_broker_grant(struct gm_broker *broker, const struct gm_broker_offer *offer,
                               const struct gm_broker_parked *request)
{
    struct gm_broker_lease *lease;
    struct gm_broker_job *job = offer->job;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const bool redo = offer->role == GM_BROKER_REDO;
    const struct gm_task_id id = offer->owed != NULL ? offer->owed->task : offer->task->id;
    const bool backup = redo && offer->owed == NULL;
    const bool by_processor = must_run_on_cpu(broker, offer, request);
    const uint64_t price = gm_broker_price_for(
        broker, job, offer->task, backup ? GM_BROKER_RESULT : offer->role, &request->key);
    /* A slow trusted worker, or a worker whose answer to an audit is late, now loses the task. */
    if (offer->role == GM_BROKER_RESULT && offer->task->state == GM_BROKER_LEASED)
        GM_TRY(gm_broker_trusted_task_requeue(broker, job, offer->task));
    else if (offer->role == GM_BROKER_RESULT && offer->task->state != GM_BROKER_READY)
        GM_TRY(gm_broker_lease_expire(broker, gm_broker_lease_find(broker, &offer->task->lease)));
    GM_TRY(gm_broker_lease_begin(broker, job, request, &lease));
    lease->by_processor = by_processor;
    lease->task = id;
    lease->role = offer->role;
    lease->price = price;
    if (backup)
        GM_TRY(gm_broker_backup_begin(broker, job, offer->task, lease));
    else if (redo)
        GM_TRY(gm_broker_text_set(&lease->inputs, gm_broker_text_view(&offer->owed->inputs)));
    GM_TRY(lease_fill_and_sign(broker, job, lease));
    if (!redo)
        task_mark_leased(gm_broker_task_find(job, id), lease);
    if (peer != NULL)
        gm_broker_cached_model_record(peer, job, id.kind);
    gm_broker_share_charge(broker, job, lease,
                           gm_graph_flops(&job->recipe, &job->programs, lease->task));
    return gm_broker_lease_reply(broker, lease, request->handle);
}
