/* Elementwise activations for gates: sigmoid, softplus, exp and tanh. Each thread computes one
   element, and the output may overwrite an input. */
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

/* The sigmoid's derivative is an even function, so it is computed as e / (1 + e)^2 with e =
   exp(-|x|), which neither cancels nor overflows. */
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

/* The derivative is computed as 4e / (1 + e)^2, because 1 - tanh^2 would lose precision to
   cancellation. */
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
