/* The billed cost of a job's work. A worker's counts by its operations; a trusted worker also sums
   up and stores, where moving the numbers takes longer than computing them. */
#ifndef GM_JOB_COST_H
#define GM_JOB_COST_H

#include "job/graph.h"

/* Prices are for so many operations: what one TFLOPS does in an hour. */
#define GM_COST_UNIT UINT64_C(3600000000000000)

/* The pay formula, for broker and worker alike: what the operations cost at the price, in
   nano-credits, rounded down and at most GM_COST_NANO_MAX. `rest` carries what is less than a
   nano-credit from one call to the next. */
#define GM_COST_NANO_MAX (UINT64_MAX / 4)
uint64_t gm_cost_nano(uint64_t flops, uint64_t price, uint64_t *rest);

/* A byte that a trusted worker moves counts for so many operations: what a CPU does in the time in
   which its memory brings one. */
enum { GM_COST_FLOPS_A_BYTE = 100 };

/* Operations, or the bytes of all tensors in and out, whichever counts for more; saturates. */
uint64_t gm_cost_trusted_flops(const struct gm_program *program);

/* The same of a step's reductions and its update. */
double gm_cost_sums_flops(const struct gm_recipe *recipe,
                          const struct gm_recipe_programs *programs);

/* All of a job, if nothing has to be done again but what is drawn for replays: a figure to tell
   people beforehand. */
double gm_cost_job_flops(const struct gm_recipe *recipe, const struct gm_recipe_programs *programs);

#endif
