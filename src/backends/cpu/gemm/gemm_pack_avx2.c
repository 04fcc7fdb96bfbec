/* Packing with AVX2: contiguous lines are copied, contiguous k is transposed in squares of 8;
   panels of the left operand are half as wide. */
#include <immintrin.h>
#include <stdint.h>
#include <string.h>

#include "backends/cpu/gemm/gemm_level.h"

enum {
    SIDE = 8,
    HALF = 4,
    WHOLE = 3 * SIDE, /* the widest panel */
};

/* In either half of the vectors r[i][k] becomes r[k][i]. */
static inline void transpose_halves(__m256 r[HALF])
{
    __m256 low01 = _mm256_unpacklo_ps(r[0], r[1]), high01 = _mm256_unpackhi_ps(r[0], r[1]);
    __m256 low23 = _mm256_unpacklo_ps(r[2], r[3]), high23 = _mm256_unpackhi_ps(r[2], r[3]);
    r[0] = _mm256_shuffle_ps(low01, low23, 0x44);
    r[1] = _mm256_shuffle_ps(low01, low23, 0xee);
    r[2] = _mm256_shuffle_ps(high01, high23, 0x44);
    r[3] = _mm256_shuffle_ps(high01, high23, 0xee);
}

/* Lines i and i + 4 are loaded side by side: moving halves of vectors afterwards is dear. */
static void pack_square(float *target, size_t width, const float *source, size_t line_stride,
                        size_t line_count)
{
    const float *lines[SIDE];
    for (size_t i = 0; i < SIDE; i++)
        lines[i] = source + (i < line_count ? i : line_count - 1) * line_stride;
    for (size_t k = 0; k < SIDE; k += HALF) {
        __m256 r[HALF];
        for (size_t i = 0; i < HALF; i++)
            r[i] = _mm256_insertf128_ps(_mm256_castps128_ps256(_mm_loadu_ps(lines[i] + k)),
                                        _mm_loadu_ps(lines[i + HALF] + k), 1);
        transpose_halves(r);
        for (size_t i = 0; i < HALF; i++)
            _mm256_storeu_ps(target + (k + i) * width, r[i]);
    }
}

/* Rows far apart, which nothing else foresees: those that the caller will want next, if there are
   any, come from memory meanwhile. `vectors` is a constant. */
static inline __attribute__((always_inline)) void pack_contiguous(float *target, size_t width,
                                                                  const float *source,
                                                                  size_t k_stride,
                                                                  const size_t vectors,
                                                                  size_t k_count)
{
    enum { AHEAD = 16 };
    const size_t last = vectors * SIDE * sizeof *source - 1;
    uintptr_t ahead = (uintptr_t)source + AHEAD * k_stride * sizeof *source;
    for (size_t k = 0; k < k_count; k++) {
        __builtin_prefetch((const void *)ahead);
        __builtin_prefetch((const void *)(ahead + last));
        for (size_t v = 0; v < vectors; v++)
            _mm256_storeu_ps(target + v * SIDE, _mm256_loadu_ps(source + v * SIDE));
        target += width;
        source += k_stride;
        ahead += k_stride * sizeof *source;
    }
}

/* At most 8 lines. */
static void pack_lines(float *target, size_t width, const float *source, size_t line_stride,
                       size_t k_stride, size_t line_count, size_t k_count)
{
    if (line_stride == 1 && line_count == SIDE) {
        pack_contiguous(target, width, source, k_stride, 1, k_count);
        return;
    }
    size_t k = 0;
    const __m256i exist = _mm256_cmpgt_epi32(_mm256_set1_epi32((int)line_count),
                                             _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7));
    for (; line_stride == 1 && k < k_count; k++)
        _mm256_storeu_ps(target + k * width, _mm256_maskload_ps(source + k * k_stride, exist));
    for (; k_stride == 1 && k + SIDE <= k_count; k += SIDE)
        pack_square(target + k * width, width, source + k, line_stride, line_count);
    for (; k < k_count; k++) {
        float line[SIDE] = {0};
        for (size_t i = 0; i < line_count; i++)
            line[i] = source[i * line_stride + k * k_stride];
        memcpy(target + k * width, line, sizeof line);
    }
}

/* Four lines of 8 terms: r[i][k] becomes target[4 * k + i]. */
static void pack_half_square(float *target, const float *source, size_t line_stride,
                             size_t line_count)
{
    __m256 r[HALF];
    for (size_t i = 0; i < HALF; i++) {
        size_t line = i < line_count ? i : line_count - 1;
        r[i] = _mm256_loadu_ps(source + line * line_stride);
    }
    transpose_halves(r); /* terms 0 and 4, 1 and 5 ... */
    for (size_t k = 0; k < HALF; k++) {
        _mm_storeu_ps(target + k * HALF, _mm256_castps256_ps128(r[k]));
        _mm_storeu_ps(target + (k + HALF) * HALF, _mm256_extractf128_ps(r[k], 1));
    }
}

/* A panel of the left operand. */
static void pack_half(float *target, const float *source, size_t line_stride, size_t k_stride,
                      size_t line_count, size_t k_count)
{
    size_t k = 0;
    if (line_stride == 1 && line_count == HALF)
        for (; k < k_count; k++)
            _mm_storeu_ps(target + k * HALF, _mm_loadu_ps(source + k * k_stride));
    for (; k_stride == 1 && k + SIDE <= k_count; k += SIDE)
        pack_half_square(target + k * HALF, source + k, line_stride, line_count);
    for (; k < k_count; k++) {
        float line[HALF] = {0};
        for (size_t i = 0; i < line_count; i++)
            line[i] = source[i * line_stride + k * k_stride];
        memcpy(target + k * HALF, line, sizeof line);
    }
}

void gm_gemm_pack_avx2(float *target, size_t width, const float *source, size_t line_stride,
                       size_t k_stride, size_t line_count, size_t k_count)
{
    if (width == HALF) {
        pack_half(target, source, line_stride, k_stride, line_count, k_count);
        return;
    }
    if (line_stride == 1 && line_count == WHOLE) {
        pack_contiguous(target, width, source, k_stride, WHOLE / SIDE, k_count);
        return;
    }
    for (size_t line = 0; line < line_count; line += SIDE) {
        size_t left = line_count - line < SIDE ? line_count - line : SIDE;
        pack_lines(target + line, width, source + line * line_stride, line_stride, k_stride, left,
                   k_count);
    }
}
