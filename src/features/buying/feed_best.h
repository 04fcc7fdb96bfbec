/* Maintains the folder best/ of a GRPO job that runs at a broker. Only the buyer knows which step
   has the best reward, so it downloads those weights before it supplies the next step's data. */
#ifndef GM_BUYING_FEED_BEST_H
#define GM_BUYING_FEED_BEST_H

#include "features/buying/submission.h"
#include "features/train/rewards.h"

/* Replaces best/ by the weights after the broker's `step`, which has the best reward so far. */
enum gm_status gm_feed_best_save(const struct gm_submission *submission, uint32_t step,
                                 const struct gm_reward_history *rewards,
                                 struct gm_error *err) GM_MUST_USE;
/* Returns whether best/ has the weights with the best reward. It may not after the job was rolled
   back. */
bool gm_feed_best_is_saved(const char *folder, const struct gm_reward_history *rewards);
/* Removes best/ if its weights are not those of the best recorded step, since they may be
   forged. */
void gm_feed_best_stale_remove(const struct gm_submission *submission,
                               const struct gm_reward_history *rewards);

#endif
