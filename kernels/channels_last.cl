/* Convolution and max pooling of images (N, H, W, C). A convolution has the bits of a matmul with
   the unfolded image, in which padding is +0. Item: (channel, pixel) of the result. */
#ifndef GM_KERNELS_CHANNELS_LAST_CL
#define GM_KERNELS_CHANNELS_LAST_CL

#include "kernels/num/bits.h"
#include "kernels/num/products.h"
#include "kernels/num/window.h"

/* The terms run over (kernel row, kernel column, input channel of the group). */
GM_KERNEL void gm_k_conv(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *weights,
                         GM_GLOBAL const float *bias, GM_GLOBAL float *y, GM_WINDOW_PARAMS,
                         gm_u32 has_bias, gm_u32 tc GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    const gm_u64 out = GM_ID(0), channels = c / groups, taps = (gm_u64)kh * kw;
    if (out >= count)
        return;
    const struct gm_window_place at = gm_window_place_of(GM_ID(1), oh, ow);
    GM_GLOBAL const float *group = x + out / (o / groups) * channels;
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u64 tap = 0; tap < taps; tap++) {
        const gm_i64 pixel = gm_window_pixel(s, at, (gm_u32)(tap / kw), (gm_u32)(tap % kw));
        for (gm_u64 i = 0; i < channels; i++)
            gm_products_term(&sum, tap * channels + i,
                             pixel < 0 ? 0.0f : group[(gm_u64)pixel * c + i],
                             weights[(out * channels + i) * taps + tap], tc);
    }
    const float total = gm_products_end(&sum, tc);
    y[GM_ID(1) * o + out] = gm_f32_canonical(has_bias ? total + bias[out] : total);
}

/* The terms run over (kernel row, kernel column, output channel of the group), and the taps that
   the stride steps over are not counted. */
GM_KERNEL void gm_k_conv_grad_x(gm_u64 count, GM_GLOBAL const float *dy,
                                GM_GLOBAL const float *weights, GM_GLOBAL float *dx,
                                GM_WINDOW_PARAMS, gm_u32 tc GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    const gm_u64 in = GM_ID(0), channels = c / groups, outs = o / groups, taps = (gm_u64)kh * kw;
    if (in >= count)
        return;
    const struct gm_window_place at = gm_window_place_of(GM_ID(1), h, w);
    const gm_u64 first = in / channels * outs;
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u64 tap = 0, k = 0; tap < taps; tap++) {
        const gm_i64 position = gm_window_position(s, at, (gm_u32)(tap / kw), (gm_u32)(tap % kw));
        for (gm_u64 out = first; position != GM_WINDOW_BETWEEN && out < first + outs; out++)
            gm_products_term(&sum, k++, position < 0 ? 0.0f : dy[(gm_u64)position * o + out],
                             weights[(out * channels + in % channels) * taps + tap], tc);
    }
    dx[GM_ID(1) * c + in] = gm_f32_canonical(gm_products_end(&sum, tc));
}

/* part (segments, weights) gets the chains over the positions. Item: (weight, segment). */
GM_KERNEL void gm_k_conv_grad_w(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                                GM_GLOBAL float *part, GM_WINDOW_PARAMS, gm_u64 positions,
                                gm_u32 tc GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    const gm_u64 weight = GM_ID(0), channels = c / groups, taps = (gm_u64)kh * kw;
    if (weight >= count)
        return;
    const gm_u64 out = weight / taps / channels, first = GM_ID(1) * GM_DOT_SEGMENT;
    const gm_u64 in = out / (o / groups) * channels + weight / taps % channels;
    const gm_u32 i = (gm_u32)(weight % taps / kw), j = (gm_u32)(weight % kw);
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u64 k = 0; k < GM_DOT_SEGMENT && first + k < positions; k++) {
        const gm_i64 pixel = gm_window_pixel(s, gm_window_place_of(first + k, oh, ow), i, j);
        gm_products_term(&sum, k, pixel < 0 ? 0.0f : x[(gm_u64)pixel * c + in],
                         dy[(first + k) * o + out], tc);
    }
    part[GM_ID(1) * o * channels * taps + weight] = gm_products_end(&sum, tc);
}

/* The maximum is the first NaN, or else the first of equals. Padding takes no part. */
GM_KERNEL void gm_k_max_pool(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y,
                             GM_GLOBAL gm_u32 *taps, GM_WINDOW_PARAMS GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    if (GM_ID(0) >= count)
        return;
    const struct gm_window_place at = gm_window_place_of(GM_ID(1), oh, ow);
    gm_u32 chosen = 0xffffffffu;
    float best = 0.0f;
    for (gm_u32 tap = 0; tap < kh * kw; tap++) {
        const gm_i64 pixel = gm_window_pixel(s, at, tap / kw, tap % kw);
        const float value = pixel < 0 ? 0.0f : x[(gm_u64)pixel * c + GM_ID(0)];
        if (pixel >= 0 && (chosen == 0xffffffffu || gm_f32_argmax_takes(best, value))) {
            best = value;
            chosen = tap;
        }
    }
    y[GM_ID(1) * c + GM_ID(0)] = gm_f32_canonical(gm_f32_max_end(best));
    taps[GM_ID(1) * c + GM_ID(0)] = chosen;
}

/* Adds up the windows whose maximum the pixel was, by the dot rule over their taps. */
GM_KERNEL void gm_k_max_pool_grad(gm_u64 count, GM_GLOBAL const gm_u32 *taps,
                                  GM_GLOBAL const float *dy, GM_GLOBAL float *dx,
                                  GM_WINDOW_PARAMS GM_ITEM_PARAMS)
{
    const struct gm_window s = {GM_WINDOW_GIVEN};
    if (GM_ID(0) >= count)
        return;
    const struct gm_window_place at = gm_window_place_of(GM_ID(1), h, w);
    struct gm_dot dot;
    gm_dot_begin(&dot);
    for (gm_u32 tap = 0; tap < kh * kw; tap++) {
        const gm_i64 position = gm_window_position(s, at, tap / kw, tap % kw);
        if (position >= 0 && taps[(gm_u64)position * c + GM_ID(0)] == tap)
            gm_dot_add(&dot, tap, dy[(gm_u64)position * c + GM_ID(0)]);
    }
    dx[GM_ID(1) * c + GM_ID(0)] = gm_f32_canonical(gm_dot_end(&dot));
}

#endif
