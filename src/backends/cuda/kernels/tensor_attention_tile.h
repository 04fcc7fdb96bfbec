/* Attention of the tensor profiles on tensor cores, for heads of up to 512 dimensions in whole
   eights: the rules of kernels/attention.cl, by the tiles of attention_tile.h. Operands come in
   bf16, as tensor.cu lays them down; the rest is f32. Matmuls go 16 terms at a time, upwards.

   A head is one, two, four or eight panels of 64 dimensions, with zeros for those it lacks. Scores
   go over all of them. A group makes both panels of a result that has two, so that it computes each
   score once; of four it makes one. Eight are *streamed*: their scores' operands only pass through,
   which leaves registers for two panels of the result.

   The mask of a tile is a word `seen` in each item: bit i is set if the item's element
   [i / 4][i % 4] of the scores has a term. A warp skips the tiles and steps in which it has none.
   A masked term is two zeros, of which tensor cores are given one: the weight. That is the same
   unless the other factor is infinite or NaN. Where a partly masked step has one of those, every
   row has a matmul of its own. */
#ifndef GM_CUDA_TENSOR_ATTENTION_TILE_H
#define GM_CUDA_TENSOR_ATTENTION_TILE_H

#include "backends/cuda/kernels/attention_tile.h"
#include "backends/cuda/kernels/bf16.h"
#include "backends/cuda/kernels/tensor_attention.h"
#include "kernels/num/dot.h"
#include "kernels/num/exp.h"

enum {
    GM_TA_WIDE = 4, /* panels: shared memory holds so many of one operand at a time */
    GM_TA_FIRST = 2 /* `causal` of a node that has the operand `first` */
};

/* The panels of a result that one group makes. */
template <gm_u32 PANELS>
constexpr gm_u32 GM_TA_MADE = PANELS < GM_TA_WIDE ? PANELS : PANELS / GM_TA_WIDE;
template <gm_u32 PANELS> constexpr bool GM_TA_STREAMED = PANELS > GM_TA_WIDE;

static __device__ __forceinline__ bool gm_ta_has(gm_u32 seen, gm_u32 i)
{
    return (seen >> i & 1) != 0;
}

/* A pair of terms, +0 in the place of those that the two lowest bits of `seen` lack. */
static __device__ __forceinline__ gm_u32 gm_ta_keep(gm_u32 pair, gm_u32 seen)
{
    return (gm_ta_has(seen, 0) ? pair & 0xffffu : 0) |
           (gm_ta_has(seen, 1) ? pair & 0xffff0000u : 0);
}

/* c += a . b for a step that is partly masked; `seen` has the step's eight bits. */
static __device__ __forceinline__ void gm_ta_mma_cut(float c[4], const gm_u32 a[4], gm_u32 b0,
                                                     gm_u32 b1, gm_u32 seen)
{
    /* One more than the exponent of an infinity or NaN carries into the place of the sign. */
    const gm_u32 exponents = 0x7f807f80u, ones = 0x00800080u, signs = 0x80008000u;
    if (!gm_any(((((b0 & exponents) + ones) | ((b1 & exponents) + ones)) & signs) != 0)) {
        gm_mma(c, a, b0, b1);
        return;
    }
    const float before[4] = {c[0], c[1], c[2], c[3]};
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        _Pragma("unroll 1") for (gm_u32 row = 0; row < 8; row++)
        {
            /* That lane has the row's weights for the terms that this one has of b. */
            const gm_u32 of_row = gm_lane_value(seen, 4 * row + gm_at_place()) >> 2 * half;
            float made[4] = {before[0], before[1], before[2], before[3]};
            gm_mma(made, a, gm_ta_keep(b0, of_row), gm_ta_keep(b1, of_row >> 4));
            if (row == gm_at_group()) {
                c[2 * half] = made[2 * half];
                c[2 * half + 1] = made[2 * half + 1];
            }
        }
    }
}

/* c (16, 64 MADE) += weights (16, 64) . tiles. The weights are +0 where they are masked. */
template <gm_u32 MADE>
static __device__ __forceinline__ void gm_ta_product(float c[MADE * GM_AT_COLUMNS][4],
                                                     const float weights[GM_AT_COLUMNS][4],
                                                     const gm_u32 *tiles, gm_u32 seen)
{
    gm_u32 a[GM_AT_STEPS][4];
    gm_at_result_left(a, weights);
    tiles += gm_at_below_first();
    GM_UNROLL
    for (gm_u32 step = 0; step < GM_AT_STEPS; step++) {
        const gm_u32 of_step = seen >> 8 * step & 0xffu;
        const bool cut = gm_any(of_step != 0xffu);
        if (cut && !gm_any(of_step != 0))
            continue;
        GM_UNROLL
        for (gm_u32 j = 0; j < MADE * GM_AT_COLUMNS; j += 2) {
            const gm_u32 *tile = tiles + j / GM_AT_COLUMNS * GM_AT_TILE_WORDS;
            gm_u32 b[4];
            gm_matrices_turned(b, tile + 16 * step * GM_AT_PITCH + 4 * (j % GM_AT_COLUMNS));
            if (cut) {
                gm_ta_mma_cut(c[j], a[step], b[0], b[1], of_step);
                gm_ta_mma_cut(c[j + 1], a[step], b[2], b[3], of_step);
            } else {
                gm_mma(c[j], a[step], b[0], b[1]);
                gm_mma(c[j + 1], a[step], b[2], b[3]);
            }
        }
    }
}

/* total += chain, which begins anew. */
template <gm_u32 MADE>
static __device__ __forceinline__ void gm_ta_segment_end(float total[MADE * GM_AT_COLUMNS][4],
                                                         float chain[MADE * GM_AT_COLUMNS][4])
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * MADE * GM_AT_COLUMNS; i++) {
        total[i / 4][i % 4] += chain[i / 4][i % 4];
        chain[i / 4][i % 4] = 0.0f;
    }
}

/* What all kernels take. Operands are rows of whole blocks of 32 terms. */
struct gm_ta_args {
    const gm_half *q, *k, *v, *d_o;
    const float *m, *l, *dots;
    const gm_u32 *first; /* (B, T); read only if `causal` is GM_TA_FIRST */
    gm_u32 t_count, heads, kv_heads, dims, causal;
    float scale;
};

/* One head of a tensor. */
template <class T> struct gm_ta_head {
    T *at;
    gm_u64 step; /* elements from row to row */
    gm_u32 rows, dims;
};

/* One head of one sample, and where a block stands in it. */
struct gm_ta_plane {
    gm_u64 plane, batch, head, kv_head;
    gm_u32 first; /* of the block's 128 rows */
};

static __device__ __forceinline__ gm_ta_plane gm_ta_plane_of(gm_u64 plane, const gm_ta_args &x)
{
    gm_ta_plane p;
    p.plane = plane;
    p.batch = plane / x.heads;
    p.head = plane % x.heads;
    p.kv_head = p.head / (x.heads / x.kv_heads);
    p.first = blockIdx.x * GM_AT_ROWS;
    return p;
}

static __device__ __forceinline__ gm_ta_head<const gm_half> gm_ta_operand(const gm_half *x,
                                                                          const gm_ta_args &of,
                                                                          gm_u64 batch,
                                                                          gm_u32 heads, gm_u64 head)
{
    const gm_u64 step = (heads * of.dims + 31) / 32 * 32;
    return {x + batch * of.t_count * step + head * of.dims, step, of.t_count, of.dims};
}

/* Of a result with as many heads as there are queries'. */
static __device__ __forceinline__ gm_ta_head<float> gm_ta_result(float *y, const gm_ta_args &of,
                                                                 const gm_ta_plane &p)
{
    const gm_u64 step = of.heads * of.dims;
    return {y + p.batch * of.t_count * step + p.head * of.dims, step, of.t_count, of.dims};
}

/* How many groups make a result of one head. */
template <gm_u32 PANELS> static __device__ __forceinline__ gm_u32 gm_ta_groups(gm_u32 dims)
{
    enum { EACH = GM_TA_MADE<PANELS> * GM_AT_DIM };
    return PANELS < GM_TA_WIDE ? 1 : (dims + EACH - 1) / EACH;
}

/* ---- masks ---- */

/* The first key that a query sees; T for a query beyond the last. */
static __device__ __forceinline__ gm_u32 gm_ta_begin(const gm_ta_args &x, gm_u64 batch,
                                                     gm_u32 query)
{
    if (query >= x.t_count)
        return x.t_count;
    const gm_u32 first = x.causal == GM_TA_FIRST ? x.first[batch * x.t_count + query] : 0;
    return first < query ? first : query;
}

static __device__ __forceinline__ gm_u32 gm_ta_warp_min(gm_u32 x)
{
    GM_UNROLL
    for (gm_u32 distance = 16; distance > 0; distance /= 2) {
        const gm_u32 other = gm_lane_value(x, threadIdx.x % 32 ^ distance);
        x = other < x ? other : x;
    }
    return x;
}

/* The keys that queries see. */
struct gm_ta_sight {
    gm_u32 begin, end;           /* of all of the block's; `begin` is a multiple of a tile */
    gm_u32 begins[2], counts[2]; /* of the item's own two */
};

static __device__ __forceinline__ gm_ta_sight gm_ta_sight_of(const gm_ta_args &x,
                                                             const gm_ta_plane &p)
{
    gm_ta_sight s;
    gm_u32 least = p.first;
    GM_UNROLL
    for (gm_u32 row = 0; row < GM_AT_ROWS; row += 32) {
        const gm_u32 begin = gm_ta_begin(x, p.batch, p.first + row + threadIdx.x % 32);
        least = begin < least ? begin : least;
    }
    s.begin = gm_ta_warp_min(least) / GM_AT_TILE * GM_AT_TILE;
    s.end = gm_at_end(x.t_count, p.first + GM_AT_ROWS - 1, x.causal);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 query = p.first + gm_at_row(2 * half);
        s.begins[half] = gm_ta_begin(x, p.batch, query);
        s.counts[half] = gm_at_end(x.t_count, query, x.causal) - s.begins[half];
    }
    return s;
}

/* Before its first key the difference wraps around, so one comparison serves both ends. */
static __device__ __forceinline__ bool gm_ta_sees(const gm_ta_sight &s, gm_u32 half, gm_u32 key)
{
    return key - s.begins[half] < s.counts[half];
}

/* The mask of the tile of keys that begins at `first`. */
static __device__ __forceinline__ gm_u32 gm_ta_keys_seen(const gm_ta_sight &s, gm_u32 first)
{
    const gm_u32 last = first + GM_AT_TILE - 1;
    if (gm_ta_sees(s, 0, first) && gm_ta_sees(s, 0, last) && gm_ta_sees(s, 1, first) &&
        gm_ta_sees(s, 1, last))
        return ~0u;
    gm_u32 seen = 0;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
        seen |= (gm_u32)gm_ta_sees(s, i % 4 / 2, first + gm_at_column(i / 4, i % 4)) << i;
    return seen;
}

/* ---- tiles ---- */

/* Rows `first` and on of a panel; +0 where there are none. The addresses are worked out each time,
   since no registers are left for them. */
static __device__ __forceinline__ void gm_ta_fetch(gm_u32 *tile, const gm_ta_head<const gm_half> &x,
                                                   gm_u32 panel, gm_u32 first)
{
    GM_UNROLL
    for (gm_u32 turn = 0; turn < GM_AT_TILE * 8 / GM_AT_ITEMS; turn++) {
        const gm_u32 i = gm_late(threadIdx.x) + turn * GM_AT_ITEMS;
        const gm_u32 row = first + i / 8, dim = GM_AT_DIM * panel + i % 8 * 8;
        const bool there = row < x.rows && dim < x.dims;
        gm_copy_16(tile + i / 8 * GM_AT_PITCH + i % 8 * 4, x.at + (there ? row * x.step + dim : 0),
                   there);
    }
}

template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_fetch_all(gm_u32 (*tiles)[GM_AT_TILE_WORDS],
                                                       const gm_ta_head<const gm_half> &x,
                                                       gm_u32 first, gm_u32 panel_first = 0)
{
    GM_UNROLL
    for (gm_u32 panel = 0; panel < PANELS; panel++)
        gm_ta_fetch(tiles[panel], x, panel_first + panel, first);
}

/* Tiles of two operands, which come together; of wide heads only one panel of the second. Of
   streamed heads x takes the panels that are made, of whichever operand. */
template <gm_u32 PANELS> struct gm_ta_pair {
    enum { STAGES = PANELS < GM_TA_WIDE ? 2 : 1 }; /* so many pairs fit in shared memory */
    gm_u32 x[PANELS < GM_TA_WIDE ? PANELS : (gm_u32)GM_TA_WIDE][GM_AT_TILE_WORDS];
    gm_u32 y[PANELS < GM_TA_WIDE ? PANELS : 1][GM_AT_TILE_WORDS];
};

/* Those of two panels are more than static shared memory may be. */
template <gm_u32 PANELS, class STAGE> static __device__ __forceinline__ STAGE *gm_ta_stages()
{
    enum { STAGES = gm_ta_pair<PANELS>::STAGES };
    if constexpr (PANELS == 2) {
        static_assert(STAGES * sizeof(STAGE) <= GM_TA_LOCAL_BYTES, "what the host asks for");
        return reinterpret_cast<STAGE *>(gm_local_given());
    } else {
        __shared__ __align__(16) STAGE stages[STAGES];
        return stages;
    }
}

/* A panel of the warp's rows of the block's 128, as a left operand. */
static __device__ __forceinline__ void gm_ta_left_panel(gm_u32 a[GM_AT_STEPS][4],
                                                        const gm_ta_head<const gm_half> &x,
                                                        gm_u32 panel, gm_u32 first)
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 row = first + gm_at_row(2 * half);
        const gm_u32 *pairs =
            reinterpret_cast<const gm_u32 *>(x.at + (row < x.rows ? row : 0) * x.step);
        GM_UNROLL
        for (gm_u32 j = 0; j < GM_AT_COLUMNS; j++) {
            const gm_u32 dim = GM_AT_DIM * panel + 8 * j;
            a[j / 2][j % 2 * 2 + half] = dim < x.dims ? pairs[dim / 2 + gm_at_place()] : 0;
        }
    }
}

template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_left(gm_u32 a[PANELS][GM_AT_STEPS][4],
                                                  const gm_ta_head<const gm_half> &x, gm_u32 first)
{
    GM_UNROLL
    for (gm_u32 panel = 0; !GM_TA_STREAMED<PANELS> && panel < PANELS; panel++)
        gm_ta_left_panel(a[panel], x, panel, first);
}

/* What begins at `first` is in stage `turn` after this. Where there are two, the next is on its way
   to the other one while this is computed with. */
template <gm_u32 STAGES, class FETCH>
static __device__ __forceinline__ void gm_ta_next(gm_u32 first, gm_u32 begin, gm_u32 end,
                                                  gm_u32 turn, const FETCH &fetch)
{
    if (STAGES == 1)
        __syncthreads(); /* all have done with the last */
    if (STAGES == 1 || first == begin)
        fetch(turn, first);
    gm_at_arrived();
    if (STAGES > 1 && first + GM_AT_TILE < end)
        fetch(turn ^ 1, first + GM_AT_TILE);
}

/* c = a . tiles^T over the head's dimensions */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_dots(float c[GM_AT_COLUMNS][4],
                                                  const gm_u32 a[PANELS][GM_AT_STEPS][4],
                                                  const gm_u32 (*tiles)[GM_AT_TILE_WORDS])
{
    gm_at_zero(c);
    GM_UNROLL
    for (gm_u32 panel = 0; panel < PANELS; panel++)
        gm_at_product(c, a[panel], tiles[panel]);
}

/* The rows of `left` from `block` on by those of `right` from `first` on, where neither registers
   nor shared memory can keep them. The left one is read again every time, and the right one passes
   through the tiles before anything else does. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_wide_dots(
    float c[GM_AT_COLUMNS][4], const gm_ta_head<const gm_half> &left, gm_u32 block,
    const gm_ta_head<const gm_half> &right, gm_u32 first, gm_u32 (*tiles)[GM_AT_TILE_WORDS],
    bool wanted)
{
    gm_at_zero(c);
    _Pragma("unroll 1") for (gm_u32 done = 0; done < PANELS; done += GM_TA_WIDE)
    {
        __syncthreads(); /* all have done with the last */
        gm_ta_fetch_all<GM_TA_WIDE>(tiles, right, first, done);
        gm_at_arrived();
        _Pragma("unroll 1") for (gm_u32 panel = 0; wanted && panel < GM_TA_WIDE; panel++)
        {
            gm_u32 a[GM_AT_STEPS][4];
            gm_ta_left_panel(a, left, done + panel, block);
            gm_at_product(c, a, tiles[panel]);
        }
    }
}

/* Of streamed heads, s has the dots already. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_scores(float s[GM_AT_COLUMNS][4],
                                                    const gm_u32 a[PANELS][GM_AT_STEPS][4],
                                                    const gm_u32 (*tiles)[GM_AT_TILE_WORDS],
                                                    float scale)
{
    if constexpr (!GM_TA_STREAMED<PANELS>)
        gm_ta_dots<PANELS>(s, a, tiles);
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
        s[i / 4][i % 4] *= scale;
}

#endif
