#include "training/trainer/inner_steps.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "training/job/diloco.h"

struct replica {
    const struct gm_step *round;
    struct gm_step step;        /* the current step of the inner recipe */
    struct gm_hash *state;      /* the Merkle roots of the current step's state */
    struct gm_hash *packed;     /* a buffer for the inputs of the final GM_TASK_PACK */
    struct gm_task_result last; /* the latest result, which keeps the state on the device */
};

static enum gm_status shard_run(void *step, uint32_t shard, struct gm_task_result *out,
                                struct gm_error *err)
{
    return gm_step_gradient(step, shard, out, err);
}

static enum gm_status state_begin(struct replica *replica, struct gm_error *err)
{
    const uint32_t params = replica->step.recipe->param_count;
    const struct gm_task_id init = {GM_TASK_INIT, replica->step.number, 0, 0};
    GM_TRY(gm_step_task(&replica->step, init, NULL, 0, &replica->last, err));
    memcpy(replica->state, replica->round->state, params * sizeof *replica->state);
    for (uint32_t i = 0; i < replica->last.output_count; i++)
        replica->state[params + i] = replica->last.outputs[i].root;
    return GM_OK;
}

static enum gm_status update_run(struct replica *replica, const struct gm_step_results *reduced,
                                 struct gm_error *err)
{
    const struct gm_step *step = &replica->step;
    struct gm_task_result next;
    /* The update may then write the next state over the old one. */
    gm_task_result_drop(step->executor, &replica->last);
    GM_TRY(gm_step_update(step, reduced, &next, err));
    replica->last = next;
    for (uint32_t i = 0; i < step->recipe->state_count; i++)
        replica->state[i] = next.outputs[i].root;
    return GM_OK;
}

static enum gm_status step_run(struct replica *replica, struct gm_error *err)
{
    struct gm_step *step = &replica->step;
    struct gm_step_results reduced;
    float loss;
    GM_TRY(gm_step_reduce(step, shard_run, step, &reduced, err));
    const enum gm_status status = update_run(replica, &reduced, err);
    gm_step_results_drop(&reduced, step->executor);
    if (status != GM_OK || step->stepped == NULL)
        return status;
    const struct gm_task_output *figure =
        &replica->last.outputs[step->recipe->state_count + GM_UPDATE_MEAN_LOSS];
    GM_TRY(gm_executor_get(step->executor, &figure->root, &figure->desc, &loss, err));
    return step->stepped(step->ctx, step, loss, err);
}

static enum gm_status steps_run(struct replica *replica, struct gm_diloco_run run,
                                struct gm_task_result *out, struct gm_error *err)
{
    struct gm_step *step = &replica->step;
    step->number = run.first;
    GM_TRY(state_begin(replica, err));
    for (uint32_t i = 0; i < run.count; i++) {
        step->number = run.first + i;
        GM_TRY(step_run(replica, err));
    }
    gm_diloco_pack_inputs(step->recipe, replica->state, replica->round->state, replica->packed);
    return gm_step_task(step, (struct gm_task_id){GM_TASK_PACK, step->number, 0, 0},
                        replica->packed, gm_diloco_pack_count(step->recipe), out, err);
}

/* Runs the replica while holding a reference to the round's weights, so that the first update does
   not overwrite them in place. */
static enum gm_status replica_run(struct replica *replica, uint32_t index,
                                  struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_step *round = replica->round;
    const struct gm_input *params = round->programs->gradient->inputs;
    const struct gm_task_id task = {GM_TASK_GRADIENT, round->number, 0, index};
    enum gm_status status = GM_OK;
    uint32_t held = 0;
    while (status == GM_OK && held < round->recipe->param_count) {
        status = gm_executor_load(round->executor, &round->state[held], &params[held].desc, err);
        held += status == GM_OK;
    }
    if (status == GM_OK)
        status = steps_run(replica, gm_diloco_run_of(&round->recipe->diloco, task), out, err);
    gm_task_result_drop(round->executor, &replica->last);
    for (uint32_t i = 0; i < held; i++)
        gm_executor_release(round->executor, &round->state[i], &params[i].desc);
    return status;
}

enum gm_status gm_inner_steps_run(const struct gm_step *round, uint32_t replica,
                                  struct gm_task_result *out, struct gm_error *err)
{
    const struct gm_recipe recipe = gm_diloco_inner(round->recipe);
    const struct gm_recipe_programs programs = gm_diloco_inner_programs(round->programs);
    struct gm_hash *roots =
        gm_mem_new((size_t)recipe.state_count + gm_diloco_pack_count(&recipe), sizeof *roots);
    if (roots == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    struct replica own = {
        .round = round, .step = *round, .state = roots, .packed = roots + recipe.state_count};
    own.step.recipe = &recipe;
    own.step.programs = &programs;
    own.step.state = roots;
    const enum gm_status status = replica_run(&own, replica, out, err);
    gm_mem_free(roots);
    return status;
}
