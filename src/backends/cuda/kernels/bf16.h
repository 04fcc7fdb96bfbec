/* Values in bf16 as the kernels of fast/1 move them: pairs in a word, the first in its lower half.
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

GM_FN float gm_half_first(gm_u32 pair)
{
    return gm_bits_f32(pair << 16);
}

GM_FN float gm_half_second(gm_u32 pair)
{
    return gm_bits_f32(pair & 0xffff0000u);
}

/* gm_half4 or gm_half8 to as many floats, and back. */
template <class Halves> static __device__ __forceinline__ void gm_widen(const Halves &x, float *v)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < sizeof(Halves) / 4; i++) {
        v[2 * i] = gm_half_first(x.pair[i]);
        v[2 * i + 1] = gm_half_second(x.pair[i]);
    }
}

template <class Halves> static __device__ __forceinline__ Halves gm_narrow(const float *v)
{
    Halves y;
    GM_UNROLL
    for (gm_u32 i = 0; i < sizeof(Halves) / 4; i++)
        y.pair[i] = gm_bf16_pair(v[2 * i], v[2 * i + 1]);
    return y;
}

#endif
