#include "training/rollout/schedule.h"

uint64_t gm_rollout_feed_count(const struct gm_rollout_schedule *schedule)
{
    const uint64_t steps = schedule->steps, every = schedule->eval_every;
    return steps + (every == 0 ? 1 : ((steps + every - 1) / every + 1) * schedule->eval_batches);
}

uint32_t gm_rollout_update_count(const struct gm_rollout_schedule *schedule, uint32_t feed_count)
{
    const uint64_t batches = schedule->eval_batches, period = schedule->eval_every + batches;
    if (schedule->eval_every == 0)
        return feed_count - 1;
    const uint64_t before_last = feed_count - batches;
    return (uint32_t)(before_last - (before_last + period - 1) / period * batches);
}

struct gm_rollout_batch gm_rollout_batch_at(const struct gm_rollout_schedule *schedule,
                                            uint32_t feed)
{
    const uint32_t batches = schedule->eval_batches;
    const uint64_t count = gm_rollout_feed_count(schedule),
                   period = (uint64_t)schedule->eval_every + batches;
    if (feed >= count)
        return (struct gm_rollout_batch){schedule->steps, 0};
    if (schedule->eval_every == 0)
        return (struct gm_rollout_batch){feed, 0};
    if (count - feed <= batches)
        return (struct gm_rollout_batch){schedule->steps, batches + 1 - (uint32_t)(count - feed)};
    const uint32_t updates = (uint32_t)(feed / period) * schedule->eval_every,
                   at = (uint32_t)(feed % period);
    return at < batches ? (struct gm_rollout_batch){updates, at + 1}
                        : (struct gm_rollout_batch){updates + at - batches, 0};
}
