/* What both directions of attention share. A block of queries of one head meets the keys that it
   sees tile by tile. A tile of scores has a line for each key, so vectors run across queries and no
   maximum or sum crosses lanes. Operands are copied to lines of whole vectors, which the
   micro-kernels multiply where they lie; the dot rule's chains go on from tile to tile. */
#ifndef GM_CPU_LEVEL_ATTENTION_H
#define GM_CPU_LEVEL_ATTENTION_H

#include <string.h>

#include "backends/common/cpu_level.h"
#include "backends/cpu/gemm/gemm_level.h"
#include "backends/cpu/ops.h"
#include "foundations/base/size.h"
#include "kernels/attention.cl"

enum {
    GM_ATTN_LANES = 16,    /* the widest vector, a cache line, and a step of tensor cores */
    GM_ATTN_BLOCK = 64,    /* queries of a block, and keys of a tile at most */
    GM_ATTN_DIAGONAL = 32, /* keys of a tile that a causal mask cuts */
    /* Floats from line to line of a tile: an odd number of cache lines uses all of a cache's sets.
     */
    GM_ATTN_PITCH = GM_ATTN_BLOCK + GM_ATTN_LANES,
};

_Static_assert(GM_ATTN_LANES % GM_TC_TERMS == 0, "tiles begin where steps of tensor cores do");

struct gm_attn {
    const struct gm_cpu_call *call;
    const struct gm_gemm_level *level;
    size_t batch, t, heads, kv_heads, d;
    bool causal;
    uint32_t mask;   /* `causal` as the plain kernels take it */
    uint32_t *first; /* (B, T), or NULL */
    float scale;
    size_t blocks;
    size_t lines; /* of the longest block or tile */
    size_t width; /* d in whole vectors */
    size_t pitch; /* floats from one copied line of d to the next */
};

static inline struct gm_attn gm_attn_of(const struct gm_cpu_call *call)
{
    const struct gm_tensor_desc *q = call->inputs[0];
    struct gm_attn s = {.call = call,
                        .level = gm_gemm_level_for(call->gemm, GM_ATTN_BLOCK),
                        .batch = (size_t)q->dims[0],
                        .t = (size_t)q->dims[1],
                        .heads = (size_t)call->node->attrs[0],
                        .kv_heads = (size_t)call->node->attrs[1],
                        .causal = call->node->attrs[2] != 0,
                        .mask = call->node->attrs[2] != 0,
                        .scale = gm_attr_to_f32(call->node->attrs[3])};
    if (gm_node_has_first(call->node)) {
        s.mask |= GM_ATTENTION_FROM_FIRST;
        s.first = call->in[call->node->input_count - 1];
    }
    s.d = (size_t)q->dims[2] / s.heads;
    s.blocks = gm_size_divide_up(s.t, GM_ATTN_BLOCK);
    s.lines = gm_size_min(s.t, GM_ATTN_BLOCK);
    s.width = gm_size_round_up(s.d, GM_ATTN_LANES);
    s.pitch = s.width | GM_ATTN_LANES;
    return s;
}

/* Offset of a position in a tensor (B, T, heads * D). A plane is batch * heads + head. */
static inline size_t gm_attn_at(const struct gm_attn *s, size_t heads, size_t plane, size_t t)
{
    return ((plane / heads * s->t + t) * heads + plane % heads) * s->d;
}

static inline size_t gm_attn_kv_plane(const struct gm_attn *s, size_t plane)
{
    return plane / (s->heads / s->kv_heads);
}

/* ---- blocks and tiles ---- */

struct gm_attn_block {
    size_t plane, first, count;
    size_t width; /* count in whole vectors */
    /* The keys that any query sees, from the start of a step of tensor cores. */
    size_t key_first, key_end;
    size_t from_max;
    uint32_t from[GM_ATTN_BLOCK], last[GM_ATTN_BLOCK]; /* the keys that each one sees */
};

static inline void gm_attn_block_init(struct gm_attn_block *q, const struct gm_attn *s,
                                      size_t plane, size_t first)
{
    const size_t count = gm_size_min(s->t - first, GM_ATTN_BLOCK);
    const size_t row = plane / s->heads * s->t;
    *q = (struct gm_attn_block){.plane = plane,
                                .first = first,
                                .count = count,
                                .width = gm_size_round_up(count, GM_ATTN_LANES),
                                .key_first = first,
                                .key_end = s->causal ? first + count : s->t};
    for (size_t i = 0; i < count; i++) {
        if (s->first != NULL)
            q->from[i] = (uint32_t)gm_attention_first(s->first, row, first + i, s->mask);
        q->last[i] = (uint32_t)(s->causal ? first + i : s->t - 1);
        q->key_first = gm_size_min(q->key_first, q->from[i]);
        q->from_max = gm_size_max(q->from_max, q->from[i]);
    }
    q->key_first -= q->key_first % GM_ATTN_LANES;
}

static GM_INLINE gm_u32 gm_attn_sees(const struct gm_attn_block *q, size_t i, size_t key)
{
    return (gm_u32)(q->from[i] <= (uint32_t)key) & (gm_u32)((uint32_t)key <= q->last[i]);
}

struct gm_attn_tile {
    size_t key, count;
    size_t skip; /* queries of the block that come before all these keys */
    /* Some terms are hidden, or tensor cores could take a NaN for one that is. */
    bool masked;
};

/* The tile that begins at `key`, which is below the block's key_end. */
static inline struct gm_attn_tile gm_attn_tile_at(const struct gm_attn *s,
                                                  const struct gm_attn_block *q, size_t key)
{
    const bool cut = s->causal && key >= q->first;
    const size_t step = cut ? GM_ATTN_DIAGONAL : GM_ATTN_BLOCK;
    return (struct gm_attn_tile){.key = key,
                                 .count = gm_size_min(step - key % step, q->key_end - key),
                                 .skip = cut ? key - q->first : 0,
                                 .masked = cut || key < q->from_max || s->call->node->tc != 0};
}

/* ---- operands ---- */

/* `count` positions of a plane, from position t on, as lines. */
static inline void gm_attn_copy(const struct gm_attn *s, float *lines, const float *tensor,
                                size_t heads, size_t plane, size_t t, size_t count)
{
    const size_t d = s->d, whole = d - d % GM_ATTN_LANES, pitch = s->pitch;
    const float *from = tensor + gm_attn_at(s, heads, plane, t);
    for (size_t i = 0; i < count; i++, lines += pitch, from += heads * d) {
        for (size_t j = 0; j < whole; j += GM_ATTN_LANES)
            memcpy(lines + j, from + j, GM_ATTN_LANES * sizeof *lines);
        for (size_t j = whole; j < s->width; j++)
            lines[j] = j < d ? from[j] : 0.0f;
    }
}

/* The tile's keys or values as lines. */
static inline void gm_attn_copy_keys(const struct gm_attn *s, const struct gm_attn_block *q,
                                     struct gm_attn_tile tile, float *lines, const float *tensor)
{
    gm_attn_copy(s, lines, tensor, s->kv_heads, gm_attn_kv_plane(s, q->plane), tile.key,
                 tile.count);
}

/* A block's lines as columns: d lines of GM_ATTN_PITCH. */
static inline void gm_attn_turn(const struct gm_attn *s, const struct gm_attn_block *q,
                                float *columns, const float *lines)
{
    if (q->count < q->width)
        memset(columns, 0, s->d * GM_ATTN_PITCH * sizeof *columns);
    s->level->pack(columns, GM_ATTN_PITCH, lines, s->pitch, 1, q->count, s->d);
}

/* ---- products ---- */

/* scores (keys, queries) = the tile's lines . the block's columns. */
static inline void gm_attn_scores(const struct gm_attn *s, const struct gm_attn_block *q,
                                  struct gm_attn_tile tile, float *scores, const float *lines,
                                  const float *columns)
{
    for (size_t k = 0; k < s->d; k += GM_GEMM_SEGMENT) {
        const struct gm_gemm_tile all = {.a = lines + k,
                                         .a_row_stride = s->pitch,
                                         .a_k_stride = 1,
                                         .b = columns + k * GM_ATTN_PITCH + tile.skip,
                                         .b_k_stride = GM_ATTN_PITCH,
                                         .c = scores + tile.skip,
                                         .c_row_stride = GM_ATTN_PITCH,
                                         .k_count = gm_size_min(s->d - k, GM_GEMM_SEGMENT),
                                         .first = k == 0};
        gm_gemm_run_tiles(s->level, &all, tile.count, q->width - tile.skip);
    }
}

/* The chains of `rows` lines go on by weights (rows, terms) . lines (terms, d). */
static inline void gm_attn_weigh(const struct gm_attn *s, float *chains, size_t rows,
                                 const float *weights, bool transposed, const float *lines,
                                 size_t terms)
{
    const struct gm_gemm_tile all = {.a = weights,
                                     .a_row_stride = transposed ? 1 : GM_ATTN_PITCH,
                                     .a_k_stride = transposed ? GM_ATTN_PITCH : 1,
                                     .a_masked = true,
                                     .b = lines,
                                     .b_k_stride = s->pitch,
                                     .c = chains,
                                     .c_row_stride = s->width,
                                     .k_count = terms,
                                     .first = true,
                                     .resumes = true};
    gm_gemm_run_tiles(s->level, &all, rows, s->width);
}

/* Sums by the dot rule, in lines of `width`: the chains of the open segment, and behind them the
   totals of earlier ones, which only sequences of several segments have. */
struct gm_attn_sums {
    float *chains;
    size_t floats;
    bool has_totals;
};

static inline size_t gm_attn_sums_floats(const struct gm_attn *s, size_t lines)
{
    return (s->t > GM_DOT_SEGMENT ? 2 : 1) * lines * s->width;
}

static inline struct gm_attn_sums gm_attn_sums_begin(const struct gm_attn *s, float *area,
                                                     size_t lines)
{
    memset(area, 0, lines * s->width * sizeof *area);
    return (struct gm_attn_sums){.chains = area, .floats = lines * s->width};
}

static inline void gm_attn_add(float *to, const float *terms, size_t count)
{
    GM_INDEPENDENT
    for (size_t i = 0; i < count; i++)
        to[i] += terms[i];
}

/* To be called before the terms from `term` on are added. */
static inline void gm_attn_sums_reach(struct gm_attn_sums *sums, size_t term)
{
    if (term == 0 || term % GM_DOT_SEGMENT != 0)
        return;
    float *totals = sums->chains + sums->floats;
    if (sums->has_totals)
        gm_attn_add(totals, sums->chains, sums->floats);
    else
        memcpy(totals, sums->chains, sums->floats * sizeof *totals);
    memset(sums->chains, 0, sums->floats * sizeof *totals);
    sums->has_totals = true;
}

/* Leaves the sums where the chains were. The micro-kernels have added those to +0 already. */
static inline void gm_attn_sums_end(const struct gm_attn_sums *sums)
{
    if (sums->has_totals)
        gm_attn_add(sums->chains, sums->chains + sums->floats, sums->floats);
}

/* The tile's terms of the sums of the block's queries. */
static inline void gm_attn_add_keys(const struct gm_attn *s, const struct gm_attn_block *q,
                                    struct gm_attn_tile tile, struct gm_attn_sums *sums,
                                    const float *weights, const float *lines)
{
    gm_attn_sums_reach(sums, tile.key);
    gm_attn_weigh(s, sums->chains + tile.skip * s->width, q->count - tile.skip, weights + tile.skip,
                  true, lines, tile.count);
}

/* Whether a line is to be computed again by the reference, which leaves masked terms out: it holds
   NaN, as zero times an infinity that the mask hides does (gm_cpu_absent). */
static inline bool gm_attn_is_doubtful(const struct gm_attn *s, const float *line)
{
    int found = 0;
    for (size_t i = 0; i < s->d; i++)
        found |= line[i] != line[i];
    return found != 0 && s->call->node->tc == 0;
}

#endif
