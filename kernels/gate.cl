/* The functions that gates are made of. Work-item: one element; the output may be an input. */
#ifndef GM_KERNELS_GATE_CL
#define GM_KERNELS_GATE_CL

#include "kernels/num/silu.h"
#include "kernels/num/softplus.h"
#include "kernels/num/tanh.h"

GM_KERNEL void gm_k_sigmoid(gm_u64 count, GM_GLOBAL const float *x,
                            GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_sigmoid(x[i]));
}

/* The derivative is even: e / (1 + e)^2 with e = exp(-|x|) neither cancels nor overflows. */
GM_KERNEL void gm_k_sigmoid_grad(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                                 GM_GLOBAL float *dx GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i >= count)
        return;
    float e = gm_f32_exp(-gm_f32_abs(x[i]));
    dx[i] = gm_f32_canonical(dy[i] * GM_DIV(e, (1.0f + e) * (1.0f + e)));
}

GM_KERNEL void gm_k_softplus(gm_u64 count, GM_GLOBAL const float *x,
                             GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_softplus(x[i]));
}

GM_KERNEL void gm_k_exp(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_exp(x[i]));
}

GM_KERNEL void gm_k_tanh(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_tanh(x[i]));
}

/* As the sigmoid's: 1 - tanh^2 would cancel. */
GM_KERNEL void gm_k_tanh_grad(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                              GM_GLOBAL float *dx GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i >= count)
        return;
    float e = gm_f32_exp(-2.0f * gm_f32_abs(x[i]));
    dx[i] = gm_f32_canonical(dy[i] * GM_DIV(4.0f * e, (1.0f + e) * (1.0f + e)));
}

#endif
