/* The sizes and tensor layouts of the gated delta rule, a form of linear attention. */
#ifndef GM_KERNELS_NUM_DELTA_H
#define GM_KERNELS_NUM_DELTA_H

#include "kernels/num/exp.h"

#define GM_DELTA_CHUNK   64u /* tokens between two checkpoints of the state */
#define GM_DELTA_DIM_MAX 256u
#define GM_DELTA_BLOCK   32u /* how many columns of a saved state are multiplied at once */
/* the terms of the decays' gradient for each token and head */
#define GM_DELTA_TERMS (GM_DELTA_CHUNK + 1)

struct gm_delta {
    gm_u64 t_count, heads, key_heads, key_dim, value_dim;
};

/* The fields of struct gm_delta as a kernel's parameters. */
#define GM_DELTA_PARAMS                                                                            \
    gm_u64 t_count, gm_u64 heads, gm_u64 key_heads, gm_u64 key_dim, gm_u64 value_dim
#define GM_DELTA_SIZES                                                                             \
    {                                                                                              \
        t_count, heads, key_heads, key_dim, value_dim                                              \
    }

/* One chunk of tokens, as the rows [first, end) of a (B * T, ...) tensor, for one value head. */
struct gm_delta_span {
    gm_u64 first, end, head;
};

/* Returns the number of chunks in one sequence. Chunk numbers continue across sequences. */
GM_FN gm_u64 gm_delta_chunk_count(struct gm_delta z)
{
    return (z.t_count + GM_DELTA_CHUNK - 1) / GM_DELTA_CHUNK;
}

GM_FN struct gm_delta_span gm_delta_span_of(struct gm_delta z, gm_u64 chunk, gm_u64 head)
{
    gm_u64 t = chunk % gm_delta_chunk_count(z) * GM_DELTA_CHUNK;
    gm_u64 first = chunk / gm_delta_chunk_count(z) * z.t_count + t;
    gm_u64 count = z.t_count - t < GM_DELTA_CHUNK ? z.t_count - t : GM_DELTA_CHUNK;
    struct gm_delta_span span = {first, first + count, head};
    return span;
}

/* Returns the chunk's number when its sequence is counted backwards. The backward pass stores its
   checkpoints in the order in which it computes them, so that in a dispute the first tile where two
   results differ has operands that agree. */
GM_FN gm_u64 gm_delta_chunk_reversed(struct gm_delta z, gm_u64 chunk)
{
    gm_u64 chunks = gm_delta_chunk_count(z);
    return chunk / chunks * chunks + (chunks - 1 - chunk % chunks);
}

GM_FN gm_u64 gm_delta_key_at(struct gm_delta z, gm_u64 row, gm_u64 head)
{
    return (row * z.key_heads + head / (z.heads / z.key_heads)) * z.key_dim;
}

GM_FN gm_u64 gm_delta_value_at(struct gm_delta z, gm_u64 row, gm_u64 head)
{
    return (row * z.heads + head) * z.value_dim;
}

/* Returns the index of a token's decay in the gates. Its beta is `heads` elements later. */
GM_FN gm_u64 gm_delta_gate_at(struct gm_delta z, gm_u64 row, gm_u64 head)
{
    return row * 2 * z.heads + head;
}

GM_FN gm_u64 gm_delta_state_at(struct gm_delta z, gm_u64 number, gm_u64 head)
{
    return (number * z.heads + head) * z.key_dim * z.value_dim;
}

GM_FN gm_u64 gm_delta_terms_at(struct gm_delta z, struct gm_delta_span span)
{
    return (span.first * z.heads + span.head * (span.end - span.first)) * GM_DELTA_TERMS;
}

GM_FN float gm_delta_decay(float log_decay, gm_u32 offset)
{
    return gm_f32_select((gm_u32)(offset == 0), 0.0f, gm_f32_exp(log_decay));
}

/* Returns x * decay. A decay of zero selects +0 instead, so that not even a NaN reaches the next
   packed sample. */
GM_FN float gm_delta_decay_apply(float x, float decay)
{
    return gm_f32_select((gm_u32)(decay == 0.0f), 0.0f, x * decay);
}

#endif
