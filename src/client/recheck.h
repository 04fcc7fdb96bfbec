/* The buyer's choice about a job whose weights are in doubt. */
#ifndef GM_CLIENT_RECHECK_H
#define GM_CLIENT_RECHECK_H

#include "client/market.h"

struct gm_recheck_order {
    const char *name;     /* the request's id; NULL: one is drawn */
    bool keep;            /* the weights stay as they are, marked */
    uint64_t budget_nano; /* 0: as much as the recheck can need */
};
/* *needed is false, and nothing is asked for, if no step of the job is in doubt. */
enum gm_status gm_market_recheck(struct gm_market *market, const uint8_t id[static GM_ID_BYTES],
                                 const struct gm_recheck_order *choice, bool *needed,
                                 struct gm_error *err) GM_MUST_USE;

/* GM_UNTRUSTED, with the broker's reason, if the job's weights are in doubt or in dispute. */
enum gm_status gm_job_view_clean(const struct gm_job_view *view, struct gm_error *err) GM_MUST_USE;

#endif
