/* Whole numbers in f32. No conversion instruction is used, since devices differ in what those do
   out of range. */
#ifndef GM_KERNELS_NUM_WHOLE_H
#define GM_KERNELS_NUM_WHOLE_H

#include "kernels/num/bits.h"

/* Every float from 2^23 on is whole, so adding that much rounds a smaller one. */
GM_FN float gm_f32_floor(float x)
{
    float shift = gm_f32_select(x >= 0.0f, 0x1p23f, -0x1p23f), near = (x + shift) - shift;
    return gm_f32_select(gm_f32_abs(x) < 0x1p23f, near > x ? near - 1.0f : near, x);
}

/* Truncates x, or returns 0xffffffff unless it is from 0 to below 2^32. */
GM_FN gm_u32 gm_f32_to_u32(float x)
{
    gm_u32 bits = gm_f32_bits(x), shift = 158u - (bits >> 23 & 0xffu);
    gm_u32 whole = gm_u32_select(shift < 32u, (bits << 8 | 0x80000000u) >> (shift & 31u), 0u);
    return gm_u32_select((gm_u32)(x >= 0.0f) & (gm_u32)(x < 0x1p32f), whole, 0xffffffffu);
}

#endif
