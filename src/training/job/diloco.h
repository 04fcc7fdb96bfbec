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

#include "training/job/graph.h"

enum {
    GM_DILOCO_REPLICAS_MAX = 64,
    /* This limit and the next are the most steps and shards that a segment can have. */
    GM_DILOCO_INNER_STEPS_MAX = 1 << 14,
    GM_DILOCO_SHARDS_MAX = 1024,
    /* A worker that has missed more rounds than this fetches the whole weights instead of
       updates. */
    GM_DILOCO_UPDATES_KEPT = 4,
    /* The inner state ends with two counters: the round's steps and the sum of their losses. */
    GM_DILOCO_COUNTERS = 2,
};
enum { GM_REPLICA_LOSS = 0, GM_REPLICA_UPDATE = 1, GM_REPLICA_OUTPUTS = 2 };

bool gm_diloco_is_outer(const struct gm_recipe *recipe);
bool gm_diloco_is_inner(const struct gm_recipe *recipe);

/* Segments run the inner recipe of a DiLoCo job. These functions return that recipe and its
   programs, or a copy of the argument for any other job. Both results are views that own
   nothing. */
struct gm_recipe gm_diloco_inner(const struct gm_recipe *recipe);
struct gm_recipe_programs gm_diloco_inner_programs(const struct gm_recipe_programs *programs);

/* Returns the job's number of rounds, the last of which may be shorter than the others. */
uint32_t gm_diloco_rounds(const struct gm_diloco *diloco);
/* Returns how many inner steps each replica has taken after `rounds` rounds. */
uint32_t gm_diloco_steps_after(const struct gm_diloco *diloco, uint32_t rounds);

/* The steps of the inner recipe that make up one task of the outer recipe. */
struct gm_diloco_run {
    struct gm_task_id task; /* The kind is GRADIENT, with the replica as its index, or EVALUATE. */
    uint32_t first, count;
};
struct gm_diloco_run gm_diloco_run_of(const struct gm_diloco *diloco, struct gm_task_id task);
struct gm_diloco_run gm_diloco_run_at(const struct gm_diloco *diloco, uint32_t inner_step);

/* Converts a step of the inner recipe to the job file's numbering, which the learning rate follows.
   For any other recipe, it returns `step` unchanged. */
uint32_t gm_diloco_job_step(const struct gm_recipe *recipe, uint32_t step);

/* These count and list the inputs of the PACK program, which makes a replica's result from the
   inner state and the round's weights. */
uint32_t gm_diloco_pack_count(const struct gm_recipe *inner);
void gm_diloco_pack_inputs(const struct gm_recipe *inner, const struct gm_hash *state,
                           const struct gm_hash *weights, struct gm_hash *out);

/* The part of gm_recipe_check that concerns an outer recipe. */
enum gm_status gm_diloco_check(const struct gm_recipe *recipe, struct gm_error *err) GM_MUST_USE;

#endif
