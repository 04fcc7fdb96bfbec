/* A step of GRPO in one process: answers from the present weights, and once they have rewards, an
   update from them.

   The prompts are taken in the order of the recipe's slice. An answer's number, which with the seed
   decides its random draws, is the step times the batch, plus its place in the batch. */
#ifndef GM_TRAIN_LOCAL_ROLLOUTS_H
#define GM_TRAIN_LOCAL_ROLLOUTS_H

#include "rollout/episodes.h"
#include "rollout/grpo.h"
#include "rollout/schedule.h"
#include "train/local/local_job.h"

/* The state stays as it is, also after a failure. gm_local_rollouts_fini follows in any case. */
enum gm_status gm_local_rollouts_sample(struct gm_local *local, struct gm_rollout_batch batch,
                                        struct gm_rollouts *out, struct gm_error *err) GM_MUST_USE;
/* The same for a job with tools. It gives the batch's episodes their prompts. */
enum gm_status gm_local_episodes_sample(struct gm_local *local, struct gm_rollout_batch batch,
                                        struct gm_episodes *episodes, struct gm_rollouts *out,
                                        struct gm_error *err) GM_MUST_USE;
void gm_local_rollouts_fini(struct gm_rollouts *rollouts);

/* As gm_local_step. Only the shards that the packed answers fill are computed. */
enum gm_status gm_local_rollouts_step(struct gm_local *local, const struct gm_rollouts *rollouts,
                                      struct gm_error *err) GM_MUST_USE;

#endif
