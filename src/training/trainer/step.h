/* What comes between a step's gradients and the next state, task after task on one device: `train`
   does it for every step, a buyer for one. A step of a DiLoCo job is a round, and its shards are
   the replicas. */
#ifndef GM_TRAINER_STEP_H
#define GM_TRAINER_STEP_H

#include "training/executor/executor.h"
#include "training/job/graph.h"

/* Owns nothing. */
struct gm_step {
    const struct gm_recipe *recipe;
    const struct gm_recipe_programs *programs;
    struct gm_executor *executor;
    uint32_t number;
    const struct gm_hash *state; /* the one before the step: state_count roots */
    /* Called after each task, while that is the executor's last run; NULL: nothing is. It may
       forgive a divergence, and its failure is the task's. */
    enum gm_status (*ran)(void *ctx, struct gm_task_id id, const struct gm_task *task,
                          struct gm_task_result *result, struct gm_error *err);
    /* Called after each inner step of a replica; NULL: nothing is. Its failure ends the replica. */
    enum gm_status (*stepped)(void *ctx, const struct gm_step *inner, float loss,
                              struct gm_error *err);
    void *ctx;
};

/* Runs one task of the step; gm_task_result_drop on success. GM_DIVERGED: it gave NaN or infinity.
 */
enum gm_status gm_step_task(const struct gm_step *step, struct gm_task_id id,
                            const struct gm_hash *tensors, size_t tensor_count,
                            struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

/* The result of one shard, from the parameters in `state`; gm_task_result_drop on success. For a
   DiLoCo job it runs all the replica's inner steps, whose tasks `ran` sees, and gives PACK's. */
enum gm_status gm_step_gradient(const struct gm_step *step, uint32_t shard,
                                struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

/* Results side by side; places may be empty. */
struct gm_step_results {
    uint32_t count;
    struct gm_task_result *results;
};
enum gm_status gm_step_results_new(struct gm_step_results *out, uint32_t count,
                                   struct gm_error *err) GM_MUST_USE;
void gm_step_results_drop(struct gm_step_results *results, struct gm_executor *executor);

/* Gives the gradients of one shard, which the caller drops. */
typedef enum gm_status gm_step_shard(void *ctx, uint32_t shard, struct gm_task_result *out,
                                     struct gm_error *err);

/* From the gradients of all shards to as many results as the update adds up itself, which
   gm_step_results_drop gives back. Shards are asked for in order, each once, when they are added:
   no more results are there at a time than one task takes on every level. */
enum gm_status gm_step_reduce(const struct gm_step *step, gm_step_shard *shard, void *ctx,
                              struct gm_step_results *out, struct gm_error *err) GM_MUST_USE;
/* The next state, and the step's figures. */
enum gm_status gm_step_update(const struct gm_step *step, const struct gm_step_results *reduced,
                              struct gm_task_result *out, struct gm_error *err) GM_MUST_USE;

#endif
