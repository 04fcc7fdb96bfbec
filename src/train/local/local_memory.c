/* Follows the executor: every task is planned within what the tensors that are held beside it
   leave, and programs stay prepared as long as there is room. */
#include "train/local/local_memory.h"

#include "backend/exec.h"
#include "base/mem.h"
#include "job/diloco.h"
#include "rules/sizes.h"

enum { RUNS_MAX = 8 + GM_RECIPE_FANIN };

/* One program of the job, at the fullest moment at which it runs. */
struct run {
    uint64_t tensor_bytes; /* its own, and those that are held beside it */
    uint64_t arena_bytes, overhead_bytes;
    bool reads_frozen;
};

struct planning {
    const struct gm_composed *composed;
    const struct gm_device *device;
    bool least;
    bool shards_only;
    bool parks;
    uint64_t host_bytes; /* for the least; otherwise the device says it */
    struct gm_local_memory *out;
    struct run runs[RUNS_MAX];
    uint32_t run_count;
};

/* Slices of data and the like, whose buffers stay with the prepared program. */
static uint64_t own_inputs_bytes(const struct gm_program *program)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (program->inputs[i].source != GM_SOURCE_TENSOR)
            bytes += gm_tensor_size_bytes(&program->inputs[i].desc);
    }
    return bytes;
}

/* Most of what an update gives is written over its inputs. */
static enum gm_status overwritten_bytes(const struct gm_program *program, uint64_t *bytes,
                                        struct gm_error *err)
{
    uint32_t *over = gm_mem_new(program->output_count, sizeof *over);
    const bool found = over != NULL && gm_plan_overwrites(program, over) == GM_OK;
    *bytes = 0;
    for (uint32_t j = 0; found && j < program->output_count; j++) {
        if (over[j] != GM_PLAN_NO_INPUT)
            *bytes += gm_tensor_size_bytes(&program->inputs[over[j]].desc);
    }
    gm_mem_free(over);
    return found ? GM_OK : gm_error_set(err, GM_NO_MEMORY, "not enough memory");
}

static enum gm_status least_find(const struct planning *p, const struct gm_program *program,
                                 enum gm_profile profile, uint64_t host_bytes,
                                 struct gm_exec_memory *memory, struct gm_error *err)
{
    struct gm_plan *plan;
    GM_TRY(gm_plan_least(program, GM_TRACE_NONE, host_bytes, &plan, err));
    *memory = (struct gm_exec_memory){.arena_bytes = plan->arena_bytes,
                                      .input_bytes = plan->input_bytes,
                                      .output_bytes = plan->output_bytes,
                                      .overhead_bytes =
                                          p->device->ops->overhead_bytes(p->device, plan, profile),
                                      .host_bytes = plan->host_bytes,
                                      .recompute_flops = plan->recompute_flops};
    gm_plan_free(plan);
    return GM_OK;
}

/* Like gm_exec_plan, the least does without host memory where that takes less. */
static enum gm_status program_plan(const struct planning *p, const struct gm_program *program,
                                   enum gm_profile profile, uint64_t limit_bytes,
                                   struct gm_exec_memory *memory, struct gm_error *err)
{
    struct gm_plan *plan;
    struct gm_exec_memory alone;
    if (limit_bytes > 0) {
        GM_TRY(gm_exec_plan(p->device, program, profile, GM_TRACE_NONE, limit_bytes, &plan, memory,
                            err));
        gm_plan_free(plan);
        return GM_OK;
    }
    GM_TRY(least_find(p, program, profile, p->host_bytes, memory, err));
    if (memory->host_bytes == 0)
        return GM_OK;
    GM_TRY(least_find(p, program, profile, 0, &alone, err));
    if (gm_exec_device_bytes(alone) < gm_exec_device_bytes(*memory))
        *memory = alone;
    return GM_OK;
}

static void run_add(struct planning *p, const struct gm_program *program,
                    const struct gm_exec_memory *memory, uint64_t tensor_bytes, bool reads_frozen)
{
    const uint64_t own_bytes = own_inputs_bytes(program);
    p->runs[p->run_count++] = (struct run){.tensor_bytes = tensor_bytes - own_bytes,
                                           .arena_bytes = memory->arena_bytes,
                                           .overhead_bytes = memory->overhead_bytes + own_bytes,
                                           .reads_frozen = reads_frozen};
    p->out->host_bytes = gm_u64_max(p->out->host_bytes, memory->host_bytes);
}

/* A program that runs the model, `task_count` times for the gradients of a step. */
static enum gm_status model_run_add(struct planning *p, const struct gm_program *program,
                                    enum gm_profile profile, uint64_t beside_bytes,
                                    uint32_t task_count, struct gm_error *err)
{
    struct gm_exec_memory memory;
    const uint64_t limit_bytes = p->least ? 0 : p->out->limit_bytes;
    if (program == NULL)
        return GM_OK;
    GM_TRY(program_plan(p, program, profile,
                        limit_bytes > beside_bytes ? limit_bytes - beside_bytes : 0, &memory, err));
    run_add(p, program, &memory, beside_bytes + memory.input_bytes + memory.output_bytes, true);
    p->out->step_flops += task_count * gm_program_operations(program);
    p->out->recompute_flops += task_count * memory.recompute_flops;
    return GM_OK;
}

/* The start, a reduction or an update, which have nothing to recompute. */
static enum gm_status state_run_add(struct planning *p, const struct gm_program *program,
                                    uint64_t beside_bytes, struct gm_error *err)
{
    struct gm_exec_memory memory;
    uint64_t over_bytes = 0;
    if (program == NULL)
        return GM_OK;
    GM_TRY(program_plan(p, program, GM_PROFILE_EXACT, UINT64_MAX, &memory, err));
    if (program == p->composed->programs.update ||
        program == p->composed->programs.diloco[GM_DILOCO_UPDATE])
        GM_TRY(overwritten_bytes(program, &over_bytes, err));
    run_add(p, program, &memory,
            beside_bytes + memory.input_bytes + memory.output_bytes - over_bytes, false);
    return GM_OK;
}

/* The tasks of a step, or of an inner step, while `held_bytes` of other tensors wait. */
static enum gm_status step_runs_add(struct planning *p, uint64_t held_bytes, struct gm_error *err)
{
    const struct gm_job *job = p->composed->job;
    const struct gm_recipe recipe = gm_diloco_inner(&p->composed->recipe);
    const struct gm_recipe_programs programs = gm_diloco_inner_programs(&p->composed->programs);
    const uint64_t state_bytes = held_bytes + gm_composed_state_bytes(p->composed);
    const uint64_t result_bytes = gm_task_outputs_bytes(programs.gradient);
    const uint32_t count = (uint32_t)job->train.shards;
    const uint32_t first_count = job->second_first != 0 ? (uint32_t)job->second_first : count;
    const bool updates = !p->shards_only || gm_diloco_is_inner(&recipe);
    const struct gm_results_waiting waiting = gm_results_waiting(&recipe);
    const uint64_t beside_bytes = updates ? state_bytes - gm_model_size_bytes(p->composed->model) +
                                                waiting.beside[0] * result_bytes
                                          : 0;
    GM_TRY(model_run_add(p, programs.gradient, gm_graph_profile(&recipe, GM_TASK_GRADIENT),
                         beside_bytes, first_count, err));
    GM_TRY(model_run_add(p, programs.second, recipe.second_profile, beside_bytes,
                         count - first_count, err));
    if (!updates)
        return GM_OK;
    for (uint32_t k = 2; k <= GM_RECIPE_FANIN; k++)
        GM_TRY(state_run_add(p, programs.reduce[k], state_bytes + waiting.beside[k] * result_bytes,
                             err));
    return state_run_add(p, programs.update, held_bytes, err);
}

/* The round's weights stay beside a replica; on the main device also the results of those before
   it, and the rest of the outer state unless that is parked. */
static enum gm_status round_runs_add(struct planning *p, uint64_t rest_bytes, struct gm_error *err)
{
    const struct gm_recipe_programs *programs = &p->composed->programs;
    const uint64_t params_bytes = gm_model_size_bytes(p->composed->model);
    const uint64_t optimizer_bytes = gm_composed_state_bytes(p->composed) - params_bytes;
    uint64_t held_bytes = 0;
    if (!p->shards_only)
        held_bytes = (p->composed->recipe.shard_count - 1) * p->out->result_bytes +
                     (p->parks ? 0 : rest_bytes);
    GM_TRY(step_runs_add(p, held_bytes + params_bytes, err));
    GM_TRY(state_run_add(p, programs->diloco[GM_DILOCO_INIT], held_bytes + params_bytes, err));
    GM_TRY(state_run_add(p, programs->diloco[GM_DILOCO_PACK], held_bytes + optimizer_bytes, err));
    return p->shards_only ? GM_OK : state_run_add(p, programs->update, 0, err);
}

static enum gm_status runs_add(struct planning *p, struct gm_error *err)
{
    const struct gm_recipe *recipe = &p->composed->recipe;
    const struct gm_recipe_programs *programs = &p->composed->programs;
    const uint64_t params_bytes = gm_model_size_bytes(p->composed->model);
    const uint64_t given_bytes = recipe->given_count > 0 ? params_bytes : 0;
    const uint64_t rest_bytes = given_bytes + gm_task_outputs_bytes(programs->init) - params_bytes;
    p->out->result_bytes = gm_task_outputs_bytes(
        gm_graph_program(recipe, programs, (struct gm_task_id){.kind = GM_TASK_GRADIENT}));
    GM_TRY(gm_diloco_is_outer(recipe) ? round_runs_add(p, rest_bytes, err)
                                      : step_runs_add(p, 0, err));
    if (p->shards_only)
        return GM_OK;
    GM_TRY(model_run_add(p, programs->evaluate, gm_graph_profile(recipe, GM_TASK_EVALUATE),
                         rest_bytes, 0, err));
    return state_run_add(p, programs->init, given_bytes, err);
}

static uint64_t run_bytes(const struct run *run)
{
    return run->tensor_bytes + run->arena_bytes + run->overhead_bytes;
}

/* The fullest run, and beside it whatever else finds room. Frozen weights that are not being read
   give way, so they do not decide whether a job fits. */
static void peak_find(const struct planning *p)
{
    struct gm_local_memory *out = p->out;
    const uint64_t frozen_bytes = gm_job_frozen_bytes(&p->composed->recipe, &p->composed->programs);
    const struct run *const end = p->runs + p->run_count;
    const struct run *fullest = p->runs;
    for (const struct run *run = p->runs; run < end; run++)
        fullest = run_bytes(run) > run_bytes(fullest) ? run : fullest;
    out->fits = run_bytes(fullest) <= out->limit_bytes;
    out->frozen_stay = out->host_bytes == 0;
    out->tensor_bytes = fullest->tensor_bytes;
    out->arena_bytes = fullest->arena_bytes;
    out->overhead_bytes = fullest->overhead_bytes;
    out->peak_bytes = run_bytes(fullest);
    for (const struct run *run = p->runs; out->fits && !p->least && run < end; run++) {
        const uint64_t idle_bytes = run->reads_frozen || out->host_bytes > 0 ? 0 : frozen_bytes;
        const uint64_t tensor_bytes = gm_u64_max(out->tensor_bytes, run->tensor_bytes + idle_bytes);
        out->frozen_stay = out->frozen_stay && run_bytes(run) + idle_bytes <= out->limit_bytes;
        if (tensor_bytes + out->arena_bytes + out->overhead_bytes <= out->limit_bytes)
            out->tensor_bytes = tensor_bytes;
        out->peak_bytes = out->tensor_bytes + out->arena_bytes + out->overhead_bytes;
        if (run == fullest ||
            out->peak_bytes + run->arena_bytes + run->overhead_bytes > out->limit_bytes)
            continue;
        out->arena_bytes += run->arena_bytes;
        out->overhead_bytes += run->overhead_bytes;
        out->peak_bytes += run->arena_bytes + run->overhead_bytes;
    }
}

static enum gm_status memory_plan(struct planning *p, struct gm_error *err)
{
    struct gm_device_info info;
    if (p->composed->recipe.site_count > 0)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "the job is federated, so its data stays at its sites: submit it to their broker");
    p->device->ops->info(p->device, &info);
    *p->out = (struct gm_local_memory){.limit_bytes = info.memory_bytes, .parks = p->parks};
    p->run_count = 0;
    if (!p->least)
        p->host_bytes = info.host_memory_bytes;
    GM_TRY(runs_add(p, err));
    peak_find(p);
    return GM_OK;
}

static bool can_park(const struct gm_composed *composed)
{
    return gm_diloco_is_outer(&composed->recipe);
}

/* Within the device's limit, or else the least that would do. Writing the outer state once in a
   round costs less than recomputing or moving something in every step. */
static enum gm_status memory_fit(struct planning *p, struct gm_error *err)
{
    GM_TRY(memory_plan(p, err));
    const bool tight = !p->out->fits || p->out->recompute_flops > 0 || p->out->host_bytes > 0;
    if (tight && can_park(p->composed) && !p->shards_only) {
        p->parks = true;
        GM_TRY(memory_plan(p, err));
    }
    if (p->out->fits)
        return GM_OK;
    p->least = true;
    return memory_plan(p, err);
}

enum gm_status gm_local_memory(const struct gm_composed *composed, const struct gm_device *device,
                               struct gm_local_memory *out, struct gm_error *err)
{
    struct planning p = {.composed = composed, .device = device, .out = out};
    return memory_fit(&p, err);
}

enum gm_status gm_local_memory_shards(const struct gm_composed *composed,
                                      const struct gm_device *device, struct gm_local_memory *out,
                                      struct gm_error *err)
{
    struct planning p = {.composed = composed, .device = device, .shards_only = true, .out = out};
    return memory_fit(&p, err);
}

enum gm_status gm_local_memory_least(const struct gm_composed *composed,
                                     const struct gm_device *device, uint64_t host_bytes,
                                     struct gm_local_memory *out, struct gm_error *err)
{
    struct planning p = {.composed = composed,
                         .device = device,
                         .least = true,
                         .parks = can_park(composed),
                         .host_bytes = host_bytes,
                         .out = out};
    return memory_plan(&p, err);
}
