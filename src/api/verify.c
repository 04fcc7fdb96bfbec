/* The library's functions for verification. */
#include "api/verify_options.h"
#include "features/pool/folder.h"
#include "features/verify/calls.h"

const struct gm_option gm_verify_options[] = {GM_VERIFY_KEY_OPTION,     GM_VERIFY_UNPACK_OPTION,
                                              GM_VERIFY_INPUT_OPTIONS,  GM_VERIFY_REPLAY_OPTION,
                                              GM_VERIFY_BROKER_OPTIONS, GM_DEVICES_OPTIONS,
                                              {NULL, NULL, NULL, NULL}};

gradmill_status gradmill_verify(gradmill_context *context, const char *path,
                                gradmill_options options)
{
    return gm_call_run(context, "verify", gm_verify_options, options, gm_verify_run, (void *)path);
}

gradmill_status gradmill_job_verify(gradmill_context *context, gradmill_broker *broker,
                                    const char *job, gradmill_options options)
{
    if (broker == NULL && gm_pool_folder_has_run(job))
        return gm_pool_folder_verify(context, job, options);
    return gm_job_verify_call(context, broker, job, options);
}
