#include "training/trainer/job_runs.h"

#include <assert.h>

#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/job/memory.h"

static struct gm_job_run job_run_make(const struct gm_program *program, enum gm_profile profile,
                                      uint64_t beside_bytes)
{
    if (program == NULL)
        return (struct gm_job_run){.program = NULL};
    uint64_t bytes = gm_task_outputs_bytes(program);
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (program->inputs[i].source == GM_SOURCE_TENSOR && !program->inputs[i].frozen)
            bytes += gm_tensor_size_bytes(&program->inputs[i].desc);
    }
    return (struct gm_job_run){.program = program,
                               .profile = profile,
                               .own_bytes = bytes,
                               .held_bytes = bytes + beside_bytes};
}

static void exact_program_run_add(struct gm_job_runs *runs, const struct gm_program *program,
                                  uint64_t beside_bytes, bool rare)
{
    assert(runs->count < GM_JOB_RUNS_MAX);
    runs->list[runs->count] = job_run_make(program, GM_PROFILE_EXACT, beside_bytes);
    runs->list[runs->count++].rare = rare;
}

/* Adds the optimizer's update to the list. Except in a worker's segments, the update writes most of
   its outputs over its inputs. */
static enum gm_status optimizer_run_add(const struct gm_memory_request *request,
                                        struct gm_job_runs *runs, const struct gm_program *program,
                                        uint64_t beside_bytes, bool rare, struct gm_error *err)
{
    exact_program_run_add(runs, program, beside_bytes, rare);
    if (request->role == GM_MEMORY_SEGMENTS)
        return GM_OK;
    uint32_t *over = gm_mem_new(program->output_count, sizeof *over);
    const bool found = over != NULL && gm_plan_overwrites(program, over) == GM_OK;
    for (uint32_t j = 0; found && j < program->output_count; j++) {
        if (over[j] != GM_PLAN_NO_INPUT)
            runs->list[runs->count - 1].held_bytes -=
                gm_tensor_size_bytes(&program->inputs[over[j]].desc);
    }
    gm_mem_free(over);
    return found ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

/* Adds the programs of a step, or of a DiLoCo inner step, during which `held_bytes` of other
   tensors stay on the device. */
static enum gm_status step_programs_add(const struct gm_memory_request *request,
                                        struct gm_job_runs *runs, uint64_t held_bytes,
                                        struct gm_error *err)
{
    const struct gm_recipe *job = request->recipe, recipe = gm_diloco_inner(job);
    const struct gm_recipe_programs programs = gm_diloco_inner_programs(request->programs);
    const struct gm_results_waiting waiting = gm_job_waiting_results_max(&recipe);
    const uint64_t state_bytes =
        held_bytes + gm_program_outputs_bytes(programs.update, 0, recipe.state_count);
    const uint64_t rest_bytes = state_bytes - runs->params_bytes;
    const uint64_t result_bytes = gm_task_outputs_bytes(programs.gradient);
    const bool updates = request->role != GM_MEMORY_SHARDS || gm_diloco_is_inner(&recipe);
    const uint64_t beside_bytes =
        updates ? gm_step_resident_bytes(&waiting, GM_TASK_GRADIENT, 0, rest_bytes, result_bytes)
                : 0;
    const uint32_t each = gm_diloco_is_outer(job) ? recipe.shard_count : 1;
    struct gm_job_run *first = &runs->list[GM_BUDGET_GRADIENT],
                      *second = &runs->list[GM_BUDGET_SECOND];
    const struct gm_program *gradient;
    GM_TRY(gm_job_largest_gradient(&recipe, &programs, &gradient, err));
    *first = job_run_make(gradient, gm_graph_profile(&recipe, GM_TASK_GRADIENT), beside_bytes);
    *second = job_run_make(programs.second, recipe.second_profile, beside_bytes);
    if (job->second_first != 0 && !gm_diloco_is_inner(job))
        second->task_count = (job->shard_count - job->second_first) * each;
    first->task_count = job->shard_count * each - second->task_count;
    if (!updates)
        return GM_OK;
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++)
        exact_program_run_add(
            runs, programs.reduce[k],
            gm_step_resident_bytes(&waiting, GM_TASK_REDUCE, k, state_bytes, result_bytes), false);
    if (gm_diloco_is_outer(job)) {
        exact_program_run_add(runs, programs.diloco[GM_DILOCO_INIT], held_bytes, true);
        exact_program_run_add(runs, programs.diloco[GM_DILOCO_PACK],
                              rest_bytes - runs->params_bytes, true);
    } else {
        exact_program_run_add(runs, programs.diloco[GM_DILOCO_PACK], state_bytes, true);
    }
    return optimizer_run_add(request, runs, programs.update, held_bytes, false, err);
}

/* Adds the programs of a DiLoCo round. The round's initial weights stay on the device while a
   replica trains. The main device also holds the results of the earlier replicas, and `rest_bytes`
   of the outer state. */
static enum gm_status round_programs_add(const struct gm_memory_request *request,
                                         struct gm_job_runs *runs, uint64_t rest_bytes,
                                         struct gm_error *err)
{
    if (request->role == GM_MEMORY_SHARDS)
        return step_programs_add(request, runs, runs->params_bytes, err);
    const uint64_t results_bytes = (request->recipe->shard_count - 1) * runs->result_bytes;
    GM_TRY(step_programs_add(request, runs, runs->params_bytes + results_bytes + rest_bytes, err));
    return optimizer_run_add(request, runs, request->programs->update, 0, true, err);
}

enum gm_status gm_job_runs_list(const struct gm_memory_request *request, bool parks,
                                struct gm_job_runs *out, struct gm_error *err)
{
    const struct gm_recipe *recipe = request->recipe;
    const struct gm_recipe_programs *programs = request->programs;
    const struct gm_task_id gradient = {.kind = GM_TASK_GRADIENT};
    const uint64_t state_bytes = gm_program_outputs_bytes(programs->update, 0, recipe->state_count);
    const bool trains = recipe->fed != GM_FED_PROMPTS;
    /* A worker's segment evaluates and generates with a step's new state while it still holds the
       old one. */
    const bool two_states =
        request->role == GM_MEMORY_SEGMENTS && trains && !gm_diloco_is_inner(recipe);
    *out = (struct gm_job_runs){
        .count = GM_BUDGET_PROGRAMS,
        .params_bytes = gm_program_outputs_bytes(programs->update, 0, recipe->param_count),
        .frozen_bytes = gm_job_frozen_bytes(recipe, programs),
        .result_bytes = gm_task_outputs_bytes(gm_graph_program(recipe, programs, gradient)),
        .sampling_bytes = two_states ? 2 * state_bytes : state_bytes};
    if (gm_diloco_is_outer(recipe))
        GM_TRY(round_programs_add(request, out, parks ? 0 : state_bytes - out->params_bytes, err));
    else if (trains)
        GM_TRY(step_programs_add(request, out, 0, err));
    const bool helps = request->role == GM_MEMORY_SHARDS;
    if (!helps || gm_evaluation_task_count(recipe) > 1)
        out->list[GM_BUDGET_EVALUATE] =
            job_run_make(programs->evaluate, gm_graph_profile(recipe, GM_TASK_EVALUATE),
                         helps ? 0 : out->sampling_bytes - out->params_bytes);
    if (request->role == GM_MEMORY_MAIN)
        exact_program_run_add(out, programs->init, recipe->given_count > 0 ? out->params_bytes : 0,
                              true);
    return GM_OK;
}
