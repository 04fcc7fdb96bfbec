/* Downloads a job's weights as part of another library call. */
#ifndef GM_BUYER_FETCH_H
#define GM_BUYER_FETCH_H

#include "buyer/buyer.h"
#include "rollout/reward_history.h"

/* Converts a broker's step count to weight updates, which the output files count as `train` does.
   They differ because some steps of a GRPO job only sample. */
uint32_t gm_buyer_update_count(const struct gm_recipe *recipe, uint32_t steps);

/* Writes the weights after the broker's `step` as a model, without logs or warnings. `dir` is
   inside the job's --out folder. */
enum gm_status gm_buyer_checkpoint_fetch(struct gm_buyer *buyer,
                                         const uint8_t id[static GM_ID_BYTES], uint32_t step,
                                         const struct gm_reward_history *rewards, const char *dir,
                                         struct gm_error *err) GM_MUST_USE;
/* Works like gradmill_job_fetch with only the option "out". The caller owns the result *out. */
enum gm_status gm_buyer_weights_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                      const char *dir, json_t **out,
                                      struct gm_error *err) GM_MUST_USE;

#endif
