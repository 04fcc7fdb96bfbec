#include "verification/rules/length.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "training/job/best.h"
#include "verification/rules/speed.h"
#include "verification/segment/segment.h"

enum {
    /* A segment should take this many times as long as the upload of its state. */
    UPLOAD_TIMES = 10,
    LONGEST_TIMES = 3,   /* No segment is planned for more than this multiple of --segment-time. */
    UNKNOWN_STEPS = 256, /* the length of a segment for a device of unknown speed */
    /* A worker is not late at a quarter of the speed, with an audit of every step. */
    LATE_COMPUTE_TIMES = 12,
    LATE_TRANSFER_TIMES = 2,
    LATE_LEASE_PART = 4,
    /* A segment may wait this long for the buyer's data before it has computed anything. */
    FREE_WAIT_MS = 30000,
};

uint64_t gm_length_segment_max_ms(uint64_t segment_ms)
{
    return LONGEST_TIMES * segment_ms;
}

static uint64_t next_multiple(uint32_t step, uint64_t every)
{
    return every == 0 ? UINT64_MAX : (step / every + 1) * every;
}

/* The last step is a segment of its own, because the buyer needs its input state to recompute it. A
   segment also ends at each state that the job saves, or that may be its best. A job that the buyer
   feeds with data needs no separate last step, since the buyer has its record instead. */
uint32_t gm_length_segment_end_step_max(const struct gm_recipe *recipe, uint32_t first,
                                        uint32_t end, bool checked)
{
    const uint32_t before_last = first < end - 1 ? end - 1 : first + 1;
    if (!gm_recipe_saves(recipe))
        return recipe->fed ? end : before_last;
    const uint64_t evaluated = next_multiple(first, recipe->evaluate_every);
    return (uint32_t)gm_u64_min(before_last,
                                gm_u64_min(evaluated - (checked && evaluated > first + 1),
                                           next_multiple(first, recipe->save_every)));
}

bool gm_length_step_may_be_best(const struct gm_recipe *recipe, uint32_t steps)
{
    return gm_recipe_saves(recipe) && steps > 0 && gm_graph_evaluates(recipe, steps);
}

bool gm_length_waits_too_long(uint64_t waited_ms, uint64_t worked_ms)
{
    return waited_ms > FREE_WAIT_MS + worked_ms;
}

double gm_length_takeover_after_ms(const struct gm_late_facts *facts)
{
    const double compute_ms = facts->flops_per_s == 0
                                  ? (double)facts->lease_ms
                                  : LATE_COMPUTE_TIMES * facts->flops * 1000 / facts->flops_per_s;
    return (double)facts->lease_ms / LATE_LEASE_PART + compute_ms +
           LATE_TRANSFER_TIMES * ((double)facts->down_bytes / GM_SPEED_HOME_DOWN_BYTES_PER_MS +
                                  (double)facts->up_bytes / GM_SPEED_HOME_UP_BYTES_PER_MS);
}

uint32_t gm_length_segment_steps(const struct gm_length_facts *facts)
{
    const double ms =
        (double)(uint64_t)fmin(fmax(UPLOAD_TIMES * facts->upload_ms, (double)facts->segment_ms),
                               (double)gm_length_segment_max_ms(facts->segment_ms));
    const uint64_t allowed = gm_u64_min(facts->steps_max, GM_SEGMENT_STEPS_MAX);
    const uint32_t count = (uint32_t)fmax(
        1, fmin(facts->step_ms == 0 ? UNKNOWN_STEPS : ms / facts->step_ms, (double)allowed));
    /* A short remainder joins this segment, since on its own it would cost a whole upload and the
       frequent first audits. The segment may grow by 40 %, as a worker is told to finish only when
       it is 50 % over its time. */
    const uint64_t most = gm_u64_min(count + 2 * count / 5, allowed);
    if (facts->end_max - facts->first <= most)
        return facts->end_max - facts->first;
    /* End at a multiple of the checkpoint interval if possible, since only those states are
       kept. */
    const uint32_t every = facts->recipe->checkpoint_every, over = (facts->first + count) % every;
    if (over != 0 && count - over + every <= most)
        return count - over + every;
    return over <= count / 2 ? count - over : count;
}
