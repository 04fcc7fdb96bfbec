/* Finalizes a cancelled sweep over SSH. It leaves a record in which no job is running, and the
   comparison of the jobs, so that the train command can repeat or extend the sweep like a finished
   one. */
#ifndef GM_POOL_SWEEP_CANCEL_H
#define GM_POOL_SWEEP_CANCEL_H

#include "features/pool/results.h"

/* The jobs' models must have been fetched with `results`. A job that has neither ended nor got a
   model loses its submission file, so that the train command starts it afresh. `summary` gets the
   fields of the comparison (sweep/compare.h). */
enum gm_status gm_pool_sweep_cancel(const struct gm_pool_results *results, const char *out,
                                    json_t *summary, struct gm_error *err) GM_MUST_USE;

#endif
