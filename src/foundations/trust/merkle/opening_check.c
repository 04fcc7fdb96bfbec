/* Level by level, so that chunks and parents of all runs together fill the vector lanes: runs down
   a matrix are single chunks, each with a path of its own, and hashing those one by one took six
   times as long. On each level "pair neighbours, an odd last one moves up" gives BLAKE3's tree. */
#include <assert.h>
#include <inttypes.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3_lanes.h"
#include "foundations/trust/merkle/opening.h"
#include "foundations/trust/merkle/opening_walk.h"
#include "kernels/num/blake3.h"

enum { LEVELS_MAX = 42 };

/* Nodes of one level, ascending: their places in the level and their chaining values. */
struct nodes {
    uint64_t *at;
    uint8_t *cvs;
    uint64_t count;
};

struct check {
    const uint8_t *siblings;
    uint64_t *order;               /* siblings' numbers, those of one level side by side */
    uint64_t *place;               /* by number: the place in its level */
    uint8_t *level;                /* by number */
    uint64_t from[LEVELS_MAX + 1]; /* where a level begins in `order` */
    uint64_t sibling_count;
    struct nodes nodes, merged;
    const struct gm_blake3_lanes *lanes;
};

static const uint32_t initial[8] = {GM_BLAKE3_IV0, GM_BLAKE3_IV1, GM_BLAKE3_IV2, GM_BLAKE3_IV3,
                                    GM_BLAKE3_IV4, GM_BLAKE3_IV5, GM_BLAKE3_IV6, GM_BLAKE3_IV7};

/* ---- memory ---- */

static enum gm_status nodes_init(struct nodes *nodes, uint64_t count)
{
    nodes->at = gm_mem_new((size_t)count, sizeof *nodes->at);
    nodes->cvs = gm_mem_new((size_t)count, GM_HASH_SIZE);
    return nodes->at != NULL && nodes->cvs != NULL ? GM_OK : GM_NO_MEMORY;
}

static void nodes_fini(struct nodes *nodes)
{
    gm_mem_free(nodes->at);
    gm_mem_free(nodes->cvs);
}

static void check_fini(struct check *check)
{
    gm_mem_free(check->order);
    gm_mem_free(check->place);
    gm_mem_free(check->level);
    nodes_fini(&check->nodes);
    nodes_fini(&check->merged);
}

static enum gm_status check_init(struct check *check, uint64_t chunks, struct gm_bytes siblings)
{
    uint64_t count = siblings.size_bytes / GM_HASH_SIZE;
    *check =
        (struct check){.siblings = siblings.data, .lanes = gm_blake3_lanes(gm_cpu_level_best())};
    check->order = gm_mem_new((size_t)count, sizeof *check->order);
    check->place = gm_mem_new((size_t)count, sizeof *check->place);
    check->level = gm_mem_new((size_t)count, sizeof *check->level);
    enum gm_status status = nodes_init(&check->nodes, chunks + count);
    if (status == GM_OK)
        status = nodes_init(&check->merged, chunks + count);
    if (check->order == NULL || check->place == NULL || check->level == NULL)
        status = GM_NO_MEMORY;
    if (status != GM_OK)
        check_fini(check);
    return status;
}

/* ---- where the siblings belong ---- */

/* A subtree that is no power of two is the last of its level and of those below, up to where it is
   whole: it enters there. */
static void sibling_place(void *ctx, uint64_t first, uint64_t count)
{
    struct check *check = ctx;
    uint8_t level = 0;
    while ((uint64_t)1 << level < count)
        level++;
    check->place[check->sibling_count] = first >> level;
    check->level[check->sibling_count++] = level;
    check->from[level + 1]++;
}

/* Side by side by level, from left to right as before. */
static void siblings_order(struct check *check)
{
    uint64_t next[LEVELS_MAX];
    for (int level = 0; level < LEVELS_MAX; level++) {
        check->from[level + 1] += check->from[level];
        next[level] = check->from[level];
    }
    for (uint64_t i = 0; i < check->sibling_count; i++)
        check->order[next[check->level[i]]++] = i;
}

/* ---- the levels ---- */

/* A blob's last chunk may be short: it is hashed by itself. */
static void chunks_hash(struct check *check, const struct gm_chunk_run *runs, uint32_t run_count,
                        struct gm_bytes data, uint32_t flags)
{
    const uint8_t *inputs[GM_BLAKE3_LANES_MAX];
    size_t strides[GM_BLAKE3_LANES_MAX];
    struct nodes *nodes = &check->nodes;
    for (uint32_t i = 0; i < run_count; i++) {
        for (uint64_t k = 0; k < runs[i].count; k++)
            nodes->at[nodes->count++] = runs[i].first + k;
    }
    uint64_t whole = data.size_bytes / GM_TILE_BYTES;
    if (whole < nodes->count)
        gm_blake3_chunk(nodes->cvs + whole * GM_HASH_SIZE, initial,
                        data.data + whole * GM_TILE_BYTES, data.size_bytes % GM_TILE_BYTES,
                        nodes->at[whole], 0, flags);
    for (uint64_t first = 0; first < whole; first += check->lanes->width) {
        uint64_t left = whole - first;
        size_t n = left < check->lanes->width ? (size_t)left : check->lanes->width;
        for (size_t i = 0; i < n; i++) {
            inputs[i] = data.data + (first + i) * GM_TILE_BYTES;
            strides[i] = GM_BLAKE3_BLOCK_BYTES;
        }
        struct gm_blake3_batch batch = {.inputs = inputs,
                                        .strides = strides,
                                        .count = n,
                                        .ahead_bytes = check->lanes->width * GM_TILE_BYTES,
                                        .block_count = GM_TILE_BYTES / GM_BLAKE3_BLOCK_BYTES,
                                        .key = initial,
                                        .counters = nodes->at + first,
                                        .flags_first = GM_BLAKE3_CHUNK_START,
                                        .flags_last = GM_BLAKE3_CHUNK_END | flags};
        check->lanes->hash(&batch, nodes->cvs + first * GM_HASH_SIZE);
    }
}

/* What is known of a level: what came up from below, and its siblings. */
static void level_merge(struct check *check, int level)
{
    const struct nodes *nodes = &check->nodes;
    struct nodes *merged = &check->merged;
    uint64_t node = 0, next = check->from[level], end = check->from[level + 1];
    merged->count = 0;
    while (node < nodes->count || next < end) {
        const uint8_t *cv;
        uint64_t number = next < end ? check->order[next] : 0;
        if (next == end || (node < nodes->count && nodes->at[node] < check->place[number])) {
            merged->at[merged->count] = nodes->at[node];
            cv = nodes->cvs + node++ * GM_HASH_SIZE;
        } else {
            merged->at[merged->count] = check->place[number];
            cv = check->siblings + number * GM_HASH_SIZE;
            next++;
        }
        memcpy(merged->cvs + merged->count++ * GM_HASH_SIZE, cv, GM_HASH_SIZE);
    }
}

/* The level above: pairs lie side by side, and only the last may have no neighbour. */
static void level_pair(struct check *check, uint32_t flags)
{
    const uint8_t *inputs[GM_BLAKE3_LANES_MAX];
    const size_t strides[GM_BLAKE3_LANES_MAX] = {0};
    const struct nodes *merged = &check->merged;
    struct nodes *nodes = &check->nodes;
    uint64_t pairs = merged->count / 2;
    for (uint64_t first = 0; first < pairs; first += check->lanes->width) {
        size_t n =
            pairs - first < check->lanes->width ? (size_t)(pairs - first) : check->lanes->width;
        for (size_t i = 0; i < n; i++) {
            assert(merged->at[2 * (first + i)] % 2 == 0 &&
                   merged->at[2 * (first + i)] + 1 == merged->at[2 * (first + i) + 1]);
            nodes->at[first + i] = merged->at[2 * (first + i)] / 2;
            inputs[i] = merged->cvs + 2 * (first + i) * GM_HASH_SIZE;
        }
        struct gm_blake3_batch batch = {.inputs = inputs,
                                        .strides = strides,
                                        .count = n,
                                        .block_count = 1,
                                        .key = initial,
                                        .flags = GM_BLAKE3_PARENT | flags};
        check->lanes->hash(&batch, nodes->cvs + first * GM_HASH_SIZE);
    }
    nodes->count = pairs;
    if (merged->count % 2 == 1) {
        nodes->at[pairs] = merged->at[merged->count - 1] / 2;
        memcpy(nodes->cvs + pairs * GM_HASH_SIZE, merged->cvs + (merged->count - 1) * GM_HASH_SIZE,
               GM_HASH_SIZE);
        nodes->count++;
    }
}

static struct gm_hash root_of(struct check *check, uint64_t chunk_count)
{
    struct gm_hash root;
    uint64_t width = chunk_count;
    for (int level = 0; width > 1; level++) {
        level_merge(check, level);
        level_pair(check, width == 2 ? GM_BLAKE3_ROOT : 0);
        width = (width + 1) / 2;
    }
    assert(check->nodes.count == 1);
    memcpy(root.bytes, check->nodes.cvs, sizeof root.bytes);
    return root;
}

/* ---- what came ---- */

/* Its sizes, before any of it is read. */
static enum gm_status check_sizes(uint64_t size_bytes, const struct gm_chunk_run *runs,
                                  uint32_t run_count, struct gm_bytes data,
                                  struct gm_bytes siblings, struct gm_error *err)
{
    uint64_t wanted = gm_opening_byte_count(size_bytes, runs, run_count);
    if (data.size_bytes != wanted)
        return gm_error_set(err, GM_INVALID, "opening: %zu bytes, expected %" PRIu64,
                            data.size_bytes, wanted);
    uint64_t count = gm_opening_sibling_count(gm_opening_chunks_of(size_bytes), runs, run_count);
    if (siblings.size_bytes % GM_HASH_SIZE != 0 || siblings.size_bytes / GM_HASH_SIZE != count)
        return gm_error_set(err, GM_INVALID,
                            "opening: %zu bytes of proof, expected %" PRIu64 " values of %d",
                            siblings.size_bytes, count, GM_HASH_SIZE);
    return GM_OK;
}

enum gm_status gm_opening_check(const struct gm_hash *root, uint64_t chunk_count,
                                const struct gm_chunk_run *runs, uint32_t run_count,
                                struct gm_bytes data, struct gm_bytes siblings,
                                struct gm_error *err)
{
    GM_TRY(gm_opening_runs_check(chunk_count, runs, run_count, err));
    return gm_opening_check_bytes(root, chunk_count * GM_TILE_BYTES, runs, run_count, data,
                                  siblings, err);
}

enum gm_status gm_opening_check_bytes(const struct gm_hash *root, uint64_t size_bytes,
                                      const struct gm_chunk_run *runs, uint32_t run_count,
                                      struct gm_bytes data, struct gm_bytes siblings,
                                      struct gm_error *err)
{
    char found_hex[GM_HASH_HEX_SIZE], root_hex[GM_HASH_HEX_SIZE];
    struct check check;
    uint64_t chunk_count = gm_opening_chunks_of(size_bytes);
    GM_TRY(gm_opening_runs_check(chunk_count, runs, run_count, err));
    GM_TRY(check_sizes(size_bytes, runs, run_count, data, siblings, err));
    if (check_init(&check, gm_opening_chunk_count(runs, run_count), siblings) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "opening: no memory to check %zu bytes",
                            data.size_bytes);
    struct gm_opening_walk walk = {runs, run_count, 0, sibling_place, &check};
    gm_opening_walk(&walk, chunk_count);
    siblings_order(&check);
    chunks_hash(&check, runs, run_count, data, chunk_count == 1 ? GM_BLAKE3_ROOT : 0);
    struct gm_hash found = root_of(&check, chunk_count);
    check_fini(&check);
    if (gm_hash_equal(&found, root))
        return GM_OK;
    return gm_error_set(err, GM_UNTRUSTED, "opening: these chunks are of %s, not of %s",
                        gm_hash_hex(found_hex, &found), gm_hash_hex(root_hex, root));
}
