/* The library's functions for running a worker. */
#include "api/worker_options.h"
#include "features/lending/calls.h"
#include "features/lending/state.h"

const struct gm_option gm_worker_options[] = {
    GM_WORKER_OPTIONS,
    GM_WORKER_MACHINE_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

gradmill_status gradmill_worker_open(gradmill_context *context, const char *line,
                                     gradmill_options options, gradmill_worker **worker)
{
    if (worker != NULL)
        *worker = NULL;
    return gm_call_run(context, "worker", gm_worker_options, options, gm_provider_open,
                       &(struct gm_provider_opening){line, worker});
}

void gradmill_worker_close(gradmill_worker *worker)
{
    gm_provider_close(worker);
}

gradmill_status gradmill_worker_run(gradmill_context *context, gradmill_worker *worker)
{
    return gm_call_run(context, "worker", NULL, NULL, gm_provider_run, worker);
}

gradmill_status gradmill_worker_status(gradmill_context *context, gradmill_worker *worker)
{
    return gm_call_run(context, "worker", NULL, NULL, gm_provider_status_get, worker);
}

void gradmill_worker_pause(gradmill_worker *worker)
{
    if (worker != NULL)
        gm_lending_event_send(&worker->lending, GM_LIMITS_GIVE_BACK, 0);
}

void gradmill_worker_resume(gradmill_worker *worker)
{
    if (worker != NULL)
        gm_lending_event_send(&worker->lending, GM_LIMITS_CONTINUE, 0);
}
