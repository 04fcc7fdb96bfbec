/* This header holds the masks, loads and matmuls that the forward and backward passes of
   tensor-core attention (prefix gm_ta_) share. They must give the bits of kernels/attention.cl
   under a tensor profile, without storing the T x T scores. Operands arrive in bf16
   (tensor_operand.h), and everything between two matmuls is f32.

   The tiling is that of FlashAttention-2 (attention_tile.h, prefix gm_at_). A thread block of eight
   warps owns 128 rows, and visits the other side in tiles of 64 rows with mma.sync.m16n8k16. A
   thread holds parts of two rows, which `half` numbers. The head dimension is a multiple of 8, and
   is padded with zeros to PANELS panels of 64. Scores need all panels, but registers limit how many
   panels of the output a thread block computes (OUT_PANELS). Several thread blocks then share a
   head, and each recomputes the scores:

       dimensions   PANELS         OUT_PANELS   buffering   the block's own rows
       up to 64     1              1            double      stay in registers
       up to 128    2              2            double      stay in registers
       up to 256    4 (wide)       1            single      stay in registers, for the scores
       up to 512    8 (streamed)   2            single      are reloaded for every tile

   A thread's `mask` of a tile has bit i set if its score [i / 4][i % 4] is visible. A warp skips
   tiles, and steps of 16 terms, that are wholly masked for it.

   Exactness adds three invariants:
   - Tiles begin at multiples of 64 and are visited in ascending order, so that every mma sums the
     same 16 positions whatever the mask.
   - Accumulators restart at +0 at every multiple of 1,024 positions, and the sums of these segments
     are added in order in f32.
   - A masked term counts as 0 * 0. Zeroing its weight is enough unless the other factor is infinite
     or NaN, for which gm_ta_mma_masked has a slow path. */
#ifndef GM_CUDA_TENSOR_ATTENTION_TILE_H
#define GM_CUDA_TENSOR_ATTENTION_TILE_H

#include "backends/cuda/kernels/attention_tile.h"
#include "kernels/num/dot.h"
#include "kernels/num/exp.h"

/* Shared memory holds at most this many panels of one operand. */
enum { GM_TA_WIDE = 4 };

/* GM_TA_MADE is the number of output panels that a thread block computes. GM_TA_STREAMED says that
   a head is so wide that the block's own rows are reloaded for every tile. */
template <gm_u32 PANELS>
constexpr gm_u32 GM_TA_MADE = PANELS < GM_TA_WIDE ? PANELS : PANELS / GM_TA_WIDE;
template <gm_u32 PANELS> constexpr bool GM_TA_STREAMED = PANELS > GM_TA_WIDE;

static __device__ __forceinline__ bool gm_ta_bit_is_set(gm_u32 mask, gm_u32 i)
{
    return (mask >> i & 1) != 0;
}

/* Returns a pair of bf16 values, with +0 for each whose bit among the lowest two of `mask` is
   clear. */
static __device__ __forceinline__ gm_u32 gm_ta_pair_mask(gm_u32 pair, gm_u32 mask)
{
    return (gm_ta_bit_is_set(mask, 0) ? pair & 0xffffu : 0) |
           (gm_ta_bit_is_set(mask, 1) ? pair & 0xffff0000u : 0);
}

/* Computes c += a . b for a partly masked step, whose eight bits are the lowest of `mask`. One mma
   suffices if b is finite. Otherwise 0 * infinity would leak a NaN through the mask, so each of the
   16 rows gets its own mma, with the terms that are hidden from it zeroed in b. */
static __device__ __forceinline__ void gm_ta_mma_masked(float c[4], const gm_u32 a[4], gm_u32 b0,
                                                        gm_u32 b1, gm_u32 mask)
{
    /* Adding 1 to the exponent of an infinity or NaN carries into the sign bit. */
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
            /* In the row's quad, the lane at this lane's position has the mask bits of the four
               terms that this lane holds of b. */
            const gm_u32 row_mask = gm_lane_value(mask, 4 * row + gm_at_place()) >> 2 * half;
            float result[4] = {before[0], before[1], before[2], before[3]};
            gm_mma(result, a, gm_ta_pair_mask(b0, row_mask), gm_ta_pair_mask(b1, row_mask >> 4));
            if (row == gm_at_quad()) {
                c[2 * half] = result[2 * half];
                c[2 * half + 1] = result[2 * half + 1];
            }
        }
    }
}

/* Computes c (16, 64 * OUT_PANELS) += weights (16, 64) . tiles, as in P . V, with one tile for each
   panel. The weights are rounded to bf16 here, and must be +0 where they are masked. */
template <gm_u32 OUT_PANELS>
static __device__ __forceinline__ void gm_ta_weighted_sum_add(
    float c[OUT_PANELS * GM_AT_COLUMNS][4], const float weights[GM_AT_COLUMNS][4],
    const gm_u32 *tiles, gm_u32 mask)
{
    gm_u32 a[GM_AT_STEPS][4];
    gm_at_result_left(a, weights);
    tiles += gm_at_column_major_offset();
    GM_UNROLL
    for (gm_u32 step = 0; step < GM_AT_STEPS; step++) {
        const gm_u32 step_mask = mask >> 8 * step & 0xffu;
        const bool partial = gm_any(step_mask != 0xffu);
        if (partial && !gm_any(step_mask != 0))
            continue;
        GM_UNROLL
        for (gm_u32 j = 0; j < OUT_PANELS * GM_AT_COLUMNS; j += 2) {
            const gm_u32 *tile = tiles + j / GM_AT_COLUMNS * GM_AT_TILE_WORDS;
            gm_u32 b[4];
            gm_matrices_turned(b, tile + 16 * step * GM_AT_PITCH + 4 * (j % GM_AT_COLUMNS));
            if (partial) {
                gm_ta_mma_masked(c[j], a[step], b[0], b[1], step_mask);
                gm_ta_mma_masked(c[j + 1], a[step], b[2], b[3], step_mask);
            } else {
                gm_mma(c[j], a[step], b[0], b[1]);
                gm_mma(c[j + 1], a[step], b[2], b[3]);
            }
        }
    }
}

/* Ends a segment of 1,024 positions: adds the accumulators to the totals, and clears them. */
template <gm_u32 OUT_PANELS>
static __device__ __forceinline__ void gm_ta_accumulators_flush(
    float total[OUT_PANELS * GM_AT_COLUMNS][4], float acc[OUT_PANELS * GM_AT_COLUMNS][4])
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * OUT_PANELS * GM_AT_COLUMNS; i++) {
        total[i / 4][i % 4] += acc[i / 4][i % 4];
        acc[i / 4][i % 4] = 0.0f;
    }
}

/* One head of a sequence is a matrix (rows, dims) with a row stride of `step` elements. */
template <class T> struct gm_ta_head {
    T *at;
    gm_u64 step;
    gm_u32 rows, dims;
};

/* A plane is one query head of one sequence, numbered batch * heads + head. The thread block's 128
   rows begin at position `first`. */
struct gm_ta_plane {
    gm_u64 plane, batch, head, kv_head;
    gm_u32 first;
};

static __device__ __forceinline__ gm_ta_plane gm_ta_plane_of(gm_u64 plane,
                                                             const gm_attention_args &x)
{
    gm_ta_plane p;
    p.plane = plane;
    p.batch = plane / x.heads;
    p.head = plane % x.heads;
    p.kv_head = p.head / (x.heads / x.kv_heads);
    p.first = blockIdx.x * GM_AT_ROWS;
    return p;
}

/* Returns one head of a padded bf16 operand that has `heads` heads. */
static __device__ __forceinline__ gm_ta_head<const gm_half> gm_ta_operand_head(
    const gm_half *x, const gm_attention_args &args, gm_u64 batch, gm_u32 heads, gm_u64 head)
{
    const gm_u64 step = (heads * args.dims + 31) / 32 * 32;
    return {x + batch * args.t_count * step + head * args.dims, step, args.t_count, args.dims};
}

/* Returns the plane's head of an unpadded f32 output (B, T, H * dims). */
static __device__ __forceinline__ gm_ta_head<float> gm_ta_output_head(float *y,
                                                                      const gm_attention_args &args,
                                                                      const gm_ta_plane &p)
{
    const gm_u64 step = args.heads * args.dims;
    return {y + p.batch * args.t_count * step + p.head * args.dims, step, args.t_count, args.dims};
}

/* Returns the number of thread blocks among which a head's output panels are divided. */
template <gm_u32 PANELS> static __device__ __forceinline__ gm_u32 gm_ta_blocks_per_head(gm_u32 dims)
{
    enum { EACH = GM_TA_MADE<PANELS> * GM_AT_DIM };
    return PANELS < GM_TA_WIDE ? 1 : (dims + EACH - 1) / EACH;
}

/* ---- masks ---- */

/* Returns the first key that a query sees, or T for a query past the end, which sees none. */
static __device__ __forceinline__ gm_u32 gm_ta_first_key(const gm_attention_args &x, gm_u64 batch,
                                                         gm_u32 query)
{
    if (query >= x.t_count)
        return x.t_count;
    const gm_u32 first = x.first != nullptr ? x.first[batch * x.t_count + query] : 0;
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

/* This structure holds the ranges of keys that a thread block's queries can see. */
struct gm_ta_sight {
    /* The block's loop covers the keys [begin, end), where `begin` is a multiple of 64. */
    gm_u32 begin, end;
    /* Each of the thread's two queries sees counts[half] keys from begins[half] on. */
    gm_u32 begins[2], counts[2];
};

/* Finds the visible keys. Every warp scans all 128 queries, whose first keys need not ascend, so
   the warps agree on the loop's bounds without a barrier. */
static __device__ __forceinline__ gm_ta_sight gm_ta_visible_keys(const gm_attention_args &x,
                                                                 const gm_ta_plane &p)
{
    gm_ta_sight s;
    gm_u32 least = p.first;
    GM_UNROLL
    for (gm_u32 row = 0; row < GM_AT_ROWS; row += 32) {
        const gm_u32 begin = gm_ta_first_key(x, p.batch, p.first + row + threadIdx.x % 32);
        least = begin < least ? begin : least;
    }
    s.begin = gm_ta_warp_min(least) / GM_AT_TILE * GM_AT_TILE;
    s.end = gm_at_end(x.t_count, p.first + GM_AT_ROWS - 1, x.causal);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 query = p.first + gm_at_row(2 * half);
        s.begins[half] = gm_ta_first_key(x, p.batch, query);
        s.counts[half] = gm_at_end(x.t_count, query, x.causal) - s.begins[half];
    }
    return s;
}

/* Returns whether one of the thread's queries sees a key. The unsigned difference wraps around
   below the range, so one comparison tests both ends. */
static __device__ __forceinline__ bool gm_ta_is_key_visible(const gm_ta_sight &s, gm_u32 half,
                                                            gm_u32 key)
{
    return key - s.begins[half] < s.counts[half];
}

/* Returns the thread's mask for the tile of keys that begins at `first`. */
static __device__ __forceinline__ gm_u32 gm_ta_visible_keys_mask(const gm_ta_sight &s, gm_u32 first)
{
    const gm_u32 last = first + GM_AT_TILE - 1;
    if (gm_ta_is_key_visible(s, 0, first) && gm_ta_is_key_visible(s, 0, last) &&
        gm_ta_is_key_visible(s, 1, first) && gm_ta_is_key_visible(s, 1, last))
        return ~0u;
    gm_u32 mask = 0;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
        mask |= (gm_u32)gm_ta_is_key_visible(s, i % 4 / 2, first + gm_at_column(i / 4, i % 4)) << i;
    return mask;
}

/* ---- tiles ---- */

/* Starts a cp.async of one panel of the 64 rows from `first` on, with zeros outside the head.
   gm_late makes the compiler recompute the addresses each time, as no registers are left for
   them. */
static __device__ __forceinline__ void gm_ta_panel_load_async(gm_u32 *tile,
                                                              const gm_ta_head<const gm_half> &x,
                                                              gm_u32 panel, gm_u32 first)
{
    GM_UNROLL
    for (gm_u32 pass = 0; pass < GM_AT_TILE * 8 / GM_AT_ITEMS; pass++) {
        const gm_u32 i = gm_late(threadIdx.x) + pass * GM_AT_ITEMS;
        const gm_u32 row = first + i / 8, dim = GM_AT_DIM * panel + i % 8 * 8;
        const bool valid = row < x.rows && dim < x.dims;
        gm_copy_16(tile + i / 8 * GM_AT_PITCH + i % 8 * 4, x.at + (valid ? row * x.step + dim : 0),
                   valid);
    }
}

/* Starts to load PANELS consecutive panels, each into its own tile. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_panels_load_async(gm_u32 (*tiles)[GM_AT_TILE_WORDS],
                                                               const gm_ta_head<const gm_half> &x,
                                                               gm_u32 first, gm_u32 panel_first = 0)
{
    GM_UNROLL
    for (gm_u32 panel = 0; panel < PANELS; panel++)
        gm_ta_panel_load_async(tiles[panel], x, panel_first + panel, first);
}

/* A pipeline stage holds the tiles of two operands, such as keys in x and values in y, and shared
   memory holds STAGES stages. A wide head has room for only one panel in y. A streamed head passes
   all its operands through x in turn. */
template <gm_u32 PANELS> struct gm_ta_pair {
    enum { STAGES = PANELS < GM_TA_WIDE ? 2 : 1 };
    gm_u32 x[PANELS < GM_TA_WIDE ? PANELS : (gm_u32)GM_TA_WIDE][GM_AT_TILE_WORDS];
    gm_u32 y[PANELS < GM_TA_WIDE ? PANELS : 1][GM_AT_TILE_WORDS];
};

/* Returns the stages in shared memory. Those of two panels exceed the static limit of 48 KiB, and
   use dynamic shared memory. */
template <gm_u32 PANELS, class STAGE> static __device__ __forceinline__ STAGE *gm_ta_shared_stages()
{
    enum { STAGES = gm_ta_pair<PANELS>::STAGES };
    if constexpr (PANELS == 2) {
        return reinterpret_cast<STAGE *>(gm_local_given());
    } else {
        __shared__ __align__(16) STAGE stages[STAGES];
        return stages;
    }
}

/* Defines the kernel of a row of kernels/tensor.def as BODY<PANELS>(x, grid_y), and holds the row
   to what that function does with its pipeline of STAGE<PANELS>. */
#define GM_TA_KERNEL(name, BODY, STAGE)                                                            \
    GM_TENSOR_KERNEL(name, const gm_attention_args x)                                              \
    {                                                                                              \
        constexpr gm_kernel_row ROW = gm_row_##name;                                               \
        constexpr gm_u32 PANELS = ROW.dims / GM_AT_DIM;                                            \
        static_assert(ROW.threads == GM_AT_ITEMS && ROW.rows == GM_AT_ROWS);                       \
        static_assert(ROW.cols == GM_TA_MADE<PANELS> * GM_AT_DIM);                                 \
        static_assert(ROW.stages == gm_ta_pair<PANELS>::STAGES);                                   \
        static_assert(ROW.shared_bytes == (PANELS == 2 ? ROW.stages * sizeof(STAGE<PANELS>) : 0)); \
        BODY<PANELS>(x, GM_GROUP(1));                                                              \
    }

/* Loads one panel of the warp's 16 rows straight from global memory, as A fragments. The thread
   block's rows begin at `first`. Rows past the end read row 0, and their results are never
   stored. */
static __device__ __forceinline__ void gm_ta_panel_fragments_load(
    gm_u32 a[GM_AT_STEPS][4], const gm_ta_head<const gm_half> &x, gm_u32 panel, gm_u32 first)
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

/* Loads all panels of the warp's rows as A fragments, or nothing for a streamed head. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_fragments_load(gm_u32 a[PANELS][GM_AT_STEPS][4],
                                                            const gm_ta_head<const gm_half> &x,
                                                            gm_u32 first)
{
    GM_UNROLL
    for (gm_u32 panel = 0; !GM_TA_STREAMED<PANELS> && panel < PANELS; panel++)
        gm_ta_panel_fragments_load(a[panel], x, panel, first);
}

/* Advances the pipeline over [begin, end), so that `stage` holds the tile at `first` on return.
   With double buffering it also starts to load the next tile into the other stage. All threads must
   call this, even if their warp skips the tile. */
template <gm_u32 STAGES, class FETCH>
static __device__ __forceinline__ void gm_ta_pipeline_advance(gm_u32 first, gm_u32 begin,
                                                              gm_u32 end, gm_u32 stage,
                                                              const FETCH &fetch)
{
    /* A single buffer can be refilled only after all warps have finished reading it. */
    if (STAGES == 1)
        __syncthreads();
    if (STAGES == 1 || first == begin)
        fetch(stage, first);
    gm_at_arrived();
    if (STAGES > 1 && first + GM_AT_TILE < end)
        fetch(stage ^ 1, first + GM_AT_TILE);
}

/* Computes c = a . tiles^T over all of the head's dimensions, which are few enough for a single
   accumulation. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_dot_products(float c[GM_AT_COLUMNS][4],
                                                          const gm_u32 a[PANELS][GM_AT_STEPS][4],
                                                          const gm_u32 (*tiles)[GM_AT_TILE_WORDS])
{
    gm_at_zero(c);
    GM_UNROLL
    for (gm_u32 panel = 0; panel < PANELS; panel++)
        gm_at_product(c, a[panel], tiles[panel]);
}

/* Computes c = left . right^T where neither operand can stay on chip, for the thread block's rows
   of `left` from `own_first` on and 64 rows of `right` from `first` on. `left` is reloaded from
   global memory. `right` overwrites `tiles` four panels at a time, so this call must precede
   gm_ta_pipeline_advance. All threads must call it, and a warp for which c is not `wanted` only
   helps to load. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_wide_dot_products(
    float c[GM_AT_COLUMNS][4], const gm_ta_head<const gm_half> &left, gm_u32 own_first,
    const gm_ta_head<const gm_half> &right, gm_u32 first, gm_u32 (*tiles)[GM_AT_TILE_WORDS],
    bool wanted)
{
    gm_at_zero(c);
    _Pragma("unroll 1") for (gm_u32 done = 0; done < PANELS; done += GM_TA_WIDE)
    {
        /* All warps must have finished reading the tiles' previous contents. */
        __syncthreads();
        gm_ta_panels_load_async<GM_TA_WIDE>(tiles, right, first, done);
        gm_at_arrived();
        _Pragma("unroll 1") for (gm_u32 panel = 0; wanted && panel < GM_TA_WIDE; panel++)
        {
            gm_u32 a[GM_AT_STEPS][4];
            gm_ta_panel_fragments_load(a, left, done + panel, own_first);
            gm_at_product(c, a, tiles[panel]);
        }
    }
}

/* Computes the scores s = (a . tiles^T) * scale. For a streamed head, s must already hold the
   products from gm_ta_wide_dot_products. Folding the scale into an operand would round differently.
 */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_scores(float s[GM_AT_COLUMNS][4],
                                                    const gm_u32 a[PANELS][GM_AT_STEPS][4],
                                                    const gm_u32 (*tiles)[GM_AT_TILE_WORDS],
                                                    float scale)
{
    if constexpr (!GM_TA_STREAMED<PANELS>)
        gm_ta_dot_products<PANELS>(s, a, tiles);
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
        s[i / 4][i % 4] *= scale;
}

#endif
