/* Dequantizes NF4 and Q8 weights. A weight is its code's value times its block's scale, rounded to
   f32 and then to bf16. tensors/quant.h describes the blocks. */
#ifndef GM_KERNELS_NUM_QUANT_H
#define GM_KERNELS_NUM_QUANT_H

#include "kernels/num/half.h"
#include "kernels/num/tc.h"

#define GM_NF4_BLOCK       64u /* weights per block */
#define GM_NF4_BLOCK_BYTES 36u
#define GM_Q8_BLOCK        32u
#define GM_Q8_BLOCK_BYTES  34u

/* The values of the 16 NF4 codes, as f32 bits. */
GM_CONST gm_u32 gm_nf4_table[16] = {0xbf800000u, 0xbf3239b1u, 0xbf066b30u, 0xbeca32a0u,
                                    0xbe91a24du, 0xbe3d353fu, 0xbdba7871u, 0x00000000u,
                                    0x3da2faffu, 0x3e24cae3u, 0x3e7c04ddu, 0x3ead033au,
                                    0x3ee1a4b8u, 0x3f1007abu, 0x3f3913b3u, 0x3f800000u};

GM_FN float gm_nf4_weight(gm_u32 code, float scale)
{
    return gm_tc_operand(gm_bits_f32(gm_nf4_table[code]) * scale);
}

/* Dequantizes one Q8 weight. `code` is its byte, in two's complement. */
GM_FN float gm_q8_weight(gm_u32 code, float scale)
{
    return gm_tc_operand((float)((gm_i32)(code ^ 0x80u) - 128) * scale);
}

/* How a matrix of weights is stored, for kernels that read any of these. */
#define GM_WEIGHTS_BF16 0u
#define GM_WEIGHTS_F16  1u
#define GM_WEIGHTS_NF4  2u
#define GM_WEIGHTS_Q8   3u
#define GM_WEIGHTS_F32  4u /* gm_weight_at does not accept this format. */

/* Returns weight `i` of a row-major matrix as a float. NF4 and Q8 blocks begin at even addresses,
   so they can be read as 16-bit words. */
GM_FN float gm_weight_at(GM_GLOBAL const unsigned short *x, gm_u64 i, gm_u32 format)
{
    if (format == GM_WEIGHTS_NF4) {
        const gm_u32 at = (gm_u32)(i % GM_NF4_BLOCK);
        x += i / GM_NF4_BLOCK * (GM_NF4_BLOCK_BYTES / 2);
        const gm_u32 code = ((gm_u32)x[2 + at / 4] >> (4 * ((at % 4) ^ 1u))) & 15u;
        return gm_nf4_weight(code, gm_bits_f32((gm_u32)x[0] | ((gm_u32)x[1] << 16)));
    }
    if (format == GM_WEIGHTS_Q8) {
        const gm_u32 at = (gm_u32)(i % GM_Q8_BLOCK);
        x += i / GM_Q8_BLOCK * (GM_Q8_BLOCK_BYTES / 2);
        const gm_u32 code = ((gm_u32)x[1 + at / 2] >> (8 * (at % 2))) & 255u;
        return gm_q8_weight(code, gm_f32_from_half(x[0], 1));
    }
    return gm_f32_from_half(x[i], format);
}

#endif
