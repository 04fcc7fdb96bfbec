#include "training/job/memory.h"

#include "backends/common/steps.h"
#include "foundations/base/mem.h"
#include "foundations/tensors/plan_derive.h"

enum {
    /* Larger programs get no memory plan, because anyone can submit a job and the broker serves
       nobody while it plans. */
    NODES_MAX = 16384,
    /* A device's memory overhead grows with the largest operand that it packs, and with its tables
       of values and Merkle roots. */
    OVERHEAD_BYTES = 2 << 20,
    OVERHEAD_PART = 32,
    VALUE_OVERHEAD_BYTES = 256,
    UNITS_MAX = 512, /* No GPU has more compute units. */
};

enum gm_status gm_task_memory_estimate_plain(const struct gm_program *program,
                                             struct gm_task_memory *out, struct gm_error *err)
{
    struct gm_plan *plan;
    GM_TRY(gm_plan_new(program, GM_TRACE_NONE, &plan, err));
    const uint64_t bytes = gm_plan_device_bytes(plan);
    gm_plan_free(plan);
    *out = (struct gm_task_memory){
        .plain_bytes = bytes, .least_bytes = bytes, .offloaded_bytes = bytes};
    return GM_OK;
}

/* Returns whether the program has few enough nodes to plan. The limit also applies after the logits
   are split into bands, since each band repeats some nodes. */
static bool is_small_enough_to_plan(const struct gm_program *program)
{
    struct gm_derived *whole = NULL, *banded = NULL;
    if (program->node_count <= NODES_MAX)
        whole = gm_derived_from_program(program, GM_TRACE_ROOTS);
    const bool quick = whole != NULL && gm_derive_bands(whole, &banded) == GM_OK &&
                       (banded == NULL || banded->program.node_count <= NODES_MAX);
    gm_derived_free(banded);
    gm_derived_free(whole);
    return quick;
}

static uint64_t tables_bytes(const struct gm_program *program)
{
    return OVERHEAD_BYTES + (uint64_t)program->value_count * VALUE_OVERHEAD_BYTES;
}

/* Returns the most scratch memory that these GPUs' own lowering takes: one that emulates a tensor
   profile, and one for each layout that a matmul may want. More compute units split more sums. */
static uint64_t scratch_bytes(const struct gm_plan *plan, enum gm_profile profile)
{
    const uint32_t rounds = profile == GM_PROFILE_FAST ? gm_profile_tc(GM_PROFILE_TENSOR25) : 0;
    struct gm_tuning tuning = {.kind = GM_TUNING_GPU, .compute_units = UNITS_MAX};
    uint64_t most = gm_steps_scratch_bytes(plan, &tuning);
    tuning.rounds = rounds;
    tuning.tensor = rounds != 0 ? rounds : gm_profile_tc(plan->program->profile);
    for (enum gm_kernel kernel = 0; tuning.tensor != 0 && kernel < GM_KERNEL_TENSOR_END; kernel++) {
        const struct gm_kernel_row *row = gm_kernel_row(kernel);
        tuning.preferred = kernel;
        tuning.architecture = row->only;
        if (row->role == GM_ROLE_MATMUL)
            most = gm_u64_max(most, gm_steps_scratch_bytes(plan, &tuning));
    }
    return most;
}

static uint64_t plan_bytes_with_scratch(const struct gm_plan *plan, enum gm_profile profile)
{
    return gm_plan_device_bytes(plan) + scratch_bytes(plan, profile) + tables_bytes(plan->program);
}

static uint64_t plan_bytes_with_overhead(const struct gm_plan *plan)
{
    const struct gm_program *program = plan->program;
    const uint64_t bytes = gm_plan_device_bytes(plan);
    uint64_t largest_bytes = 0;
    for (gm_value v = program->input_count; v < program->value_count; v++) {
        if (!plan->values[v].host)
            largest_bytes = gm_u64_max(largest_bytes, gm_tensor_size_bytes(&program->values[v]));
    }
    return bytes + bytes / OVERHEAD_PART + largest_bytes + tables_bytes(program);
}

enum gm_status gm_task_memory_estimate_least(const struct gm_program *program,
                                             enum gm_profile profile, struct gm_task_memory *memory,
                                             struct gm_error *err)
{
    const enum gm_trace trace = gm_profile_is_exact(profile) ? GM_TRACE_ROOTS : GM_TRACE_NONE;
    struct gm_plan *plan;
    /* Federated jobs are not planned, because each site builds its own program. */
    if (profile == GM_PROFILE_PRIVATE || memory->plain_bytes <= OVERHEAD_BYTES ||
        !is_small_enough_to_plan(program))
        return GM_OK;
    GM_TRY(gm_plan_least(program, trace, 0, &plan, err));
    const uint64_t gpu_bytes = plan_bytes_with_scratch(plan, profile);
    memory->least_bytes = gm_u64_max(
        gm_u64_min(memory->plain_bytes + tables_bytes(program), plan_bytes_with_overhead(plan)),
        gpu_bytes);
    gm_plan_free(plan);
    GM_TRY(gm_plan_least(program, trace, UINT64_MAX, &plan, err));
    uint64_t bytes =
        gm_u64_max(plan_bytes_with_overhead(plan), plan_bytes_with_scratch(plan, profile));
    memory->host_bytes = plan->host_bytes;
    for (gm_value v = 0; v < plan->program->value_count; v++) {
        if (plan->values[v].host)
            memory->host_tensor_bytes = gm_u64_max(memory->host_tensor_bytes,
                                                   gm_tensor_size_bytes(&plan->program->values[v]));
    }
    gm_plan_free(plan);
    /* Plan again with just the host memory found above. A worker may have no more than that, and
       the planner's choices depend on its limit. */
    GM_TRY(gm_plan_least(program, trace, memory->host_bytes, &plan, err));
    bytes = gm_u64_max(
        bytes, gm_u64_max(plan_bytes_with_overhead(plan), plan_bytes_with_scratch(plan, profile)));
    /* Keep the figure high enough for a worker with less host memory, for which
       gm_task_memory_needed adds the shortfall to it. */
    bytes = gm_u64_max(bytes, gpu_bytes - gm_u64_min(gpu_bytes, memory->host_bytes));
    memory->offloaded_bytes = gm_u64_min(memory->least_bytes, bytes);
    gm_plan_free(plan);
    return GM_OK;
}

void gm_task_memory_join(struct gm_task_memory *memory, const struct gm_task_memory *other)
{
    memory->plain_bytes = gm_u64_max(memory->plain_bytes, other->plain_bytes);
    memory->least_bytes = gm_u64_max(memory->least_bytes, other->least_bytes);
    memory->offloaded_bytes = gm_u64_max(memory->offloaded_bytes, other->offloaded_bytes);
    memory->host_bytes = gm_u64_max(memory->host_bytes, other->host_bytes);
    memory->host_tensor_bytes = gm_u64_max(memory->host_tensor_bytes, other->host_tensor_bytes);
}

/* Whatever does not fit in the worker's host memory stays on the device. Only whole tensors are
   offloaded, so up to one tensor's worth of host memory may stay unused. */
uint64_t gm_task_memory_needed(const struct gm_task_memory *memory, uint64_t host_bytes)
{
    if (host_bytes >= memory->host_bytes)
        return memory->offloaded_bytes;
    const uint64_t saved_bytes = host_bytes - gm_u64_min(host_bytes, memory->host_tensor_bytes);
    return gm_u64_min(memory->least_bytes,
                      memory->offloaded_bytes + memory->host_bytes - saved_bytes);
}

/* Walks the reduction tree below task `id`, and records in `most` how many results wait at each
   task. `count` results are already waiting when the work on `id` begins. */
static void waiting_results_count(const struct gm_recipe *recipe, struct gm_task_id id,
                                  uint32_t count, struct gm_results_waiting *most)
{
    const struct gm_graph_span span =
        id.kind == GM_TASK_GRADIENT ? (struct gm_graph_span){0} : gm_graph_operands(recipe, id);
    if (id.kind != GM_TASK_UPDATE && count > most->beside[span.count])
        most->beside[span.count] = count;
    for (uint32_t k = 0; k < span.count; k++)
        waiting_results_count(recipe, gm_graph_result(recipe, 0, span.level, span.first + k),
                              count + k, most);
}

struct gm_results_waiting gm_job_waiting_results_max(const struct gm_recipe *recipe)
{
    struct gm_results_waiting most = {{0}};
    waiting_results_count(recipe, (struct gm_task_id){.kind = GM_TASK_UPDATE}, 0, &most);
    return most;
}

uint64_t gm_step_resident_bytes(const struct gm_results_waiting *waiting, enum gm_task_kind kind,
                                uint32_t operands, uint64_t state_bytes, uint64_t result_bytes)
{
    if (kind == GM_TASK_GRADIENT || kind == GM_TASK_REDUCE)
        return state_bytes + waiting->beside[kind == GM_TASK_REDUCE ? operands : 0] * result_bytes;
    return kind == GM_TASK_EVALUATE ? state_bytes : 0;
}

uint64_t gm_job_frozen_bytes(const struct gm_recipe *recipe,
                             const struct gm_recipe_programs *programs)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < recipe->frozen_count; i++)
        bytes += gm_tensor_size_bytes(&programs->gradient->inputs[recipe->param_count + i].desc);
    return bytes;
}

enum gm_status gm_job_largest_gradient(const struct gm_recipe *recipe,
                                       const struct gm_recipe_programs *programs,
                                       const struct gm_program **out, struct gm_error *err)
{
    struct gm_task_memory most = {0}, memory;
    *out = programs->gradient;
    if (recipe->class_count > 0)
        GM_TRY(gm_task_memory_estimate_plain(*out, &most, err));
    for (uint32_t i = 0; i < recipe->class_count; i++) {
        if (!gm_length_class_trains(&recipe->classes[i]))
            continue;
        GM_TRY(gm_task_memory_estimate_plain(programs->classes[i], &memory, err));
        if (memory.plain_bytes > most.plain_bytes) {
            most = memory;
            *out = programs->classes[i];
        }
    }
    return GM_OK;
}
