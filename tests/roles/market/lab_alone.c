/* Computes the fake results of a test job (a "lab") without a broker, as the reference for
   simulated markets. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "lab.h"

struct results {
    struct gm_hash *roots;
    size_t count;
    struct gm_hash task; /* The hash of the task that produced these outputs. */
};

static struct results fake_task_run(const struct gm_lab *lab, struct gm_task_id id,
                                    const struct results *inputs)
{
    const struct gm_program *program = gm_graph_program(&lab->recipe, &lab->programs, id);
    struct results results = {.roots = calloc(program->output_count, sizeof(struct gm_hash)),
                              .count = program->output_count};
    struct gm_task task;
    cr_assert_eq(
        gm_graph_task(&lab->recipe, &lab->programs, id, inputs->roots, inputs->count, &task),
        GM_OK);
    cr_assert_eq(gm_task_hash(&task, &results.task), GM_OK);
    gm_fake_result_roots_make(&lab->recipe, &lab->recipe_root, &task, &results.task, 0,
                              results.roots, results.count);
    gm_task_fini(&task);
    return results;
}

static void results_append(struct results *to, const struct gm_hash *roots, size_t count)
{
    struct gm_hash *more = realloc(to->roots, (to->count + count) * sizeof *roots);
    cr_assert_not_null(more);
    memcpy(more + to->count, roots, count * sizeof *roots);
    to->roots = more;
    to->count += count;
}

static struct results replica_run(const struct gm_lab *lab, struct gm_task_id id,
                                  const struct results *params)
{
    const struct gm_diloco_run steps = gm_diloco_run_of(&lab->recipe.diloco, id);
    const struct gm_hash weights = gm_state_root(params->roots, params->count);
    const struct gm_hash seed = gm_fake_state_seed(&weights, steps.first + steps.count - 1);
    struct results results = {.roots = calloc(GM_REPLICA_OUTPUTS, sizeof(struct gm_hash)),
                              .count = GM_REPLICA_OUTPUTS};
    gm_fake_roots_make(&seed, 0, results.roots, results.count);
    return results;
}

/* Runs a reduce or update task on `inputs` followed by its operands, which are computed by
   recursion over the reduction tree. */
static struct results reduction_run(const struct gm_lab *lab, struct gm_task_id id,
                                    const struct results *params, struct results inputs)
{
    const struct gm_graph_span operands = gm_graph_operands(&lab->recipe, id);
    for (uint32_t i = 0; i < operands.count; i++) {
        const struct gm_task_id below =
            gm_graph_result(&lab->recipe, id.step, operands.level, operands.first + i);
        const struct results operand =
            below.kind != GM_TASK_GRADIENT ? reduction_run(lab, below, params, (struct results){0})
            : gm_diloco_is_outer(&lab->recipe) ? replica_run(lab, below, params)
                                               : fake_task_run(lab, below, params);
        results_append(&inputs, operand.roots, operand.count);
        free(operand.roots);
    }
    const struct results sum = fake_task_run(lab, id, &inputs);
    free(inputs.roots);
    return sum;
}

/* Replaces the state by the next one, and returns the hash of the update's task. */
static struct gm_hash step_run(const struct gm_lab *lab, uint32_t step, struct gm_hash *state)
{
    const struct results params = {.roots = state, .count = lab->recipe.param_count};
    struct results inputs = {0};
    results_append(&inputs, state, lab->recipe.state_count);
    const struct results updated =
        reduction_run(lab, (struct gm_task_id){GM_TASK_UPDATE, step, 0, 0}, &params, inputs);
    memcpy(state, updated.roots, lab->recipe.state_count * sizeof *state);
    free(updated.roots);
    return updated.task;
}

void gm_lab_alone(const struct gm_lab *lab, uint32_t step, struct gm_hash *out)
{
    const struct gm_recipe *recipe = &lab->recipe;
    /* No weights have been trained yet in these cases. */
    if (recipe->fed == GM_FED_PROMPTS || (recipe->fed && step == 1))
        step = 0;
    if (step > 0 && !gm_diloco_is_outer(recipe)) {
        const struct gm_hash seed = gm_fake_state_seed(&lab->recipe_root, step - 1);
        gm_fake_roots_make(&seed, 0, out, recipe->state_count);
        return;
    }
    const struct results made =
        fake_task_run(lab, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0}, &(struct results){0});
    for (uint32_t i = 0; i < recipe->state_count; i++)
        out[i] = i < recipe->given_count ? recipe->given[i] : made.roots[i - recipe->given_count];
    free(made.roots);
    for (uint32_t s = 0; s < step; s++)
        (void)step_run(lab, s, out);
}

bool gm_lab_task_fits(const struct gm_lab *lab, const struct gm_task *task)
{
    const struct gm_recipe *recipe = &lab->recipe, inner = gm_diloco_inner(recipe);
    const bool updates = gm_hash_equal(&task->program, &recipe->update_program);
    if (!gm_segment_suits(&inner) || gm_fake_task_inputs_taint_max(task) != 0 ||
        (!updates && !gm_hash_equal(&task->program, &recipe->evaluate_program)))
        return true;
    const struct results params = {.roots = calloc(recipe->state_count, sizeof(struct gm_hash)),
                                   .count = recipe->param_count};
    struct results own = {0};
    struct gm_hash name;
    gm_lab_alone(lab, task->step, params.roots);
    if (updates)
        own.task = step_run(lab, task->step, params.roots);
    else
        own = fake_task_run(
            lab,
            (struct gm_task_id){GM_TASK_EVALUATE, task->step, 0, gm_fake_evaluation_index(task)},
            &params);
    free(own.roots);
    free(params.roots);
    return gm_task_hash(task, &name) == GM_OK && gm_hash_equal(&name, &own.task);
}

bool gm_lab_segment_fits(const struct gm_lab *lab, const struct gm_segment *segment)
{
    const struct gm_recipe *recipe = &lab->recipe;
    struct gm_hash *state = calloc(recipe->state_count, sizeof *state);
    gm_lab_alone(lab,
                 gm_diloco_is_outer(recipe)
                     ? gm_diloco_run_at(&recipe->diloco, segment->first).task.step
                     : segment->first,
                 state);
    const bool fits = gm_fake_root_taint_read(&segment->state[0]) != 0 ||
                      memcmp(state, segment->state, segment->state_count * sizeof *state) == 0;
    free(state);
    return fits;
}

struct gm_best gm_lab_best(const struct gm_lab *lab)
{
    struct gm_best best = {0};
    for (uint32_t step = 1; step <= gm_best_last_step(&lab->recipe, best); step++) {
        if (gm_graph_evaluates(&lab->recipe, step))
            (void)gm_best_update_if_lower(&best, step,
                                          gm_fake_loss(&lab->recipe, &lab->recipe_root, step, 0));
    }
    return best;
}

uint32_t gm_lab_last_step(const struct gm_lab *lab)
{
    return gm_best_last_step(&lab->recipe, gm_lab_best(lab));
}
