/* The operands of fast/1: binary32 to bfloat16. In the words of kernels/, so that tests can run it
   without a device. */
#ifndef GM_CUDA_BF16_CL
#define GM_CUDA_BF16_CL

#include "kernels/num/bits.h"

/* To nearest, ties to even; NaN stays one. */
GM_FN gm_u32 gm_bf16_bits(float x)
{
    gm_u32 bits = gm_f32_bits(x);
    if ((bits & 0x7fffffffu) > 0x7f800000u)
        return 0x7fc0u;
    return (bits + 0x7fffu + ((bits >> 16) & 1u)) >> 16;
}

/* y = x (rows, n) in rows of `count` times 8 elements, +0 beyond x. Item: (8 neighbours, row); rows
   of whole eights may come as a single one. */
GM_KERNEL void gm_k_to_bf16(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL gm_u4 *y, gm_u64 rows,
                            gm_u64 n GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 row = GM_ID(1);
    if (i >= count)
        return;
    gm_u64 end = row < rows ? n : 0;
    GM_GLOBAL const float *at = x + row * n;
    float v[8];
    if (8 * i + 8 <= end && n % 4 == 0) {
        gm_f4 low = ((GM_GLOBAL const gm_f4 *)at)[2 * i];
        gm_f4 high = ((GM_GLOBAL const gm_f4 *)at)[2 * i + 1];
        v[0] = low.x, v[1] = low.y, v[2] = low.z, v[3] = low.w;
        v[4] = high.x, v[5] = high.y, v[6] = high.z, v[7] = high.w;
    } else {
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++)
            v[j] = 8 * i + j < end ? at[8 * i + j] : 0.0f;
    }
    gm_u4 words;
    words.x = gm_bf16_bits(v[0]) | gm_bf16_bits(v[1]) << 16;
    words.y = gm_bf16_bits(v[2]) | gm_bf16_bits(v[3]) << 16;
    words.z = gm_bf16_bits(v[4]) | gm_bf16_bits(v[5]) << 16;
    words.w = gm_bf16_bits(v[6]) | gm_bf16_bits(v[7]) << 16;
    y[row * count + i] = words;
}

#endif
