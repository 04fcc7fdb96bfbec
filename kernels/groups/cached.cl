/* GPU kernels for attention over a KV cache in f32 (see cached.h). Each sum must be one sequence of
   fused multiply-adds, so a thread owns one key or one dimension, with an accumulator for each
   head. */
#ifndef GM_KERNELS_GROUPS_CACHED_CL
#define GM_KERNELS_GROUPS_CACHED_CL

#include "kernels/groups/cached.h"
#include "kernels/groups/lanes.h"

#define GM_CACHED_DIMS  32u /* the number of head dimensions in one tile of keys */
#define GM_CACHED_AHEAD 8u /* how many values a thread loads before it uses the first */

GM_FN void gm_cached_accumulate(float *chains, GM_LOCAL_MEM const float *factors, float x)
{
    GM_UNROLL
    for (gm_u32 head = 0; head < GM_CACHED_GROUP_HEADS; head++)
        chains[head] = GM_FMA(factors[head], x, chains[head]);
}

/* Computes attention scores, with one thread block per (64 keys, gm_cached_group). Tiles of 64 keys
   by 32 dimensions are transposed through shared memory, so that their loads are coalesced.
   head_dim must be at most GM_DOT_SEGMENT, so that one accumulator is enough. */
GM_GROUP_KERNEL(64) void gm_k_cached_tile_scores(GM_GLOBAL const float *q, GM_GLOBAL float *scores,
                                                 GM_CACHED_SHAPE, float scale GM_GROUP_PARAMS)
{
    GM_LOCAL float tile[GM_CACHED_TILE][GM_CACHED_DIMS + 1];
    GM_LOCAL GM_ALIGNED16 float queries[GM_CACHED_DIMS][GM_CACHED_GROUP_HEADS];
    const struct gm_cached_group group =
        gm_cached_group_of(GM_GROUP(1), spans, heads, kv_heads, head_dim, window);
    const gm_u32 item = GM_LOCAL_ID, first = (gm_u32)GM_GROUP(0) * GM_CACHED_TILE;
    const gm_u32 dims = gm_cached_attends_to(&group, first, GM_CACHED_TILE) ? head_dim : 0;
    const gm_u32 lane = item % GM_CACHED_DIMS;
    float chains[GM_CACHED_GROUP_HEADS] = {0.0f};
    for (gm_u32 begin = 0; begin < dims; begin += GM_CACHED_DIMS) {
        const gm_u32 dim = begin + lane;
        for (gm_u32 i = item / GM_CACHED_DIMS; i < GM_CACHED_TILE; i += 2)
            tile[i][lane] = dim < dims && gm_cached_attends_to(&group, first + i, 1)
                                ? cache[gm_cached_key_at(&group, first + i) + dim]
                                : 0.0f;
        for (gm_u32 head = item / GM_CACHED_DIMS; head < GM_CACHED_GROUP_HEADS; head += 2)
            queries[lane][head] =
                dim < dims && head < group.head_count ? q[(group.query + head) * dims + dim] : 0.0f;
        GM_BARRIER();
        for (gm_u32 d = 0; d < GM_CACHED_DIMS; d++)
            gm_cached_accumulate(chains, queries[d], tile[item][d]);
        GM_BARRIER();
    }
    GM_UNROLL
    for (gm_u32 head = 0; head < GM_CACHED_GROUP_HEADS; head++) {
        if (head < group.head_count && gm_cached_attends_to(&group, first + item, 1))
            scores[(group.query + head) * keys + first + item] = (0.0f + chains[head]) * scale;
    }
}

/* Replaces the scores with exp(score - maximum), and sums them over 32 lanes and at most two
   levels, in the fixed order of numerics.md, section 3. The tensor-core path uses this kernel too.
   There is one thread block per token and head. */
GM_GROUP_KERNEL(32) void gm_k_cached_weights_lanes(GM_GLOBAL const gm_u32 *spans,
                                                   GM_GLOBAL float *scores, GM_GLOBAL float *sums,
                                                   gm_u64 keys, gm_u32 heads,
                                                   gm_u32 window GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float lanes[GM_SUM_LANES];
    const gm_u32 lane = GM_LOCAL_ID;
    const struct gm_span span = gm_span_of(spans, (gm_u32)GM_GROUP(0) / heads, window);
    GM_GLOBAL float *s = scores + GM_GROUP(0) * keys;
    /* this lane's first visible key */
    gm_u32 key = span.first + (lane - span.first) % GM_SUM_LANES;
    float best = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN), blocks = 0.0f;
    for (gm_u32 j = key; j < span.end; j += GM_SUM_LANES)
        best = gm_f32_max(best, s[j]);
    lanes[lane] = best;
    GM_BARRIER();
    for (gm_u32 i = 0; i < GM_SUM_LANES; i++)
        best = gm_f32_max(best, lanes[i]);
    best = gm_f32_max_end(best);
    GM_BARRIER();
    for (gm_u32 block = span.first / GM_SUM_BLOCK; block * GM_SUM_BLOCK < span.end; block++) {
        float sum = 0.0f;
        for (; key < span.end && key / GM_SUM_BLOCK == block; key += GM_SUM_LANES)
            sum += s[key] = gm_f32_exp(s[key] - best);
        sum = gm_lanes_sum(sum, lanes, lane);
        blocks += block % GM_SUM_LANES == lane ? sum : 0.0f;
    }
    blocks = gm_lanes_sum(blocks, lanes, lane);
    if (lane == 0)
        sums[GM_GROUP(0)] = blocks;
}

/* Computes the weighted sum of the values, with one thread block per (64 dimensions,
   gm_cached_group). The weights of 64 keys at a time are in shared memory, and values come straight
   from the cache. A masked key adds 0 * 0, which changes no sum. */
GM_GROUP_KERNEL(64) void gm_k_cached_tile_values(GM_GLOBAL const float *weights,
                                                 GM_GLOBAL const float *sums, GM_GLOBAL float *o,
                                                 GM_CACHED_SHAPE GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float tile[GM_CACHED_TILE][GM_CACHED_GROUP_HEADS];
    const struct gm_cached_group group =
        gm_cached_group_of(GM_GROUP(1), spans, heads, kv_heads, head_dim, window);
    const gm_u32 item = GM_LOCAL_ID, dim = (gm_u32)GM_GROUP(0) * GM_CACHED_TILE + item;
    float totals[GM_CACHED_GROUP_HEADS] = {0.0f}, chains[GM_CACHED_GROUP_HEADS] = {0.0f};
    for (gm_u32 first = group.span.first / GM_CACHED_TILE * GM_CACHED_TILE; first < group.span.end;
         first += GM_CACHED_TILE) {
        GM_UNROLL
        for (gm_u32 head = 0; head < GM_CACHED_GROUP_HEADS; head++) {
            tile[item][head] =
                head < group.head_count && gm_cached_attends_to(&group, first + item, 1)
                    ? weights[(group.query + head) * keys + first + item]
                    : 0.0f;
            if (first % GM_DOT_SEGMENT == 0) {
                totals[head] += chains[head];
                chains[head] = 0.0f;
            }
        }
        GM_BARRIER();
        for (gm_u32 j = 0; j < GM_CACHED_TILE; j += GM_CACHED_AHEAD) {
            float values[GM_CACHED_AHEAD];
            GM_UNROLL
            for (gm_u32 i = 0; i < GM_CACHED_AHEAD; i++)
                values[i] = dim < head_dim && gm_cached_attends_to(&group, first + j + i, 1)
                                ? cache[gm_cached_key_at(&group, first + j + i) + group.cols + dim]
                                : 0.0f;
            GM_UNROLL
            for (gm_u32 i = 0; i < GM_CACHED_AHEAD; i++)
                gm_cached_accumulate(chains, tile[j + i], values[i]);
        }
        GM_BARRIER();
    }
    GM_UNROLL
    for (gm_u32 head = 0; head < GM_CACHED_GROUP_HEADS; head++) {
        if (head < group.head_count && dim < head_dim)
            o[(group.query + head) * head_dim + dim] =
                gm_cached_normalize(&group, totals[head] + chains[head], sums[group.query + head]);
    }
}

#endif
