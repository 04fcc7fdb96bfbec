/* Interrupts the thread pool in the middle of a job. The job's caller and long-running work items
   can both ask whether that has happened. */
#ifndef GM_CPU_POOL_HALT_H
#define GM_CPU_POOL_HALT_H

#include <stdatomic.h>

struct gm_pool;

/* Makes the pool skip all work items that have not begun when *stop becomes true, so the caller
   must check *stop after each job. With NULL, no items are skipped. */
void gm_pool_heed(struct gm_pool *pool, const atomic_bool *stop);
/* Whether the pool's stop flag is set, so that the current job's result will be discarded. Returns
   false for a NULL pool. */
bool gm_pool_is_halted(const struct gm_pool *pool);

#endif
