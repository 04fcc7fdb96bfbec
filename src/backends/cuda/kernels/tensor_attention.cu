/* This file holds the forward pass of tensor-core attention (prefix gm_ta_),
   o = softmax(q . k^T * scale) . v. It must give the bits of kernels/attention.cl under a tensor
   profile, without storing the T x T scores.

   The tiling is that of FlashAttention-2. A thread block of eight warps owns 128 queries, and
   visits their visible keys in tiles of 64 with mma.sync.m16n8k16. A thread holds parts of two
   query rows, which `half` numbers, and shares them with the other three lanes of its quad. A head
   has PANELS panels of 64 dimensions, of which a thread block computes OUT_PANELS. Heads of up to
   128 dimensions have double buffering. Those above 256 are "streamed": their queries are reloaded
   for every tile. The loads and masks are in tensor_attention_tile.h.

   Exactness rules out the online softmax, whose rescaling makes the rounding depend on the tiling.
   The kernel computes the scores twice instead. The first pass finds each query's maximum m. The
   second accumulates e = exp(score - m) times v, and the denominator l = sum(e), by which the
   output is divided at the end. The exponential is the profile's polynomial, not ex2.approx.

   Both sums have a fixed order by absolute key position (docs/internals/numerics.md):
   - The product e . v takes e rounded to bf16. Its accumulators restart at +0 after each segment of
     1,024 keys, and the segments' sums are added in order.
   - The denominator takes e unrounded, by the sum rule. Within a block of 4,096 keys, key j goes to
     partial sum j % 32, and a fixed tree adds the 32 partial sums. The blocks' sums are added in
     the same way. There is no third level, so T is at most 4,096 * 4,096. */
#include "backends/cuda/kernels/tensor_attention_tile.h"
#include "kernels/num/sum.h"

/* The softmax denominator is accumulated in 32 partial sums, which the specification calls lanes,
   although here they are not the warp's lanes. Four threads (a quad) hold them in the accumulator
   layout: x[half][j][e] of thread t is partial sum 8 * j + 2 * t + e of row `half`. */
struct gm_ta_lanes {
    float x[2][4][2];
};

/* Returns the total of a row's 32 partial sums to the whole quad, and clears them. The tree's
   distances 16 and 8 lie within a thread, 4 and 2 take shuffles, and 1 is the last addition. */
static __device__ __forceinline__ float gm_ta_partial_sums_reduce(float x[4][2])
{
    float sum[2];
    GM_UNROLL
    for (gm_u32 e = 0; e < 2; e++) {
        sum[e] = (x[0][e] + x[2][e]) + (x[1][e] + x[3][e]);
        sum[e] += __shfl_xor_sync(0xffffffffu, sum[e], 2);
        sum[e] += __shfl_xor_sync(0xffffffffu, sum[e], 1);
        x[0][e] = x[1][e] = x[2][e] = x[3][e] = 0.0f;
    }
    return sum[0] + sum[1];
}

/* Ends a block of 4,096 keys, by adding its total to partial sum `block` % 32 of the second level.
   The variable index moves the rarely used `blocks` to local memory, which frees registers. */
static __device__ __forceinline__ void gm_ta_block_total_add(gm_ta_lanes &blocks,
                                                             gm_ta_lanes &lanes, gm_u32 block)
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const float sum = gm_ta_partial_sums_reduce(lanes.x[half]);
        if (block % 8 / 2 == gm_at_place())
            blocks.x[half][block / 8 % 4][block % 2] += sum;
    }
}

/* Reduces both rows' maxima across the quad. Unlike fmaxf, this propagates NaN. It also turns -0
   into +0, so that the order of comparisons cannot matter. */
static __device__ __forceinline__ void gm_ta_quad_max(float row_max[2])
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        row_max[half] = gm_f32_max(row_max[half], __shfl_xor_sync(0xffffffffu, row_max[half], 1));
        row_max[half] = gm_f32_max(row_max[half], __shfl_xor_sync(0xffffffffu, row_max[half], 2));
        row_max[half] = gm_f32_max_end(row_max[half]);
    }
}

/* Both passes read these inputs. `sight` holds the ranges of visible keys, and `block` is the
   position of the thread block's first query. */
struct gm_ta_keys {
    gm_ta_head<const gm_half> q, k, v;
    gm_ta_sight sight;
    gm_u32 block;
    float scale;
};

/* Runs the first pass, which finds the largest visible score of each of the thread's two
   queries. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_max_pass(float row_max[2],
                                                      const gm_u32 queries[PANELS][GM_AT_STEPS][4],
                                                      const gm_ta_keys &in,
                                                      gm_ta_pair<PANELS> *stages)
{
    constexpr int STAGES = gm_ta_pair<PANELS>::STAGES;
    const gm_u32 begin = in.sight.begin, end = in.sight.end;
    float s[GM_AT_COLUMNS][4];
    auto fetch = [&](gm_u32 stage, gm_u32 first) {
        if constexpr (!GM_TA_STREAMED<PANELS>)
            gm_ta_panels_load_async<PANELS>(stages[stage].x, in.k, first);
    };
    row_max[0] = row_max[1] = gm_bits_f32(0xff800000u);
    for (gm_u32 first = begin, stage = 0; first < end; first += GM_AT_TILE, stage ^= STAGES - 1) {
        if constexpr (GM_TA_STREAMED<PANELS>)
            gm_ta_wide_dot_products<PANELS>(s, in.q, in.block, in.k, first, stages[0].x, true);
        else
            gm_ta_pipeline_advance<STAGES>(first, begin, end, stage, fetch);
        const gm_u32 mask = gm_ta_visible_keys_mask(in.sight, first);
        if (!gm_any(mask != 0))
            continue;
        gm_ta_scores<PANELS>(s, queries, stages[stage].x, in.scale);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
            float &x = row_max[i % 4 / 2];
            x = gm_ta_bit_is_set(mask, i) ? gm_f32_max(x, s[i / 4][i % 4]) : x;
        }
    }
    gm_ta_quad_max(row_max);
    /* The second pass reuses the stages, so all warps must have finished with the last tile. */
    __syncthreads();
}

/* Replaces each score by exp(score - row_max), or by +0 if it is masked, and adds that weight to
   the denominator's partial sums. */
static __device__ __forceinline__ void gm_ta_scores_exp(float s[GM_AT_COLUMNS][4],
                                                        gm_ta_lanes &lanes, const float row_max[2],
                                                        gm_u32 mask)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        const gm_u32 half = i % 4 / 2;
        const float e = gm_f32_exp(s[i / 4][i % 4] - row_max[half]);
        s[i / 4][i % 4] = gm_ta_bit_is_set(mask, i) ? e : 0.0f;
        lanes.x[half][i / 4 % 4][i % 2] += s[i / 4][i % 4];
    }
}

/* Runs the second pass. It adds e . v for the output panels from `panel` on to `total`, which must
   start at +0, and writes the two denominators to `sum`. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_values_pass(
    float (*total)[4], float sum[2], const float row_max[2],
    const gm_u32 queries[PANELS][GM_AT_STEPS][4], const gm_ta_keys &in, gm_ta_pair<PANELS> *stages,
    gm_u32 panel)
{
    constexpr int STAGES = gm_ta_pair<PANELS>::STAGES, OUT_PANELS = GM_TA_MADE<PANELS>;
    constexpr bool streamed = GM_TA_STREAMED<PANELS>;
    const gm_u32 begin = in.sight.begin, end = in.sight.end;
    float s[GM_AT_COLUMNS][4], acc[OUT_PANELS * GM_AT_COLUMNS][4] = {};
    gm_ta_lanes lanes = {}, blocks = {};
    auto fetch = [&](gm_u32 stage, gm_u32 first) {
        if constexpr (!streamed)
            gm_ta_panels_load_async<PANELS>(stages[stage].x, in.k, first);
        gm_ta_panels_load_async<OUT_PANELS>(streamed ? stages[stage].x : stages[stage].y, in.v,
                                            first, panel);
    };
    for (gm_u32 first = begin, stage = 0; first < end; first += GM_AT_TILE, stage ^= STAGES - 1) {
        if constexpr (streamed)
            gm_ta_wide_dot_products<PANELS>(s, in.q, in.block, in.k, first, stages[0].x, true);
        gm_ta_pipeline_advance<STAGES>(first, begin, end, stage, fetch);
        if (first % GM_DOT_SEGMENT == 0)
            gm_ta_accumulators_flush<OUT_PANELS>(total, acc);
        if (first > begin && first % GM_SUM_BLOCK == 0)
            gm_ta_block_total_add(blocks, lanes, first / GM_SUM_BLOCK - 1);
        const gm_u32 mask = gm_ta_visible_keys_mask(in.sight, first);
        if (!gm_any(mask != 0))
            continue;
        gm_ta_scores<PANELS>(s, queries, stages[stage].x, in.scale);
        gm_ta_scores_exp(s, lanes, row_max, mask);
        gm_ta_weighted_sum_add<OUT_PANELS>(
            acc, s, streamed ? stages[stage].x[0] : stages[stage].y[0], mask);
    }
    gm_ta_accumulators_flush<OUT_PANELS>(total, acc);
    gm_ta_block_total_add(blocks, lanes, (end - 1) / GM_SUM_BLOCK);
    sum[0] = gm_f32_canonical(gm_ta_partial_sums_reduce(blocks.x[0]));
    sum[1] = gm_f32_canonical(gm_ta_partial_sums_reduce(blocks.x[1]));
}

/* Computes o (B, T, H * dims), and saves m and l (B, H, T) for the backward pass. If H * dims is a
   multiple of 32, `copy` may receive o as the next matmul's bf16 operand, and o may then be null.
   blockIdx.x selects 128 queries. `grid_y` is (batch * heads + head) * parts + part, where a head's
   output panels are divided into gm_ta_blocks_per_head parts. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_forward(const gm_attention_args &x, gm_u64 grid_y)
{
    constexpr int OUT_PANELS = GM_TA_MADE<PANELS>;
    gm_ta_pair<PANELS> *stages = gm_ta_shared_stages<PANELS, gm_ta_pair<PANELS>>();
    const gm_ta_plane p = gm_ta_plane_of(grid_y / gm_ta_blocks_per_head<PANELS>(x.dims), x);
    const gm_u32 panel = grid_y % gm_ta_blocks_per_head<PANELS>(x.dims) * OUT_PANELS;
    const gm_ta_keys in = {gm_ta_operand_head(x.q, x, p.batch, x.heads, p.head),
                           gm_ta_operand_head(x.k, x, p.batch, x.kv_heads, p.kv_head),
                           gm_ta_operand_head(x.v, x, p.batch, x.kv_heads, p.kv_head),
                           gm_ta_visible_keys(x, p),
                           p.first,
                           x.scale};
    gm_u32 queries[PANELS][GM_AT_STEPS][4];
    float totals[OUT_PANELS * GM_AT_COLUMNS][4] = {}, row_max[2], sum[2];
    /* The totals change only once in 1,024 keys. With two output panels, an offset that the
       compiler cannot see through moves them to local memory, which frees registers. */
    float(*total)[4] = totals + (OUT_PANELS > 1 ? gm_late(0) : 0);
    gm_ta_fragments_load<PANELS>(queries, in.q, p.first);
    gm_ta_max_pass<PANELS>(row_max, queries, in, stages);
    gm_ta_values_pass<PANELS>(total, sum, row_max, queries, in, stages, panel);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 query = p.first + gm_at_row(2 * half);
        if (query >= x.t_count)
            continue;
        const gm_u64 head = ((p.batch * x.t_count + query) * x.heads + p.head) * x.dims;
        GM_UNROLL
        for (gm_u32 j = 0; j < OUT_PANELS * GM_AT_COLUMNS; j++) {
            const gm_u32 dim = GM_AT_DIM * panel + gm_at_column(j, 0);
            const float even = gm_f32_canonical(GM_DIV(total[j][2 * half], sum[half]));
            const float odd = gm_f32_canonical(GM_DIV(total[j][2 * half + 1], sum[half]));
            if (dim < x.dims && x.end.y != nullptr)
                x.end.y[head + dim] = even, x.end.y[head + dim + 1] = odd;
            if (dim < x.dims && x.end.copy != nullptr)
                x.end.copy[(head + dim) / 2] = gm_bf16_pair(even, odd);
        }
        if (gm_at_place() == 0 && panel == 0) {
            x.m[p.plane * x.t_count + query] = gm_f32_canonical(row_max[half]);
            x.l[p.plane * x.t_count + query] = sum[half];
        }
    }
}

GM_TA_KERNEL(tensor_attention, gm_ta_forward, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_128, gm_ta_forward, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_256, gm_ta_forward, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_512, gm_ta_forward, gm_ta_pair)
