/* The tokens of a proof of capacity: what they prove, and that nothing else proves anything. */
#include <stdio.h>
#include <string.h>

#include "foundations/tensors/task.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_verdict.h"
#include "gm_test.h"
#include "verification/proof/capacity/capacity_proof.h"

enum { TILES = 400 };

/* What the tokens say before they are signed; tests change it. */
struct scene {
    struct gm_key worker, broker, stranger;
    struct gm_capacity_shape shape;
    uint8_t nonce[GM_TOKEN_NONCE_BYTES]; /* of the challenge */
    struct gm_lease_token lease;
    struct gm_attestation attestation;
    struct gm_receipt_token receipt;
    struct gm_challenge_token challenge;
    struct gm_answer_token answer;
    struct gm_verdict_token verdict;
    struct gm_buf tokens[6];
};

static struct gm_key key_of(uint8_t byte)
{
    struct gm_key key;
    uint8_t seed[GM_KEY_SIZE];
    memset(seed, byte, sizeof seed);
    gm_key_from_seed(&key, seed);
    return key;
}

static void task_name(struct scene *s)
{
    struct gm_program *program = NULL;
    struct gm_task task;
    cr_assert_eq(gm_capacity_program(&s->shape, &program, NULL), GM_OK);
    cr_assert_eq(gm_task_init(&task, program->input_count), GM_OK);
    cr_assert_eq(gm_program_hash(program, &task.program), GM_OK);
    task.seed = gm_capacity_seed(s->lease.nonce, &s->worker.public_key, &s->broker.public_key);
    s->lease.program = task.program;
    s->lease.seed = task.seed;
    cr_assert_eq(gm_task_hash(&task, &s->lease.task), GM_OK);
    s->attestation.work.task = s->lease.task;
    s->attestation.work.program = s->lease.program;
    s->attestation.work.flops = gm_program_flops(program);
    gm_task_fini(&task);
    gm_program_free(program);
}

static void scene_of(struct scene *s, uint8_t worker, uint8_t broker)
{
    memset(s, 0, sizeof *s);
    s->worker = key_of(worker);
    s->broker = key_of(broker);
    s->stranger = key_of(3);
    s->shape = (struct gm_capacity_shape){64, 16, GM_PROFILE_EXACT};
    memset(s->nonce, 8, sizeof s->nonce);
    memset(s->lease.nonce, 9, sizeof s->lease.nonce);
    memset(s->lease.lease, 4, sizeof s->lease.lease);
    s->lease.worker = gm_key_thumbprint(&s->worker.public_key);
    s->lease.iterations = 1;
    s->lease.audit = gm_audit_commitment(s->nonce);
    (void)snprintf(s->lease.profile, sizeof s->lease.profile, "exact-f32/1");
    task_name(s);
    s->attestation.audience = gm_key_thumbprint(&s->broker.public_key);
    memcpy(s->attestation.nonce, s->lease.nonce, sizeof s->lease.nonce);
    (void)snprintf(s->attestation.software, sizeof s->attestation.software, "gradmill");
    (void)snprintf(s->attestation.version, sizeof s->attestation.version, "0.1.0");
    s->attestation.work.has_trace = true;
    s->attestation.work.record_count = 16;
    (void)snprintf(s->attestation.work.profile, sizeof s->attestation.work.profile, "exact-f32/1");
    memcpy(s->attestation.work.lease, s->lease.lease, GM_TOKEN_ID_BYTES);
    s->receipt.worker = s->verdict.worker = s->challenge.worker = s->lease.worker;
    s->receipt.has_t0 = true;
    s->receipt.t0_ns = 1000;
    s->receipt.t1_ns = 1000 + 2000000000;
    s->verdict.finding = GM_FINDING_AUDITED;
    s->verdict.tile_count = TILES;
    s->challenge.kind = GM_CHALLENGE_TILES;
    s->answer.audience = s->attestation.audience;
}

static void scene_init(struct scene *s)
{
    scene_of(s, 1, 2);
}

static struct gm_bytes token(const struct scene *s, int i)
{
    return gm_buf_view(&s->tokens[i]);
}

/* Signs what is there, each naming the ones before it, and checks. */
static enum gm_status check(struct scene *s, const struct gm_key *lease_signer,
                            struct gm_capacity_proven *out, struct gm_error *err)
{
    for (int i = 0; i < 6; i++)
        gm_buf_init(&s->tokens[i], GM_TOKEN_BYTES_MAX);
    cr_assert_eq(gm_lease_token_sign(&s->lease, lease_signer, &s->tokens[0], NULL), GM_OK);
    cr_assert_eq(gm_attestation_sign(&s->attestation, &s->worker, &s->tokens[1], NULL), GM_OK);
    struct gm_hash attested = gm_token_hash(token(s, 1));
    s->receipt.attestation = s->verdict.attestation = s->challenge.attestation = attested;
    memcpy(s->receipt.lease, s->lease.lease, GM_TOKEN_ID_BYTES);
    memcpy(s->verdict.lease, s->lease.lease, GM_TOKEN_ID_BYTES);
    memcpy(s->challenge.lease, s->lease.lease, GM_TOKEN_ID_BYTES);
    memcpy(s->answer.lease, s->lease.lease, GM_TOKEN_ID_BYTES);
    memcpy(s->challenge.nonce, s->nonce, sizeof s->nonce);
    cr_assert_eq(gm_receipt_token_sign(&s->receipt, &s->broker, &s->tokens[2], NULL), GM_OK);
    cr_assert_eq(gm_challenge_token_sign(&s->challenge, &s->broker, &s->tokens[3], NULL), GM_OK);
    s->answer.challenge = s->verdict.challenge = gm_token_hash(token(s, 3));
    cr_assert_eq(gm_answer_token_sign(&s->answer, &s->worker, &s->tokens[4], NULL), GM_OK);
    s->verdict.answer = gm_token_hash(token(s, 4));
    s->verdict.has_challenge = s->verdict.has_answer = s->verdict.finding == GM_FINDING_AUDITED;
    cr_assert_eq(gm_verdict_token_sign(&s->verdict, &s->broker, &s->tokens[5], NULL), GM_OK);
    const struct gm_capacity_proof proof = {
        .shape = s->shape,
        .lease = token(s, 0),
        .attestation = token(s, 1),
        .receipt = token(s, 2),
        .challenge = token(s, 3),
        .answer = token(s, 4),
        .verdict = token(s, 5),
    };
    enum gm_status status =
        gm_capacity_proof_check(&proof, &s->worker.public_key, &s->broker.public_key, out, err);
    for (int i = 0; i < 6; i++)
        gm_buf_fini(&s->tokens[i]);
    return status;
}

static void expect(struct scene *s, enum gm_status status, const char *text)
{
    struct gm_capacity_proven proven;
    struct gm_error err = {.text = ""};
    cr_assert_eq(check(s, &s->broker, &proven, &err), status, "%s", err.text);
    cr_assert_not_null(strstr(err.text, text), "%s", err.text);
}

Test(capacity_proof, honest_tokens_prove_the_rate_of_the_chain)
{
    struct scene s;
    struct gm_capacity_proven proven;
    struct gm_error err = {.text = ""};
    scene_init(&s);
    cr_assert_eq(check(&s, &s.broker, &proven, &err), GM_OK, "%s", err.text);
    cr_assert_eq(proven.flops, s.attestation.work.flops);
    cr_assert_eq(proven.elapsed_ns, 2000000000);
    cr_assert_eq(proven.flops_per_s, gm_capacity_rate(proven.flops, proven.elapsed_ns, TILES));
    cr_assert(proven.flops_per_s > 0 && proven.flops_per_s < proven.flops / 2);
    cr_assert_eq(proven.memory_bytes, 0, "nothing was recalled");
    s.verdict.finding = GM_FINDING_REPLAYED;
    s.verdict.tile_count = 0;
    cr_assert_eq(check(&s, &s.broker, &proven, &err), GM_OK, "%s", err.text);
    cr_assert_ge(proven.flops_per_s, proven.flops / 2 - proven.flops / 1000);
}

Test(capacity_proof, a_prompt_recall_proves_memory)
{
    struct scene s;
    struct gm_capacity_proven proven;
    struct gm_error err = {.text = ""};
    scene_init(&s);
    s.shape.steps = 200;
    task_name(&s);
    s.challenge.samples = 128;
    s.verdict.recall_ns = 1000000;
    cr_assert_eq(check(&s, &s.broker, &proven, &err), GM_OK, "%s", err.text);
    const double all = 4.0 * 64 * 64 * 200;
    cr_assert(proven.memory_bytes > 0.36 * all && proven.memory_bytes < 0.41 * all);
    s.verdict.recall_ns = 900000000; /* almost half of the chain's own time */
    cr_assert_eq(check(&s, &s.broker, &proven, &err), GM_OK, "%s", err.text);
    cr_assert_eq(proven.memory_bytes, 0);
    cr_assert_gt(proven.flops_per_s, 0, "the rate does not depend on it");
}

Test(capacity_proof, nothing_is_proven_by_a_verdict_that_found_nothing_out)
{
    struct scene s;
    scene_init(&s);
    s.verdict.tile_count = 2;
    expect(&s, GM_REFUSED, "too few tiles");
    scene_init(&s);
    s.verdict.finding = GM_FINDING_ACCEPTED;
    s.verdict.tile_count = 0;
    expect(&s, GM_REFUSED, "neither audited nor replayed");
    scene_init(&s);
    s.receipt.has_t0 = false;
    expect(&s, GM_REFUSED, "says no time");
    scene_init(&s);
    s.attestation.work.status = GM_WORK_DIVERGED;
    expect(&s, GM_REFUSED, "NaN or infinity");
}

Test(capacity_proof, another_task_is_no_chain)
{
    struct scene s;
    scene_init(&s);
    s.shape.steps = 17; /* more than was done */
    expect(&s, GM_UNTRUSTED, "no chain of this shape");
    scene_init(&s);
    s.shape.size = 63;
    expect(&s, GM_INVALID, "multiple of 16");
    scene_init(&s);
    s.lease.seed++; /* numbers that the broker chose */
    expect(&s, GM_UNTRUSTED, "no chain of this shape");
    scene_init(&s);
    s.attestation.work.flops *= 2;
    expect(&s, GM_UNTRUSTED, "no chain of this shape");
    scene_init(&s);
    s.lease.iterations = 2;
    expect(&s, GM_UNTRUSTED, "no chain of this shape");
    scene_init(&s);
    (void)snprintf(s.lease.profile, sizeof s.lease.profile, "fast/1");
    (void)snprintf(s.attestation.work.profile, sizeof s.attestation.work.profile, "fast/1");
    expect(&s, GM_UNTRUSTED, "not an exact one");
}

Test(capacity_proof, tokens_of_others_or_of_several_leases_prove_nothing)
{
    struct scene s;
    struct gm_capacity_proven proven;
    struct gm_error err = {.text = ""};
    scene_init(&s);
    cr_assert_eq(check(&s, &s.stranger, &proven, &err), GM_UNTRUSTED);
    cr_assert_not_null(strstr(err.text, "another broker"), "%s", err.text);
    scene_init(&s);
    struct gm_key worker = s.worker;
    s.worker = s.stranger; /* who signs is not who the lease is for */
    cr_assert_eq(check(&s, &s.broker, &proven, &err), GM_UNTRUSTED);
    s.worker = worker;
    scene_init(&s);
    s.attestation.audience = gm_key_thumbprint(&s.stranger.public_key);
    expect(&s, GM_UNTRUSTED, "meant for others");
    scene_init(&s);
    s.attestation.nonce[0] ^= 1; /* computed before this lease */
    expect(&s, GM_UNTRUSTED, "several leases");
    scene_init(&s);
    s.attestation.work.task.bytes[0] ^= 1;
    expect(&s, GM_UNTRUSTED, "another task");
    scene_init(&s);
    s.nonce[0] ^= 1; /* a challenge that was chosen later */
    expect(&s, GM_UNTRUSTED, "not the one that the lease committed to");
}

Test(capacity_proof, a_key_that_challenges_itself_proves_nothing)
{
    struct scene s;
    scene_of(&s, 1, 1);
    expect(&s, GM_REFUSED, "a key cannot challenge itself");
}

Test(capacity_proof, bytes_that_are_no_tokens_are_refused)
{
    struct gm_capacity_proven proven;
    struct gm_key key = key_of(1);
    const struct gm_capacity_proof proof = {.shape = {64, 16}};
    cr_assert_eq(gm_capacity_proof_check(&proof, &key.public_key, &key.public_key, &proven, NULL),
                 GM_INVALID);
}
