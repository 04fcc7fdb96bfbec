/* Computes the validation loss of a local job's current weights, on all of its devices. */
#include "foundations/base/mem.h"
#include "kernels/dialect.h"
#include "training/job/evaluation.h"
#include "training/trainer/local/local_job.h"

enum { OUTPUT_REWARDS = GM_OUTPUT_COUNT + 1 };

/* DPO's rewards, summed over pairs. `right` counts the pairs whose chosen answer scores higher. */
struct reward_sums {
    double chosen, rejected, right;
};

/* The results by task. Each is written by the thread that has run its task. */
struct results {
    struct gm_evaluation_part parts[GM_EVALUATION_TASKS_MAX];
    struct reward_sums rewards[GM_EVALUATION_TASKS_MAX];
};

/* ---- DPO's rewards ---- */

/* Gives the evaluation program's memory budget to the program that also outputs DPO's rewards. */
static void rewards_budget_assign(struct gm_local *local)
{
    local->memory.budget.programs[GM_BUDGET_EVALUATE].name = local->rewards_name;
    gm_executor_set_budget(local->executor, &local->memory.budget);
    for (uint32_t i = 1; local->members != NULL && local->members[i].executor != NULL; i++) {
        struct gm_memory_budget budget = local->members[i].memory->budget;
        budget.programs[GM_BUDGET_EVALUATE].name = local->rewards_name;
        gm_executor_set_budget(local->members[i].executor, &budget);
    }
}

static enum gm_status rewards_prepare(struct gm_local *local, struct gm_error *err)
{
    const struct gm_recipe *recipe = &local->composed->recipe;
    struct gm_program *program;
    struct gm_buf bytes;
    GM_TRY(gm_composed_loss_program(local->composed, GM_LOSS_WITH_REWARDS,
                                    recipe->evaluate[0].count, recipe->profile, &program, err));
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    enum gm_status status = gm_program_encode(program, &bytes);
    status = status == GM_OK
                 ? gm_blob_store_put(local->store, gm_buf_view(&bytes), &local->rewards_name, err)
                 : gm_error_set(err, status, "the evaluation's program is too long");
    gm_buf_fini(&bytes);
    if (status != GM_OK) {
        gm_program_free(program);
        return status;
    }
    local->rewards_program = program;
    rewards_budget_assign(local);
    return GM_OK;
}

/* Adds up a task's DPO rewards. Slots that the task has for more pairs than it holds add
   nothing. */
static enum gm_status rewards_read(struct gm_executor *executor,
                                   const struct gm_task_output *output, struct reward_sums *out,
                                   struct gm_error *err)
{
    const uint64_t count = gm_tensor_count(&output->desc) / 2;
    float *pairs = gm_mem_new(2 * count, sizeof *pairs);
    if (pairs == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status =
        gm_executor_get(executor, &output->root, &output->desc, pairs, err);
    for (uint64_t i = 0; status == GM_OK && i < count; i++) {
        out->chosen += pairs[2 * i];
        out->rejected += pairs[2 * i + 1];
        out->right += pairs[2 * i] > pairs[2 * i + 1];
    }
    gm_mem_free(pairs);
    return status;
}

static struct gm_rewards rewards_mean(const struct results *results, uint32_t task_count)
{
    struct reward_sums all = {0};
    double pairs = 0;
    for (uint32_t i = 0; i < task_count; i++) {
        all.chosen += results->rewards[i].chosen;
        all.rejected += results->rewards[i].rejected;
        all.right += results->rewards[i].right;
        pairs += results->parts[i].outputs[GM_OUTPUT_COUNT];
    }
    return (struct gm_rewards){(float)(all.chosen / pairs), (float)(all.rejected / pairs),
                               (float)(all.right / pairs)};
}

/* ---- the tasks ---- */

static enum gm_status task_run(void *ctx, const struct gm_step *step, uint32_t task,
                               struct gm_error *err)
{
    struct results *results = ctx;
    struct gm_task_result result;
    GM_TRY(gm_step_task(step, (struct gm_task_id){GM_TASK_EVALUATE, step->number, 0, task},
                        step->state, step->recipe->param_count, &result, err));
    enum gm_status status = GM_OK;
    for (uint32_t j = 0; status == GM_OK && j < GM_OUTPUT_GRADIENTS; j++)
        status = gm_executor_get(step->executor, &result.outputs[j].root, &result.outputs[j].desc,
                                 &results->parts[task].outputs[j], err);
    if (status == GM_OK && result.output_count > OUTPUT_REWARDS)
        status = rewards_read(step->executor, &result.outputs[OUTPUT_REWARDS],
                              &results->rewards[task], err);
    gm_task_result_drop(step->executor, &result);
    return status;
}

static enum gm_status tasks_run(struct gm_local *local, struct results *results,
                                struct gm_error *err)
{
    struct gm_recipe recipe = local->composed->recipe;
    struct gm_recipe_programs programs = local->composed->programs;
    if (local->composed->job->objective == GM_OBJECTIVE_DPO) {
        if (local->rewards_program == NULL)
            GM_TRY(rewards_prepare(local, err));
        recipe.evaluate_program = local->rewards_name;
        programs.evaluate = local->rewards_program;
    }
    const struct gm_step step = {.recipe = &recipe,
                                 .programs = &programs,
                                 .executor = local->executor,
                                 .number = local->step,
                                 .state = local->state};
    const struct gm_parallel_tasks tasks = {gm_evaluation_task_count(&recipe), task_run, results};
    return gm_data_parallel_evaluate(local->parallel, &step, tasks, err);
}

enum gm_status gm_local_evaluate(struct gm_local *local, struct gm_error *err)
{
    const uint32_t count = gm_evaluation_task_count(&local->composed->recipe);
    struct results *results = gm_mem_new(1, sizeof *results);
    if (results == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status = tasks_run(local, results, err);
    if (status == GM_OK) {
        local->loss_validation = gm_bits_f32(gm_evaluation_loss_bits(results->parts, count));
        (void)gm_best_update_if_lower(&local->best, local->step, local->loss_validation);
        if (local->rewards_program != NULL)
            local->rewards = rewards_mean(results, count);
    }
    gm_mem_free(results);
    return status;
}
