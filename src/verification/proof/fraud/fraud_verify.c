#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/token/token_answer.h"
#include "verification/proof/fraud/fraud_known.h"
#include "verification/proof/fraud/fraud_piece.h"

struct reading {
    struct gm_fraud_file file;
    struct gm_attestation attestation;
    struct gm_challenge_token challenge;
    struct gm_answer_token answer;
    struct gm_program *program;
    struct gm_task task;
    struct gm_audit_case audit;
    struct gm_answer_shape shape;
    struct gm_audit_needs needs;
    struct gm_fraud_piece piece;
    const uint8_t *stated;
    struct gm_audit_finding finding;
};

static enum gm_status untrusted(struct gm_error *err, const char *text)
{
    return gm_error_set(err, GM_UNTRUSTED, "fraud proof: %s", text);
}

static enum gm_status open_tokens(struct reading *r, struct gm_error *err)
{
    const struct gm_fraud_file *file = &r->file;
    GM_TRY(gm_attestation_open(&r->attestation, file->attestation, err));
    GM_TRY(gm_challenge_token_open(&r->challenge, file->challenge, err));
    GM_TRY(gm_answer_token_open(&r->answer, file->answer, err));
    GM_TRY(gm_program_decode(file->program, &r->program, err));
    GM_TRY(gm_task_decode(file->task, &r->task, err));
    r->audit = (struct gm_audit_case){.program = r->program,
                                      .task = &r->task,
                                      .attestation = &r->attestation,
                                      .attestation_token = file->attestation,
                                      .challenge = &r->challenge,
                                      .challenge_token = file->challenge,
                                      .lease_token = file->lease};
    return gm_audit_case_check(&r->audit, err);
}

/* The answer is the attesting worker's, to this challenge. */
static enum gm_status check_answer(const struct reading *r, struct gm_error *err)
{
    struct gm_hash challenge = gm_token_hash(r->file.challenge);
    if (!gm_key_public_equal(&r->answer.worker, &r->attestation.worker))
        return untrusted(err, "the answer is signed by another worker");
    if (!gm_hash_equal(&r->answer.challenge, &challenge))
        return untrusted(err, "the answer is to another challenge");
    if (!gm_hash_equal(&r->answer.audience, &r->attestation.audience) ||
        memcmp(r->answer.lease, r->attestation.work.lease, sizeof r->answer.lease) != 0)
        return untrusted(err, "the answer is of another lease");
    return GM_OK;
}

/* The roots are the attested trace's. */
static enum gm_status check_trace(struct reading *r, struct gm_error *err)
{
    const struct gm_work *work = &r->attestation.work;
    struct gm_record *records;
    struct gm_hash root;
    GM_TRY(gm_answer_shape_begin(&r->shape, &r->audit, err));
    if (work->record_count != r->shape.root_count ||
        r->file.roots.size_bytes != r->shape.root_count * GM_HASH_SIZE)
        return gm_error_set(err, GM_INVALID, "fraud proof: not as many roots as the trace has");
    GM_TRY(gm_answer_records(&r->shape, r->file.roots, &records, err));
    enum gm_status status = gm_trace_root(records, r->shape.root_count, &root, err);
    gm_mem_free(records);
    GM_TRY(status);
    return gm_hash_equal(&root, &work->trace_root)
               ? GM_OK
               : untrusted(err, "the roots are not those of the attested trace");
}

static enum gm_status check_openings(struct reading *r, struct gm_error *err)
{
    GM_TRY(gm_fraud_piece_needs(&r->piece, &r->shape.view, &r->needs, err));
    if (r->needs.count != r->file.opening_count)
        return gm_error_set(err, GM_INVALID, "fraud proof: %" PRIu32 " openings, expected %" PRIu32,
                            r->file.opening_count, r->needs.count);
    for (uint32_t i = 0; i < r->needs.count; i++) {
        struct gm_audit_need *need = &r->needs.needs[i];
        struct gm_hash root =
            gm_answer_root(&r->shape, r->file.roots, need->iteration, need->value);
        need->data = r->file.openings[i].data;
        need->siblings = r->file.openings[i].siblings;
        GM_TRY(gm_opening_check(&root, need->layout.tile_count, need->runs.runs, need->runs.count,
                                need->data, need->siblings, err));
    }
    return gm_fraud_blobs_check(&r->file.blobs, &r->task, r->program, err);
}

/* The stated states are in the answer that the worker signed, where the challenge puts them. */
static enum gm_status check_stated(struct reading *r, struct gm_error *err)
{
    uint64_t at, size_bytes;
    if (!gm_fraud_has_stated(r->piece.kind))
        return GM_OK;
    GM_TRY(gm_answer_shape_draw(&r->shape, &r->audit, err));
    GM_TRY(gm_fraud_piece_stated(&r->piece, &r->shape, &at, &size_bytes, err));
    if (at + size_bytes > r->answer.size_bytes)
        return gm_error_set(err, GM_INVALID, "fraud proof: the answer is too short");
    uint64_t first = at / GM_TILE_BYTES;
    struct gm_chunk_run run = {first, (at + size_bytes - 1) / GM_TILE_BYTES - first + 1};
    GM_TRY(gm_opening_check_bytes(&r->answer.root, r->answer.size_bytes, &run, 1,
                                  r->file.stated.data, r->file.stated.siblings, err));
    r->stated = r->file.stated.data.data + (at - first * GM_TILE_BYTES);
    return GM_OK;
}

static enum gm_status check_place(const struct reading *r, struct gm_error *err)
{
    if (r->piece.kind != GM_FRAUD_PLACE)
        return GM_OK;
    if (!r->shape.has_place || gm_audit_tiles_order(&r->shape.place, &r->piece.tile) != 0)
        return gm_error_set(err, GM_INVALID,
                            "fraud proof: the attestation names no such place of a divergence");
    return GM_OK;
}

static enum gm_status check_outputs(struct reading *r, const struct gm_audit_known *known,
                                    struct gm_error *err)
{
    struct gm_hash root;
    GM_TRY(gm_audit_outputs_root(&r->shape, &r->task, known, r->file.roots, &root, err));
    if (!gm_hash_equal(&root, &r->attestation.work.outputs_root))
        r->finding.kind = GM_FRAUD_OUTPUTS;
    return GM_OK;
}

static enum gm_status check_piece(struct reading *r, struct gm_error *err)
{
    struct gm_audit_known opened = gm_fraud_opened(&r->file.blobs);
    struct gm_audit_ground ground = {
        .view = &r->shape.view, .task = &r->task, .needs = &r->needs, .known = &opened};
    if (r->piece.kind == GM_FRAUD_OUTPUTS)
        GM_TRY(check_outputs(r, &opened, err));
    else
        GM_TRY(gm_fraud_piece_check(&r->piece, &ground, r->stated, &r->finding, err));
    if (r->finding.kind == GM_FRAUD_NONE)
        return gm_error_set(err, GM_REFUSED, "fraud proof: proves nothing: what it shows is right");
    return GM_OK;
}

static enum gm_status verify(struct reading *r, struct gm_bytes proof, struct gm_error *err)
{
    GM_TRY(gm_fraud_file_decode(proof, &r->file, err));
    r->piece = (struct gm_fraud_piece){r->file.kind, r->file.tile, r->file.stage, r->file.point};
    GM_TRY(open_tokens(r, err));
    GM_TRY(check_answer(r, err));
    GM_TRY(check_trace(r, err));
    GM_TRY(gm_fraud_piece_valid(&r->piece, r->program, r->task.iterations, err));
    GM_TRY(check_place(r, err));
    GM_TRY(check_openings(r, err));
    GM_TRY(check_stated(r, err));
    return check_piece(r, err);
}

/* ---- the report ---- */

static const char *claim_of(enum gm_fraud_kind kind)
{
    switch (kind) {
    case GM_FRAUD_TILE:
        return "Recomputed from the operands that the worker itself committed to, or that the\n"
               "task names, the tile differs from what the worker signed.";
    case GM_FRAUD_STAGE:
        return "Recomputed from the operands that the worker itself committed to, or that the\n"
               "task names, a stage of the sum differs from what the worker's signed\n"
               "answer states.";
    case GM_FRAUD_SUM:
        return "How far the sum had come by the worker's signed answer does not lead to the tile "
               "that\n"
               "the worker signed.";
    case GM_FRAUD_OUTPUTS:
        return "The worker signed a trace and outputs that are not those of the trace.";
    case GM_FRAUD_PLACE:
        return "The worker signed that the result diverged, and where; what it committed to there\n"
               "is finite.";
    default:
        return "";
    }
}

static void put_report_text(const struct reading *r, struct gm_fraud_report *out)
{
    char worker[GM_KEY_HEX_SIZE], attestation[GM_HASH_HEX_SIZE], task[GM_HASH_HEX_SIZE];
    char broker[GM_HASH_HEX_SIZE], challenge[GM_HASH_HEX_SIZE];
    char finding[512] = "";
    struct gm_hash challenge_hash = gm_token_hash(r->file.challenge);
    if (gm_fraud_has_tile(out->kind))
        gm_audit_finding_text(r->program, &out->tile, &r->finding, finding, sizeof finding);
    snprintf(out->text, sizeof out->text,
             "worker %s\nsigned attestation %s\nof task %s\nfor broker %s%s,\n"
             "and an answer to challenge %s.\n%s\n%s%s",
             gm_key_public_hex(worker, &out->worker), gm_hash_hex(attestation, &out->attestation),
             gm_hash_hex(task, &out->task), gm_hash_hex(broker, &out->broker),
             out->with_lease ? ", who had leased it to this worker" : "",
             gm_hash_hex(challenge, &challenge_hash), claim_of(out->kind), finding,
             finding[0] != '\0' ? "\n" : "");
}

static void report(const struct reading *r, struct gm_fraud_report *out)
{
    *out = (struct gm_fraud_report){.kind = r->finding.kind,
                                    .worker = r->attestation.worker,
                                    .broker = r->attestation.audience,
                                    .attestation = gm_token_hash(r->file.attestation),
                                    .task = r->attestation.work.task,
                                    .program = r->attestation.work.program,
                                    .with_lease = r->file.lease.size_bytes > 0,
                                    .tile = r->piece.tile,
                                    .operation = "",
                                    .stage = r->finding.stage,
                                    .element = r->finding.element,
                                    .expected_bits = r->finding.expected_bits,
                                    .found_bits = r->finding.found_bits,
                                    .flops = r->finding.flops};
    memcpy(out->lease, r->attestation.work.lease, sizeof out->lease);
    if (gm_fraud_has_tile(out->kind)) {
        out->operation = gm_op_find(r->program->nodes[out->tile.node].op)->name;
        gm_audit_element_place(r->program, &out->tile, out->element, &out->row, &out->column);
    }
    put_report_text(r, out);
}

enum gm_status gm_fraud_verify(struct gm_bytes proof, struct gm_fraud_report *out,
                               struct gm_error *err)
{
    struct reading *r = gm_mem_new(1, sizeof *r);
    if (r == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "fraud proof: not enough memory");
    enum gm_status status = verify(r, proof, err);
    if (status == GM_OK)
        report(r, out);
    gm_audit_needs_fini(&r->needs);
    gm_answer_shape_fini(&r->shape);
    gm_task_fini(&r->task);
    gm_program_free(r->program);
    gm_fraud_file_fini(&r->file);
    gm_mem_free(r);
    return status;
}
