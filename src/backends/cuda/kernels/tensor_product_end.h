/* This header is the fused epilogue of the matmuls (prefix gm_te_) whose thread block has 2 x 2
   warps: tensor_matmul.h, tensor_int8.cu and tensor_thin.cu. Each warp holds ROWS x COLS results
   as 16 x 8 accumulator fragments of mma.sync.

   A worker commits to a matmul's result by a BLAKE3 Merkle root, whose leaves are chunks of 16 x 16
   elements (kernels/num/chunk.h). A separate hash kernel would read the whole result again. So a
   tile of 128 x 128 hashes its 64 chunks on chip: the warps regroup their fragments by chunk in the
   main loop's shared memory, and one thread hashes each chunk.

   The hashed bytes must be those that an unfused matmul would store. They include the sums of all
   segments of K and the bias, but not the addend, which belongs to a later operation. NaNs are
   canonical, and elements outside the matrix are +0. */
#ifndef GM_CUDA_TENSOR_PRODUCT_END_H
#define GM_CUDA_TENSOR_PRODUCT_END_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_product_tile.h"
#include "kernels/groups/hash.cl"

/* Ends a segment of K other than the last: adds the accumulators to the running total in y, and
   clears them. The warp's tile begins at (`row`, `col`), and the `first` segment overwrites y. */
template <gm_u32 ROWS, gm_u32 COLS>
static __device__ __forceinline__ void gm_te_segment_end(float acc[ROWS / 16][COLS / 8][4],
                                                         const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                         bool first)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < ROWS / 16; i++) {
        gm_te_total_store<COLS / 8>(y, row + 16 * i, col, acc[i], first, false);
        GM_UNROLL
        for (gm_u32 j = 0; j < COLS / 2; j++)
            acc[i][j / 4][j % 4] = 0.0f;
    }
}

/* ---- hashing on chip ---- */

/* A tile of 128 x 128 has this many BLAKE3 chunks of 16 x 16 elements along each side. */
enum { GM_TE_CHUNKS = 8 };

/* Half a chunk, or eight rows, takes this many 32-bit words of shared memory. The four words of
   padding avoid bank conflicts between threads that read different chunks. */
enum { GM_TE_CHUNK_PITCH = 8 * GM_BLOCK_WORDS + 4 };

/* Writes the upper (`half` 0) or lower eight rows of the warp's 16 chunks to shared memory. The
   warp's tile begins at (`row`, `col`) of y. */
static __device__ __forceinline__ void gm_te_chunks_to_shared(gm_u32 *smem,
                                                              const float sum[4][8][4],
                                                              const gm_te_out &y, gm_u32 row,
                                                              gm_u32 col, gm_u32 half)
{
    const gm_u32 down = threadIdx.x % 32 / 4, across = threadIdx.x % 4 * 2;
    smem += (row / 16 % GM_TE_CHUNKS * GM_TE_CHUNKS + col / 16 % GM_TE_CHUNKS) * GM_TE_CHUNK_PITCH +
            down * GM_BLOCK_WORDS + across;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        GM_UNROLL
        for (gm_u32 j = 0; j < 8; j++) {
            gm_te_pair pair;
            GM_UNROLL
            for (gm_u32 e = 0; e < 2; e++) {
                const bool valid =
                    row + 16 * i + 8 * half + down < y.m && col + 8 * j + across + e < y.n;
                pair.x[e] = valid ? gm_f32_canonical(sum[i][j][2 * half + e]) : 0.0f;
            }
            *reinterpret_cast<gm_te_pair *>(smem + (i * GM_TE_CHUNKS + j / 2) * GM_TE_CHUNK_PITCH +
                                            j % 2 * 8) = pair;
        }
    }
}

/* Writes the chaining values of the tile's chunks to `hashes`. A chunk's row is one BLAKE3 block.
   Shared memory holds only half of the tile, so there are two rounds. Meanwhile the SM's other
   thread blocks can use the tensor cores. */
static __device__ __forceinline__ void gm_te_chunks_hash(gm_u32 *smem, const float sum[4][8][4],
                                                         const gm_te_tile &tile, gm_u32 row,
                                                         gm_u32 col)
{
    const gm_te_out &y = tile.out;
    /* Two warps suffice for 64 chunks. A hash of the block index picks the pair, which spreads this
       work over the SM's warp schedulers. */
    const gm_u32 own = threadIdx.x ^ (blockIdx.x * 0x9e3779b9u >> 31) * 64;
    const gm_u32 chunk_row = tile.left.first / 16 + own / GM_TE_CHUNKS;
    const gm_u32 chunk_col = tile.right.first / 16 + own % GM_TE_CHUNKS;
    const bool has_chunk =
        own < GM_TE_CHUNKS * GM_TE_CHUNKS && 16 * chunk_row < y.m && 16 * chunk_col < y.n;
    const gm_u64 chunk = (gm_u64)chunk_row * ((y.n + 15) / 16) + chunk_col;
    gm_u32 cv[GM_NODE_WORDS], m[GM_BLOCK_WORDS];
    gm_node_begin(cv);
    GM_UNROLL
    for (gm_u32 half = 0; half < 2; half++) {
        /* The main loop, or the previous round, must have finished reading shared memory. */
        __syncthreads();
        gm_te_chunks_to_shared(smem, sum, y, row, col, half);
        __syncthreads();
        _Pragma("unroll 1") for (gm_u32 block = 0; has_chunk && block < 8; block++)
        {
            gm_hash_load(m, smem + own * GM_TE_CHUNK_PITCH + block * GM_BLOCK_WORDS, 4);
            gm_chunk_take(cv, m, chunk, 8 * half + block, 0);
        }
    }
    if (has_chunk) {
        y.hashes[2 * chunk] = {cv[0], cv[1], cv[2], cv[3]};
        y.hashes[2 * chunk + 1] = {cv[4], cv[5], cv[6], cv[7]};
    }
}

/* ---- the epilogue ---- */

/* Finishes the tile after its last segment: adds the running total and the bias, hashes, adds the
   addend, and stores. With `one_segment`, y holds no total yet. All threads must call this, and
   `smem` may be overwritten. gm_late keeps the compiler from computing the addresses early, when
   they would occupy registers during the main loop or the hashing. */
template <gm_u32 ROWS, gm_u32 COLS, gm_u32 SMEM_BYTES>
static __device__ __forceinline__ void gm_te_epilogue(float acc[ROWS / 16][COLS / 8][4],
                                                      const gm_te_tile &tile, bool one_segment,
                                                      gm_u32 *smem)
{
    const gm_u32 row = gm_late(tile.left.first + threadIdx.x / 64 * ROWS);
    const gm_u32 col = gm_late(tile.right.first + threadIdx.x / 32 % 2 * COLS);
    GM_UNROLL
    for (gm_u32 i = 0; i < ROWS / 16; i++)
        gm_te_total_add<COLS / 8>(tile.out, row + 16 * i, col, acc[i], one_segment, true);
    if constexpr (2 * ROWS == 16 * GM_TE_CHUNKS && COLS == ROWS) {
        static_assert(GM_TE_CHUNKS * GM_TE_CHUNKS * GM_TE_CHUNK_PITCH * 4 <= SMEM_BYTES);
        if (tile.out.hashes != nullptr)
            gm_te_chunks_hash(smem, acc, tile, row, col);
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < ROWS / 16; i++)
        gm_te_store<COLS / 8>(tile.out, gm_late(row) + 16 * i, gm_late(col), acc[i], true);
}

#endif
