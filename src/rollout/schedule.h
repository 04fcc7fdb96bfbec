/* A GRPO run counts optimizer updates, but a broker counts feeds: to it, every batch of sampled
   answers is a step, even one of an evaluation. This module converts between the two counts.

   A run samples one batch before each update. With held-out prompts, it also samples `eval_batches`
   batches at the start, after every `eval_every` updates and at the end. The order is a pure
   function of the schedule, so `train`, `submit` and `fetch` agree on it. */
#ifndef GM_ROLLOUT_SCHEDULE_H
#define GM_ROLLOUT_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

struct gm_rollout_schedule {
    uint32_t steps;
    uint32_t eval_every, eval_batches; /* Both are 0 if no prompts are held out. */
};

struct gm_rollout_batch {
    uint32_t updates;    /* The weights have had this many updates. */
    uint32_t validation; /* An evaluation's batches count from 1, and a training batch has 0. */
};

/* Training steps count from 1, and an evaluation has the number of the step before it. */
static inline uint32_t gm_rollout_batch_step(struct gm_rollout_batch batch)
{
    return batch.updates + (batch.validation == 0);
}

/* Returns the broker's number of steps. Without evaluations, the last update has a step that
   samples nothing. */
uint64_t gm_rollout_feed_count(const struct gm_rollout_schedule *schedule);
/* Returns the `steps` that give so many feeds, with the schedule's evaluations. */
uint32_t gm_rollout_steps_of(const struct gm_rollout_schedule *schedule, uint32_t feed_count);
/* Returns the batch that a feed samples. Beyond the end, that is the batch of one more update. */
struct gm_rollout_batch gm_rollout_batch_at(const struct gm_rollout_schedule *schedule,
                                            uint32_t feed);

#endif
