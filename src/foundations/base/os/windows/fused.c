/* Emulates fused multiply-add by Boldo and Melquiond's method (2008): a sum that is first rounded
   to odd can be rounded again without a double rounding error. */
#include "foundations/base/os/windows/fused.h"

#include <math.h>
#include <stdint.h>
#include <string.h>

#include "foundations/base/cpu.h"

/* Returns what a + b loses to rounding, or NaN if that sum is not finite. */
static double sum_error(double a, double b)
{
    const double sum = a + b, part = sum - a;
    return (a - (sum - part)) + (b - part);
}

static double sum_rounded_to_odd(double a, double b)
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

float gm_fmaf_emulate(float a, float b, float c)
{
    return (float)sum_rounded_to_odd((double)a * b, c);
}

/* Returns the upper 26 bits of the significand. */
static double significand_upper_half(double x)
{
    const double shifted = x * (0x1p27 + 1);
    return shifted - (shifted - x);
}

double gm_fma_emulate(double a, double b, double c)
{
    const double a1 = significand_upper_half(a), a2 = a - a1, b1 = significand_upper_half(b),
                 b2 = b - b1;
    const double product = a * b;
    const double error = a1 * b1 - product + a1 * b2 + a2 * b1 + a2 * b2;
    if (error == 0 || !isfinite(product + c))
        return product + c;
    return (product + c) + sum_rounded_to_odd(sum_error(product, c), error);
}

/* The self-test's reference code calls fmaf billions of times, so the CPU's support for FMA is
   checked only once. */
static bool has_instruction;

__attribute__((constructor)) static void fma_support_detect(void)
{
    has_instruction = gm_cpu_level_available(GM_CPU_AVX2);
}

float fmaf(float a, float b, float c)
{
    if (!has_instruction)
        return gm_fmaf_emulate(a, b, c);
    __asm__ volatile("vfmadd231ss %2, %1, %0" : "+x"(c) : "x"(a), "x"(b));
    return c;
}

double fma(double a, double b, double c)
{
    if (!has_instruction)
        return gm_fma_emulate(a, b, c);
    __asm__ volatile("vfmadd231sd %2, %1, %0" : "+x"(c) : "x"(a), "x"(b));
    return c;
}
