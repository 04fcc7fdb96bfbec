/* DiLoCo (docs/adr/0013-diloco.md): replicas train apart for a round of inner steps, and an outer
   step combines their updates. Pure.

   The job's own recipe is the outer one. Its steps are rounds, its shards are replicas, and its
   update is the outer step:

     state                weights, rounding error and momentum of every parameter; then the
                          GM_DILOCO_UPDATES_KEPT newest updates of the weights, the newest first
     result of a replica  its mean loss and its update

   Replicas follow the inner recipe, which is derived from the outer one:

     state                parameters, the optimizer's tensors, the round's steps so far (u32), and
                          the sum of their losses; all but the parameters start as zeros
     init program         -> those zeros
     PACK                 parameters, steps, sum of losses, the round's weights -> the result
     APPLY                a round's weights, the next update -> the next round's weights

   The inner recipe numbers its steps in the order in which one device would run them: round by
   round, and in a round replica by replica. The evaluations follow, as one step for each state of
   the outer recipe, however many tasks they have. So a range of steps says all that a segment has
   to do. */
#ifndef GM_JOB_DILOCO_H
#define GM_JOB_DILOCO_H

#include "job/graph.h"

enum {
    GM_DILOCO_REPLICAS_MAX = 64,
    GM_DILOCO_INNER_STEPS_MAX = 1 << 14, /* these two: as much as a segment can have */
    GM_DILOCO_SHARDS_MAX = 1024,
    GM_DILOCO_UPDATES_KEPT = 4, /* a worker that has missed more rounds fetches the weights */
    GM_DILOCO_COUNTERS = 2,     /* the last tensors of the inner state */
};
enum { GM_REPLICA_LOSS = 0, GM_REPLICA_UPDATE = 1, GM_REPLICA_OUTPUTS = 2 };

bool gm_diloco_is_outer(const struct gm_recipe *recipe);
bool gm_diloco_is_inner(const struct gm_recipe *recipe);

/* What segments run: the inner recipe of an outer one, and any other recipe itself. Both results
   are views, which own nothing. */
struct gm_recipe gm_diloco_inner(const struct gm_recipe *recipe);
struct gm_recipe_programs gm_diloco_inner_programs(const struct gm_recipe_programs *programs);

/* The last round may be shorter than the others. */
uint32_t gm_diloco_rounds(const struct gm_diloco *diloco);
/* The inner steps that each replica has taken after so many rounds. */
uint32_t gm_diloco_steps_after(const struct gm_diloco *diloco, uint32_t rounds);

/* The steps of the inner recipe that make up one task of the outer recipe. */
struct gm_diloco_run {
    struct gm_task_id task; /* GRADIENT, whose index is the replica, or EVALUATE */
    uint32_t first, count;
};
struct gm_diloco_run gm_diloco_run_of(const struct gm_diloco *diloco, struct gm_task_id task);
struct gm_diloco_run gm_diloco_run_at(const struct gm_diloco *diloco, uint32_t inner_step);

/* Of a step of the inner recipe, its number as the job file counts steps; the learning rate follows
   that. Of any other recipe it is the step itself. */
uint32_t gm_diloco_job_step(const struct gm_recipe *recipe, uint32_t step);

/* The tensors that PACK takes, from the inner state and the round's weights. */
uint32_t gm_diloco_pack_count(const struct gm_recipe *inner);
void gm_diloco_pack_inputs(const struct gm_recipe *inner, const struct gm_hash *state,
                           const struct gm_hash *weights, struct gm_hash *out);

/* The part of gm_recipe_check that concerns an outer recipe. */
enum gm_status gm_diloco_check(const struct gm_recipe *recipe, struct gm_error *err) GM_MUST_USE;

#endif
