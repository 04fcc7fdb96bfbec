/* The fake driver's model of tensor cores and kernels/num/tc.h are independent implementations, and
   must agree. */
#include "gm_test.h"

#include "backends/common/selftest/tc_vectors.h"
#include "fake/tensor_core_model.h"
#include "kernels/num/philox.h"

/* Returns x's bits without the sign of a zero or the payload of a NaN, since neither affects any
   result. */
static uint32_t canonical_bits(float x)
{
    return gm_f32_bits(gm_f32_canonical(x + 0.0f));
}

static float model_dot_sum(uint32_t tc, const float *a, const float *b, float sum)
{
    return fake_tensor_core_dot(fake_tensor_core_of(tc == GM_TC_25 ? 90 : 89), a, b, sum);
}

Test(tensor_model, gives_the_published_answers)
{
    for (int i = 0; i < GM_TC_VECTOR_COUNT; i++) {
        const struct gm_tc_vector *v = &gm_tc_vectors[i];
        float rows[2][GM_TC_VECTOR_TERMS];
        gm_tc_vector_rows(v, rows);
        const float got = model_dot_sum(v->tc, rows[0] + GM_TC_TERMS, rows[1] + GM_TC_TERMS,
                                        gm_bits_f32(v->before));
        cr_assert_eq(canonical_bits(got), canonical_bits(gm_bits_f32(v->after)), "vector %d", i);
    }
}

/* Returns a random float near the biased exponent `centre`. One in four is zero, and in some trials
   one in sixteen has arbitrary bits. */
static float random_float(uint64_t trial, uint64_t index, uint32_t centre)
{
    const struct gm_philox random = gm_philox(7, trial, index);
    const uint32_t kind = random.word[1] % 16, exponent = centre + random.word[2] % 8;
    if (kind == 0 && trial % 3 == 0)
        return gm_bits_f32(random.word[0]);
    if (kind >= 12)
        return gm_bits_f32(random.word[0] & 0x80000000);
    return gm_bits_f32((random.word[0] & 0x807fffff) | exponent << 23);
}

Test(tensor_model, agrees_with_version_2_everywhere_and_not_with_version_1)
{
    static const uint32_t centres[][2] = {{124, 124}, {54, 56}, {0, 110}, {0, 240}, {186, 188}};
    uint32_t differ_from_1 = 0;
    for (uint64_t trial = 0; trial < 60000; trial++) {
        const uint32_t *centre = centres[trial % 5];
        const uint32_t tc = trial % 2 == 0 ? GM_TC_25 : GM_TC_24;
        float a[GM_TC_TERMS], b[GM_TC_TERMS];
        for (uint64_t i = 0; i < GM_TC_TERMS; i++) {
            a[i] = gm_tc_operand(random_float(trial, 2 * i, centre[0]));
            b[i] = gm_tc_operand(random_float(trial, 2 * i + 1, centre[1]));
        }
        const float sum = trial % 7 < 4 ? 0.0f : random_float(trial, 99, centre[0]);
        const uint32_t want = canonical_bits(model_dot_sum(tc, a, b, sum));
        if (canonical_bits(gm_tc_dot_accumulate(a, b, tc, sum)) != want)
            cr_assert(false, "trial %d", (int)trial);
        const uint32_t old = tc == GM_TC_25 ? GM_TC_25_1 : GM_TC_24_1;
        differ_from_1 += canonical_bits(gm_tc_dot_accumulate(a, b, old, sum)) != want;
    }
    cr_assert_gt(differ_from_1, 100, "the trials do not reach what tells the versions apart");
}
