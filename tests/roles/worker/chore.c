#include "chore.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "gm_test.h"

static struct gm_hash program_make(struct blobs *blobs, uint32_t side)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program = NULL;
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", shape_f32(side, side));
    gm_value y = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){x, x}, NULL, 0, NULL);
    gm_builder_output(b, "y", y);
    gm_builder_output(b, "sum", gm_builder_node(b, GM_OP_SUM, 1, &y, NULL, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    return blobs_put_program(blobs, program);
}

void chore_init(struct chore *chore, struct blobs *blobs, uint32_t side)
{
    struct gm_tensor_desc desc = shape_f32(side, side);
    float *x = gm_mem_new((size_t)side * side, sizeof *x);
    cr_assert_not_null(x);
    for (uint32_t i = 0; i < side * side; i++)
        x[i] = (float)(i % 97);
    chore->input = blobs_put_tensor(blobs, &desc, x);
    chore->program = program_make(blobs, side);
    gm_mem_free(x);
}

struct gm_task chore_task(const struct chore *chore, uint32_t step, enum gm_profile profile)
{
    struct gm_task task;
    cr_assert_eq(gm_task_init(&task, 1), GM_OK);
    task.program = chore->program;
    task.step = step;
    task.profile = profile;
    task.inputs[0].kind = GM_TASK_INPUT_TENSOR;
    task.inputs[0].root = chore->input;
    return task;
}

static void task_encode(const struct chore *chore, uint32_t step, enum gm_profile profile,
                        struct gm_buf *out)
{
    struct gm_task task = chore_task(chore, step, profile);
    cr_assert_eq(gm_task_encode(&task, out), GM_OK);
    gm_task_fini(&task);
}

void chore_lease(const struct chore *chore, const struct depot *depot, struct gm_request *request,
                 const uint8_t lease[static GM_ID_BYTES], uint32_t step, enum gm_profile profile)
{
    struct gm_buf task;
    struct gm_buf token;
    gm_buf_init(&task, GM_TASK_ENCODED_MAX);
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    task_encode(chore, step, profile, &task);
    struct gm_lease_token said = {
        .worker = gm_key_thumbprint(&depot->worker.public_key),
        .issued_s = 1700000000,
        .task = gm_blake3(task.data, task.size_bytes),
        .program = chore->program,
        .iterations = 1,
        .deadline_unix_ms = 4000000000000,
    };
    (void)snprintf(said.profile, sizeof said.profile, "%s", gm_profile_name(profile));
    memcpy(said.lease, lease, GM_ID_BYTES);
    uint8_t nonce[GM_TOKEN_NONCE_BYTES];
    gm_audit_nonce(nonce, &depot->key, said.lease, said.nonce);
    said.audit = gm_audit_commitment(nonce);
    cr_assert_eq(gm_lease_token_sign(&said, &depot->key, &token, NULL), GM_OK);
    struct gm_message reply = {.type = GM_MESSAGE_LEASE};
    reply.lease.token = gm_buf_view(&token);
    reply.lease.task = gm_buf_view(&task);
    reply.lease.deadline_ms = 600000;
    reply.lease.by_processor = chore->by_processor;
    reply.lease.late_count = chore->late_count;
    gm_request_reply(request, &reply);
    gm_buf_fini(&token);
    gm_buf_fini(&task);
}

/* The lease's own nonce is zero, as chore_lease makes it. */
static void challenge_make(const struct depot *depot, const struct gm_msg_attest *attest,
                           enum gm_challenge_kind kind, struct gm_buf *out)
{
    static const uint8_t lease_nonce[GM_TOKEN_NONCE_BYTES];
    struct gm_challenge_token challenge = {
        .worker = gm_key_thumbprint(&depot->worker.public_key),
        .attestation = gm_token_hash(attest->token),
        .samples = 8,
        .kind = kind,
        .deadline_unix_ms = 4000000000000,
    };
    memcpy(challenge.lease, attest->lease, GM_ID_BYTES);
    gm_audit_nonce(challenge.nonce, &depot->key, attest->lease, lease_nonce);
    cr_assert_eq(gm_challenge_token_sign(&challenge, &depot->key, out, NULL), GM_OK);
}

struct gm_attestation chore_receipt(const struct depot *depot, struct gm_request *request)
{
    return chore_audit(depot, request, 0, NULL);
}

struct gm_attestation chore_audit(const struct depot *depot, struct gm_request *request,
                                  enum gm_challenge_kind kind, struct gm_buf *challenge)
{
    const struct gm_msg_attest *attest = &gm_request_message(request)->attest;
    struct gm_attestation said;
    struct gm_buf token;
    gm_buf_init(&token, GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_attestation_open(&said, attest->token, NULL), GM_OK);
    cr_assert_arr_eq(said.work.lease, attest->lease, GM_ID_BYTES);
    cr_assert_eq(attest->roots.size_bytes, 2 * GM_HASH_SIZE);
    struct gm_receipt_token receipt = {
        .worker = gm_key_thumbprint(gm_request_peer(request)),
        .attestation = gm_token_hash(attest->token),
    };
    memcpy(receipt.lease, attest->lease, GM_ID_BYTES);
    cr_assert_eq(gm_receipt_token_sign(&receipt, &depot->key, &token, NULL), GM_OK);
    struct gm_message reply = {.type = GM_MESSAGE_RECEIPT};
    reply.receipt.token = gm_buf_view(&token);
    if (challenge != NULL) {
        challenge_make(depot, attest, kind, challenge);
        reply.receipt.challenge = gm_buf_view(challenge);
    }
    gm_request_reply(request, &reply);
    gm_buf_fini(&token);
    return said;
}
