/* One epoch of data/batching.c: samples are dealt out at random, and then trade places until every
   row and task is within its limits. Internal to this folder. */
#ifndef GM_DATA_TRADING_H
#define GM_DATA_TRADING_H

#include "data/batching.h"

struct gm_trading {
    const struct gm_batching_request *request;
    struct gm_batching plan; /* its length, and its head unless that is 0, are limits */
    uint32_t own_max;        /* the limit of a task's own tokens, unless it is 0 */
    uint64_t rows_max;       /* that a plan may have in an epoch */
    uint32_t *rows;          /* as in gm_batching_place; the caller provides them */
    int64_t *tokens;         /* by row */
    int64_t *targets, *own;  /* by task */
    uint64_t random;
    uint64_t ahead[2]; /* the generator's states some draws later, and twice as many */
};

/* Returns false without memory. Otherwise call gm_trading_fini. */
bool gm_trading_init(struct gm_trading *e, const struct gm_batching_request *request) GM_MUST_USE;
void gm_trading_fini(struct gm_trading *e);

/* Deals out the samples of the epoch with this number. */
void gm_trading_deal(struct gm_trading *e, uint32_t number);
/* Continues with the places that `rows` has. */
void gm_trading_resume(struct gm_trading *e, uint32_t number);
/* Returns whether everything came within the limits before so many sweeps without progress. The
   rows must be within their limit before `own_max` is set, and both before the head is. */
bool gm_trading_settle(struct gm_trading *e, uint32_t patience);

/* The most samples in a task, and the most distinct tokens. Both use the loads as counters, so
   trading has to be resumed after them. */
uint32_t gm_trading_samples_most(struct gm_trading *e);
uint64_t gm_trading_distinct_most(struct gm_trading *e);

#endif
