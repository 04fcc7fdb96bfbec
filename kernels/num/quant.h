/* Quantized weights as the numbers that they stand for: the code's value times the block's scale,
   rounded to f32 and then to bf16. core/quant.h describes the blocks. */
#ifndef GM_KERNELS_NUM_QUANT_H
#define GM_KERNELS_NUM_QUANT_H

#include "kernels/num/half.h"
#include "kernels/num/tc.h"

#define GM_NF4_BLOCK       64u /* weights */
#define GM_NF4_BLOCK_BYTES 36u
#define GM_Q8_BLOCK        32u
#define GM_Q8_BLOCK_BYTES  34u

/* The values of the NF4 codes, as bits. */
GM_CONST gm_u32 gm_nf4_table[16] = {0xbf800000u, 0xbf3239b1u, 0xbf066b30u, 0xbeca32a0u,
                                    0xbe91a24du, 0xbe3d353fu, 0xbdba7871u, 0x00000000u,
                                    0x3da2faffu, 0x3e24cae3u, 0x3e7c04ddu, 0x3ead033au,
                                    0x3ee1a4b8u, 0x3f1007abu, 0x3f3913b3u, 0x3f800000u};

GM_FN float gm_nf4_weight(gm_u32 code, float scale)
{
    return gm_tc_operand(gm_bits_f32(gm_nf4_table[code]) * scale);
}

/* `code` is the byte, a number in two's complement. */
GM_FN float gm_q8_weight(gm_u32 code, float scale)
{
    return gm_tc_operand((float)((gm_i32)(code ^ 0x80u) - 128) * scale);
}

#endif
