/* The gated delta rule, a form of linear attention, and its gradients (docs/internals/numerics.md).
   Each head has a state S of key_dim rows and value_dim columns, and each token computes

       S = decay S;  e = v - k S;  S = S + k (beta e);  o = q S.

   The columns of S, and of its gradient D, are independent of each other. Once e and dv are known,
   so are the rows. Each thread therefore owns one "line", a column or a row, and the state is
   stored only once per chunk of tokens, never per token. */
#ifndef GM_KERNELS_DELTA_CL
#define GM_KERNELS_DELTA_CL

#include "kernels/num/delta.h"

/* ---- operations on one row or column of the state, n floats long ---- */

GM_FN void gm_line_load(float *line, gm_u64 n, GM_GLOBAL const float *from, gm_u64 stride)
{
    for (gm_u64 i = 0; i < n; i++)
        line[i] = from[i * stride];
}

GM_FN void gm_line_store(const float *line, gm_u64 n, GM_GLOBAL float *to, gm_u64 stride)
{
    for (gm_u64 i = 0; i < n; i++)
        to[i * stride] = gm_f32_canonical(line[i]);
}

GM_FN void gm_line_decay(float *line, gm_u64 n, float decay)
{
    for (gm_u64 i = 0; i < n; i++)
        line[i] = gm_delta_decay_apply(line[i], decay);
}

GM_FN void gm_line_add(float *line, gm_u64 n, GM_GLOBAL const float *x, float factor)
{
    for (gm_u64 i = 0; i < n; i++)
        line[i] = GM_FMA(x[i], factor, line[i]);
}

/* Defines a dot product with four accumulators. Term i goes to accumulator i % 4, so that a CPU
   need not wait for its previous multiply-add. */
#define GM_DELTA_DOT(name, space)                                                                  \
    GM_FN float name(space const float *a, gm_u64 n, GM_GLOBAL const float *b)                     \
    {                                                                                              \
        float c[4] = {0.0f, 0.0f, 0.0f, 0.0f};                                                     \
        gm_u64 i = 0;                                                                              \
        for (; i + 4 <= n; i += 4) {                                                               \
            for (gm_u64 r = 0; r < 4; r++)                                                         \
                c[r] = GM_FMA(a[i + r], b[i + r], c[r]);                                           \
        }                                                                                          \
        for (gm_u64 r = 0; r < 3; r++)                                                             \
            c[r] = i + r < n ? GM_FMA(a[i + r], b[i + r], c[r]) : c[r];                            \
        return (c[0] + c[1]) + (c[2] + c[3]);                                                      \
    }
GM_DELTA_DOT(gm_line_dot, )
GM_DELTA_DOT(gm_delta_dot, GM_GLOBAL)

/* ---- one chunk of tokens of one head; audits call these functions too ---- */

/* Runs the forward pass over a chunk for `s`, column j of the state, and writes that column of o
   and e. */
GM_FN void gm_delta_column_forward(struct gm_delta z, struct gm_delta_span span, gm_u64 j, float *s,
                                   GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                                   GM_GLOBAL const float *v, GM_GLOBAL const float *gates,
                                   GM_GLOBAL const gm_u32 *offsets, GM_GLOBAL float *o,
                                   GM_GLOBAL float *e)
{
    for (gm_u64 row = span.first; row < span.end; row++) {
        gm_u64 key = gm_delta_key_at(z, row, span.head);
        gm_u64 at = gm_delta_value_at(z, row, span.head) + j;
        gm_u64 gate = gm_delta_gate_at(z, row, span.head);
        gm_line_decay(s, z.key_dim, gm_delta_decay(gates[gate], offsets[row]));
        float error = v[at] - gm_line_dot(s, z.key_dim, k + key);
        gm_line_add(s, z.key_dim, k + key, gm_f32_exp(gates[gate + z.heads]) * error);
        e[at] = gm_f32_canonical(error);
        o[at] = gm_f32_canonical(gm_line_dot(s, z.key_dim, q + key));
    }
}

/* Runs the backward pass over a chunk for `d`, column j of the state's gradient, and writes that
   column of dv. */
GM_FN void gm_delta_column_backward(struct gm_delta z, struct gm_delta_span span, gm_u64 j,
                                    float *d, GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                                    GM_GLOBAL const float *d_o, GM_GLOBAL const float *factors,
                                    GM_GLOBAL float *dv)
{
    for (gm_u64 row = span.end; row-- > span.first;) {
        gm_u64 key = gm_delta_key_at(z, row, span.head);
        gm_u64 at = gm_delta_value_at(z, row, span.head) + j;
        gm_u64 gate = gm_delta_gate_at(z, row, span.head);
        gm_line_add(d, z.key_dim, q + key, d_o[at]);
        float gradient = factors[gate + z.heads] * gm_line_dot(d, z.key_dim, k + key);
        gm_line_add(d, z.key_dim, k + key, -gradient);
        gm_line_decay(d, z.key_dim, factors[gate]);
        dv[at] = gm_f32_canonical(gradient);
    }
}

/* Adds one value head's contribution to element i of dq and dk. The first of the value heads that
   share a key head starts them at +0. `state` is the head's saved state before the chunk, and
   `dstate` the state's gradient after it. */
GM_FN void gm_delta_row_grad_qk(struct gm_delta z, struct gm_delta_span span, gm_u64 i,
                                GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                                GM_GLOBAL const float *e, GM_GLOBAL const float *factors,
                                GM_GLOBAL const float *d_o, GM_GLOBAL const float *dv,
                                GM_GLOBAL const float *state, GM_GLOBAL const float *dstate,
                                GM_GLOBAL float *dq, GM_GLOBAL float *dk)
{
    float line[GM_DELTA_DIM_MAX];
    gm_u64 n = z.value_dim;
    bool starts = span.head % (z.heads / z.key_heads) == 0;
    gm_line_load(line, n, state + i * n, 1);
    for (gm_u64 row = span.first; row < span.end; row++) {
        gm_u64 key = gm_delta_key_at(z, row, span.head) + i;
        gm_u64 at = gm_delta_value_at(z, row, span.head);
        gm_u64 gate = gm_delta_gate_at(z, row, span.head);
        gm_line_decay(line, n, factors[gate]);
        dk[key] = (starts ? 0.0f : dk[key]) - gm_line_dot(line, n, dv + at);
        gm_line_add(line, n, e + at, factors[gate + z.heads] * k[key]);
        dq[key] = gm_f32_canonical((starts ? 0.0f : dq[key]) + gm_line_dot(line, n, d_o + at));
    }
    gm_line_load(line, n, dstate + i * n, 1);
    for (gm_u64 row = span.end; row-- > span.first;) {
        gm_u64 key = gm_delta_key_at(z, row, span.head) + i;
        gm_u64 at = gm_delta_value_at(z, row, span.head);
        gm_u64 gate = gm_delta_gate_at(z, row, span.head);
        gm_line_add(line, n, d_o + at, q[key]);
        float written = gm_line_dot(line, n, e + at);
        dk[key] = gm_f32_canonical(GM_FMA(factors[gate + z.heads], written, dk[key]));
        gm_line_add(line, n, dv + at, -k[key]);
        gm_line_decay(line, n, factors[gate]);
    }
}

/* Returns the bilinear form x M y, restricted to `width` columns of the matrix M. */
GM_FN float gm_delta_bilinear_block(struct gm_delta z, gm_u64 width, GM_GLOBAL const float *x,
                                    GM_GLOBAL const float *m, GM_GLOBAL const float *y)
{
    float line[GM_DELTA_BLOCK] = {0.0f};
    for (gm_u64 i = 0; i < z.key_dim; i++)
        gm_line_add(line, width, m + i * z.value_dim, x[i]);
    return gm_line_dot(line, width, y);
}

/* Returns the bilinear form x M y, where M is a saved state or its gradient. Full blocks of columns
   use a constant width, so that they stay in registers. */
GM_FN float gm_delta_bilinear(struct gm_delta z, GM_GLOBAL const float *x, GM_GLOBAL const float *m,
                              GM_GLOBAL const float *y)
{
    float sum = 0.0f;
    gm_u64 j = 0;
    for (; j + GM_DELTA_BLOCK <= z.value_dim; j += GM_DELTA_BLOCK)
        sum += gm_delta_bilinear_block(z, GM_DELTA_BLOCK, x, m + j, y + j);
    return j < z.value_dim ? sum + gm_delta_bilinear_block(z, z.value_dim - j, x, m + j, y + j)
                           : sum;
}

/* The gradient of a token's log decay is a sum over all pairs of a write to the state before the
   token and a read from that token on. A running sum of differences would be cheaper, but its
   rounding errors would not decay, and would swamp the gradient of a head that forgets quickly.

   This computes one token's GM_DELTA_TERMS pairs, without their decays: its read of the state saved
   before the chunk, its read of each earlier token's write, and last, the reads of its own write
   after the chunk. */
GM_FN void gm_delta_decay_terms(struct gm_delta z, struct gm_delta_span span, gm_u64 row,
                                GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                                GM_GLOBAL const float *e, GM_GLOBAL const float *factors,
                                GM_GLOBAL const float *d_o, GM_GLOBAL const float *dv,
                                GM_GLOBAL const float *state, GM_GLOBAL const float *dstate,
                                GM_GLOBAL float *terms)
{
    gm_u64 key = gm_delta_key_at(z, row, span.head), at = gm_delta_value_at(z, row, span.head);
    GM_GLOBAL const float *k_s = k + gm_delta_key_at(z, span.first, span.head);
    terms[0] = gm_delta_bilinear(z, q + key, state, d_o + at) -
               gm_delta_bilinear(z, k + key, state, dv + at);
    for (gm_u64 s = span.first; s < row; s++, k_s += z.key_heads * z.key_dim) {
        GM_GLOBAL const float *e_s = e + gm_delta_value_at(z, s, span.head);
        float by_o =
            gm_delta_dot(q + key, z.key_dim, k_s) * gm_delta_dot(d_o + at, z.value_dim, e_s);
        float by_e =
            gm_delta_dot(k + key, z.key_dim, k_s) * gm_delta_dot(dv + at, z.value_dim, e_s);
        terms[1 + s - span.first] =
            factors[gm_delta_gate_at(z, s, span.head) + z.heads] * (by_o - by_e);
    }
    terms[GM_DELTA_CHUNK] = factors[gm_delta_gate_at(z, row, span.head) + z.heads] *
                            gm_delta_bilinear(z, k + key, dstate, e + at);
}

/* Sums the chunk's terms from gm_delta_decay_terms into the gradients of the log decays. While the
   loop is at token t, read[0] totals the reads of the saved state by tokens from t on, and read[1 +
   s] their reads of what token s wrote. */
GM_FN void gm_delta_decay_grads(struct gm_delta z, struct gm_delta_span span,
                                GM_GLOBAL const float *factors, GM_GLOBAL const float *state,
                                GM_GLOBAL const float *dstate, GM_GLOBAL const float *terms,
                                GM_GLOBAL float *dgates)
{
    gm_u64 gate = gm_delta_gate_at(z, span.first, span.head), step = 2 * z.heads;
    float read[GM_DELTA_TERMS] = {0.0f};
    for (gm_u64 i = 0; i < z.key_dim; i++)
        read[0] += gm_delta_dot(state + i * z.value_dim, z.value_dim, dstate + i * z.value_dim);
    gm_line_load(read + 1, span.end - span.first, terms + GM_DELTA_CHUNK, GM_DELTA_TERMS);
    /* All threads start the loop at the same number, because Intel's compiler for CPUs vectorizes
       it wrongly if each starts at the length of its own chunk. */
    for (gm_u64 t = GM_DELTA_CHUNK; t-- > 0;) {
        if (span.first + t >= span.end)
            continue;
        float decay = factors[gate + t * step];
        for (gm_u64 s = 0; s <= t; s++)
            read[s] = gm_delta_decay_apply(read[s] + terms[t * GM_DELTA_TERMS + s], decay);
        float sum = read[0];
        for (gm_u64 s = 0; s < t; s++)
            sum = gm_delta_decay_apply(sum, factors[gate + s * step]) + read[1 + s];
        dgates[gate + t * step] =
            gm_f32_canonical(gm_f32_select((gm_u32)(decay == 0.0f), 0.0f, sum));
    }
}

GM_FN void gm_delta_beta_grads(struct gm_delta z, struct gm_delta_span span,
                               GM_GLOBAL const float *e, GM_GLOBAL const float *dv,
                               GM_GLOBAL float *dgates)
{
    for (gm_u64 row = span.first; row < span.end; row++) {
        gm_u64 at = gm_delta_value_at(z, row, span.head);
        dgates[gm_delta_gate_at(z, row, span.head) + z.heads] =
            gm_f32_canonical(gm_delta_dot(dv + at, z.value_dim, e + at));
    }
}

/* ---- kernels ---- */

/* The forward pass, with one thread per (column of v, sequence). */
GM_KERNEL void gm_k_delta_rule(gm_u64 count, GM_GLOBAL const float *q, GM_GLOBAL const float *k,
                               GM_GLOBAL const float *v, GM_GLOBAL const float *gates,
                               GM_GLOBAL const gm_u32 *offsets, GM_GLOBAL const float *initial,
                               GM_GLOBAL float *o, GM_GLOBAL float *last, GM_GLOBAL float *states,
                               GM_GLOBAL float *e, GM_DELTA_PARAMS,
                               gm_u32 has_initial GM_ITEM_PARAMS)
{
    if (GM_ID(0) >= count)
        return;
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 head = GM_ID(0) / value_dim, j = GM_ID(0) % value_dim, batch = GM_ID(1);
    gm_u64 own = gm_delta_state_at(z, batch, head) + j;
    float s[GM_DELTA_DIM_MAX];
    for (gm_u64 i = 0; i < key_dim; i++)
        s[i] = has_initial != 0 ? initial[own + i * value_dim] : 0.0f;
    for (gm_u64 c = batch * gm_delta_chunk_count(z); c < (batch + 1) * gm_delta_chunk_count(z);
         c++) {
        gm_line_store(s, key_dim, states + gm_delta_state_at(z, c, head) + j, value_dim);
        gm_delta_column_forward(z, gm_delta_span_of(z, c, head), j, s, q, k, v, gates, offsets, o,
                                e);
    }
    gm_line_store(s, key_dim, last + own, value_dim);
}

/* Computes the gradient dv, with one thread per (column of dv, sequence). */
GM_KERNEL void gm_k_delta_rule_grad_v(gm_u64 count, GM_GLOBAL const float *q,
                                      GM_GLOBAL const float *k, GM_GLOBAL const float *d_o,
                                      GM_GLOBAL const float *factors, GM_GLOBAL float *dv,
                                      GM_GLOBAL float *dstates, GM_DELTA_PARAMS GM_ITEM_PARAMS)
{
    if (GM_ID(0) >= count)
        return;
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 head = GM_ID(0) / value_dim, j = GM_ID(0) % value_dim, batch = GM_ID(1);
    float d[GM_DELTA_DIM_MAX];
    for (gm_u64 i = 0; i < key_dim; i++)
        d[i] = 0.0f;
    for (gm_u64 c = batch * gm_delta_chunk_count(z); c < (batch + 1) * gm_delta_chunk_count(z);
         c++) {
        struct gm_delta_span span = gm_delta_span_of(z, gm_delta_chunk_reversed(z, c), head);
        gm_line_store(d, key_dim, dstates + gm_delta_state_at(z, c, head) + j, value_dim);
        gm_delta_column_backward(z, span, j, d, q, k, d_o, factors, dv);
    }
}

/* Computes the gradients dq and dk, with one thread per (column, chunk of tokens). */
GM_KERNEL void gm_k_delta_rule_grad_qk(gm_u64 count, GM_GLOBAL const float *q,
                                       GM_GLOBAL const float *k, GM_GLOBAL const float *e,
                                       GM_GLOBAL const float *factors, GM_GLOBAL const float *d_o,
                                       GM_GLOBAL const float *dv, GM_GLOBAL const float *states,
                                       GM_GLOBAL const float *dstates, GM_GLOBAL float *dq,
                                       GM_GLOBAL float *dk, GM_DELTA_PARAMS GM_ITEM_PARAMS)
{
    if (GM_ID(0) >= count)
        return;
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 key_head = GM_ID(0) / key_dim, c = GM_ID(1), group = heads / key_heads;
    for (gm_u64 head = key_head * group; head < (key_head + 1) * group; head++)
        gm_delta_row_grad_qk(z, gm_delta_span_of(z, c, head), GM_ID(0) % key_dim, q, k, e, factors,
                             d_o, dv, states + gm_delta_state_at(z, c, head),
                             dstates + gm_delta_state_at(z, gm_delta_chunk_reversed(z, c), head),
                             dq, dk);
}

/* Computes the terms of the decays' gradient, with one thread per head and token of each chunk. */
GM_KERNEL void gm_k_delta_rule_grad_terms(
    gm_u64 count, GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *e,
    GM_GLOBAL const float *factors, GM_GLOBAL const float *d_o, GM_GLOBAL const float *dv,
    GM_GLOBAL const float *states, GM_GLOBAL const float *dstates, GM_GLOBAL float *terms,
    GM_DELTA_PARAMS GM_ITEM_PARAMS)
{
    if (GM_ID(0) >= count)
        return;
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 head = GM_ID(0) / GM_DELTA_CHUNK, t = GM_ID(0) % GM_DELTA_CHUNK, c = GM_ID(1);
    struct gm_delta_span span = gm_delta_span_of(z, c, head);
    if (span.first + t < span.end)
        gm_delta_decay_terms(z, span, span.first + t, q, k, e, factors, d_o, dv,
                             states + gm_delta_state_at(z, c, head),
                             dstates + gm_delta_state_at(z, gm_delta_chunk_reversed(z, c), head),
                             terms + gm_delta_terms_at(z, span) + t * GM_DELTA_TERMS);
}

/* Computes the gradients of the decays and betas, with one thread per head and chunk of tokens. */
GM_KERNEL void gm_k_delta_rule_grad_gates(gm_u64 count, GM_GLOBAL const float *e,
                                          GM_GLOBAL const float *factors, GM_GLOBAL const float *dv,
                                          GM_GLOBAL const float *states,
                                          GM_GLOBAL const float *dstates,
                                          GM_GLOBAL const float *terms, GM_GLOBAL float *dgates,
                                          GM_DELTA_PARAMS GM_ITEM_PARAMS)
{
    if (GM_ID(0) >= count)
        return;
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 head = GM_ID(0) % heads, c = GM_ID(0) / heads;
    struct gm_delta_span span = gm_delta_span_of(z, c, head);
    gm_delta_decay_grads(z, span, factors, states + gm_delta_state_at(z, c, head),
                         dstates + gm_delta_state_at(z, gm_delta_chunk_reversed(z, c), head),
                         terms + gm_delta_terms_at(z, span), dgates);
    gm_delta_beta_grads(z, span, e, dv, dgates);
}

#endif
