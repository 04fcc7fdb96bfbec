/* How the sums of four warps, each with a quarter of a tile, reach the result and the trace
   (tensor.cu, tensor_int8.cu, tensor_thin.cu). */
#ifndef GM_CUDA_TENSOR_PRODUCT_END_H
#define GM_CUDA_TENSOR_PRODUCT_END_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_product_tile.h"
#include "kernels/groups/hash.cl"

/* The end of a segment that is not the last; chains begin anew. */
template <gm_u32 QUARTER>
static __device__ __forceinline__ void gm_te_close(float chain[QUARTER / 16][QUARTER / 8][4],
                                                   const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                   bool first)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < QUARTER / 16; i++) {
        gm_te_put<QUARTER / 8>(y, row + 16 * i, col, chain[i], first, false);
        GM_UNROLL
        for (gm_u32 j = 0; j < QUARTER / 2; j++)
            chain[i][j / 4][j % 4] = 0.0f;
    }
}

/* ---- hashes of the result, before it has left the multiprocessor ---- */

enum { GM_TE_CHUNKS = 8 }; /* along a tile of 128 */

/* Words of local memory for eight rows of a chunk; items that read different chunks do not meet in
   a bank. */
enum { GM_TE_CHUNK_PITCH = 8 * GM_BLOCK_WORDS + 4 };

/* The upper or lower eight rows of each of the warp's chunks, +0 beyond y. The warp's quarter
   begins at `row` and `col` of y. */
static __device__ __forceinline__ void gm_te_chunks_put(gm_u32 *local, const float sum[4][8][4],
                                                        const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                        gm_u32 half)
{
    const gm_u32 down = threadIdx.x % 32 / 4, across = threadIdx.x % 4 * 2;
    local +=
        (row / 16 % GM_TE_CHUNKS * GM_TE_CHUNKS + col / 16 % GM_TE_CHUNKS) * GM_TE_CHUNK_PITCH +
        down * GM_BLOCK_WORDS + across;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++) {
            gm_te_pair pair;
            GM_UNROLL
            for (gm_u32 e = 0; e < 2; e++) {
                const bool there =
                    row + 16 * i + 8 * half + down < y.m && col + 8 * j + across + e < y.n;
                pair.x[e] = there ? gm_f32_canonical(sum[i][j][2 * half + e]) : 0.0f;
            }
            *reinterpret_cast<gm_te_pair *>(local + (i * GM_TE_CHUNKS + j / 2) * GM_TE_CHUNK_PITCH +
                                            j % 2 * 8) = pair;
        }
    }
}

/* An item hashes a chunk, while the tensor cores work for the multiprocessor's other groups. The
   stages have room for half of the tile at a time. */
static __device__ __forceinline__ void gm_te_hash(gm_u32 *local, const float sum[4][8][4],
                                                  const gm_te_tile &tile, gm_u32 row, gm_u32 col)
{
    const gm_te_out &y = tile.out;
    /* Two warps are enough. Groups draw which two, so that all schedulers get such work. */
    const gm_u32 own = threadIdx.x ^ (blockIdx.x * 0x9e3779b9u >> 31) * 64;
    const gm_u32 down = tile.left.first / 16 + own / GM_TE_CHUNKS;
    const gm_u32 across = tile.right.first / 16 + own % GM_TE_CHUNKS;
    const bool has_chunk =
        own < GM_TE_CHUNKS * GM_TE_CHUNKS && 16 * down < y.m && 16 * across < y.n;
    const gm_u64 chunk = (gm_u64)down * ((y.n + 15) / 16) + across;
    gm_u32 cv[GM_NODE_WORDS], m[GM_BLOCK_WORDS];
    gm_node_begin(cv);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        __syncthreads(); /* all have done with what was there */
        gm_te_chunks_put(local, sum, y, row, col, half);
        __syncthreads();
        _Pragma("unroll 1") for (gm_u32 block = 0; has_chunk && block < 8; block++)
        {
            gm_hash_load(m, local + own * GM_TE_CHUNK_PITCH + block * GM_BLOCK_WORDS, 4);
            gm_chunk_take(cv, m, chunk, 8 * half + block, 0);
        }
    }
    if (has_chunk) {
        y.hashes[2 * chunk] = {cv[0], cv[1], cv[2], cv[3]};
        y.hashes[2 * chunk + 1] = {cv[4], cv[5], cv[6], cv[7]};
    }
}

/* ---- the end of the last segment ---- */

/* `first`: it is the only one. */
template <gm_u32 QUARTER, gm_u32 LOCAL_BYTES>
static __device__ __forceinline__ void gm_te_end(float chain[QUARTER / 16][QUARTER / 8][4],
                                                 const gm_te_tile &tile, bool first, gm_u32 *local)
{
    const gm_u32 row = gm_late(tile.left.first + threadIdx.x / 64 * QUARTER);
    const gm_u32 col = gm_late(tile.right.first + threadIdx.x / 32 % 2 * QUARTER);
    GM_UNROLL
    for (gm_u32 i = 0; i < QUARTER / 16; i++)
        gm_te_total<QUARTER / 8>(tile.out, row + 16 * i, col, chain[i], first, true);
    if constexpr (2 * QUARTER == 16 * GM_TE_CHUNKS) {
        static_assert(GM_TE_CHUNKS * GM_TE_CHUNKS * GM_TE_CHUNK_PITCH * 4 <= LOCAL_BYTES);
        if (tile.out.hashes != nullptr)
            gm_te_hash(local, chain, tile, row, col);
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < QUARTER / 16; i++)
        gm_te_store<QUARTER / 8>(tile.out, gm_late(row) + 16 * i, gm_late(col), chain[i], true);
}

#endif
