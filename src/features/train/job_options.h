/* The options with which several commands change a job file's settings. */
#ifndef GM_TRAIN_JOB_OPTIONS_H
#define GM_TRAIN_JOB_OPTIONS_H

#include "features/call/args.h"
#include "training/model/job/job_source.h"

#define GM_SET_OPTION                                                                              \
    {                                                                                              \
        "--set", "FIELD=VALUE",                                                                    \
            "change a field of the job file, such as train.epochs=2; may be given several times",  \
            NULL                                                                                   \
    }

/* clang-format off */
#define GM_SWEEP_OPTION                                                                            \
    {"--sweep", "FIELD=VALUES",                                                                    \
     "run a job for each value, as in train.optimizer.lr=1e-4,3e-4, in a subfolder of --out, and " \
     "compare them; may be given several times, for a grid of at most 32 jobs",                    \
     NULL}
/* clang-format on */

/* Returns the source of a job: the job file at `path`, changed by every --set option. */
struct gm_job_source gm_args_job(const struct gm_args *args, const char *path);

#endif
