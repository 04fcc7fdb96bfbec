/* This header holds the attention tiles (prefix gm_at_): the loads and warp-level matmuls from
   which fused attention is built, so that scores never reach global memory.

   The work is divided as in FlashAttention-2. A thread block has eight warps of 16 rows each, and
   so owns 128 queries, or 128 keys when it computes dk and dv. These rows stay in registers as A
   fragments ("left" operands) of mma.sync.m16n8k16. The other side passes through shared memory in
   bf16 tiles of 64 rows by 64 dimensions. Tiles are row-major like their tensors, and
   ldmatrix.trans transposes ("turns") them where needed. One matmul's accumulators become the next
   one's A fragments without leaving their lanes.

   Every matmul takes its four steps of 16 terms in ascending order, on which the exact profiles
   depend. Tile rows past the end of a sequence are +0. Offsets into tiles count 32-bit words, which
   hold two bf16 values each. */
#ifndef GM_CUDA_ATTENTION_TILE_H
#define GM_CUDA_ATTENTION_TILE_H

#include "backends/cuda/kernels/table.h"

enum {
    /* A tile has this many dimensions of a head. */
    GM_AT_DIM = 64,
    /* A thread block has 256 threads, owns 128 rows, and visits the other side 64 rows at a
       time. */
    GM_AT_ITEMS = 256,
    GM_AT_ROWS = 128,
    GM_AT_TILE = 64,
    /* A tile's row has 32 words of data, and 4 of padding against bank conflicts. */
    GM_AT_PITCH = 36,
    GM_AT_TILE_WORDS = GM_AT_TILE * GM_AT_PITCH,
    /* A warp's matmul has 4 steps of 16 terms, and 8 accumulator fragments of 8 columns. */
    GM_AT_STEPS = 4,
    GM_AT_COLUMNS = 8,
};

/* Waits until the copies of all threads in the block have completed. */
static __device__ __forceinline__ void gm_at_arrived()
{
    gm_copies_await();
    __syncthreads();
}

/* ---- matmuls ---- */

/* Returns the index of the lane's quad, which PTX calls groupID. The four lanes of a quad share
   their two rows of an accumulator fragment. */
static __device__ __forceinline__ gm_u32 gm_at_quad()
{
    return threadIdx.x % 32 / 4;
}

/* Returns the lane's index within its quad, which PTX calls threadID_in_group. */
static __device__ __forceinline__ gm_u32 gm_at_place()
{
    return threadIdx.x % 4;
}

/* Returns the lane's offset for an ldmatrix.x4 that reads the quarters of a 16 x 16 square in
   row-major order, as B fragments need. */
static __device__ __forceinline__ gm_u32 gm_at_row_major_offset()
{
    gm_u32 lane = threadIdx.x % 32;
    return (lane / 16 * 8 + lane % 8) * GM_AT_PITCH + lane / 8 % 2 * 4;
}

/* Returns the lane's offset for reading the quarters in column-major order, as A fragments and
   transposed B fragments need. */
static __device__ __forceinline__ gm_u32 gm_at_column_major_offset()
{
    gm_u32 lane = threadIdx.x % 32;
    return (lane / 8 % 2 * 8 + lane % 8) * GM_AT_PITCH + lane / 16 * 4;
}

/* Computes c (16, 64) += a (16, 64) . tile^T, as in Q . K^T. */
static __device__ __forceinline__ void gm_at_product(float c[GM_AT_COLUMNS][4],
                                                     const gm_u32 a[GM_AT_STEPS][4],
                                                     const gm_u32 *tile)
{
    tile += gm_at_row_major_offset();
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
    {
        _Pragma("unroll") for (gm_u32 j = 0; j < GM_AT_COLUMNS; j += 2)
        {
            gm_u32 b[4];
            gm_matrices(b, tile + 8 * j * GM_AT_PITCH + 8 * step);
            gm_mma(c[j], a[step], b[0], b[1]);
            gm_mma(c[j + 1], a[step], b[2], b[3]);
        }
    }
}

static __device__ __forceinline__ void gm_at_zero(float c[GM_AT_COLUMNS][4])
{
    _Pragma("unroll") for (gm_u32 j = 0; j < GM_AT_COLUMNS; j++) c[j][0] = c[j][1] = c[j][2] =
        c[j][3] = 0.0f;
}

/* Rounds accumulators to bf16 as the next matmul's A fragments. Two adjacent accumulator fragments
   have the layout of one A fragment, so no shuffle is needed. */
static __device__ __forceinline__ void gm_at_result_left(gm_u32 a[GM_AT_STEPS][4],
                                                         const float c[GM_AT_COLUMNS][4])
{
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
    {
        a[step][0] = gm_bf16_pair(c[2 * step][0], c[2 * step][1]);
        a[step][1] = gm_bf16_pair(c[2 * step][2], c[2 * step][3]);
        a[step][2] = gm_bf16_pair(c[2 * step + 1][0], c[2 * step + 1][1]);
        a[step][3] = gm_bf16_pair(c[2 * step + 1][2], c[2 * step + 1][3]);
    }
}

/* Returns the row of the thread's accumulator c[j][e], among the thread block's 128. */
static __device__ __forceinline__ gm_u32 gm_at_row(gm_u32 e)
{
    return threadIdx.x / 32 * 16 + gm_at_quad() + e / 2 * 8;
}

/* Returns the column of the thread's accumulator c[j][e], among the tile's 64. */
static __device__ __forceinline__ gm_u32 gm_at_column(gm_u32 j, gm_u32 e)
{
    return 8 * j + 2 * gm_at_place() + e % 2;
}

/* Returns the exclusive end of the keys that the queries up to `last` can see. */
static __device__ __forceinline__ gm_u32 gm_at_end(gm_u32 t_count, gm_u32 last, gm_u32 causal)
{
    return causal && last < t_count ? last + 1 : t_count;
}

#endif
