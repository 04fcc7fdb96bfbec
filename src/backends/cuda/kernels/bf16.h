/* Values in bf16 as kernels move them: pairs in a word, the first in its lower half.
 */
#ifndef GM_CUDA_BF16_H
#define GM_CUDA_BF16_H

#include "backends/cuda/kernels/mma.h"

struct gm_half {
    unsigned short bits;
};

struct __align__(8) gm_half4
{
    gm_u32 pair[2];
};

struct __align__(16) gm_half8
{
    gm_u32 pair[4];
};

/* Rounds as many floats to a gm_half4 or gm_half8. */
template <class Halves> static __device__ __forceinline__ Halves gm_narrow(const float *v)
{
    Halves y;
    GM_UNROLL
    for (gm_u32 i = 0; i < sizeof(Halves) / 4; i++)
        y.pair[i] = gm_bf16_pair(v[2 * i], v[2 * i + 1]);
    return y;
}

#endif
