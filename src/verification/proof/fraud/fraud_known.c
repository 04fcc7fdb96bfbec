#include "verification/proof/fraud/fraud_known.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "verification/proof/answer/answer_narrow.h"
#include "verification/proof/audit/audit_view.h"

enum { READ_BYTES = 1 << 20, CHUNKS_MAX = 1 << 23 /* 8 GiB, whose hashes take 256 MiB */ };

/* Size of the blob by which input `input` is named; false when it is another one's name. */
static bool input_size(const struct gm_task *task, const struct gm_program *program, uint32_t input,
                       const struct gm_hash *root, uint64_t *size_bytes)
{
    const struct gm_task_input *at = &task->inputs[input];
    if (at->kind == GM_TASK_INPUT_TENSOR && gm_hash_equal(&at->root, root)) {
        *size_bytes = gm_tensor_layout_of(&program->inputs[input].desc).blob_bytes;
        return true;
    }
    if (at->kind == GM_TASK_INPUT_SLICE && gm_hash_equal(&at->slice.root, root)) {
        *size_bytes = gm_tensor_size_bytes(&at->slice.desc);
        return true;
    }
    return false;
}

/* ---- noting ---- */

static struct gm_fraud_blob *blob_find(const struct gm_fraud_blobs *list,
                                       const struct gm_hash *root)
{
    for (uint32_t i = 0; list != NULL && i < list->count; i++) {
        if (gm_hash_equal(&list->blobs[i].root, root))
            return &list->blobs[i];
    }
    return NULL;
}

static enum gm_status blob_add(struct gm_fraud_notes *notes, const struct gm_hash *root,
                               struct gm_fraud_blob **out, struct gm_error *err)
{
    struct gm_fraud_blobs *list = notes->list;
    struct gm_fraud_blob blob = {.root = *root};
    uint32_t input = 0;
    while (input < notes->task->input_count &&
           !input_size(notes->task, notes->program, input, root, &blob.size_bytes))
        input++;
    if (list->count == list->capacity) {
        const uint32_t capacity = list->capacity == 0 ? 16 : 2 * list->capacity;
        struct gm_fraud_blob *grown = gm_mem_resize(list->blobs, capacity, sizeof *grown);
        if (grown == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "fraud proof: not enough memory");
        list->blobs = grown;
        list->capacity = capacity;
    }
    *out = &list->blobs[list->count++];
    **out = blob;
    return GM_OK;
}

static enum gm_status note(void *ctx, const struct gm_hash *root, uint64_t offset_bytes, void *out,
                           uint64_t size_bytes, struct gm_error *err)
{
    struct gm_fraud_notes *notes = ctx;
    struct gm_fraud_blob *blob = blob_find(notes->list, root);
    if (blob == NULL)
        GM_TRY(blob_add(notes, root, &blob, err));
    if (size_bytes > 0) {
        uint64_t first = offset_bytes / GM_TILE_BYTES;
        uint64_t last = (offset_bytes + size_bytes - 1) / GM_TILE_BYTES;
        GM_TRY(gm_chunk_runs_add(&blob->runs, first, last - first + 1, err));
    }
    return notes->known->read(notes->known->ctx, root, offset_bytes, out, size_bytes, err);
}

struct gm_audit_known gm_fraud_noting(struct gm_fraud_notes *notes)
{
    return (struct gm_audit_known){.ctx = notes, .read = note};
}

/* ---- opening what was noted ---- */

static enum gm_status values_read(const struct gm_fraud_notes *notes,
                                  const struct gm_fraud_blob *blob, uint8_t *cvs, uint8_t *buffer,
                                  struct gm_error *err)
{
    for (uint64_t at = 0; at < blob->size_bytes; at += READ_BYTES) {
        uint64_t left = blob->size_bytes - at;
        size_t n = left < READ_BYTES ? (size_t)left : READ_BYTES;
        uint64_t first = at / GM_TILE_BYTES;
        GM_TRY(notes->known->read(notes->known->ctx, &blob->root, at, buffer, n, err));
        gm_opening_values(buffer, n, first, cvs + first * GM_HASH_SIZE);
    }
    return GM_OK;
}

static enum gm_status siblings_make(const struct gm_fraud_notes *notes, struct gm_fraud_blob *blob,
                                    struct gm_error *err)
{
    uint64_t chunk_count = gm_opening_chunks_of(blob->size_bytes);
    struct gm_buf siblings;
    if (chunk_count == 1)
        return GM_OK;
    if (chunk_count > CHUNKS_MAX)
        return gm_error_set(err, GM_LIMIT,
                            "fraud proof: a blob of %" PRIu64 " bytes is too large to be opened",
                            blob->size_bytes);
    gm_buf_init(&siblings, GM_AUDIT_ANSWER_MAX);
    uint8_t *cvs = gm_mem_new(chunk_count, GM_HASH_SIZE);
    uint8_t *buffer = gm_mem_new(1, READ_BYTES);
    enum gm_status status = GM_OK;
    if (cvs == NULL || buffer == NULL)
        status = gm_error_set(err, GM_NO_MEMORY, "fraud proof: not enough memory");
    if (status == GM_OK)
        status = values_read(notes, blob, cvs, buffer, err);
    if (status == GM_OK) {
        gm_opening_make(cvs, chunk_count, blob->runs.runs, blob->runs.count, &siblings);
        status = siblings.status;
    }
    gm_mem_free(cvs);
    gm_mem_free(buffer);
    blob->opening.siblings = gm_buf_view(&siblings); /* owned: gm_fraud_notes_drop */
    return status;
}

static enum gm_status chunks_read(const struct gm_fraud_notes *notes, struct gm_fraud_blob *blob,
                                  struct gm_error *err)
{
    uint64_t size_bytes =
        gm_opening_byte_count(blob->size_bytes, blob->runs.runs, blob->runs.count);
    if (size_bytes > GM_AUDIT_ANSWER_MAX)
        return gm_error_set(err, GM_LIMIT, "fraud proof: %" PRIu64 " bytes of one blob",
                            size_bytes);
    uint8_t *data = gm_mem_new(1, size_bytes);
    if (data == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "fraud proof: not enough memory");
    blob->opening.data = (struct gm_bytes){data, size_bytes};
    for (uint32_t i = 0; i < blob->runs.count; i++) {
        uint64_t first = blob->runs.runs[i].first * GM_TILE_BYTES;
        uint64_t n = blob->runs.runs[i].count * GM_TILE_BYTES;
        n = n < blob->size_bytes - first ? n : blob->size_bytes - first;
        GM_TRY(notes->known->read(notes->known->ctx, &blob->root, first, data, n, err));
        data += n;
    }
    return GM_OK;
}

static int by_root(const void *a, const void *b)
{
    return gm_hash_compare(&((const struct gm_fraud_blob *)a)->root,
                           &((const struct gm_fraud_blob *)b)->root);
}

/* All that was noted has been read from the larger opening, so that one holds it. */
static enum gm_status narrow(const struct gm_fraud_blob *from, struct gm_fraud_blob *blob,
                             struct gm_error *err)
{
    const struct gm_opened opened = {from->size_bytes / GM_TILE_BYTES, from->runs,
                                     from->opening.data, from->opening.siblings};
    struct gm_buf data, siblings;
    if (from->size_bytes % GM_TILE_BYTES != 0)
        return gm_error_set(err, GM_INVALID, "fraud proof: an opened blob is no tensor");
    gm_buf_init(&data, GM_FRAUD_BYTES_MAX);
    gm_buf_init(&siblings, GM_FRAUD_BYTES_MAX);
    const enum gm_status status = gm_opened_narrow(&opened, &blob->runs, &data, &siblings);
    blob->size_bytes = from->size_bytes;
    blob->opening = (struct gm_fraud_opening){gm_buf_view(&data), gm_buf_view(&siblings)};
    return status == GM_OK ? GM_OK : gm_error_set(err, status, "fraud proof: no room for a blob");
}

static enum gm_status blob_open(const struct gm_fraud_notes *notes, struct gm_fraud_blob *blob,
                                struct gm_error *err)
{
    const struct gm_fraud_blob *from = blob_find(notes->opened, &blob->root);
    if (from != NULL)
        return narrow(from, blob, err);
    GM_TRY(chunks_read(notes, blob, err));
    return siblings_make(notes, blob, err);
}

enum gm_status gm_fraud_notes_open(struct gm_fraud_notes *notes, struct gm_error *err)
{
    struct gm_fraud_blobs *list = notes->list;
    if (list->count > 1)
        qsort(list->blobs, list->count, sizeof *list->blobs, by_root);
    for (uint32_t i = 0; i < list->count; i++)
        GM_TRY(blob_open(notes, &list->blobs[i], err));
    return GM_OK;
}

void gm_fraud_notes_drop(struct gm_fraud_blobs *list)
{
    for (uint32_t i = 0; i < list->count; i++) {
        gm_mem_free((void *)list->blobs[i].opening.data.data);
        gm_mem_free((void *)list->blobs[i].opening.siblings.data);
    }
}

/* ---- reading what was opened ---- */

static enum gm_status blob_check(const struct gm_fraud_blob *blob, const struct gm_task *task,
                                 const struct gm_program *program, struct gm_error *err)
{
    char hex[GM_HASH_HEX_SIZE];
    for (uint32_t i = 0; i < task->input_count; i++) {
        uint64_t size_bytes;
        if (input_size(task, program, i, &blob->root, &size_bytes) &&
            size_bytes == blob->size_bytes)
            return gm_opening_check_bytes(&blob->root, blob->size_bytes, blob->runs.runs,
                                          blob->runs.count, blob->opening.data,
                                          blob->opening.siblings, err);
    }
    return gm_error_set(err, GM_UNTRUSTED,
                        "fraud proof: the task names no blob %.12s of %" PRIu64 " bytes",
                        gm_hash_hex(hex, &blob->root), blob->size_bytes);
}

enum gm_status gm_fraud_blobs_check(const struct gm_fraud_blobs *list, const struct gm_task *task,
                                    const struct gm_program *program, struct gm_error *err)
{
    for (uint32_t i = 0; i < list->count; i++)
        GM_TRY(blob_check(&list->blobs[i], task, program, err));
    return GM_OK;
}

/* Bytes [at, at + size_bytes) out of the opened runs; false when some are not there. */
static bool opened_copy(const struct gm_fraud_blob *blob, uint64_t at, uint8_t *out,
                        uint64_t size_bytes)
{
    const uint8_t *data = blob->opening.data.data;
    for (uint32_t i = 0; i < blob->runs.count && size_bytes > 0; i++) {
        uint64_t first = blob->runs.runs[i].first * GM_TILE_BYTES;
        uint64_t end = first + blob->runs.runs[i].count * GM_TILE_BYTES;
        end = end < blob->size_bytes ? end : blob->size_bytes;
        if (at >= first && at < end) {
            uint64_t n = end - at < size_bytes ? end - at : size_bytes;
            memcpy(out, data + (at - first), n);
            at += n;
            out += n;
            size_bytes -= n;
        }
        data += end - first;
    }
    return size_bytes == 0;
}

static enum gm_status opened_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                  void *out, uint64_t size_bytes, struct gm_error *err)
{
    const struct gm_fraud_blob *blob = blob_find(ctx, root);
    if (blob != NULL && opened_copy(blob, offset_bytes, out, size_bytes))
        return GM_OK;
    char hex[GM_HASH_HEX_SIZE];
    return gm_error_set(err, GM_INVALID, "fraud proof: lacks bytes of blob %.12s",
                        gm_hash_hex(hex, root));
}

struct gm_audit_known gm_fraud_opened(const struct gm_fraud_blobs *list)
{
    return (struct gm_audit_known){.ctx = (void *)list, .read = opened_read};
}
