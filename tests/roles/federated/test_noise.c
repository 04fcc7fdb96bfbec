/* Checks that the differential-privacy noise has the distribution that the accountant assumes. The
   seeds are fixed, so the tests cannot fail by chance. */
#include <math.h>

#include "gm_test.h"
#include "roles/federated/privacy/discrete_gaussian.h"

static struct gm_stream stream_of(uint8_t seed)
{
    struct gm_stream stream;
    const uint8_t key[GM_STREAM_KEY_BYTES] = {seed};
    gm_stream_init(&stream, key);
    return stream;
}

/* A chi-squared test that narrow noise takes each integer x in proportion to exp(-x^2 / 2 s^2). */
Test(site_noise, each_value_is_as_frequent_as_it_should_be)
{
    enum { DRAWS = 400000, REACH = 12 };
    static const uint64_t deviations[] = {1, 2, 3};
    for (size_t i = 0; i < sizeof deviations / sizeof *deviations; i++) {
        struct gm_stream stream = stream_of((uint8_t)i);
        const double deviation = (double)deviations[i];
        uint64_t seen[2 * REACH + 1] = {0};
        double all = 0, apart = 0;
        int kinds = 0;
        for (int n = 0; n < DRAWS; n++) {
            const int64_t value = gm_discrete_gaussian_draw(&stream, deviations[i]);
            if (value >= -REACH && value <= REACH)
                seen[value + REACH]++;
        }
        for (int x = -100; x <= 100; x++)
            all += exp(-x * x / (2 * deviation * deviation));
        for (int x = -REACH; x <= REACH; x++) {
            const double wanted = DRAWS * exp(-x * x / (2 * deviation * deviation)) / all;
            if (wanted < 10)
                continue;
            apart += pow((double)seen[x + REACH] - wanted, 2) / wanted;
            kinds++;
        }
        cr_assert_lt(apart, kinds + 5 * sqrt(2.0 * kinds), "deviation %g: %g", deviation, apart);
    }
}

/* Checks the mean, variance and tails of noise that is as wide as in real use. */
Test(site_noise, wide_noise_is_gaussian)
{
    enum { DRAWS = 200000, DEVIATION = 2097153 };
    struct gm_stream stream = stream_of(7);
    double sum = 0, squares = 0, fourths = 0;
    for (int n = 0; n < DRAWS; n++) {
        const double value = (double)gm_discrete_gaussian_draw(&stream, DEVIATION) / DEVIATION;
        sum += value;
        squares += value * value;
        fourths += value * value * value * value;
    }
    cr_assert_float_eq(sum / DRAWS, 0, 5 / sqrt(DRAWS));
    cr_assert_float_eq(squares / DRAWS, 1, 5 * sqrt(2.0 / DRAWS));
    cr_assert_float_eq(fourths / DRAWS, 3, 5 * sqrt(96.0 / DRAWS));
}

Test(site_noise, whole_numbers_are_even)
{
    enum { DRAWS = 300000, LIMIT = 3 };
    struct gm_stream stream = stream_of(9);
    int seen[LIMIT] = {0};
    for (int n = 0; n < DRAWS; n++)
        seen[gm_uniform_draw(&stream, LIMIT)]++;
    for (int i = 0; i < LIMIT; i++)
        cr_assert_float_eq((double)seen[i], DRAWS / 3.0, 5 * sqrt(DRAWS * 2 / 9.0));
}
