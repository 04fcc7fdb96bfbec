/* Decoding many sequences at once. Every row is one token of some sequence, and its keys and values
   go to a cache. Terms and their order are those of attention.cl, so a token gets the bits that it
   has in a training row which begins with its sequence. */
#ifndef GM_KERNELS_DECODE_CL
#define GM_KERNELS_DECODE_CL

#include "kernels/num/exp.h"
#include "kernels/num/gumbel.h"
#include "kernels/num/products.h"
#include "kernels/num/prompt_row.h"
#include "kernels/num/span.h"
#include "kernels/num/sum.h"

/* A row of the cache has `cols` keys and then as many values. Tensor cores round both to bf16
   anyway, so under their profiles the cache holds them that way. */
GM_FN float gm_cache_at(GM_GLOBAL const void *cache, gm_u64 at, const gm_u32 tc)
{
    return tc != 0 ? gm_bits_f32((gm_u32)((GM_GLOBAL const unsigned short *)cache)[at] << 16)
                   : ((GM_GLOBAL const float *)cache)[at];
}

/* The other rows of the cache stay as they are. Item: (column of the cache, token). */
GM_KERNEL void gm_k_cache_write(gm_u64 count, GM_GLOBAL const float *k, GM_GLOBAL const float *v,
                                GM_GLOBAL const gm_u32 *spans, GM_GLOBAL float *cache, gm_u64 cols,
                                gm_u32 halves GM_ITEM_PARAMS)
{
    const gm_u64 col = GM_ID(0), token = GM_ID(1);
    const struct gm_span span = gm_span_of(spans, token, 0);
    if (col >= count || span.end == 0)
        return;
    const float x = col < cols ? k[token * cols + col] : v[token * cols + col - cols];
    const gm_u64 at = gm_span_row(&span, span.end - 1) * 2 * cols + col;
    if (halves != 0)
        ((GM_GLOBAL unsigned short *)cache)[at] =
            (unsigned short)(gm_f32_bits(gm_tc_operand(x)) >> 16);
    else
        cache[at] = x;
}

/* The GPUs' own kernels (groups/cached.h) take so many heads, and so many keys or dimensions. */
#define GM_CACHED_GROUP_HEADS 8u
#define GM_CACHED_TILE        64u

/* `scores` is (tokens * heads, keys). */
#define GM_CACHED_SHAPE                                                                            \
    GM_GLOBAL const float *cache, GM_GLOBAL const gm_u32 *spans, gm_u64 keys, gm_u32 heads,        \
        gm_u32 kv_heads, gm_u32 head_dim, gm_u32 window
#define GM_CACHED_GIVEN cache, spans, keys, heads, kv_heads, head_dim, window

GM_FN void gm_cached_score_item(gm_u64 count, GM_GLOBAL const float *q, GM_GLOBAL float *scores,
                                GM_CACHED_SHAPE, float scale, const gm_u32 tc, gm_u64 key,
                                gm_u64 query)
{
    const struct gm_span span = gm_span_of(spans, query / heads, window);
    if (key >= count || key < span.first || key >= span.end)
        return;
    const gm_u64 at =
        (gm_span_row(&span, (gm_u32)key) * 2 * kv_heads + query % heads / (heads / kv_heads)) *
        head_dim;
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u32 d = 0; d < head_dim; d++)
        gm_products_term(&sum, d, q[query * head_dim + d], gm_cache_at(cache, at + d, tc), tc);
    scores[query * keys + key] = gm_products_end(&sum, tc) * scale;
}

/* Item: (key, token * heads + head). */
GM_KERNEL void gm_k_cached_scores(gm_u64 count, GM_GLOBAL const float *q, GM_GLOBAL float *scores,
                                  GM_CACHED_SHAPE, float scale GM_ITEM_PARAMS)
{
    gm_cached_score_item(count, q, scores, GM_CACHED_GIVEN, scale, 0, GM_ID(0), GM_ID(1));
}

GM_KERNEL void gm_k_cached_scores_tc(gm_u64 count, GM_GLOBAL const float *q,
                                     GM_GLOBAL float *scores, GM_CACHED_SHAPE, float scale,
                                     gm_u32 tc GM_ITEM_PARAMS)
{
    gm_cached_score_item(count, q, scores, GM_CACHED_GIVEN, scale, tc, GM_ID(0), GM_ID(1));
}

/* exp(s - m) in place of the scores, and their sums. Item: token * heads + head. */
GM_KERNEL void gm_k_cached_weights(gm_u64 count, GM_GLOBAL const gm_u32 *spans,
                                   GM_GLOBAL float *scores, GM_GLOBAL float *sums, gm_u64 keys,
                                   gm_u32 heads, gm_u32 window GM_ITEM_PARAMS)
{
    const gm_u64 query = GM_ID(0);
    if (query >= count)
        return;
    const struct gm_span span = gm_span_of(spans, query / heads, window);
    if (span.end == 0)
        return;
    GM_GLOBAL float *s = scores + query * keys;
    float best = s[span.first];
    for (gm_u32 j = span.first + 1; j < span.end; j++)
        best = gm_f32_max(best, s[j]);
    best = gm_f32_max_end(best);
    for (gm_u32 j = 0; j < span.end; j++) /* hidden keys keep their places in the sum */
        s[j] = j < span.first ? 0.0f : gm_f32_exp(s[j] - best);
    sums[query] = gm_sum_f32(s, span.end);
}

GM_FN void gm_cached_value_item(gm_u64 count, GM_GLOBAL const float *weights,
                                GM_GLOBAL const float *sums, GM_GLOBAL float *o, GM_CACHED_SHAPE,
                                const gm_u32 tc, gm_u64 d, gm_u64 query)
{
    if (d >= count)
        return;
    const struct gm_span span = gm_span_of(spans, query / heads, window);
    const gm_u64 cols = (gm_u64)kv_heads * head_dim;
    const gm_u64 col = cols + query % heads / (heads / kv_heads) * head_dim + d;
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u32 j = span.first; j < span.end; j++)
        gm_products_term(&sum, j, weights[query * keys + j],
                         gm_cache_at(cache, gm_span_row(&span, j) * 2 * cols + col, tc), tc);
    o[query * head_dim + d] =
        span.end == 0 ? 0.0f : gm_f32_canonical(GM_DIV(gm_products_end(&sum, tc), sums[query]));
}

/* Item: (dimension, token * heads + head). */
GM_KERNEL void gm_k_cached_values(gm_u64 count, GM_GLOBAL const float *weights,
                                  GM_GLOBAL const float *sums, GM_GLOBAL float *o,
                                  GM_CACHED_SHAPE GM_ITEM_PARAMS)
{
    gm_cached_value_item(count, weights, sums, o, GM_CACHED_GIVEN, 0, GM_ID(0), GM_ID(1));
}

GM_KERNEL void gm_k_cached_values_tc(gm_u64 count, GM_GLOBAL const float *weights,
                                     GM_GLOBAL const float *sums, GM_GLOBAL float *o,
                                     GM_CACHED_SHAPE, gm_u32 tc GM_ITEM_PARAMS)
{
    gm_cached_value_item(count, weights, sums, o, GM_CACHED_GIVEN, tc, GM_ID(0), GM_ID(1));
}

/* ---- sampling ---- */

#define GM_SAMPLE_CHUNK 512u /* logits of one item */

/* The best token of each chunk of a row, and its score. `draws` has the position and the answer's
   number of each row. Item: (chunk, row). */
GM_KERNEL void gm_k_sample_chunks(gm_u64 count, GM_GLOBAL const float *x,
                                  GM_GLOBAL const gm_u32 *draws, GM_GLOBAL float *scores,
                                  GM_GLOBAL gm_u32 *tokens, gm_u32 vocab, gm_u64 seed,
                                  float temperature GM_ITEM_PARAMS)
{
    const gm_u64 row = GM_ID(1);
    if (GM_ID(0) >= count || draws[2 * row] == GM_SAMPLE_NONE)
        return;
    const gm_u32 first = (gm_u32)GM_ID(0) * GM_SAMPLE_CHUNK;
    const gm_u32 end = vocab - first < GM_SAMPLE_CHUNK ? vocab : first + GM_SAMPLE_CHUNK;
    const gm_u64 at = row * ((vocab + GM_SAMPLE_CHUNK - 1) / GM_SAMPLE_CHUNK) + GM_ID(0);
    const struct gm_choice best = gm_sample_choose(
        x + row * vocab, first, end, temperature, seed,
        gm_sample_stream(draws[2 * row + 1], draws[2 * row]));
    scores[at] = best.score;
    tokens[at] = best.token;
}

#define GM_SAMPLE_COPIES 16u /* of each token */

GM_FN void gm_sample_store(GM_GLOBAL gm_u32 *copies, gm_u64 row, gm_u32 token)
{
    for (gm_u32 i = 0; i < GM_SAMPLE_COPIES; i++)
        copies[row * GM_SAMPLE_COPIES + i] = token;
}

/* Item: row. */
GM_KERNEL void gm_k_sample_rows(gm_u64 count, GM_GLOBAL const gm_u32 *draws,
                                GM_GLOBAL const float *scores, GM_GLOBAL const gm_u32 *tokens,
                                GM_GLOBAL gm_u32 *copies, gm_u64 chunks GM_ITEM_PARAMS)
{
    const gm_u64 row = GM_ID(0);
    if (row >= count)
        return;
    if (draws[2 * row] == GM_SAMPLE_NONE) {
        gm_sample_store(copies, row, GM_SAMPLE_NONE);
        return;
    }
    /* Intel's compiler crashes if the loop keeps the best chunk's index instead. */
    struct gm_choice best;
    best.token = tokens[row * chunks];
    best.score = scores[row * chunks];
    for (gm_u64 at = row * chunks + 1; at < (row + 1) * chunks; at++) {
        if (gm_f32_argmax_takes(best.score, scores[at])) {
            best.token = tokens[at];
            best.score = scores[at];
        }
    }
    gm_sample_store(copies, row, best.token);
}

/* Item: row. */
GM_KERNEL void gm_k_sample_tokens(gm_u64 count, GM_GLOBAL const gm_u32 *copies,
                                  GM_GLOBAL gm_u32 *tokens GM_ITEM_PARAMS)
{
    if (GM_ID(0) < count)
        tokens[GM_ID(0)] = copies[GM_ID(0) * GM_SAMPLE_COPIES];
}

/* answers[t] is the token that was sampled after position t. Any words are allowed there, so that
   false answers can be checked, too. Idle positions repeat the prompt's first token, since token 0
   may have an embedding of zeros, which audits take for idle work. Item: (position, row). */
GM_KERNEL void gm_k_answer_rows(gm_u64 count, GM_GLOBAL const gm_u32 *prompts,
                                GM_GLOBAL const gm_u32 *answers, GM_GLOBAL gm_u32 *x,
                                GM_GLOBAL gm_u32 *targets, GM_GLOBAL gm_u32 *draws, gm_u64 seq,
                                gm_u32 vocab, gm_u32 tokens_max GM_ITEM_PARAMS)
{
    if (GM_ID(0) >= count)
        return;
    GM_GLOBAL const gm_u32 *head = prompts + GM_ID(1) * (GM_PROMPT_HEAD + seq + 1);
    GM_GLOBAL const gm_u32 *prompt = head + GM_PROMPT_HEAD;
    const gm_u64 at = GM_ID(1) * seq + GM_ID(0);
    const gm_u32 t = (gm_u32)GM_ID(0), length = head[GM_PROMPT_COUNT];
    const gm_u32 token = t < length ? prompt[t] : t > 0 ? answers[at - 1] : GM_SAMPLE_NONE;
    gm_u32 ended = token >= vocab;
    for (gm_u32 i = GM_PROMPT_ENDS; i < GM_PROMPT_HEAD; i++)
        ended |= token == head[i];
    const gm_u32 samples = length > 0 && t + 1 >= length && t + 1 - length < tokens_max &&
                           t + 1 - length < head[GM_PROMPT_TOKENS_MAX] &&
                           (t + 1 == length || ended == 0);
    const gm_u32 target = t + 1 < length ? prompt[t + 1] : samples ? answers[at] : GM_SAMPLE_NONE;
    x[at] = token < vocab ? token : prompt[0] < vocab ? prompt[0] : 0;
    targets[at] = target < vocab ? target : GM_SAMPLE_NONE;
    draws[2 * at] = samples ? t : GM_SAMPLE_NONE;
    draws[2 * at + 1] = head[GM_PROMPT_NUMBER];
}

#endif
