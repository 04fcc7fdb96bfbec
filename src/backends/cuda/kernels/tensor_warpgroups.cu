/* The matmuls of tensor.cu on Hopper, whose tensor cores reach their speed only when they read
   local memory by themselves (wgmma.h). The kernel exists in code for sm_90a alone.

   Two warpgroups make a tile of 128 by 192, each 64 rows of it: the widest whose chains and totals
   both fit in registers, so that y is written once however long the sum is. Of five stages of 64
   terms one is computed with, the one before it may still be, and three are on their way. */
#include "backends/cuda/kernels/tensor_product_tile.h"
#include "backends/cuda/kernels/tensor_warpgroups.h"
#include "backends/cuda/kernels/wgmma.h"

#ifdef GM_WGMMA

enum {
    GM_TW_AHEAD = GM_TW_STAGES - 2,
    GM_TW_STEP_WORDS = 8,
    GM_TW_EIGHTS = GM_TW_COLS / 8,
};

/* How tensor cores are told of rows of 128 bytes whose pieces of 16 change places by the row's
   number modulo 8 (PTX ISA, "Matrix Descriptor Format"); all in units of 16 bytes. */
static __device__ __forceinline__ gm_u64 gm_tw_matrix(const gm_u32 *rows)
{
    const gm_u64 start = (gm_local_address(rows) & 0x3ffff) / 16;
    const gm_u64 next_piece = 1, next_eight_rows = 64, swizzle_128 = 1;
    return start | next_piece << 16 | next_eight_rows << 32 | swizzle_128 << 62;
}

/* A row may end in the middle of a stage: steps that are all +0 leave a chain as it is. */
template <gm_u32 ROWS>
static __device__ __forceinline__ void gm_tw_fetch(gm_u32 *stage, const gm_te_operand &x,
                                                   gm_u32 word)
{
    const gm_u32 row = threadIdx.x / 8, piece = threadIdx.x % 8;
    const bool there = word + 4 * piece < x.words;
    stage += row * GM_TW_WORDS + (piece ^ row % 8) * 4;
    GM_UNROLL
    for (gm_u32 down = 0; down < ROWS; down += 32)
        gm_copy_16(stage + down * GM_TW_WORDS,
                   gm_te_row(x, row + down) + (there ? word + 4 * piece : 0), there);
}

/* Starts chain += a . b^T over a stage. */
static __device__ __forceinline__ void gm_tw_compute(float chain[GM_TW_EIGHTS][4],
                                                     const gm_u32 *stage, gm_u32 warpgroup)
{
    const gm_u64 a = gm_tw_matrix(stage + warpgroup * 64 * GM_TW_WORDS);
    const gm_u64 b = gm_tw_matrix(stage + GM_TW_ROWS * GM_TW_WORDS);
    gm_wgmma_open(chain);
    GM_UNROLL
    for (gm_u32 word = 0; word < GM_TW_WORDS; word += GM_TW_STEP_WORDS)
        gm_wgmma(chain, a + word / 4, b + word / 4);
    gm_wgmma_close();
}

GM_GROUP_KERNEL(256)
void gm_k_tensor_matmul_warpgroups(GM_TE_PRODUCT)
{
    const gm_te_tile tile = gm_te_tile_of(GM_TW_ROWS, GM_TW_COLS, GM_TE_GIVEN);
    const gm_u32 warpgroup = gm_warpgroup();
    gm_u32 *stages = gm_local_given();
    stages += (0u - gm_local_address(stages)) % GM_TW_ALIGN_BYTES / 4;
    auto stage_of = [&](gm_u32 word) {
        return stages + word / GM_TW_WORDS % GM_TW_STAGES * GM_TW_STAGE_WORDS;
    };
    auto fetch = [&](gm_u32 word) {
        if (word < tile.end) {
            gm_tw_fetch<GM_TW_ROWS>(stage_of(word), tile.left, word);
            gm_tw_fetch<GM_TW_COLS>(stage_of(word) + GM_TW_ROWS * GM_TW_WORDS, tile.right, word);
        }
        gm_copies_close();
    };
    for (gm_u32 i = 0; i < GM_TW_AHEAD; i++)
        fetch(tile.begin + i * GM_TW_WORDS);
    float total[GM_TW_EIGHTS][4] = {};
    for (gm_u32 word = tile.begin; word < tile.end;) {
        float chain[GM_TW_EIGHTS][4] = {};
        do {
            gm_copies_await_but<GM_TW_AHEAD - 1>();
            gm_copies_show();
            __syncthreads();
            gm_tw_compute(chain, stage_of(word), warpgroup);
            fetch(word + GM_TW_AHEAD * GM_TW_WORDS); /* where the round before the last one read */
            gm_wgmma_await_but<1>(chain);
            word += GM_TW_WORDS;
        } while (word < tile.end && word % GM_TE_SEGMENT != 0);
        gm_wgmma_await_but<0>(chain);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4 * GM_TW_EIGHTS; i++)
            total[i / 4][i % 4] += chain[i / 4][i % 4];
    }
    gm_te_put<GM_TW_EIGHTS>(tile.out, tile.left.first + threadIdx.x / 32 * 16, tile.right.first,
                            total, true, true);
}

#endif
