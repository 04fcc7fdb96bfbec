/* Packs one epoch for data/batching.c: samples are assigned to rows at random, and then swapped
   ("traded") until every row and task is within its limits. Internal to this folder. */
#ifndef GM_DATA_TRADING_H
#define GM_DATA_TRADING_H

#include "training/data/batching.h"

struct gm_trading {
    const struct gm_batching_request *request;
    /* shape.length limits a row's tokens, and shape.head, unless it is 0, a task's targets. */
    struct gm_batching plan;
    uint32_t own_max;  /* the limit on a task's tokens outside shared prefixes, or 0 for none */
    uint64_t rows_max; /* the most rows that a plan may have in an epoch */
    uint32_t
        *rows; /* each piece's row, as in gm_batching_rows_assign; the caller provides the array */
    int64_t *tokens;        /* the tokens in each row */
    int64_t *targets, *own; /* each task's targets, and its tokens outside shared prefixes */
    uint64_t random;
    /* The random generator's state DRAWS_AHEAD and twice that many draws ahead, for prefetching. */
    uint64_t ahead[2];
};

/* Returns false if out of memory. Otherwise the caller must call gm_trading_fini. */
bool gm_trading_init(struct gm_trading *e, const struct gm_batching_request *request) GM_MUST_USE;
void gm_trading_fini(struct gm_trading *e);

/* Assigns the samples to random rows for epoch `number`. */
void gm_trading_samples_assign(struct gm_trading *e, uint32_t number);
/* Resumes work on epoch `number`, recomputing the loads from the assignment in `rows`. */
void gm_trading_epoch_state_reset(struct gm_trading *e, uint32_t number);
/* Swaps samples until all limits hold, and returns true, or gives up after `patience` sweeps
   without progress. The rows must fit their length before `own_max` is set, and both limits must
   hold before shape.head is set. */
bool gm_trading_swap_until_fit(struct gm_trading *e, uint32_t patience);

/* These return the most samples, and the most distinct tokens, in any task. Both overwrite the load
   arrays, so call gm_trading_epoch_state_reset before swapping again. */
uint32_t gm_trading_max_task_samples(struct gm_trading *e);
uint64_t gm_trading_max_distinct_tokens(struct gm_trading *e);

#endif
