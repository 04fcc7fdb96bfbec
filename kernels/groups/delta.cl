/* Faster GPU kernels for the delta rule of kernels/delta.cl, for heads of 128 by 128. A thread
   block handles one head. Each thread keeps its row or column of the state in registers, and the
   inputs that all threads read are staged in shared memory, a few tokens at a time. */
#ifndef GM_KERNELS_GROUPS_DELTA_CL
#define GM_KERNELS_GROUPS_DELTA_CL

#include "kernels/num/delta.h"

#define GM_HEAD_DIM    128u
#define GM_HEAD_TOKENS 16u /* the number of tokens staged in shared memory at once */
#define GM_HEAD_FOURS  (GM_HEAD_DIM / 4)

GM_FN void gm_head_load(float *line, GM_GLOBAL const float *from, gm_u32 stride)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_HEAD_DIM; i++)
        line[i] = from[i * stride];
}

GM_FN void gm_head_store(const float *line, GM_GLOBAL float *to)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_HEAD_DIM; i++)
        to[i * GM_HEAD_DIM] = gm_f32_canonical(line[i]);
}

GM_FN void gm_head_clear(float *line)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_HEAD_DIM; i++)
        line[i] = 0.0f;
}

GM_FN void gm_head_decay(float *line, float decay)
{
    if (decay == 0.0f) {
        gm_head_clear(line);
        return;
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_HEAD_DIM; i++)
        line[i] *= decay;
}

GM_FN void gm_head_add(float *line, GM_LOCAL_MEM const float *x, float factor)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_HEAD_FOURS; i++) {
        gm_f4 four = ((GM_LOCAL_MEM const gm_f4 *)x)[i];
        line[4 * i] = GM_FMA(four.x, factor, line[4 * i]);
        line[4 * i + 1] = GM_FMA(four.y, factor, line[4 * i + 1]);
        line[4 * i + 2] = GM_FMA(four.z, factor, line[4 * i + 2]);
        line[4 * i + 3] = GM_FMA(four.w, factor, line[4 * i + 3]);
    }
}

GM_FN float gm_head_dot(const float *line, GM_LOCAL_MEM const float *x)
{
    float c0 = 0.0f, c1 = 0.0f, c2 = 0.0f, c3 = 0.0f;
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_HEAD_FOURS; i++) {
        gm_f4 four = ((GM_LOCAL_MEM const gm_f4 *)x)[i];
        c0 = GM_FMA(line[4 * i], four.x, c0);
        c1 = GM_FMA(line[4 * i + 1], four.y, c1);
        c2 = GM_FMA(line[4 * i + 2], four.z, c2);
        c3 = GM_FMA(line[4 * i + 3], four.w, c3);
    }
    return (c0 + c1) + (c2 + c3);
}

/* Returns how many of the `left` remaining tokens are staged next. */
GM_FN gm_u32 gm_head_stage_count(gm_u64 left)
{
    return left < GM_HEAD_TOKENS ? (gm_u32)left : GM_HEAD_TOKENS;
}

/* Copies one head of `count` tokens to shared memory; the source has `heads` heads per token.
   Unused slots repeat the last token, so that all loads can be in flight at once. */
GM_FN void gm_head_tokens_to_local(GM_LOCAL_MEM float *to, GM_GLOBAL const float *from,
                                   gm_u64 heads, gm_u32 count)
{
    GM_UNROLL
    for (gm_u32 t = 0; t < GM_HEAD_TOKENS; t++)
        to[t * GM_HEAD_DIM + GM_LOCAL_ID] =
            from[(t < count ? t : count - 1) * heads * GM_HEAD_DIM + GM_LOCAL_ID];
}

/* Copies each token's decay and beta to shared memory, side by side. */
GM_FN void gm_head_factors_to_local(GM_LOCAL_MEM float *to, GM_GLOBAL const float *from,
                                    gm_u64 heads, gm_u32 count)
{
    if (GM_LOCAL_ID < 2 * count)
        to[GM_LOCAL_ID] = from[GM_LOCAL_ID * heads];
}

/* The forward pass, with one thread block per (head, sequence) and one thread per column of the
   state. */
GM_GROUP_KERNEL(128) void gm_k_delta_rule_128(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *v,
    GM_GLOBAL const float *gates, GM_GLOBAL const gm_u32 *offsets, GM_GLOBAL const float *initial,
    GM_GLOBAL float *o, GM_GLOBAL float *last, GM_GLOBAL float *states, GM_GLOBAL float *e,
    GM_DELTA_PARAMS, gm_u32 has_initial GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float qs[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL GM_ALIGNED16 float ks[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL float vs[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL float fs[2 * GM_HEAD_TOKENS];
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 head = GM_GROUP(0), batch = GM_GROUP(1);
    gm_u32 j = GM_LOCAL_ID;
    float s[GM_HEAD_DIM];
    gm_head_clear(s);
    if (has_initial != 0)
        gm_head_load(s, initial + gm_delta_state_at(z, batch, head) + j, GM_HEAD_DIM);
    for (gm_u64 done = 0; done < t_count; done += GM_HEAD_TOKENS) {
        gm_u64 row = batch * t_count + done, key = gm_delta_key_at(z, row, head);
        gm_u64 chunk = batch * gm_delta_chunk_count(z) + done / GM_DELTA_CHUNK;
        gm_u32 count = gm_head_stage_count(t_count - done);
        if (done % GM_DELTA_CHUNK == 0)
            gm_head_store(s, states + gm_delta_state_at(z, chunk, head) + j);
        gm_head_tokens_to_local(qs, q + key, key_heads, count);
        gm_head_tokens_to_local(ks, k + key, key_heads, count);
        gm_head_tokens_to_local(vs, v + gm_delta_value_at(z, row, head), heads, count);
        if (j < count) {
            gm_u64 gate = gm_delta_gate_at(z, row + j, head);
            fs[2 * j] = gm_delta_decay(gates[gate], offsets[row + j]);
            fs[2 * j + 1] = gm_f32_exp(gates[gate + heads]);
        }
        GM_BARRIER();
        for (gm_u32 t = 0; t < count; t++) {
            gm_u64 at = gm_delta_value_at(z, row + t, head) + j;
            gm_head_decay(s, fs[2 * t]);
            float error = vs[t * GM_HEAD_DIM + j] - gm_head_dot(s, ks + t * GM_HEAD_DIM);
            /* This barrier makes the compiler reload k instead of keeping it in 128 more
               registers. */
            GM_BARRIER();
            gm_head_add(s, ks + t * GM_HEAD_DIM, fs[2 * t + 1] * error);
            e[at] = gm_f32_canonical(error);
            o[at] = gm_f32_canonical(gm_head_dot(s, qs + t * GM_HEAD_DIM));
        }
        GM_BARRIER();
    }
    gm_head_store(s, last + gm_delta_state_at(z, batch, head) + j);
}

/* Computes dv, with one thread block per (head, sequence) and one thread per column of the
   state. */
GM_GROUP_KERNEL(128) void gm_k_delta_rule_grad_v_128(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *d_o,
    GM_GLOBAL const float *factors, GM_GLOBAL float *dv, GM_GLOBAL float *dstates,
    GM_DELTA_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float qs[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL GM_ALIGNED16 float ks[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL float dos[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL float fs[2 * GM_HEAD_TOKENS];
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 head = GM_GROUP(0), batch = GM_GROUP(1);
    gm_u32 j = GM_LOCAL_ID;
    float d[GM_HEAD_DIM];
    gm_head_clear(d);
    for (gm_u64 part = (t_count + GM_HEAD_TOKENS - 1) / GM_HEAD_TOKENS; part > 0; part--) {
        gm_u64 first = (part - 1) * GM_HEAD_TOKENS, row = batch * t_count + first;
        gm_u64 number = (batch + 1) * gm_delta_chunk_count(z) - 1 - first / GM_DELTA_CHUNK;
        gm_u64 key = gm_delta_key_at(z, row, head);
        gm_u32 count = gm_head_stage_count(t_count - first);
        if (first + count == t_count || (first + count) % GM_DELTA_CHUNK == 0)
            gm_head_store(d, dstates + gm_delta_state_at(z, number, head) + j);
        gm_head_tokens_to_local(qs, q + key, key_heads, count);
        gm_head_tokens_to_local(ks, k + key, key_heads, count);
        gm_head_tokens_to_local(dos, d_o + gm_delta_value_at(z, row, head), heads, count);
        gm_head_factors_to_local(fs, factors + gm_delta_gate_at(z, row, head), heads, count);
        GM_BARRIER();
        for (gm_u32 t = count; t-- > 0;) {
            gm_head_add(d, qs + t * GM_HEAD_DIM, dos[t * GM_HEAD_DIM + j]);
            float gradient = fs[2 * t + 1] * gm_head_dot(d, ks + t * GM_HEAD_DIM);
            GM_BARRIER(); /* This barrier makes the compiler reload k, which saves 128 registers. */
            gm_head_add(d, ks + t * GM_HEAD_DIM, -gradient);
            gm_head_decay(d, fs[2 * t]);
            dv[gm_delta_value_at(z, row + t, head) + j] = gm_f32_canonical(gradient);
        }
        GM_BARRIER();
    }
}

/* Computes dq and dk, with one thread block per (key head, chunk) and one thread per row of the
   state. Each value head goes forward through the chunk in `parts` steps, and then backward in as
   many. */
GM_GROUP_KERNEL(128) void gm_k_delta_rule_grad_qk_128(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *e,
    GM_GLOBAL const float *factors, GM_GLOBAL const float *d_o, GM_GLOBAL const float *dv,
    GM_GLOBAL const float *states, GM_GLOBAL const float *dstates, GM_GLOBAL float *dq,
    GM_GLOBAL float *dk, GM_DELTA_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float es[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL GM_ALIGNED16 float dos[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL GM_ALIGNED16 float dvs[GM_HEAD_TOKENS * GM_HEAD_DIM];
    GM_LOCAL float fs[2 * GM_HEAD_TOKENS];
    struct gm_delta z = GM_DELTA_SIZES;
    gm_u64 chunk = GM_GROUP(1), group = heads / key_heads;
    struct gm_delta_span span = gm_delta_span_of(z, chunk, GM_GROUP(0) * group);
    gm_u32 i = GM_LOCAL_ID;
    gm_u32 parts = (gm_u32)(span.end - span.first + GM_HEAD_TOKENS - 1) / GM_HEAD_TOKENS;
    float line[GM_HEAD_DIM];
    gm_head_clear(line);
    for (gm_u32 step = 0; step < (gm_u32)group * 2 * parts; step++) {
        gm_u32 part = step % parts;
        bool back = step / parts % 2 != 0, starts = step < parts;
        gm_u64 head = span.head + step / parts / 2;
        gm_u64 row = span.first + (back ? parts - 1 - part : part) * GM_HEAD_TOKENS;
        gm_u64 at = gm_delta_value_at(z, row, head), keys = gm_delta_key_at(z, row, head) + i;
        gm_u32 count = gm_head_stage_count(span.end - row);
        if (part == 0) {
            gm_u64 state =
                gm_delta_state_at(z, back ? gm_delta_chunk_reversed(z, chunk) : chunk, head);
            gm_head_load(line, (back ? dstates : states) + state + i * GM_HEAD_DIM, 1);
        }
        gm_head_tokens_to_local(es, e + at, heads, count);
        gm_head_tokens_to_local(dos, d_o + at, heads, count);
        gm_head_tokens_to_local(dvs, dv + at, heads, count);
        gm_head_factors_to_local(fs, factors + gm_delta_gate_at(z, row, head), heads, count);
        GM_BARRIER();
        for (gm_u32 t = 0; t < (back ? 0 : count); t++) {
            gm_u64 key = keys + t * key_heads * GM_HEAD_DIM;
            float own = k[key], sum_k = starts ? 0.0f : dk[key], sum_q = starts ? 0.0f : dq[key];
            gm_head_decay(line, fs[2 * t]);
            dk[key] = sum_k - gm_head_dot(line, dvs + t * GM_HEAD_DIM);
            gm_head_add(line, es + t * GM_HEAD_DIM, fs[2 * t + 1] * own);
            dq[key] = gm_f32_canonical(sum_q + gm_head_dot(line, dos + t * GM_HEAD_DIM));
        }
        for (gm_u32 t = back ? count : 0; t-- > 0;) {
            gm_u64 key = keys + t * key_heads * GM_HEAD_DIM;
            float own = k[key], sum_k = dk[key];
            gm_head_add(line, dos + t * GM_HEAD_DIM, q[key]);
            float written = gm_head_dot(line, es + t * GM_HEAD_DIM);
            dk[key] = gm_f32_canonical(GM_FMA(fs[2 * t + 1], written, sum_k));
            gm_head_add(line, dvs + t * GM_HEAD_DIM, -own);
            gm_head_decay(line, fs[2 * t]);
        }
        GM_BARRIER();
    }
}

#endif
