#include "roles/broker/verify/prove.h"

#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "roles/broker/billing/settle.h"
#include "roles/broker/jobs/ban.h"
#include "roles/broker/jobs/capacity_task.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/state/checks/alarm.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/tokens.h"
#include "roles/broker/state/uploads.h"
#include "roles/broker/verify/audit.h"
#include "verification/proof/capacity/capacity_proof.h"

enum {
    OPEN_MAX = 64, /* proofs of all keys that may be open at once */
    RETRY_MS = 5000,
};

/* ---- the lease ---- */

/* Keys cost nothing; this one has shown something. */
static bool has_standing(const struct gm_broker *broker, const struct gm_key_public *key)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    return worker != NULL && (worker->verified_flops != 0 || worker->proven_count != 0);
}

/* Whether `a` gives way before `b`. */
static bool gives_way(const struct gm_broker *broker, const struct gm_broker_lease *a,
                      const struct gm_broker_lease *b)
{
    bool a_stands = has_standing(broker, &a->key);
    if (a_stands != has_standing(broker, &b->key))
        return !a_stands;
    return a->granted_mono_ms < b->granted_mono_ms;
}

/* Open, or uploaded and waiting for its check. */
static bool unfinished(const struct gm_broker_lease *lease)
{
    return lease->role == GM_BROKER_PROOF &&
           (gm_broker_lease_open(lease) || lease->audit == GM_BROKER_AUDIT_ANSWERED);
}

bool gm_broker_prove_room(const struct gm_broker *broker)
{
    size_t count = 0;
    for (size_t i = 0; i < broker->lease_count; i++)
        count += unfinished(broker->leases[i]);
    return count < OPEN_MAX;
}

/* Ends the key's own open proof. `others`: how many are open, or wait for their check; `first`: the
   open one that gives way first, or NULL. */
static enum gm_status others_look(struct gm_broker *broker, const struct gm_key_public *key,
                                  const uint8_t *device, size_t *others,
                                  struct gm_broker_lease **first)
{
    *others = 0;
    *first = NULL;
    for (size_t i = 0; i < broker->lease_count; i++) {
        struct gm_broker_lease *lease = broker->leases[i];
        bool open = gm_broker_lease_open(lease);
        if (!unfinished(lease))
            continue;
        if (open && gm_key_public_equal(&lease->key, key) &&
            memcmp(lease->device, device, GM_ID_BYTES) == 0) {
            GM_TRY(gm_broker_prove_silence(broker, lease, "another proof was asked for"));
            continue;
        }
        (*others)++;
        if (open && (*first == NULL || gives_way(broker, lease, *first)))
            *first = lease;
    }
    return GM_OK;
}

/* Whether one more may be open. */
static enum gm_status room_make(struct gm_broker *broker, const struct gm_key_public *key,
                                const uint8_t *device, bool *room)
{
    size_t others;
    struct gm_broker_lease *first;
    GM_TRY(others_look(broker, key, device, &others, &first));
    *room = others < OPEN_MAX;
    if (*room || first == NULL || (has_standing(broker, &first->key) && !has_standing(broker, key)))
        return GM_OK;
    *room = true;
    return gm_broker_prove_silence(broker, first,
                                   "too many proofs are waiting, and this one was dropped");
}

static enum gm_status lease_sign(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    struct gm_hash name;
    struct gm_program *program;
    struct gm_broker_work work;
    struct gm_task task;
    GM_TRY(gm_broker_capacity_work(lease, &name, &program, &work));
    enum gm_status status = gm_broker_capacity_task(broker, lease, &work, &task);
    if (status == GM_OK) {
        status = gm_task_hash(&task, &lease->task_name);
        if (status == GM_OK)
            status = gm_task_inputs_root(&task, program, &lease->inputs_root);
        if (status == GM_OK)
            status = gm_broker_sign_lease(broker, &work, lease, task.seed);
        gm_task_fini(&task);
    }
    gm_program_free(program);
    return status;
}

enum gm_status gm_broker_prove_grant(struct gm_broker *broker, const struct gm_broker_id *id,
                                     uint32_t slot, const struct gm_msg_prove_ask *ask,
                                     const struct gm_capacity_shape *chain)
{
    struct gm_broker_lease *lease;
    const struct gm_broker_time *now = &broker->event->now;
    uint64_t length_ms = ask->seconds * 8000;
    GM_TRY(gm_broker_lease_add(broker, id, &broker->event->peer, &lease));
    lease->slot = slot;
    lease->role = GM_BROKER_PROOF;
    lease->state = GM_BROKER_LEASE_LIVE;
    lease->chain = *chain;
    lease->chain.profile = (enum gm_profile)ask->profile;
    memcpy(lease->device, ask->device, GM_ID_BYTES);
    lease->proves = (uint32_t)ask->kind;
    gm_broker_draw(broker, lease->nonce, sizeof lease->nonce);
    lease->granted_unix_ms = now->unix_ms;
    lease->granted_mono_ms = (int64_t)now->mono_ms;
    lease->granted_here = true;
    lease->heard_mono_ms = now->mono_ms;
    lease->length_ms =
        length_ms > broker->config.lease_ms_min ? length_ms : broker->config.lease_ms_min;
    GM_TRY(lease_sign(broker, lease));
    return gm_broker_lease_reply(broker, lease, broker->event->handle);
}

static bool rate_known(const struct gm_broker *broker, const struct gm_msg_prove_ask *ask)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &broker->event->peer);
    return gm_broker_proven_find(worker, ask->device) != NULL;
}

enum gm_status gm_broker_prove_ask(struct gm_broker *broker, const struct gm_msg_prove_ask *ask)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_id id = gm_broker_lease_id(&event->peer, GM_SLOTS_MAX, ask->request);
    const struct gm_broker_lease *lease = gm_broker_lease_find(broker, &id);
    struct gm_capacity_shape chain;
    bool room;
    if (lease != NULL)
        return gm_broker_repeated_reply(broker, lease);
    if (ask->seconds < GM_PROVE_SECONDS_MIN || ask->seconds > GM_PROVE_SECONDS_MAX)
        return gm_broker_refuse(broker, GM_INVALID, "a proof takes 2 to 60 seconds");
    if (ask->kind != GM_CAPACITY_RATE && ask->kind != GM_CAPACITY_MEMORY)
        return gm_broker_refuse(broker, GM_INVALID, "a proof must be of throughput or of memory");
    if (ask->profile != GM_PROFILE_EXACT &&
        (ask->kind != GM_CAPACITY_RATE || ask->profile >= GM_PROFILE_END ||
         !gm_profile_is_tensor((enum gm_profile)ask->profile)))
        return gm_broker_refuse(broker, GM_INVALID, "this cannot be proven under that profile");
    if (ask->kind == GM_CAPACITY_MEMORY && !rate_known(broker, ask))
        return gm_broker_refuse(broker, GM_REFUSED,
                                "prove this device's throughput before its memory");
    if (ask->profile != GM_PROFILE_EXACT && !rate_known(broker, ask))
        return gm_broker_refuse(broker, GM_REFUSED, "prove this device's throughput in f32 first");
    if (broker->config.audit_samples == 0)
        return gm_broker_refuse(broker, GM_UNSUPPORTED, "this broker audits nothing");
    if (!gm_capacity_shape_for((enum gm_capacity_kind)ask->kind, ask->flops_per_s,
                               ask->memory_bytes, (double)ask->seconds, &chain))
        return gm_broker_refuse(broker, GM_INVALID,
                                "no matmul chain is that short, or fits in that little memory");
    if (broker->paused[0] != '\0')
        return gm_broker_none_reply(broker, event->handle, RETRY_MS, broker->paused);
    GM_TRY(room_make(broker, &event->peer, ask->device, &room));
    if (!room)
        return gm_broker_none_reply(broker, event->handle, RETRY_MS,
                                    "too many proofs of capacity are open already");
    return gm_broker_prove_grant(broker, &id, 0, ask, &chain);
}

/* ---- the challenge ---- */

static enum gm_status challenge(struct gm_broker *broker, struct gm_broker_lease *lease,
                                const struct gm_broker_work *work)
{
    struct gm_task task;
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    gm_audit_nonce(nonce, broker->config.key, lease->id.bytes, lease->nonce);
    lease->kind = GM_CHALLENGE_ELEMENTS;
    lease->audit = GM_BROKER_AUDIT_ASKED;
    GM_TRY(gm_broker_sign_challenge(broker, lease, nonce, GM_CHALLENGE_ELEMENTS,
                                    gm_capacity_samples(&lease->chain)));
    GM_TRY(gm_broker_capacity_task(broker, lease, work, &task));
    enum gm_status status =
        gm_broker_answer_size(work->program, &task, lease, &lease->answer_bytes);
    gm_task_fini(&task);
    return status;
}

/* The attestation has been checked. */
static enum gm_status commit(struct gm_broker *broker, struct gm_broker_lease *lease,
                             const struct gm_broker_work *work, struct gm_bytes token)
{
    uint64_t now = broker->event->now.mono_ms;
    uint64_t elapsed = now - (uint64_t)lease->granted_mono_ms;
    GM_TRY(gm_broker_text_set(&lease->attestation, token));
    lease->state = GM_BROKER_LEASE_COMMITTED;
    lease->length_ms = 2 * elapsed + broker->config.upload_ms;
    lease->upload_mono_ms = now;
    gm_broker_mark_set(&lease->mark);
    GM_TRY(gm_broker_sign_receipt(broker, lease));
    GM_TRY(challenge(broker, lease, work));
    return gm_broker_receipt_reply(broker, lease);
}

static enum gm_status attestation_take(struct gm_broker *broker, struct gm_broker_lease *lease,
                                       const struct gm_broker_work *work,
                                       const struct gm_msg_attest *attest)
{
    struct gm_error err;
    struct gm_broker_said said;
    if (attest->roots.size_bytes != GM_ROOT_BYTES)
        return gm_broker_refuse(broker, GM_INVALID, "a matmul chain has one output");
    enum gm_status status =
        gm_broker_check_attestation(broker, work, lease, attest->token,
                                    (const struct gm_hash *)attest->roots.data, 1, &said, &err);
    if (status == GM_NO_MEMORY)
        return status;
    if (status != GM_OK)
        return gm_broker_refuse(broker, status, err.text);
    if (said.diverged)
        return gm_broker_refuse(broker, GM_UNTRUSTED,
                                "a matmul chain holds neither NaN nor infinity");
    return commit(broker, lease, work, attest->token);
}

enum gm_status gm_broker_prove_attest(struct gm_broker *broker, struct gm_broker_lease *lease,
                                      const struct gm_msg_attest *attest)
{
    struct gm_hash name;
    struct gm_program *program;
    struct gm_broker_work work;
    if (!lease->granted_here) {
        GM_TRY(gm_broker_lease_void(broker, &lease->id));
        return gm_broker_refuse(broker, GM_STALE,
                                "the broker was restarted or suspended since it gave the nonce "
                                "and cannot say how long this took: ask for another proof");
    }
    GM_TRY(gm_broker_capacity_work(lease, &name, &program, &work));
    enum gm_status status = attestation_take(broker, lease, &work, attest);
    gm_program_free(program);
    return status;
}

/* The time is whole milliseconds, rounded up, as less of it proves more. After a crash nobody can
   say it, and no memory is proven. */
enum gm_status gm_broker_prove_recall(struct gm_broker *broker, const struct gm_msg_recall *recall)
{
    enum gm_status status;
    struct gm_broker_lease *lease = gm_broker_own_lease(broker, recall->lease, &status);
    if (lease == NULL)
        return status;
    if (lease->role != GM_BROKER_PROOF || !gm_broker_answer_due(lease))
        return gm_broker_refuse(broker, GM_STALE, "this lease waits for no recall");
    if (lease->recall_ms != 0 || lease->answer.size_bytes != 0 || lease->upload_mono_ms == 0)
        return gm_broker_ok(broker);
    lease->recall_ms = broker->event->now.mono_ms - lease->upload_mono_ms + 1;
    memcpy(lease->recall.bytes, recall->hash, GM_ROOT_BYTES);
    gm_broker_mark_set(&lease->mark);
    return gm_broker_ok(broker);
}

enum gm_status gm_broker_prove_uploaded(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    bool missing;
    GM_TRY(gm_broker_answer_missing(broker, lease, &missing));
    if (missing)
        return GM_OK;
    gm_broker_uploads_note(broker, lease, 0);
    lease->state = GM_BROKER_LEASE_DONE;
    lease->verdict = GM_VERDICT_PENDING;
    lease->audit = GM_BROKER_AUDIT_ANSWERED;
    gm_broker_mark_set(&lease->mark);
    broker->checks_wanted = true;
    return gm_broker_verdict_reply(broker, lease);
}

/* ---- what came of it ---- */

static enum gm_status void_end(struct gm_broker *broker, struct gm_broker_lease *lease,
                               enum gm_broker_audit audit, const char *why)
{
    char hex[GM_KEY_HEX_SIZE];
    lease->audit = audit;
    gm_broker_mark_set(&lease->mark);
    GM_TRY(gm_broker_out_line(broker->out, GM_LOG_INFO, "key %s proved nothing: %s",
                              gm_key_public_hex(hex, &lease->key), why));
    if (lease->attestation.size_bytes != 0)
        GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_VOID));
    return gm_broker_lease_open(lease) ? gm_broker_lease_end(broker, lease, why) : GM_OK;
}

enum gm_status gm_broker_prove_silence(struct gm_broker *broker, struct gm_broker_lease *lease,
                                       const char *why)
{
    bool due = gm_broker_answer_due(lease) || lease->audit == GM_BROKER_AUDIT_ANSWERED;
    return void_end(broker, lease, due ? GM_BROKER_AUDIT_SILENT : lease->audit, why);
}

static enum gm_status proven_tell(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                  uint64_t count, const char *what)
{
    char hex[GM_KEY_HEX_SIZE];
    char device[9];
    gm_hex_encode(device, lease->device, sizeof device / 2);
    return gm_broker_out_line(broker->out, GM_LOG_INFO, "key %s, device %s: proved %llu %s",
                              gm_key_public_hex(hex, &lease->key), device,
                              (unsigned long long)count, what);
}

/* The broker knows the device's name only if the challenge was its own idea. */
static const char *name_challenged(const struct gm_broker *broker,
                                   const struct gm_broker_lease *lease)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    const struct gm_broker_slot *slot = peer != NULL ? &peer->slots[lease->slot] : NULL;
    return slot != NULL && gm_broker_lease_find(broker, &slot->again.lease) == lease ? slot->name
                                                                                     : NULL;
}

static enum gm_status rate_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                const struct gm_capacity_proven *proven)
{
    struct gm_broker_worker *worker;
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    struct gm_broker_proven *place = gm_broker_proven_place(worker, lease->device);
    const bool exact = proven->profile == GM_PROFILE_EXACT;
    GM_TRY(gm_alarm_capacity(broker, &lease->key,
                             exact ? place->flops_per_s : place->native_flops_per_s,
                             proven->flops_per_s));
    if (exact)
        gm_broker_proven_renew(place, proven->flops_per_s, name_challenged(broker, lease));
    else
        place->native_flops_per_s = proven->flops_per_s;
    place->unix_ms = broker->event->now.unix_ms;
    gm_broker_mark_set(&worker->mark);
    char what[48] = "FLOP/s";
    if (proven->profile != GM_PROFILE_EXACT)
        (void)snprintf(what, sizeof what, "FLOP/s under %s", gm_profile_name(proven->profile));
    return proven_tell(broker, lease, proven->flops_per_s, what);
}

/* Only beside a rate: a device that is faster than its chain might have computed it again. */
static enum gm_status memory_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                  const struct gm_capacity_proven *proven)
{
    struct gm_broker_worker *worker;
    GM_TRY(gm_broker_worker_get(broker, &lease->key, &worker));
    const struct gm_broker_proven *found = gm_broker_proven_find(worker, lease->device);
    if (found == NULL || !gm_capacity_memory_counts(proven->flops_per_s, found->flops_per_s))
        return proven_tell(broker, lease, 0, "bytes: the chain was too slow for its device");
    gm_broker_proven_place(worker, lease->device)->memory_bytes = proven->memory_bytes;
    gm_broker_mark_set(&worker->mark);
    return proven_tell(broker, lease, proven->memory_bytes, "bytes that it held");
}

static enum gm_status found_right(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    struct gm_error err;
    struct gm_capacity_proven proven;
    const struct gm_key_public *own = &broker->config.key->public_key;
    lease->audit = GM_BROKER_AUDIT_RIGHT;
    GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_CAPACITY));
    const struct gm_capacity_proof proof = {
        .shape = lease->chain,
        .lease = gm_broker_text_view(&lease->token),
        .attestation = gm_broker_text_view(&lease->attestation),
        .receipt = gm_broker_text_view(&lease->receipt),
        .verdict = gm_broker_text_view(&lease->verdict_token),
        .challenge = gm_broker_text_view(&lease->challenge),
        .answer = gm_broker_text_view(&lease->answer),
    };
    enum gm_status status = gm_capacity_proof_check(&proof, &lease->key, own, &proven, &err);
    if (status == GM_NO_MEMORY)
        return status;
    if (status != GM_OK)
        return gm_broker_out_line(broker->out, GM_LOG_INFO, "nothing is proven: %s", err.text);
    return lease->proves == GM_CAPACITY_MEMORY ? memory_note(broker, lease, &proven)
                                               : rate_note(broker, lease, &proven);
}

static enum gm_status found_wrong(struct gm_broker *broker, struct gm_broker_lease *lease,
                                  const struct gm_broker_checked *checked)
{
    char why[GM_WIRE_TEXT_MAX];
    GM_TRY(gm_broker_out_proof(broker->out, lease->id.bytes, checked->proof));
    lease->audit = GM_BROKER_AUDIT_WRONG;
    GM_TRY(gm_broker_lease_settle(broker, lease, GM_SETTLE_REJECTED));
    (void)snprintf(why, sizeof why, "a proof of capacity is a lie: %.300s", checked->text);
    return gm_broker_ban(broker, &lease->key, why);
}

enum gm_status gm_broker_prove_checked(struct gm_broker *broker, struct gm_broker_lease *lease,
                                       const struct gm_broker_checked *checked)
{
    lease->tiles = checked->tile_count;
    switch (checked->outcome) {
    case GM_BROKER_OUTCOME_RIGHT:
        lease->recall_ms = checked->recalled ? lease->recall_ms : 0;
        return found_right(broker, lease);
    case GM_BROKER_OUTCOME_WRONG:
        if (checked->proof.size_bytes != 0)
            return found_wrong(broker, lease, checked);
        break;
    case GM_BROKER_OUTCOME_UNANSWERED:
        return gm_broker_prove_silence(broker, lease, checked->text);
    case GM_BROKER_OUTCOME_FAILED:
        break;
    }
    return void_end(broker, lease, GM_BROKER_AUDIT_FAILED, checked->text);
}
