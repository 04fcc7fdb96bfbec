/* Tests the confidence intervals of paired differences against published or hand-calculated values,
   and by how often they contain the true value. */
#include <math.h>

#include "features/eval/paired.h"
#include "gm_test.h"

static void interval_expect(const struct gm_paired *paired, double low, double high)
{
    const struct gm_interval found = gm_paired_interval(paired);
    cr_assert(fabs(found.low - low) < 1e-3 && fabs(found.high - high) < 1e-3, "%f to %f", found.low,
              found.high);
}

static double uniform(uint64_t *state)
{
    *state = *state * 6364136223846793005ULL + 1442695040888963407ULL;
    return (double)(*state >> 11) * 0x1p-53;
}

/* This is Student's sleep dataset, whose confidence interval is given in R's manual. */
Test(paired, equal_weights_give_students_interval)
{
    static const double first[] = {1.9, 0.8, 1.1, 0.1, -0.1, 4.4, 5.5, 1.6, 4.6, 3.4};
    static const double second[] = {0.7, -1.6, -0.2, -1.2, -0.1, 3.4, 3.7, 0.8, 0, 2};
    struct gm_paired paired = {0};
    for (int i = 0; i < 10; i++)
        gm_paired_add(&paired, first[i], second[i], 7);
    interval_expect(&paired, 0.7001142, 2.4598858);
    cr_assert(paired.higher == 9 && paired.lower == 0);
}

Test(paired, two_records_prove_little)
{
    struct gm_paired paired = {0};
    gm_paired_add(&paired, 3, 2, 1);
    gm_paired_add(&paired, 5, 2, 1);
    interval_expect(&paired, 2 - 12.7062, 2 + 12.7062);
}

Test(paired, three_right_answers_prove_no_gain_and_nor_does_agreement_prove_equality)
{
    struct gm_paired gains = {0}, ties = {0};
    for (int i = 0; i < 3; i++) {
        gm_paired_add(&gains, 1, 0, 1);
        gm_paired_add(&ties, 1, 1, 1);
    }
    interval_expect(&gains, -0.1012, 1);
    interval_expect(&ties, -0.5544, 0.5544);
}

Test(paired, nor_do_they_if_a_right_answer_has_another_reward_than_one)
{
    struct gm_paired gains = {0};
    for (int i = 0; i < 3; i++)
        gm_paired_add(&gains, 1, -1, 1);
    interval_expect(&gains, 2 * -0.1012, 2);
}

/* Long records improve more in this simulation, so the true mean over tokens is 0.67, and not
   0.5. */
Test(paired, intervals_cover_the_truth_19_times_in_20)
{
    enum { TRIALS = 2000, RECORDS = 100 };
    uint64_t state = 1;
    int covered[2] = {0};
    for (int trial = 0; trial < TRIALS; trial++) {
        struct gm_paired losses = {0}, shares = {0};
        for (int i = 0; i < RECORDS; i++) {
            const double tokens = floor(1 + 100 * uniform(&state)), own = 10 * uniform(&state);
            gm_paired_add(&losses, own + tokens / 100 + uniform(&state) - 0.5, own, tokens);
            const bool result = uniform(&state) < 0.6, base = uniform(&state) < 0.5;
            gm_paired_add(&shares, result, base, 1);
        }
        const struct gm_interval loss = gm_paired_interval(&losses);
        const struct gm_interval share = gm_paired_interval(&shares);
        covered[0] += loss.low < 0.67 && 0.67 < loss.high;
        covered[1] += share.low < 0.1 && 0.1 < share.high;
    }
    for (int i = 0; i < 2; i++)
        cr_assert(covered[i] > 0.93 * TRIALS && covered[i] < 0.97 * TRIALS, "%d", covered[i]);
}
