/* Tests that duplicate samples are counted, and stay on one side of the split between training and
   validation. */
#include <string.h>

#include "gm_test.h"
#include "training/data/held_out.h"
#include "training/data/repeats.h"

enum { COUNT = 1000 };

static uint64_t digests[COUNT];
static bool held[COUNT];

/* Returns how many samples are held out for validation, and checks that none of them has a
   duplicate in the training set. */
static uint64_t validation_samples_hold_out(uint64_t wanted, uint64_t spared, uint64_t seed)
{
    const struct gm_repeats_draw draw = {digests, COUNT, wanted, spared, seed};
    uint64_t count = 0;
    memset(held, 0, sizeof held);
    cr_assert_eq(gm_repeats_hold_out(&draw, held, NULL), GM_OK);
    for (int i = 0; i < COUNT; i++) {
        count += held[i];
        for (int j = 0; j < i; j++) {
            if (digests[i] == digests[j] && held[i] != held[j])
                cr_assert(false, "samples %d and %d have parted", j, i);
        }
    }
    return count;
}

static void repeating_digests_fill(uint64_t different)
{
    for (uint64_t i = 0; i < COUNT; i++)
        digests[i] = i % different * UINT64_C(0x9e3779b97f4a7c15);
}

Test(repeats, leaked_samples_are_those_with_an_equal_in_training)
{
    const uint64_t some[] = {7, 3, 7, 5, 3, 7, 9, 9};
    const bool sides[] = {false, false, true, true, false, true, true, true};
    struct gm_repeats found;
    cr_assert_eq(gm_repeats_count(some, sides, 8, &found, NULL), GM_OK);
    cr_assert(found.repeated == 4 && found.leaked == 2);
}

Test(repeats, different_samples_are_drawn_as_in_version_2)
{
    bool wanted[COUNT] = {false};
    repeating_digests_fill(COUNT);
    gm_held_out_mark(wanted, COUNT, 50, 3);
    cr_assert_eq(validation_samples_hold_out(50, COUNT, 3), 50);
    cr_assert_arr_eq(held, wanted, sizeof held);
    cr_assert_eq(validation_samples_hold_out(0, COUNT, 3), 0);
}

Test(repeats, whole_groups_are_held_out_as_far_as_they_fit)
{
    for (uint64_t seed = 0; seed < 5; seed++) {
        repeating_digests_fill(100);
        cr_assert_eq(validation_samples_hold_out(59, COUNT, seed), 50);
        /* With 700 distinct samples, unique ones fill the gap that pairs of duplicates leave. */
        repeating_digests_fill(700);
        cr_assert_eq(validation_samples_hold_out(51, COUNT, seed), 51);
    }
}

Test(repeats, a_spared_sample_is_trained_on_with_its_equals)
{
    repeating_digests_fill(2);
    for (uint64_t spared = 2; spared < 6; spared++) {
        cr_assert_eq(validation_samples_hold_out(COUNT / 2, spared, 1), COUNT / 2);
        cr_assert_not(held[spared % 2]);
    }
}

Test(repeats, where_no_group_fits_the_smallest_is_held_out_unless_it_is_most_of_the_data)
{
    for (int i = 0; i < COUNT; i++)
        digests[i] = i < 600 ? 1 : i < 900 ? 2 : 3;
    cr_assert(validation_samples_hold_out(50, COUNT, 1) == 100 && held[COUNT - 1]);
    repeating_digests_fill(1);
    cr_assert_eq(validation_samples_hold_out(50, COUNT, 1), 0);
}
