/* Runs a step of GRPO in one process: it generates completions with the current weights, and once
   they have rewards, updates the weights from them.

   The prompts are taken in the order of the recipe's slice. A completion's number, which together
   with the seed decides its random draws, is the step times the batch size, plus its index in the
   batch. */
#ifndef GM_TRAINER_LOCAL_LOCAL_ROLLOUTS_H
#define GM_TRAINER_LOCAL_LOCAL_ROLLOUTS_H

#include "training/rollout/episodes.h"
#include "training/rollout/grpo.h"
#include "training/rollout/schedule.h"
#include "training/trainer/local/local_job.h"

/* Generates the completions of one batch. The training state is unchanged, even after a failure.
   Call gm_local_rollouts_fini in any case. */
enum gm_status gm_local_rollouts_sample(struct gm_local *local, struct gm_rollout_batch batch,
                                        struct gm_rollouts *out, struct gm_error *err) GM_MUST_USE;
/* Like gm_local_rollouts_sample, for a job with tool calls. It also sets the prompts of the batch's
   episodes. */
enum gm_status gm_local_episodes_sample(struct gm_local *local, struct gm_rollout_batch batch,
                                        struct gm_episodes *episodes, struct gm_rollouts *out,
                                        struct gm_error *err) GM_MUST_USE;
void gm_local_rollouts_fini(struct gm_rollouts *rollouts);

/* Updates the weights from rewarded completions, like gm_local_step. It computes only as many
   shards as the packed completions fill. */
enum gm_status gm_local_rollouts_step(struct gm_local *local, const struct gm_rollouts *rollouts,
                                      struct gm_error *err) GM_MUST_USE;

#endif
