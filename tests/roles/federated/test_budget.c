/* Compares the privacy accountant with the results of Google's dp-accounting 0.6.0 for Renyi orders
   2 to 256. */
#include <math.h>

#include "gm_test.h"
#include "roles/federated/privacy/rdp_accountant.h"

static double epsilon_of(double rate, double noise, int steps, double delta)
{
    struct gm_rdp budget = {.steps = 0};
    const struct gm_rdp_step step = {rate, noise, 0};
    for (int i = 0; i < steps; i++)
        gm_rdp_add(&budget, &step);
    return gm_rdp_epsilon(&budget, delta, 20);
}

Test(site_budget, agrees_with_others)
{
    cr_assert_float_eq(epsilon_of(256.0 / 60000, 1.1, 14062, 1e-5), 2.5970, 5e-5);
    cr_assert_float_eq(epsilon_of(0.01, 1, 1000, 1e-5), 2.1078, 5e-5);
    cr_assert_float_eq(epsilon_of(0.1, 1, 100, 1e-5), 7.9729, 5e-5);
    cr_assert_float_eq(epsilon_of(0.02, 0.8, 500, 1e-6), 6.1645, 5e-5);
    cr_assert_float_eq(epsilon_of(1, 4, 10, 1e-6), 4.0116, 5e-5);
    cr_assert_float_eq(epsilon_of(1, 8, 200, 1e-6), 10.1054, 5e-5);
}

/* Steps on different datasets of the same people must add up in one privacy budget. Separate
   budgets would each understate the total privacy loss. */
Test(site_budget, adds_up_over_data_sets)
{
    const struct gm_rdp_step a = {0.01, 1, 0}, b = {0.05, 2, 0};
    struct gm_rdp mixed = {.steps = 0}, apart = {.steps = 0};
    for (int i = 0; i < 100; i++) {
        gm_rdp_add(&mixed, &a);
        gm_rdp_add(&mixed, &b);
        gm_rdp_add(&apart, &a);
    }
    cr_assert_eq(mixed.steps, 200);
    cr_assert_gt(gm_rdp_epsilon(&mixed, 1e-5, 10), gm_rdp_epsilon(&apart, 1e-5, 10));
    for (int i = 0; i < 100; i++)
        gm_rdp_add(&apart, &b);
    cr_assert_float_eq(gm_rdp_epsilon(&mixed, 1e-5, 10), gm_rdp_epsilon(&apart, 1e-5, 10), 1e-9);
}

Test(site_budget, what_was_lost_counts)
{
    const struct gm_rdp_step good = {0.01, 1, 0}, poor = {0.01, 1, 1e-7};
    struct gm_rdp with = {.steps = 0}, without = {.steps = 0};
    gm_rdp_add(&without, &good);
    gm_rdp_add(&with, &poor);
    cr_assert_gt(gm_rdp_epsilon(&with, 1e-5, 2), gm_rdp_epsilon(&without, 1e-5, 2));
    for (int i = 0; i < 100; i++)
        gm_rdp_add(&with, &poor);
    cr_assert(isinf(gm_rdp_epsilon(&with, 1e-5, 2)));
}

/* gm_rdp_padded_batch_size() bounds the probability that sampling draws more people than there are
   slots. That bound must not be below the exact binomial tail. */
Test(site_budget, there_is_room_for_all_who_may_be_drawn)
{
    static const uint64_t cases[][2] = {{1, 100}, {10, 100}, {32, 900}, {100, 5000}, {90, 100}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const double people = (double)cases[i][1], rate = (double)cases[i][0] / people;
        double lost, more = 0;
        const uint64_t slots = gm_rdp_padded_batch_size(cases[i][0], cases[i][1], &lost);
        for (uint64_t drawn = slots + 1; drawn <= cases[i][1]; drawn++) {
            const double k = (double)drawn;
            more += exp(lgamma(people + 1) - lgamma(k + 1) - lgamma(people - k + 1) +
                        k * log(rate) + (people - k) * log1p(-rate));
        }
        cr_assert_le(more, lost * 1.000001, "%zu: %g people too many, said are %g", i, more, lost);
        cr_assert_le(lost, 1e-18);
        cr_assert_le(slots, cases[i][1]);
    }
}
