/* The binary64 arithmetic for merging a LoRA adapter. A device without doubles, such as an Intel
   Arc, computes the same bits with integers.

   All values come from sums of products of at most three f32, so none is subnormal and none
   overflows. The second factor of a product must be a widened f32. */
#ifndef GM_KERNELS_NUM_BINARY64_H
#define GM_KERNELS_NUM_BINARY64_H

#include "kernels/num/bits.h"

#ifndef GM_NO_BINARY64

typedef double gm_f64;

GM_FN gm_f64 gm_f64_from_f32(float x)
{
    return (double)x;
}

GM_FN float gm_f64_to_f32(gm_f64 x)
{
    return (float)x;
}

GM_FN gm_f64 gm_f64_add(gm_f64 a, gm_f64 b)
{
    return a + b;
}

GM_FN gm_f64 gm_f64_mul(gm_f64 a, gm_f64 b)
{
    return a * b;
}

/* sum + a * b for two widened f32. Their product is exact, so fusing it changes no bit. */
GM_FN gm_f64 gm_f64_add_product(gm_f64 sum, gm_f64 a, gm_f64 b)
{
    return fma(a, b, sum);
}

#else

typedef gm_u64 gm_f64; /* the IEEE 754 bit pattern of a double */

#define GM_F64_SIGN     ((gm_u64)1 << 63)
#define GM_F64_ONE_BIT  ((gm_u64)1 << 52) /* the significand's leading bit */
#define GM_F64_INFINITY ((gm_u64)0x7ff << 52)
#define GM_F64_NAN      ((gm_u64)0xfff << 51)

GM_FN gm_u64 gm_f64_magnitude(gm_f64 x)
{
    return x & ~GM_F64_SIGN;
}

GM_FN gm_u32 gm_f64_exponent(gm_f64 x)
{
    return (gm_u32)(gm_f64_magnitude(x) >> 52);
}

GM_FN gm_u64 gm_f64_significand(gm_f64 x)
{
    return (x & (GM_F64_ONE_BIT - 1)) | GM_F64_ONE_BIT;
}

/* Returns m >> count, with the lowest bit set if any 1 was shifted out. m is below 2^63. */
GM_FN gm_u64 gm_f64_shift_sticky(gm_u64 m, gm_u32 count)
{
    count = count < 63 ? count : 63;
    return m >> count | (gm_u64)(m >> count << count != m);
}

/* Returns m >> count, rounded to nearest with ties to even. m is below 2^63, and count is from 1 to
   63. */
GM_FN gm_u64 gm_f64_shift_rounded(gm_u64 m, gm_u32 count)
{
    return (m + ((gm_u64)1 << (count - 1)) - 1 + (m >> count & 1)) >> count;
}

/* Returns the double nearest to m * 2^(exponent - 1023 - 62). m is from 1 to 2^63 - 1. */
GM_FN gm_f64 gm_f64_round(gm_u64 sign, gm_u32 exponent, gm_u64 m)
{
    const gm_u32 shift = GM_LEADING_ZEROS(m) - 1;
    /* The leading bit adds one to the exponent, or two if rounding has carried. */
    return sign | (((gm_u64)(exponent - shift - 1) << 52) + gm_f64_shift_rounded(m << shift, 10));
}

GM_FN gm_f64 gm_f64_from_f32(float x)
{
    const gm_u32 bits = gm_f32_bits(x), exponent = bits >> 23 & 255u, fraction = bits & 0x7fffffu;
    const gm_u64 sign = (gm_u64)(bits >> 31) << 63;
    if (exponent == 255u)
        return fraction != 0 ? GM_F64_NAN : sign | GM_F64_INFINITY;
    if (exponent == 0)
        return fraction == 0 ? sign : gm_f64_round(sign, 1023 + 62 - 149, fraction);
    return sign | (gm_u64)(exponent + 1023 - 127) << 52 | (gm_u64)fraction << 29;
}

GM_FN float gm_f64_to_f32(gm_f64 x)
{
    const gm_u32 sign = (gm_u32)(x >> 63) << 31;
    const gm_i32 exponent = (gm_i32)gm_f64_exponent(x) - (1023 - 127);
    gm_u32 bits = 0;
    if (gm_f64_magnitude(x) > GM_F64_INFINITY)
        bits = GM_F32_NAN_BITS;
    else if (exponent >= 255)
        bits = 0x7f800000u;
    else if (exponent >= 1)
        bits = ((gm_u32)(exponent - 1) << 23) +
               (gm_u32)gm_f64_shift_rounded(gm_f64_significand(x), 29);
    else if (exponent >= -24)
        bits = (gm_u32)gm_f64_shift_rounded(gm_f64_significand(x), (gm_u32)(30 - exponent));
    return gm_bits_f32(sign | bits);
}

GM_FN gm_f64 gm_f64_add(gm_f64 a, gm_f64 b)
{
    const gm_f64 large = gm_f64_magnitude(a) < gm_f64_magnitude(b) ? b : a, small = a ^ b ^ large;
    if (gm_f64_magnitude(large) >= GM_F64_INFINITY)
        return (a ^ b) == GM_F64_SIGN ? GM_F64_NAN : large;
    if (gm_f64_magnitude(small) == 0)
        return gm_f64_magnitude(large) == 0 ? a & b : large;
    const gm_u64 x = gm_f64_significand(large) << 9;
    const gm_u64 y = gm_f64_shift_sticky(gm_f64_significand(small) << 9,
                                         gm_f64_exponent(large) - gm_f64_exponent(small));
    const gm_u64 m = (a ^ b) >> 63 != 0 ? x - y : x + y;
    return m == 0 ? 0 : gm_f64_round(large & GM_F64_SIGN, gm_f64_exponent(large) + 1, m);
}

GM_FN gm_f64 gm_f64_mul(gm_f64 a, gm_f64 b)
{
    const gm_u64 sign = (a ^ b) & GM_F64_SIGN, x = gm_f64_magnitude(a), y = gm_f64_magnitude(b);
    if (x >= GM_F64_INFINITY || y >= GM_F64_INFINITY)
        return x == 0 || y == 0 ? GM_F64_NAN : sign | (x > y ? x : y);
    if (x == 0 || y == 0)
        return sign;
    /* The significands of 53 and 24 bits give a product of 77, whose last 14 bits matter only for
       breaking ties. */
    const gm_u64 wide = gm_f64_significand(a), narrow = gm_f64_significand(b) >> 29;
    const gm_u64 high = (wide >> 24) * narrow, low = (wide & 0xffffffu) * narrow;
    return gm_f64_round(sign, gm_f64_exponent(a) + gm_f64_exponent(b) - 1022,
                        (high << 10) + gm_f64_shift_sticky(low, 14));
}

GM_FN gm_f64 gm_f64_add_product(gm_f64 sum, gm_f64 a, gm_f64 b)
{
    return gm_f64_add(sum, gm_f64_mul(a, b));
}

#endif
#endif
