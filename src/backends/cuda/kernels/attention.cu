/* Attention of fast/1 on tensor cores, for heads of 64 dimensions: operands in bf16, sums, maxima
   and exponentials in f32, no T x T buffer. Meanings of tensors as in kernels/attention.cl.

   Of the tiles (attention_tile.h) there are two: one arrives while the other is worked on. The
   order of all sums is fixed, so results repeat. */
#include "backends/cuda/kernels/attention_tile.h"
#include "kernels/num/log.h"

#define GM_AT_LOG2E 1.44269504f
#define GM_AT_LN2   0.693147181f

/* ---- the operand `first` ----
   `firsts` is a sample's row of it, or null. Every warp finds the bounds of its block by itself. */

static __device__ __forceinline__ gm_u32 gm_at_first_key(const gm_u32 *firsts, gm_u32 rows,
                                                         gm_u32 query)
{
    query = query < rows ? query : rows - 1;
    return firsts == nullptr ? 0 : firsts[query] < query ? firsts[query] : query;
}

static __device__ __forceinline__ gm_u32 gm_at_warp_least(gm_u32 x)
{
    _Pragma("unroll")
    for (int lanes = 16; lanes > 0; lanes /= 2) {
        gm_u32 other = gm_f32_bits(__shfl_xor_sync(0xffffffffu, gm_bits_f32(x), lanes));
        x = other < x ? other : x;
    }
    return x;
}

/* The first tile of keys that a block of queries sees. */
static __device__ __forceinline__ gm_u32 gm_at_begin(const gm_u32 *firsts, gm_u32 rows,
                                                     gm_u32 q_first)
{
    if (firsts == nullptr)
        return 0;
    gm_u32 least = q_first;
    for (gm_u32 i = threadIdx.x % 32; i < GM_AT_ROWS; i += 32) {
        gm_u32 key = gm_at_first_key(firsts, rows, q_first + i);
        least = key < least ? key : least;
    }
    return gm_at_warp_least(least) / GM_AT_TILE * GM_AT_TILE;
}

/* For a block of keys: `first` hides none from queries before `cut`, and all from `end` on. */
struct gm_at_reach {
    gm_u32 cut, end;
};

static __device__ __forceinline__ gm_at_reach gm_at_reach_of(const gm_u32 *firsts, gm_u32 rows,
                                                             gm_u32 k_first)
{
    if (firsts == nullptr)
        return {0xffffffffu, rows};
    gm_u32 cut = 0xffffffffu, end = 0;
    for (gm_u32 query = k_first + threadIdx.x % 32; query < rows; query += 32) {
        gm_u32 key = gm_at_first_key(firsts, rows, query);
        cut = key > k_first && query < cut ? query : cut;
        end = key < k_first + GM_AT_ROWS ? query + 1 : end;
    }
    return {gm_at_warp_least(cut), ~gm_at_warp_least(~end)};
}

/* Rows are keys: weights are +0 where the key is before its query's first one. */
static __device__ __forceinline__ void gm_at_cut_keys(float p[GM_AT_COLUMNS][4],
                                                      const gm_u32 *firsts, gm_u32 rows,
                                                      gm_u32 q_first, const gm_u32 (&key)[2])
{
    _Pragma("unroll")
    for (gm_u32 i = 0; i < 2 * GM_AT_COLUMNS; i++) {
        gm_u32 first = gm_at_first_key(firsts, rows, q_first + gm_at_column(i / 2, i % 2));
        if (key[0] < first)
            p[i / 2][i % 2] = 0.0f;
        if (key[1] < first)
            p[i / 2][2 + i % 2] = 0.0f;
    }
}

/* Puts `hidden` outside the columns [begin[half], end[half]) of a tile that begins at `first`. */
static __device__ __forceinline__ void gm_at_cut(float x[GM_AT_COLUMNS][4], float hidden,
                                                 gm_u32 first, const gm_u32 begin[2],
                                                 const gm_u32 end[2])
{
    if (first >= begin[0] && first >= begin[1] && first + GM_AT_TILE <= end[0])
        return;
    _Pragma("unroll")
    for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++) {
        gm_u32 column = first + gm_at_column(i / 4, i % 4);
        if (column < begin[i % 4 / 2] || column >= end[i % 4 / 2])
            x[i / 4][i % 4] = hidden;
    }
}

/* ---- forward ---- */

/* What a query has seen so far: two rows per item. `best` is times log2(e), `sum` of the item's own
   columns. */
struct gm_at_seen {
    float best[2];
    float sum[2];
};

/* Scores to exponentials; what was added up before is scaled to the new maximum. */
static __device__ __forceinline__ void gm_at_softmax(gm_at_seen &seen, float s[GM_AT_COLUMNS][4],
                                                     float o[GM_AT_COLUMNS][4])
{
    _Pragma("unroll")
    for (gm_u32 half = 0; half < 2; half++) {
        float best = seen.best[half];
        _Pragma("unroll")
        for (gm_u32 i = 0; i < 2 * GM_AT_COLUMNS; i++)
            best = fmaxf(best, s[i / 2][2 * half + i % 2]);
        best = gm_quad_max(best);
        float factor = gm_exp2(seen.best[half] - best);
        float sum = seen.sum[half] * factor;
        _Pragma("unroll")
        for (gm_u32 i = 0; i < 2 * GM_AT_COLUMNS; i++) {
            float &x = s[i / 2][2 * half + i % 2];
            x = gm_exp2(x - best);
            sum += x;
            o[i / 2][2 * half + i % 2] *= factor;
        }
        seen.best[half] = best;
        seen.sum[half] = sum;
    }
}

/* Block: (128 queries, batch * heads + head). */
template <class T>
static __device__ __forceinline__ void
gm_at_forward(const T *q, const T *k, const T *v, T *o, float *m, float *l, gm_u64 q_step,
              gm_u64 k_step, gm_u64 v_step, gm_u64 o_step, gm_u64 t_count, gm_u64 heads,
              gm_u64 kv_heads, gm_u32 causal, float scale, const gm_u32 *firsts, gm_u64 row_first)
{
    __shared__ __align__(16) gm_u32 keys[2][GM_AT_TILE_WORDS], values[2][GM_AT_TILE_WORDS];
    gm_u64 plane = row_first + blockIdx.y;
    gm_u64 batch = plane / heads, head = plane % heads, kv_head = head / (heads / kv_heads);
    gm_u32 q_first = blockIdx.x * GM_AT_ROWS, rows = (gm_u32)t_count;
    firsts = firsts == nullptr ? nullptr : firsts + batch * t_count;
    gm_at_head<T> of_k = gm_at_head_of(k, k_step, batch, t_count, kv_head);
    gm_at_head<T> of_v = gm_at_head_of(v, v_step, batch, t_count, kv_head);
    gm_u32 queries[GM_AT_STEPS][4], weights[GM_AT_STEPS][4], begins[2], ends[2];
    float out[GM_AT_COLUMNS][4], s[GM_AT_COLUMNS][4];
    /* The least finite number: a query may see nothing of the first tiles. */
    gm_at_seen seen = {{gm_bits_f32(0xff7fffffu), gm_bits_f32(0xff7fffffu)}, {0.0f, 0.0f}};
    gm_at_zero(out);
    gm_at_left(queries, keys[0], values[0], gm_at_head_of(q, q_step, batch, t_count, head),
               q_first);
    _Pragma("unroll")
    for (gm_u32 half = 0; half < 2; half++) {
        gm_u32 query = q_first + gm_at_row(2 * half);
        begins[half] = gm_at_first_key(firsts, rows, query);
        ends[half] = gm_at_end(rows, query, causal);
    }
    gm_u32 begin = gm_at_begin(firsts, rows, q_first);
    gm_u32 end = gm_at_end(rows, q_first + GM_AT_ROWS - 1, causal);
    gm_at_fetch(keys[0], of_k, begin);
    gm_at_fetch(values[0], of_v, begin);
    for (gm_u32 first = begin, turn = 0; first < end; first += GM_AT_TILE, turn ^= 1) {
        gm_at_arrived();
        if (first + GM_AT_TILE < end) {
            gm_at_fetch(keys[turn ^ 1], of_k, first + GM_AT_TILE);
            gm_at_fetch(values[turn ^ 1], of_v, first + GM_AT_TILE);
        }
        gm_at_zero(s);
        gm_at_product(s, queries, keys[turn]);
        _Pragma("unroll")
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
            s[i / 4][i % 4] *= scale * GM_AT_LOG2E;
        gm_at_cut(s, gm_bits_f32(0xff800000u), first, begins, ends);
        gm_at_softmax(seen, s, out);
        gm_at_result_left(weights, s);
        gm_at_product_turned(out, weights, values[turn]);
    }
    float sum[2] = {gm_quad_sum(seen.sum[0]), gm_quad_sum(seen.sum[1])};
    gm_at_store(gm_at_head_of(o, o_step, batch, t_count, head), q_first, out, 1.0f / sum[0],
                1.0f / sum[1]);
    _Pragma("unroll")
    for (gm_u32 half = 0; half < 2; half++) {
        gm_u32 query = q_first + gm_at_row(2 * half);
        if (query < rows && gm_at_place() == 0) {
            m[plane * t_count + query] = seen.best[half] * GM_AT_LN2;
            l[plane * t_count + query] = sum[half];
        }
    }
}

/* ---- backward ---- */

/* Of a query: m log2(e) + log2(l), so that 2^(score - level) is a weight, and D = Sum(do o). */
struct __align__(8) gm_at_stat
{
    float level, dot;
};

/* stats (B, H, T): 8 items per row of a head, in the order of (B, T, H). */
template <class T>
static __device__ __forceinline__ void
gm_at_stats(const T *o, const T *d_o, const float *m, const float *l, gm_at_stat *stats,
            gm_u64 o_step, gm_u64 d_o_step, gm_u64 planes, gm_u64 t_count, gm_u64 heads)
{
    gm_u64 i = ((gm_u64)blockIdx.x * GM_AT_ITEMS + threadIdx.x) / 8;
    gm_u64 row = i / heads, head = i % heads, column = head * GM_AT_DIM + threadIdx.x % 8 * 8;
    bool there = i < planes * t_count;
    float sum = 0.0f;
    if (there) {
        float x[8], y[8];
        gm_at_get(o + row * o_step + column, x);
        gm_at_get(d_o + row * d_o_step + column, y);
        _Pragma("unroll")
        for (gm_u32 j = 0; j < 8; j++)
            sum = GM_FMA(x[j], y[j], sum);
    }
    sum = gm_quad_sum(sum);
    sum += __shfl_xor_sync(0xffffffffu, sum, 4);
    if (there && threadIdx.x % 8 == 0) {
        gm_u64 at = (row / t_count * heads + head) * t_count + row % t_count;
        stats[at] = {(m[at] + gm_f32_log(l[at])) * GM_AT_LOG2E, sum};
    }
}

/* Scores to weights. */
static __device__ __forceinline__ void gm_at_weight(float &s, float power, const gm_at_stat &stat)
{
    s = gm_exp2(GM_FMA(s, power, -stat.level));
}

/* Block: (128 queries, batch * heads + head). Rows beyond the last are +0 on either side, and so is
   what they add; `scale` comes in at the end. */
template <class T>
static __device__ __forceinline__ void gm_at_grad_q(
    const T *q, const T *k, const T *v, const gm_at_stat *stats, const T *d_o, T *dq, gm_u64 q_step,
    gm_u64 k_step, gm_u64 v_step, gm_u64 d_o_step, gm_u64 dq_step, gm_u64 t_count, gm_u64 heads,
    gm_u64 kv_heads, gm_u32 causal, float scale, const gm_u32 *firsts, gm_u64 row_first)
{
    __shared__ __align__(16) gm_u32 keys[2][GM_AT_TILE_WORDS], values[2][GM_AT_TILE_WORDS];
    gm_u64 plane = row_first + blockIdx.y;
    gm_u64 batch = plane / heads, head = plane % heads, kv_head = head / (heads / kv_heads);
    gm_u32 q_first = blockIdx.x * GM_AT_ROWS, rows = (gm_u32)t_count;
    firsts = firsts == nullptr ? nullptr : firsts + batch * t_count;
    gm_at_head<T> of_k = gm_at_head_of(k, k_step, batch, t_count, kv_head);
    gm_at_head<T> of_v = gm_at_head_of(v, v_step, batch, t_count, kv_head);
    gm_u32 queries[GM_AT_STEPS][4], outs[GM_AT_STEPS][4], left[GM_AT_STEPS][4], begins[2], ends[2];
    float sum[GM_AT_COLUMNS][4], s[GM_AT_COLUMNS][4], dp[GM_AT_COLUMNS][4];
    gm_at_stat of[2];
    gm_at_zero(sum);
    gm_at_left(queries, keys[0], values[0], gm_at_head_of(q, q_step, batch, t_count, head),
               q_first);
    gm_at_left(outs, keys[0], values[0], gm_at_head_of(d_o, d_o_step, batch, t_count, head),
               q_first);
    _Pragma("unroll")
    for (gm_u32 half = 0; half < 2; half++) {
        gm_u32 query = q_first + gm_at_row(2 * half);
        of[half] = {0.0f, 0.0f};
        if (query < rows)
            of[half] = stats[plane * t_count + query];
        begins[half] = gm_at_first_key(firsts, rows, query);
        ends[half] = gm_at_end(rows, query, causal);
    }
    gm_u32 begin = gm_at_begin(firsts, rows, q_first);
    gm_u32 end = gm_at_end(rows, q_first + GM_AT_ROWS - 1, causal);
    gm_at_fetch(keys[0], of_k, begin);
    gm_at_fetch(values[0], of_v, begin);
    for (gm_u32 first = begin, turn = 0; first < end; first += GM_AT_TILE, turn ^= 1) {
        gm_at_arrived();
        if (first + GM_AT_TILE < end) {
            gm_at_fetch(keys[turn ^ 1], of_k, first + GM_AT_TILE);
            gm_at_fetch(values[turn ^ 1], of_v, first + GM_AT_TILE);
        }
        gm_at_zero(s);
        gm_at_zero(dp);
        gm_at_product(s, queries, keys[turn]);
        gm_at_product(dp, outs, values[turn]);
        _Pragma("unroll")
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
            gm_at_weight(s[i / 4][i % 4], scale * GM_AT_LOG2E, of[i % 4 / 2]);
        gm_at_cut(s, 0.0f, first, begins, ends);
        _Pragma("unroll")
        for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
            dp[i / 4][i % 4] = s[i / 4][i % 4] * (dp[i / 4][i % 4] - of[i % 4 / 2].dot);
        gm_at_result_left(left, dp);
        gm_at_product_turned(sum, left, keys[turn]);
    }
    gm_at_store(gm_at_head_of(dq, dq_step, batch, t_count, head), q_first, sum, scale, scale);
}

/* A tile of queries, of what comes back to their results, and of what is known of them. */
template <class T>
static __device__ __forceinline__ void gm_at_fetch_queries(gm_u32 *queries, gm_u32 *outs,
                                                           gm_at_stat *known,
                                                           const gm_at_head<T> &q,
                                                           const gm_at_head<T> &d_o,
                                                           const gm_at_stat *stats, gm_u32 first)
{
    gm_at_fetch(queries, q, first);
    gm_at_fetch(outs, d_o, first);
    if (threadIdx.x < GM_AT_TILE) {
        bool there = first + threadIdx.x < q.rows;
        gm_copy_8(known + threadIdx.x, stats + (there ? first + threadIdx.x : 0), there);
    }
}

/* Block: (128 keys, batch * kv_heads + kv_head). Queries upwards, heads that share it in turn. */
template <class T>
static __device__ __forceinline__ void
gm_at_grad_kv(const T *q, const T *k, const T *v, const gm_at_stat *stats, const T *d_o, T *dk,
              T *dv, gm_u64 q_step, gm_u64 k_step, gm_u64 v_step, gm_u64 d_o_step, gm_u64 dk_step,
              gm_u64 dv_step, gm_u64 t_count, gm_u64 heads, gm_u64 kv_heads, gm_u32 causal,
              float scale, const gm_u32 *firsts, gm_u64 row_first)
{
    __shared__ __align__(16) gm_u32 queries[2][GM_AT_TILE_WORDS], outs[2][GM_AT_TILE_WORDS];
    __shared__ gm_at_stat known[2][GM_AT_TILE];
    gm_u64 plane = row_first + blockIdx.y;
    gm_u64 batch = plane / kv_heads, kv_head = plane % kv_heads, shared = heads / kv_heads;
    gm_u32 k_first = blockIdx.x * GM_AT_ROWS, rows = (gm_u32)t_count;
    firsts = firsts == nullptr ? nullptr : firsts + batch * t_count;
    gm_u32 keys[GM_AT_STEPS][4], values[GM_AT_STEPS][4], left[GM_AT_STEPS][4], begins[2];
    const gm_u32 ends[2] = {0xffffffffu, 0xffffffffu};
    const gm_at_reach reach = gm_at_reach_of(firsts, rows, k_first);
    float sum_k[GM_AT_COLUMNS][4], sum_v[GM_AT_COLUMNS][4];
    float s[GM_AT_COLUMNS][4], dp[GM_AT_COLUMNS][4];
    gm_at_zero(sum_k);
    gm_at_zero(sum_v);
    gm_at_left(keys, queries[0], outs[0], gm_at_head_of(k, k_step, batch, t_count, kv_head),
               k_first);
    gm_at_left(values, queries[0], outs[0], gm_at_head_of(v, v_step, batch, t_count, kv_head),
               k_first);
    _Pragma("unroll")
    for (gm_u32 half = 0; half < 2; half++)
        begins[half] = causal ? k_first + gm_at_row(2 * half) : 0;
    for (gm_u64 head = kv_head * shared; head < (kv_head + 1) * shared; head++) {
        const gm_at_stat *of = stats + (batch * heads + head) * t_count;
        gm_at_head<T> of_q = gm_at_head_of(q, q_step, batch, t_count, head);
        gm_at_head<T> of_o = gm_at_head_of(d_o, d_o_step, batch, t_count, head);
        gm_u32 first = causal ? k_first : 0;
        gm_at_fetch_queries(queries[0], outs[0], known[0], of_q, of_o, of, first);
        for (gm_u32 turn = 0; first < reach.end; first += GM_AT_TILE, turn ^= 1) {
            gm_at_arrived();
            if (first + GM_AT_TILE < reach.end)
                gm_at_fetch_queries(queries[turn ^ 1], outs[turn ^ 1], known[turn ^ 1], of_q, of_o,
                                    of, first + GM_AT_TILE);
            gm_at_zero(s);
            gm_at_zero(dp);
            gm_at_product(s, keys, queries[turn]);
            gm_at_product(dp, values, outs[turn]);
            _Pragma("unroll")
            for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
                gm_at_weight(s[i / 4][i % 4], scale * GM_AT_LOG2E,
                             known[turn][gm_at_column(i / 4, i % 4)]);
            gm_at_cut(s, 0.0f, first, begins, ends);
            if (first + GM_AT_TILE > reach.cut)
                gm_at_cut_keys(s, firsts, rows, first,
                               {k_first + gm_at_row(0), k_first + gm_at_row(2)});
            _Pragma("unroll")
            for (gm_u32 i = 0; i < 4 * GM_AT_COLUMNS; i++)
                dp[i / 4][i % 4] = s[i / 4][i % 4] * (dp[i / 4][i % 4] -
                                                      known[turn][gm_at_column(i / 4, i % 4)].dot);
            gm_at_result_left(left, s);
            gm_at_product_turned(sum_v, left, outs[turn]);
            gm_at_result_left(left, dp);
            gm_at_product_turned(sum_k, left, queries[turn]);
        }
        __syncthreads(); /* the next head begins with the first tile again */
    }
    gm_at_store(gm_at_head_of(dk, dk_step, batch, t_count, kv_head), k_first, sum_k, scale, scale);
    gm_at_store(gm_at_head_of(dv, dv_step, batch, t_count, kv_head), k_first, sum_v, 1.0f, 1.0f);
}

/* ---- both, for tensors in f32 and in bf16 ---- */

#define GM_AT_KERNEL extern "C" __global__ __launch_bounds__(GM_AT_ITEMS) void

#define GM_AT_KERNELS(name, T)                                                                     \
    GM_AT_KERNEL gm_k_##name##_attention(                                                          \
        const T *q, const T *k, const T *v, T *o, float *m, float *l, gm_u64 q_step,               \
        gm_u64 k_step, gm_u64 v_step, gm_u64 o_step, gm_u64 t_count, gm_u64 heads,                 \
        gm_u64 kv_heads, gm_u32 causal, float scale, const gm_u32 *firsts, gm_u64 row_first)       \
    {                                                                                              \
        gm_at_forward(q, k, v, o, m, l, q_step, k_step, v_step, o_step, t_count, heads, kv_heads,  \
                      causal, scale, firsts, row_first);                                           \
    }                                                                                              \
    GM_AT_KERNEL gm_k_##name##_attention_stats(const T *o, const T *d_o, const float *m,           \
                                               const float *l, gm_at_stat *stats, gm_u64 o_step,   \
                                               gm_u64 d_o_step, gm_u64 planes, gm_u64 t_count,     \
                                               gm_u64 heads, gm_u64 row_first)                     \
    {                                                                                              \
        (void)row_first;                                                                           \
        gm_at_stats(o, d_o, m, l, stats, o_step, d_o_step, planes, t_count, heads);                \
    }                                                                                              \
    GM_AT_KERNEL gm_k_##name##_attention_grad_q(                                                   \
        const T *q, const T *k, const T *v, const gm_at_stat *stats, const T *d_o, T *dq,          \
        gm_u64 q_step, gm_u64 k_step, gm_u64 v_step, gm_u64 d_o_step, gm_u64 dq_step,              \
        gm_u64 t_count, gm_u64 heads, gm_u64 kv_heads, gm_u32 causal, float scale,                 \
        const gm_u32 *firsts, gm_u64 row_first)                                                    \
    {                                                                                              \
        gm_at_grad_q(q, k, v, stats, d_o, dq, q_step, k_step, v_step, d_o_step, dq_step, t_count,  \
                     heads, kv_heads, causal, scale, firsts, row_first);                           \
    }                                                                                              \
    GM_AT_KERNEL gm_k_##name##_attention_grad_kv(                                                  \
        const T *q, const T *k, const T *v, const gm_at_stat *stats, const T *d_o, T *dk, T *dv,   \
        gm_u64 q_step, gm_u64 k_step, gm_u64 v_step, gm_u64 d_o_step, gm_u64 dk_step,              \
        gm_u64 dv_step, gm_u64 t_count, gm_u64 heads, gm_u64 kv_heads, gm_u32 causal, float scale, \
        const gm_u32 *firsts, gm_u64 row_first)                                                    \
    {                                                                                              \
        gm_at_grad_kv(q, k, v, stats, d_o, dk, dv, q_step, k_step, v_step, d_o_step, dk_step,      \
                      dv_step, t_count, heads, kv_heads, causal, scale, firsts, row_first);        \
    }

GM_AT_KERNELS(fast, float)
GM_AT_KERNELS(half, gm_half)
