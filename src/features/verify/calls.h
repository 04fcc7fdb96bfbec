/* The implementations of the library's public functions for verification. */
#ifndef GM_VERIFY_CALLS_H
#define GM_VERIFY_CALLS_H

#include "features/call/context.h"

enum gm_status gm_verify_run(struct gm_call *call, void *path, struct gm_error *err) GM_MUST_USE;

/* Implements gradmill_job_verify. It is declared here because src/features/pool calls it too. */
gradmill_status gm_job_verify_call(gradmill_context *context, gradmill_broker *broker,
                                   const char *job, gradmill_options options);

#endif
