/* Tests how a job's best step and its early stopping follow from its validation losses. */
#include <math.h>
#include <string.h>

#include "gm_test.h"
#include "training/job/best.h"
#include "training/job/move.h"

enum { EVERY = 10, STEPS = 65, EVALUATIONS = 8 };

static uint8_t points[(STEPS + 1) * GM_MOVE_POINT_BYTES];

static uint32_t step_of(uint32_t evaluation)
{
    return evaluation * EVERY < STEPS ? evaluation * EVERY : STEPS;
}

static struct gm_bytes curve_of(const float losses[static EVALUATIONS])
{
    memset(points, 0xff, sizeof points);
    for (uint32_t i = 0; i < EVALUATIONS; i++) {
        uint32_t bits;
        memcpy(&bits, &losses[i], sizeof bits);
        gm_store_u32(points + (size_t)step_of(i) * GM_MOVE_POINT_BYTES + 4, bits);
    }
    return (struct gm_bytes){points, sizeof points};
}

static struct gm_recipe recipe_of(uint32_t patience)
{
    return (struct gm_recipe){.step_count = STEPS, .evaluate_every = EVERY, .patience = patience};
}

Test(best, is_the_earliest_of_the_lowest_and_patience_counts_from_there)
{
    static const struct {
        float losses[EVALUATIONS];
        uint32_t patience, best, last;
    } cases[] = {
        {{9, 8, 7, 6, 5, 4, 3, 2}, 1, STEPS, STEPS},
        {{9, 5, 4, 6, 7, 8, 9, 9}, 0, 20, STEPS},
        {{9, 5, 4, 6, 7, 1, 1, 1}, 2, 20, 40},
        {{9, 5, 4, 6, 7, 1, 2, 2}, 3, 50, STEPS},
        {{9, 4, 4, 4, 4, 4, 4, 4}, 2, 10, 30},
        {{1, 5, 4, 6, 7, 8, 9, 9}, 1, 20, 30},
        {{9, NAN, 5, INFINITY, -INFINITY, 1, 1, 1}, 2, 20, 40},
        {{9, NAN, NAN, 1, 1, 1, 1, 1}, 2, 0, 20},
        {{9, 5, 6, 6, 6, 6, 6, 6}, UINT32_MAX, 10, STEPS},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct gm_recipe recipe = recipe_of(cases[i].patience);
        const struct gm_best best = gm_best_find(&recipe, curve_of(cases[i].losses), UINT32_MAX);
        cr_assert_eq(best.step, cases[i].best, "case %zu", i);
        cr_assert_eq(gm_best_last_step(&recipe, best), cases[i].last, "case %zu", i);
    }
}

/* Tries every curve made of three loss values, and compares early stopping with a simple count of
   evaluations without progress. */
Test(best, ends_where_counting_the_misses_ends)
{
    for (uint32_t number = 0; number < 6561 * 3; number++) {
        float losses[EVALUATIONS], lowest = INFINITY;
        const struct gm_recipe recipe = recipe_of(1 + number / 6561);
        for (uint32_t i = 0, rest = number; i < EVALUATIONS; i++, rest /= 3)
            losses[i] = (float)(rest % 3);
        const struct gm_bytes curve = curve_of(losses);
        uint32_t i = 0;
        for (uint32_t misses = 0; misses < recipe.patience && step_of(i) < STEPS;) {
            cr_assert_gt(gm_best_last_step(&recipe, gm_best_find(&recipe, curve, step_of(i))),
                         step_of(i));
            i++;
            misses = losses[i] < lowest ? 0 : misses + 1;
            lowest = fminf(lowest, losses[i]);
        }
        cr_assert_eq(gm_best_last_step(&recipe, gm_best_find(&recipe, curve, STEPS)), step_of(i));
    }
}

Test(best, looks_no_further_than_it_is_asked_or_the_curve_goes)
{
    const struct gm_recipe recipe = recipe_of(0), none = {.step_count = STEPS};
    struct gm_bytes curve = curve_of((const float[]){9, 8, 7, 6, 5, 4, 3, 2});
    cr_assert_eq(gm_best_find(&recipe, curve, 39).step, 30);
    cr_assert_eq(gm_best_find(&recipe, curve, 9).step, 0);
    cr_assert_eq(gm_best_find(&none, curve, STEPS).step, 0);
    curve.size_bytes = (size_t)20 * GM_MOVE_POINT_BYTES + 7;
    cr_assert_eq(gm_best_find(&recipe, curve, STEPS).step, 10);
    cr_assert_eq(gm_best_loss_bits(curve, 20), GM_LOSS_UNKNOWN);
}
