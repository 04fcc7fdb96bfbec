/* Downloads a job's weights as part of another library call. */
#ifndef GM_BUYING_FETCH_H
#define GM_BUYING_FETCH_H

#include "features/buying/buyer.h"
#include "features/buying/fetched.h"
#include "training/trainer/result/result_folder.h"

/* Makes the weights after the broker's `step` the subfolder best/ of the open folder. `rewards` is
 * NULL for a job without them. */
enum gm_status gm_buyer_best_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                   uint64_t step, const struct gm_reward_history *rewards,
                                   struct gm_result_folder *folder,
                                   struct gm_error *err) GM_MUST_USE;
/* Works like gradmill_job_fetch with only the option "out". The caller owns the result *out. */
enum gm_status gm_buyer_weights_fetch(struct gm_buyer *buyer, const uint8_t id[static GM_ID_BYTES],
                                      const char *dir, json_t **out,
                                      struct gm_error *err) GM_MUST_USE;

#endif
