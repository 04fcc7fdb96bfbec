/* Checks early that a finished sweep which is repeated or extended still has the same settings and
   data. Its broker would notice a change too, but only after the hosts have been set up. */
#ifndef GM_POOL_SWEEP_CHECK_H
#define GM_POOL_SWEEP_CHECK_H

#include "features/call/context.h"

/* Returns GM_EXISTS if `out` has results that are not those of the call's sweep. This hashes the
   jobs' files. */
enum gm_status gm_pool_sweep_check(struct gm_call *call, const char *job_path, const char *out,
                                   struct gm_error *err) GM_MUST_USE;

#endif
