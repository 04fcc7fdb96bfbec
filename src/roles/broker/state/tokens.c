#include "roles/broker/state/tokens.h"

#include <assert.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/audit_seed.h"
#include "foundations/trust/cbor/record.h"
#include "foundations/trust/token/attestation.h"
#include "foundations/trust/token/token_answer.h"
#include "foundations/trust/token/token_lease.h"
#include "foundations/trust/token/token_receipt.h"
#include "foundations/trust/token/token_verdict.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

/* Keeps what a signer appended, when it did. */
static enum gm_status keep(enum gm_status status, struct gm_buf *token, struct gm_broker_text *out)
{
    if (status == GM_OK)
        status = gm_broker_text_set(out, gm_buf_view(token));
    gm_buf_fini(token);
    return status;
}

struct gm_broker_work gm_broker_work_of(const struct gm_broker_job *job, struct gm_task_id task)
{
    const struct gm_program *program = gm_graph_program(&job->recipe, &job->programs, task);
    return (struct gm_broker_work){
        .program = program,
        .flops = gm_graph_flops(&job->recipe, &job->programs, task),
        .name = gm_graph_program_name(&job->recipe, task),
        .profile = gm_graph_task_profile(&job->recipe, task),
    };
}

enum gm_status gm_broker_sign_lease(struct gm_broker *broker, const struct gm_broker_work *work,
                                    struct gm_broker_lease *lease, uint64_t seed)
{
    struct gm_lease_token token = {
        .worker = gm_key_thumbprint(&lease->key),
        .issued_s = lease->granted_unix_ms / 1000,
        .task = lease->task_name,
        .program = *work->name,
        .inputs_root = lease->inputs_root,
        .iterations = work->steps == 0 ? 1 : work->steps,
        .seed = seed,
        .price = lease->price,
        .deadline_unix_ms = lease->granted_unix_ms + lease->length_ms,
    };
    if (token.price != 0) {
        token.terms = gm_token_hash(gm_broker_text_view(&broker->ledger.book.terms));
        lease->fees = gm_broker_fees_of(&broker->config);
    }
    snprintf(token.profile, sizeof token.profile, "%s", gm_profile_name(work->profile));
    memcpy(token.nonce, lease->nonce, sizeof token.nonce);
    memcpy(token.job, lease->job.bytes, GM_ID_BYTES);
    memcpy(token.lease, lease->id.bytes, GM_ID_BYTES);
    uint8_t audit_nonce[GM_TOKEN_NONCE_BYTES];
    gm_audit_nonce(audit_nonce, broker->config.key, token.lease, token.nonce);
    gm_segment_nonce_back(audit_nonce, (uint32_t)token.iterations - 1);
    token.audit = gm_audit_commitment(audit_nonce);
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_lease_token_sign(&token, broker->config.key, &bytes, NULL);
    return keep(status, &bytes, &lease->token);
}

static enum gm_status hash_check(const char *field, const struct gm_hash *said,
                                 const struct gm_hash *expected, struct gm_error *err)
{
    char said_hex[GM_HASH_HEX_SIZE];
    char expected_hex[GM_HASH_HEX_SIZE];
    if (gm_hash_equal(said, expected))
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED, "attestation: %s is %s, not %s", field,
                        gm_hash_hex(said_hex, said), gm_hash_hex(expected_hex, expected));
}

/* Records in the trace of one run: every output with a commit bit. */
static uint64_t record_count(const struct gm_program *program)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < program->node_count; i++) {
        for (unsigned bits = program->nodes[i].commit; bits != 0; bits &= bits - 1)
            count++;
    }
    return count;
}

/* An exact task has a trace, of just the records that its program has. */
static enum gm_status trace_check(const struct gm_broker *broker, const struct gm_program *program,
                                  const struct gm_work *work, struct gm_error *err)
{
    if (!work->has_trace && broker->config.audit_samples == 0)
        return GM_OK;
    if (!work->has_trace)
        return gm_error_set(err, GM_UNTRUSTED, "attestation: no trace, but the task is exact");
    if (work->record_count != record_count(program))
        return gm_error_set(
            err, GM_UNTRUSTED, "attestation: %llu records, but the program has %llu",
            (unsigned long long)work->record_count, (unsigned long long)record_count(program));
    return GM_OK;
}

enum gm_status gm_broker_attestation_open(const struct gm_broker *broker,
                                          const struct gm_broker_lease *lease,
                                          struct gm_bytes token, struct gm_attestation *said,
                                          struct gm_error *err)
{
    GM_TRY(gm_attestation_open(said, token, err));
    if (!gm_key_public_equal(&said->worker, &lease->key))
        return gm_error_set(err, GM_UNTRUSTED, "attestation: signed by another key");
    if (memcmp(said->nonce, lease->nonce, sizeof said->nonce) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "attestation: the nonce is not the lease's");
    if (memcmp(said->work.lease, lease->id.bytes, GM_ID_BYTES) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "attestation: of another lease");
    return hash_check("audience", &said->audience, &broker->audience, err);
}

enum gm_status gm_broker_check_attestation(const struct gm_broker *broker,
                                           const struct gm_broker_work *work,
                                           const struct gm_broker_lease *lease,
                                           struct gm_bytes token, const struct gm_hash *roots,
                                           uint32_t root_count, struct gm_broker_said *out,
                                           struct gm_error *err)
{
    struct gm_attestation said;
    struct gm_hash outputs;
    const char *profile = gm_profile_name(work->profile);
    GM_TRY(gm_broker_attestation_open(broker, lease, token, &said, err));
    if (strcmp(said.work.profile, profile) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "attestation: profile \"%s\", not \"%s\"",
                            said.work.profile, profile);
    GM_TRY(hash_check("task", &said.work.task, &lease->task_name, err));
    GM_TRY(hash_check("program", &said.work.program, work->name, err));
    GM_TRY(hash_check("inputs root", &said.work.inputs_root, &lease->inputs_root, err));
    assert(root_count == work->program->output_count);
    GM_TRY(gm_program_outputs_root(work->program, roots, &outputs, err));
    GM_TRY(hash_check("outputs root", &said.work.outputs_root, &outputs, err));
    if (work->flops != 0 && said.work.flops != work->flops)
        return gm_error_set(err, GM_UNTRUSTED,
                            "attestation: %" PRIu64 " operations, the task has %" PRIu64,
                            said.work.flops, work->flops);
    bool exact = gm_profile_is_exact(work->profile);
    if (exact)
        GM_TRY(trace_check(broker, work->program, &said.work, err));
    *out = (struct gm_broker_said){.diverged = said.work.status == GM_WORK_DIVERGED};
    out->issued_s = said.issued_s;
    out->busy_ns = said.time.device_busy_ns;
    out->traced = exact && said.work.has_trace;
    if (out->traced)
        out->trace = said.work.trace_root;
    return GM_OK;
}

enum gm_status gm_broker_attestations_agree(struct gm_bytes a, struct gm_bytes b, bool *agree)
{
    struct gm_attestation one;
    struct gm_attestation other;
    GM_TRY(gm_attestation_open(&one, a, NULL));
    GM_TRY(gm_attestation_open(&other, b, NULL));
    const struct gm_work *x = &one.work;
    const struct gm_work *y = &other.work;
    *agree = gm_hash_equal(&x->task, &y->task) && x->status == y->status &&
             gm_hash_equal(&x->outputs_root, &y->outputs_root) &&
             (!x->has_trace || !y->has_trace || gm_hash_equal(&x->trace_root, &y->trace_root));
    return GM_OK;
}

enum gm_status gm_broker_sign_challenge(struct gm_broker *broker, struct gm_broker_lease *lease,
                                        const uint8_t nonce[static GM_TOKEN_NONCE_BYTES],
                                        enum gm_challenge_kind kind, uint64_t samples)
{
    struct gm_challenge_token token = {
        .worker = gm_key_thumbprint(&lease->key),
        .issued_s = broker->event->now.unix_ms / 1000,
        .attestation = gm_token_hash(gm_broker_text_view(&lease->attestation)),
        .samples = samples,
        .kind = kind,
        .draw = kind == GM_CHALLENGE_ELEMENTS ? GM_CHALLENGE_BY_COST : GM_CHALLENGE_NEWEST,
        .deadline_unix_ms = lease->granted_unix_ms + lease->length_ms,
    };
    memcpy(token.lease, lease->id.bytes, GM_ID_BYTES);
    memcpy(token.nonce, nonce, sizeof token.nonce);
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_challenge_token_sign(&token, broker->config.key, &bytes, NULL);
    return keep(status, &bytes, &lease->challenge);
}

enum gm_status gm_broker_check_answer(const struct gm_broker *broker,
                                      const struct gm_broker_lease *lease, struct gm_bytes token,
                                      struct gm_hash *root, uint64_t *size_bytes,
                                      struct gm_error *err)
{
    struct gm_answer_token said;
    GM_TRY(gm_answer_token_open(&said, token, err));
    struct gm_hash challenge = gm_token_hash(gm_broker_text_view(&lease->challenge));
    if (!gm_key_public_equal(&said.worker, &lease->key))
        return gm_error_set(err, GM_UNTRUSTED, "answer: signed by another key");
    if (memcmp(said.lease, lease->id.bytes, GM_ID_BYTES) != 0)
        return gm_error_set(err, GM_UNTRUSTED, "answer: of another lease");
    if (!gm_hash_equal(&said.audience, &broker->audience))
        return gm_error_set(err, GM_UNTRUSTED, "answer: meant for another broker");
    if (!gm_hash_equal(&said.challenge, &challenge))
        return gm_error_set(err, GM_UNTRUSTED, "answer: to another challenge");
    if (said.size_bytes == 0 || said.size_bytes > lease->answer_bytes)
        return gm_error_set(err, GM_INVALID, "answer: %llu bytes, but a whole one has %llu",
                            (unsigned long long)said.size_bytes,
                            (unsigned long long)lease->answer_bytes);
    *root = said.root;
    *size_bytes = said.size_bytes;
    return GM_OK;
}

/* What the lease's worker stated is here. */
static enum gm_status receipt_sign(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                   const struct gm_broker_text *statement,
                                   struct gm_broker_text *out)
{
    const struct gm_broker_time *now = &broker->event->now;
    struct gm_receipt_token token = {
        .worker = gm_key_thumbprint(&lease->key),
        .issued_s = now->unix_ms / 1000,
        .attestation = gm_token_hash(gm_broker_text_view(statement)),
        .has_t0 = lease->granted_here,
        .t0_ns = lease->granted_here ? (uint64_t)lease->granted_mono_ms * 1000000 : 0,
        .t1_ns = now->mono_ms * 1000000,
    };
    memcpy(token.lease, lease->id.bytes, GM_ID_BYTES);
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_receipt_token_sign(&token, broker->config.key, &bytes, NULL);
    return keep(status, &bytes, out);
}

enum gm_status gm_broker_sign_receipt(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    return receipt_sign(broker, lease, &lease->attestation, &lease->receipt);
}

enum gm_status gm_broker_sign_answered(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    return receipt_sign(broker, lease, &lease->answer, &lease->answered);
}

static enum gm_finding finding_of(const struct gm_broker *broker,
                                  const struct gm_broker_lease *lease)
{
    if (lease->verdict == GM_VERDICT_REJECTED)
        return lease->audit == GM_BROKER_AUDIT_WRONG ? GM_FINDING_FRAUD : GM_FINDING_REJECTED;
    if (lease->verdict == GM_VERDICT_VOID)
        return lease->audit == GM_BROKER_AUDIT_SILENT ? GM_FINDING_SILENT : GM_FINDING_VOID;
    if (lease->role == GM_BROKER_PROOF)
        return GM_FINDING_AUDITED;
    if (lease->role == GM_BROKER_SEGMENT) /* it has had many challenges, and a verdict names one */
        return GM_FINDING_ACCEPTED;
    const struct gm_broker_job *job = gm_broker_job_find(broker, &lease->job);
    const struct gm_broker_task *task = job == NULL ? NULL : gm_broker_task_find(job, lease->task);
    if (lease->role != GM_BROKER_RESULT || (task != NULL && task->replay == GM_BROKER_CONFIRMED))
        return GM_FINDING_REPLAYED;
    return lease->audit == GM_BROKER_AUDIT_RIGHT ? GM_FINDING_AUDITED : GM_FINDING_ACCEPTED;
}

/* Only an answer that was found right can have confirmed it. */
static uint64_t recall_ns(const struct gm_broker_lease *lease)
{
    return lease->audit == GM_BROKER_AUDIT_RIGHT ? lease->recall_ms * 1000000 : 0;
}

enum gm_status gm_broker_sign_verdict(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    struct gm_verdict_token token = {
        .worker = gm_key_thumbprint(&lease->key),
        .issued_s = broker->event->now.unix_ms / 1000,
        .attestation = gm_token_hash(gm_broker_text_view(&lease->attestation)),
        .finding = finding_of(broker, lease),
        .has_challenge = lease->challenge.size_bytes != 0,
        .has_answer = lease->answer.size_bytes != 0,
        .tile_count = lease->tiles,
        .recall_ns = recall_ns(lease),
    };
    if (token.has_challenge)
        token.challenge = gm_token_hash(gm_broker_text_view(&lease->challenge));
    if (token.has_answer)
        token.answer = gm_token_hash(gm_broker_text_view(&lease->answer));
    memcpy(token.lease, lease->id.bytes, GM_ID_BYTES);
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_TOKEN_BYTES_MAX);
    enum gm_status status = gm_verdict_token_sign(&token, broker->config.key, &bytes, NULL);
    return keep(status, &bytes, &lease->verdict_token);
}
