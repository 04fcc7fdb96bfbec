/* A model of NVIDIA's tensor cores with bf16 operands and an f32 sum. It follows the rule on which
   three published models agree: MMA-Sim (arXiv 2511.10909), Hawkeye (arXiv 2603.20421), and Khattak
   and Mikaitis. It computes in doubles and shares no code with kernels/num/tc.h, so that a mistake
   there shows. */
#ifndef GM_TESTS_CUDA_TENSOR_CORE_MODEL_H
#define GM_TESTS_CUDA_TENSOR_CORE_MODEL_H

#include <math.h>
#include <stdint.h>
#include <string.h>

struct fake_tensor_core {
    int terms;         /* how many products are added in one fused step */
    int fraction_bits; /* the bits that each term keeps below the largest exponent */
    double floor;      /* the least power of two that terms are aligned to */
};

static inline struct fake_tensor_core fake_tensor_core_of(int capability)
{
    const struct fake_tensor_core ampere = {8, 24, 0x1p-132}, hopper = {16, 25, 0x1p-133};
    return capability >= 90 ? hopper : ampere;
}

/* Returns the power of two that a finite number's exponent field stands for, or 0 for a zero. */
static inline double fake_binade(float x)
{
    uint32_t bits;
    memcpy(&bits, &x, sizeof bits);
    const uint32_t field = bits & 0x7f800000u, least = (uint32_t)(bits << 1 != 0) << 23;
    bits = field > least ? field : least;
    memcpy(&x, &bits, sizeof x);
    return x;
}

enum { FAKE_TERMS = 16, FAKE_COLUMNS = 8 };

/* The right operand of an instruction, unpacked once for all rows of the left one. */
struct fake_columns {
    double values[FAKE_TERMS][FAKE_COLUMNS], binades[FAKE_TERMS][FAKE_COLUMNS];
};

static inline void fake_columns_set(struct fake_columns *b, int term, int column, float x)
{
    b->values[term][column] = x;
    b->binades[term][column] = fake_binade(x);
}

/* Rounds the finite `x` to a float towards zero. Subtracting one from a float's bits gives its
   neighbour towards zero. */
static inline float fake_towards_zero(double x)
{
    float rounded = (float)x;
    uint32_t bits;
    memcpy(&bits, &rounded, sizeof bits);
    bits -= (fabs((double)rounded) > fabs(x)) & (fabs(x) < 0x1p128);
    memcpy(&rounded, &bits, sizeof rounded);
    return rounded;
}

/* Adds the core.terms products from `first` on to each sum. No product of two bf16 overflows a
   double, so `plain` is finite exactly when all operands are. The loops over columns have no branch
   and become vector code, which the tests' time depends on. */
static inline void fake_fused_sums(struct fake_tensor_core core, const float *a,
                                   const struct fake_columns *b, int first, float *sums)
{
    double plain[FAKE_COLUMNS], top[FAKE_COLUMNS], per_unit[FAKE_COLUMNS], units[FAKE_COLUMNS];
    for (int j = 0; j < FAKE_COLUMNS; j++) {
        plain[j] = sums[j];
        top[j] = fake_binade(sums[j]) > core.floor ? fake_binade(sums[j]) : core.floor;
    }
    for (int k = first; k < first + core.terms; k++) {
        for (int j = 0; j < FAKE_COLUMNS; j++) {
            const double binade = fake_binade(a[k]) * b->binades[k][j];
            plain[j] += a[k] * b->values[k][j];
            top[j] = binade > top[j] ? binade : top[j];
        }
    }
    for (int j = 0; j < FAKE_COLUMNS; j++) {
        per_unit[j] = (double)(1 << core.fraction_bits) / top[j];
        units[j] = trunc(sums[j] * per_unit[j]);
    }
    for (int k = first; k < first + core.terms; k++) {
        for (int j = 0; j < FAKE_COLUMNS; j++)
            units[j] += trunc(a[k] * b->values[k][j] * per_unit[j]);
    }
    for (int j = 0; j < FAKE_COLUMNS; j++) {
        const float finite = fake_towards_zero(units[j] / per_unit[j]) + 0.0f;
        sums[j] = fabs(plain[j]) < INFINITY ? finite : (float)plain[j];
    }
}

/* Computes one row of the result of an mma instruction with k = 16. */
static inline void fake_tensor_core_row(struct fake_tensor_core core, const float *a,
                                        const struct fake_columns *b, float *sums)
{
    for (int first = 0; first < FAKE_TERMS; first += core.terms)
        fake_fused_sums(core, a, b, first, sums);
}

/* Computes one element of the result of an mma instruction with k = 16. */
static inline float fake_tensor_core_dot(struct fake_tensor_core core, const float *a,
                                         const float *b, float sum)
{
    struct fake_columns columns = {{{0}}, {{0}}};
    float sums[FAKE_COLUMNS] = {sum};
    for (int k = 0; k < FAKE_TERMS; k++)
        fake_columns_set(&columns, k, 0, b[k]);
    fake_tensor_core_row(core, a, &columns, sums);
    return sums[0];
}

#endif
