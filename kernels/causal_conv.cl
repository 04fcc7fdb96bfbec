/* A causal depthwise convolution: each of C channels has its own K taps. In the weights w (C, K),
   tap K - 1 - lag multiplies the token `lag` places back. Tokens of another packed sample are
   skipped. */
#ifndef GM_KERNELS_CAUSAL_CONV_CL
#define GM_KERNELS_CAUSAL_CONV_CL

#include "kernels/num/bits.h"
#include "kernels/num/dot.h"

/* Returns how many earlier tokens a token's convolution reads. `stored` of them are in memory, and
   `offset` of them belong to its own sample. */
GM_FN gm_u64 gm_causal_lookback_count(gm_u64 taps, gm_u64 stored, gm_u32 offset)
{
    gm_u64 lags = stored < offset ? stored : offset;
    return lags < taps - 1 ? lags : taps - 1;
}

/* The forward pass, with one thread per (channel, row) of y (B, T, n). `kept` is the number of rows
   per sequence in `past`: K - 1, or 0. */
GM_KERNEL void gm_k_causal_conv(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *w,
                                GM_GLOBAL const gm_u32 *offsets, GM_GLOBAL const float *past,
                                GM_GLOBAL float *y, gm_u64 t_count, gm_u64 n, gm_u64 taps,
                                gm_u64 kept GM_ITEM_PARAMS)
{
    gm_u64 c = GM_ID(0);
    gm_u64 row = GM_ID(1);
    if (c >= count)
        return;
    gm_u64 t = row % t_count;
    float sum = 0.0f;
    for (gm_u64 lag = gm_causal_lookback_count(taps, t + kept, offsets[row]) + 1; lag-- > 0;) {
        float term = lag <= t ? x[(row - lag) * n + c]
                              : past[((row / t_count + 1) * kept + t - lag) * n + c];
        sum = GM_FMA(w[c * taps + taps - 1 - lag], term, sum);
    }
    y[row * n + c] = gm_f32_canonical(sum);
}

/* Writes `next` (B, K - 1, n), the `past` for the following call: the last rows of `past` and x,
   padded with +0. There is one thread per (channel, row). */
GM_KERNEL void gm_k_causal_conv_next(gm_u64 count, GM_GLOBAL const float *x,
                                     GM_GLOBAL const float *past, GM_GLOBAL float *next,
                                     gm_u64 t_count, gm_u64 n, gm_u64 taps,
                                     gm_u64 kept GM_ITEM_PARAMS)
{
    gm_u64 c = GM_ID(0);
    gm_u64 row = GM_ID(1);
    if (c >= count)
        return;
    gm_u64 back = taps - 1 - row % (taps - 1);
    float value = 0.0f;
    if (back <= t_count)
        value = x[((row / (taps - 1) + 1) * t_count - back) * n + c];
    else if (kept != 0)
        value = past[(row + t_count) * n + c];
    next[row * n + c] = gm_f32_canonical(value);
}

/* Computes the input's gradient dx, with one thread per (channel, row). */
GM_KERNEL void gm_k_causal_conv_grad_x(gm_u64 count, GM_GLOBAL const float *dy,
                                       GM_GLOBAL const float *w, GM_GLOBAL const gm_u32 *offsets,
                                       GM_GLOBAL float *dx, gm_u64 t_count, gm_u64 n,
                                       gm_u64 taps GM_ITEM_PARAMS)
{
    gm_u64 c = GM_ID(0);
    gm_u64 row = GM_ID(1);
    if (c >= count)
        return;
    gm_u64 left = t_count - row % t_count;
    float sum = 0.0f;
    for (gm_u64 lag = 0; lag < taps && lag < left; lag++) {
        if (lag <= offsets[row + lag])
            sum = GM_FMA(w[c * taps + taps - 1 - lag], dy[(row + lag) * n + c], sum);
    }
    dx[row * n + c] = gm_f32_canonical(sum);
}

/* Computes partial sums of the weights' gradient dw. Each thread adds up one element over
   GM_DOT_SEGMENT rows, in the fixed order of numerics.md, section 2. */
GM_KERNEL void gm_k_causal_conv_grad_w_segments(gm_u64 count, GM_GLOBAL const float *x,
                                                GM_GLOBAL const float *dy,
                                                GM_GLOBAL const gm_u32 *offsets,
                                                GM_GLOBAL float *chains, gm_u64 t_count, gm_u64 n,
                                                gm_u64 taps, gm_u64 rows GM_ITEM_PARAMS)
{
    gm_u64 item = GM_ID(0);
    gm_u64 first = GM_ID(1) * GM_DOT_SEGMENT;
    if (item >= count)
        return;
    gm_u64 c = item / taps;
    gm_u64 lag = taps - 1 - item % taps;
    gm_u64 t = first % t_count;
    float chain = 0.0f;
    for (gm_u64 row = first; row < rows && row < first + GM_DOT_SEGMENT; row++) {
        if (lag <= t && lag <= offsets[row])
            chain = GM_FMA(x[(row - lag) * n + c], dy[row * n + c], chain);
        t = t + 1 == t_count ? 0 : t + 1;
    }
    chains[GM_ID(1) * n * taps + item] = chain;
}

#endif
