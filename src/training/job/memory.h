/* Estimates the device memory that a worker needs for a task. The broker schedules by these
   figures, and shows them to buyers. The code is pure. */
#ifndef GM_JOB_MEMORY_H
#define GM_JOB_MEMORY_H

#include "training/job/graph.h"

struct gm_task_memory {
    uint64_t plain_bytes; /* The task needs this much if no activation is recomputed. */
    /* The task needs this much with recomputation, including its trace and the device's
       overhead. */
    uint64_t least_bytes;
    /* With recomputation, and as much as possible offloaded to host memory, the task needs
       `offloaded_bytes` on the device and `host_bytes` on the host. */
    uint64_t offloaded_bytes, host_bytes;
    uint64_t host_tensor_bytes; /* the largest tensor in host memory */
};

static inline uint64_t gm_task_outputs_bytes(const struct gm_program *program)
{
    return gm_program_outputs_bytes(program, 0, program->output_count);
}

/* Estimates the memory without recomputation or offloading, in time close to linear in the
   program's size. */
enum gm_status gm_task_memory_estimate_plain(const struct gm_program *program,
                                             struct gm_task_memory *out,
                                             struct gm_error *err) GM_MUST_USE;

/* Lowers the estimates of gm_task_memory_estimate_plain by planning recomputation and offloading,
   which takes some tenths of a second for a model of 8B parameters. The estimates stay unchanged
   for a program that would take much longer to plan. */
enum gm_status gm_task_memory_estimate_least(const struct gm_program *program,
                                             enum gm_profile profile, struct gm_task_memory *memory,
                                             struct gm_error *err) GM_MUST_USE;

/* Raises each figure in `memory` so that it also suffices for the task that `other` describes. */
void gm_task_memory_join(struct gm_task_memory *memory, const struct gm_task_memory *other);

uint64_t gm_task_memory_needed(const struct gm_task_memory *memory, uint64_t host_bytes);

/* Counts the most partial gradients that wait in memory on a device which runs a whole step. Entry
   0 is the count during a gradient task, and entry k the count during a reduction of k operands. */
struct gm_results_waiting {
    uint32_t beside[GM_RECIPE_FANIN + 1];
};
struct gm_results_waiting gm_job_waiting_results_max(const struct gm_recipe *recipe);
/* Returns the memory that a device which runs whole steps holds in addition to a task's own.
   `operands` matters only for a reduction. `state_bytes` is the training state that the task does
   not read itself. */
uint64_t gm_step_resident_bytes(const struct gm_results_waiting *waiting, enum gm_task_kind kind,
                                uint32_t operands, uint64_t state_bytes, uint64_t result_bytes);
/* Returns the size of the frozen base model, in the types that its weights are stored in. */
uint64_t gm_job_frozen_bytes(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs);

/* Finds the gradient program that needs the most memory without recomputation, among the recipe's
   own and its variants for other sequence lengths. Memory planning is slow, so only that program is
   planned. */
enum gm_status gm_job_largest_gradient(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs,
                                       const struct gm_program **out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
