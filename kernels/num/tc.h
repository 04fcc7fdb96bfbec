/* Emulates in integer arithmetic how tensor cores sum products. Matmul, convolution and attention
   add this way under the tensor profiles.

   Operands are rounded to bf16. One step adds several products to the running sum at once. Each is
   aligned to the largest exponent among them and truncated to a fixed number of fractional bits.
   They are added exactly, and the total is truncated to an f32. tensor25 has steps of 16 terms and
   25 bits, and tensor24 of 8 terms and 24 bits. Steps run in order of rising k, and restart from +0
   in every segment of 1,024 terms. Segments are added as in num/dot.h. A term that is masked or
   past the end counts as 0 * 0.

   In version 2, as in the hardware, a zero has no exponent, and the last bit that a step keeps is
   never below 2^-158 (tensor25) or 2^-156 (tensor24). In version 1 a zero has the exponent -126.
   The parameter `tc` is one of the four numbers below. */
#ifndef GM_KERNELS_NUM_TC_H
#define GM_KERNELS_NUM_TC_H

#include "kernels/num/dot.h"
#include "kernels/num/exp.h"

#define GM_TC_25_1 1u /* the profile tensor25/1 */
#define GM_TC_24_1 2u
#define GM_TC_25   3u /* the profile tensor25/2 */
#define GM_TC_24   4u

/* One gm_tc_dot_accumulate adds this many products: one step of 16, or two steps of 8. */
#define GM_TC_TERMS 16u

/* In a masked operand, this NaN pattern marks a term that is to be skipped. No operation ever
   stores it as a result. */
#define GM_TC_ABSENT_BITS 0x7fc0ab5eu

/* Returns whether the profile's tensor cores add 16 terms in one step, and not 8. */
GM_FN gm_u32 gm_tc_is_wide(gm_u32 tc)
{
    return tc & 1u;
}

GM_FN gm_u32 gm_tc_zeros_have_exponents(gm_u32 tc)
{
    return (gm_u32)(tc < GM_TC_25);
}

/* Rounds x to bf16, to nearest with ties to even, and returns it as an f32. */
GM_FN float gm_tc_operand(float x)
{
    gm_u32 bits = gm_f32_bits(x);
    gm_u32 rounded = (bits + 0x7fffu + ((bits >> 16) & 1u)) & 0xffff0000u;
    return gm_bits_f32(gm_u32_select(gm_f32_is_nan(x), GM_F32_NAN_BITS, rounded));
}

/* Returns an f32's biased exponent, from 1 (also for zero and subnormals) to 255 (infinity or
   NaN). */
GM_FN gm_u32 gm_tc_exponent(gm_u32 bits)
{
    gm_u32 exponent = (bits >> 23) & 255u;
    return exponent + (gm_u32)(exponent == 0);
}

/* Returns an f32's significand, including the implicit leading bit of a normal number. */
GM_FN gm_u32 gm_tc_significand(gm_u32 bits)
{
    return (bits & 0x7fffffu) | (gm_u32)((bits & 0x7f800000u) != 0) << 23;
}

/* Returns a step's result when an operand or the sum is infinite or NaN. All finite terms are then
   ignored. */
GM_FN float gm_tc_nonfinite_sum(const float *a, const float *b, gm_u32 count, float sum)
{
    float total = gm_f32_is_finite(sum) ? 0.0f : sum;
    for (gm_u32 i = 0; i < count; i++) {
        if (!gm_f32_is_finite(a[i]) || !gm_f32_is_finite(b[i]))
            total += a[i] * b[i];
    }
    return total;
}

/* Returns total * 2^(top - 254 - fraction), truncated to an f32. */
GM_FN float gm_tc_truncate_to_f32(gm_i64 total, gm_u32 top, gm_u32 fraction)
{
    gm_u32 negative = (gm_u32)(total < 0);
    gm_u32 size = (gm_u32)(negative ? -total : total); /* The magnitude is below 2^32. */
    /* With this value of `top`, one unit is 2^-149, the smallest subnormal. */
    gm_u32 low = fraction + 105u;
    if (top < low) {
        size >>= low - top;
        top = low;
    }
    /* Clear enough low bits that the conversion to f32, which rounds to nearest, truncates. */
    size &= ~(size >> 24);
    float value = gm_f32_scale((float)size, top - 254u - fraction);
    return gm_bits_f32(gm_f32_bits(value) | negative << 31);
}

/* Adds `count` products to `sum` as one tensor-core step does, keeping `fraction` fractional
   bits. */
GM_FN float gm_tc_step_accumulate(const float *a, const float *b, const gm_u32 count,
                                  const gm_u32 fraction, gm_u32 tc, float sum)
{
    const gm_u32 zeros = gm_tc_zeros_have_exponents(tc);
    gm_u32 bits = gm_f32_bits(sum);
    gm_u32 exponent = gm_tc_exponent(bits);
    /* A product's exponent has a bias of 254, so the lower limit on `top` is -133 for 25 bits and
       -132 for 24. */
    gm_u32 top = zeros | (gm_u32)(bits << 1 != 0) ? exponent + 127u : 146u - fraction;
    gm_u32 special = (gm_u32)(exponent == 255u);
    for (gm_u32 i = 0; i < count; i++) {
        gm_u32 left = gm_f32_bits(a[i]), right = gm_f32_bits(b[i]);
        gm_u32 x = gm_tc_exponent(left), y = gm_tc_exponent(right);
        gm_u32 counts = zeros | ((gm_u32)(left << 1 != 0) & (gm_u32)(right << 1 != 0));
        special |= (gm_u32)(x == 255u) | (gm_u32)(y == 255u);
        top = counts && x + y > top ? x + y : top;
    }
    if (special)
        return gm_tc_nonfinite_sum(a, b, count, sum);
    gm_u32 products = 0; /* a signed sum whose magnitude stays below 2^31 */
    for (gm_u32 i = 0; i < count; i++) {
        gm_u32 x = gm_f32_bits(a[i]), y = gm_f32_bits(b[i]);
        gm_u32 shift = top - gm_tc_exponent(x) - gm_tc_exponent(y);
        gm_u32 size = (gm_tc_significand(x) >> 16) * (gm_tc_significand(y) >> 16);
        size = (size << (fraction - 14u)) >> (shift < 31u ? shift : 31u);
        products += (x ^ y) >> 31 ? 0u - size : size;
    }
    gm_u32 shift = top - exponent - 127u;
    gm_i64 before = (gm_tc_significand(bits) << (fraction - 23u)) >> (shift < 31u ? shift : 31u);
    return gm_tc_truncate_to_f32((gm_i64)(gm_i32)products + (bits >> 31 ? -before : before), top,
                                 fraction);
}

/* Adds the GM_TC_TERMS products a[i] * b[i] to `sum`. The operands are already rounded to bf16. */
GM_CALLED float gm_tc_dot_accumulate(const float *a, const float *b, gm_u32 tc, float sum)
{
    if (gm_tc_is_wide(tc))
        return gm_tc_step_accumulate(a, b, 16, 25, tc, sum);
    sum = gm_tc_step_accumulate(a, b, 8, 24, tc, sum);
    return gm_tc_step_accumulate(a + 8, b + 8, 8, 24, tc, sum);
}

/* Returns the dot product of two strided vectors, like gm_dot_f32 but as tensor cores add. */
GM_FN float gm_tc_dot(GM_GLOBAL const float *a, gm_u64 a_stride, GM_GLOBAL const float *b,
                      gm_u64 b_stride, gm_u64 k_count, gm_u32 tc)
{
    float total = 0.0f, chain = 0.0f;
    for (gm_u64 first = 0; first < k_count; first += GM_TC_TERMS) {
        float x[GM_TC_TERMS], y[GM_TC_TERMS];
        if (first % GM_DOT_SEGMENT == 0) {
            total += chain;
            chain = 0.0f;
        }
        for (gm_u32 i = 0; i < GM_TC_TERMS; i++) {
            gm_u32 there = (gm_u32)(first + i < k_count);
            x[i] = there ? gm_tc_operand(a[(first + i) * a_stride]) : 0.0f;
            y[i] = there ? gm_tc_operand(b[(first + i) * b_stride]) : 0.0f;
        }
        chain = gm_tc_dot_accumulate(x, y, tc, chain);
    }
    return total + chain;
}

/* Collects up to GM_TC_TERMS rows and their weights for a weighted sum of rows, as in attention.
   Bit i of `there` is set if term i is present. */
struct gm_tc_rows {
    gm_u64 block;
    gm_u32 there;
    float weights[GM_TC_TERMS];
    GM_GLOBAL const float *rows[GM_TC_TERMS];
};

GM_FN void gm_tc_rows_put(struct gm_tc_rows *open, gm_u64 index, float weight,
                          GM_GLOBAL const float *row)
{
    open->weights[index % GM_TC_TERMS] = gm_tc_operand(weight);
    open->rows[index % GM_TC_TERMS] = row;
    open->there |= 1u << index % GM_TC_TERMS;
}

/* Adds element `at` of each collected row, times the row's weight, to `sum`. */
GM_FN float gm_tc_rows_add(const struct gm_tc_rows *open, gm_u64 at, gm_u32 tc, float sum)
{
    float a[GM_TC_TERMS], b[GM_TC_TERMS];
    for (gm_u32 i = 0; i < GM_TC_TERMS; i++) {
        gm_u32 there = open->there >> i & 1u;
        a[i] = there ? open->weights[i] : 0.0f;
        b[i] = there ? gm_tc_operand(open->rows[i][at]) : 0.0f;
    }
    return gm_tc_dot_accumulate(a, b, tc, sum);
}

#endif
