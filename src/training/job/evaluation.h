/* An evaluation measures the validation loss of one state. It is one task or several, which read
   consecutive slices of the validation data and do not depend on each other. Whoever has their
   results adds them up here, so the loss has the same bits wherever the tasks ran. Pure. */
#ifndef GM_JOB_EVALUATION_H
#define GM_JOB_EVALUATION_H

#include "training/job/graph.h"

/* The tasks of an evaluation are limited, because a dispute opens all traces of a step, and a
   segment's first step may have two evaluations. */
enum { GM_EVALUATION_TASKS_MAX = 1024 };

/* The result of one task: the bits of its outputs GM_OUTPUT_LOSS and GM_OUTPUT_COUNT. */
struct gm_evaluation_part {
    uint32_t outputs[GM_OUTPUT_GRADIENTS];
};

/* Returns the number of tasks in each of the job's evaluations, which is at least 1. */
uint32_t gm_evaluation_task_count(const struct gm_recipe *recipe);
/* Returns how many evaluations a job has if it does not stop early. */
uint32_t gm_evaluation_count(const struct gm_recipe *recipe);
/* Returns the operations of all these evaluations, counted as gm_program_operations does. */
double gm_evaluation_job_operations(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs);

/* Returns the bits of the mean loss, an f32, from the results in the order of their tasks. Every
   NaN has the same bits. */
uint32_t gm_evaluation_loss_bits(const struct gm_evaluation_part *parts, uint32_t count);

#endif
