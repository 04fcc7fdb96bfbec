#include "verification/proof/capacity/capacity_proof.h"

#include <string.h>

#include "foundations/tensors/task.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_challenge.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_verdict.h"

struct tokens {
    struct gm_lease_token lease;
    struct gm_attestation attestation;
    struct gm_receipt_token receipt;
    struct gm_verdict_token verdict;
    struct gm_challenge_token challenge; /* of a verdict by audit */
    struct gm_hash worker, broker;       /* thumbprints of whom the reader means */
    struct gm_hash attestation_hash;
    struct gm_capacity_shape shape; /* with the lease's profile */
};

static enum gm_status expect(bool fits, struct gm_error *err, const char *what)
{
    return fits ? GM_OK : gm_error_set(err, GM_UNTRUSTED, "proof of capacity: %s", what);
}

static bool id_equal(const uint8_t *a, const uint8_t *b)
{
    return memcmp(a, b, GM_TOKEN_ID_BYTES) == 0;
}

static enum gm_status tokens_open(const struct gm_capacity_proof *proof, struct tokens *t,
                                  struct gm_error *err)
{
    GM_TRY(gm_lease_token_open(&t->lease, proof->lease, err));
    GM_TRY(gm_attestation_open(&t->attestation, proof->attestation, err));
    GM_TRY(gm_receipt_token_open(&t->receipt, proof->receipt, err));
    GM_TRY(gm_verdict_token_open(&t->verdict, proof->verdict, err));
    t->attestation_hash = gm_token_hash(proof->attestation);
    t->shape = proof->shape;
    return expect(
        gm_profile_find(t->lease.profile, &t->shape.profile) &&
            (t->shape.profile == GM_PROFILE_EXACT || gm_profile_is_tensor(t->shape.profile)),
        err, "the task is not an exact one");
}

static enum gm_status signers_check(const struct tokens *t, const struct gm_key_public *worker,
                                    const struct gm_key_public *broker, struct gm_error *err)
{
    GM_TRY(expect(gm_key_public_equal(&t->lease.broker, broker) &&
                      gm_key_public_equal(&t->receipt.broker, broker) &&
                      gm_key_public_equal(&t->verdict.broker, broker),
                  err, "another broker signed it"));
    GM_TRY(expect(gm_key_public_equal(&t->attestation.worker, worker), err,
                  "another worker's attestation"));
    return expect(gm_hash_equal(&t->lease.worker, &t->worker) &&
                      gm_hash_equal(&t->receipt.worker, &t->worker) &&
                      gm_hash_equal(&t->verdict.worker, &t->worker) &&
                      gm_hash_equal(&t->attestation.audience, &t->broker),
                  err, "its tokens are meant for others");
}

static enum gm_status chain_check(const struct tokens *t, struct gm_error *err)
{
    const struct gm_work *work = &t->attestation.work;
    GM_TRY(expect(gm_hash_equal(&t->receipt.attestation, &t->attestation_hash) &&
                      gm_hash_equal(&t->verdict.attestation, &t->attestation_hash),
                  err, "receipt or verdict is about another attestation"));
    GM_TRY(expect(id_equal(work->lease, t->lease.lease) &&
                      id_equal(t->receipt.lease, t->lease.lease) &&
                      id_equal(t->verdict.lease, t->lease.lease) &&
                      memcmp(t->attestation.nonce, t->lease.nonce, GM_TOKEN_NONCE_BYTES) == 0,
                  err, "its tokens are of several leases"));
    return expect(gm_hash_equal(&work->task, &t->lease.task) &&
                      gm_hash_equal(&work->program, &t->lease.program) &&
                      gm_hash_equal(&work->inputs_root, &t->lease.inputs_root) &&
                      strcmp(work->profile, t->lease.profile) == 0,
                  err, "the attestation is about another task than the lease");
}

/* Challenge and answer, which a verdict by audit rests on. */
static enum gm_status audit_check(const struct gm_capacity_proof *proof, struct tokens *t,
                                  struct gm_error *err)
{
    const struct gm_challenge_token *challenge = &t->challenge;
    struct gm_answer_token answer;
    GM_TRY(gm_challenge_token_open(&t->challenge, proof->challenge, err));
    GM_TRY(gm_answer_token_open(&answer, proof->answer, err));
    struct gm_hash challenge_hash = gm_token_hash(proof->challenge);
    struct gm_hash answer_hash = gm_token_hash(proof->answer);
    struct gm_hash commitment = gm_audit_commitment(challenge->nonce);
    GM_TRY(expect(gm_key_public_equal(&challenge->broker, &t->lease.broker) &&
                      gm_key_public_equal(&answer.worker, &t->attestation.worker),
                  err, "another signed the challenge or the answer"));
    GM_TRY(expect(gm_hash_equal(&commitment, &t->lease.audit), err,
                  "the challenge is not the one that the lease committed to"));
    GM_TRY(expect(gm_hash_equal(&challenge->attestation, &t->attestation_hash) &&
                      id_equal(challenge->lease, t->lease.lease) &&
                      id_equal(answer.lease, t->lease.lease) &&
                      gm_hash_equal(&answer.challenge, &challenge_hash),
                  err, "challenge and answer belong to another attestation"));
    return expect(t->verdict.has_challenge && t->verdict.has_answer &&
                      gm_hash_equal(&t->verdict.challenge, &challenge_hash) &&
                      gm_hash_equal(&t->verdict.answer, &answer_hash),
                  err, "the verdict is about another challenge or answer");
}

/* The task that nonce and keys give: nobody chose its numbers. */
static enum gm_status task_fits(const struct tokens *t, const struct gm_program *program,
                                bool *fits, struct gm_error *err)
{
    struct gm_task task;
    struct gm_hash hash;
    if (gm_task_init(&task, program->input_count) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to check a proof of capacity");
    enum gm_status status = gm_program_hash(program, &task.program);
    task.profile = t->shape.profile;
    task.seed = gm_capacity_seed(t->lease.nonce, &t->attestation.worker, &t->lease.broker);
    if (status == GM_OK)
        status = gm_task_hash(&task, &hash);
    *fits = status == GM_OK && t->lease.seed == task.seed && t->lease.iterations == 1 &&
            gm_hash_equal(&t->lease.program, &task.program) &&
            gm_hash_equal(&t->lease.task, &hash) &&
            t->attestation.work.flops == gm_program_flops(program);
    gm_task_fini(&task);
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "cannot encode a task");
}

static enum gm_status task_check(const struct tokens *t, struct gm_error *err)
{
    struct gm_program *program = NULL;
    bool fits = false;
    GM_TRY(gm_capacity_program(&t->shape, &program, err));
    enum gm_status status = task_fits(t, program, &fits, err);
    gm_program_free(program);
    GM_TRY(status);
    return expect(fits, err, "its task is no chain of this shape from this nonce and these keys");
}

/* What the recall says of the steps that the challenge drew. */
static enum gm_status memory_prove(const struct tokens *t, struct gm_capacity_proven *out,
                                   struct gm_error *err)
{
    struct gm_program *program = NULL;
    const struct gm_task task = {.iterations = 1};
    uint64_t step_count = 0;
    out->recall_ns = t->verdict.recall_ns;
    if (out->recall_ns == 0)
        return GM_OK;
    GM_TRY(gm_capacity_program(&t->shape, &program, err));
    const struct gm_audit_case audit = {
        .program = program, .task = &task, .challenge = &t->challenge};
    enum gm_status status = gm_capacity_steps_drawn(&audit, &step_count, err);
    gm_program_free(program);
    out->memory_bytes = gm_capacity_memory(&t->shape, out->elapsed_ns, out->recall_ns, step_count);
    return status;
}

static enum gm_status refuse(struct gm_error *err, const char *what)
{
    return gm_error_set(err, GM_REFUSED, "proof of capacity: %s", what);
}

enum gm_status gm_capacity_proof_check(const struct gm_capacity_proof *proof,
                                       const struct gm_key_public *worker,
                                       const struct gm_key_public *broker,
                                       struct gm_capacity_proven *out, struct gm_error *err)
{
    struct tokens t = {.worker = gm_key_thumbprint(worker), .broker = gm_key_thumbprint(broker)};
    GM_TRY(tokens_open(proof, &t, err));
    if (gm_key_public_equal(worker, broker))
        return refuse(err, "a key cannot challenge itself");
    GM_TRY(signers_check(&t, worker, broker, err));
    GM_TRY(chain_check(&t, err));
    GM_TRY(task_check(&t, err));
    bool replayed = t.verdict.finding == GM_FINDING_REPLAYED;
    if (t.attestation.work.status != GM_WORK_DONE)
        return refuse(err, "the chain ended with NaN or infinity");
    if (!replayed && t.verdict.finding != GM_FINDING_AUDITED)
        return refuse(err, "the broker's verdict is neither audited nor replayed");
    if (!replayed)
        GM_TRY(audit_check(proof, &t, err));
    *out = (struct gm_capacity_proven){
        .profile = t.shape.profile,
        .flops = t.attestation.work.flops,
        .elapsed_ns = gm_receipt_elapsed_ns(&t.receipt),
        .tile_count = replayed ? UINT64_MAX : t.verdict.tile_count,
        .issued_s = t.verdict.issued_s,
    };
    if (out->elapsed_ns == 0)
        return refuse(err, "the receipt says no time");
    if (!replayed && t.shape.profile == GM_PROFILE_EXACT)
        GM_TRY(memory_prove(&t, out, err));
    out->flops_per_s = gm_capacity_rate(out->flops, out->elapsed_ns, out->tile_count);
    return out->flops_per_s > 0 ? GM_OK : refuse(err, "too few tiles were checked");
}
