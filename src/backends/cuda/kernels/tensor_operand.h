/* This header defines the packed bf16 operand, which the tensor-core matmul (prefix gm_te_) and
   attention read.

   A cp.async of 16 bytes needs an aligned source, and a main loop is simplest without a remainder.
   So an operand is a row-major matrix whose rows are padded to whole blocks of 32 elements. A
   32-bit word holds two elements, the earlier one in its low half.

   Every kernel that writes an operand must round to nearest even, as the tensor profiles specify,
   and must fill the padding with +0, because matmuls multiply the padding too. */
#ifndef GM_CUDA_TENSOR_OPERAND_H
#define GM_CUDA_TENSOR_OPERAND_H

#include "backends/cuda/kernels/table.h"

/* A block of 32 elements has this many words. */
enum { GM_TE_WORDS = 16 };

/* Returns the number of words in a padded row of k_count elements. */
static __device__ __forceinline__ gm_u32 gm_te_row_words(gm_u32 k_count)
{
    return (k_count + 31) / 32 * GM_TE_WORDS;
}

/* A packing kernel stages 32 rows by 64 terms (values of k) in shared memory, indexed as
   [term][row]. The 33rd column spreads a row's terms over the banks. */
typedef float gm_te_block[64][33];

/* Rounds a staged tile to bf16, and stores it at (`row`, `word`) of the operand y
   (row_count, words). All 256 threads of the block must call this, after a barrier. */
static __device__ __forceinline__ void gm_te_tile_pack(gm_u32 *y, const gm_te_block &staging,
                                                       gm_u32 row, gm_u32 row_count, gm_u32 word,
                                                       gm_u32 words)
{
    GM_UNROLL
    for (gm_u32 at = threadIdx.x; at < 1024; at += 256) {
        gm_u32 d = at / 32, w = at % 32;
        if (row + d < row_count && word + w < words)
            y[(gm_u64)(row + d) * words + word + w] =
                gm_bf16_pair(staging[2 * w][d], staging[2 * w + 1][d]);
    }
}

#endif
