/* Attention of the tensor profiles on tensor cores: results. How they are computed is said in
   tensor_attention_tile.h. */
#include "backends/cuda/kernels/tensor_attention_tile.h"
#include "kernels/num/sum.h"

/* The 32 lanes of the Sum rule, of two rows: eight of them are an item's own columns. */
struct gm_ta_lanes {
    float x[2][4][2];
};

/* Added up; they begin anew. */
static __device__ __forceinline__ float gm_ta_lanes_end(float x[4][2])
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

/* The sum of a block of keys goes to its lane among those of the blocks' sums. The varying index
   keeps these, which are rarely touched, out of the registers. */
static __device__ __forceinline__ void gm_ta_block_end(gm_ta_lanes &blocks, gm_ta_lanes &lanes,
                                                       gm_u32 block)
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const float sum = gm_ta_lanes_end(lanes.x[half]);
        if (block % 8 / 2 == gm_at_place())
            blocks.x[half][block / 8 % 4][block % 2] += sum;
    }
}

static __device__ __forceinline__ void gm_ta_quad_max(float best[2])
{
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        best[half] = gm_f32_max(best[half], __shfl_xor_sync(0xffffffffu, best[half], 1));
        best[half] = gm_f32_max(best[half], __shfl_xor_sync(0xffffffffu, best[half], 2));
        best[half] = gm_f32_max_end(best[half]);
    }
}

/* What the queries of a block see of their keys, and where those lie. */
struct gm_ta_keys {
    gm_ta_head<const gm_half> q, k, v;
    gm_ta_sight sight;
    gm_u32 block;
    float scale;
};

/* The largest scores of the item's queries. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_best(float best[2],
                                                  const gm_u32 queries[PANELS][GM_AT_STEPS][4],
                                                  const gm_ta_keys &of, gm_ta_pair<PANELS> *stages)
{
    enum { STAGES = gm_ta_pair<PANELS>::STAGES };
    const gm_u32 begin = of.sight.begin, end = of.sight.end;
    float s[GM_AT_COLUMNS][4];
    auto fetch = [&](gm_u32 turn, gm_u32 first) {
        if constexpr (!GM_TA_STREAMED<PANELS>)
            gm_ta_fetch_all<PANELS>(stages[turn].x, of.k, first);
    };
    best[0] = best[1] = gm_bits_f32(0xff800000u);
    for (gm_u32 first = begin, turn = 0; first < end; first += GM_AT_TILE, turn ^= STAGES - 1) {
        if constexpr (GM_TA_STREAMED<PANELS>)
            gm_ta_wide_dots<PANELS>(s, of.q, of.block, of.k, first, stages[0].x, true);
        else
            gm_ta_next<STAGES>(first, begin, end, turn, fetch);
        const gm_u32 seen = gm_ta_keys_seen(of.sight, first);
        if (!gm_any(seen != 0))
            continue;
        gm_ta_scores<PANELS>(s, queries, stages[turn].x, of.scale);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
            float &x = best[i % 4 / 2];
            x = gm_ta_has(seen, i) ? gm_f32_max(x, s[i / 4][i % 4]) : x;
        }
    }
    gm_ta_quad_max(best);
    __syncthreads(); /* all have done with the last keys */
}

/* Scores to exp(score - best), +0 where masked, which the lanes take in. */
static __device__ __forceinline__ void gm_ta_weigh(float s[GM_AT_COLUMNS][4], gm_ta_lanes &lanes,
                                                   const float best[2], gm_u32 seen)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        const gm_u32 half = i % 4 / 2;
        const float e = gm_f32_exp(s[i / 4][i % 4] - best[half]);
        s[i / 4][i % 4] = gm_ta_has(seen, i) ? e : 0.0f;
        lanes.x[half][i / 4 % 4][i % 2] += s[i / 4][i % 4];
    }
}

/* total = weights . the values from `panel` on, sum = the weights' own. */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_values(float (*total)[4], float sum[2],
                                                    const float best[2],
                                                    const gm_u32 queries[PANELS][GM_AT_STEPS][4],
                                                    const gm_ta_keys &of,
                                                    gm_ta_pair<PANELS> *stages, gm_u32 panel)
{
    enum { STAGES = gm_ta_pair<PANELS>::STAGES, MADE = GM_TA_MADE<PANELS> };
    constexpr bool streamed = GM_TA_STREAMED<PANELS>;
    const gm_u32 begin = of.sight.begin, end = of.sight.end;
    float s[GM_AT_COLUMNS][4], chain[MADE * GM_AT_COLUMNS][4] = {};
    gm_ta_lanes lanes = {}, blocks = {};
    auto fetch = [&](gm_u32 turn, gm_u32 first) {
        if constexpr (!streamed)
            gm_ta_fetch_all<PANELS>(stages[turn].x, of.k, first);
        gm_ta_fetch_all<MADE>(streamed ? stages[turn].x : stages[turn].y, of.v, first, panel);
    };
    for (gm_u32 first = begin, turn = 0; first < end; first += GM_AT_TILE, turn ^= STAGES - 1) {
        if constexpr (streamed)
            gm_ta_wide_dots<PANELS>(s, of.q, of.block, of.k, first, stages[0].x, true);
        gm_ta_next<STAGES>(first, begin, end, turn, fetch);
        if (first % GM_DOT_SEGMENT == 0)
            gm_ta_segment_end<MADE>(total, chain);
        if (first > begin && first % GM_SUM_BLOCK == 0)
            gm_ta_block_end(blocks, lanes, first / GM_SUM_BLOCK - 1);
        const gm_u32 seen = gm_ta_keys_seen(of.sight, first);
        if (!gm_any(seen != 0))
            continue;
        gm_ta_scores<PANELS>(s, queries, stages[turn].x, of.scale);
        gm_ta_weigh(s, lanes, best, seen);
        gm_ta_product<MADE>(chain, s, streamed ? stages[turn].x[0] : stages[turn].y[0], seen);
    }
    gm_ta_segment_end<MADE>(total, chain);
    gm_ta_block_end(blocks, lanes, (end - 1) / GM_SUM_BLOCK);
    sum[0] = gm_f32_canonical(gm_ta_lanes_end(blocks.x[0]));
    sum[1] = gm_f32_canonical(gm_ta_lanes_end(blocks.x[1]));
}

/* o (B, T, H * dims), m and l (B, H, T), T within two levels of the Sum rule. If o's rows are whole
   blocks it may leave as an operand too, in `copy`, or only so. Group: (128 queries,
   (batch * heads + head) * groups + which of them). */
template <gm_u32 PANELS>
static __device__ __forceinline__ void gm_ta_forward(const gm_ta_args &x, float *m, float *l,
                                                     float *o, gm_u32 *copy, gm_u64 group)
{
    enum { MADE = GM_TA_MADE<PANELS> };
    gm_ta_pair<PANELS> *stages = gm_ta_stages<PANELS, gm_ta_pair<PANELS>>();
    const gm_ta_plane p = gm_ta_plane_of(group / gm_ta_groups<PANELS>(x.dims), x);
    const gm_u32 panel = group % gm_ta_groups<PANELS>(x.dims) * MADE;
    const gm_ta_keys of = {gm_ta_operand(x.q, x, p.batch, x.heads, p.head),
                           gm_ta_operand(x.k, x, p.batch, x.kv_heads, p.kv_head),
                           gm_ta_operand(x.v, x, p.batch, x.kv_heads, p.kv_head),
                           gm_ta_sight_of(x, p), p.first, x.scale};
    gm_u32 queries[PANELS][GM_AT_STEPS][4];
    float totals[MADE * GM_AT_COLUMNS][4] = {}, best[2], sum[2];
    /* They are touched once in 1,024 keys. For two panels an index that the compiler does not know
       keeps them out of the registers. */
    float (*total)[4] = totals + (MADE > 1 ? gm_late(0) : 0);
    gm_ta_left<PANELS>(queries, of.q, p.first);
    gm_ta_best<PANELS>(best, queries, of, stages);
    gm_ta_values<PANELS>(total, sum, best, queries, of, stages, panel);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        const gm_u32 query = p.first + gm_at_row(2 * half);
        if (query >= x.t_count)
            continue;
        const gm_u64 head = ((p.batch * x.t_count + query) * x.heads + p.head) * x.dims;
        GM_UNROLL
        for (gm_u32 j = 0; j < MADE * GM_AT_COLUMNS; j++) {
            const gm_u32 dim = GM_AT_DIM * panel + gm_at_column(j, 0);
            const float even = gm_f32_canonical(GM_DIV(total[j][2 * half], sum[half]));
            const float odd = gm_f32_canonical(GM_DIV(total[j][2 * half + 1], sum[half]));
            if (dim < x.dims && o != nullptr)
                o[head + dim] = even, o[head + dim + 1] = odd;
            if (dim < x.dims && copy != nullptr)
                copy[(head + dim) / 2] = gm_bf16_pair(even, odd);
        }
        if (gm_at_place() == 0 && panel == 0) {
            m[p.plane * x.t_count + query] = gm_f32_canonical(best[half]);
            l[p.plane * x.t_count + query] = sum[half];
        }
    }
}

#define GM_TA_FORWARD(name, panels)                                                                \
    GM_GROUP_KERNEL(256)                                                                           \
    void gm_k_##name(const gm_half *q, const gm_half *k, const gm_half *v, float *m, float *l,     \
                     float *o, gm_u32 *copy, const gm_u32 *first, gm_u32 t_count, gm_u32 heads,    \
                     gm_u32 kv_heads, gm_u32 dims, gm_u32 causal, float scale GM_GROUP_PARAMS)     \
    {                                                                                              \
        const gm_ta_args x = {q,     k,       v,     nullptr,  nullptr, nullptr, nullptr,          \
                              first, t_count, heads, kv_heads, dims,    causal,  scale};           \
        gm_ta_forward<panels>(x, m, l, o, copy, GM_GROUP(1));                                      \
    }

GM_TA_FORWARD(tensor_attention, 1)
GM_TA_FORWARD(tensor_attention_128, 2)
GM_TA_FORWARD(tensor_attention_256, 4)
GM_TA_FORWARD(tensor_attention_512, 8)
