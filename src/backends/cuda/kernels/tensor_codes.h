/* For kernels that leave their result as an operand of int8/1 while they compute it. */
#ifndef GM_CUDA_TENSOR_CODES_H
#define GM_CUDA_TENSOR_CODES_H

#include "backends/cuda/kernels/mma.h"
#include "kernels/num/int8.h"

/* Quantizes a block of a row of y (rows, cols), of which neighbouring lanes have COUNT terms each.
   All lanes of the warp take part, also those whose row lies beyond y. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_ti_lay(gm_u32 *y, gm_u64 rows, gm_u32 cols, gm_u64 row,
                                                 gm_u32 block, float v[COUNT])
{
    constexpr gm_u32 LANES = GM_INT8_BLOCK / COUNT;
    const gm_u32 lane = threadIdx.x % 32, first = lane % LANES * COUNT;
    const gm_u32 blocks = (cols + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK;
    gm_i32 top = 0;
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++)
        v[j] = gm_int8_signed(v[j], first + j);
    gm_int8_transform(v, COUNT, 1);
    GM_UNROLL
    for (gm_u32 apart = 1; apart < LANES; apart *= 2) {
        GM_UNROLL
        for (gm_u32 j = 0; j < COUNT; j++) {
            const float other = gm_bits_f32(gm_lane_value(gm_f32_bits(v[j]), lane ^ apart));
            v[j] = lane & apart ? other - v[j] : v[j] + other;
        }
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++)
        top = gm_int8_top(top, v[j]);
    GM_UNROLL
    for (gm_u32 apart = 1; apart < LANES; apart *= 2)
        top = gm_int8_top(top, gm_bits_f32(gm_lane_value((gm_u32)top, lane ^ apart)));
    if (row >= rows)
        return;
    const float factor = gm_int8_factor(top);
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j += 4)
        y[(row * blocks + block) * GM_INT8_WORDS + (first + j) / 4] = gm_int8_word(v + j, factor);
    if (first == 0)
        y[gm_int8_scales_at(rows, blocks, block) + row] = gm_f32_bits(gm_int8_scale(top));
}

#endif
