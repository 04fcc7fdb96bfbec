/* Submits a job whose data the buyer supplies step by step, as in GRPO, and supplies it until the
   job ends.

   The folder --out keeps the submission's id and the rewards. The broker has everything else, so
   repeating the call resumes the job after any interruption, and nothing is computed twice. */
#ifndef GM_BUYING_FEED_H
#define GM_BUYING_FEED_H

#include "features/buying/buyer.h"

enum gm_status gm_buyer_fed_job_run(struct gm_buyer *buyer, const struct gm_composed *composed,
                                    const char *folder, struct gm_market_budget budget,
                                    struct gm_market_sent *sent, struct gm_error *err) GM_MUST_USE;

#endif
