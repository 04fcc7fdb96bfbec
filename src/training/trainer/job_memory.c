/* A job's device memory has four parts: the frozen weights, a pool of buffers for the state and the
   gradients, one workspace for whichever program runs, and CUDA graphs. The pool is sized for a
   step's peak. The programs that run the model can trade time for memory, so they are planned for
   what the other parts leave. Then nothing has to be allocated or evicted after the first steps. */
#include "training/trainer/job_memory.h"

#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/rollout/cache_rows.h"
#include "training/trainer/job_runs.h"

/* The memory layouts, from the fastest to the smallest. The planner takes the first that fits. */
enum layout {
    WITH_GRAPHS,
    WITHOUT_GRAPHS, /* In this and later layouts, gradient tasks may use host memory. */
    IN_TURNS,       /* Each program is planned as if it ran alone, and evicts what it must. */
    LEAST,
};

enum {
    /* room for scalars such as losses and counts, whose number peaks at other times than the large
       tensors do */
    SCALARS_BYTES = 1024,
    LAUNCHES_PER_NODE = 2,
    ROUNDS_MAX = 3,
    SPARE_PART = 16, /* At most 1/16 of the memory holds results in transit between devices. */
};

struct planning {
    const struct gm_memory_request *request;
    struct gm_job_runs runs;
    struct gm_exec_memory memory[GM_JOB_RUNS_MAX];
    struct gm_decode_memory decoding;
    uint64_t pool_bytes, graph_bytes;
    struct gm_local_memory *out;
};

struct gm_memory_request gm_memory_request_make(const struct gm_recipe *recipe,
                                                const struct gm_recipe_programs *programs,
                                                const struct gm_device *device,
                                                enum gm_memory_role role)
{
    struct gm_device_info info;
    device->ops->info(device, &info);
    return (struct gm_memory_request){recipe,
                                      programs,
                                      device,
                                      role,
                                      info.memory_bytes,
                                      info.host_memory_bytes,
                                      NULL,
                                      recipe->tokens_per_sample,
                                      1};
}

/* ---- sums ---- */

static uint64_t memory_left_bytes(const struct planning *p, uint64_t taken_bytes)
{
    return p->request->limit_bytes - gm_u64_min(p->request->limit_bytes, taken_bytes);
}

/* Returns the size of the frozen weights that program `run` needs on the device. */
static uint64_t weights_bytes(const struct planning *p, uint32_t run)
{
    const bool reads = run < GM_BUDGET_PROGRAMS && p->runs.list[run].program != NULL;
    return reads ? p->runs.frozen_bytes - p->memory[run].offloaded_bytes : 0;
}

/* Returns the size of the frozen weights that stay on the device from step to step. */
static uint64_t resident_bytes(const struct planning *p)
{
    return p->runs.frozen_bytes - p->memory[GM_BUDGET_GRADIENT].offloaded_bytes;
}

/* Returns the memory that a prepared program keeps outside the shared workspace, such as its slices
   of the dataset. */
static uint64_t unshared_bytes(const struct planning *p, uint32_t run)
{
    const uint64_t bytes = gm_exec_device_bytes(p->memory[run]) - p->memory[run].workspace_bytes;
    return bytes - gm_u64_min(bytes, p->runs.list[run].own_bytes + weights_bytes(p, run));
}

static uint64_t overhead_bytes(const struct planning *p)
{
    uint64_t bytes = p->graph_bytes + p->decoding.other_bytes;
    for (uint32_t run = 0; run < p->runs.count; run++)
        bytes += unshared_bytes(p, run);
    return bytes;
}

/* Returns the size of the tensor pool, which reuses buffers of equal size. The state and the
   gradients have the same sizes, but an evaluation's other tensors come on top. They count twice,
   since one evaluation's are still held when the next one's arrive. */
static uint64_t pool_bytes(const struct gm_job_runs *runs)
{
    const struct gm_job_run *evaluation = &runs->list[GM_BUDGET_EVALUATE];
    uint64_t bytes = 0;
    for (uint32_t run = 0; run < runs->count; run++)
        bytes = gm_u64_max(bytes, runs->list[run].rare ? 0 : runs->list[run].held_bytes);
    if (evaluation->program != NULL)
        bytes += 2 * (evaluation->own_bytes - runs->params_bytes);
    return bytes + SCALARS_BYTES;
}

/* Returns how many extra results the pool needs so that copies between GPUs overlap with compute. A
   GPU sends its last result while it computes the next. Meanwhile the main GPU receives one from
   each other device, but its pool already has room for one reduction's operands. */
static uint32_t spare_result_count(const struct planning *p)
{
    const struct gm_memory_request *request = p->request;
    const uint32_t count = request->device_count, fanin = gm_graph_fanin(request->recipe);
    if (count < 2 || request->device->kernel_at == NULL || gm_diloco_is_outer(request->recipe))
        return 0;
    const uint32_t beyond = request->role != GM_MEMORY_SHARDS && count > fanin ? count - fanin : 0;
    return (uint32_t)gm_u64_min(1 + beyond,
                                request->limit_bytes / SPARE_PART / p->runs.result_bytes);
}

/* Estimates the memory for CUDA graphs: one graph of each program for each position that a result
   can have in the pool. */
static uint64_t graph_bytes(const struct planning *p)
{
    const uint64_t places =
        p->pool_bytes / p->runs.params_bytes + (p->request->sampled != NULL ? GM_DECODE_SIZES : 0);
    uint64_t nodes = 0;
    for (uint32_t run = 0; run < p->runs.count; run++) {
        if (p->runs.list[run].program != NULL && !p->runs.list[run].rare)
            nodes += p->runs.list[run].program->node_count;
    }
    return gm_u64_min(places * nodes * LAUNCHES_PER_NODE * p->request->device->graph_node_bytes,
                      p->request->limit_bytes / GM_GRAPH_PART);
}

/* Returns whether the gradient, reduction and update programs can all stay prepared on the device,
   together with the whole tensor pool. */
static bool can_keep_programs_loaded(const struct planning *p)
{
    uint64_t workspace_bytes = 0;
    for (uint32_t run = 0; run < p->runs.count; run++) {
        if (run != GM_BUDGET_EVALUATE && !p->runs.list[run].rare)
            workspace_bytes = gm_u64_max(workspace_bytes, p->memory[run].workspace_bytes);
    }
    return resident_bytes(p) + p->pool_bytes + workspace_bytes + overhead_bytes(p) <=
           p->request->limit_bytes;
}

/* ---- programs ---- */

static enum gm_status run_plan(struct planning *p, uint32_t run, struct gm_plan_limits limits,
                               struct gm_error *err)
{
    const struct gm_job_run *of = &p->runs.list[run];
    const bool traced = p->request->role == GM_MEMORY_SEGMENTS && gm_profile_is_exact(of->profile);
    struct gm_plan *plan;
    if (of->program == NULL)
        return GM_OK;
    GM_TRY(gm_exec_plan_within(p->request->device, of->program, of->profile,
                               traced ? GM_TRACE_ROOTS : GM_TRACE_NONE, limits, &plan,
                               &p->memory[run], err));
    gm_plan_free(plan);
    if (run < GM_BUDGET_PROGRAMS) {
        p->out->budget.programs[run].device_bytes = limits.device_bytes;
        p->out->budget.programs[run].offloaded_bytes = limits.offloaded_bytes;
    }
    return GM_OK;
}

static enum gm_status model_plan(struct planning *p, uint32_t run, enum layout layout,
                                 uint64_t offloaded_bytes, struct gm_error *err)
{
    const struct gm_job_run *of = &p->runs.list[run];
    const uint64_t held_bytes = layout < IN_TURNS
                                    ? p->pool_bytes + overhead_bytes(p) - unshared_bytes(p, run)
                                    : of->held_bytes;
    const struct gm_plan_limits limits = {
        .device_bytes = layout == LEAST ? 0 : memory_left_bytes(p, held_bytes - of->own_bytes),
        .host_bytes = layout == WITH_GRAPHS ? 0 : p->request->host_bytes,
        .offloaded_bytes = offloaded_bytes};
    return run_plan(p, run, limits, err);
}

static bool run_fits_budget(const struct planning *p, uint32_t run)
{
    return gm_exec_device_bytes(p->memory[run]) <= p->out->budget.programs[run].device_bytes;
}

/* Plans the programs that run the model. They all offload the same weights to host memory, since
   these would otherwise move at every evaluation. An evaluation that needs host memory does not, by
   itself, make the gradient programs use it. */
static enum gm_status models_plan(struct planning *p, enum layout layout, struct gm_error *err)
{
    uint64_t offloaded_bytes = 0;
    for (uint32_t run = 0; run < GM_BUDGET_PROGRAMS; run++) {
        GM_TRY(model_plan(p, run, layout, offloaded_bytes, err));
        if (layout < IN_TURNS && run_fits_budget(p, run) &&
            p->memory[GM_BUDGET_GRADIENT].host_bytes > 0)
            offloaded_bytes = gm_u64_max(offloaded_bytes, p->memory[run].offloaded_bytes);
    }
    for (uint32_t run = 0; run < GM_BUDGET_EVALUATE; run++) {
        if (p->memory[run].offloaded_bytes < offloaded_bytes)
            GM_TRY(model_plan(p, run, layout, offloaded_bytes, err));
    }
    return GM_OK;
}

/* Returns the size of the frozen weights that text generation needs on the device. Only embedding
   tables may stay in host memory. */
static uint64_t decoding_weights_bytes(const struct planning *p)
{
    const struct gm_program *gradient = p->request->programs->gradient;
    uint64_t offloaded_bytes = p->memory[GM_BUDGET_GRADIENT].offloaded_bytes,
             bytes = p->runs.frozen_bytes;
    for (uint32_t i = 0; offloaded_bytes > 0 && i < gradient->input_count; i++) {
        const uint64_t size_bytes = gm_tensor_size_bytes(&gradient->inputs[i].desc);
        if (size_bytes <= offloaded_bytes && gm_plan_is_table(gradient, i)) {
            offloaded_bytes -= size_bytes;
            bytes -= size_bytes;
        }
    }
    return bytes;
}

/* Plans text generation. The KV cache normally gets the memory that the tensor pool leaves. If that
   is too small, and evicting the pool would more than double it, the larger batch is worth the
   allocations that this costs in every step. */
static enum gm_status decoding_plan(struct planning *p, enum layout layout, struct gm_error *err)
{
    const struct gm_memory_request *request = p->request;
    const uint32_t keys = request->sampled_keys;
    const uint32_t rows =
        (uint32_t)gm_u64_min(request->recipe->samples_per_step, GM_DECODE_SLOTS_MAX);
    const struct gm_decode_shape wanted = {
        .profile = request->recipe->profile,
        .rows = rows,
        .keys = keys,
        .cache_rows = (uint32_t)gm_u64_min((uint64_t)rows * keys, UINT32_MAX)};
    struct gm_decode_shape *shape = &p->out->decoding;
    const uint64_t beside_bytes = memory_left_bytes(
        p, resident_bytes(p) + p->pool_bytes + overhead_bytes(p) - p->decoding.other_bytes);
    const uint64_t alone_bytes =
        layout == LEAST
            ? 0
            : memory_left_bytes(p, p->runs.frozen_bytes + p->runs.sampling_bytes + p->graph_bytes);
    *shape = wanted;
    if (layout < IN_TURNS && decoding_weights_bytes(p) == resident_bytes(p)) {
        GM_TRY(gm_decode_shape_fit_memory(request->device, request->sampled, beside_bytes, shape,
                                          &p->decoding, err));
        if (p->decoding.workspace_bytes + p->decoding.other_bytes <= beside_bytes &&
            (shape->cache_rows == wanted.cache_rows || 2 * beside_bytes >= alone_bytes))
            return GM_OK;
    }
    p->out->steady = false;
    *shape = wanted;
    do {
        GM_TRY(gm_decode_shape_fit_memory(request->device, request->sampled, alone_bytes, shape,
                                          &p->decoding, err));
    } while (p->decoding.workspace_bytes + p->decoding.other_bytes > alone_bytes &&
             gm_decode_prefill_halve(shape));
    return GM_OK;
}

/* Plans the job in one layout, and sets `holds` if the layout works. Each program's limit depends a
   little on the others' plans, so this can take several rounds. */
static enum gm_status layout_plan(struct planning *p, enum layout layout, bool *holds,
                                  struct gm_error *err)
{
    p->graph_bytes = layout == WITH_GRAPHS ? graph_bytes(p) : 0;
    *holds = false;
    for (int round = 0; !*holds && round < ROUNDS_MAX; round++) {
        const uint64_t before_bytes = overhead_bytes(p);
        p->out->steady = layout < IN_TURNS;
        GM_TRY(models_plan(p, layout, err));
        if ((layout < IN_TURNS && !run_fits_budget(p, GM_BUDGET_GRADIENT)) ||
            (layout == WITH_GRAPHS && !run_fits_budget(p, GM_BUDGET_EVALUATE)))
            return GM_OK;
        if (p->request->sampled != NULL)
            GM_TRY(decoding_plan(p, layout, err));
        *holds = layout >= IN_TURNS || can_keep_programs_loaded(p);
        if (overhead_bytes(p) <= before_bytes)
            break;
    }
    return GM_OK;
}

/* ---- the plan's sizes ---- */

static void peak_memory_update(struct gm_local_memory *out, uint64_t tensor_bytes,
                               uint64_t arena_bytes, uint64_t other_bytes)
{
    if (tensor_bytes + arena_bytes + other_bytes <= out->peak_bytes)
        return;
    out->tensor_bytes = tensor_bytes;
    out->arena_bytes = arena_bytes;
    out->overhead_bytes = other_bytes;
    out->peak_bytes = tensor_bytes + arena_bytes + other_bytes;
}

/* Returns the largest single buffer that the program needs. The arena and the scratch memory can be
   two buffers, but a tensor is never split. */
static uint64_t buffer_bytes(const struct gm_program *program, const struct gm_exec_memory *memory)
{
    uint64_t bytes = gm_u64_max(memory->arena_bytes, memory->workspace_bytes - memory->arena_bytes);
    for (uint32_t i = 0; i < program->input_count; i++)
        bytes = gm_u64_max(bytes, gm_tensor_size_bytes(&program->inputs[i].desc));
    return bytes;
}

/* Finds the moment at which the job needs the most memory. That decides whether the job fits, since
   whatever is unused at that moment can be evicted. */
static void required_memory_find(const struct planning *p)
{
    struct gm_local_memory *out = p->out;
    out->peak_bytes = out->host_bytes = out->step_flops = out->recompute_flops = 0;
    out->buffer_bytes = 0;
    out->frozen_stay = true;
    for (uint32_t run = 0; run < p->runs.count; run++) {
        const struct gm_job_run *of = &p->runs.list[run];
        const struct gm_exec_memory *memory = &p->memory[run];
        if (of->program == NULL)
            continue;
        peak_memory_update(out, of->held_bytes + weights_bytes(p, run), memory->workspace_bytes,
                           unshared_bytes(p, run));
        out->frozen_stay &=
            memory->host_bytes == 0 &&
            p->runs.frozen_bytes <= memory_left_bytes(p, of->held_bytes + memory->workspace_bytes +
                                                             unshared_bytes(p, run));
        out->host_bytes = gm_u64_max(out->host_bytes, memory->host_bytes);
        out->buffer_bytes = gm_u64_max(out->buffer_bytes, buffer_bytes(of->program, memory));
        out->step_flops += of->task_count * gm_program_operations(of->program);
        out->recompute_flops += of->task_count * memory->recompute_flops;
    }
    if (p->request->sampled != NULL)
        peak_memory_update(
            out, p->runs.sampling_bytes + (out->steady ? resident_bytes(p) : p->runs.frozen_bytes),
            p->decoding.workspace_bytes, p->decoding.other_bytes);
    out->decoding_bytes = p->decoding.workspace_bytes + p->decoding.other_bytes;
    out->gradient_bytes = gm_exec_device_bytes(p->memory[GM_BUDGET_GRADIENT]);
    out->fits = out->peak_bytes <= out->limit_bytes &&
                gm_device_buffer_excess_bytes(p->request->device, out->buffer_bytes) == 0;
}

/* Raises the peak to what the device will really hold: nothing is evicted before the limit is
   reached, and in any layout CUDA graphs use what is left. */
static void peak_find(const struct planning *p)
{
    const uint64_t other_bytes = overhead_bytes(p) - p->graph_bytes + graph_bytes(p);
    uint64_t tensor_bytes = p->pool_bytes, arena_bytes = p->decoding.workspace_bytes;
    for (uint32_t run = 0; run < p->runs.count; run++) {
        tensor_bytes = gm_u64_max(tensor_bytes, p->runs.list[run].held_bytes);
        arena_bytes = gm_u64_max(arena_bytes, p->memory[run].workspace_bytes);
    }
    tensor_bytes = gm_u64_min(tensor_bytes + resident_bytes(p), memory_left_bytes(p, arena_bytes));
    peak_memory_update(p->out, tensor_bytes, arena_bytes,
                       gm_u64_min(other_bytes, memory_left_bytes(p, tensor_bytes + arena_bytes)));
}

/* ---- the job ---- */

static_assert((int)GM_RECIPE_CLASSES_MAX <= (int)GM_BUDGET_VARIANTS_MAX,
              "every length class has a budget");

static enum gm_status planning_begin(struct planning *p, bool parks, struct gm_error *err)
{
    const struct gm_recipe *recipe = p->request->recipe;
    if (recipe->site_count > 0)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "the job is federated, so its data stays at its sites: submit it to their broker");
    GM_TRY(gm_job_runs_list(p->request, parks, &p->runs, err));
    p->pool_bytes = pool_bytes(&p->runs) + spare_result_count(p) * p->runs.result_bytes;
    *p->out = (struct gm_local_memory){
        .limit_bytes = p->request->limit_bytes,
        .result_bytes = p->runs.result_bytes,
        .spare_results = spare_result_count(p),
        .parks = parks,
        .budget = {.tensor_bytes = p->pool_bytes + p->runs.frozen_bytes,
                   .programs = {[GM_BUDGET_GRADIENT].name = recipe->gradient_program,
                                [GM_BUDGET_SECOND].name = recipe->second_program,
                                [GM_BUDGET_EVALUATE].name = recipe->evaluate_program},
                   .variant_count = recipe->class_count}};
    for (uint32_t i = 0; i < recipe->class_count; i++)
        p->out->budget.variants[i] = (struct gm_budget_variant){
            recipe->classes[i].program,
            gm_length_class_trains(&recipe->classes[i]) ? GM_BUDGET_GRADIENT : GM_BUDGET_EVALUATE};
    for (uint32_t run = GM_BUDGET_PROGRAMS; run < p->runs.count; run++)
        GM_TRY(run_plan(p, run, (struct gm_plan_limits){.device_bytes = UINT64_MAX}, err));
    return GM_OK;
}

static enum gm_status job_plan(const struct gm_memory_request *request, enum layout layout,
                               bool parks, struct gm_local_memory *out, struct gm_error *err)
{
    struct planning p = {.request = request, .out = out};
    GM_TRY(planning_begin(&p, parks, err));
    for (; layout <= LEAST && !out->fits; layout++) {
        bool holds = false;
        GM_TRY(layout_plan(&p, layout, &holds, err));
        if (holds)
            required_memory_find(&p);
        if (out->fits && layout != LEAST)
            peak_find(&p);
    }
    return GM_OK;
}

static bool can_offload_outer_state(const struct gm_memory_request *request)
{
    return gm_diloco_is_outer(request->recipe) && request->role == GM_MEMORY_MAIN;
}

/* If memory is tight, DiLoCo's outer state is offloaded to disk. Writing it once per round costs
   less than recomputing or moving tensors in every step. */
enum gm_status gm_job_memory_plan(const struct gm_memory_request *request,
                                  struct gm_local_memory *out, struct gm_error *err)
{
    const enum layout first = request->device->graph_node_bytes != 0 ? WITH_GRAPHS : WITHOUT_GRAPHS;
    GM_TRY(job_plan(request, first, false, out, err));
    /* Drop the spare results for overlapping copies between devices, if they force other tensors to
       be moved in every step. */
    if (out->spare_results > 0 && (!out->steady || out->host_bytes > 0)) {
        struct gm_memory_request alone = *request;
        alone.device_count = 1;
        return gm_job_memory_plan(&alone, out, err);
    }
    const bool tight = !out->steady || out->recompute_flops > 0 || out->host_bytes > 0;
    return tight && can_offload_outer_state(request) ? job_plan(request, first, true, out, err)
                                                     : GM_OK;
}

enum gm_status gm_job_memory_minimum_plan(const struct gm_memory_request *request,
                                          struct gm_local_memory *out, struct gm_error *err)
{
    return job_plan(request, LEAST, can_offload_outer_state(request), out, err);
}
