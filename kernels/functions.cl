/* Elementwise functions that are no activations. Item: an element. The output may be the input. */
#ifndef GM_KERNELS_FUNCTIONS_CL
#define GM_KERNELS_FUNCTIONS_CL

#include "kernels/num/log.h"
#include "kernels/num/pow.h"
#include "kernels/num/trig.h"
#include "kernels/num/whole.h"

GM_KERNEL void gm_k_log(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_log(x[i]));
}

GM_KERNEL void gm_k_power(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y,
                          float exponent GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_pow(x[i], exponent));
}

/* The powers 0.5 and -0.5. */
GM_KERNEL void gm_k_root(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y,
                         gm_u32 inverse GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(inverse ? GM_DIV(1.0f, GM_SQRT(x[i])) : GM_SQRT(x[i]));
}

GM_KERNEL void gm_k_floor(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(gm_f32_floor(x[i]));
}

GM_KERNEL void gm_k_sine(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y,
                         gm_u32 cosine GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(cosine ? gm_f32_cos(x[i]) : gm_f32_sin(x[i]));
}

GM_KERNEL void gm_k_to_u32(gm_u64 count, GM_GLOBAL const float *x,
                           GM_GLOBAL gm_u32 *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_to_u32(x[i]);
}

GM_KERNEL void gm_k_from_u32(gm_u64 count, GM_GLOBAL const gm_u32 *x,
                             GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = (float)x[i];
}

#endif
