/* Implements gradmill_train with --ssh, which works like `submit --out` at a private pool of those
   hosts. */
#ifndef GM_POOL_TRAIN_H
#define GM_POOL_TRAIN_H

#include "features/call/context.h"

/* The result is that of gradmill_job_fetch, with that of gradmill_job_verify as "verify". With
   --dry-run or --sweep, it is that of gradmill_broker_submit. There is a result even if the job's
   weights may depend on a wrong step. */
enum gm_status gm_train_over_ssh(struct gm_call *call, const char *job_path,
                                 struct gm_error *err) GM_MUST_USE;

#endif
