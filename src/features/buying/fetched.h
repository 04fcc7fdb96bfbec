/* Turns what a broker records of a job into the figures and the log that `train` gives. */
#ifndef GM_BUYING_FETCHED_H
#define GM_BUYING_FETCHED_H

#include "roles/client/market.h"
#include "training/trainer/result/run_facts.h"

/* These convert a broker's step count to weight updates, which the output files count as `train`
 * does. They differ because some steps of a GRPO job only sample. */
uint32_t gm_buyer_update_count(const struct gm_recipe *recipe, uint32_t steps);
uint32_t gm_fetched_update_count(const struct gm_fetched *fetched, uint32_t steps);
/* Counts the federated rounds before the fetched weights that have trained nothing. */
uint32_t gm_fetched_lost_round_count(const struct gm_fetched *fetched);
float gm_fetched_validation_loss(const struct gm_fetched *fetched, uint32_t step);

struct gm_run_facts gm_fetched_facts(const struct gm_fetched *fetched,
                                     const struct gm_reward_history *rewards);
/* Writes the loss log and its plot into the folder. */
enum gm_status gm_fetched_log_write(const struct gm_fetched *fetched,
                                    const struct gm_reward_history *rewards, const char *dir,
                                    struct gm_error *err) GM_MUST_USE;

#endif
