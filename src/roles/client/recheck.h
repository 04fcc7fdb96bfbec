/* Lets a buyer recompute or accept a job's doubtful weights, which depend on unverified results of
   a worker that later cheated or was contradicted. */
#ifndef GM_CLIENT_RECHECK_H
#define GM_CLIENT_RECHECK_H

#include "roles/client/market.h"

struct gm_recheck_order {
    const char *name; /* the request's id, or NULL for a random one */
    bool keep;        /* Keep the weights without recomputing them; they stay marked as doubtful. */
    uint64_t budget_nano; /* the most to spend, or 0 for as much as the recheck can need */
};
/* Sends the buyer's choice to the broker. If no step is doubtful or disputed, nothing is requested
   and *needed is false. */
enum gm_status gm_market_job_recheck_request(struct gm_market *market,
                                             const uint8_t id[static GM_ID_BYTES],
                                             const struct gm_recheck_order *choice, bool *needed,
                                             struct gm_error *err) GM_MUST_USE;

/* Returns GM_UNTRUSTED, with the broker's reason, if the job's weights are doubtful or disputed. */
enum gm_status gm_job_view_clean(const struct gm_job_view *view, struct gm_error *err) GM_MUST_USE;
/* Decides whether the weights after `step` may be delivered, where UINT64_MAX stands for the
   latest. They may if they precede every doubtful and disputed step, or if the buyer has chosen to
   keep them in view of what is known now. Otherwise it returns GM_UNTRUSTED. */
enum gm_status gm_job_view_usable(const struct gm_job_view *view, uint64_t step,
                                  struct gm_error *err) GM_MUST_USE;

#endif
