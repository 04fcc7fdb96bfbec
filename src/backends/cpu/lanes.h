/* The vectors of the instruction set being compiled for, for loops whose values must stay in
   registers. */
#ifndef GM_CPU_LANES_H
#define GM_CPU_LANES_H

#include <stdint.h>

#include "kernels/num/bits.h"

#if defined(__x86_64__)
#include <immintrin.h>
#elif defined(__aarch64__)
#include <arm_neon.h>
#endif

#if defined(__AVX512F__)
enum { GM_LANE_COUNT = 16 };
#elif defined(__AVX2__)
enum { GM_LANE_COUNT = 8 };
#else
enum { GM_LANE_COUNT = 4 };
#endif

typedef int32_t gm_lane_words __attribute__((vector_size(4 * GM_LANE_COUNT)));
typedef float gm_lane_floats __attribute__((vector_size(4 * GM_LANE_COUNT)));

/* Returns a * b + c, with one rounding. */
static inline __attribute__((always_inline)) gm_lane_floats gm_lanes_fma(gm_lane_floats a,
                                                                         gm_lane_floats b,
                                                                         gm_lane_floats c)
{
#if defined(__AVX512F__) && defined(__FMA__)
    return _mm512_fmadd_ps(a, b, c);
#elif defined(__AVX2__) && defined(__FMA__)
    return _mm256_fmadd_ps(a, b, c);
#elif defined(__aarch64__)
    return vfmaq_f32(c, a, b);
#else
    for (int i = 0; i < GM_LANE_COUNT; i++)
        c[i] = GM_FMA(a[i], b[i], c[i]);
    return c;
#endif
}

#endif
