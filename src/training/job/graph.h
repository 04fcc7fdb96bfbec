/* The graph of tasks that a recipe yields, step after step. Pure: no state of its own. Alone in one
   process or by a market of many, these functions say what there is to do.

   Reductions: level 0 are the gradient results, one per shard; a reduction of level l adds up to
   `fanin` results of level l - 1, aligned blocks in order. A block of one needs no task: it is its
   operand. What is left when `update_fanin` or fewer are left, the update adds up itself.

   Where nobody sees the sites' results (`keys`) a gradient task of level 0 gives one that is
   hidden, one of level 1 is the same site's help to see the sum, and one reduction takes all.
 */
#ifndef GM_JOB_GRAPH_H
#define GM_JOB_GRAPH_H

#include "training/job/recipe.h"

/* Numbers are stable: they are in stored records. */
enum gm_task_kind {
    GM_TASK_INIT = 1,
    GM_TASK_GRADIENT = 2,
    GM_TASK_REDUCE = 3,
    GM_TASK_UPDATE = 4,
    GM_TASK_EVALUATE = 5,
    GM_TASK_PACK = 6, /* these two: of a DiLoCo job's inner recipe (job/diloco.h) */
    GM_TASK_APPLY = 7,
};

struct gm_task_id {
    enum gm_task_kind kind;
    uint32_t step;
    uint32_t level; /* GRADIENT 0 (or 1, above), REDUCE 1..., others 0 */
    uint32_t index; /* shard, block, or task of an evaluation; others 0 */
};

const char *gm_task_kind_name(enum gm_task_kind kind);
bool gm_task_id_equal(struct gm_task_id a, struct gm_task_id b);

/* Levels of reduction: 0 for as many shards as the update takes. Results at a level: shard_count at
   level 0, update_fanin at most at the top. */
uint32_t gm_graph_fanin(const struct gm_recipe *recipe); /* of reductions, at most */
uint32_t gm_graph_levels(const struct gm_recipe *recipe);
uint32_t gm_graph_width(const struct gm_recipe *recipe, uint32_t level);

/* The task whose outputs are result `index` of `level`: follows blocks of one down to their task.
 */
struct gm_task_id gm_graph_result(const struct gm_recipe *recipe, uint32_t step, uint32_t level,
                                  uint32_t index);
/* What a REDUCE or an UPDATE adds up: results first ... first + count - 1 of a level. */
struct gm_graph_span {
    uint32_t level, first, count;
};
struct gm_graph_span gm_graph_operands(const struct gm_recipe *recipe, struct gm_task_id id);

/* The name of the program that a task runs, and the program itself. A replica of a DiLoCo job runs
   many; this is its last one, which gives its result. */
const struct gm_hash *gm_graph_program_name(const struct gm_recipe *recipe, struct gm_task_id id);
const struct gm_program *gm_graph_program(const struct gm_recipe *recipe,
                                          const struct gm_recipe_programs *programs,
                                          struct gm_task_id id);

/* Gradients and evaluations are computed under the recipe's profile; under private/1 gradients
   alone are, as evaluations read the requester's own data; and the sum of what nobody sees. Initial
   weights, reductions and updates stay exact whatever it is: memory bounds them, so exactness costs
   nothing, and they can be checked by their bits. */
enum gm_profile gm_graph_profile(const struct gm_recipe *recipe, enum gm_task_kind kind);
/* Of this very task: shards may be divided between two profiles of the same kind. */
enum gm_profile gm_graph_task_profile(const struct gm_recipe *recipe, struct gm_task_id id);

/* Floating-point operations of the task. */
uint64_t gm_graph_flops(const struct gm_recipe *recipe, const struct gm_recipe_programs *programs,
                        struct gm_task_id id);

/* The same of a step's gradients, reductions and update; at least 1, and it saturates. */
uint64_t gm_graph_step_flops(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs);

/* How many of the recipe's frozen tensors such a task reads, behind the others: all or none. */
uint32_t gm_graph_frozen_count(const struct gm_recipe *recipe, enum gm_task_kind kind);

/* Whether the step's state is evaluated: every evaluate_every steps, and after the last step. */
bool gm_graph_evaluates(const struct gm_recipe *recipe, uint32_t step);

/* What the update program takes as the learning rate of this step; NaN: it has none. */
float gm_graph_learning_rate(const struct gm_program *update, uint32_t step);

/* The task itself. `tensors` are the roots it consumes, in this order:
     GRADIENT, EVALUATE: the parameters; before them, at level 1, every site's first output;
     REDUCE: every operand's outputs, operand after operand; then those of level 1;
     UPDATE: the whole state, then the same;
     INIT: none;
     PACK, APPLY: see job/diloco.h.
   Frozen tensors are added here. `tensor_count` must be what the program takes, else GM_INTERNAL.
 */
enum gm_status gm_graph_task(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs, struct gm_task_id id,
                             const struct gm_hash *tensors, size_t tensor_count,
                             struct gm_task *out) GM_MUST_USE;

/* GRADIENT's, REDUCE's and EVALUATE's outputs begin with loss and count. UPDATE's are the new
   state, then the step's mean loss and the squared norm of its gradient. */
enum { GM_OUTPUT_LOSS = 0, GM_OUTPUT_COUNT = 1, GM_OUTPUT_GRADIENTS = 2 };
enum { GM_UPDATE_MEAN_LOSS = 0, GM_UPDATE_GRAD_SQUARES = 1, GM_UPDATE_FIGURES = 2 };

#endif
