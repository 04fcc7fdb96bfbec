/* These replace the toolchain's fmaf, which rounds twice where the result is subnormal, and its
   fma, which drops a small product beside a power of two. Code that is compiled for no vector level
   calls them, and must get the bits of the instruction. The method is Boldo and Melquiond's (2008):
   a sum that is rounded to odd can be rounded again without harm. */
#include <math.h>
#include <stdint.h>
#include <string.h>

/* Returns what a + b loses to rounding, or NaN if that sum is not finite. */
static double sum_error(double a, double b)
{
    const double sum = a + b, part = sum - a;
    return (a - (sum - part)) + (b - part);
}

static double sum_to_odd(double a, double b)
{
    const double error = sum_error(a, b);
    double sum = a + b;
    uint64_t bits;
    memcpy(&bits, &sum, sizeof bits);
    if (bits % 2 == 0 && (error > 0 || error < 0))
        bits = (error > 0) == (sum > 0) ? bits + 1 : bits - 1;
    memcpy(&sum, &bits, sizeof sum);
    return sum;
}

float fmaf(float a, float b, float c)
{
    return (float)sum_to_odd((double)a * b, c);
}

/* Returns the upper 26 bits of the significand. */
static double upper_half(double x)
{
    const double shifted = x * (0x1p27 + 1);
    return shifted - (shifted - x);
}

/* This is exact unless a step leaves the range of doubles, which factors in the range of floats
   cannot cause. We have no others. */
double fma(double a, double b, double c)
{
    const double a1 = upper_half(a), a2 = a - a1, b1 = upper_half(b), b2 = b - b1;
    const double product = a * b;
    const double error = a1 * b1 - product + a1 * b2 + a2 * b1 + a2 * b2;
    if (error == 0 || !isfinite(product + c))
        return product + c;
    return (product + c) + sum_to_odd(sum_error(product, c), error);
}
