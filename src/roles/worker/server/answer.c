/* Makes a slot's answer to a challenge: opens what was asked for from what the device keeps, or
   runs the task again, and checks it as the broker will, before it is signed. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/worker/server/state.h"
#include "verification/proof/capacity/capacity_memory.h"

enum { NAP_MS = 20, RECALL_WAIT_MS = 10000 };

/* ---- what the answer is made from ---- */

struct tapped_slot {
    struct gm_slot *slot;
    bool differs; /* a second run gave another trace */
};

static enum gm_status values_tap(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    struct tapped_slot *tapped = ctx;
    const enum gm_status status = gm_executor_tap(tapped->slot->executor, tap, err);
    tapped->differs = status == GM_UNTRUSTED;
    return status;
}

static enum gm_status known_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                 void *out, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_slot *slot = ctx;
    if (atomic_load(&slot->hand->stop))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    return gm_executor_known_read(slot->executor, root, offset_bytes, out, size_bytes, err);
}

/* ---- drills ---- */

enum gm_status gm_slot_say_nothing(struct gm_slot *slot, struct gm_error *err)
{
    while (!atomic_load(&slot->hand->stop))
        gm_clock_wait_ms(NAP_MS);
    return gm_error_set(err, GM_CANCELLED, "stopped");
}

static void answer_spoil(struct gm_buf *answer)
{
    if (answer->size_bytes > 0)
        answer->data[answer->size_bytes / 2] ^= 1;
}

/* ---- the answer ---- */

/* A device that gave wrong bits once is found out here, where it costs the lease, and not by the
   broker, where it would cost the key. */
static enum gm_status self_check(struct gm_slot *slot, const struct gm_audit_case *audit,
                                 bool *sick, struct gm_error *err)
{
    struct gm_audit_known known = {slot, known_read};
    struct gm_audit_result result;
    GM_TRY(gm_audit_check(audit, gm_buf_view(&slot->answer), &known, &result, err));
    *sick = result.outcome != GM_AUDIT_RIGHT;
    if (*sick)
        return gm_error_set(err, GM_UNTRUSTED, "this device gave a wrong result: %s", result.text);
    return GM_OK;
}

static enum gm_status answer_make(struct gm_slot *slot, const struct gm_audit_case *audit,
                                  bool *sick, struct gm_error *err)
{
    struct tapped_slot tapped = {.slot = slot};
    struct gm_audit_values values = {&tapped, values_tap};
    struct gm_audit_known known = {slot, known_read};
    uint64_t size_bytes;
    GM_TRY(gm_audit_case_check(audit, err));
    GM_TRY(gm_audit_answer_size(audit, &size_bytes, err));
    gm_buf_fini(&slot->answer);
    gm_buf_init(&slot->answer, size_bytes);
    const enum gm_status status =
        gm_audit_answer_make(audit, slot->result.records, slot->result.record_count, &values,
                             &known, &slot->answer, err);
    *sick = tapped.differs;
    GM_TRY(status);
    if (slot->lie == GM_LIE_NONE)
        return self_check(slot, audit, sick, err);
    if (slot->lie == GM_LIE_SELECTIVE && self_check(slot, audit, sick, err) != GM_OK) {
        *sick = false;
        return gm_slot_say_nothing(slot, err);
    }
    if (slot->lie == GM_LIE_ANSWER)
        answer_spoil(&slot->answer);
    return GM_OK;
}

/* ---- memory ---- */

static enum gm_status columns_read(void *ctx, gm_value value, uint64_t first, void *out,
                                   struct gm_error *err)
{
    struct gm_slot *slot = ctx;
    return gm_executor_columns_read(slot->executor, value, first, out, err);
}

/* Straight from here, as the broker's clock runs. If it cannot be said, no memory is proven, and
   the answer goes on. A worker that was leased its chain does not know what it is to prove. */
static void recall_say(struct gm_slot *slot, const struct gm_audit_case *audit,
                       const struct gm_lane_job *job)
{
    const struct gm_capacity_source source = {slot, columns_read};
    struct gm_message message = {.type = GM_MESSAGE_RECALL};
    struct gm_hash recall;
    struct gm_reply reply;
    if (gm_capacity_recall(audit, &source, &recall, NULL) != GM_OK)
        return;
    memcpy(message.recall.lease, job->lease, GM_ID_BYTES);
    memcpy(message.recall.hash, recall.bytes, GM_ROOT_BYTES);
    if (gm_client_call(slot->transfer.client, GM_PORT_CONTROL, &message, RECALL_WAIT_MS, &reply,
                       NULL) == GM_OK)
        gm_reply_fini(&reply);
}

/* ---- the whole ---- */

enum gm_status gm_slot_answer(struct gm_slot *slot, const struct gm_lane_job *job, bool *sick,
                              struct gm_error *err)
{
    const struct gm_worker_proof *proof = slot->runner->config.proof;
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct gm_audit_case audit = {
        .program = gm_executor_last_program(slot->executor),
        .task = gm_executor_last_task(slot->executor),
        .attestation = &attestation,
        .attestation_token = gm_buf_view(&job->attestation),
        .challenge = &challenge,
        .challenge_token = gm_buf_view(&job->bytes),
        .lease_token = gm_buf_view(&job->lease_token),
    };
    *sick = false;
    slot->challenged = true;
    if (slot->lie == GM_LIE_SILENT)
        return gm_slot_say_nothing(slot, err);
    if (audit.program == NULL)
        return gm_error_set(err, GM_STALE, "the task is no longer there to be asked about");
    GM_TRY(gm_attestation_open(&attestation, audit.attestation_token, err));
    GM_TRY(gm_challenge_token_open(&challenge, audit.challenge_token, err));
    if (slot->source.chain.size != 0 && (proof == NULL || proof->kind == GM_CAPACITY_MEMORY))
        recall_say(slot, &audit, job);
    GM_TRY(answer_make(slot, &audit, sick, err));
    if (slot->source.chain.size != 0) /* it filled the memory, and comes once a day */
        gm_executor_last_drop(slot->executor);
    slot->answer_root = gm_blake3(slot->answer.data, slot->answer.size_bytes);
    return GM_OK;
}
