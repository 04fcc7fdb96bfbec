#include "verification/proof/fraud/fraud.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "verification/proof/answer/answer_narrow.h"
#include "verification/proof/fraud/fraud_known.h"
#include "verification/proof/fraud/fraud_piece.h"

struct making {
    const struct gm_audit_case *audit;
    struct gm_bytes answer;
    struct gm_fraud_piece piece;
    struct gm_answer_shape shape; /* of the whole answer, with its data */
    struct gm_audit_needs needs;  /* of the proof */
    struct gm_bytes states;
    struct gm_buf program, task;
    struct gm_buf *opened; /* per need two: data and siblings */
    struct gm_buf stated, stated_siblings;
    struct gm_fraud_notes notes;
    struct gm_fraud_file file;
};

static enum gm_status no_memory(struct gm_error *err)
{
    return gm_error_set(err, GM_NO_MEMORY, "fraud proof: not enough memory");
}

static enum gm_status put_texts(struct making *m, struct gm_error *err)
{
    gm_buf_init(&m->program, GM_PROGRAM_ENCODED_MAX);
    gm_buf_init(&m->task, GM_TASK_ENCODED_MAX);
    if (gm_program_encode(m->audit->program, &m->program) != GM_OK ||
        gm_task_encode(m->audit->task, &m->task) != GM_OK)
        return no_memory(err);
    m->file.program = gm_buf_view(&m->program);
    m->file.task = gm_buf_view(&m->task);
    return GM_OK;
}

/* Whether the answer opens all that the proof needs of a value. */
static bool opens(const struct gm_audit_need *from, const struct gm_audit_need *need)
{
    uint32_t at = 0;
    for (uint32_t i = 0; i < need->runs.count; i++) {
        const struct gm_chunk_run *run = &need->runs.runs[i];
        while (at < from->runs.count &&
               from->runs.runs[at].first + from->runs.runs[at].count <= run->first)
            at++;
        if (at == from->runs.count || from->runs.runs[at].first > run->first ||
            run->first + run->count > from->runs.runs[at].first + from->runs.runs[at].count)
            return false;
    }
    return true;
}

/* The proof's chunks of committed values, out of the answer's. */
static enum gm_status put_openings(struct making *m, struct gm_error *err)
{
    GM_TRY(gm_fraud_piece_needs(&m->piece, &m->shape.view, &m->needs, err));
    m->opened = gm_mem_new(m->needs.count, 2 * sizeof *m->opened);
    m->file.openings = gm_mem_new(m->needs.count, sizeof *m->file.openings);
    if (m->opened == NULL || m->file.openings == NULL)
        return no_memory(err);
    for (uint32_t i = 0; i < m->needs.count; i++) {
        const struct gm_audit_need *need = &m->needs.needs[i];
        const struct gm_audit_need *from =
            gm_audit_need_find(&m->shape.needs, need->iteration, need->value);
        struct gm_buf *data = &m->opened[2 * i];
        struct gm_buf *siblings = &m->opened[2 * i + 1];
        if (from == NULL || !opens(from, need))
            return gm_error_set(err, GM_INVALID, "fraud proof: the answer does not open the tile");
        const struct gm_opened opened = {from->layout.tile_count, from->runs, from->data,
                                         from->siblings};
        gm_buf_init(data, GM_FRAUD_BYTES_MAX);
        gm_buf_init(siblings, GM_FRAUD_BYTES_MAX);
        if (gm_opened_narrow(&opened, &need->runs, data, siblings) != GM_OK)
            return no_memory(err);
        m->file.openings[m->file.opening_count++] =
            (struct gm_fraud_opening){gm_buf_view(data), gm_buf_view(siblings)};
    }
    return GM_OK;
}

/* The stated states, opened in the answer that the worker signed. */
static enum gm_status put_stated(struct making *m, struct gm_error *err)
{
    uint64_t at, size_bytes;
    gm_buf_init(&m->stated, GM_FRAUD_BYTES_MAX);
    gm_buf_init(&m->stated_siblings, GM_FRAUD_BYTES_MAX);
    if (!gm_fraud_has_stated(m->piece.kind))
        return GM_OK;
    GM_TRY(gm_fraud_piece_stated(&m->piece, &m->shape, &at, &size_bytes, err));
    uint64_t chunk_count = gm_opening_chunks_of(m->answer.size_bytes);
    uint64_t first = at / GM_TILE_BYTES;
    struct gm_chunk_run run = {first, (at + size_bytes - 1) / GM_TILE_BYTES - first + 1};
    uint8_t *cvs = gm_mem_new(chunk_count, GM_HASH_SIZE);
    if (cvs == NULL)
        return no_memory(err);
    gm_opening_values(m->answer.data, m->answer.size_bytes, 0, cvs);
    gm_opening_make(cvs, chunk_count, &run, 1, &m->stated_siblings);
    gm_mem_free(cvs);
    gm_buf_append(&m->stated, m->answer.data + first * GM_TILE_BYTES,
                  gm_opening_byte_count(m->answer.size_bytes, &run, 1));
    m->file.stated =
        (struct gm_fraud_opening){gm_buf_view(&m->stated), gm_buf_view(&m->stated_siblings)};
    return m->stated.status == GM_OK && m->stated_siblings.status == GM_OK ? GM_OK : no_memory(err);
}

/* Computes the piece once to see which bytes of the task's blobs it takes, and opens them. */
static enum gm_status put_blobs(struct making *m, struct gm_error *err)
{
    struct gm_audit_known noting = gm_fraud_noting(&m->notes);
    struct gm_audit_ground ground = {
        .view = &m->shape.view, .task = m->audit->task, .needs = &m->shape.needs, .known = &noting};
    struct gm_audit_finding finding = {.kind = GM_FRAUD_NONE};
    const uint8_t *stated = NULL;
    uint64_t at, size_bytes;
    if (m->piece.kind == GM_FRAUD_OUTPUTS) {
        struct gm_hash root;
        GM_TRY(
            gm_audit_outputs_root(&m->shape, m->audit->task, &noting, m->file.roots, &root, err));
        return gm_fraud_notes_open(&m->notes, err);
    }
    if (gm_fraud_has_stated(m->piece.kind)) {
        GM_TRY(gm_fraud_piece_stated(&m->piece, &m->shape, &at, &size_bytes, err));
        stated = m->answer.data + at;
    }
    GM_TRY(gm_fraud_piece_check(&m->piece, &ground, stated, &finding, err));
    return gm_fraud_notes_open(&m->notes, err);
}

static enum gm_status make(struct making *m, struct gm_buf *out, struct gm_error *err)
{
    struct gm_fraud_report report;
    GM_TRY(gm_audit_case_check(m->audit, err));
    GM_TRY(gm_answer_decode(&m->shape, m->answer, &m->states, &m->file.roots, err));
    GM_TRY(gm_fraud_piece_valid(&m->piece, m->audit->program, m->audit->task->iterations, err));
    GM_TRY(put_texts(m, err));
    GM_TRY(put_openings(m, err));
    GM_TRY(put_stated(m, err));
    GM_TRY(put_blobs(m, err));
    size_t before = out->size_bytes;
    if (gm_fraud_file_encode(&m->file, out) != GM_OK)
        return gm_error_set(err, out->status, "fraud proof: no room for it");
    return gm_fraud_verify((struct gm_bytes){out->data + before, out->size_bytes - before}, &report,
                           err);
}

static void making_fini(struct making *m)
{
    for (uint32_t i = 0; m->opened != NULL && i < 2 * m->needs.count; i++)
        gm_buf_fini(&m->opened[i]);
    gm_mem_free(m->opened);
    gm_buf_fini(&m->program);
    gm_buf_fini(&m->task);
    gm_buf_fini(&m->stated);
    gm_buf_fini(&m->stated_siblings);
    gm_fraud_notes_drop(&m->file.blobs);
    gm_fraud_file_fini(&m->file);
    gm_audit_needs_fini(&m->needs);
    gm_answer_shape_fini(&m->shape);
}

enum gm_status gm_fraud_make_opened(const struct gm_audit_case *audit, struct gm_bytes answer_token,
                                    struct gm_bytes answer, const struct gm_audit_known *known,
                                    const struct gm_fraud_blobs *opened,
                                    const struct gm_audit_result *result, struct gm_buf *out,
                                    struct gm_error *err)
{
    struct making m = {.audit = audit,
                       .answer = answer,
                       .piece = {result->kind, result->tile, result->stage, result->point},
                       .file = {.kind = result->kind,
                                .attestation = audit->attestation_token,
                                .challenge = audit->challenge_token,
                                .answer = answer_token,
                                .lease = audit->lease_token,
                                .tile = result->tile,
                                .stage = result->stage,
                                .point = result->point}};
    m.notes = (struct gm_fraud_notes){known, audit->task, audit->program, &m.file.blobs, opened};
    if (result->outcome != GM_AUDIT_WRONG || result->kind == GM_FRAUD_NONE)
        return gm_error_set(err, GM_INVALID, "fraud proof: the audit found nothing wrong");
    enum gm_status status = gm_answer_shape_init(&m.shape, audit, err);
    if (status == GM_OK)
        status = make(&m, out, err);
    making_fini(&m);
    return status;
}

enum gm_status gm_fraud_make(const struct gm_audit_case *audit, struct gm_bytes answer_token,
                             struct gm_bytes answer, const struct gm_audit_known *known,
                             const struct gm_audit_result *result, struct gm_buf *out,
                             struct gm_error *err)
{
    return gm_fraud_make_opened(audit, answer_token, answer, known, NULL, result, out, err);
}
