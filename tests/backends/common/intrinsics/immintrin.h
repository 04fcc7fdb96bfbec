/* The intrinsics of src/backends/cpu/int8_dot.h in plain C, after the pseudocode of VPDPBUSD and
   VPMADDWD in Intel's Software Developer's Manual, for machines that lack the instructions. */
#ifndef GM_TESTS_IMMINTRIN_H
#define GM_TESTS_IMMINTRIN_H

#include <stdint.h>

/* NOLINTBEGIN(bugprone-reserved-identifier): it stands in for the compiler's header */
typedef uint32_t __m256i __attribute__((vector_size(32)));
typedef uint32_t __m512i __attribute__((vector_size(64)));

/* Adds to `sum` the dot product of a's four unsigned bytes with b's four signed bytes. */
static inline uint32_t lane_dpbusd(uint32_t sum, uint32_t a, uint32_t b)
{
    for (int shift = 0; shift < 32; shift += 8)
        sum += (uint32_t)((uint8_t)(a >> shift) * (int8_t)(b >> shift));
    return sum;
}

static inline __m256i _mm256_dpbusd_avx_epi32(__m256i sums, __m256i a, __m256i b)
{
    for (int i = 0; i < 8; i++)
        sums[i] = lane_dpbusd(sums[i], a[i], b[i]);
    return sums;
}

static inline __m512i _mm512_dpbusd_epi32(__m512i sums, __m512i a, __m512i b)
{
    for (int i = 0; i < 16; i++)
        sums[i] = lane_dpbusd(sums[i], a[i], b[i]);
    return sums;
}

static inline __m512i _mm512_madd_epi16(__m512i a, __m512i b)
{
    for (int i = 0; i < 16; i++)
        a[i] = (uint32_t)((int16_t)a[i] * (int16_t)b[i]) +
               (uint32_t)((int16_t)(a[i] >> 16) * (int16_t)(b[i] >> 16));
    return a;
}
/* NOLINTEND(bugprone-reserved-identifier) */

#endif
