/* The steps of level_matvec.c that transpose and decode weights. Each has a portable version, and
   an AVX2 version with instructions that compilers do not choose by themselves. */
#ifndef GM_CPU_LEVEL_MATVEC_DECODE_H
#define GM_CPU_LEVEL_MATVEC_DECODE_H

#include <string.h>

#include "backends/common/cpu_level.h"
#include "kernels/num/quant.h"

enum {
    GM_TILE_ROWS = 32,  /* enough independent accumulators to hide the latency of a multiply-add */
    GM_TILE_WORDS = 32, /* the 32-bit words that a tile takes from each row */
};

/* Rounds a dequantized weight to bf16, as gm_tc_operand does, and returns it in the upper 16 bits.
   NaN needs no special case, provided that the weight's scale was made canonical. */
static GM_INLINE uint32_t gm_bf16_rounded(float product)
{
    const uint32_t bits = gm_f32_bits(product);
    return bits + 0x7fffU + ((bits >> 16) & 1U);
}

static GM_INLINE float gm_nf4_scale(const uint8_t *block)
{
    float scale;
    memcpy(&scale, block, sizeof scale);
    return gm_f32_canonical(scale);
}

#ifdef __AVX2__
#include <immintrin.h>

enum { GM_TURN_ROWS = 8 };
typedef uint32_t gm_words __attribute__((vector_size(32)));
typedef __m256 gm_lanes;

static GM_INLINE gm_lanes gm_lanes_fma(float a, gm_lanes b, gm_lanes c)
{
    return _mm256_fmadd_ps(_mm256_set1_ps(a), b, c);
}

/* Stores four vectors, which hold four words of rows i and i + 4, as four rows of a tile. */
static GM_INLINE void gm_words_turn(__m256i *r, uint32_t *to)
{
    const __m256i a = _mm256_unpacklo_epi32(r[0], r[1]), b = _mm256_unpacklo_epi32(r[2], r[3]);
    const __m256i c = _mm256_unpackhi_epi32(r[0], r[1]), d = _mm256_unpackhi_epi32(r[2], r[3]);
    r[0] = _mm256_unpacklo_epi64(a, b);
    r[1] = _mm256_unpackhi_epi64(a, b);
    r[2] = _mm256_unpacklo_epi64(c, d);
    r[3] = _mm256_unpackhi_epi64(c, d);
    for (size_t i = 0; i < 4; i++)
        _mm256_storeu_si256((void *)(to + i * GM_TILE_ROWS), r[i]);
}

/* Transposes four words from each of GM_TURN_ROWS matrix rows into four rows of a tile. */
static GM_INLINE void gm_words_transpose(const uint8_t *from, size_t row_bytes, uint32_t *to)
{
    __m256i r[4];
    for (size_t i = 0; i < 4; i++)
        r[i] = _mm256_loadu2_m128i((const void *)(from + (i + 4) * row_bytes),
                                   (const void *)(from + i * row_bytes));
    gm_words_turn(r, to);
}

/* Converts GM_TILE_WORDS weights from f16 to f32. Every CPU with AVX2 also has F16C. */
static GM_INLINE void gm_f16_widen(const uint8_t *from, float *to)
{
    for (size_t i = 0; i < GM_TILE_WORDS; i += 8)
        _mm256_storeu_ps(to + i, _mm256_cvtph_ps(_mm_loadu_si128((const void *)(from + 2 * i))));
}

/* Multiplies eight values by `scale`, and rounds each to bf16 in the upper half of its word. */
static GM_INLINE __m256i gm_bf16_products(__m256 values, float scale)
{
    const __m256i bits = _mm256_castps_si256(_mm256_mul_ps(values, _mm256_set1_ps(scale)));
    const __m256i odd = _mm256_and_si256(_mm256_srli_epi32(bits, 16), _mm256_set1_epi32(1));
    return _mm256_add_epi32(_mm256_add_epi32(bits, _mm256_set1_epi32(0x7fff)), odd);
}

/* Dequantizes one NF4 block to bf16. The block's 16 possible values are split into a table of low
   bytes and a table of high bytes, which byte shuffles then look up. */
static GM_INLINE void gm_nf4_halves(const uint8_t *block, uint16_t *to)
{
    const float scale = gm_nf4_scale(block), *table = (const float *)(const void *)gm_nf4_table;
    const __m256i first = gm_bf16_products(_mm256_loadu2_m128(table + 8, table), scale);
    const __m256i second = gm_bf16_products(_mm256_loadu2_m128(table + 12, table + 4), scale);
    const __m256i pick = _mm256_set1_epi64x(0x0f0b07030e0a0602);
    const __m256i bytes =
        _mm256_unpacklo_epi32(_mm256_shuffle_epi8(first, pick), _mm256_shuffle_epi8(second, pick));
    const __m256i lows = _mm256_permute4x64_epi64(bytes, 0x88);
    const __m256i highs = _mm256_permute4x64_epi64(bytes, 0xdd);
    /* AVX2 unpacks within each 128-bit half, so the 4-bit indices are first distributed alternately
       to the two halves. */
    const __m256i pairs = _mm256_permutevar8x32_epi32(_mm256_loadu_si256((const void *)(block + 4)),
                                                      _mm256_setr_epi32(0, 2, 4, 6, 1, 3, 5, 7));
    const __m256i even = _mm256_and_si256(_mm256_srli_epi16(pairs, 4), _mm256_set1_epi8(15));
    const __m256i odd = _mm256_and_si256(pairs, _mm256_set1_epi8(15));
    const __m256i codes[2] = {_mm256_unpacklo_epi8(even, odd), _mm256_unpackhi_epi8(even, odd)};
    for (size_t i = 0; i < 2; i++) {
        const __m256i low = _mm256_shuffle_epi8(lows, codes[i]);
        const __m256i high = _mm256_shuffle_epi8(highs, codes[i]);
        _mm256_storeu_si256((void *)(to + 32 * i), _mm256_unpacklo_epi8(low, high));
        _mm256_storeu_si256((void *)(to + 32 * i + 16), _mm256_unpackhi_epi8(low, high));
    }
}

/* Makes the byte tables of gm_nf4_halves for two blocks, each in one half of the vectors. */
static GM_INLINE void gm_nf4_tables(const uint8_t *first, const uint8_t *second, __m256i *lows,
                                    __m256i *highs)
{
    const __m256 scales = _mm256_blend_ps(_mm256_broadcast_ss((const void *)first),
                                          _mm256_broadcast_ss((const void *)second), 0xf0);
    const __m256i pick = _mm256_set1_epi64x(0x0f0b07030e0a0602);
    __m256i bytes[4];
    for (size_t i = 0; i < 4; i++) {
        const __m256 values = _mm256_broadcast_ps((const void *)(gm_nf4_table + 4 * i)) * scales;
        const gm_words bits = (gm_words)values;
        bytes[i] = _mm256_shuffle_epi8((__m256i)(bits + 0x7fff + (bits >> 16 & 1)), pick);
    }
    const __m256i a = _mm256_unpacklo_epi32(bytes[0], bytes[1]);
    const __m256i b = _mm256_unpacklo_epi32(bytes[2], bytes[3]);
    *lows = _mm256_unpacklo_epi64(a, b);
    *highs = _mm256_unpackhi_epi64(a, b);
}

/* Dequantizes one NF4 block in each of GM_TURN_ROWS matrix rows, and transposes the pairs of bf16
   into a tile without storing them in between. The scales must be finite. */
static GM_INLINE void gm_nf4_transpose(const uint8_t *from, size_t row_bytes, uint32_t *to)
{
    const __m256i nibble = _mm256_set1_epi8(15);
    __m256i lows[4], highs[4];
    for (size_t i = 0; i < 4; i++)
        gm_nf4_tables(from + i * row_bytes, from + (i + 4) * row_bytes, &lows[i], &highs[i]);
#pragma GCC unroll 2
    for (size_t half = 0; half < 2; half++) {
        __m256i codes[4][2];
#pragma GCC unroll 4
        for (size_t i = 0; i < 4; i++) {
            const uint8_t *at = from + i * row_bytes + sizeof(float) + 16 * half;
            const __m256i both =
                _mm256_loadu2_m128i((const void *)(at + 4 * row_bytes), (const void *)at);
            const __m256i even = _mm256_srli_epi16(both, 4) & nibble, odd = both & nibble;
            codes[i][0] = _mm256_unpacklo_epi8(even, odd);
            codes[i][1] = _mm256_unpackhi_epi8(even, odd);
        }
#pragma GCC unroll 2
        for (size_t part = 0; part < 2; part++, to += 8 * GM_TILE_ROWS) {
            __m256i early[4], late[4];
#pragma GCC unroll 4
            for (size_t i = 0; i < 4; i++) {
                const __m256i low = _mm256_shuffle_epi8(lows[i], codes[i][part]);
                const __m256i high = _mm256_shuffle_epi8(highs[i], codes[i][part]);
                early[i] = _mm256_unpacklo_epi8(low, high);
                late[i] = _mm256_unpackhi_epi8(low, high);
            }
            gm_words_turn(early, to);
            gm_words_turn(late, to + 4 * GM_TILE_ROWS);
        }
    }
}

static GM_INLINE void gm_q8_halves(const uint8_t *block, uint16_t *to)
{
    uint16_t half;
    memcpy(&half, block, sizeof half);
    const float scale = gm_f32_canonical(_cvtsh_ss(half));
    for (size_t i = 0; i < GM_Q8_BLOCK; i += 16) {
        const __m256i pairs = _mm256_cvtepi16_epi32(_mm_loadu_si128((const void *)(block + 2 + i)));
        const __m256i even = _mm256_srai_epi32(_mm256_slli_epi32(pairs, 24), 24);
        const __m256i low = gm_bf16_products(_mm256_cvtepi32_ps(even), scale);
        const __m256i high =
            gm_bf16_products(_mm256_cvtepi32_ps(_mm256_srai_epi32(pairs, 8)), scale);
        _mm256_storeu_si256((void *)(to + i),
                            _mm256_blend_epi16(_mm256_srli_epi32(low, 16), high, 0xaa));
    }
}

/* Returns the weights of one byte in each of eight words of Q8 codes, in fewer steps than
   gm_bf16_products. `scales` is 2^-8 of the blocks' scales, so `large` is 2^16 times the exact
   weight. It has at most 19 bits, so adding the weight to it rounds the weight to 8 bits, with ties
   to even. A zero may lose its sign, which no sum shows, and an infinite scale gives NaN. */
static GM_INLINE gm_lanes gm_q8_lanes(const uint32_t *words, size_t byte, gm_lanes scales)
{
    /* The shuffle moves that byte to the top of its word, and clears the rest. */
    const gm_words pick =
        ((gm_words){0, 4, 8, 12, 0, 4, 8, 12} << 24 | 0x808080) + ((uint32_t)byte << 24);
    const __m256i codes =
        _mm256_shuffle_epi8(_mm256_load_si256((const void *)words), (__m256i)pick);
    const gm_lanes large = _mm256_cvtepi32_ps(codes) * scales;
    return gm_lanes_fma(0x1p-16F, large, large) - large;
}

#else
#ifdef __aarch64__
#include <arm_neon.h>
#endif

enum { GM_TURN_ROWS = 4 };
typedef uint32_t gm_words __attribute__((vector_size(16)));
typedef float gm_lanes __attribute__((vector_size(16)));

static GM_INLINE gm_lanes gm_lanes_fma(float a, gm_lanes b, gm_lanes c)
{
#ifdef __aarch64__
    return vfmaq_n_f32(c, b, a);
#else
    return (gm_lanes){GM_FMA(a, b[0], c[0]), GM_FMA(a, b[1], c[1]), GM_FMA(a, b[2], c[2]),
                      GM_FMA(a, b[3], c[3])};
#endif
}

static GM_INLINE void gm_words_transpose(const uint8_t *from, size_t row_bytes, uint32_t *to)
{
    gm_words r[4];
    for (size_t i = 0; i < 4; i++)
        memcpy(&r[i], from + i * row_bytes, sizeof *r);
    const gm_words a = {r[0][0], r[1][0], r[0][1], r[1][1]},
                   b = {r[2][0], r[3][0], r[2][1], r[3][1]};
    const gm_words c = {r[0][2], r[1][2], r[0][3], r[1][3]},
                   d = {r[2][2], r[3][2], r[2][3], r[3][3]};
    r[0] = (gm_words){a[0], a[1], b[0], b[1]};
    r[1] = (gm_words){a[2], a[3], b[2], b[3]};
    r[2] = (gm_words){c[0], c[1], d[0], d[1]};
    r[3] = (gm_words){c[2], c[3], d[2], d[3]};
    for (size_t i = 0; i < 4; i++)
        memcpy(to + i * GM_TILE_ROWS, &r[i], sizeof *r);
}

static GM_INLINE void gm_f16_widen(const uint8_t *from, float *to)
{
    uint16_t halves[GM_TILE_WORDS];
    memcpy(halves, from, sizeof halves);
    for (size_t i = 0; i < GM_TILE_WORDS; i++)
        to[i] = gm_f32_from_half(halves[i], 1);
}

static GM_INLINE void gm_nf4_halves(const uint8_t *block, uint16_t *to)
{
    const float scale = gm_nf4_scale(block);
    uint16_t values[16];
    for (size_t i = 0; i < 16; i++)
        values[i] = (uint16_t)(gm_bf16_rounded(gm_bits_f32(gm_nf4_table[i]) * scale) >> 16);
    for (size_t i = 0; i < GM_NF4_BLOCK / 2; i++) {
        to[2 * i] = values[block[4 + i] >> 4];
        to[2 * i + 1] = values[block[4 + i] & 15];
    }
}

static GM_INLINE void gm_q8_halves(const uint8_t *block, uint16_t *to)
{
    uint16_t half;
    memcpy(&half, block, sizeof half);
    const float scale = gm_f32_from_half(half, 1);
    GM_INDEPENDENT
    for (size_t i = 0; i < GM_Q8_BLOCK; i++)
        to[i] = (uint16_t)(gm_f32_bits(gm_q8_weight(block[2 + i], scale)) >> 16);
}

#endif

#endif
