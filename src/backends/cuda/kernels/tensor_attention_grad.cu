/* Attention of the tensor profiles on tensor cores: gradients. How they are computed is said in
   tensor_attention_tile.h. */
#include "backends/cuda/kernels/tensor_attention_tile.h"

/* The end of a segment: rows of y from `panel` on = (first ? +0 : themselves) + chain, which begins
   anew. */
template <gm_u32 MADE>
static __device__ __forceinline__ void gm_ta_close(const gm_ta_head<float> &y, gm_u32 panel,
                                                   gm_u32 block, float (*chain)[4],
                                                   bool first)
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 row = block + gm_at_row(2 * half);
        GM_UNROLL
        for (gm_u32 i = 0; i < 2 * MADE * GM_AT_COLUMNS; i++) {
            const gm_u32 dim = GM_AT_DIM * panel + gm_at_column(i / 2, i % 2);
            float &c = chain[i / 2][2 * half + i % 2];
            if (row < y.rows && dim < y.dims) {
                float *at = y.at + row * y.step + dim;
                *at = gm_f32_canonical((first ? 0.0f : *at) + c);
            }
            c = 0.0f;
        }
    }
}

/* Whether the terms from `begin` to before `end` lie in one segment. */
static __device__ __forceinline__ bool gm_ta_is_one_segment(gm_u32 begin, gm_u32 end)
{
    return begin / GM_DOT_SEGMENT == (end - 1) / GM_DOT_SEGMENT;
}

/* A weight p and what comes back to its score. */
struct gm_ta_slope {
    float p, ds;
};

/* As gm_attention_p and gm_attention_ds. */
static __device__ __forceinline__ gm_ta_slope gm_ta_slope_of(float score, float dp, float m,
                                                             float l, float dot, float scale)
{
    const float p = GM_DIV(gm_f32_exp(score - m), l);
    return {p, p * (dp - dot) * scale};
}

/* dq (B, T, H * dims). Group as gm_ta_forward. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_grad_q(const gm_ta_args &x, float *dq, gm_u64 group)
{
    enum { STAGES = gm_ta_pair<PANELS>::STAGES, MADE = GM_TA_MADE<PANELS> };
    gm_ta_pair<PANELS> *stages = gm_ta_stages<PANELS, gm_ta_pair<PANELS>>();
    const gm_ta_plane p = gm_ta_plane_of(group / gm_ta_groups<PANELS>(x.dims), x);
    constexpr bool streamed = GM_TA_STREAMED<PANELS>;
    const gm_u32 panel = group % gm_ta_groups<PANELS>(x.dims) * MADE;
    const gm_ta_head<const gm_half> q = gm_ta_operand(x.q, x, p.batch, x.heads, p.head);
    const gm_ta_head<const gm_half> k = gm_ta_operand(x.k, x, p.batch, x.kv_heads, p.kv_head);
    const gm_ta_head<const gm_half> v = gm_ta_operand(x.v, x, p.batch, x.kv_heads, p.kv_head);
    const gm_ta_head<const gm_half> d_o = gm_ta_operand(x.d_o, x, p.batch, x.heads, p.head);
    const gm_ta_head<float> y = gm_ta_result(dq, x, p);
    const gm_ta_sight sight = gm_ta_sight_of(x, p);
    const gm_u32 begin = sight.begin, end = sight.end;
    gm_u32 queries[PANELS][GM_AT_STEPS][4], outs[PANELS][GM_AT_STEPS][4];
    float s[GM_AT_COLUMNS][4], dp[GM_AT_COLUMNS][4], chain[MADE * GM_AT_COLUMNS][4] = {}, of[2][3];
    auto fetch = [&](gm_u32 turn, gm_u32 first) {
        gm_ta_fetch_all<streamed ? (gm_u32)MADE : PANELS>(stages[turn].x, k, first,
                                                          streamed ? panel : 0);
        if constexpr (PANELS < GM_TA_WIDE)
            gm_ta_fetch_all<PANELS>(stages[turn].y, v, first);
    };
    gm_ta_left<PANELS>(queries, q, p.first);
    if constexpr (PANELS < GM_TA_WIDE)
        gm_ta_left<PANELS>(outs, d_o, p.first);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 query = p.first + gm_at_row(2 * half);
        const gm_u64 at = p.plane * x.t_count + (query < x.t_count ? query : 0);
        of[half][0] = x.m[at], of[half][1] = x.l[at], of[half][2] = x.dots[at];
    }
    for (gm_u32 first = begin, turn = 0; first < end; first += GM_AT_TILE, turn ^= STAGES - 1) {
        const gm_u32 seen = gm_ta_keys_seen(sight, first);
        const bool wanted = gm_any(seen != 0);
        if (first > begin && first % GM_DOT_SEGMENT == 0)
            gm_ta_close<MADE>(y, panel, gm_late(p.first), chain,
                              gm_ta_is_one_segment(begin, first));
        if constexpr (PANELS >= GM_TA_WIDE)
            gm_ta_wide_dots<PANELS>(dp, d_o, p.first, v, first, stages[0].x, wanted);
        if constexpr (streamed)
            gm_ta_wide_dots<PANELS>(s, q, p.first, k, first, stages[0].x, wanted);
        gm_ta_next<STAGES>(first, begin, end, turn, fetch);
        if (!wanted)
            continue;
        gm_ta_scores<PANELS>(s, queries, stages[turn].x, x.scale);
        if constexpr (PANELS < GM_TA_WIDE)
            gm_ta_dots<PANELS>(dp, outs, stages[turn].y);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
            float &ds = dp[i / 4][i % 4];
            const float *row = of[i % 4 / 2];
            ds = gm_ta_slope_of(s[i / 4][i % 4], ds, row[0], row[1], row[2], x.scale).ds;
            ds = gm_ta_has(seen, i) ? ds : 0.0f;
        }
        gm_ta_product<MADE>(chain, dp, stages[turn].x[streamed ? 0 : panel], seen);
    }
    gm_ta_close<MADE>(y, panel, gm_late(p.first), chain, gm_ta_is_one_segment(begin, end));
}

/* ends (B, blocks of 128 keys): no query from there on sees a key of the block. A warp takes a
   block. Group: (8 blocks, batch). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_attention_ends(const gm_u32 *first, gm_u32 *ends, gm_u32 t_count GM_GROUP_PARAMS)
{
    const gm_u32 blocks = (t_count + GM_AT_ROWS - 1) / GM_AT_ROWS;
    const gm_u32 block = blockIdx.x * 8 + threadIdx.x / 32, after = (block + 1) * GM_AT_ROWS;
    const gm_u64 batch = GM_GROUP(1);
    gm_u32 end = after < t_count ? after : t_count;
    for (gm_u32 query = after + threadIdx.x % 32; query < t_count; query += 32)
        end = first[batch * t_count + query] < after ? query + 1 : end;
    end = ~gm_ta_warp_min(~end);
    if (block < blocks && threadIdx.x % 32 == 0)
        ends[batch * blocks + block] = end;
}

/* Tiles of queries, of what comes back to their results, and of what is known of them: m, l, the
   dots and their first keys. */
template <gm_u32 PANELS> struct gm_ta_queries {
    gm_ta_pair<PANELS> tiles;
    float known[3][GM_AT_TILE];
    gm_u32 begins[GM_AT_TILE];
};

template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_fetch_known(gm_ta_queries<PANELS> &to,
                                                         const gm_ta_args &x, const gm_ta_plane &p,
                                                         gm_u32 first)
{
    const gm_u32 query = first + threadIdx.x;
    if (threadIdx.x >= GM_AT_TILE)
        return;
    const gm_u64 at = p.plane * x.t_count + (query < x.t_count ? query : 0);
    to.known[0][threadIdx.x] = x.m[at];
    to.known[1][threadIdx.x] = x.l[at];
    to.known[2][threadIdx.x] = x.dots[at];
    to.begins[threadIdx.x] = gm_ta_begin(x, p.batch, query);
}

/* The mask of the tile of queries that begins at `first`, for the keys from `block` on. */
static __device__ __forceinline__ gm_u32 gm_ta_queries_seen(const gm_ta_args &x,
                                                            const gm_u32 *begins, gm_u32 block,
                                                            gm_u32 first)
{
    if (x.causal != GM_TA_FIRST && first + GM_AT_TILE <= x.t_count &&
        (!x.causal || block + gm_at_row(2) <= first))
        return ~0u;
    gm_u32 seen = 0;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        const gm_u32 column = gm_at_column(i / 4, i % 4), key = block + gm_at_row(i % 4);
        seen |= (gm_u32)(key >= begins[column] && (!x.causal || key <= first + column)) << i;
    }
    return seen;
}

/* Scores of keys by queries to p, and dp to ds; +0 where masked. */
static __device__ __forceinline__ void gm_ta_slopes(float s[GM_AT_COLUMNS][4],
                                                    float dp[GM_AT_COLUMNS][4],
                                                    const float (*known)[GM_AT_TILE], gm_u32 seen,
                                                    float scale)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        const gm_u32 column = gm_at_column(i / 4, i % 4);
        const gm_ta_slope x = gm_ta_slope_of(s[i / 4][i % 4], dp[i / 4][i % 4], known[0][column],
                                             known[1][column], known[2][column], scale);
        s[i / 4][i % 4] = gm_ta_has(seen, i) ? x.p : 0.0f;
        dp[i / 4][i % 4] = gm_ta_has(seen, i) ? x.ds : 0.0f;
    }
}

/* From `panel` on dk, dv or both, of every query head by itself, (B, T, H * dims); rows are keys,
   columns queries. */
template <gm_u32 PANELS, bool DK, bool DV>
static __device__ __forceinline__ void gm_ta_grad_of(const gm_ta_args &x, const gm_u32 *ends,
                                                     float *dk, float *dv,
                                                     gm_ta_queries<PANELS> *stages, gm_u64 plane,
                                                     gm_u32 panel)
{
    enum { STAGES = gm_ta_pair<PANELS>::STAGES, MADE = GM_TA_MADE<PANELS> };
    constexpr bool wide = PANELS >= GM_TA_WIDE, streamed = GM_TA_STREAMED<PANELS>;
    const gm_ta_plane p = gm_ta_plane_of(plane, x);
    const gm_ta_head<const gm_half> q = gm_ta_operand(x.q, x, p.batch, x.heads, p.head);
    const gm_ta_head<const gm_half> d_o = gm_ta_operand(x.d_o, x, p.batch, x.heads, p.head);
    const gm_ta_head<const gm_half> k = gm_ta_operand(x.k, x, p.batch, x.kv_heads, p.kv_head);
    const gm_ta_head<const gm_half> v = gm_ta_operand(x.v, x, p.batch, x.kv_heads, p.kv_head);
    const gm_u32 blocks = (x.t_count + GM_AT_ROWS - 1) / GM_AT_ROWS;
    const gm_u32 begin = x.causal ? p.first : 0;
    const gm_u32 end = x.causal == GM_TA_FIRST ? ends[p.batch * blocks + blockIdx.x] : x.t_count;
    gm_u32 keys[PANELS][GM_AT_STEPS][4], values[PANELS][GM_AT_STEPS][4];
    float chain_k[MADE * GM_AT_COLUMNS][4] = {}, chain_v[MADE * GM_AT_COLUMNS][4] = {};
    float s[GM_AT_COLUMNS][4], dp[GM_AT_COLUMNS][4];
    auto fetch = [&](gm_u32 turn, gm_u32 first) {
        if constexpr (streamed)
            gm_ta_fetch_all<MADE>(stages[turn].tiles.x, DK ? q : d_o, first, panel);
        else
            gm_ta_fetch_all<PANELS>(stages[turn].tiles.x, q, first);
        if constexpr (DK && !wide)
            gm_ta_fetch_all<PANELS>(stages[turn].tiles.y, d_o, first);
        else if constexpr (DV && !streamed)
            gm_ta_fetch_all<MADE>(stages[turn].tiles.y, d_o, first, panel);
        gm_ta_fetch_known(stages[turn], x, p, first);
    };
    auto close = [&](gm_u32 at) {
        const bool is_first = gm_ta_is_one_segment(begin, at);
        if (DK)
            gm_ta_close<MADE>(gm_ta_result(dk, x, p), panel, gm_late(p.first), chain_k, is_first);
        if (DV)
            gm_ta_close<MADE>(gm_ta_result(dv, x, p), panel, gm_late(p.first), chain_v, is_first);
    };
    gm_at_zero(dp);
    gm_ta_left<PANELS>(keys, k, p.first);
    if constexpr (DK && !wide)
        gm_ta_left<PANELS>(values, v, p.first);
    for (gm_u32 first = begin, turn = 0; first < end; first += GM_AT_TILE, turn ^= STAGES - 1) {
        if (first > begin && first % GM_DOT_SEGMENT == 0)
            close(first);
        if constexpr (DK && wide)
            gm_ta_wide_dots<PANELS>(dp, v, p.first, d_o, first, stages[0].tiles.x, true);
        if constexpr (streamed)
            gm_ta_wide_dots<PANELS>(s, k, p.first, q, first, stages[0].tiles.x, true);
        gm_ta_next<STAGES>(first, begin, end, turn, fetch);
        const gm_ta_queries<PANELS> &at = stages[turn];
        const gm_u32 seen = gm_ta_queries_seen(x, at.begins, p.first, first);
        if (!gm_any(seen != 0))
            continue;
        gm_ta_scores<PANELS>(s, keys, at.tiles.x, x.scale);
        if constexpr (DK && !wide)
            gm_ta_dots<PANELS>(dp, values, at.tiles.y);
        gm_ta_slopes(s, dp, at.known, seen, x.scale);
        if (DV)
            gm_ta_product<MADE>(chain_v, s, streamed ? at.tiles.x[0] : at.tiles.y[0], seen);
        if (DK)
            gm_ta_product<MADE>(chain_k, dp, at.tiles.x[streamed ? 0 : panel], seen);
    }
    close(end);
}

/* Of heads of several panels: registers have no room for both dk and dv. Group: (128 keys,
   ((batch * heads + head) * groups + which of them) * 2 + (dk ? 1 : 0)). */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_grad_apart(const gm_ta_args &x, const gm_u32 *ends,
                                                        float *dk, float *dv, gm_u64 group)
{
    gm_ta_queries<PANELS> *stages = gm_ta_stages<PANELS, gm_ta_queries<PANELS>>();
    const gm_u64 plane = group / 2 / gm_ta_groups<PANELS>(x.dims);
    const gm_u32 panel = group / 2 % gm_ta_groups<PANELS>(x.dims) * GM_TA_MADE<PANELS>;
    if (group % 2 != 0)
        gm_ta_grad_of<PANELS, true, false>(x, ends, dk, dv, stages, plane, panel);
    else
        gm_ta_grad_of<PANELS, false, true>(x, ends, dk, dv, stages, plane, panel);
}

#define GM_TA_GRADIENT(name, ...)                                                                  \
    GM_GROUP_KERNEL(256)                                                                           \
    void gm_k_##name(const gm_half *q, const gm_half *k, const gm_half *v, const gm_half *d_o,     \
                     const float *m, const float *l, const float *dots, __VA_ARGS__,               \
                     const gm_u32 *first, gm_u32 t_count, gm_u32 heads, gm_u32 kv_heads,           \
                     gm_u32 dims, gm_u32 causal, float scale GM_GROUP_PARAMS)
#define GM_TA_GIVEN                                                                                \
    {                                                                                              \
        q, k, v, d_o, m, l, dots, first, t_count, heads, kv_heads, dims, causal, scale             \
    }

GM_TA_GRADIENT(tensor_attention_grad_q, float *dq)
{
    gm_ta_grad_q<1>(GM_TA_GIVEN, dq, GM_GROUP(1));
}

GM_TA_GRADIENT(tensor_attention_grad_q_128, float *dq)
{
    gm_ta_grad_q<2>(GM_TA_GIVEN, dq, GM_GROUP(1));
}

GM_TA_GRADIENT(tensor_attention_grad_q_256, float *dq)
{
    gm_ta_grad_q<4>(GM_TA_GIVEN, dq, GM_GROUP(1));
}

GM_TA_GRADIENT(tensor_attention_grad_q_512, float *dq)
{
    gm_ta_grad_q<8>(GM_TA_GIVEN, dq, GM_GROUP(1));
}

/* Group: (128 keys, batch * heads + head). */
GM_TA_GRADIENT(tensor_attention_grad_kv, const gm_u32 *ends, float *dk, float *dv)
{
    gm_ta_grad_of<1, true, true>(GM_TA_GIVEN, ends, dk, dv, gm_ta_stages<1, gm_ta_queries<1>>(),
                                 GM_GROUP(1), 0);
}

GM_TA_GRADIENT(tensor_attention_grad_kv_128, const gm_u32 *ends, float *dk, float *dv)
{
    gm_ta_grad_apart<2>(GM_TA_GIVEN, ends, dk, dv, GM_GROUP(1));
}

GM_TA_GRADIENT(tensor_attention_grad_kv_256, const gm_u32 *ends, float *dk, float *dv)
{
    gm_ta_grad_apart<4>(GM_TA_GIVEN, ends, dk, dv, GM_GROUP(1));
}

GM_TA_GRADIENT(tensor_attention_grad_kv_512, const gm_u32 *ends, float *dk, float *dv)
{
    gm_ta_grad_apart<8>(GM_TA_GIVEN, ends, dk, dv, GM_GROUP(1));
}
