/* Calls the user's reward functions on a batch of GRPO's completions, and sums their results. */
#ifndef GM_TRAIN_REWARD_CALL_H
#define GM_TRAIN_REWARD_CALL_H

#include <float.h>
#include <math.h>

#include "features/call/context.h"
#include "training/rollout/grpo.h"
#include "training/trainer/compose/compose_prompts.h"

static inline bool gm_reward_is_valid(double number)
{
    return fabs(number) <= FLT_MAX;
}

/* Returns GM_USAGE if the job has a different number of reward weights than the caller has reward
   functions. */
enum gm_status gm_reward_weights_check(const struct gm_call *call, const struct gm_job *job,
                                       struct gm_error *err) GM_MUST_USE;
/* Calls the reward functions, and stores the results in `lines`, the completions' lines for
   rollouts.jsonl: "reward", and also "rewards" if the functions have names. */
enum gm_status gm_reward_call(struct gm_call *call, const struct gm_composed *composed,
                              const struct gm_rollouts *rollouts, json_t *lines,
                              struct gm_error *err) GM_MUST_USE;

/* Checks a line of rollouts.jsonl. It fails if its "reward" is not the job's weighted sum of its
   "rewards", or if the caller has the functions in an order that gives them other weights. */
enum gm_status gm_reward_line_check(const struct gm_call *call, const struct gm_job *job,
                                    const json_t *line, struct gm_error *err) GM_MUST_USE;

#endif
