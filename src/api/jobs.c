/* The library's functions for jobs at a broker. */
#include "api/market_options.h"
#include "features/buying/calls.h"
#include "features/pool/folder.h"
#include "features/sweep/calls.h"

gradmill_status gradmill_broker_submit(gradmill_context *context, gradmill_broker *broker,
                                       const char *job_file, gradmill_options options)
{
    return gm_broker_submit_call(context, broker, job_file, options);
}

gradmill_status gradmill_broker_jobs(gradmill_context *context, gradmill_broker *broker)
{
    return gm_buyer_run(context, broker, "status", NULL, NULL, NULL, gm_buyer_jobs_list);
}

gradmill_status gradmill_job_status(gradmill_context *context, gradmill_broker *broker,
                                    const char *job)
{
    if (broker == NULL && gm_pool_folder_has_run(job))
        return gm_pool_folder_status(context, job);
    return gm_job_status_call(context, broker, job);
}

gradmill_status gradmill_job_watch(gradmill_context *context, gradmill_broker *broker,
                                   const char *job)
{
    return gm_job_watch_call(context, broker, job);
}

gradmill_status gradmill_job_cancel(gradmill_context *context, gradmill_broker *broker,
                                    const char *job)
{
    if (broker == NULL && gm_pool_folder_has_run(job))
        return gm_pool_folder_cancel(context, job);
    return gm_buyer_run(context, broker, "cancel", NULL, NULL, job, gm_buyer_job_cancel);
}

gradmill_status gradmill_broker_cancel(gradmill_context *context, gradmill_broker *broker,
                                       const char *name)
{
    return gm_buyer_run(context, broker, "cancel", NULL, NULL, name, gm_buyer_all_cancel);
}

const struct gm_option gm_budget_options[] = {
    GM_BUDGET_OPTIONS, GM_ID_OPTION, {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_job_budget(gradmill_context *context, gradmill_broker *broker,
                                    const char *job, const char *credits, gradmill_options options)
{
    return gm_buyer_run_with(context, broker, "budget", gm_budget_options, options, job, credits,
                             gm_buyer_budget_add);
}

gradmill_status gradmill_job_priority(gradmill_context *context, gradmill_broker *broker,
                                      const char *job, const char *priority)
{
    return gm_buyer_run_with(context, broker, "priority", NULL, NULL, job, priority,
                             gm_buyer_priority_set);
}

gradmill_status gradmill_job_recheck(gradmill_context *context, gradmill_broker *broker,
                                     const char *job, gradmill_options options)
{
    return gm_job_recheck_call(context, broker, job, options);
}

gradmill_status gradmill_job_fetch(gradmill_context *context, gradmill_broker *broker,
                                   const char *job, gradmill_options options)
{
    if (broker == NULL && gm_pool_folder_has_run(job))
        return gm_pool_folder_fetch(context, job, options);
    return gm_job_fetch_call(context, broker, job, options);
}
