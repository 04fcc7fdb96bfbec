/* What a worker says and signs about its lease. */
#include <stdio.h>
#include <string.h>

#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_answer.h"
#include "roles/worker/worker_state.h"
#include "verification/proof/audit/audit.h"

static uint64_t with_rests_us(const struct gm_worker *worker, uint64_t us)
{
    return worker->rests_percent < 100 ? us * 100 / (100 - worker->rests_percent) : 0;
}

static uint64_t with_rests_per_s(const struct gm_worker *worker, uint64_t flops_per_s)
{
    return flops_per_s - flops_per_s / 100 * worker->rests_percent;
}

static uint32_t slot_or(const struct gm_worker *worker, uint32_t own)
{
    return worker->turn.other_slot != 0 ? worker->turn.other_slot - 1 : own;
}

uint32_t gm_worker_slot(const struct gm_worker *worker)
{
    return slot_or(worker, worker->config.slot);
}

void gm_worker_ask_hello(struct gm_worker *worker)
{
    worker->turn.rests_percent = worker->rests_percent;
    worker->ask = (struct gm_message){.type = GM_MESSAGE_HELLO};
    worker->ask.hello = (struct gm_msg_hello){
        .software = gm_message_text(worker->config.software),
        .thread_count = worker->turn.offer.thread_count,
        .memory_bytes = worker->turn.offer.memory_bytes,
        .flops_per_s = with_rests_per_s(worker, worker->turn.offer.flops_per_s),
        .native_flops_per_s = with_rests_per_s(worker, worker->turn.offer.native_flops_per_s),
        .slot = gm_worker_slot(worker),
        .version = gm_message_text(worker->config.build != NULL ? worker->config.build : ""),
        .label = gm_message_text(worker->config.label != NULL ? worker->config.label : ""),
        .stays_ms = worker->config.end_ms == 0
                        ? 0
                        : 1 + gm_u64_saturating_sub(worker->config.end_ms, worker->now_ms),
        .profiles = worker->turn.offer.profiles,
        .name = gm_message_text(worker->turn.offer.name),
        .sites = worker->config.sites_told,
        .native = worker->turn.offer.native,
        .lora_step_us = with_rests_us(worker, worker->turn.offer.lora_step_us),
        .qlora_step_us = with_rests_us(worker, worker->turn.offer.qlora_step_us),
    };
    memcpy(worker->ask.hello.device, worker->turn.offer.device, GM_ID_BYTES);
    memcpy(worker->ask.hello.instance, worker->turn.instance, GM_ID_BYTES);
}

void gm_worker_ask_lease(struct gm_worker *worker)
{
    worker->ask = (struct gm_message){.type = GM_MESSAGE_LEASE_ASK};
    memcpy(worker->ask.lease_ask.request, worker->request, GM_ID_BYTES);
    worker->ask.lease_ask.wait_ms = gm_worker_pending_wait_ms(worker);
    worker->ask.lease_ask.memory_bytes = worker->turn.offer.memory_bytes;
    worker->ask.lease_ask.host_memory_bytes = worker->turn.offer.host_memory_bytes;
    if (worker->now_ms >= worker->turn.segments_from_ms)
        worker->ask.lease_ask.segment_bytes = worker->turn.offer.segment_bytes;
    memcpy(worker->ask.lease_ask.continues, worker->turn.continues, GM_ID_BYTES);
    worker->ask.lease_ask.slot = gm_worker_slot(worker);
    worker->ask.lease_ask.slot_first = slot_or(worker, worker->config.slot_first);
    memcpy(worker->ask.lease_ask.instance, worker->turn.instance, GM_ID_BYTES);
    worker->ask.lease_ask.profiles = worker->turn.offer.profiles;
    worker->ask.lease_ask.price_min = worker->price_min;
    worker->ask.lease_ask.paid_only = worker->config.paid_only;
    worker->ask.lease_ask.upload_bytes_per_s = worker->config.upload_bytes_per_s;
    worker->ask.lease_ask.group = worker->config.group;
    worker->ask.lease_ask.sites = worker->config.sites;
    struct gm_op_set known = {{0}};
    gm_op_set_add_known(&known);
    memcpy(worker->ask.lease_ask.operations, known.bytes, GM_OPERATIONS_BYTES);
}

void gm_worker_ask_attest(struct gm_worker *worker)
{
    worker->ask = (struct gm_message){.type = GM_MESSAGE_ATTEST};
    memcpy(worker->ask.attest.lease, worker->lease.lease, GM_ID_BYTES);
    worker->ask.attest.token = gm_buf_view(&worker->attestation);
    worker->ask.attest.roots = gm_buf_view(&worker->roots);
}

void gm_worker_ask_answer(struct gm_worker *worker)
{
    worker->ask = (struct gm_message){.type = GM_MESSAGE_ANSWER};
    memcpy(worker->ask.answer.lease, worker->lease.lease, GM_ID_BYTES);
    worker->ask.answer.token = gm_buf_view(&worker->answer);
}

void gm_worker_ask_verdict(struct gm_worker *worker)
{
    const struct gm_worker_pending *due = gm_worker_pending_due(worker);
    memcpy(worker->settling, due->lease, GM_ID_BYTES);
    worker->ask = (struct gm_message){.type = GM_MESSAGE_VERDICT_ASK};
    memcpy(worker->ask.verdict_ask.lease, due->lease, GM_ID_BYTES);
}

void gm_worker_ask_uploaded(struct gm_worker *worker)
{
    worker->ask = (struct gm_message){.type = GM_MESSAGE_UPLOADED};
    memcpy(worker->ask.uploaded.lease, worker->lease.lease, GM_ID_BYTES);
}

void gm_worker_ask_release(struct gm_worker *worker)
{
    worker->ask = (struct gm_message){.type = GM_MESSAGE_RELEASE};
    memcpy(worker->ask.release.lease, worker->lease.lease, GM_ID_BYTES);
    worker->ask.release.reason = worker->release_reason;
    worker->ask.release.declined = worker->unwanted;
    worker->ask.release.text = gm_message_text(worker->text);
}

bool gm_worker_buf_set(struct gm_buf *buf, struct gm_bytes bytes, size_t limit_bytes)
{
    gm_buf_fini(buf);
    gm_buf_init(buf, limit_bytes);
    gm_buf_append(buf, bytes.data, bytes.size_bytes);
    return buf->status == GM_OK;
}

/* What is attested is the lease's profile, what is run the task's; and a proof of capacity has the
   numbers that nonce and keys give, so that no broker can have others computed for it. */
static enum gm_status task_check(const struct gm_worker *worker, const struct gm_lease_token *lease,
                                 const struct gm_msg_lease *message, struct gm_error *err)
{
    struct gm_task task;
    GM_TRY(gm_task_decode(message->task, &task, err));
    const char *profile = gm_profile_name(task.profile);
    const uint64_t seed =
        gm_capacity_seed(lease->nonce, &worker->config.key->public_key, &worker->config.broker);
    const bool own_seed = message->chain_size == 0 || (task.seed == seed && task.iterations == 1);
    gm_task_fini(&task);
    if (strcmp(lease->profile, profile) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "a lease of profile \"%s\" for a task of %s",
                            lease->profile, profile);
    return own_seed ? GM_OK
                    : gm_error_set(err, GM_UNTRUSTED,
                                   "a proof of capacity with other numbers than nonce and keys "
                                   "give");
}

enum gm_status gm_worker_lease_take(struct gm_worker *worker, const struct gm_msg_lease *message,
                                    const struct gm_worker_event *event, struct gm_error *err)
{
    const struct gm_worker_proof *proof = worker->config.proof;
    struct gm_lease_token lease;
    GM_TRY(gm_lease_token_open(&lease, message->token, err));
    struct gm_hash own = gm_key_thumbprint(&worker->config.key->public_key);
    struct gm_hash task = gm_blake3(message->task.data, message->task.size_bytes);
    if (!gm_key_public_equal(&lease.broker, &worker->config.broker))
        return gm_error_set(err, GM_UNTRUSTED, "a lease signed by another key than the broker's");
    if (!gm_hash_equal(&lease.worker, &own))
        return gm_error_set(err, GM_UNTRUSTED, "a lease made for another worker");
    if (!gm_hash_equal(&lease.task, &task))
        return gm_error_set(err, GM_UNTRUSTED, "a lease that came with another task");
    if (message->chain_size > GM_CAPACITY_SIZE_MAX || message->chain_steps > GM_CAPACITY_STEPS_MAX)
        return gm_error_set(err, GM_UNTRUSTED, "a proof of capacity beyond all limits");
    if (proof != NULL &&
        (message->chain_size != proof->chain.size || message->chain_steps != proof->chain.steps ||
         strcmp(lease.profile, gm_profile_name(proof->chain.profile)) != 0))
        return gm_error_set(err, GM_UNTRUSTED, "a lease of another chain than was asked for");
    if (lease.price < worker->config.price_min && message->chain_size == 0 && !worker->turn.house)
        return gm_error_set(err, GM_UNTRUSTED, "a lease below this worker's minimum price");
    if (message->segment == 0)
        GM_TRY(task_check(worker, &lease, message, err));
    else if (worker->turn.offer.segment_bytes == 0 || message->chain_size != 0)
        return gm_error_set(err, GM_UNTRUSTED, "a segment that this worker did not ask for");

    if (!gm_worker_buf_set(&worker->task, message->task, GM_TASK_ENCODED_MAX) ||
        !gm_worker_buf_set(&worker->lease_token, message->token, GM_TOKEN_BYTES_MAX))
        return gm_error_set(err, GM_NO_MEMORY, "a lease: not enough memory");
    worker->lease = lease;
    worker->unwanted = false;
    worker->lease_ns = event->now_ns;
    worker->chain = (struct gm_capacity_shape){.size = (uint32_t)message->chain_size,
                                               .steps = (uint32_t)message->chain_steps};
    if (message->chain_size != 0)
        (void)gm_profile_find(lease.profile, &worker->chain.profile); /* task_check has found it */
    memcpy(worker->base.first.bytes, message->model, GM_HASH_SIZE);
    memcpy(worker->base.manifest.bytes, message->manifest, GM_HASH_SIZE);
    /* Nobody else has lent his processor. */
    worker->by_processor = message->by_processor != 0 && worker->turn.house;
    worker->late = (struct gm_worker_outputs){message->late_first, message->late_count};
    memset(worker->turn.continues, 0, GM_ID_BYTES);
    if (message->segment == 0)
        return GM_OK;
    GM_TRY(gm_worker_segment_take(worker, err));
    worker->segment.devices_max = (uint32_t)message->devices_max;
    return GM_OK;
}

enum gm_status gm_worker_receipt_check(const struct gm_worker *worker, struct gm_bytes token,
                                       const struct gm_hash *statement, struct gm_error *err)
{
    struct gm_receipt_token receipt;
    struct gm_hash own = gm_key_thumbprint(&worker->config.key->public_key);
    GM_TRY(gm_receipt_token_open(&receipt, token, err));
    if (!gm_key_public_equal(&receipt.broker, &worker->config.broker))
        return gm_error_set(err, GM_UNTRUSTED, "a receipt signed by another key than the broker's");
    if (!gm_hash_equal(&receipt.worker, &own) ||
        memcmp(receipt.lease, worker->lease.lease, GM_ID_BYTES) != 0 ||
        !gm_hash_equal(&receipt.attestation, statement))
        return gm_error_set(err, GM_UNTRUSTED, "a receipt for another statement");
    return GM_OK;
}

enum gm_status gm_worker_challenge_check(const struct gm_worker *worker, struct gm_bytes token,
                                         const struct gm_hash *attestation,
                                         const struct gm_hash *committed, struct gm_error *err)
{
    struct gm_challenge_token challenge;
    enum gm_profile profile;
    struct gm_hash own = gm_key_thumbprint(&worker->config.key->public_key);
    GM_TRY(gm_challenge_token_open(&challenge, token, err));
    struct gm_hash commitment = gm_audit_commitment(challenge.nonce);
    if (!gm_key_public_equal(&challenge.broker, &worker->config.broker))
        return gm_error_set(err, GM_UNTRUSTED,
                            "a challenge signed by another key than the broker's");
    if (!gm_hash_equal(&challenge.worker, &own) ||
        memcmp(challenge.lease, worker->lease.lease, GM_ID_BYTES) != 0 ||
        !gm_hash_equal(&challenge.attestation, attestation))
        return gm_error_set(err, GM_UNTRUSTED, "a challenge for another statement");
    if (!gm_hash_equal(&commitment, committed))
        return gm_error_set(err, GM_UNTRUSTED,
                            "a challenge that the broker chose after it saw the result: its nonce "
                            "is not the one to which the lease had committed");
    if (challenge.samples > GM_AUDIT_SAMPLES_MAX)
        return gm_error_set(err, GM_UNTRUSTED, "a challenge of %llu samples, expected at most %d",
                            (unsigned long long)challenge.samples, GM_AUDIT_SAMPLES_MAX);
    if (!gm_profile_find(worker->lease.profile, &profile) || !gm_profile_is_exact(profile))
        return gm_error_set(err, GM_UNTRUSTED, "a challenge to a task of %s, which has no trace",
                            worker->lease.profile);
    return GM_OK;
}

enum gm_status gm_worker_answer_sign(struct gm_worker *worker,
                                     const struct gm_worker_answer *answer, uint64_t unix_s,
                                     struct gm_error *err)
{
    struct gm_answer_token token = {
        .audience = gm_key_thumbprint(&worker->config.broker),
        .issued_s = unix_s,
        .challenge = gm_token_hash(gm_buf_view(&worker->challenge)),
        .root = answer->root,
        .size_bytes = answer->size_bytes,
    };
    memcpy(token.lease, worker->lease.lease, sizeof token.lease);
    gm_buf_fini(&worker->answer);
    gm_buf_init(&worker->answer, GM_TOKEN_BYTES_MAX);
    return gm_answer_token_sign(&token, worker->config.key, &worker->answer, err);
}

static void attestation_fill(const struct gm_worker *worker, const struct gm_worker_done *done,
                             uint64_t unix_s, struct gm_attestation *out)
{
    const struct gm_lease_token *lease = &worker->lease;
    *out = (struct gm_attestation){
        .audience = gm_key_thumbprint(&worker->config.broker),
        .issued_s = unix_s,
        .work = {.task = lease->task,
                 .program = lease->program,
                 .inputs_root = done->inputs_root,
                 .outputs_root = done->outputs_root,
                 .has_trace = done->has_trace,
                 .trace_root = done->trace_root,
                 .record_count = done->record_count,
                 .flops = done->flops,
                 .status = done->diverged ? GM_WORK_DIVERGED : GM_WORK_DONE,
                 .has_place = done->has_place,
                 .bad_iteration = done->bad_iteration,
                 .bad_op = done->bad_op,
                 .bad_output = done->bad_output,
                 .bad_tile = done->bad_tile},
        .time = {.nonce_ns = worker->lease_ns,
                 .first_kernel_ns = done->first_kernel_ns,
                 .root_ns = done->root_ns,
                 .device_busy_ns = done->busy_ns},
        .chain = {.sequence = worker->turn.sequence, .previous = worker->turn.previous},
    };
    memcpy(out->nonce, lease->nonce, sizeof out->nonce);
    memcpy(out->work.lease, lease->lease, sizeof out->work.lease);
    memcpy(out->chain.instance, worker->turn.instance, sizeof out->chain.instance);
    (void)snprintf(out->software, sizeof out->software, "%s", worker->config.software);
    (void)snprintf(out->version, sizeof out->version, "%s", worker->config.version);
    (void)snprintf(out->work.profile, sizeof out->work.profile, "%s", lease->profile);
}

enum gm_status gm_worker_sign(const struct gm_worker *worker, const struct gm_worker_done *done,
                              uint64_t unix_s, struct gm_buf *out, struct gm_error *err)
{
    struct gm_attestation attestation;
    attestation_fill(worker, done, unix_s, &attestation);
    gm_buf_fini(out);
    gm_buf_init(out, GM_TOKEN_BYTES_MAX);
    return gm_attestation_sign(&attestation, worker->config.key, out, err);
}

enum gm_status gm_worker_attest(struct gm_worker *worker, const struct gm_worker_done *done,
                                uint64_t unix_s, struct gm_error *err)
{
    GM_TRY(gm_worker_sign(worker, done, unix_s, &worker->attestation, err));
    worker->turn.previous = gm_token_hash(gm_buf_view(&worker->attestation));
    worker->turn.sequence++;
    return GM_OK;
}
