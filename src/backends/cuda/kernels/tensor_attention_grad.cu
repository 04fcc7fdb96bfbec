/* This file holds the backward pass of tensor-core attention (prefix gm_ta_), which must give the
   bits of kernels/attention.cl under a tensor profile. Like FlashAttention, it recomputes the
   scores s tile by tile instead of storing them. For each query it reads the forward pass's maximum
   m and denominator l, and D = sum(d_o * o) from an earlier kernel (`dots`):

       p  = exp(s - m) / l      dp = d_o . v^T      ds = (p * (dp - D)) * scale
       dq = ds . k              dk = ds^T . q       dv = p^T . d_o

   A thread block of eight warps owns 128 rows of a gradient, and visits the other side in tiles of
   64 with mma.sync.m16n8k16. A head has PANELS panels of 64 dimensions, of which a thread block
   computes OUT_PANELS. Heads of up to 128 dimensions have double buffering. Larger, "wide" heads
   reload the block's own rows for each tile of dp, and "streamed" heads, above 256, for each tile
   of s too. The loads and masks are in tensor_attention_tile.h.

   Exactness changes the usual method in these ways:
   - There are no atomic additions to dq, since their order would vary. One kernel owns queries and
     computes dq, another owns keys and computes dk and dv, and both recompute the scores.
   - The statistics m and l stay separate, since a log-sum-exp would round differently.
   - Tiles are visited in ascending order. Accumulators restart at +0 at every multiple of 1,024
     positions, and the output itself holds the running total of these segments.
   - Under grouped-query attention, every query head writes its own dk and dv, and
     gm_k_attention_tile_heads adds them in order.

   The launches are in src/backends/common/lower/lower_gpu_attention.c. */
#include "backends/cuda/kernels/tensor_attention_tile.h"

/* Ends a segment of 1,024 positions: adds the accumulators to the running total in y, or to +0 for
   the `first` segment, and clears them. The thread block's part of y begins at row `own_first` and
   at `panel`. */
template <gm_u32 OUT_PANELS>
static __device__ __forceinline__ void gm_ta_segment_store(const gm_ta_head<float> &y, gm_u32 panel,
                                                           gm_u32 own_first, float (*acc)[4],
                                                           bool first)
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 row = own_first + gm_at_row(2 * half);
        GM_UNROLL
        for (gm_u32 i = 0; i < 2 * OUT_PANELS * GM_AT_COLUMNS; i++) {
            const gm_u32 dim = GM_AT_DIM * panel + gm_at_column(i / 2, i % 2);
            float &c = acc[i / 2][2 * half + i % 2];
            if (row < y.rows && dim < y.dims) {
                float *at = y.at + row * y.step + dim;
                *at = gm_f32_canonical((first ? 0.0f : *at) + c);
            }
            c = 0.0f;
        }
    }
}

/* Returns whether the positions [begin, end) lie in the same segment of 1,024. */
static __device__ __forceinline__ bool gm_ta_is_one_segment(gm_u32 begin, gm_u32 end)
{
    return begin / GM_DOT_SEGMENT == (end - 1) / GM_DOT_SEGMENT;
}

/* A score has the softmax probability p, and ds is the gradient of its product q . k. */
struct gm_ta_slope {
    float p, ds;
};

/* Computes p and ds with the same roundings as the plain gm_attention_p and gm_attention_ds. */
static __device__ __forceinline__ gm_ta_slope gm_ta_score_grad(float score, float dp, float m,
                                                               float l, float dot, float scale)
{
    const float p = GM_DIV(gm_f32_exp(score - m), l);
    return {p, p * (dp - dot) * scale};
}

/* Computes dq (B, T, H * dims). blockIdx.x selects 128 queries. `grid_y` is
   (batch * heads + head) * parts + part, where a head's output panels are divided into
   gm_ta_blocks_per_head parts. Here and below, gm_late keeps the output's addresses from occupying
   registers throughout the loop. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_grad_q(const gm_attention_args &x, gm_u64 grid_y)
{
    constexpr int STAGES = gm_ta_pair<PANELS>::STAGES, OUT_PANELS = GM_TA_MADE<PANELS>;
    gm_ta_pair<PANELS> *stages = gm_ta_shared_stages<PANELS, gm_ta_pair<PANELS>>();
    const gm_ta_plane p = gm_ta_plane_of(grid_y / gm_ta_blocks_per_head<PANELS>(x.dims), x);
    constexpr bool streamed = GM_TA_STREAMED<PANELS>;
    const gm_u32 panel = grid_y % gm_ta_blocks_per_head<PANELS>(x.dims) * OUT_PANELS;
    const gm_ta_head<const gm_half> q = gm_ta_operand_head(x.q, x, p.batch, x.heads, p.head);
    const gm_ta_head<const gm_half> k = gm_ta_operand_head(x.k, x, p.batch, x.kv_heads, p.kv_head);
    const gm_ta_head<const gm_half> v = gm_ta_operand_head(x.v, x, p.batch, x.kv_heads, p.kv_head);
    const gm_ta_head<const gm_half> d_o = gm_ta_operand_head(x.d_o, x, p.batch, x.heads, p.head);
    const gm_ta_head<float> y = gm_ta_output_head(x.end.y, x, p);
    const gm_ta_sight sight = gm_ta_visible_keys(x, p);
    const gm_u32 begin = sight.begin, end = sight.end;
    gm_u32 queries[PANELS][GM_AT_STEPS][4], d_outs[PANELS][GM_AT_STEPS][4];
    float s[GM_AT_COLUMNS][4], dp[GM_AT_COLUMNS][4], acc[OUT_PANELS * GM_AT_COLUMNS][4] = {},
                                                                      stats[2][3];
    auto fetch = [&](gm_u32 stage, gm_u32 first) {
        gm_ta_panels_load_async<streamed ? (gm_u32)OUT_PANELS : PANELS>(stages[stage].x, k, first,
                                                                        streamed ? panel : 0);
        if constexpr (PANELS < GM_TA_WIDE)
            gm_ta_panels_load_async<PANELS>(stages[stage].y, v, first);
    };
    gm_ta_fragments_load<PANELS>(queries, q, p.first);
    if constexpr (PANELS < GM_TA_WIDE)
        gm_ta_fragments_load<PANELS>(d_outs, d_o, p.first);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 query = p.first + gm_at_row(2 * half);
        const gm_u64 at = p.plane * x.t_count + (query < x.t_count ? query : 0);
        stats[half][0] = x.m[at], stats[half][1] = x.l[at], stats[half][2] = x.dots[at];
    }
    for (gm_u32 first = begin, stage = 0; first < end; first += GM_AT_TILE, stage ^= STAGES - 1) {
        const gm_u32 mask = gm_ta_visible_keys_mask(sight, first);
        const bool wanted = gm_any(mask != 0);
        if (first > begin && first % GM_DOT_SEGMENT == 0)
            gm_ta_segment_store<OUT_PANELS>(y, panel, gm_late(p.first), acc,
                                            gm_ta_is_one_segment(begin, first));
        if constexpr (PANELS >= GM_TA_WIDE)
            gm_ta_wide_dot_products<PANELS>(dp, d_o, p.first, v, first, stages[0].x, wanted);
        if constexpr (streamed)
            gm_ta_wide_dot_products<PANELS>(s, q, p.first, k, first, stages[0].x, wanted);
        gm_ta_pipeline_advance<STAGES>(first, begin, end, stage, fetch);
        if (!wanted)
            continue;
        gm_ta_scores<PANELS>(s, queries, stages[stage].x, x.scale);
        if constexpr (PANELS < GM_TA_WIDE)
            gm_ta_dot_products<PANELS>(dp, d_outs, stages[stage].y);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
            float &ds = dp[i / 4][i % 4];
            const float *row = stats[i % 4 / 2];
            ds = gm_ta_score_grad(s[i / 4][i % 4], ds, row[0], row[1], row[2], x.scale).ds;
            ds = gm_ta_bit_is_set(mask, i) ? ds : 0.0f;
        }
        gm_ta_weighted_sum_add<OUT_PANELS>(acc, dp, stages[stage].x[streamed ? 0 : panel], mask);
    }
    gm_ta_segment_store<OUT_PANELS>(y, panel, gm_late(p.first), acc,
                                    gm_ta_is_one_segment(begin, end));
}

/* Finds the exclusive end of the queries that see each block of 128 keys, and writes it to `ends`
   (B, blocks). With packed samples or a sliding window, the loop for dk and dv stops there. The
   queries' first keys, `first` (B, T), need not ascend, so one warp scans all queries behind its
   block. The grid is (sets of 8 blocks, B). */
GM_TENSOR_KERNEL(tensor_attention_ends, const gm_u32 *first, gm_u32 *ends, gm_u32 t_count)
{
    static_assert(gm_row_tensor_attention_ends.rows == GM_AT_ROWS);
    const gm_u32 blocks = (t_count + GM_AT_ROWS - 1) / GM_AT_ROWS;
    const gm_u32 block = blockIdx.x * 8 + threadIdx.x / 32, after = (block + 1) * GM_AT_ROWS;
    const gm_u64 batch = GM_GROUP(1);
    gm_u32 end = after < t_count ? after : t_count;
    for (gm_u32 query = after + threadIdx.x % 32; query < t_count; query += 32)
        end = first[batch * t_count + query] < after ? query + 1 : end;
    /* The warp's maximum is taken as the complement of the minimum of the complements. */
    end = ~gm_ta_warp_min(~end);
    if (block < blocks && threadIdx.x % 32 == 0)
        ends[batch * blocks + block] = end;
}

/* A pipeline stage for dk and dv describes 64 queries. `tiles` holds their q and d_o, `known` their
   m, l and D, and `begins` their first visible keys. */
template <gm_u32 PANELS> struct gm_ta_queries {
    gm_ta_pair<PANELS> tiles;
    float known[3][GM_AT_TILE];
    gm_u32 begins[GM_AT_TILE];
};

/* Loads m, l, D and the first visible key of the 64 queries from `first` on into a stage. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_stats_fetch(gm_ta_queries<PANELS> &to,
                                                         const gm_attention_args &x,
                                                         const gm_ta_plane &p, gm_u32 first)
{
    const gm_u32 query = first + threadIdx.x;
    if (threadIdx.x >= GM_AT_TILE)
        return;
    const gm_u64 at = p.plane * x.t_count + (query < x.t_count ? query : 0);
    to.known[0][threadIdx.x] = x.m[at];
    to.known[1][threadIdx.x] = x.l[at];
    to.known[2][threadIdx.x] = x.dots[at];
    to.begins[threadIdx.x] = gm_ta_first_key(x, p.batch, query);
}

/* Returns the thread's mask for the tile of queries that begins at `first`, where the thread
   block's keys begin at `key_first`. Bit i is set if the score [i / 4][i % 4] is visible. */
static __device__ __forceinline__ gm_u32 gm_ta_visible_queries_mask(const gm_attention_args &x,
                                                                    const gm_u32 *begins,
                                                                    gm_u32 key_first, gm_u32 first)
{
    if (x.first == nullptr && first + GM_AT_TILE <= x.t_count &&
        (!x.causal || key_first + gm_at_row(2) <= first))
        return ~0u;
    gm_u32 mask = 0;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        const gm_u32 column = gm_at_column(i / 4, i % 4), key = key_first + gm_at_row(i % 4);
        const bool in_time = !x.causal || key <= first + column;
        mask |= (gm_u32)(key >= begins[column] && in_time) << i;
    }
    return mask;
}

/* Replaces s by p and dp by ds in a tile of keys by queries. Masked elements become +0. */
static __device__ __forceinline__ void gm_ta_score_grads(float s[GM_AT_COLUMNS][4],
                                                         float dp[GM_AT_COLUMNS][4],
                                                         const float (*stats)[GM_AT_TILE],
                                                         gm_u32 mask, float scale)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        const gm_u32 column = gm_at_column(i / 4, i % 4);
        const gm_ta_slope x = gm_ta_score_grad(s[i / 4][i % 4], dp[i / 4][i % 4], stats[0][column],
                                               stats[1][column], stats[2][column], scale);
        s[i / 4][i % 4] = gm_ta_bit_is_set(mask, i) ? x.p : 0.0f;
        dp[i / 4][i % 4] = gm_ta_bit_is_set(mask, i) ? x.ds : 0.0f;
    }
}

/* Computes dk, dv or both (B, T, H * dims) for 128 keys of one query head, from `panel` on. `plane`
   is batch * heads + head. The scores are computed transposed, as k . q^T, so that p^T and ds^T are
   already laid out as the next matmuls' A fragments. */
template <gm_u32 PANELS, bool DK, bool DV>
static __device__ __forceinline__ void gm_ta_grad_kv(const gm_attention_args &x,
                                                     gm_ta_queries<PANELS> *stages, gm_u64 plane,
                                                     gm_u32 panel)
{
    constexpr int STAGES = gm_ta_pair<PANELS>::STAGES, OUT_PANELS = GM_TA_MADE<PANELS>;
    constexpr bool wide = PANELS >= GM_TA_WIDE, streamed = GM_TA_STREAMED<PANELS>;
    const gm_ta_plane p = gm_ta_plane_of(plane, x);
    const gm_ta_head<const gm_half> q = gm_ta_operand_head(x.q, x, p.batch, x.heads, p.head);
    const gm_ta_head<const gm_half> d_o = gm_ta_operand_head(x.d_o, x, p.batch, x.heads, p.head);
    const gm_ta_head<const gm_half> k = gm_ta_operand_head(x.k, x, p.batch, x.kv_heads, p.kv_head);
    const gm_ta_head<const gm_half> v = gm_ta_operand_head(x.v, x, p.batch, x.kv_heads, p.kv_head);
    const gm_u32 blocks = (x.t_count + GM_AT_ROWS - 1) / GM_AT_ROWS;
    const gm_u32 begin = x.causal ? p.first : 0;
    const gm_u32 end = x.first != nullptr ? x.ends[p.batch * blocks + blockIdx.x] : x.t_count;
    gm_u32 keys[PANELS][GM_AT_STEPS][4], values[PANELS][GM_AT_STEPS][4];
    float acc_k[OUT_PANELS * GM_AT_COLUMNS][4] = {}, acc_v[OUT_PANELS * GM_AT_COLUMNS][4] = {};
    float s[GM_AT_COLUMNS][4], dp[GM_AT_COLUMNS][4];
    auto fetch = [&](gm_u32 stage, gm_u32 first) {
        if constexpr (streamed)
            gm_ta_panels_load_async<OUT_PANELS>(stages[stage].tiles.x, DK ? q : d_o, first, panel);
        else
            gm_ta_panels_load_async<PANELS>(stages[stage].tiles.x, q, first);
        if constexpr (DK && !wide)
            gm_ta_panels_load_async<PANELS>(stages[stage].tiles.y, d_o, first);
        else if constexpr (DV && !streamed)
            gm_ta_panels_load_async<OUT_PANELS>(stages[stage].tiles.y, d_o, first, panel);
        gm_ta_stats_fetch(stages[stage], x, p, first);
    };
    auto close = [&](gm_u32 at) {
        const bool is_first = gm_ta_is_one_segment(begin, at);
        if (DK)
            gm_ta_segment_store<OUT_PANELS>(gm_ta_output_head(x.end.y, x, p), panel,
                                            gm_late(p.first), acc_k, is_first);
        if (DV)
            gm_ta_segment_store<OUT_PANELS>(gm_ta_output_head(x.dv, x, p), panel, gm_late(p.first),
                                            acc_v, is_first);
    };
    gm_at_zero(dp);
    gm_ta_fragments_load<PANELS>(keys, k, p.first);
    if constexpr (DK && !wide)
        gm_ta_fragments_load<PANELS>(values, v, p.first);
    for (gm_u32 first = begin, stage = 0; first < end; first += GM_AT_TILE, stage ^= STAGES - 1) {
        if (first > begin && first % GM_DOT_SEGMENT == 0)
            close(first);
        if constexpr (DK && wide)
            gm_ta_wide_dot_products<PANELS>(dp, v, p.first, d_o, first, stages[0].tiles.x, true);
        if constexpr (streamed)
            gm_ta_wide_dot_products<PANELS>(s, k, p.first, q, first, stages[0].tiles.x, true);
        gm_ta_pipeline_advance<STAGES>(first, begin, end, stage, fetch);
        const gm_ta_queries<PANELS> &at = stages[stage];
        const gm_u32 mask = gm_ta_visible_queries_mask(x, at.begins, p.first, first);
        if (!gm_any(mask != 0))
            continue;
        gm_ta_scores<PANELS>(s, keys, at.tiles.x, x.scale);
        if constexpr (DK && !wide)
            gm_ta_dot_products<PANELS>(dp, values, at.tiles.y);
        gm_ta_score_grads(s, dp, at.known, mask, x.scale);
        if (DV)
            gm_ta_weighted_sum_add<OUT_PANELS>(acc_v, s, streamed ? at.tiles.x[0] : at.tiles.y[0],
                                               mask);
        if (DK)
            gm_ta_weighted_sum_add<OUT_PANELS>(acc_k, dp, at.tiles.x[streamed ? 0 : panel], mask);
    }
    close(end);
}

/* blockIdx.x selects 128 keys. Registers hold both dk and dv only for a head of one panel, whose
   `grid_y` is the plane. Otherwise an odd `grid_y` computes dk and an even one dv, and grid_y / 2
   is numbered as in gm_ta_grad_q. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_grad_kv_passes(const gm_attention_args &x,
                                                            gm_u64 grid_y)
{
    gm_ta_queries<PANELS> *stages = gm_ta_shared_stages<PANELS, gm_ta_queries<PANELS>>();
    if constexpr (PANELS == 1) {
        gm_ta_grad_kv<1, true, true>(x, stages, grid_y, 0);
    } else {
        const gm_u32 parts = gm_ta_blocks_per_head<PANELS>(x.dims);
        const gm_u32 panel = grid_y / 2 % parts * GM_TA_MADE<PANELS>;
        if (grid_y % 2 != 0)
            gm_ta_grad_kv<PANELS, true, false>(x, stages, grid_y / 2 / parts, panel);
        else
            gm_ta_grad_kv<PANELS, false, true>(x, stages, grid_y / 2 / parts, panel);
    }
}

GM_TA_KERNEL(tensor_attention_grad_q, gm_ta_grad_q, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_grad_q_128, gm_ta_grad_q, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_grad_q_256, gm_ta_grad_q, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_grad_q_512, gm_ta_grad_q, gm_ta_pair)
GM_TA_KERNEL(tensor_attention_grad_kv, gm_ta_grad_kv_passes, gm_ta_queries)
GM_TA_KERNEL(tensor_attention_grad_kv_128, gm_ta_grad_kv_passes, gm_ta_queries)
GM_TA_KERNEL(tensor_attention_grad_kv_256, gm_ta_grad_kv_passes, gm_ta_queries)
GM_TA_KERNEL(tensor_attention_grad_kv_512, gm_ta_grad_kv_passes, gm_ta_queries)
