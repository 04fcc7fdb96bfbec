/* A job, reduced to the numbers by which the rules of this folder decide. The broker and the quote
   both get them from here, so they cannot disagree about a job's size. */
#ifndef GM_RULES_SIZES_H
#define GM_RULES_SIZES_H

#include "job/memory.h"
#include "segment/segment.h"

enum { GM_TASK_KINDS = GM_TASK_PACK + 1 };

/* The most results that wait on a device which runs a whole step: beside a gradient task at [0],
   and beside a reduction of k operands at [k]. */
struct gm_results_waiting {
    uint32_t beside[GM_RECIPE_FANIN + 1];
};
struct gm_results_waiting gm_results_waiting(const struct gm_recipe *recipe);
/* Returns what a device that runs whole steps holds beside a task, which has `operands` if it is a
   reduction. `state_bytes` are the states that the task does not read itself. */
uint64_t gm_step_beside_bytes(const struct gm_results_waiting *waiting, enum gm_task_kind kind,
                              uint32_t operands, uint64_t state_bytes, uint64_t result_bytes);
/* Of the base model, in the types that its weights are stored in. */
uint64_t gm_job_frozen_bytes(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs);

struct gm_job_sizes {
    /* By task kind, of its largest program. Of a DiLoCo job, GRADIENT is a shard of an inner step,
       UPDATE the outer step, and PACK what only replicas run. */
    struct gm_task_memory memory[GM_TASK_KINDS];
    uint64_t upload_bytes[GM_TASK_KINDS];
    uint64_t flops[GM_TASK_KINDS];
    uint64_t trusted_flops[GM_TASK_KINDS]; /* what a trusted worker is paid for (job/cost.h) */

    uint64_t data_bytes; /* that a worker's disk must hold at once */

    /* Of a segment, which for DiLoCo is a replica. */
    uint64_t audit_flops; /* of the task that an audit of a segment verifies, at least */
    struct gm_segment_cost cost;
    uint64_t state_bytes, frozen_bytes;
    uint64_t delivery_bytes; /* uploaded at its end: the state, or a replica's update */
    uint64_t weights_bytes;  /* of a round of DiLoCo; 0: the job does not use DiLoCo */
    struct gm_results_waiting waiting;
};

/* Counts memory as if nothing could be recomputed. */
enum gm_status gm_job_sizes_make(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs,
                                 struct gm_job_sizes *out, struct gm_error *err) GM_MUST_USE;
/* Plans the least memory of gradients and evaluations, which takes some tenths of a second for a
   model of 8B parameters. */
enum gm_status gm_job_sizes_lower(const struct gm_recipe *recipe,
                                  const struct gm_recipe_programs *programs,
                                  struct gm_job_sizes *sizes, struct gm_error *err) GM_MUST_USE;

/* Calls `visit` with each program that a worker may be asked to run for the job. */
typedef enum gm_status gm_job_program_visit(void *ctx, enum gm_task_kind kind,
                                            const struct gm_program *program, struct gm_error *err);
enum gm_status gm_job_programs_visit(const struct gm_recipe_programs *programs,
                                     gm_job_program_visit *visit, void *ctx,
                                     struct gm_error *err) GM_MUST_USE;

/* Finds the gradient program that needs the most memory without recomputation, among the recipe's
   own and those of its length classes. Planning takes long, so that one stands for all. */
enum gm_status gm_job_largest_gradient(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs,
                                       const struct gm_program **out,
                                       struct gm_error *err) GM_MUST_USE;

#endif
