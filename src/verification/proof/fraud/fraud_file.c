#include "verification/proof/fraud/fraud_file.h"

#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/cbor.h"

/* Keys of the map. Stable. */
enum {
    KEY_VERSION = 1,
    KEY_KIND = 2,
    KEY_ATTESTATION = 3,
    KEY_CHALLENGE = 4,
    KEY_ANSWER = 5,
    KEY_LEASE = 6,
    KEY_PROGRAM = 7,
    KEY_TASK = 8,
    KEY_ROOTS = 9,
    KEY_TILE = 10,
    KEY_STAGE = 11,
    KEY_OPENINGS = 12,
    KEY_STATED = 13,
    KEY_BLOBS = 14,
    KEY_POINT = 15,
};

enum { MAGIC_BYTES = sizeof GM_FRAUD_MAGIC - 1, TILE_PARTS = 5, OPENING_PARTS = 2, BLOB_PARTS = 5 };

void gm_fraud_blobs_fini(struct gm_fraud_blobs *list)
{
    for (uint32_t i = 0; i < list->count; i++)
        gm_chunk_runs_fini(&list->blobs[i].runs);
    gm_mem_free(list->blobs);
    *list = (struct gm_fraud_blobs){0};
}

void gm_fraud_file_fini(struct gm_fraud_file *file)
{
    gm_fraud_blobs_fini(&file->blobs);
    gm_mem_free(file->openings);
    *file = (struct gm_fraud_file){0};
}

bool gm_fraud_recognise(struct gm_bytes file)
{
    return file.size_bytes >= MAGIC_BYTES && memcmp(file.data, GM_FRAUD_MAGIC, MAGIC_BYTES) == 0;
}

/* ---- writing ---- */

static void put_bytes(struct gm_buf *out, uint64_t key, struct gm_bytes bytes)
{
    gm_cbor_put_u64(out, key);
    gm_cbor_put_bytes(out, bytes.data, bytes.size_bytes);
}

static void put_opening(struct gm_buf *out, const struct gm_fraud_opening *opening)
{
    gm_cbor_put_bytes(out, opening->data.data, opening->data.size_bytes);
    gm_cbor_put_bytes(out, opening->siblings.data, opening->siblings.size_bytes);
}

static void put_blob(struct gm_buf *out, const struct gm_fraud_blob *blob)
{
    gm_cbor_put_array(out, BLOB_PARTS);
    gm_cbor_put_bytes(out, blob->root.bytes, sizeof blob->root.bytes);
    gm_cbor_put_u64(out, blob->size_bytes);
    gm_cbor_put_array(out, 2 * (size_t)blob->runs.count);
    for (uint32_t i = 0; i < blob->runs.count; i++) {
        gm_cbor_put_u64(out, blob->runs.runs[i].first);
        gm_cbor_put_u64(out, blob->runs.runs[i].count);
    }
    put_opening(out, &blob->opening);
}

void gm_fraud_blobs_encode(const struct gm_fraud_blobs *list, struct gm_buf *out)
{
    gm_cbor_put_array(out, list->count);
    for (uint32_t i = 0; i < list->count; i++)
        put_blob(out, &list->blobs[i]);
}

static void put_tile(struct gm_buf *out, const struct gm_fraud_file *file)
{
    gm_cbor_put_u64(out, KEY_TILE);
    if (!gm_fraud_has_tile(file->kind)) {
        gm_cbor_put_null(out);
        return;
    }
    gm_cbor_put_array(out, TILE_PARTS);
    gm_cbor_put_u64(out, file->tile.iteration);
    gm_cbor_put_u64(out, file->tile.node);
    gm_cbor_put_u64(out, file->tile.output);
    gm_cbor_put_u64(out, file->tile.chunk);
    gm_cbor_put_u64(out, file->tile.strip);
}

static void put_opened(struct gm_buf *out, const struct gm_fraud_file *file)
{
    gm_cbor_put_u64(out, KEY_OPENINGS);
    gm_cbor_put_array(out, file->opening_count);
    for (uint32_t i = 0; i < file->opening_count; i++) {
        gm_cbor_put_array(out, OPENING_PARTS);
        put_opening(out, &file->openings[i]);
    }
    gm_cbor_put_u64(out, KEY_STATED);
    if (gm_fraud_has_stated(file->kind)) {
        gm_cbor_put_array(out, OPENING_PARTS);
        put_opening(out, &file->stated);
    } else {
        gm_cbor_put_null(out);
    }
    gm_cbor_put_u64(out, KEY_BLOBS);
    gm_fraud_blobs_encode(&file->blobs, out);
    gm_cbor_put_u64(out, KEY_POINT);
    gm_cbor_put_u64(out, file->point);
}

enum gm_status gm_fraud_file_encode(const struct gm_fraud_file *file, struct gm_buf *out)
{
    gm_buf_append(out, GM_FRAUD_MAGIC, MAGIC_BYTES);
    gm_cbor_put_map(out, KEY_POINT);
    gm_cbor_put_u64(out, KEY_VERSION);
    gm_cbor_put_u64(out, GM_FRAUD_VERSION);
    gm_cbor_put_u64(out, KEY_KIND);
    gm_cbor_put_u64(out, file->kind);
    put_bytes(out, KEY_ATTESTATION, file->attestation);
    put_bytes(out, KEY_CHALLENGE, file->challenge);
    put_bytes(out, KEY_ANSWER, file->answer);
    gm_cbor_put_u64(out, KEY_LEASE);
    if (file->lease.size_bytes > 0)
        gm_cbor_put_bytes(out, file->lease.data, file->lease.size_bytes);
    else
        gm_cbor_put_null(out);
    put_bytes(out, KEY_PROGRAM, file->program);
    put_bytes(out, KEY_TASK, file->task);
    put_bytes(out, KEY_ROOTS, file->roots);
    put_tile(out, file);
    gm_cbor_put_u64(out, KEY_STAGE);
    if (file->kind == GM_FRAUD_STAGE)
        gm_cbor_put_u64(out, file->stage);
    else
        gm_cbor_put_null(out);
    put_opened(out, file);
    return out->status;
}

/* ---- reading ---- */

static enum gm_status read_bytes(struct gm_cbor_reader *r, int64_t key, const char *field,
                                 struct gm_bytes *out)
{
    GM_TRY(gm_cbor_map_key(r, key, field));
    return gm_cbor_read_bytes(r, field, out);
}

static enum gm_status begin_parts(struct gm_cbor_reader *r, const char *name, uint64_t wanted)
{
    uint64_t parts;
    GM_TRY(gm_cbor_array_begin(r, name, &parts));
    if (parts != wanted)
        return gm_error_set(r->err, GM_INVALID, "%s: %" PRIu64 " parts, expected %" PRIu64, name,
                            parts, wanted);
    return GM_OK;
}

static enum gm_status read_opening(struct gm_cbor_reader *r, struct gm_fraud_opening *opening)
{
    GM_TRY(gm_cbor_read_bytes(r, "chunks", &opening->data));
    GM_TRY(gm_cbor_read_bytes(r, "siblings", &opening->siblings));
    return gm_cbor_end(r);
}

static enum gm_status read_tile(struct gm_cbor_reader *r, struct gm_fraud_file *file)
{
    GM_TRY(gm_cbor_map_key(r, KEY_TILE, "tile"));
    if (!gm_fraud_has_tile(file->kind))
        return gm_cbor_read_null(r, "tile");
    GM_TRY(begin_parts(r, "tile", TILE_PARTS));
    GM_TRY(gm_cbor_read_u64(r, "iteration", &file->tile.iteration));
    GM_TRY(gm_cbor_read_u32(r, "operation", &file->tile.node));
    GM_TRY(gm_cbor_read_u32(r, "output", &file->tile.output));
    GM_TRY(gm_cbor_read_u64(r, "chunk", &file->tile.chunk));
    GM_TRY(gm_cbor_read_u32(r, "strip", &file->tile.strip));
    return gm_cbor_end(r);
}

static enum gm_status read_head(struct gm_cbor_reader *r, struct gm_fraud_file *file)
{
    uint64_t number;
    GM_TRY(gm_cbor_map_key(r, KEY_VERSION, "version"));
    GM_TRY(gm_cbor_read_u64(r, "version", &number));
    if (number != GM_FRAUD_VERSION)
        return gm_error_set(r->err, GM_INVALID, "version %" PRIu64 ", expected %d", number,
                            GM_FRAUD_VERSION);
    GM_TRY(gm_cbor_map_key(r, KEY_KIND, "kind"));
    GM_TRY(gm_cbor_read_u64_max(r, "kind", GM_FRAUD_PLACE, &number));
    if (number == GM_FRAUD_NONE)
        return gm_error_set(r->err, GM_INVALID, "kind 0, expected 1 to %d", GM_FRAUD_PLACE);
    file->kind = (enum gm_fraud_kind)number;
    GM_TRY(read_bytes(r, KEY_ATTESTATION, "attestation", &file->attestation));
    GM_TRY(read_bytes(r, KEY_CHALLENGE, "challenge", &file->challenge));
    GM_TRY(read_bytes(r, KEY_ANSWER, "answer", &file->answer));
    GM_TRY(gm_cbor_map_key(r, KEY_LEASE, "lease"));
    if (gm_cbor_peek(r) != GM_CBOR_SIMPLE) {
        GM_TRY(gm_cbor_read_bytes(r, "lease", &file->lease));
        if (file->lease.size_bytes == 0)
            return gm_error_set(r->err, GM_INVALID, "lease: empty, expected a token or null");
        return GM_OK;
    }
    return gm_cbor_read_null(r, "lease");
}

static enum gm_status read_what(struct gm_cbor_reader *r, struct gm_fraud_file *file)
{
    GM_TRY(read_bytes(r, KEY_PROGRAM, "program", &file->program));
    GM_TRY(read_bytes(r, KEY_TASK, "task", &file->task));
    GM_TRY(read_bytes(r, KEY_ROOTS, "roots", &file->roots));
    GM_TRY(read_tile(r, file));
    GM_TRY(gm_cbor_map_key(r, KEY_STAGE, "stage"));
    if (file->kind == GM_FRAUD_STAGE)
        return gm_cbor_read_u32(r, "stage", &file->stage);
    return gm_cbor_read_null(r, "stage");
}

static enum gm_status begin_list(struct gm_cbor_reader *r, const char *name, uint64_t most,
                                 size_t size_bytes, void **out, uint32_t *count)
{
    uint64_t number;
    GM_TRY(gm_cbor_array_begin(r, name, &number));
    if (number > most)
        return gm_error_set(r->err, GM_LIMIT, "%s: %" PRIu64 ", expected at most %" PRIu64, name,
                            number, most);
    *out = gm_mem_new((size_t)number, size_bytes);
    if (*out == NULL)
        return gm_error_set(r->err, GM_NO_MEMORY, "%s: not enough memory", name);
    *count = (uint32_t)number;
    return GM_OK;
}

static enum gm_status read_openings(struct gm_cbor_reader *r, struct gm_fraud_file *file)
{
    void *list;
    GM_TRY(gm_cbor_map_key(r, KEY_OPENINGS, "openings"));
    GM_TRY(begin_list(r, "openings", GM_FRAUD_OPENINGS_MAX, sizeof *file->openings, &list,
                      &file->opening_count));
    file->openings = list;
    for (uint32_t i = 0; i < file->opening_count; i++) {
        GM_TRY(begin_parts(r, "opening", OPENING_PARTS));
        GM_TRY(read_opening(r, &file->openings[i]));
    }
    return gm_cbor_end(r);
}

/* Runs are taken only as the list that gm_chunk_runs_add would make of them. */
static enum gm_status read_runs(struct gm_cbor_reader *r, struct gm_fraud_blob *blob)
{
    uint64_t numbers;
    GM_TRY(gm_cbor_array_begin(r, "runs", &numbers));
    if (numbers % 2 != 0 || numbers == 0)
        return gm_error_set(r->err, GM_INVALID, "runs: %" PRIu64 " numbers, expected pairs",
                            numbers);
    for (uint64_t i = 0; i < numbers / 2; i++) {
        struct gm_chunk_run run;
        GM_TRY(gm_cbor_read_u64_max(r, "first", GM_OPENING_CHUNKS_MAX, &run.first));
        GM_TRY(gm_cbor_read_u64_max(r, "count", GM_OPENING_CHUNKS_MAX, &run.count));
        if (run.count == 0)
            return gm_error_set(r->err, GM_INVALID, "runs: an empty run");
        GM_TRY(gm_chunk_runs_add(&blob->runs, run.first, run.count, r->err));
        if (blob->runs.count != i + 1 || blob->runs.runs[i].first != run.first)
            return gm_error_set(r->err, GM_INVALID, "runs: out of order");
    }
    GM_TRY(gm_cbor_end(r));
    return gm_opening_runs_check(gm_opening_chunks_of(blob->size_bytes), blob->runs.runs,
                                 blob->runs.count, r->err);
}

static enum gm_status read_blob(struct gm_cbor_reader *r, struct gm_fraud_blob *blob)
{
    GM_TRY(begin_parts(r, "blob", BLOB_PARTS));
    GM_TRY(gm_cbor_read_exact(r, "root", blob->root.bytes, sizeof blob->root.bytes));
    GM_TRY(
        gm_cbor_read_u64_max(r, "size", GM_OPENING_CHUNKS_MAX * GM_TILE_BYTES, &blob->size_bytes));
    GM_TRY(read_runs(r, blob));
    GM_TRY(read_opening(r, &blob->opening));
    /* Checked at once, so that lists of runs take little memory beside the bytes that they name. */
    if (blob->opening.data.size_bytes !=
        gm_opening_byte_count(blob->size_bytes, blob->runs.runs, blob->runs.count))
        return gm_error_set(r->err, GM_INVALID, "chunks: not as many bytes as the runs name");
    return GM_OK;
}

enum gm_status gm_fraud_blobs_decode(struct gm_cbor_reader *r, uint32_t count_max,
                                     struct gm_fraud_blobs *out)
{
    void *list;
    *out = (struct gm_fraud_blobs){0};
    GM_TRY(begin_list(r, "blobs", count_max, sizeof *out->blobs, &list, &out->count));
    out->blobs = list;
    out->capacity = out->count;
    for (uint32_t i = 0; i < out->count; i++) {
        GM_TRY(read_blob(r, &out->blobs[i]));
        if (i > 0 && gm_hash_compare(&out->blobs[i - 1].root, &out->blobs[i].root) >= 0)
            return gm_error_set(r->err, GM_INVALID, "blobs: out of order");
    }
    return gm_cbor_end(r);
}

static enum gm_status read_file(struct gm_cbor_reader *r, struct gm_fraud_file *file)
{
    GM_TRY(gm_cbor_map_begin(r, "fraud proof", NULL));
    GM_TRY(read_head(r, file));
    GM_TRY(read_what(r, file));
    GM_TRY(read_openings(r, file));
    GM_TRY(gm_cbor_map_key(r, KEY_STATED, "stated"));
    if (gm_fraud_has_stated(file->kind)) {
        GM_TRY(begin_parts(r, "stated", OPENING_PARTS));
        GM_TRY(read_opening(r, &file->stated));
    } else {
        GM_TRY(gm_cbor_read_null(r, "stated"));
    }
    GM_TRY(gm_cbor_map_key(r, KEY_BLOBS, "blobs"));
    GM_TRY(gm_fraud_blobs_decode(r, GM_FRAUD_BLOBS_MAX, &file->blobs));
    GM_TRY(gm_cbor_map_key(r, KEY_POINT, "point"));
    GM_TRY(gm_cbor_read_u32(r, "point", &file->point));
    if (file->point != 0 && !gm_fraud_has_stated(file->kind))
        return gm_error_set(r->err, GM_INVALID, "point: %" PRIu32 ", expected 0", file->point);
    GM_TRY(gm_cbor_end(r));
    return gm_cbor_read_done(r);
}

enum gm_status gm_fraud_file_decode(struct gm_bytes bytes, struct gm_fraud_file *out,
                                    struct gm_error *err)
{
    struct gm_cbor_reader reader;
    *out = (struct gm_fraud_file){0};
    if (!gm_fraud_recognise(bytes))
        return gm_error_set(err, GM_INVALID, "not a fraud proof");
    if (bytes.size_bytes > GM_FRAUD_BYTES_MAX)
        return gm_error_set(err, GM_LIMIT, "fraud proof: %zu bytes, expected at most %d",
                            bytes.size_bytes, GM_FRAUD_BYTES_MAX);
    gm_cbor_reader_init(
        &reader, (struct gm_bytes){bytes.data + MAGIC_BYTES, bytes.size_bytes - MAGIC_BYTES}, err);
    enum gm_status status = read_file(&reader, out);
    if (status == GM_OK)
        return GM_OK;
    gm_fraud_file_fini(out);
    return gm_error_at(err, status, "fraud proof");
}
