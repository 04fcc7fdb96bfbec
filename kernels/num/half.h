/* Widens bf16 and f16, the 16-bit formats of published weights, to f32. The conversion is exact. */
#ifndef GM_KERNELS_NUM_HALF_H
#define GM_KERNELS_NUM_HALF_H

#include "kernels/num/bits.h"

/* bf16 is the upper half of an f32; f16 has 5 bits of exponent, 10 of fraction. */
GM_FN float gm_f32_from_half(gm_u32 bits, gm_u32 is_f16)
{
    gm_u32 rest = bits & 0x7fffu;
    /* Change the exponent's bias from 15 to 127. The maximum exponent, for infinity and NaN, stays
       the maximum. */
    gm_u32 wide = (rest << 13) + gm_u32_select((gm_u32)(rest >= 0x7c00u), 0x70000000u, 0x38000000u);
    gm_u32 small = gm_f32_bits((float)rest * 0x1p-24f); /* the value if it is subnormal */
    wide = gm_u32_select((gm_u32)(rest < 0x0400u), small, wide);
    wide |= (bits & 0x8000u) << 16;
    return gm_bits_f32(gm_u32_select(is_f16, wide, bits << 16));
}

#endif
