/* This header lets a norm or an elementwise kernel quantize its result for the profile int8/1 while
   the result is in registers, which saves a pass over memory. The prefix gm_ti_ marks the int8
   tensor-core matmul and its helpers, and "codes" are quantized values.

   A block of 128 values gets fixed sign flips and a fast Walsh-Hadamard transform, which spread
   outliers. It is then rounded to int8 under one absmax scale. Short butterflies stay in a lane's
   registers, and long ones use warp shuffles, so no shared memory is needed.

   Every butterfly rounds in f32. To give the bits of kernels/num/int8.h, the distances must
   therefore be taken in the order 1, 2, 4, ..., 64. */
#ifndef GM_CUDA_TENSOR_CODES_H
#define GM_CUDA_TENSOR_CODES_H

#include "backends/cuda/kernels/mma.h"
#include "kernels/num/int8.h"

/* Quantizes block number `block` of a row into the operand y, which holds the int8 values of a
   matrix (rows, cols) and then their scales. Each of 128 / COUNT adjacent lanes passes COUNT
   consecutive values in v, which is overwritten. All lanes of the warp must call this, even those
   whose row is out of bounds. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_ti_block_quantize(gm_u32 *y, gm_u64 rows, gm_u32 cols,
                                                            gm_u64 row, gm_u32 block,
                                                            float v[COUNT])
{
    constexpr gm_u32 LANES = GM_INT8_BLOCK / COUNT;
    const gm_u32 lane = threadIdx.x % 32, first = lane % LANES * COUNT;
    const gm_u32 blocks = (cols + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK;
    gm_i32 absmax = 0;
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++)
        v[j] = gm_int8_sign_flip(v[j], first + j);
    gm_int8_hadamard(v, COUNT, 1);
    GM_UNROLL
    for (gm_u32 distance = 1; distance < LANES; distance *= 2) {
        GM_UNROLL
        for (gm_u32 j = 0; j < COUNT; j++) {
            const float other = gm_bits_f32(gm_lane_value(gm_f32_bits(v[j]), lane ^ distance));
            v[j] = lane & distance ? other - v[j] : v[j] + other;
        }
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++)
        absmax = gm_int8_max_magnitude(absmax, v[j]);
    GM_UNROLL
    for (gm_u32 distance = 1; distance < LANES; distance *= 2)
        absmax = gm_int8_max_magnitude(absmax,
                                       gm_bits_f32(gm_lane_value((gm_u32)absmax, lane ^ distance)));
    if (row >= rows)
        return;
    const float factor = gm_int8_quantize_factor(absmax);
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j += 4)
        y[(row * blocks + block) * GM_INT8_WORDS + (first + j) / 4] =
            gm_int8_quantize_four(v + j, factor);
    if (first == 0)
        y[gm_int8_scales_at(rows, blocks, block) + row] = gm_f32_bits(gm_int8_scale(absmax));
}

#endif
