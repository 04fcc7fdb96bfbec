/* gradmill verify JOB: how a job's results were checked, what follows from it, and, on request, the
   buyer's own replays. */
#ifndef GM_CLI_VERIFY_VERIFY_JOB_H
#define GM_CLI_VERIFY_VERIFY_JOB_H

#include "api/args.h"

/* Ends with GM_UNTRUSTED when what the buyer computed again was not right. */
enum gm_status gm_verify_job(const struct gm_args *args, struct gm_error *err) GM_MUST_USE;

#endif
