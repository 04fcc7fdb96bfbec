/* This header holds the warp-level inner loops of the dense and the mixture-of-experts matmuls.
   They multiply one pipeline stage, which is a slice along K of both operands in shared memory. The
   prefix gm_te_ marks the bf16 tensor-core matmul, and gm_ti_ the int8 one.

   Fragments are loaded by ldmatrix.x4 (gm_matrices). Stages have no padding, and avoid bank
   conflicts by an XOR swizzle of each row's 16-byte vectors. The caller must fill a stage with the
   same swizzle, and synchronize before the whole warp calls these functions. Offsets count 32-bit
   words.

   A bf16 stage has 32 terms (values of k), or two steps of mma.sync.m16n8k16. Tensor cores truncate
   as they accumulate, so exactness needs every accumulator to take its steps in ascending order. An
   int8 stage is one quantization block of 128 terms, or four steps of m16n8k32. Its integer sum is
   exact in any order, and enters the f32 accumulator by a single fma. */
#ifndef GM_CUDA_TENSOR_STAGE_H
#define GM_CUDA_TENSOR_STAGE_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/int8_codes.h"

/* ---- bf16 ---- */

/* Returns the swizzled offset of one of a row's four vectors. Neither the eight rows of an ldmatrix
   nor the writes of eight consecutive threads share a bank. */
static __device__ __forceinline__ gm_u32 gm_te_stage_offset(gm_u32 row, gm_u32 vector)
{
    return row * GM_TE_WORDS + (vector ^ (row / 2 % 4)) * 4;
}

/* Returns the swizzled offset of a vector in a transposed operand's stage, which has a row of
   WARP_TILE words for each term. */
template <gm_u32 WARP_TILE>
static __device__ __forceinline__ gm_u32 gm_te_transposed_offset(gm_u32 term, gm_u32 vector)
{
    return term * WARP_TILE + (vector ^ (term % 8)) * 4;
}

/* Loads four 8 x 8 matrices from a stage, with ldmatrix.trans if the operand is transposed. Lanes
   8 * i to 8 * i + 7 pass the `row` and `term` at which matrix i begins. */
template <gm_u32 WARP_TILE, bool TRANS>
static __device__ __forceinline__ void gm_te_fragments_load(gm_u32 x[4], const gm_u32 *stage,
                                                            gm_u32 row, gm_u32 term)
{
    if constexpr (TRANS)
        gm_matrices_turned(
            x, stage + gm_te_transposed_offset<WARP_TILE>(term + threadIdx.x % 8, row / 8));
    else
        gm_matrices(x, stage + gm_te_stage_offset(row + threadIdx.x % 8, term / 8));
}

/* Computes acc += a . b^T over one stage, for ROWS rows of a from `row` on and COLS rows of b from
   `col` on. The 16 x 8 fragment acc[i][j] lies at (16 * i, 8 * j) of the warp's tile. */
template <gm_u32 ROWS, gm_u32 COLS, bool TRANS_A, bool TRANS_B>
static __device__ __forceinline__ void gm_te_stage_multiply(float acc[ROWS / 16][COLS / 8][4],
                                                            const gm_u32 *a, gm_u32 row,
                                                            const gm_u32 *b, gm_u32 col)
{
    const gm_u32 odd = threadIdx.x / 8 % 2 * 8, upper = threadIdx.x / 16 % 2 * 8;
    GM_UNROLL
    for (gm_u32 term = 0; term < 32; term += 16) {
        gm_u32 left[ROWS / 16][4];
        GM_UNROLL
        for (gm_u32 i = 0; i < ROWS / 16; i++)
            gm_te_fragments_load<ROWS, TRANS_A>(left[i], a, row + 16 * i + odd, term + upper);
        GM_UNROLL
        for (gm_u32 j = 0; j < COLS / 16; j++) {
            gm_u32 right[4];
            gm_te_fragments_load<COLS, TRANS_B>(right, b, col + 16 * j + upper, term + odd);
            GM_UNROLL
            for (gm_u32 i = 0; i < ROWS / 16; i++) {
                gm_mma(acc[i][2 * j], left[i], right[0], right[1]);
                gm_mma(acc[i][2 * j + 1], left[i], right[2], right[3]);
            }
        }
    }
}

/* ---- int8 ---- */

/* A warp keeps one quantization block of 32 columns in registers, and reuses it for all its rows.
   For the j-th eight columns, codes[j] holds the B fragments of the four steps, and scales[j] the
   scales of the two columns that this lane accumulates. */
struct gm_ti_columns {
    gm_u32 codes[4][8];
    float scales[4][2];
};

/* Loads the 32 columns from `col` on. Each lane passes the scale of column `col` + lane, and
   shuffles distribute the scales. */
static __device__ __forceinline__ void gm_ti_columns_read(gm_ti_columns &to, const gm_u32 *stage,
                                                          gm_u32 col, float lane_scale)
{
    GM_UNROLL
    for (gm_u32 e = 0; e < 8; e++) {
        const gm_u32 j = e / 2, half = e % 2;
        to.scales[j][half] =
            gm_bits_f32(gm_lane_value(gm_f32_bits(lane_scale), 8 * j + threadIdx.x % 4 * 2 + half));
        gm_matrices(to.codes[j] + 4 * half,
                    stage + gm_codes_swizzled_offset(col + 8 * j + threadIdx.x % 8,
                                                     4 * half + threadIdx.x / 8 % 4));
    }
}

/* Accumulates one quantization block for the 16 rows from `row` on and the 32 columns of b. Each
   lane passes the scale of row `row` / 32 * 32 + lane.

   The integer sums start at the bit pattern of 1.5 * 2^23 (GM_INT8_ROUNDER), and move by less than
   2^21. Subtracting that number as a float therefore converts them exactly, and avoids the slower
   conversion instruction. */
static __device__ __forceinline__ void gm_ti_block_multiply(float acc[4][4], const gm_u32 *stage,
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
        gm_matrices(a, stage + gm_codes_swizzled_offset(row + threadIdx.x % 16,
                                                        2 * step + threadIdx.x / 16 % 2));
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
        acc[j][i] = gm_int8_term(acc[j][i], gm_bits_f32(sums[j][i]) - GM_INT8_ROUNDER,
                                 scales[i / 2], b.scales[j][i % 2]);
    }
}

#endif
