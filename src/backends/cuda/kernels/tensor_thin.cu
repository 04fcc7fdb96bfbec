/* This file holds the thin matmul (prefix gm_tt_): an f32 product with a short K, such as the
   second matmul of a LoRA adapter under int8/1. Memory traffic on the result bounds such a product.
   So the kernel borrows the fused epilogue of the tensor-core matmuls, which hashes the result and
   adds the base layer's output before anything is stored.

   The method is a SIMT GEMM, without tensor cores or double buffering. A thread block of 2 x 2
   warps computes a tile of 128 x 128, and loads 32 terms (values of k) at a time. Each warp holds
   64 x 64 results in the accumulator layout of mma.sync, because the epilogue expects that.

   Exactness requires each result to be one sequence of fma from +0, in ascending order of k. That
   matches the plain matmul as long as K is at most 1,024, one segment of the dot rule. The fusion
   pass (src/backends/cuda/fuse/fuse.c) uses the kernel for K <= 128 and n >= 128. */
#include "backends/cuda/kernels/tensor_product_end.h"

/* The pitch is odd to avoid bank conflicts, and large enough for the epilogue to hash in the same
   shared memory. */
enum { GM_TT_SIDE = gm_row_tensor_thin.rows, GM_TT_TERMS = 32, GM_TT_PITCH = GM_TT_SIDE + 5 };

/* Loads up to 32 terms of the tile's 128 rows or columns ("lines") as stage[term][line]. Loads are
   coalesced in either layout. Lines past the edge become +0, and terms past K stay unwritten. */
static __device__ __forceinline__ void gm_tt_tile_load(float stage[GM_TT_TERMS][GM_TT_PITCH],
                                                       const gm_te_operand &x, gm_u32 k_first,
                                                       bool transposed)
{
    for (gm_u32 i = threadIdx.x; i < GM_TT_TERMS * GM_TT_SIDE; i += GM_TT_SIDE) {
        const gm_u32 term = transposed ? i / GM_TT_SIDE : i % GM_TT_TERMS;
        const gm_u32 line = transposed ? i % GM_TT_SIDE : i / GM_TT_TERMS;
        const gm_u64 k = k_first + term, row = x.first + line;
        if (k < x.terms)
            stage[term][line] =
                row < x.count
                    ? gm_bits_f32(x.at[transposed ? k * x.count + row : row * x.terms + k])
                    : 0.0f;
    }
}

/* Adds the outer product of one term to the thread's accumulators, which cover 8 rows by 16
   columns. */
static __device__ __forceinline__ void gm_tt_outer_product_add(float acc[4][8][4],
                                                               const float *rows, const float *cols)
{
    rows += threadIdx.x / 64 * 64 + threadIdx.x % 32 / 4;
    cols += threadIdx.x / 32 % 2 * 64 + threadIdx.x % 4 * 2;
    GM_UNROLL
    for (gm_u32 all = 0; all < 4 * 8 * 4; all++) {
        const gm_u32 i = all / 32, j = all / 4 % 8, e = all % 4;
        acc[i][j][e] = GM_FMA(rows[16 * i + e / 2 * 8], cols[8 * j + e % 2], acc[i][j][e]);
    }
}

/* Computes y = a . b^T, with one thread block for each tile. The operands hold unpadded f32, and
   only b may be turned. There is no batch and no split-K. */
GM_TENSOR_KERNEL(tensor_thin, const gm_matmul_args x)
{
    __shared__ __align__(16) float stages[2][GM_TT_TERMS][GM_TT_PITCH];
    const struct gm_tile_place place = gm_tile_place(blockIdx.x, x.m, x.n, GM_TT_SIDE, GM_TT_SIDE);
    const gm_te_tile tile = {{x.a, x.k, place.row, x.m, x.k},
                             {x.b, x.k, place.col, x.n, x.k},
                             gm_te_out_of(x, 0),
                             0,
                             x.k};
    float acc[4][8][4] = {};
    for (gm_u32 k_first = 0; k_first < x.k; k_first += GM_TT_TERMS) {
        __syncthreads();
        gm_tt_tile_load(stages[0], tile.left, k_first, false);
        gm_tt_tile_load(stages[1], tile.right, k_first, x.flags & GM_MATMUL_TURNED_RIGHT);
        __syncthreads();
        _Pragma("unroll 1") for (gm_u32 k = 0; k < GM_TT_TERMS && k_first + k < x.k; k++)
            gm_tt_outer_product_add(acc, stages[0][k], stages[1][k]);
    }
    gm_te_epilogue<64, 64, sizeof stages>(acc, tile, true, reinterpret_cast<gm_u32 *>(stages));
}
