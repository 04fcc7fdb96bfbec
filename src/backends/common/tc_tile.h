/* Emulates the summation of tensor cores (kernels/num/tc.h) with CPU vectors, for a tile of 16
   columns at once. It gives the same bits as the scalar code, some hundred times as fast. The code
   is inline, so it is compiled for the instruction set of the file that includes it.

   The product of two bf16 operands is exact in an f32. After scaling by 2^(fraction - top), its
   integer part is what a tensor core step keeps of it. This holds while the largest exponent,
   `top`, is in a moderate range. Lanes where it is not, or with infinities or NaN, fall back to the
   scalar code, and are called odd lanes. */
#ifndef GM_BACKENDS_COMMON_TC_TILE_H
#define GM_BACKENDS_COMMON_TC_TILE_H

#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include "kernels/num/tc.h"

#if defined(__AVX2__)
#include <immintrin.h>
#elif defined(__SSE2__)
#include <emmintrin.h>
#elif defined(__ARM_NEON)
#include <arm_neon.h>
#endif

enum {
    GM_TC_COLUMNS = 16,
    GM_TC_ROWS = 16, /* the most rows that a tile may have */
};

struct gm_tc_tile {
    const float *a; /* element (i, k) at a[i * a_row_stride + k * a_k_stride] */
    size_t a_row_stride, a_k_stride;
    const float *b; /* element (k, j) at b[k * b_k_stride + j] */
    size_t b_k_stride;
    size_t panels; /* the number of adjacent panels of 16 columns */
    /* The k_count terms start at a tensor core step, and stay within one segment of the dot
       rule. */
    size_t rows, k_count;
    uint32_t tc;
    /* If set, elements of that operand may be GM_TC_ABSENT_BITS, which marks a term to skip. */
    bool a_masked, b_masked;
};

/* A vector holds GM_TC_LANES floats, or GM_TC_SHORTS 16-bit integers. */
#if defined(__AVX512F__)
enum { GM_TC_LANES = 16, GM_TC_SHORTS = 16 };
#elif defined(__AVX2__)
enum { GM_TC_LANES = 8, GM_TC_SHORTS = 16 };
#else
enum { GM_TC_LANES = 4, GM_TC_SHORTS = 8 };
#endif
enum {
    GM_TC_VECTORS = GM_TC_COLUMNS / GM_TC_LANES,
    GM_TC_SHORT_VECTORS = GM_TC_COLUMNS / GM_TC_SHORTS,
};

typedef float gm_tc_f32 __attribute__((vector_size(4 * GM_TC_LANES)));
typedef uint32_t gm_tc_u32 __attribute__((vector_size(4 * GM_TC_LANES)));
typedef int32_t gm_tc_i32 __attribute__((vector_size(4 * GM_TC_LANES)));
typedef int16_t gm_tc_few __attribute__((vector_size(2 * GM_TC_LANES)));
typedef int16_t gm_tc_i16 __attribute__((vector_size(2 * GM_TC_SHORTS)));
typedef uint32_t gm_tc_pairs __attribute__((vector_size(2 * GM_TC_SHORTS)));

#define GM_TC_INLINE static inline __attribute__((always_inline))
#ifdef __clang__
#define GM_TC_UNROLL _Pragma("clang loop unroll(full)")
#else
#define GM_TC_UNROLL _Pragma("GCC unroll 16")
#endif

GM_TC_INLINE gm_tc_i16 gm_tc_max_i16(gm_tc_i16 a, gm_tc_i16 b)
{
#if defined(__AVX2__)
    return (gm_tc_i16)_mm256_max_epi16((__m256i)a, (__m256i)b);
#elif defined(__SSE2__)
    return (gm_tc_i16)_mm_max_epi16((__m128i)a, (__m128i)b);
#elif defined(__ARM_NEON)
    return (gm_tc_i16)vmaxq_s16((int16x8_t)a, (int16x8_t)b);
#else
    gm_tc_i16 more = a > b;
    return (a & more) | (b & ~more);
#endif
}

GM_TC_INLINE gm_tc_i32 gm_tc_select(gm_tc_i32 mask, gm_tc_i32 yes, gm_tc_i32 no)
{
    return (yes & mask) | (no & ~mask);
}

GM_TC_INLINE int gm_tc_any(gm_tc_i32 mask)
{
    uint64_t words[sizeof mask / 8], any = 0;
    memcpy(words, &mask, sizeof mask);
    for (size_t i = 0; i < sizeof mask / 8; i++)
        any |= words[i];
    return any != 0;
}

/* Broadcasts *x to all lanes. */
GM_TC_INLINE gm_tc_f32 gm_tc_broadcast(const float *x)
{
#if defined(__AVX512F__)
    return (gm_tc_f32)_mm512_set1_ps(*x);
#elif defined(__AVX2__)
    return (gm_tc_f32)_mm256_broadcast_ss(x);
#else
    return (gm_tc_f32){0} + *x;
#endif
}

/* Sixteen operands, as values and exponents. An infinity or NaN has the value +0. The exponents of
   infinities and NaN, of absent terms, and of zeros that have no exponent are so extreme that they
   can be recognized even in a sum of two exponents. */
struct gm_tc_line {
    alignas(64) float value[GM_TC_COLUMNS];
    alignas(32) int16_t exponent[GM_TC_COLUMNS];
};

/* Sixteen operands from a row of A, encoded as in gm_tc_line. Each exponent is stored in both
   halves of a 32-bit word, so that it can be broadcast to a vector of 16-bit lanes. */
struct gm_tc_row {
    alignas(64) float value[GM_TC_TERMS];
    uint32_t exponent[GM_TC_TERMS];
};

/* These exponents mark infinity or NaN, zero, and an absent term. They are chosen so that an
   infinity is ignored if its other factor is absent, but not if that factor is zero. */
enum { GM_TC_SPECIAL = 8192, GM_TC_ZERO = -1024, GM_TC_ABSENT = -16384 };

GM_TC_INLINE gm_tc_i32 gm_tc_operands_decode(const float *from, uint32_t tc, bool masked,
                                             float *value)
{
    gm_tc_u32 bits;
    memcpy(&bits, from, sizeof bits);
    gm_tc_u32 half = (bits >> 16 & 1) + 0x7fff;
    gm_tc_i32 size = (gm_tc_i32)(((bits & 0x7fffffff) + half) >> 16);
    gm_tc_i32 exponent = size >> 7;
    gm_tc_i32 special = exponent > 254; /* rounding can carry a NaN's exponent to 256 */
    exponent -= exponent == 0;
    exponent += special & GM_TC_SPECIAL;
    exponent += (size == 0) & (gm_tc_zeros_have_exponents(tc) ? 0 : GM_TC_ZERO);
    if (masked) {
        gm_tc_i32 absent = bits == GM_TC_ABSENT_BITS;
        exponent = gm_tc_select(absent, (gm_tc_i32){0} + GM_TC_ABSENT, exponent);
    }
    bits = (bits + half) & 0xffff0000 & (gm_tc_u32)~special;
    memcpy(value, &bits, sizeof bits);
    return exponent;
}

GM_TC_INLINE void gm_tc_line_read(const float *from, uint32_t tc, bool masked,
                                  struct gm_tc_line *line)
{
    for (int v = 0; v < GM_TC_COLUMNS; v += GM_TC_LANES) {
        gm_tc_few few = __builtin_convertvector(
            gm_tc_operands_decode(from + v, tc, masked, line->value + v), gm_tc_few);
        memcpy(line->exponent + v, &few, sizeof few);
    }
}

GM_TC_INLINE void gm_tc_row_read(const float *from, uint32_t tc, bool masked, struct gm_tc_row *row)
{
    for (int v = 0; v < GM_TC_COLUMNS; v += GM_TC_LANES) {
        gm_tc_u32 exponent = (gm_tc_u32)gm_tc_operands_decode(from + v, tc, masked, row->value + v);
        exponent = exponent << 16 | (exponent & 0xffff);
        memcpy(row->exponent + v, &exponent, sizeof exponent);
    }
}

/* Adds terms [k, k + count) of one output element to `sum`, with the scalar code. */
static __attribute__((noinline, unused)) float gm_tc_scalar_step(const struct gm_tc_tile *t,
                                                                 size_t row, size_t column,
                                                                 size_t k, size_t count, float sum)
{
    float a[GM_TC_TERMS] = {0}, b[GM_TC_TERMS] = {0};
    for (size_t i = 0; i < count && k + i < t->k_count; i++) {
        float x = t->a[row * t->a_row_stride + (k + i) * t->a_k_stride];
        float y = t->b[(k + i) * t->b_k_stride + column];
        if ((t->a_masked && gm_f32_bits(x) == GM_TC_ABSENT_BITS) ||
            (t->b_masked && gm_f32_bits(y) == GM_TC_ABSENT_BITS))
            continue;
        a[i] = gm_tc_operand(x);
        b[i] = gm_tc_operand(y);
    }
    return count == 16 ? gm_tc_step_accumulate(a, b, 16, 25, t->tc, sum)
                       : gm_tc_step_accumulate(a, b, 8, 24, t->tc, sum);
}

/* Returns a mask of the lanes that have a nonzero product or running sum. It is used where a lane's
   largest exponent is very low, which is usually because everything is zero. */
GM_TC_INLINE gm_tc_i32 gm_tc_nonzero_mask(const struct gm_tc_row *a, const struct gm_tc_line *b,
                                          int first, int count, int v, gm_tc_i32 sum)
{
    gm_tc_i32 found = (sum & 0x7fffffff) != 0;
    for (int i = first; i < first + count; i++) {
        gm_tc_f32 right;
        memcpy(&right, b[i].value + v * GM_TC_LANES, sizeof right);
        if (a->value[i] != 0.0f)
            found |= right != 0.0f;
    }
    return found;
}

/* Finds, for each of 16 columns, the largest exponent among its products [first, first + count)
   with one row. */
GM_TC_INLINE void gm_tc_max_exponents(const struct gm_tc_row *a, const struct gm_tc_line *b,
                                      int first, const int count, int16_t tops[GM_TC_COLUMNS])
{
    gm_tc_i16 top[GM_TC_SHORT_VECTORS];
    for (int v = 0; v < GM_TC_SHORT_VECTORS; v++)
        top[v] = (gm_tc_i16){0} + INT16_MIN;
    for (int i = first; i < first + count; i++) {
        gm_tc_pairs left = (gm_tc_pairs){0} + a->exponent[i];
        for (int v = 0; v < GM_TC_SHORT_VECTORS; v++) {
            gm_tc_i16 right;
            memcpy(&right, b[i].exponent + v * GM_TC_SHORTS, sizeof right);
            top[v] = gm_tc_max_i16(top[v], right + (gm_tc_i16)left);
        }
    }
    memcpy(tops, top, sizeof top);
}

/* The state of one vector's lanes during a tensor core step, before their new sums are known. */
struct gm_tc_lanes {
    gm_tc_i32 before, top;
    /* The sum of the scaled products, modulo 2^32. It is meaningless in lanes that fall back to the
       scalar code. */
    gm_tc_u32 products;
    gm_tc_f32 scale;
};

/* The exponent of a product is biased by 254. The vector code handles exponents within 100 of the
   bias, and other lanes fall back to the scalar code. */
enum { GM_TC_LOW = 154, GM_TC_HIGH = 354 };

GM_TC_INLINE void gm_tc_lane_sums_init(struct gm_tc_lanes *l, const int16_t *tops,
                                       const float *chain, const int fraction)
{
    gm_tc_few few;
    memcpy(&few, tops, sizeof few);
    memcpy(&l->before, chain, sizeof l->before);
    gm_tc_i32 top = __builtin_convertvector(few, gm_tc_i32);
    /* For a zero sum, this exponent is one less than the scalar code's. */
    gm_tc_i32 exponent = (l->before >> 23 & 255) + 127;
    l->top = gm_tc_select(top > exponent, top, exponent);
    l->scale = (gm_tc_f32)((gm_tc_u32)(127 + 254 + fraction - l->top) << 23);
    l->products = (gm_tc_u32){0};
}

/* Stores the step's new sums in `chain`. Returns a mask of the lanes that need the scalar code. */
GM_TC_INLINE gm_tc_i32 gm_tc_lane_sums_store(const struct gm_tc_lanes *l, float *chain,
                                             const int fraction)
{
    gm_tc_f32 before = (gm_tc_f32)l->before * l->scale;
    gm_tc_u32 total = l->products + (gm_tc_u32) __builtin_convertvector(before, gm_tc_i32);
    gm_tc_u32 sign = (gm_tc_u32)((gm_tc_i32)total >> 31);
    gm_tc_u32 size = (total ^ sign) - sign;
    size &= ~(size >> 24); /* truncates to an f32's precision, as gm_tc_truncate_to_f32 does */
    gm_tc_f32 unit = (gm_tc_f32)((gm_tc_u32)(127 - 254 - fraction + l->top) << 23);
    gm_tc_f32 value = __builtin_convertvector((gm_tc_i32)size, gm_tc_f32) * unit;
    gm_tc_u32 after = (gm_tc_u32)value | (sign & 0x80000000);
    memcpy(chain, &after, sizeof after);
    /* A lane falls back if its exponent is out of range, or if its products are so large that
       adding the running sum could overflow an i32. */
    return ((gm_tc_u32)(l->top - GM_TC_LOW) > GM_TC_HIGH - GM_TC_LOW) |
           (l->products + 0x7bffffffu > 2u * 0x7bffffffu);
}

/* Recomputes the lanes flagged in `odd`, which the vector code cannot handle, one at a time. */
static __attribute__((noinline, unused)) void gm_tc_row_fallback(
    const struct gm_tc_tile *t, size_t row, size_t k, const struct gm_tc_row *a,
    const struct gm_tc_line *b, int first, int count, const struct gm_tc_lanes *lanes,
    const gm_tc_i32 *odd, float chain[GM_TC_COLUMNS])
{
    for (int v = 0; v < GM_TC_VECTORS; v++) {
        const struct gm_tc_lanes *l = &lanes[v];
        gm_tc_i32 low = l->top < GM_TC_LOW;
        gm_tc_i32 these = odd[v] & (~low | gm_tc_nonzero_mask(a, b, first, count, v, l->before));
        gm_tc_i32 zero = odd[v] & ~these;
        for (int lane = 0; lane < GM_TC_LANES; lane++) {
            if (zero[lane])
                chain[v * GM_TC_LANES + lane] = 0.0f;
            if (these[lane])
                chain[v * GM_TC_LANES + lane] = gm_tc_scalar_step(
                    t, row, (size_t)v * GM_TC_LANES + (size_t)lane, k + (size_t)first,
                    (size_t)count, gm_bits_f32((uint32_t)l->before[lane]));
        }
    }
}

/* Runs one tensor core step for a row. It adds terms [first, first + count) of the block that
   begins at term k of the tile. */
GM_TC_INLINE void gm_tc_row_step(const struct gm_tc_tile *t, size_t row, size_t k,
                                 const struct gm_tc_row *a, const struct gm_tc_line *b, int first,
                                 const int count, const int fraction, float chain[GM_TC_COLUMNS])
{
    int16_t tops[GM_TC_COLUMNS];
    struct gm_tc_lanes lanes[GM_TC_VECTORS];
    gm_tc_i32 odd[GM_TC_VECTORS], any = {0};
    gm_tc_max_exponents(a, b, first, count, tops);
    GM_TC_UNROLL
    for (int v = 0; v < GM_TC_VECTORS; v++)
        gm_tc_lane_sums_init(&lanes[v], tops + v * GM_TC_LANES, chain + v * GM_TC_LANES, fraction);
    GM_TC_UNROLL
    for (int i = first; i < first + count; i++) {
        gm_tc_f32 left = gm_tc_broadcast(&a->value[i]);
        GM_TC_UNROLL
        for (int v = 0; v < GM_TC_VECTORS; v++) {
            gm_tc_f32 right;
            memcpy(&right, b[i].value + v * GM_TC_LANES, sizeof right);
            lanes[v].products +=
                (gm_tc_u32) __builtin_convertvector(right * left * lanes[v].scale, gm_tc_i32);
        }
    }
    GM_TC_UNROLL
    for (int v = 0; v < GM_TC_VECTORS; v++) {
        odd[v] = gm_tc_lane_sums_store(&lanes[v], chain + v * GM_TC_LANES, fraction);
        any |= odd[v];
    }
    if (gm_tc_any(any))
        gm_tc_row_fallback(t, row, k, a, b, first, count, lanes, odd, chain);
}

/* Decodes terms [k, k + 16) of each row of A. Terms past the end are marked as absent. */
GM_TC_INLINE void gm_tc_rows_read(const struct gm_tc_tile *t, size_t k, struct gm_tc_row *rows)
{
    const size_t count = t->k_count - k < GM_TC_TERMS ? t->k_count - k : GM_TC_TERMS;
    for (size_t row = 0; row < t->rows; row++) {
        const float *from = t->a + row * t->a_row_stride + k * t->a_k_stride;
        float terms[GM_TC_TERMS];
        if (t->a_k_stride != 1 || count < GM_TC_TERMS) {
            for (size_t i = 0; i < GM_TC_TERMS; i++)
                terms[i] = i < count ? from[i * t->a_k_stride] : 0.0f;
            from = terms;
        }
        gm_tc_row_read(from, t->tc, t->a_masked, &rows[row]);
        for (size_t i = count; i < GM_TC_TERMS; i++)
            rows[row].exponent[i] = (uint32_t)GM_TC_ABSENT << 16 | (GM_TC_ABSENT & 0xffff);
    }
}

/* Decodes terms [k, k + 16) of 16 columns of B. Terms past the end are zeroed. */
GM_TC_INLINE void gm_tc_columns_read(const struct gm_tc_tile *t, size_t k, struct gm_tc_line *lines)
{
    const size_t count = t->k_count - k < GM_TC_TERMS ? t->k_count - k : GM_TC_TERMS;
    for (size_t i = 0; i < count; i++)
        gm_tc_line_read(t->b + (k + i) * t->b_k_stride, t->tc, t->b_masked, &lines[i]);
    memset(lines + count, 0, (GM_TC_TERMS - count) * sizeof *lines);
}

/* Adds 16 terms to the accumulators of all rows of one 16-column panel. */
GM_TC_INLINE void gm_tc_panel_run(const struct gm_tc_tile *t, size_t k, const struct gm_tc_row *a,
                                  const struct gm_tc_line *b, float (*chain)[GM_TC_COLUMNS])
{
    for (size_t row = 0; row < t->rows; row++) {
        if (gm_tc_is_wide(t->tc)) {
            gm_tc_row_step(t, row, k, &a[row], b, 0, 16, 25, chain[row]);
        } else {
            gm_tc_row_step(t, row, k, &a[row], b, 0, 8, 24, chain[row]);
            gm_tc_row_step(t, row, k, &a[row], b, 8, 8, 24, chain[row]);
        }
    }
}

/* Adds all of the tile's terms to the accumulators in `chain`, which holds all rows of the first
   panel, then all rows of the second, and so on. */
static __attribute__((noinline, unused)) void gm_tc_tile_run(const struct gm_tc_tile *t,
                                                             float (*chain)[GM_TC_COLUMNS])
{
    struct gm_tc_row a[GM_TC_ROWS];
    struct gm_tc_line b[GM_TC_TERMS];
    for (size_t k = 0; k < t->k_count; k += GM_TC_TERMS) {
        gm_tc_rows_read(t, k, a);
        for (size_t p = 0; p < t->panels; p++) {
            struct gm_tc_tile panel = *t;
            panel.b += p * GM_TC_COLUMNS;
            gm_tc_columns_read(&panel, k, b);
            gm_tc_panel_run(&panel, k, a, b, chain + p * t->rows);
        }
    }
}

#endif
