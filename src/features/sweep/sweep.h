/* A sweep runs one job for each combination of some settings, each in a subfolder of --out.

   The jobs are submitted in the grid's order, and fetched as they end. Each subfolder records its
   job's id, as with `submit --out`, so repeating the call resumes an interrupted sweep. */
#ifndef GM_SWEEP_SWEEP_H
#define GM_SWEEP_SWEEP_H

#include "features/buying/buyer.h"

/* Implements gradmill_broker_submit with the option "sweep". Once all jobs have ended, the call has
   a result even if some have failed. The status is then GM_UNTRUSTED if any job's weights cannot be
   trusted, and otherwise that of the first failure. */
enum gm_status gm_sweep_run(struct gm_buyer *buyer, struct gm_error *err) GM_MUST_USE;

#endif
