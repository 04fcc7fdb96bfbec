/* Tests when training stops for its time limit, with realistic durations on a simulated clock. */
#include "gm_test.h"

#include "features/train/deadline.h"

static const uint64_t SECOND_MS = 1000, MINUTE_MS = 60000, BEGIN_MS = 777000;

static struct gm_deadline_state state_make(uint64_t for_ms, uint64_t save_ms)
{
    return (struct gm_deadline_state){
        .limit = {.given = true, .begin_ms = BEGIN_MS, .end_ms = BEGIN_MS + for_ms},
        .save_ms = save_ms};
}

/* Checks that a run saves its state in time, even if its last step takes a quarter longer than
   measured, and the last save twice as long. */
static void allocation_check(uint64_t for_ms, uint64_t start_ms, uint64_t step_ms, uint64_t save_ms)
{
    struct gm_deadline_state state = state_make(for_ms, save_ms);
    uint64_t now_ms = BEGIN_MS + start_ms, steps = 0;
    for (; gm_deadline_allows(&state, step_ms, now_ms); steps++) {
        now_ms += step_ms;
        state.advanced = true;
    }
    cr_assert(steps >= 1);
    if (steps > 1)
        cr_assert(now_ms + step_ms / 4 + 2 * save_ms < state.limit.end_ms);
    /* The run must not waste much more than one step of its allotted time. */
    cr_assert(now_ms + 2 * step_ms + 2 * save_ms + 30 * SECOND_MS >= state.limit.end_ms);
}

Test(deadline, a_run_uses_its_time_and_has_saved_its_state_before_the_end)
{
    for (uint64_t for_ms = MINUTE_MS; for_ms < 300 * MINUTE_MS; for_ms *= 4)
        for (uint64_t start_ms = 100; start_ms < 30 * MINUTE_MS; start_ms *= 7)
            for (uint64_t step_ms = 300; step_ms < 60 * MINUTE_MS; step_ms *= 3)
                for (uint64_t save_ms = 10; save_ms < 20 * MINUTE_MS; save_ms *= 5)
                    allocation_check(for_ms, start_ms, step_ms, save_ms);
}

Test(deadline, a_limit_is_too_short_only_if_most_of_it_passes_without_progress)
{
    struct gm_deadline_state state = state_make(20 * MINUTE_MS, 0);
    cr_assert(!gm_deadline_is_too_short(&state, BEGIN_MS + 10 * MINUTE_MS));
    cr_assert(gm_deadline_is_too_short(&state, BEGIN_MS + 20 * MINUTE_MS - 90 * SECOND_MS));
    state.advanced = true;
    cr_assert(!gm_deadline_is_too_short(&state, BEGIN_MS + 30 * MINUTE_MS));
}

Test(deadline, a_grace_period_alone_sets_no_end_and_saves_before_longer_steps)
{
    struct gm_deadline_state state = {.limit = {.given = true, .grace_ms = 30 * SECOND_MS},
                                      .save_ms = 8 * SECOND_MS};
    cr_assert(!gm_deadline_is_too_short(&state, UINT32_MAX));
    state.advanced = true;
    cr_assert(gm_deadline_allows(&state, 60 * MINUTE_MS, UINT32_MAX));
    cr_assert(!gm_deadline_outlasts_grace(&state, 10 * SECOND_MS));
    cr_assert(gm_deadline_outlasts_grace(&state, 15 * SECOND_MS));
    state.save_ms = MINUTE_MS; /* Saving after each step would leave no time for training. */
    cr_assert(!gm_deadline_outlasts_grace(&state, SECOND_MS));
    state.limit.grace_ms = 0;
    cr_assert(!gm_deadline_outlasts_grace(&state, 60 * MINUTE_MS));
}
