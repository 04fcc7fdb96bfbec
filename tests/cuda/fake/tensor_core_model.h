/* NVIDIA's tensor cores with bf16 operands and an f32 sum, by the rule on which three published
   models agree: MMA-Sim (arXiv 2511.10909), Hawkeye (arXiv 2603.20421), and Khattak and Mikaitis.
   It is in doubles and shares nothing with kernels/num/tc.h, so that a mistake there shows.
   Both C and C++ read it. */
#ifndef GM_TESTS_CUDA_TENSOR_CORE_MODEL_H
#define GM_TESTS_CUDA_TENSOR_CORE_MODEL_H

#include <math.h>
#include <stdint.h>
#include <string.h>

struct fake_tensor_core {
    int terms;         /* that are added at once */
    int fraction_bits; /* that each keeps below the largest exponent */
    double floor;      /* the least power of two that terms are aligned to */
};

static inline struct fake_tensor_core fake_tensor_core_of(int capability)
{
    const struct fake_tensor_core ampere = {8, 24, 0x1p-132}, hopper = {16, 25, 0x1p-133};
    return capability >= 90 ? hopper : ampere;
}

/* The power of two that the exponent field of a finite number stands for; 0 of a zero. */
static inline double fake_binade(float x)
{
    uint32_t bits;
    memcpy(&bits, &x, sizeof bits);
    const uint32_t field = bits & 0x7f800000u, least = (uint32_t)(bits << 1 != 0) << 23;
    bits = field > least ? field : least;
    memcpy(&x, &bits, sizeof x);
    return x;
}

static inline float fake_towards_zero(double x)
{
    if (fabs(x) >= 0x1p128)
        return x < 0 ? -INFINITY : INFINITY;
    const float nearest = (float)x;
    return fabs((double)nearest) > fabs(x) ? nextafterf(nearest, 0.0f) : nearest;
}

/* No product of two bf16 overflows a double, so `plain` is finite exactly when all operands are.
   Loops over eight terms without a branch become vector code, which the tests' time depends on. */
static inline float fake_fused_sum(struct fake_tensor_core core, const float *a, const float *b,
                                   float sum)
{
    double products[16], totals[8] = {0}, tops[8] = {0};
    for (int first = 0; first < core.terms; first += 8) {
        for (int i = 0; i < 8; i++) {
            const double binade = fake_binade(a[first + i]) * fake_binade(b[first + i]);
            products[first + i] = (double)a[first + i] * b[first + i];
            totals[i] += products[first + i];
            tops[i] = binade > tops[i] ? binade : tops[i];
        }
    }
    double plain = sum, top = fake_binade(sum) > core.floor ? fake_binade(sum) : core.floor;
    for (int i = 0; i < 8; i++) {
        plain += totals[i];
        top = tops[i] > top ? tops[i] : top;
    }
    if (!isfinite(plain))
        return (float)plain;
    const double per_unit = (double)(1 << core.fraction_bits) / top;
    int64_t units = (int64_t)(sum * per_unit);
    for (int first = 0; first < core.terms; first += 8) {
        for (int i = 0; i < 8; i++)
            units += (int32_t)(products[first + i] * per_unit); /* below 2^27 */
    }
    return fake_towards_zero((double)units / per_unit) + 0.0f;
}

/* One element of an instruction with k = 16. */
static inline float fake_tensor_core_dot(struct fake_tensor_core core, const float *a,
                                         const float *b, float sum)
{
    for (int first = 0; first < 16; first += core.terms)
        sum = fake_fused_sum(core, a + first, b + first, sum);
    return sum;
}

#endif
