/* An operand as the matmuls of the tensor profiles take it (tensor.cu): rows of terms in bf16, two
   to a word, in whole blocks of 32, +0 behind the last. */
#ifndef GM_CUDA_TENSOR_OPERAND_H
#define GM_CUDA_TENSOR_OPERAND_H

#include "backends/cuda/kernels/bf16.h"

enum { GM_TE_WORDS = 16 /* of a block */ };

/* Words of a row of k_count terms. */
static __device__ __forceinline__ gm_u32 gm_te_words(gm_u32 k_count)
{
    return (k_count + 31) / 32 * GM_TE_WORDS;
}

/* What a group of 256 items lays down at a time: 32 rows by 64 terms, turned. */
typedef float gm_te_block[64][33];

static __device__ __forceinline__ void gm_te_lay(gm_u32 *y, const gm_te_block &turned, gm_u32 row,
                                                 gm_u32 row_count, gm_u32 word, gm_u32 words)
{
    GM_UNROLL
    for (gm_u32 at = threadIdx.x; at < 1024; at += 256) {
        gm_u32 d = at / 32, w = at % 32;
        if (row + d < row_count && word + w < words)
            y[(gm_u64)(row + d) * words + word + w] =
                gm_bf16_pair(turned[2 * w][d], turned[2 * w + 1][d]);
    }
}

#endif
