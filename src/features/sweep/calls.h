/* The implementation behind the public library's function for submitting a job or a sweep. */
#ifndef GM_SWEEP_CALLS_H
#define GM_SWEEP_CALLS_H

#include "features/call/context.h"

/* Implements gradmill_broker_submit. It is declared here because the code for worker pools calls it
   too. */
gradmill_status gm_broker_submit_call(gradmill_context *context, gradmill_broker *broker,
                                      const char *job_file, gradmill_options options);

#endif
