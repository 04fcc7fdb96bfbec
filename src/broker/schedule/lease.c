#include "broker/schedule/lease.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "broker/billing/pay.h"
#include "broker/billing/settle.h"
#include "broker/billing/terms.h"
#include "broker/schedule/fit.h"
#include "broker/schedule/job.h"
#include "broker/schedule/share.h"
#include "broker/schedule/straggler.h"
#include "broker/schedule/uplink.h"
#include "broker/segment/settle.h"
#include "broker/state/proven.h"
#include "broker/state/query.h"
#include "broker/state/reply.h"
#include "broker/state/table.h"
#include "broker/state/tokens.h"
#include "broker/verify/audit.h"
#include "broker/verify/prove.h"
#include "broker/verify/unanswered.h"
#include "trust/blake3.h"

enum { PROCESSOR_FLOPS_PER_S = 1000000000 }; /* at least, for a deadline */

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

uint64_t *gm_broker_shown(struct gm_broker_worker *worker, uint32_t slot, enum gm_profile profile)
{
    _Static_assert(GM_PROFILE_END == GM_PROFILE_COUNT + 4, "two versions of two tensor profiles");
    if (profile < GM_PROFILE_COUNT)
        return &worker->flops_per_s[slot][profile];
    const uint32_t tensor = profile - GM_PROFILE_COUNT;
    return &worker->tensor_flops_per_s[tensor / 2][slot][tensor % 2];
}

/* A device may have no tensor cores for a profile: whole numbers take so many times as long. */
enum { WHOLE_NUMBERS = 16 };

uint64_t gm_broker_rate_claimed(const struct gm_broker *broker, const struct gm_key_public *key,
                                uint32_t slot, enum gm_profile profile)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    if (peer == NULL)
        return 0;
    const uint64_t claimed = peer->slots[slot].flops_claimed;
    const struct gm_broker_proven *proven =
        profile == GM_PROFILE_EXACT ? gm_broker_proven_find(worker, peer->slots[slot].device)
                                    : NULL;
    if (gm_profile_is_tensor(profile) && peer->slots[slot].native != profile)
        return claimed / WHOLE_NUMBERS;
    return proven != NULL && (claimed == 0 || proven->flops_per_s < claimed) ? proven->flops_per_s
                                                                             : claimed;
}

uint64_t gm_broker_rate(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint32_t slot, enum gm_profile profile)
{
    if (profile == GM_PROFILE_PRIVATE) /* a site takes the time that it always takes */
        return 0;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const uint64_t shown = worker != NULL ? *gm_broker_shown(worker, slot, profile) : 0;
    const uint64_t claimed = gm_broker_rate_claimed(broker, key, slot, profile);
    if (gm_profile_is_tensor(profile) && shown != 0)
        return shown;
    return shown == 0 || (claimed != 0 && claimed < shown) ? claimed : shown;
}

/* The house's device may be wrong: it never accuses anybody alone, and where it was found out the
   processor does all that is left to do. */
static bool processor_due(const struct gm_broker *broker, const struct gm_broker_offer *offer,
                          const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    return (offer->role == GM_BROKER_REPLAY && offer->task->doubted) ||
           (offer->owed != NULL && offer->owed->doubted) ||
           (peer != NULL && peer->slots[request->slot].sick);
}

/* Eight times what the slot's rate asks for. One of unknown rate gets a fixed time. */
static uint64_t length_find(const struct gm_broker *broker, uint64_t rate, uint64_t flops)
{
    const struct gm_broker_config *config = &broker->config;
    if (rate == 0)
        return config->lease_ms_unknown;
    uint64_t seconds = flops / rate;
    uint64_t most_ms = (uint64_t)7 * 24 * 3600 * 1000;
    uint64_t ms = seconds > most_ms / 8000 ? most_ms : seconds * 8000;
    return ms > config->lease_ms_min ? ms : config->lease_ms_min;
}

/* Fills in what the lease promises about its task. */
static enum gm_status lease_fill(struct gm_broker *broker, const struct gm_broker_job *job,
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
                        ? PROCESSOR_FLOPS_PER_S
                        : gm_broker_rate(broker, &lease->key, lease->slot, task_profile);
    lease->length_ms = length_find(broker, rate, work.flops);
    return gm_broker_sign_lease(broker, &work, lease, seed);
}

/* Somebody works on the task now. */
static void task_take(struct gm_broker_task *task, const struct gm_broker_lease *lease)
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
    case GM_BROKER_PROOF: /* of no task */
    case GM_BROKER_REDO:
    case GM_BROKER_OVERTAKEN:
    case GM_BROKER_SEGMENT:
        break;
    }
}

/* The lease's time is over. */
static enum gm_status lease_expire(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    uint64_t now = broker->event->now.mono_ms;
    bool silent = now - lease->heard_mono_ms > 3 * broker->config.heartbeat_ms;
    const char *why = silent ? "its worker sends no heartbeat" : "its deadline has passed";
    if (!silent && lease->role == GM_BROKER_RESULT)
        gm_broker_uplink_note(
            broker, lease,
            gm_broker_job_find(broker, &lease->job)->sizes.upload_bytes[lease->task.kind], false);
    if (!silent && lease->segment != NULL && lease->segment->roots.size_bytes != 0)
        gm_broker_uplink_note(broker, lease,
                              gm_broker_job_find(broker, &lease->job)->sizes.delivery_bytes, false);
    if (lease->segment != NULL)
        return gm_broker_segment_lose(broker, lease->segment, why);
    return gm_broker_answer_owed(lease) ? gm_broker_silence(broker, lease, why)
                                        : gm_broker_lease_end(broker, lease, why);
}

enum gm_status gm_broker_lease_begin(struct gm_broker *broker, const struct gm_broker_job *job,
                                     const struct gm_broker_parked *request,
                                     struct gm_broker_lease **out)
{
    const struct gm_broker_time *now = &broker->event->now;
    struct gm_broker_worker *worker;
    assert(gm_broker_job_admits(broker, job, &request->key));
    GM_TRY(gm_broker_worker_get(broker, &request->key, &worker));
    GM_TRY(gm_broker_lease_add(broker, &request->lease, &request->key, out));
    struct gm_broker_lease *lease = *out;
    lease->slot = request->slot;
    lease->job = job->id;
    lease->state = GM_BROKER_LEASE_LIVE;
    gm_broker_draw(broker, lease->nonce, sizeof lease->nonce);
    lease->granted_unix_ms = now->unix_ms;
    lease->granted_mono_ms = (int64_t)now->mono_ms;
    lease->granted_here = true;
    lease->heard_mono_ms = now->mono_ms;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer != NULL && peer->slots[request->slot].leased_mono_ms == 0)
        peer->slots[request->slot].leased_mono_ms = now->mono_ms;
    return GM_OK;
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
    const bool by_processor = processor_due(broker, offer, request);
    const uint64_t price = gm_broker_price_for(
        broker, job, offer->task, backup ? GM_BROKER_RESULT : offer->role, &request->key);
    /* Who is late with the answer for the task's result has lost it now. */
    if (offer->role == GM_BROKER_RESULT && offer->task->state != GM_BROKER_READY)
        GM_TRY(lease_expire(broker, gm_broker_lease_find(broker, &offer->task->lease)));
    GM_TRY(gm_broker_lease_begin(broker, job, request, &lease));
    lease->by_processor = by_processor;
    lease->task = id;
    lease->role = offer->role;
    lease->price = price;
    if (backup)
        GM_TRY(gm_broker_backup_begin(broker, job, offer->task, lease));
    else if (redo)
        GM_TRY(gm_broker_text_set(&lease->inputs, gm_broker_text_view(&offer->owed->inputs)));
    GM_TRY(lease_fill(broker, job, lease));
    if (!redo)
        task_take(gm_broker_task_find(job, id), lease);
    if (peer != NULL)
        gm_broker_model_note(peer, job, id.kind);
    gm_broker_share_charge(broker, job, lease,
                           gm_graph_flops(&job->recipe, &job->programs, lease->task));
    return gm_broker_lease_reply(broker, lease, request->handle);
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
    reply.lease.chain_size = lease->chain.size;
    reply.lease.chain_steps = lease->chain.steps;
    reply.lease.by_processor = lease->by_processor;
    reply.lease.hello = !gm_broker_greeted(broker, &lease->key, lease->slot);
    reply.lease.unpaid = job != NULL && lease->price == 0 && gm_broker_price(broker) != 0 &&
                         !gm_broker_is_house(broker, &lease->key);
    if (job != NULL)
        memcpy(reply.lease.owner, job->owner.bytes, GM_KEY_BYTES);
    if (lease->role == GM_BROKER_RESULT && lease->task.kind == GM_TASK_UPDATE &&
        !gm_broker_is_diloco(job)) {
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
static bool house_work(const struct gm_broker_lease *lease)
{
    return lease->role == GM_BROKER_REPLAY || lease->role == GM_BROKER_REDO ||
           (lease->role == GM_BROKER_RESULT && lease->task.kind != GM_TASK_GRADIENT);
}

/* If its worker may be so much later than was agreed. */
static uint64_t left_with(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                          uint64_t mono_ms, uint64_t late_ms)
{
    if (house_work(lease) && !gm_broker_is_house(broker, &lease->key))
        return 0;
    /* Nobody waits for a proof, so its worker need not say that it lives. */
    if (lease->role != GM_BROKER_PROOF && mono_ms > lease->heard_mono_ms &&
        mono_ms - lease->heard_mono_ms > 3 * broker->config.heartbeat_ms + late_ms)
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

enum gm_status gm_broker_lease_void(struct gm_broker *broker, const struct gm_broker_id *id)
{
    struct gm_broker_lease *lease = gm_broker_lease_find(broker, id);
    if (lease == NULL || lease->state == GM_BROKER_LEASE_OVER)
        return GM_OK;
    if (gm_broker_lease_open(lease)) {
        struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
        if (job != NULL && job->state == GM_JOB_RUNNING) {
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

/* Nobody will ask about it in earnest any more. */
static bool forgettable(const struct gm_broker_lease *lease)
{
    return lease->state == GM_BROKER_LEASE_OVER ||
           (lease->state == GM_BROKER_LEASE_DONE && lease->verdict != GM_VERDICT_PENDING);
}

/* A result that still counts for something keeps its lease: a ban must find it. */
static bool lease_used(const struct gm_broker *broker, const struct gm_broker_lease *lease)
{
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    if (gm_broker_unanswered(lease))
        return true;
    if (task == NULL || task->state == GM_BROKER_READY)
        return false;
    return gm_broker_id_equal(&task->lease, &lease->id) ||
           (task->replaying && gm_broker_id_equal(&task->replay_lease, &lease->id)) ||
           (task->doubted && gm_broker_id_equal(&task->doubt, &lease->id)) ||
           (gm_broker_replica_open(task) && gm_broker_id_equal(&task->replica_lease, &lease->id));
}

static int compare_over(const void *a, const void *b)
{
    const struct gm_broker_lease *x = *(struct gm_broker_lease *const *)a;
    const struct gm_broker_lease *y = *(struct gm_broker_lease *const *)b;
    if (x->over_mono_ms != y->over_mono_ms)
        return x->over_mono_ms < y->over_mono_ms ? -1 : 1;
    return memcmp(x->id.bytes, y->id.bytes, GM_ID_BYTES);
}

/* An overtaken lease will be compared with its backup, which is taken off the list. */
static size_t backup_keep(const struct gm_broker_lease *lease, struct gm_broker_lease **ended,
                          size_t count)
{
    if (lease->role != GM_BROKER_OVERTAKEN || !gm_broker_lease_open(lease))
        return count;
    for (size_t i = 0; i < count; i++) {
        if (gm_broker_id_equal(&ended[i]->id, &lease->doubt)) {
            ended[i] = ended[count - 1];
            return count - 1;
        }
    }
    return count;
}

static enum gm_status oldest_forget(struct gm_broker *broker)
{
    size_t count = 0;
    struct gm_broker_lease **ended =
        gm_broker_out_room(broker->out, broker->lease_count * sizeof(struct gm_broker_lease *));
    if (ended == NULL)
        return GM_NO_MEMORY;
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (forgettable(broker->leases[i]) && !lease_used(broker, broker->leases[i]))
            ended[count++] = broker->leases[i];
    }
    for (size_t i = 0; i < broker->lease_count; i++)
        count = backup_keep(broker->leases[i], ended, count);
    qsort(ended, count, sizeof(struct gm_broker_lease *), compare_over);
    for (size_t i = 0; i + broker->config.leases_kept < count; i++)
        GM_TRY(gm_broker_lease_remove(broker, ended[i]));
    return GM_OK;
}

enum gm_status gm_broker_leases_tick(struct gm_broker *broker)
{
    uint64_t now = broker->event->now.mono_ms;
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        if (gm_broker_lease_open(lease) && gm_broker_lease_left_ms(broker, lease, now) == 0)
            GM_TRY(lease_expire(broker, lease));
    }
    GM_TRY(gm_broker_stragglers_tick(broker));
    return broker->lease_count > broker->config.leases_kept ? oldest_forget(broker) : GM_OK;
}
