#include "gm_test.h"

#include <math.h>

#include "roles/broker/state/drift.h"

static const struct gm_drift_rule rule = {
    .warm = 8, .in_row = 2, .apart = 6, .least = 0.1, .side = 1};

/* Returns a uniform random number between -1 and 1. */
static double noise(uint64_t *state)
{
    *state = *state * 6364136223846793005u + 1442695040888963407u;
    return (double)(int64_t)*state / 0x1p63;
}

/* Returns the first step at which the drift detector reports a change, or 0 if it never does. */
static int first_alarm_step(double (*value_at)(int step), int steps, uint64_t seed)
{
    struct gm_drift drift = {.seen = 0};
    double usual;
    for (int i = 1; i <= steps; i++) {
        if (gm_drift_sample_add(&drift, &rule, value_at(i) + 0.1 * noise(&seed), &usual))
            return i;
    }
    return 0;
}

static double falling_loss(int step)
{
    return 2 + 4 * exp(-step / 50.0);
}

static double jumping_loss(int step)
{
    return step < 300 ? falling_loss(step) : 6;
}

static double isolated_spikes(int step)
{
    return step % 100 == 50 ? 1000 : 2;
}

static double sudden_drop(int step)
{
    return step < 300 ? 5 : -5;
}

Test(drift, what_changes_slowly_or_once_or_to_the_good_is_no_change)
{
    for (uint64_t seed = 1; seed <= 50; seed++) {
        cr_assert_eq(first_alarm_step(falling_loss, 5000, seed), 0);
        cr_assert_eq(first_alarm_step(isolated_spikes, 5000, seed), 0);
        cr_assert_eq(first_alarm_step(sudden_drop, 1000, seed), 0);
    }
}

Test(drift, a_jump_is_noticed_at_once_and_told_once)
{
    for (uint64_t seed = 1; seed <= 50; seed++)
        cr_assert_eq(first_alarm_step(jumping_loss, 1000, seed), 301);
    struct gm_drift drift = {.seen = 0};
    double usual = 0;
    int told = 0;
    for (int i = 0; i < 1000; i++) {
        const bool changed = gm_drift_sample_add(&drift, &rule, i < 500 ? 1 : 3, &usual);
        told += changed;
        cr_assert(!changed || fabs(usual - 1) < 1e-6, "it was %g", usual);
    }
    cr_assert_eq(told, 1);
}

Test(drift, what_is_no_number_changes_nothing)
{
    struct gm_drift drift = {.seen = 0};
    double usual;
    for (int i = 0; i < 100; i++)
        cr_assert(!gm_drift_sample_add(&drift, &rule, i % 2 == 0 ? 1 : NAN, &usual));
    cr_assert(isfinite(drift.middle) && isfinite(drift.spread));
}
