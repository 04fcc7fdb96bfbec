/* Checks a worker's evidence for a query with audit challenges. */
#include "verification/segment/evidence.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "foundations/trust/token/token_answer.h"
#include "verification/segment/reply.h"

struct check {
    const struct gm_evidence_case *evidence;
    const struct gm_audit_known *known;
    struct gm_evidence_result *out;
    struct gm_buf *proof;
    struct gm_cbor_reader reader;
    struct gm_manifest manifest;
    struct gm_challenge_token challenges[GM_SEGMENT_CHALLENGES_MAX];
    bool limited; /* a challenge exceeds the limits */
    /* The failure was in reading the broker's own blobs, so the worker is not to blame. */
    bool own_fault;
};

static enum gm_status untrusted_error_set(struct gm_error *err, const char *text)
{
    return gm_error_set(err, GM_UNTRUSTED, "%s", text);
}

/* Returns the step's number as the job file counts steps, which differs from the recipe's under
   DiLoCo. */
static uint32_t job_step_number(const struct gm_evidence_case *evidence)
{
    return gm_diloco_job_step(evidence->recipe, evidence->query.step);
}

/* Returns whether zeros in the forward pass may be honest. A new LoRA adapter has zeros until its
   first update, which a warmup may put off by a step. */
static bool may_have_honest_zeros(const struct gm_evidence_case *evidence)
{
    const struct gm_recipe *recipe = evidence->recipe;
    return recipe->fed ? recipe->fed == GM_FED_ROWS_AND_PROMPTS && recipe->feed.update_count <= 1
                       : job_step_number(evidence) <= 1;
}

/* Checks that the attestation is the one that the worker committed to, and agrees with the manifest
   about the task. */
static enum gm_status attestation_check(const struct check *c, uint32_t task,
                                        const struct gm_audit_case *audit, struct gm_error *err)
{
    const struct gm_work *work = &audit->attestation->work;
    struct gm_hash outputs;
    if (!gm_key_public_equal(&audit->attestation->worker, &c->evidence->worker))
        return untrusted_error_set(err, "the attestation is signed by another key");
    GM_TRY(gm_audit_case_check(audit, err));
    GM_TRY(gm_manifest_outputs_root(&c->manifest, task, &outputs, err));
    if (work->status != GM_WORK_DONE || !gm_hash_equal(&outputs, &work->outputs_root) ||
        !gm_hash_equal(gm_manifest_task_trace_root(&c->manifest, task), &work->trace_root))
        return untrusted_error_set(err, "the attestation contradicts the committed step");
    return GM_OK;
}

static enum gm_status answer_token_check(const struct gm_audit_case *audit,
                                         const struct gm_reply_part *part, struct gm_error *err)
{
    const struct gm_attestation *attestation = audit->attestation;
    const struct gm_hash challenge = gm_token_hash(audit->challenge_token);
    const struct gm_hash root = gm_blake3(part->answer.data, part->answer.size_bytes);
    struct gm_answer_token token;
    GM_TRY(gm_answer_token_open(&token, part->answer_token, err));
    if (!gm_key_public_equal(&token.worker, &attestation->worker) ||
        !gm_hash_equal(&token.audience, &attestation->audience) ||
        memcmp(token.lease, attestation->work.lease, sizeof token.lease) != 0 ||
        !gm_hash_equal(&token.challenge, &challenge) || !gm_hash_equal(&token.root, &root) ||
        token.size_bytes != part->answer.size_bytes)
        return untrusted_error_set(err, "the worker has not signed this answer to this challenge");
    return GM_OK;
}

static enum gm_status answer_check(struct check *c, const struct gm_audit_case *audit,
                                   const struct gm_reply_part *part, struct gm_audit_result *result,
                                   struct gm_error *err)
{
    struct gm_reply_sources sources = {
        .audit = audit, .changing = gm_fraud_opened(&part->inputs), .fixed = *c->known};
    const struct gm_audit_known known = gm_reply_sources_reader(&sources);
    GM_TRY(answer_token_check(audit, part, err));
    GM_TRY(gm_fraud_blobs_check(&part->inputs, audit->task, audit->program, err));
    enum gm_status status = gm_audit_check(audit, part->answer, &known, result, err);
    if (status == GM_OK && result->outcome == GM_AUDIT_WRONG)
        status = gm_fraud_make_opened(audit, part->answer_token, part->answer, &known,
                                      &part->inputs, result, c->proof, err);
    c->own_fault = sources.fixed_failed;
    return status;
}

static enum gm_status part_check(struct check *c, uint32_t index, const struct gm_task *task,
                                 const struct gm_reply_part *part, struct gm_error *err)
{
    const struct gm_query *query = &c->evidence->query;
    const uint32_t number = query->challenges[index].task;
    const enum gm_task_kind kind = gm_segment_task(c->evidence->recipe, query->step, number).kind;
    struct gm_attestation attestation;
    struct gm_audit_result result;
    const struct gm_audit_case audit = {.program = gm_manifest_program(&c->manifest, number),
                                        .task = task,
                                        .attestation = &attestation,
                                        .attestation_token = part->attestation,
                                        .challenge = &c->challenges[index],
                                        .challenge_token = query->challenges[index].token,
                                        .bounded = true};
    GM_TRY(gm_attestation_open(&attestation, part->attestation, err));
    GM_TRY(attestation_check(c, number, &audit, err));
    const enum gm_status status = gm_reply_limit_check(&audit, kind, err);
    c->limited |= status == GM_LIMIT;
    c->own_fault = status != GM_OK && status != GM_LIMIT;
    if (status != GM_OK)
        return c->own_fault ? status : GM_OK;
    GM_TRY(answer_check(c, &audit, part, &result, err));
    c->out->outcome = result.outcome;
    c->out->tile_count += result.tile_count;
    c->out->idle |= result.idle_forward && query->kind == GM_QUERY_AUDIT &&
                    !may_have_honest_zeros(c->evidence) &&
                    (kind == GM_TASK_GRADIENT || kind == GM_TASK_EVALUATE);
    (void)snprintf(c->out->text, sizeof c->out->text, "step %u, %s: %.400s",
                   job_step_number(c->evidence), gm_task_kind_name(kind), result.text);
    return GM_OK;
}

static enum gm_status challenge_check(struct check *c, uint32_t index, struct gm_error *err)
{
    struct gm_reply_part part;
    struct gm_task task;
    GM_TRY(gm_manifest_task(&c->manifest, c->evidence->query.challenges[index].task, &task, err));
    enum gm_status status = gm_reply_part_decode(&c->reader, task.input_count, &part);
    if (status == GM_OK)
        status = part_check(c, index, &task, &part, err);
    gm_fraud_blobs_fini(&part.inputs);
    gm_task_fini(&task);
    return status;
}

static enum gm_status evidence_bytes_check(struct check *c, struct gm_bytes bytes,
                                           struct gm_error *err)
{
    gm_cbor_reader_init(&c->reader, bytes, err);
    GM_TRY(gm_manifest_read(&c->reader, c->evidence, &c->manifest));
    for (uint32_t i = 0; i < c->evidence->query.challenge_count; i++) {
        GM_TRY(challenge_check(c, i, err));
        if (c->out->outcome != GM_AUDIT_RIGHT)
            return GM_OK;
    }
    (void)snprintf(c->out->text, sizeof c->out->text, "step %u: %u tiles are right",
                   job_step_number(c->evidence), c->out->tile_count);
    GM_TRY(gm_cbor_end(&c->reader));
    return gm_cbor_read_done(&c->reader);
}

/* Decodes the query's challenges. The broker made them itself, so an error here says nothing about
   the worker. */
static enum gm_status challenge_tokens_decode(struct check *c, struct gm_error *err)
{
    const struct gm_evidence_case *evidence = c->evidence;
    const struct gm_query *query = &evidence->query;
    GM_TRY(gm_query_check(query, evidence->recipe, evidence->programs, err));
    if (query->challenge_count == 0)
        return gm_error_set(err, GM_INVALID, "the query has no challenge");
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        GM_TRY(gm_challenge_token_open(&c->challenges[i], query->challenges[i].token, err));
        if (!gm_hash_equal(&c->challenges[i].attestation,
                           &evidence->commit.attestations[query->challenges[i].task]))
            return gm_error_set(err, GM_INVALID, "a challenge is not of the committed attestation");
    }
    return GM_OK;
}

/* Clears `fit` unless the sampled answers have the lengths that the worker is to be paid for. */
static enum gm_status lengths_check(const struct gm_recipe *recipe, struct gm_bytes answers,
                                    const struct gm_audit_known *known, bool *fit,
                                    struct gm_error *err)
{
    const struct gm_slice *slice = &recipe->evaluate[0];
    const size_t prompts_bytes = gm_tensor_size_bytes(&slice->desc),
                 lengths_bytes = gm_lengths_bytes(recipe, &recipe->feed);
    uint8_t *prompts = gm_mem_new(1, prompts_bytes + lengths_bytes);
    if (prompts == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "evidence: not enough memory");
    uint8_t *lengths = prompts + prompts_bytes;
    const enum gm_status status =
        known->read(known->ctx, &slice->root, 0, prompts, prompts_bytes, err);
    if (status == GM_OK) {
        gm_lengths_compute_from_answers(recipe, prompts, answers.data, lengths);
        *fit = memcmp(lengths, recipe->feed.lengths, lengths_bytes) == 0;
    }
    gm_mem_free(prompts);
    return status;
}

static enum gm_status answers_check(const struct gm_evidence_case *evidence, struct gm_bytes bytes,
                                    const struct gm_audit_known *known,
                                    struct gm_evidence_result *out, struct gm_error *err)
{
    const bool committed =
        gm_manifest_answers_match(evidence->recipe, &evidence->commit.fed, bytes);
    bool fit = committed;
    if (committed && evidence->recipe->feed.lengths != NULL)
        GM_TRY(lengths_check(evidence->recipe, bytes, known, &fit, err));
    out->outcome = fit ? GM_AUDIT_RIGHT : GM_AUDIT_UNANSWERED;
    (void)snprintf(out->text, sizeof out->text, "step %u: the answers %s",
                   job_step_number(evidence),
                   fit         ? "are the committed ones"
                   : committed ? "do not have the committed lengths"
                               : "are not the committed ones");
    return GM_OK;
}

enum gm_status gm_evidence_check(const struct gm_evidence_case *evidence, struct gm_bytes bytes,
                                 const struct gm_audit_known *known, struct gm_evidence_result *out,
                                 struct gm_buf *proof, struct gm_error *err)
{
    struct check c = {.evidence = evidence, .known = known, .out = out, .proof = proof};
    struct gm_error story = {.text = ""};
    const size_t proof_bytes = proof->size_bytes;
    *out = (struct gm_evidence_result){.outcome = GM_AUDIT_RIGHT};
    if (evidence->query.kind == GM_QUERY_ANSWERS)
        return answers_check(evidence, bytes, known, out, err);
    GM_TRY(challenge_tokens_decode(&c, err));
    const enum gm_status status = evidence_bytes_check(&c, bytes, &story);
    if (status != GM_OK) {
        proof->size_bytes = proof_bytes;
        if (status == GM_NO_MEMORY || c.own_fault)
            return gm_error_set(err, status, "%s", story.text);
        out->outcome = GM_AUDIT_UNANSWERED;
        (void)snprintf(out->text, sizeof out->text, "step %u: %.400s", job_step_number(evidence),
                       story.text);
    }
    out->idle &= out->outcome == GM_AUDIT_RIGHT;
    if (out->outcome == GM_AUDIT_RIGHT && c.limited)
        return gm_error_set(err, GM_LIMIT, "step %u: a challenge exceeds the limits of an audit",
                            job_step_number(evidence));
    return GM_OK;
}
