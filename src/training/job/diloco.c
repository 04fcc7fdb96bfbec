#include "training/job/diloco.h"

#include <assert.h>
#include <string.h>

bool gm_diloco_is_outer(const struct gm_recipe *recipe)
{
    return recipe->diloco.replicas != 0 && !recipe->diloco.inner;
}

bool gm_diloco_is_inner(const struct gm_recipe *recipe)
{
    return recipe->diloco.inner;
}

uint32_t gm_diloco_rounds(const struct gm_diloco *diloco)
{
    return (diloco->step_count - 1) / diloco->inner_steps + 1;
}

uint32_t gm_diloco_steps_after(const struct gm_diloco *diloco, uint32_t rounds)
{
    const uint64_t steps = (uint64_t)rounds * diloco->inner_steps;
    return steps < diloco->step_count ? (uint32_t)steps : diloco->step_count;
}

static uint32_t first_evaluation_step(const struct gm_diloco *diloco)
{
    return diloco->replicas * diloco->step_count;
}

struct gm_recipe gm_diloco_inner(const struct gm_recipe *recipe)
{
    const struct gm_diloco *diloco = &recipe->diloco;
    struct gm_recipe inner = *recipe;
    if (!gm_diloco_is_outer(recipe))
        return inner;
    inner.diloco.inner = true;
    inner.step_count = first_evaluation_step(diloco) + recipe->step_count + 1;
    inner.shard_count = diloco->shard_count;
    inner.update_fanin = diloco->update_fanin;
    inner.samples_per_step = recipe->samples_per_step / diloco->replicas / diloco->inner_steps;
    inner.state_count = diloco->state_count;
    inner.given_count = recipe->param_count;
    inner.given = NULL;
    inner.init_program = diloco->programs[GM_DILOCO_INIT];
    inner.update_program = diloco->programs[GM_DILOCO_UPDATE];
    inner.evaluate_every = inner.save_every = inner.patience = 0;
    return inner;
}

struct gm_recipe_programs gm_diloco_inner_programs(const struct gm_recipe_programs *programs)
{
    struct gm_recipe_programs inner = *programs;
    if (programs->diloco[GM_DILOCO_UPDATE] != NULL) {
        inner.init = programs->diloco[GM_DILOCO_INIT];
        inner.update = programs->diloco[GM_DILOCO_UPDATE];
    }
    return inner;
}

struct gm_diloco_run gm_diloco_run_of(const struct gm_diloco *diloco, struct gm_task_id task)
{
    if (task.kind == GM_TASK_EVALUATE)
        return (struct gm_diloco_run){task, first_evaluation_step(diloco) + task.step, 1};
    assert(task.kind == GM_TASK_GRADIENT && task.step < gm_diloco_rounds(diloco));
    const uint32_t before = gm_diloco_steps_after(diloco, task.step);
    const uint32_t count = gm_diloco_steps_after(diloco, task.step + 1) - before;
    return (struct gm_diloco_run){task, before * diloco->replicas + task.index * count, count};
}

struct gm_diloco_run gm_diloco_run_at(const struct gm_diloco *diloco, uint32_t inner_step)
{
    if (inner_step >= first_evaluation_step(diloco))
        return gm_diloco_run_of(
            diloco, (struct gm_task_id){GM_TASK_EVALUATE,
                                        inner_step - first_evaluation_step(diloco), 0, 0});
    struct gm_task_id task = {GM_TASK_GRADIENT,
                              inner_step / (diloco->replicas * diloco->inner_steps), 0, 0};
    const struct gm_diloco_run first = gm_diloco_run_of(diloco, task);
    task.index = (inner_step - first.first) / first.count;
    return gm_diloco_run_of(diloco, task);
}

uint32_t gm_diloco_job_step(const struct gm_recipe *recipe, uint32_t step)
{
    if (!gm_diloco_is_inner(recipe))
        return step;
    const struct gm_diloco_run run = gm_diloco_run_at(&recipe->diloco, step);
    return gm_diloco_steps_after(&recipe->diloco, run.task.step) + step - run.first;
}

uint32_t gm_diloco_pack_count(const struct gm_recipe *inner)
{
    return 2 * inner->param_count + GM_DILOCO_COUNTERS;
}

void gm_diloco_pack_inputs(const struct gm_recipe *inner, const struct gm_hash *state,
                           const struct gm_hash *weights, struct gm_hash *out)
{
    const uint32_t params = inner->param_count;
    memcpy(out, state, params * sizeof *out);
    memcpy(out + params, state + inner->state_count - GM_DILOCO_COUNTERS,
           GM_DILOCO_COUNTERS * sizeof *out);
    memcpy(out + params + GM_DILOCO_COUNTERS, weights, params * sizeof *out);
}

static enum gm_status recipe_error_set(struct gm_error *err, const char *text)
{
    return gm_error_set(err, GM_INVALID, "recipe: DiLoCo: %s", text);
}

enum gm_status gm_diloco_check(const struct gm_recipe *recipe, struct gm_error *err)
{
    const struct gm_diloco *diloco = &recipe->diloco;
    if (diloco->replicas < 2 || diloco->replicas > GM_DILOCO_REPLICAS_MAX ||
        recipe->shard_count != diloco->replicas || recipe->update_fanin != diloco->replicas)
        return recipe_error_set(
            err, "expected 2 to 64 replicas, which the outer step takes all at once");
    if (diloco->inner_steps == 0 || diloco->inner_steps > GM_DILOCO_INNER_STEPS_MAX)
        return recipe_error_set(err, "expected 1 to 16384 inner steps");
    if (diloco->shard_count > GM_DILOCO_SHARDS_MAX)
        return recipe_error_set(err, "a replica has more than 1024 shards");
    if (diloco->step_count == 0 || recipe->step_count != gm_diloco_rounds(diloco))
        return recipe_error_set(err, "the steps do not give its number of rounds");
    if (((uint64_t)diloco->replicas + 1) * diloco->step_count >= INT32_MAX)
        return recipe_error_set(err, "all replicas together have too many steps");
    if (recipe->samples_per_step % (diloco->replicas * diloco->inner_steps) != 0)
        return recipe_error_set(err,
                                "the samples of a round cannot be divided among its inner steps");
    if (!gm_profile_is_exact(recipe->profile))
        return recipe_error_set(err, "expected an exact profile");
    if (recipe->state_count < (uint64_t)recipe->param_count + GM_DILOCO_UPDATES_KEPT ||
        diloco->state_count < (uint64_t)recipe->param_count + GM_DILOCO_COUNTERS ||
        (uint64_t)diloco->state_count + recipe->param_count > GM_RECIPE_TENSORS_MAX)
        return recipe_error_set(err, "a state has too few or too many tensors");
    return GM_OK;
}
