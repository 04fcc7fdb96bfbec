/* The price quote for a whole sweep, and the division of its budget among the jobs. */
#ifndef GM_SWEEP_TOTAL_H
#define GM_SWEEP_TOTAL_H

#include "features/call/json.h"
#include "features/sweep/grid.h"
#include "roles/client/terms.h"

/* The sum of the price quotes of a sweep's jobs. A zeroed struct is empty. */
struct gm_sweep_total {
    size_t count;
    struct gm_sweep_part {
        json_t *job; /* not owned */
        json_t *quote;
        uint64_t budget_nano;
        /* Jobs with the same hash share one stored base model at the broker. */
        struct gm_hash model;
    } parts[GM_SWEEP_JOBS_MAX];
    struct gm_market_terms terms;
    uint64_t balance_nano, budget_nano;
    double cost_nano, cost_high_nano, seconds;
    bool lacks_seconds;
    uint64_t results_bytes, scratch_bytes;    /* disk space needed on this machine */
    uint64_t broker_bytes, broker_high_bytes; /* storage needed at the broker */
};
void gm_sweep_total_fini(struct gm_sweep_total *total);

/* Gets a price quote for one more job of the grid, and adds it to the total. */
enum gm_status gm_sweep_total_add(struct gm_sweep_total *total, struct gm_market *market,
                                  json_t *job, const struct gm_composed *composed,
                                  struct gm_market_budget budget, struct gm_error *err) GM_MUST_USE;
/* Returns the total as JSON, with a human-readable summary in "text", or NULL without memory. */
json_t *gm_sweep_total_json(const struct gm_sweep_total *total, uint64_t budget_nano,
                            const char *currency);
/* Divides `budget_nano` among the quoted jobs, in proportion to the budgets that their quotes
   suggest, and sets each job's "budget". */
enum gm_status gm_sweep_budget_divide(const struct gm_sweep_total *total, uint64_t budget_nano,
                                      const char *currency, struct gm_error *err) GM_MUST_USE;

#endif
