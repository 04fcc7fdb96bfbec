/* Kernels for decoding a batch of sequences. Each row is one token of some sequence, and its key
   and value go to a KV cache. Sums run in the same order as in attention.cl, so a token gets
   exactly the bits that it would in a training row that begins with its sequence. */
#ifndef GM_KERNELS_DECODE_CL
#define GM_KERNELS_DECODE_CL

#include "kernels/num/exp.h"
#include "kernels/num/gumbel.h"
#include "kernels/num/products.h"
#include "kernels/num/prompt_row.h"
#include "kernels/num/span.h"
#include "kernels/num/sum.h"

/* Reads one element of the KV cache, whose rows hold `cols` keys followed by as many values. Under
   the tensor-core profiles (`tc` != 0) the cache is bf16, since tensor cores round to that
   anyway. */
GM_FN float gm_kv_cache_read(GM_GLOBAL const void *cache, gm_u64 at, const gm_u32 tc)
{
    return tc != 0 ? gm_bits_f32((gm_u32)((GM_GLOBAL const unsigned short *)cache)[at] << 16)
                   : ((GM_GLOBAL const float *)cache)[at];
}

/* Writes each token's key and value to its row of the KV cache, and leaves other rows unchanged.
   There is one thread per (cache column, token). */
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

/* One thread block of the GPU kernels in groups/cached.h handles up to this many heads, and this
   many keys or dimensions. */
#define GM_CACHED_GROUP_HEADS 8u
#define GM_CACHED_TILE        64u

/* The parameters that the cached attention kernels share. Their scores have the shape (tokens *
   heads, keys). */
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
        gm_products_term(&sum, d, q[query * head_dim + d], gm_kv_cache_read(cache, at + d, tc), tc);
    scores[query * keys + key] = gm_products_end(&sum, tc) * scale;
}

/* Computes the scaled attention scores, with one thread per (key, token * heads + head). */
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

/* Replaces each score s by exp(s - max), and stores the softmax denominators in `sums`. There is
   one thread per token and head. */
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
    /* Masked keys become zeros, so that the others keep their order in the sum. */
    for (gm_u32 j = 0; j < span.end; j++)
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
                         gm_kv_cache_read(cache, gm_span_row(&span, j) * 2 * cols + col, tc), tc);
    o[query * head_dim + d] =
        span.end == 0 ? 0.0f : gm_f32_canonical(GM_DIV(gm_products_end(&sum, tc), sums[query]));
}

/* Computes the attention output from the cached values, with one thread per (dimension, token *
   heads + head). */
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

#define GM_SAMPLE_CHUNK 512u /* the number of logits that one thread scans */

/* Finds the best-scoring token in each chunk of a row of logits, with one thread per (chunk, row).
   `draws` holds each row's position and completion number, which select its random noise. */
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

/* Each sampled token is stored this many times, so that an audited tile covers few rows of
   logits. */
#define GM_SAMPLE_COPIES 16u

GM_FN void gm_sample_store(GM_GLOBAL gm_u32 *copies, gm_u64 row, gm_u32 token)
{
    for (gm_u32 i = 0; i < GM_SAMPLE_COPIES; i++)
        copies[row * GM_SAMPLE_COPIES + i] = token;
}

/* Picks each row's token from the winners of its chunks, with one thread per row. */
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

/* Extracts one copy of each sampled token, with one thread per row. */
GM_KERNEL void gm_k_sample_tokens(gm_u64 count, GM_GLOBAL const gm_u32 *copies,
                                  GM_GLOBAL gm_u32 *tokens GM_ITEM_PARAMS)
{
    if (GM_ID(0) < count)
        tokens[GM_ID(0)] = copies[GM_ID(0) * GM_SAMPLE_COPIES];
}

/* Joins prompts and generated answers into model inputs and targets, with one thread per (position,
   row). answers[t] is the token sampled after position t, and may be any 32-bit value, so that
   forged answers can be checked too. Unused positions repeat the prompt's first token, since token
   0 may have an all-zero embedding, which audits take for skipped work. */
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
