#include "prover.h"

#include "gm_test.h"

#include <string.h>

#include "backends/registry.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_answer.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/audit.h"
#include "verification/proof/fraud/fraud.h"

static struct gm_bytes view(const struct prover_token *token)
{
    return (struct gm_bytes){token->data, token->size_bytes};
}

static void keep(struct prover_token *token, struct gm_bytes bytes)
{
    cr_assert(bytes.size_bytes > 0 && bytes.size_bytes <= sizeof token->data);
    memcpy(token->data, bytes.data, bytes.size_bytes);
    token->size_bytes = bytes.size_bytes;
}

const struct gm_key *prover_key(const struct prover *p)
{
    return &p->desk.keys[GM_DESK_WORKER];
}

static enum gm_status program_give(void *ctx, const struct gm_hash *name, struct gm_buf *out,
                                   struct gm_error *err)
{
    const struct prover *p = ctx;
    (void)name;
    (void)err;
    return gm_program_encode(p->program, out);
}

static enum gm_status nothing_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                   void *out, uint64_t size_bytes, struct gm_error *err)
{
    (void)ctx, (void)root, (void)offset_bytes, (void)out, (void)size_bytes;
    return gm_error_set(err, GM_NOT_FOUND, "a chain reads nothing");
}

void prover_init(struct prover *p)
{
    const struct gm_device_options options = {.thread_count = 1};
    const struct gm_task_source source = {
        .ctx = p, .program = program_give, .read = nothing_read, .data = nothing_read};
    memset(p, 0, sizeof *p);
    gm_desk_init(&p->desk);
    p->desk.checks_held = true;
    gm_buf_init(&p->bytes, GM_AUDIT_ANSWER_MAX);
    cr_assert(gm_capacity_shape_for(GM_CAPACITY_RATE, PROVER_CLAIM, PROVER_MEMORY, PROVER_SECONDS,
                                    &p->chain));
    cr_assert_eq(p->chain.size, 64);
    cr_assert_eq(gm_capacity_program(&p->chain, &p->program, &p->err), GM_OK);
    cr_assert_eq(gm_device_open("cpu", &options, &p->device, &p->err), GM_OK, "%s", p->err.text);
    cr_assert_eq(gm_executor_new(p->device, &source, true, &p->executor, &p->err), GM_OK);
}

static void work_drop(struct prover *p)
{
    gm_task_result_drop(p->executor, &p->result);
    gm_task_fini(&p->task);
    p->task = (struct gm_task){.input_count = 0};
    p->bytes.size_bytes = 0;
}

void prover_fini(struct prover *p)
{
    work_drop(p);
    gm_executor_free(p->executor);
    p->device->ops->close(p->device);
    gm_program_free(p->program);
    gm_buf_fini(&p->bytes);
    gm_desk_fini(&p->desk);
}

struct gm_message prover_asking(uint8_t request)
{
    struct gm_message ask = {.type = GM_MESSAGE_PROVE_ASK};
    ask.prove_ask = (struct gm_msg_prove_ask){.memory_bytes = PROVER_MEMORY,
                                              .flops_per_s = PROVER_CLAIM,
                                              .seconds = PROVER_SECONDS,
                                              .kind = GM_CAPACITY_RATE};
    ask.prove_ask.request[0] = request;
    memcpy(ask.prove_ask.device, PROVER_DEVICE, GM_ID_BYTES);
    return ask;
}

const struct gm_message *prover_ask(struct prover *p, uint8_t request)
{
    const struct gm_message ask = prover_asking(request);
    return gm_desk_ask(&p->desk, GM_DESK_WORKER, &ask);
}

void prover_took(struct prover *p, const struct gm_message *reply)
{
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE);
    work_drop(p);
    keep(&p->lease, reply->lease.token);
    cr_assert_eq(gm_task_decode(reply->lease.task, &p->task, NULL), GM_OK);
    p->chain = (struct gm_capacity_shape){(uint32_t)reply->lease.chain_size,
                                          (uint32_t)reply->lease.chain_steps, p->task.profile};
    gm_program_free(p->program);
    p->program = NULL;
    cr_assert_eq(gm_capacity_program(&p->chain, &p->program, &p->err), GM_OK, "%s", p->err.text);
    cr_assert_eq(gm_lease_token_open(&p->terms, view(&p->lease), NULL), GM_OK);
}

void prover_take(struct prover *p, uint8_t request)
{
    prover_took(p, prover_ask(p, request));
}

void prover_compute_in(struct prover *p, uint64_t seed, uint64_t time_ms)
{
    struct gm_task task;
    cr_assert_eq(gm_task_init(&task, p->task.input_count), GM_OK);
    task.program = p->task.program;
    task.seed = seed;
    task.profile = p->task.profile;
    cr_assert_eq(gm_executor_run(p->executor, &task, &p->result, &p->err), GM_OK, "%s",
                 p->err.text);
    gm_task_fini(&task);
    gm_desk_tick(&p->desk, time_ms);
}

void prover_compute(struct prover *p, uint64_t seed)
{
    prover_compute_in(p, seed, 2000);
}

const struct gm_message *prover_attest(struct prover *p)
{
    struct gm_buf token;
    struct gm_attestation said = {
        .audience = gm_key_thumbprint(&p->desk.keys[1].public_key),
        .issued_s = 1,
        .software = "test",
        .version = "1",
        .work = {.task = p->terms.task,
                 .program = p->terms.program,
                 .inputs_root = p->terms.inputs_root,
                 .outputs_root = p->result.outputs_root,
                 .has_trace = true,
                 .trace_root = p->result.trace_root,
                 .record_count = p->result.record_count,
                 .flops = p->result.flops},
    };
    struct gm_message message = {.type = GM_MESSAGE_ATTEST};
    memcpy(said.work.profile, p->terms.profile, sizeof said.work.profile);
    memcpy(said.nonce, p->terms.nonce, sizeof said.nonce);
    memcpy(said.work.lease, p->terms.lease, sizeof said.work.lease);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_attestation_sign(&said, prover_key(p), &token, NULL), GM_OK);
    keep(&p->attestation, gm_buf_view(&token));
    gm_buf_fini(&token);
    memcpy(message.attest.lease, p->terms.lease, GM_ID_BYTES);
    message.attest.token = view(&p->attestation);
    message.attest.roots = (struct gm_bytes){p->result.outputs[0].root.bytes, GM_ROOT_BYTES};
    const struct gm_message *reply = gm_desk_ask(&p->desk, GM_DESK_WORKER, &message);
    if (reply->type == GM_MESSAGE_RECEIPT) {
        keep(&p->receipt, reply->receipt.token);
        keep(&p->challenge, reply->receipt.challenge);
    }
    return reply;
}

/* ---- the answer and its check ---- */

static enum gm_status values_tap(void *ctx, const struct gm_tap *tap, struct gm_error *err)
{
    const struct prover *p = ctx;
    return gm_executor_tap(p->executor, tap, err);
}

struct opened {
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct gm_audit_case audit;
};

static void case_open(const struct prover *p, struct opened *out)
{
    cr_assert_eq(gm_attestation_open(&out->attestation, view(&p->attestation), NULL), GM_OK);
    cr_assert_eq(gm_challenge_token_open(&out->challenge, view(&p->challenge), NULL), GM_OK);
    out->audit = (struct gm_audit_case){.program = p->program,
                                        .task = &p->task,
                                        .attestation = &out->attestation,
                                        .attestation_token = view(&p->attestation),
                                        .challenge = &out->challenge,
                                        .challenge_token = view(&p->challenge),
                                        .lease_token = view(&p->lease)};
}

static enum gm_status columns_read(void *ctx, gm_value value, uint64_t first, void *out,
                                   struct gm_error *err)
{
    const struct prover *p = ctx;
    return gm_executor_columns_read(p->executor, value, first, out, err);
}

void prover_recall(struct prover *p, bool spoilt)
{
    struct opened opened;
    struct gm_hash hash;
    const struct gm_capacity_source source = {p, columns_read};
    struct gm_message message = {.type = GM_MESSAGE_RECALL};
    case_open(p, &opened);
    cr_assert_eq(gm_capacity_recall(&opened.audit, &source, &hash, &p->err), GM_OK, "%s",
                 p->err.text);
    memcpy(message.recall.lease, p->terms.lease, GM_ID_BYTES);
    memcpy(message.recall.hash, hash.bytes, GM_ROOT_BYTES);
    message.recall.hash[0] ^= spoilt;
    cr_assert_eq(gm_desk_ask(&p->desk, GM_DESK_WORKER, &message)->type, GM_MESSAGE_OK);
}

const struct gm_message *prover_pledge(struct prover *p)
{
    struct opened opened;
    struct gm_buf token;
    const struct gm_audit_values values = {p, values_tap};
    const struct gm_audit_known known = {p, nothing_read};
    struct gm_message message = {.type = GM_MESSAGE_ANSWER};
    case_open(p, &opened);
    cr_assert_eq(gm_audit_answer_make(&opened.audit, p->result.records, p->result.record_count,
                                      &values, &known, &p->bytes, &p->err),
                 GM_OK, "%s", p->err.text);
    struct gm_answer_token said = {.audience = gm_key_thumbprint(&p->desk.keys[1].public_key),
                                   .issued_s = 1,
                                   .challenge = gm_token_hash(view(&p->challenge)),
                                   .root = gm_blake3(p->bytes.data, p->bytes.size_bytes),
                                   .size_bytes = p->bytes.size_bytes};
    memcpy(said.lease, p->terms.lease, sizeof said.lease);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_answer_token_sign(&said, prover_key(p), &token, NULL), GM_OK);
    keep(&p->answer, gm_buf_view(&token));
    gm_buf_fini(&token);
    memcpy(message.answer.lease, p->terms.lease, GM_ID_BYTES);
    message.answer.token = view(&p->answer);
    return gm_desk_ask(&p->desk, GM_DESK_WORKER, &message);
}

const struct gm_message *prover_says(struct prover *p, enum gm_message_type type)
{
    struct gm_message message = {.type = type};
    if (type == GM_MESSAGE_RELEASE)
        memcpy(message.release.lease, p->terms.lease, GM_ID_BYTES);
    else if (type == GM_MESSAGE_UPLOADED)
        memcpy(message.uploaded.lease, p->terms.lease, GM_ID_BYTES);
    else
        memcpy(message.verdict_ask.lease, p->terms.lease, GM_ID_BYTES);
    if (type == GM_MESSAGE_RELEASE)
        message.release.reason = GM_RELEASE_DRAIN;
    return gm_desk_ask(&p->desk, GM_DESK_WORKER, &message);
}

void prover_upload(struct prover *p)
{
    struct gm_hash root = gm_blake3(p->bytes.data, p->bytes.size_bytes);
    cr_assert_eq(gm_broker_may_write(p->desk.broker, &prover_key(p)->public_key,
                                     &p->result.outputs[0].root, 4096, p->terms.lease),
                 GM_REFUSED, "nobody wants the output");
    cr_assert_eq(gm_broker_may_write(p->desk.broker, &prover_key(p)->public_key, &root,
                                     p->bytes.size_bytes, p->terms.lease),
                 GM_OK);
    gm_blob_set_add(&p->desk.blobs, &root);
    cr_assert_eq(prover_says(p, GM_MESSAGE_UPLOADED)->verdict.state, GM_VERDICT_PENDING);
    cr_assert_eq(p->desk.out.check_count, 1);
    const struct gm_broker_check *check = &p->desk.out.checks[0];
    cr_assert_eq(check->chain.size, p->chain.size);
    cr_assert_eq(check->chain.steps, p->chain.steps);
    cr_assert(gm_bytes_equal(check->challenge, view(&p->challenge)));
    p->has_recall = check->has_recall;
    p->recall = check->recall;
}

enum gm_audit_outcome prover_check(struct prover *p)
{
    static const enum gm_broker_outcome outcomes[] = {[GM_AUDIT_RIGHT] = GM_BROKER_OUTCOME_RIGHT,
                                                      [GM_AUDIT_WRONG] = GM_BROKER_OUTCOME_WRONG,
                                                      [GM_AUDIT_UNANSWERED] =
                                                          GM_BROKER_OUTCOME_UNANSWERED};
    struct opened opened;
    struct gm_audit_result result;
    struct gm_buf proof;
    const struct gm_audit_known known = {p, nothing_read};
    gm_buf_init(&proof, GM_FRAUD_BYTES_MAX);
    case_open(p, &opened);
    cr_assert_eq(gm_audit_check(&opened.audit, gm_buf_view(&p->bytes), &known, &result, &p->err),
                 GM_OK, "%s", p->err.text);
    if (result.outcome == GM_AUDIT_WRONG)
        cr_assert_eq(gm_fraud_make(&opened.audit, view(&p->answer), gm_buf_view(&p->bytes), &known,
                                   &result, &proof, &p->err),
                     GM_OK, "%s", p->err.text);
    struct gm_hash recalled = {{0}};
    if (result.outcome == GM_AUDIT_RIGHT)
        cr_assert_eq(
            gm_capacity_recall_opened(&opened.audit, gm_buf_view(&p->bytes), &recalled, &p->err),
            GM_OK, "%s", p->err.text);
    struct gm_broker_checked checked = {.outcome = outcomes[result.outcome],
                                        .tile_count = result.tile_count,
                                        .recalled =
                                            p->has_recall && gm_hash_equal(&recalled, &p->recall),
                                        .text = result.text,
                                        .proof = gm_buf_view(&proof)};
    struct gm_broker_event event = {.kind = GM_BROKER_CHECKED, .checked = &checked};
    memcpy(checked.lease, p->terms.lease, GM_ID_BYTES);
    gm_desk_event(&p->desk, &event);
    gm_buf_fini(&proof);
    return result.outcome;
}

void prover_prove_in(struct prover *p, uint64_t time_ms)
{
    prover_compute_in(p, p->task.seed, time_ms);
    cr_assert_eq(prover_attest(p)->type, GM_MESSAGE_RECEIPT);
    cr_assert_eq(prover_pledge(p)->type, GM_MESSAGE_OK);
    prover_upload(p);
    cr_assert_eq(prover_check(p), GM_AUDIT_RIGHT);
}

enum gm_finding prover_finding(struct prover *p, uint64_t state)
{
    struct gm_verdict_token said;
    const struct gm_message *reply = prover_says(p, GM_MESSAGE_VERDICT_ASK);
    cr_assert_eq(reply->type, GM_MESSAGE_VERDICT);
    cr_assert_eq(reply->verdict.state, state);
    keep(&p->verdict, reply->verdict.token);
    cr_assert_eq(gm_verdict_token_open(&said, view(&p->verdict), NULL), GM_OK);
    return said.finding;
}

void prover_greet(struct prover *p, uint8_t slot, const uint8_t *device, uint64_t flops_per_s)
{
    struct gm_message message = {.type = GM_MESSAGE_HELLO};
    memcpy(message.hello.device, device, GM_ID_BYTES);
    message.hello.slot = slot;
    message.hello.profiles = GM_PROFILES_ALL;
    message.hello.flops_per_s = flops_per_s;
    cr_assert_eq(gm_desk_ask(&p->desk, GM_DESK_WORKER, &message)->type, GM_MESSAGE_HELLO_OK);
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK};
    ask.lease_ask.request[1] = 1; /* others count in the first byte */
    ask.lease_ask.slot = slot;
    ask.lease_ask.profiles = GM_PROFILES_ALL;
    cr_assert_eq(gm_desk_ask(&p->desk, GM_DESK_WORKER, &ask)->type, GM_MESSAGE_LEASE_NONE);
}

uint64_t prover_rate(const struct prover *p, const uint8_t *device)
{
    const struct gm_broker_proven *proven = gm_broker_proven_find(
        gm_broker_worker_find(p->desk.broker, &prover_key(p)->public_key), device);
    return proven == NULL ? 0 : proven->flops_per_s;
}

void prover_expect_error(const struct gm_message *reply, enum gm_status status)
{
    cr_assert_eq(reply->type, GM_MESSAGE_ERROR);
    cr_assert_eq(reply->error.status, status, "%.*s", (int)reply->error.text.size_bytes,
                 (const char *)reply->error.text.data);
}

struct gm_capacity_proof prover_proof(const struct prover *p)
{
    return (struct gm_capacity_proof){p->chain,          view(&p->lease),   view(&p->attestation),
                                      view(&p->receipt), view(&p->verdict), view(&p->challenge),
                                      view(&p->answer)};
}
