/* Fair share: which of two jobs gets a worker. Buyers take turns in proportion to their weights,
   corrected by their past usage; a buyer's own jobs go by priority, and then take turns as well.
   docs/reference/quotas.md states the rules. */
#ifndef GM_BROKER_JOBS_SHARE_H
#define GM_BROKER_JOBS_SHARE_H

#include "roles/broker/state/state.h"

/* A job that competes for a worker. */
struct gm_broker_claim {
    const struct gm_broker_job *job;
    /* This penalty, in operations, applies if the worker would first have to fetch the job's
       model. */
    uint64_t detour_flops;
};
bool gm_broker_claim_precedes(struct gm_broker_claim a, struct gm_broker_claim b);
/* Whether job `a` gets a worker before job `b`, if neither needs a model to be fetched. */
bool gm_broker_job_precedes(const struct gm_broker_job *a, const struct gm_broker_job *b);

/* Work is charged when it is leased, so a segment counts in full while it runs. What it has left
   undone at its end is refunded. */
void gm_broker_share_charge(struct gm_broker *broker, struct gm_broker_job *job,
                            struct gm_broker_lease *lease, uint64_t flops);
void gm_broker_share_refund(const struct gm_broker *broker, struct gm_broker_job *job,
                            const struct gm_broker_lease *lease, uint64_t flops);

/* Sets the job's priority. It starts level with its owner's other jobs of that priority, neither
   ahead of them nor behind. */
void gm_broker_priority_set(const struct gm_broker *broker, struct gm_broker_job *job,
                            uint64_t priority);

/* Decays every buyer's past usage, and recomputes the buyers' weights and fair-share factors. */
void gm_broker_shares_refresh(struct gm_broker *broker, uint64_t unix_ms);
/* Whether the buyer's usage has decayed so far that it may be forgotten. */
bool gm_broker_usage_has_decayed(const struct gm_broker *broker,
                                 const struct gm_broker_buyer *buyer);

#endif
