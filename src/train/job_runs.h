/* The programs that a device runs for a job, each with the tensors that the device holds at the
   fullest moment at which it runs. This is the input of the job's memory plan. */
#ifndef GM_TRAIN_JOB_RUNS_H
#define GM_TRAIN_JOB_RUNS_H

#include "train/job_memory.h"

struct gm_job_run {
    const struct gm_program *program; /* NULL: the job has none, and the rest is zero */
    enum gm_profile profile;
    bool rare;           /* it runs once in a job or in a round of DiLoCo */
    uint32_t task_count; /* of a gradient, in one step of the job file */
    /* Neither of these counts frozen weights. */
    uint64_t own_bytes;  /* the task's input and output tensors */
    uint64_t held_bytes; /* those and all others */
};

enum { GM_JOB_RUNS_MAX = GM_BUDGET_PROGRAMS + GM_RECIPE_FANIN + 4 };

struct gm_job_runs {
    /* Those that run the model come first, in their places in a budget. */
    struct gm_job_run list[GM_JOB_RUNS_MAX];
    uint32_t count;
    uint64_t params_bytes, frozen_bytes, result_bytes;
    uint64_t sampling_bytes; /* held while answers are sampled */
};

enum gm_status gm_job_runs_list(const struct gm_memory_request *request, bool parks,
                                struct gm_job_runs *out, struct gm_error *err) GM_MUST_USE;

#endif
