/* This replaces the toolchain's fmaf, which rounds twice where the result is subnormal. Code that
   is compiled for no vector level calls it, and must get the bits of the instruction. */
#include <math.h>
#include <stdint.h>
#include <string.h>

/* The product is exact in a double. The sum is rounded to odd there, after which the rounding to
   float is that of the exact sum (Boldo and Melquiond, 2008). */
float fmaf(float a, float b, float c)
{
    const double product = (double)a * b;
    double sum = product + c;
    const double part = sum - product;
    const double lost = (product - (sum - part)) + (c - part); /* NaN if the sum is not finite */
    uint64_t bits;
    memcpy(&bits, &sum, sizeof bits);
    if (bits % 2 == 0 && (lost > 0 || lost < 0))
        bits = (lost > 0) == (sum > 0) ? bits + 1 : bits - 1;
    memcpy(&sum, &bits, sizeof sum);
    return (float)sum;
}
