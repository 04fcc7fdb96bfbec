/* The billed cost of a job's work. An ordinary worker's tasks are billed by their operations. A
   trusted worker also sums gradients and stores results, where memory traffic takes longer than the
   arithmetic, so its bytes count too. */
#ifndef GM_JOB_COST_H
#define GM_JOB_COST_H

#include "training/job/graph.h"

/* A price is quoted for this many operations, which is one TFLOPS for an hour. */
#define GM_COST_UNIT UINT64_C(3600000000000000)

/* The pay formula, for broker and worker alike: what the operations cost at the price, in
   nano-credits, rounded down and at most GM_COST_NANO_MAX. `rest` carries what is less than a
   nano-credit from one call to the next. */
#define GM_COST_NANO_MAX (UINT64_MAX / 4)
uint64_t gm_cost_nano(uint64_t flops, uint64_t price, uint64_t *rest);
/* Returns the most that gm_cost_nano can give, whatever its `rest`. A budget reserves this. */
uint64_t gm_cost_max_nano(uint64_t flops, uint64_t price);

/* Each byte that a trusted worker moves is billed as this many operations, which a CPU computes in
   the time that it takes to load one byte from memory. */
enum { GM_COST_FLOPS_A_BYTE = 100 };

/* Returns the billed operations of a program on a trusted worker: its arithmetic or the cost of
   moving its input and output tensors, whichever is larger. The result saturates. */
uint64_t gm_cost_trusted_flops(const struct gm_program *program);

/* Returns the billed operations of a task, on a trusted worker or on any other. Quotes,
   reservations and pay all come from here, so that a budget covers what it has admitted. */
uint64_t gm_cost_task_flops(const struct gm_recipe *recipe,
                            const struct gm_recipe_programs *programs, struct gm_task_id id,
                            bool trusted);

/* Returns the number of gradient tasks of a shard. Under secure aggregation a site has a second
   one, at level 1, with which it helps to unmask the sum. */
static inline uint32_t gm_cost_gradient_levels(const struct gm_recipe *recipe)
{
    return recipe->keys != NULL ? 2 : 1;
}

/* Returns for how many untrusted workers a budget reserves the pay of a task, beside that of one
   trusted worker. `payee_count` is the number of keys that the buyer has named with --pay. */
uint32_t gm_cost_reserved_runs(const struct gm_recipe *recipe, enum gm_task_kind kind,
                               size_t payee_count);

/* Returns the billed operations of the sites' tasks in one round of a federated job, if
   `payee_count` keys are paid and each holds one dataset. It is 0 for other jobs. */
double gm_cost_sites_flops(const struct gm_recipe *recipe,
                           const struct gm_recipe_programs *programs, size_t payee_count);

/* Returns the billed operations of one step's gradient reductions and its optimizer update, as
   gm_cost_trusted_flops counts them. */
double gm_cost_reduce_update_flops(const struct gm_recipe *recipe,
                                   const struct gm_recipe_programs *programs);

/* Estimates the operations of a whole job, to tell the user beforehand. It assumes that nothing is
   recomputed except the tasks that are drawn for replays, and leaves out the pay of sites. */
double gm_cost_job_flops(const struct gm_recipe *recipe, const struct gm_recipe_programs *programs);

#endif
