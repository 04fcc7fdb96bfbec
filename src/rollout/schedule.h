/* The order in which GRPO samples batches of answers: one before each update, and those of an
   evaluation at the start, at intervals and at the end. To a broker, each batch is a step. Pure. */
#ifndef GM_ROLLOUT_SCHEDULE_H
#define GM_ROLLOUT_SCHEDULE_H

#include <stdbool.h>
#include <stdint.h>

struct gm_rollout_schedule {
    uint32_t steps;
    uint32_t eval_every, eval_batches; /* 0: no prompts are held out */
};

struct gm_rollout_batch {
    uint32_t updates;    /* that the weights have had */
    uint32_t validation; /* which batch of an evaluation it is, from 1; 0: it is trained on */
};

/* Training steps count from 1, and an evaluation has the number of the step before it. */
static inline uint32_t gm_rollout_batch_step(struct gm_rollout_batch batch)
{
    return batch.updates + (batch.validation == 0);
}

/* The steps at a broker. Without evaluations, the last update has a step that samples nothing. */
uint64_t gm_rollout_feed_count(const struct gm_rollout_schedule *schedule);
/* The `steps` that give so many feeds, with the schedule's evaluations. */
uint32_t gm_rollout_steps_of(const struct gm_rollout_schedule *schedule, uint32_t feed_count);
/* After the last batch comes the one that a further step would train on. */
struct gm_rollout_batch gm_rollout_batch_at(const struct gm_rollout_schedule *schedule,
                                            uint32_t feed);

#endif
