/* The option with which several verbs change a job file's settings. */
#ifndef GM_API_JOB_OPTIONS_H
#define GM_API_JOB_OPTIONS_H

#include "api/args.h"
#include "model/job/job_source.h"

#define GM_SET_OPTION                                                                              \
    {                                                                                              \
        "--set", "FIELD=VALUE",                                                                    \
            "change a field of the job file, such as train.epochs=2; may be given several times",  \
            NULL                                                                                   \
    }

/* The job file at `path` with every --set. */
struct gm_job_source gm_args_job(const struct gm_args *args, const char *path);

#endif
