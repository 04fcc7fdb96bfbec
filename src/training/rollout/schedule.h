/* A GRPO run counts optimizer updates, but a broker counts "feeds": every batch of sampled answers
   is one step to the broker, even a batch of an evaluation. This module converts between the two
   counts.

   A run samples one batch before each update. With held-out prompts, it also samples `eval_batches`
   batches at the start, after every `eval_every` updates and at the end. The order is a pure
   function of the schedule, so `train`, `submit` and `fetch` agree on it. */
#ifndef GM_ROLLOUT_SCHEDULE_H
#define GM_ROLLOUT_SCHEDULE_H

#include <stdint.h>

struct gm_rollout_schedule {
    uint32_t steps;
    uint32_t eval_every, eval_batches; /* Both are 0 if no prompts are held out. */
};

struct gm_rollout_batch {
    uint32_t updates; /* The weights have had this many updates. */
    /* the batch's number within its evaluation, from 1, or 0 for a training batch */
    uint32_t validation;
};

/* Training steps count from 1, and an evaluation has the number of the step before it. */
static inline uint32_t gm_rollout_batch_step(struct gm_rollout_batch batch)
{
    return batch.updates + (batch.validation == 0);
}

/* Returns the job's number of steps as the broker counts them. Without evaluations, the last update
   needs one more step, which samples nothing. */
uint64_t gm_rollout_feed_count(const struct gm_rollout_schedule *schedule);
/* Inverts gm_rollout_feed_count: returns the number of updates that gives `feed_count` steps at the
   broker, with the schedule's evaluations. */
uint32_t gm_rollout_update_count(const struct gm_rollout_schedule *schedule, uint32_t feed_count);
/* Returns the batch that the broker's step `feed` samples. Past the end of the schedule, that is
   the batch for one more update. */
struct gm_rollout_batch gm_rollout_batch_at(const struct gm_rollout_schedule *schedule,
                                            uint32_t feed);

#endif
