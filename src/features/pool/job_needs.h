/* What a job of `train --ssh` needs of the hosts and of this machine, as far as that is known
   before anything large is transferred. */
#ifndef GM_POOL_JOB_NEEDS_H
#define GM_POOL_JOB_NEEDS_H

#include "features/call/context.h"
#include "features/pool/hosts.h"
#include "features/sweep/grid.h"
#include "verification/rules/sizes.h"

struct gm_job_needs {
    struct gm_host_need host;
    bool has_twins, has_adapter;
    enum gm_profile native; /* A host's GPUs need tensor cores for this, unless it is exact. */
    /* In a sweep, this names the job and its subfolder. Otherwise it is empty. */
    char name[GM_HOST_WORD_CHARS + 1];
    /* The base model has to be downloaded first. Only its download size is known then, and none of
       the other figures. */
    bool lacks_base;
    struct gm_hub_model base;
    /* This machine still has to download this much. It is also set in a dry run. */
    uint64_t pull_bytes;

    struct gm_job_sizes sizes;
    uint64_t data_bytes, weights_bytes;
    bool is_fed, only_answers;
    uint32_t save_every;
};

/* The needs of a single job, or of all jobs of a sweep. */
struct gm_run_needs {
    size_t count;
    struct gm_job_needs jobs[GM_SWEEP_JOBS_MAX];
};

/* Works out the needs by reading the jobs and their data, but no weights. */
enum gm_status gm_run_needs_find(struct gm_call *call, const char *job_path,
                                 struct gm_run_needs *out, struct gm_error *err) GM_MUST_USE;
/* Returns the job that needs the most disk on a host, or one whose base model has to be
   downloaded. */
const struct gm_job_needs *gm_run_needs_largest(const struct gm_run_needs *run);
/* Returns GM_NO_SPACE if this machine lacks the disk space for the run, whose pool is in
   `folder`. */
enum gm_status gm_run_needs_disks_check(const struct gm_run_needs *run, const char *folder,
                                        struct gm_error *err) GM_MUST_USE;
/* Returns whether the job may fit these devices, if they recompute activations and use half of the
   host's memory. */
bool gm_job_needs_fit_devices(const struct gm_job_needs *needs,
                              const struct gm_host_devices *devices);

#endif
