/* How a warp multiplies operands that stand in local memory, in bf16 and as codes of int8/1. */
#ifndef GM_CUDA_TENSOR_STAGE_H
#define GM_CUDA_TENSOR_STAGE_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/int8_codes.h"

/* ---- 32 terms in bf16 ---- */

/* Where four words of a row begin in a stage: so that neither eight rows read at once nor those of
   eight items that write meet in a bank. */
static __device__ __forceinline__ gm_u32 gm_te_at(gm_u32 row, gm_u32 four)
{
    return row * GM_TE_WORDS + (four ^ (row / 2 % 4)) * 4;
}

/* The same of a turned operand, whose stage has a row of QUARTER words for each term. */
template <gm_u32 QUARTER>
static __device__ __forceinline__ gm_u32 gm_te_turned_at(gm_u32 term, gm_u32 four)
{
    return term * QUARTER + (four ^ (term % 8)) * 4;
}

/* Four matrices of 8 x 8 out of a stage. The lane's own begins at this row and this term. */
template <gm_u32 QUARTER, bool TURNED>
static __device__ __forceinline__ void gm_te_matrices(gm_u32 x[4], const gm_u32 *stage, gm_u32 row,
                                                      gm_u32 term)
{
    if constexpr (TURNED)
        gm_matrices_turned(x, stage + gm_te_turned_at<QUARTER>(term + threadIdx.x % 8, row / 8));
    else
        gm_matrices(x, stage + gm_te_at(row + threadIdx.x % 8, term / 8));
}

/* chain += a . b^T over a stage, by a warp: QUARTER rows of each, from `row` and `col` on. */
template <gm_u32 QUARTER, bool TURNED_A, bool TURNED_B>
static __device__ __forceinline__ void gm_te_compute(float chain[QUARTER / 16][QUARTER / 8][4],
                                                     const gm_u32 *a, gm_u32 row, const gm_u32 *b,
                                                     gm_u32 col)
{
    const gm_u32 odd = threadIdx.x / 8 % 2 * 8, upper = threadIdx.x / 16 % 2 * 8;
    GM_UNROLL
    for (gm_u32 term = 0; term < 32; term += 16) {
        gm_u32 left[QUARTER / 16][4];
        GM_UNROLL
        for (gm_u32 i = 0; i < QUARTER / 16; i++)
            gm_te_matrices<QUARTER, TURNED_A>(left[i], a, row + 16 * i + odd, term + upper);
        GM_UNROLL
        for (gm_u32 j = 0; j < QUARTER / 16; j++) {
            gm_u32 right[4];
            gm_te_matrices<QUARTER, TURNED_B>(right, b, col + 16 * j + upper, term + odd);
            GM_UNROLL
            for (gm_u32 i = 0; i < QUARTER / 16; i++) {
                gm_mma(chain[i][2 * j], left[i], right[0], right[1]);
                gm_mma(chain[i][2 * j + 1], left[i], right[2], right[3]);
            }
        }
    }
}

/* ---- a block of codes ---- */

/* A block of 32 of the warp's columns. */
struct gm_ti_columns {
    gm_u32 codes[4][8]; /* for each eight, as b of mma.h for each 32 terms */
    float scales[4][2];
};

static __device__ __forceinline__ void gm_ti_columns_read(gm_ti_columns &to, const gm_u32 *stage,
                                                          gm_u32 col, float lane_scale)
{
    GM_UNROLL
    for (gm_u32 e = 0; e < 8; e++) {
        const gm_u32 j = e / 2, half = e % 2;
        to.scales[j][half] =
            gm_bits_f32(gm_lane_value(gm_f32_bits(lane_scale), 8 * j + threadIdx.x % 4 * 2 + half));
        gm_matrices(to.codes[j] + 4 * half, stage + gm_codes_at(col + 8 * j + threadIdx.x % 8,
                                                                4 * half + threadIdx.x / 8 % 4));
    }
}

/* 16 rows by those columns. Sums start at the bits of GM_INT8_ROUNDER, so that a subtraction makes
   them f32: the conversion has a quarter of its rate. */
static __device__ __forceinline__ void gm_ti_compute(float chain[4][4], const gm_u32 *stage,
                                                     gm_u32 row, float lane_scale,
                                                     const gm_ti_columns &b)
{
    gm_u32 sums[4][4];
    GM_UNROLL
    for (gm_u32 e = 0; e < 16; e++)
        sums[e / 4][e % 4] = GM_INT8_ROUNDER_BITS;
    GM_UNROLL
    for (gm_u32 step = 0; step < 4; step++) {
        gm_u32 a[4];
        gm_matrices(a,
                    stage + gm_codes_at(row + threadIdx.x % 16, 2 * step + threadIdx.x / 16 % 2));
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            gm_mma_int8(sums[j], a, b.codes[j][2 * step], b.codes[j][2 * step + 1]);
    }
    float scales[2];
    GM_UNROLL
    for (gm_u32 i = 0; i < 2; i++)
        scales[i] = gm_bits_f32(
            gm_lane_value(gm_f32_bits(lane_scale), row % 32 + 8 * i + threadIdx.x % 32 / 4));
    GM_UNROLL
    for (gm_u32 e = 0; e < 16; e++) {
        const gm_u32 j = e / 4, i = e % 4;
        chain[j][i] = gm_int8_term(chain[j][i], gm_bits_f32(sums[j][i]) - GM_INT8_ROUNDER,
                                   scales[i / 2], b.scales[j][i % 2]);
    }
}

#endif
