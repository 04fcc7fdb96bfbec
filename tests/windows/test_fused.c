/* Checks that the C library's fused multiply-add gives the same bits as the FMA instruction, even
   on a CPU without it. */
#include <math.h>
#include <stdint.h>
#include <string.h>

#include "foundations/base/cpu.h"
#include "foundations/base/os/windows/fused.h"
#include "gm_test.h"

enum { ROUNDS = 2000000 };

static float (*volatile library_fmaf)(float, float, float) = fmaf;
static double (*volatile library_fma)(double, double, double) = fma;

__attribute__((target("fma"))) static float machine_fmaf(float a, float b, float c)
{
    return __builtin_fmaf(a, b, c);
}

__attribute__((target("fma"))) static double machine_fma(double a, double b, double c)
{
    return __builtin_fma(a, b, c);
}

static uint64_t random_next(uint64_t *state)
{
    *state = *state * 6364136223846793005u + 1442695040888963407u;
    return *state >> 32;
}

/* Returns a random number with few set bits. That makes rounding ties common, which random
   significands hardly ever hit. */
static double number_draw(uint64_t *state, int digits, int exponent)
{
    double significand = 1;
    for (uint64_t terms = random_next(state) % 4; terms > 0; terms--)
        significand +=
            ldexp(random_next(state) % 2 ? 1 : -1, -(int)(random_next(state) % (uint64_t)digits));
    return ldexp(random_next(state) % 2 ? significand : -significand, exponent);
}

static bool doubles_match(double a, double b)
{
    return memcmp(&a, &b, sizeof a) == 0 || (isnan(a) && isnan(b));
}

Test(fused, a_subnormal_result_is_rounded_once)
{
    /* The product is just below half the smallest subnormal, so adding in double and rounding twice
       would go wrong. */
    const float c = 0x1p-127f + 0x1p-149f;
    cr_assert(library_fmaf(0x1.000002p-75f, 0x1.fffffcp-76f, c) == c);
    cr_assert(gm_fmaf_emulate(0x1.000002p-75f, 0x1.fffffcp-76f, c) == c);
}

Test(fused, floats_of_every_size_give_the_bits_of_the_instruction)
{
    if (!gm_cpu_level_available(GM_CPU_AVX2))
        cr_skip_test("this CPU has no fused multiply-add");
    uint64_t state = 1;
    for (int i = 0; i < ROUNDS; i++) {
        const int size = (int)(random_next(&state) % 290) - 160;
        const float a = (float)number_draw(&state, 24, size / 2);
        const float b = (float)number_draw(&state, 24, size - size / 2);
        const float c =
            (float)number_draw(&state, 24, size + (int)(random_next(&state) % 100) - 50);
        cr_assert(doubles_match(library_fmaf(a, b, c), machine_fmaf(a, b, c)), "%a * %a + %a", a, b,
                  c);
        cr_assert(doubles_match(gm_fmaf_emulate(a, b, c), machine_fmaf(a, b, c)), "%a * %a + %a", a,
                  b, c);
    }
}

/* The LoRA merge kernel sums products of floats in doubles, so test doubles in that range. */
Test(fused, doubles_in_the_range_of_such_products_do_too)
{
    if (!gm_cpu_level_available(GM_CPU_AVX2))
        cr_skip_test("this CPU has no fused multiply-add");
    uint64_t state = 1;
    for (int i = 0; i < ROUNDS; i++) {
        const int size = (int)(random_next(&state) % 560) - 300;
        const double a = number_draw(&state, 53, size / 2);
        const double b = number_draw(&state, 53, size - size / 2);
        const double c = number_draw(&state, 53, size + (int)(random_next(&state) % 240) - 120);
        cr_assert(doubles_match(library_fma(a, b, c), machine_fma(a, b, c)), "%a * %a + %a", a, b,
                  c);
        cr_assert(doubles_match(gm_fma_emulate(a, b, c), machine_fma(a, b, c)), "%a * %a + %a", a,
                  b, c);
    }
}
