/* Checks that clipping limits each person's contribution to a norm of 1, whatever the gradient
   is. */
#include <math.h>
#include <string.h>

#include "gm_test.h"
#include "kernels/num/philox.h"
#include "roles/federated/privacy/clip.h"

enum { COUNT = 1000 };

static double norm_of(const int64_t *sums)
{
    double squares = 0;
    for (int i = 0; i < COUNT; i++)
        squares += (double)sums[i] * (double)sums[i];
    return sqrt(squares);
}

static float float_from_bits(uint32_t word)
{
    float value;
    /* Random bits give floats of any magnitude, including infinities and NaN. */
    memcpy(&value, &word, sizeof value);
    return value;
}

Test(site_share, no_part_is_longer_than_one)
{
    for (uint64_t seed = 0; seed < 200; seed++) {
        int64_t sums[COUNT] = {0};
        float gradient[COUNT];
        for (int i = 0; i < COUNT; i++) {
            const struct gm_philox words = gm_philox(seed, 1, (uint64_t)i);
            const float small = (float)words.word[0] * 0x1p-32f - 0.5f;
            gradient[i] =
                seed % 2 == 0 ? float_from_bits(words.word[1]) : ldexpf(small, (int)seed / 4 - 20);
        }
        gm_clip_add(sums, gradient, COUNT, seed % 3 == 0 ? 0.01 : 1.0);
        cr_assert_le(norm_of(sums), GM_CLIP_UNIT, "seed %llu", (unsigned long long)seed);
    }
}

Test(site_share, what_is_short_stays_as_it_is)
{
    int64_t sums[COUNT] = {0};
    float gradient[COUNT] = {0.25f, -0.5f, NAN, INFINITY};
    gm_clip_add(sums, gradient, COUNT, 2);
    cr_assert_float_eq(gm_clip_sum_to_float(sums[0], 2), 0.25f, 1e-6f);
    cr_assert_float_eq(gm_clip_sum_to_float(sums[1], 2), -0.5f, 1e-6f);
    cr_assert_eq(sums[2], 0);
    cr_assert_eq(sums[3], 0);
}

Test(site_share, what_is_long_keeps_its_direction)
{
    int64_t sums[COUNT] = {0};
    const float gradient[COUNT] = {30, -40};
    gm_clip_add(sums, gradient, COUNT, 1);
    cr_assert_float_eq(gm_clip_sum_to_float(sums[0], 1), 0.6f, 1e-4f);
    cr_assert_float_eq(gm_clip_sum_to_float(sums[1], 1), -0.8f, 1e-4f);
}
