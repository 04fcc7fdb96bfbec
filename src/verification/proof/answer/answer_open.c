#include "verification/proof/answer/answer_open.h"

#include <inttypes.h>
#include <string.h>

#include "backends/common/tap.h"
#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3_tree.h"

enum { SLICE_BYTES = 64 * GM_TILE_BYTES }; /* This many bytes of tiles are packed at a time. */

/* This scratch state exists only between a tensor's first piece and its last. */
struct work {
    struct gm_blake3_tree tree; /* computes the current sibling hash */
    /* an unfinished chunk, since an untiled tensor's pieces may end inside one */
    uint8_t partial[GM_TILE_BYTES];
};

struct opener {
    const struct gm_audit_need *need;
    struct work *work;
    uint64_t taken_bytes; /* bytes received so far, in the tensor's row-major order */
    uint64_t chunk;       /* the index of the next chunk of the tensor's blob */
    /* The current sibling hash ends before this chunk. It is at most `chunk` if none is in
       progress. */
    uint64_t sibling_end;
    uint32_t run;     /* the index of the current or next run of needed chunks */
    uint8_t *data;    /* where the next needed chunk goes */
    uint8_t *sibling; /* where the next sibling hash goes */
    /* If this is set, it receives the BLAKE3 chaining values of all chunks, and no opening is
       built. */
    uint8_t *cvs;
};

struct opening {
    const struct gm_audit_needs *needs;
    struct opener *openers; /* one for each entry of `needs` */
    uint8_t *slice;
};

/* Returns the end of the largest Merkle subtree that begins at chunk `first` and holds no chunk
   from `limit` on. Subtrees are aligned powers of two, cut off at the blob's end. */
static uint64_t subtree_end(uint64_t first, uint64_t limit, uint64_t chunk_count)
{
    uint64_t size = 1;
    while (first % (2 * size) == 0 && first + size < chunk_count &&
           gm_u64_min(first + 2 * size, chunk_count) <= limit)
        size *= 2;
    return gm_u64_min(first + size, chunk_count);
}

/* This function copies needed chunks, and the next one hashes the others. Each consumes up to
   `count` chunks, and returns how many it consumed. */
static uint64_t needed_chunks_copy(struct opener *o, const uint8_t *chunks, uint64_t count)
{
    const struct gm_chunk_run *run = &o->need->runs.runs[o->run];
    const uint64_t left = run->first + run->count - o->chunk;
    count = gm_u64_min(count, left);
    memcpy(o->data, chunks, count * GM_TILE_BYTES);
    o->data += count * GM_TILE_BYTES;
    o->run += count == left;
    return count;
}

static uint64_t chunks_hash_into_sibling(struct opener *o, const uint8_t *chunks, uint64_t count,
                                         uint64_t limit)
{
    struct gm_blake3_tree *tree = &o->work->tree;
    if (o->sibling_end <= o->chunk) {
        o->sibling_end = subtree_end(o->chunk, limit, o->need->layout.tile_count);
        gm_blake3_tree_init(tree, NULL, 0);
    }
    count = gm_u64_min(count, o->sibling_end - o->chunk);
    gm_blake3_tree_bytes(tree, chunks, count, o->chunk);
    if (o->chunk + count == o->sibling_end) {
        const struct gm_hash sibling = gm_blake3_tree_inner(tree);
        memcpy(o->sibling, sibling.bytes, GM_HASH_SIZE);
        o->sibling += GM_HASH_SIZE;
    }
    return count;
}

static void chunks_copy_or_hash(struct opener *o, const uint8_t *chunks, uint64_t count)
{
    const struct gm_chunk_runs *runs = &o->need->runs;
    if (o->cvs != NULL) {
        gm_opening_values(chunks, count * GM_TILE_BYTES, o->chunk,
                          o->cvs + o->chunk * GM_HASH_SIZE);
        o->chunk += count;
        return;
    }
    while (count > 0) {
        const uint64_t needed =
            o->run < runs->count ? runs->runs[o->run].first : o->need->layout.tile_count;
        const uint64_t taken = o->chunk >= needed
                                   ? needed_chunks_copy(o, chunks, count)
                                   : chunks_hash_into_sibling(o, chunks, count, needed);
        o->chunk += taken;
        chunks += taken * GM_TILE_BYTES;
        count -= taken;
    }
}

static void opener_rows_consume(struct opener *o, struct gm_bytes rows, uint8_t *slice)
{
    struct gm_tile_layout band = o->need->layout; /* the tile layout of these rows alone */
    band.rows = rows.size_bytes / band.row_size_bytes;
    band.tile_count = (band.rows + GM_TILE_SIDE - 1) / GM_TILE_SIDE * band.tile_columns;
    band.data_bytes = rows.size_bytes;
    band.blob_bytes = band.tile_count * GM_TILE_BYTES;
    for (uint64_t at = 0; at < band.blob_bytes; at += SLICE_BYTES) {
        const uint64_t size_bytes = gm_u64_min(SLICE_BYTES, band.blob_bytes - at);
        gm_tile_pack(&band, rows.data, at, slice, size_bytes);
        chunks_copy_or_hash(o, slice, size_bytes / GM_TILE_BYTES);
    }
    o->taken_bytes += rows.size_bytes;
}

static void opener_bytes_consume(struct opener *o, struct gm_bytes bytes)
{
    uint8_t *partial = o->work->partial;
    for (uint64_t at = 0, size; at < bytes.size_bytes; at += size) {
        const uint64_t held = o->taken_bytes % GM_TILE_BYTES;
        const uint64_t left = bytes.size_bytes - at;
        const bool whole = held == 0 && left >= GM_TILE_BYTES;
        size = whole ? left - left % GM_TILE_BYTES : gm_u64_min(left, GM_TILE_BYTES - held);
        o->taken_bytes += size;
        if (whole) {
            chunks_copy_or_hash(o, bytes.data + at, size / GM_TILE_BYTES);
            continue;
        }
        memcpy(partial + held, bytes.data + at, size);
        memset(partial + held + size, 0, GM_TILE_BYTES - held - size);
        if (held + size == GM_TILE_BYTES || o->taken_bytes == o->need->layout.data_bytes)
            chunks_copy_or_hash(o, partial, 1);
    }
}

/* ---- the callbacks that receive tensors piece by piece ---- */

static bool is_value_needed(void *ctx, uint64_t iteration, gm_value value)
{
    const struct opening *opening = ctx;
    return gm_audit_need_find(opening->needs, iteration, value) != NULL;
}

static bool is_expected_piece(const struct opener *o, const struct gm_tap_piece *piece)
{
    const struct gm_tile_layout *layout = &o->need->layout;
    const uint64_t size_bytes = piece->bytes.size_bytes;
    const uint64_t left = layout->data_bytes - o->taken_bytes;
    return piece->offset_bytes == o->taken_bytes && size_bytes <= left &&
           (size_bytes == left || !layout->tiled ||
            size_bytes % (GM_TILE_SIDE * layout->row_size_bytes) == 0);
}

static enum gm_status piece_consume(void *ctx, const struct gm_tap_piece *piece,
                                    struct gm_error *err)
{
    const struct opening *opening = ctx;
    const struct gm_audit_need *need =
        gm_audit_need_find(opening->needs, piece->iteration, piece->value);
    struct opener *o = need != NULL ? &opening->openers[need - opening->needs->needs] : NULL;
    if (o == NULL || !is_expected_piece(o, piece))
        return gm_error_set(err, GM_INVALID,
                            "audit: unexpected piece of value %" PRIu32 " at byte %" PRIu64,
                            piece->value, piece->offset_bytes);
    if (o->work == NULL)
        o->work = gm_mem_new(1, sizeof *o->work);
    if (o->work == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory to open a value");
    if (need->layout.tiled)
        opener_rows_consume(o, piece->bytes, opening->slice);
    else
        opener_bytes_consume(o, piece->bytes);
    if (o->taken_bytes == need->layout.data_bytes) {
        gm_mem_free(o->work);
        o->work = NULL;
    }
    return GM_OK;
}

/* ---- one pass over all tensors ---- */

static bool opener_init(struct opener *o, struct gm_audit_need *need)
{
    const uint64_t chunks = gm_audit_need_chunks(need);
    const uint64_t siblings = gm_audit_need_siblings(need);
    *o = (struct opener){.need = need,
                         .data = gm_mem_new(chunks, GM_TILE_BYTES),
                         .sibling = gm_mem_new(siblings, GM_HASH_SIZE)};
    need->data = (struct gm_bytes){o->data, chunks * GM_TILE_BYTES};
    need->siblings = (struct gm_bytes){o->sibling, siblings * GM_HASH_SIZE};
    return o->data != NULL && o->sibling != NULL;
}

static enum gm_status needed_values_open(struct opening *opening,
                                         const struct gm_audit_values *values, struct gm_error *err)
{
    const struct gm_tap tap = {opening, is_value_needed, piece_consume};
    GM_TRY(values->tap(values->ctx, &tap, err));
    for (uint32_t i = 0; i < opening->needs->count; i++) {
        const struct gm_audit_need *need = &opening->needs->needs[i];
        if (opening->openers[i].taken_bytes != need->layout.data_bytes)
            return gm_error_set(err, GM_NOT_FOUND,
                                "audit: value %" PRIu32 " of iteration %" PRIu64 " is incomplete",
                                need->value, need->iteration);
    }
    return GM_OK;
}

enum gm_status gm_answer_open(struct gm_audit_needs *needs, const struct gm_audit_values *values,
                              struct gm_error *err)
{
    struct opening opening = {.needs = needs,
                              .openers = gm_mem_new(needs->count, sizeof(struct opener)),
                              .slice = gm_mem_new(SLICE_BYTES, 1)};
    bool ready = opening.openers != NULL && opening.slice != NULL;
    for (uint32_t i = 0; i < needs->count && ready; i++)
        ready = opener_init(&opening.openers[i], &needs->needs[i]);
    const enum gm_status status =
        ready ? needed_values_open(&opening, values, err)
              : gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory to open a value");
    for (uint32_t i = 0; i < needs->count && opening.openers != NULL; i++)
        gm_mem_free(opening.openers[i].work);
    gm_mem_free(opening.openers);
    gm_mem_free(opening.slice);
    return status;
}

void gm_answer_close(struct gm_audit_needs *needs)
{
    for (uint32_t i = 0; i < needs->count; i++) {
        gm_mem_free((void *)needs->needs[i].data.data);
        gm_mem_free((void *)needs->needs[i].siblings.data);
    }
}

enum gm_status gm_answer_chunk_hashes(const struct gm_program *program, struct gm_audit_value at,
                                      const struct gm_audit_values *values, uint8_t *cvs,
                                      struct gm_error *err)
{
    struct gm_audit_need need = {.iteration = at.iteration,
                                 .value = at.value,
                                 .layout = gm_tensor_layout_of(&program->values[at.value])};
    const struct gm_audit_needs needs = {.count = 1, .needs = &need};
    struct opener opener = {.need = &need};
    struct opening opening = {&needs, &opener, gm_mem_new(SLICE_BYTES, 1)};
    opener.cvs = cvs;
    const enum gm_status status =
        opening.slice != NULL
            ? needed_values_open(&opening, values, err)
            : gm_error_set(err, GM_NO_MEMORY, "audit: not enough memory to open a value");
    gm_mem_free(opener.work);
    gm_mem_free(opening.slice);
    return status;
}
