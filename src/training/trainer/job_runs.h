/* Lists the programs that a device runs for a job, each with the most tensor memory that the device
   holds while it runs. This list is the input of the job's memory plan. */
#ifndef GM_TRAINER_JOB_RUNS_H
#define GM_TRAINER_JOB_RUNS_H

#include "training/trainer/job_memory.h"

struct gm_job_run {
    /* NULL if the job has no such program; the other members are then zero. */
    const struct gm_program *program;
    enum gm_profile profile;
    bool rare;           /* The program runs only once per job or per DiLoCo round. */
    uint32_t task_count; /* for a gradient program, its tasks in one training step */
    /* Neither of the two sizes below counts frozen weights. */
    uint64_t own_bytes;  /* the task's input and output tensors */
    uint64_t held_bytes; /* `own_bytes` plus all other tensors that are held meanwhile */
};

enum { GM_JOB_RUNS_MAX = GM_BUDGET_PROGRAMS + GM_RECIPE_FANIN + 4 };

struct gm_job_runs {
    /* The programs that run the model come first, at the indexes GM_BUDGET_GRADIENT and so on. */
    struct gm_job_run list[GM_JOB_RUNS_MAX];
    uint32_t count;
    uint64_t params_bytes, frozen_bytes, result_bytes;
    uint64_t sampling_bytes; /* the tensors that are held while text is generated */
};

enum gm_status gm_job_runs_list(const struct gm_memory_request *request, bool parks,
                                struct gm_job_runs *out, struct gm_error *err) GM_MUST_USE;

#endif
