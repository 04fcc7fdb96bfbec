/* Tests the weighted random choice of the second worker that repeats another's steps. */
#include "gm_test.h"

#include "foundations/base/draw.h"
#include "verification/rules/draw.h"

enum { ENTRANTS_MAX = 256, HONEST = 9, TRIALS = 20000 };

struct field {
    struct gm_draw_entrant at[ENTRANTS_MAX];
    bool away[ENTRANTS_MAX];
    size_t count;
};

static bool entrant_get(const void *ctx, size_t index, struct gm_draw_entrant *out)
{
    const struct field *field = ctx;
    *out = field->at[index];
    return !field->away[index];
}

static struct gm_draw_result second_key_draw(const struct field *field)
{
    return gm_draw_checker_key(entrant_get, field, field->count);
}

/* Returns the candidates: honest workers, and then `keys` adversarial ones that together have a
   tenth of the weight and claim this speed. */
static struct field candidates_make(uint64_t *state, size_t keys, double flops_per_s)
{
    struct field field = {.count = HONEST + keys};
    for (size_t i = 0; i < field.count; i++)
        field.at[i] = (struct gm_draw_entrant){.lot = gm_draw_next(state),
                                               .weight = i < HONEST ? 1 : 1 / (double)keys,
                                               .flops_per_s = i < HONEST ? 1e13 : flops_per_s,
                                               .established = true};
    return field;
}

Test(second_key_draw, a_tenth_of_the_weight_wins_a_tenth_however_it_is_split_and_whatever_it_claims)
{
    uint64_t state = 1;
    for (size_t keys = 1; keys <= 100; keys *= 10) {
        uint32_t won = 0;
        for (uint32_t i = 0; i < TRIALS; i++) {
            const struct field field = candidates_make(&state, keys, i % 2 == 0 ? 1e13 : 1e18);
            won += second_key_draw(&field).index >= HONEST;
        }
        cr_assert_float_eq((double)won / TRIALS, 0.1, 0.007, "%zu keys win %u times", keys, won);
    }
}

Test(second_key_draw, leaving_never_unseats_an_honest_winner)
{
    uint64_t state = 2;
    for (uint32_t i = 0; i < 2000; i++) {
        struct field field = candidates_make(&state, 20, 1e13);
        const size_t winner = second_key_draw(&field).index;
        for (size_t k = HONEST; k < field.count; k++)
            field.away[k] = gm_draw_next(&state) % 2 == 0;
        cr_assert(winner >= HONEST || second_key_draw(&field).index == winner);
    }
}

Test(second_key_draw, only_the_highest_tier_takes_part)
{
    uint64_t state = 3;
    struct field field = candidates_make(&state, 1, 1e13);
    field.count = 4;
    field.at[1].weight = 0;
    field.at[2].established = false;
    field.at[3].struck = true;
    for (size_t i = 0; i < 4; i++) {
        cr_assert(second_key_draw(&field).tier == (enum gm_draw_tier)i &&
                  second_key_draw(&field).index == i);
        field.away[i] = true;
    }
    cr_assert_eq(second_key_draw(&field).tier, GM_DRAW_NOBODY);
}

Test(second_key_draw, a_key_that_is_far_slower_than_most_is_passed_over)
{
    uint64_t state = 4;
    for (uint32_t i = 0; i < 200; i++) {
        const struct field field = candidates_make(&state, 1, 1e11);
        cr_assert_lt(second_key_draw(&field).index, HONEST);
    }
}
