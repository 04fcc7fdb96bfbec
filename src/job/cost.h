/* The billed cost of a job's work. An ordinary worker's tasks are billed by their operations. A
   trusted worker also sums gradients and stores results, where memory traffic takes longer than the
   arithmetic, so its bytes count too. */
#ifndef GM_JOB_COST_H
#define GM_JOB_COST_H

#include "job/graph.h"

/* A price is quoted for this many operations, which is one TFLOPS for an hour. */
#define GM_COST_UNIT UINT64_C(3600000000000000)

/* The pay formula, for broker and worker alike: what the operations cost at the price, in
   nano-credits, rounded down and at most GM_COST_NANO_MAX. `rest` carries what is less than a
   nano-credit from one call to the next. */
#define GM_COST_NANO_MAX (UINT64_MAX / 4)
uint64_t gm_cost_nano(uint64_t flops, uint64_t price, uint64_t *rest);

/* Each byte that a trusted worker moves is billed as this many operations, which a CPU computes in
   the time that it takes to load one byte from memory. */
enum { GM_COST_FLOPS_A_BYTE = 100 };

/* Returns the billed operations of a program on a trusted worker: its arithmetic or the cost of
   moving its input and output tensors, whichever is larger. The result saturates. */
uint64_t gm_cost_trusted_flops(const struct gm_program *program);

/* Returns the billed operations of one step's gradient reductions and its optimizer update, as
   gm_cost_trusted_flops counts them. */
double gm_cost_reduce_update_flops(const struct gm_recipe *recipe,
                                   const struct gm_recipe_programs *programs);

/* Estimates the operations of a whole job, to tell the user beforehand. It assumes that nothing is
   recomputed except the tasks that are drawn for replays. */
double gm_cost_job_flops(const struct gm_recipe *recipe, const struct gm_recipe_programs *programs);

#endif
