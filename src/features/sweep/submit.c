/* Implements `submit`, which sends either a sweep or a single job to the broker. */
#include "features/buying/calls.h"
#include "features/buying/options.h"
#include "features/sweep/calls.h"
#include "features/sweep/sweep.h"

static enum gm_status submit(struct gm_buyer *buyer, struct gm_error *err)
{
    return gm_args_has(&buyer->call->args, "--sweep") ? gm_sweep_run(buyer, err)
                                                      : gm_buyer_job_submit(buyer, err);
}

gradmill_status gm_broker_submit_call(gradmill_context *context, gradmill_broker *broker,
                                      const char *job_file, gradmill_options options)
{
    return gm_buyer_run(context, broker, "submit", gm_submit_options, options, job_file, submit);
}
