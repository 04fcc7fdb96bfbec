/* The dot product instruction that int8_kernels.c is built around, for the instruction set being
   compiled for. In each lane, `gm_codes_dot(sums, a, b)` adds up the products of the GM_DOT_CODES
   quantized values (codes) in one word of a and one of b.

   A vector has GM_LANE_COUNT words. The sums kept in registers are GM_DOT_ROWS by GM_DOT_VECTORS
   vectors. GM_DOT_OFFSET is added to a's values if the instruction takes them as unsigned. */
#ifndef GM_CPU_INT8_DOT_H
#define GM_CPU_INT8_DOT_H

#include "backends/cpu/lanes.h"

#if defined(__AVX512VNNI__) || defined(__AVXVNNI__)
enum { GM_DOT_CODES = 4, GM_DOT_OFFSET = 128 };
#elif defined(__ARM_FEATURE_DOTPROD)
enum { GM_DOT_CODES = 4, GM_DOT_OFFSET = 0 };
#elif defined(__SSE2__)
enum { GM_DOT_CODES = 2, GM_DOT_OFFSET = 0 };
#else
/* Without an integer dot product, the quantized values and their sums are held as f32. */
enum { GM_DOT_CODES = 1, GM_DOT_OFFSET = 0 };
#endif

#if defined(__AVX512F__)
enum { GM_DOT_ROWS = 8, GM_DOT_VECTORS = 2 };
#elif defined(__AVX2__)
enum { GM_DOT_ROWS = 6, GM_DOT_VECTORS = 2 };
#elif defined(__aarch64__)
enum { GM_DOT_ROWS = 4, GM_DOT_VECTORS = 4 };
#else
enum { GM_DOT_ROWS = 4, GM_DOT_VECTORS = 2 };
#endif

typedef uint32_t gm_codes_sums __attribute__((vector_size(4 * GM_LANE_COUNT)));

static inline __attribute__((always_inline)) gm_codes_sums gm_codes_dot(gm_codes_sums sums,
                                                                        gm_lane_words a,
                                                                        gm_lane_words b)
{
#if defined(__AVX512VNNI__)
    return (gm_codes_sums)_mm512_dpbusd_epi32((__m512i)sums, (__m512i)a, (__m512i)b);
#elif defined(__AVXVNNI__)
    return (gm_codes_sums)_mm256_dpbusd_avx_epi32((__m256i)sums, (__m256i)a, (__m256i)b);
#elif defined(__AVX512F__)
    return sums + (gm_codes_sums)_mm512_madd_epi16((__m512i)a, (__m512i)b);
#elif defined(__AVX2__)
    return sums + (gm_codes_sums)_mm256_madd_epi16((__m256i)a, (__m256i)b);
#elif defined(__SSE2__)
    return sums + (gm_codes_sums)_mm_madd_epi16((__m128i)a, (__m128i)b);
#elif defined(__ARM_FEATURE_DOTPROD)
    return (gm_codes_sums)vdotq_s32((int32x4_t)sums, (int8x16_t)a, (int8x16_t)b);
#elif defined(__aarch64__)
    return (gm_codes_sums)vfmaq_f32((float32x4_t)sums, (float32x4_t)a, (float32x4_t)b);
#else
    return (gm_codes_sums)((gm_lane_floats)sums + (gm_lane_floats)a * (gm_lane_floats)b);
#endif
}

#endif
