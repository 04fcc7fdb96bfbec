#include "foundations/trust/merkle/opening.h"

#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/trust/blake3/blake3_tree.h"
#include "foundations/trust/merkle/opening_walk.h"

/* ---- lists of runs ---- */

enum gm_status gm_opening_runs_check(uint64_t chunk_count, const struct gm_chunk_run *runs,
                                     uint32_t run_count, struct gm_error *err)
{
    uint64_t free_from = 0; /* the first chunk that the next run may open */
    if (chunk_count == 0 || chunk_count > GM_OPENING_CHUNKS_MAX)
        return gm_error_set(err, GM_INVALID,
                            "opening: a blob of %" PRIu64 " chunks, expected 1 to 2^40",
                            chunk_count);
    if (run_count == 0)
        return gm_error_set(err, GM_INVALID, "opening: no run of chunks");
    for (uint32_t i = 0; i < run_count; i++) {
        const struct gm_chunk_run *run = &runs[i];
        if (run->count == 0 || run->first < free_from || run->first >= chunk_count ||
            run->count > chunk_count - run->first)
            return gm_error_set(err, GM_INVALID,
                                "opening: run %" PRIu32 " (%" PRIu64 " chunks at %" PRIu64
                                ") is empty, out of order, or not within %" PRIu64 " chunks",
                                i, run->count, run->first, chunk_count);
        free_from = run->first + run->count + 1;
    }
    return GM_OK;
}

uint64_t gm_opening_chunk_count(const struct gm_chunk_run *runs, uint32_t run_count)
{
    uint64_t count = 0;
    for (uint32_t i = 0; i < run_count; i++)
        count += runs[i].count;
    return count;
}

uint64_t gm_opening_chunks_of(uint64_t size_bytes)
{
    return size_bytes / GM_TILE_BYTES + (size_bytes % GM_TILE_BYTES != 0);
}

uint64_t gm_opening_byte_count(uint64_t size_bytes, const struct gm_chunk_run *runs,
                               uint32_t run_count)
{
    uint64_t bytes = gm_opening_chunk_count(runs, run_count) * GM_TILE_BYTES;
    const struct gm_chunk_run *last = &runs[run_count - 1];
    uint64_t end = (last->first + last->count) * GM_TILE_BYTES;
    return end > size_bytes ? bytes - (end - size_bytes) : bytes;
}

/* ---- the walk over the tree ---- */

/* The subtree over `count` chunks from `first`. Halves at each level: 2^40 chunks are 41 levels. */
static void visit(struct gm_opening_walk *walk, uint64_t first, uint64_t count)
{
    const struct gm_chunk_run *run = NULL;
    while (walk->at < walk->run_count &&
           walk->runs[walk->at].first + walk->runs[walk->at].count <= first)
        walk->at++;
    if (walk->at < walk->run_count && walk->runs[walk->at].first < first + count)
        run = &walk->runs[walk->at];
    if (run == NULL) {
        walk->sibling(walk->ctx, first, count);
        return;
    }
    if (run->first <= first && run->first + run->count >= first + count)
        return;
    uint64_t left = gm_opening_left_count(count);
    visit(walk, first, left);
    visit(walk, first + left, count - left);
}

void gm_opening_walk(struct gm_opening_walk *walk, uint64_t chunk_count)
{
    assert(gm_opening_runs_check(chunk_count, walk->runs, walk->run_count, NULL) == GM_OK);
    walk->at = 0;
    visit(walk, 0, chunk_count);
}

static void sibling_count(void *ctx, uint64_t first, uint64_t count)
{
    (void)first, (void)count;
    ++*(uint64_t *)ctx;
}

uint64_t gm_opening_sibling_count(uint64_t chunk_count, const struct gm_chunk_run *runs,
                                  uint32_t run_count)
{
    uint64_t siblings = 0;
    struct gm_opening_walk walk = {runs, run_count, 0, sibling_count, &siblings};
    gm_opening_walk(&walk, chunk_count);
    return siblings;
}

/* ---- making ---- */

struct maker {
    const uint8_t *cvs;
    struct gm_buf *out;
};

static void sibling_make(void *ctx, uint64_t first, uint64_t count)
{
    const struct maker *maker = ctx;
    struct gm_blake3_tree tree;
    gm_blake3_tree_init(&tree, NULL, 0);
    for (uint64_t at = 0; at < count;) {
        size_t n;
        uint8_t *leaves = gm_blake3_tree_room(&tree, &n);
        n = n < count - at ? n : (size_t)(count - at);
        memcpy(leaves, maker->cvs + (first + at) * GM_HASH_SIZE, n * GM_HASH_SIZE);
        tree.leaf_count += n;
        at += n;
    }
    struct gm_hash value = gm_blake3_tree_inner(&tree);
    gm_buf_append(maker->out, value.bytes, sizeof value.bytes);
}

void gm_opening_make(const uint8_t *cvs, uint64_t chunk_count, const struct gm_chunk_run *runs,
                     uint32_t run_count, struct gm_buf *siblings)
{
    struct maker maker = {cvs, siblings};
    struct gm_opening_walk walk = {runs, run_count, 0, sibling_make, &maker};
    gm_opening_walk(&walk, chunk_count);
}

/* ---- chaining values of bytes ---- */

void gm_opening_values(const uint8_t *data, size_t size_bytes, uint64_t first, uint8_t *cvs)
{
    struct gm_blake3_tree tree;
    while (size_bytes > 0) {
        size_t n = size_bytes / GM_TILE_BYTES;
        n = n < GM_BLAKE3_GROUP ? n : GM_BLAKE3_GROUP;
        gm_blake3_tree_init(&tree, NULL, 0);
        gm_blake3_tree_bytes(&tree, data, n, first);
        data += n * GM_TILE_BYTES;
        size_bytes -= n * GM_TILE_BYTES;
        if (size_bytes > 0 && size_bytes < GM_TILE_BYTES && n < GM_BLAKE3_GROUP) {
            gm_blake3_tree_last(&tree, data, size_bytes, first + n);
            size_bytes = 0;
        }
        memcpy(cvs, tree.leaves, tree.leaf_count * GM_HASH_SIZE);
        cvs += tree.leaf_count * GM_HASH_SIZE;
        first += n;
    }
}
