/* Shared code of the GPU kernels for attention over a KV cache.

   Decoding is bound by reading the cache. So a thread block takes one token and up to eight query
   heads that share their keys and values (grouped-query attention), and reads those only once.

   The result must match training bit for bit, whose softmax subtracts the true maximum, and whose
   sums run in a fixed order. That rules out an online softmax, and splitting the keys among blocks
   as FlashDecoding does. Instead three kernels compute the scores, their softmax weights, and the
   weighted values, like the portable ones in decode.cl. They pass the scores on in a buffer of
   shape (tokens * heads, keys). */
#ifndef GM_KERNELS_GROUPS_CACHED_H
#define GM_KERNELS_GROUPS_CACHED_H

#include "kernels/decode.cl"

struct gm_cached_group {
    struct gm_span span;
    gm_u64 query;      /* the index of the block's first query: token * heads + head */
    gm_u32 head_count; /* at most GM_CACHED_GROUP_HEADS */
    gm_u32 column;     /* where the block's KV head starts in a row of the cache */
    gm_u32 cols;       /* the width of all keys in a cache row; the values follow them */
};

/* Returns what thread block `number` works on. Blocks are numbered by token, then by KV head, then
   by their set of query heads. */
GM_FN struct gm_cached_group gm_cached_group_of(gm_u64 number, GM_GLOBAL const gm_u32 *spans,
                                                gm_u32 heads, gm_u32 kv_heads, gm_u32 head_dim,
                                                gm_u32 window)
{
    const gm_u32 sharing = heads / kv_heads;
    const gm_u32 parts = (sharing + GM_CACHED_GROUP_HEADS - 1) / GM_CACHED_GROUP_HEADS;
    const gm_u32 first = (gm_u32)number % parts * GM_CACHED_GROUP_HEADS;
    const gm_u32 kv_head = (gm_u32)number / parts % kv_heads,
                 token = (gm_u32)number / parts / kv_heads;
    struct gm_cached_group group;
    group.span = gm_span_of(spans, token, window);
    group.query = (gm_u64)token * heads + kv_head * sharing + first;
    group.head_count =
        sharing - first < GM_CACHED_GROUP_HEADS ? sharing - first : GM_CACHED_GROUP_HEADS;
    group.column = kv_head * head_dim;
    group.cols = kv_heads * head_dim;
    return group;
}

/* Returns whether the token attends to any of the `count` keys from `key` on. */
GM_FN bool gm_cached_attends_to(const struct gm_cached_group *group, gm_u32 key, gm_u32 count)
{
    return key + count > group->span.first && key < group->span.end;
}

/* Returns the index in the KV cache at which this block's head of key number `key` starts. */
GM_FN gm_u64 gm_cached_key_at(const struct gm_cached_group *group, gm_u32 key)
{
    return gm_span_row(&group->span, key) * 2 * group->cols + group->column;
}

/* Divides by the softmax denominator. An unused row of the batch has no weights, and gives zero. */
GM_FN float gm_cached_normalize(const struct gm_cached_group *group, float total, float weights_sum)
{
    return group->span.end == 0 ? 0.0f : gm_f32_canonical(GM_DIV(total, weights_sum));
}

#endif
