#include "verification/rules/sizes.h"

#include "foundations/base/mem.h"
#include "foundations/trust/merkle/tile.h"
#include "training/job/cost.h"
#include "training/job/diloco.h"

enum gm_status gm_job_programs_visit(const struct gm_recipe_programs *programs,
                                     gm_job_program_visit *visit, void *ctx, struct gm_error *err)
{
    const struct {
        enum gm_task_kind kind;
        struct gm_program *const *list;
        size_t count;
    } groups[] = {
        {GM_TASK_PACK, programs->diloco, GM_DILOCO_PROGRAMS},
        {GM_TASK_INIT, &programs->init, 1},
        {GM_TASK_GRADIENT, &programs->gradient, 1},
        {GM_TASK_GRADIENT, &programs->second, 1},
        {GM_TASK_REDUCE, programs->reduce, GM_RECIPE_FANIN + 1},
        {GM_TASK_REDUCE, &programs->sum[GM_SECAGG_TAKE], 1},
        {GM_TASK_UPDATE, &programs->update, 1},
        {GM_TASK_EVALUATE, &programs->evaluate, 1},
    };
    for (size_t i = 0; i < sizeof groups / sizeof *groups; i++) {
        for (size_t j = 0; j < groups[i].count; j++) {
            if (groups[i].list[j] != NULL)
                GM_TRY(visit(ctx, groups[i].kind, groups[i].list[j], err));
        }
    }
    for (size_t i = 0; i < GM_RECIPE_CLASSES_MAX && programs->classes[i] != NULL; i++) {
        const bool samples = gm_feed_node(programs->classes[i], GM_OP_SAMPLE) != NULL;
        GM_TRY(
            visit(ctx, samples ? GM_TASK_EVALUATE : GM_TASK_GRADIENT, programs->classes[i], err));
    }
    return GM_OK;
}

/* Returns the size of the program's outputs as uploaded blobs, including the padding of their
   tiles. */
static uint64_t upload_bytes(const struct gm_program *program)
{
    uint64_t sum = 0;
    for (uint32_t i = 0; i < program->output_count; i++) {
        struct gm_tile_layout layout;
        if (gm_tensor_layout(&program->values[program->outputs[i].value], &layout, NULL) == GM_OK)
            sum += layout.blob_bytes;
    }
    return sum;
}

static enum gm_status job_sizes_include_program(void *ctx, enum gm_task_kind kind,
                                                const struct gm_program *program,
                                                struct gm_error *err)
{
    struct gm_job_sizes *sizes = ctx;
    struct gm_task_memory memory;
    GM_TRY(gm_task_memory_estimate_plain(program, &memory, err));
    gm_task_memory_join(&sizes->memory[kind], &memory);
    sizes->upload_bytes[kind] = gm_u64_max(sizes->upload_bytes[kind], upload_bytes(program));
    sizes->flops[kind] = gm_u64_max(sizes->flops[kind], gm_program_flops(program));
    sizes->trusted_flops[kind] =
        gm_u64_max(sizes->trusted_flops[kind], gm_cost_trusted_flops(program));
    return GM_OK;
}

/* A gradient task may cost more than one run of its program: a site runs that for each person in
   each local step. A DiLoCo replica is left out, since it is billed as a segment. */
static void job_sizes_include_gradients(const struct gm_recipe *recipe,
                                        const struct gm_recipe_programs *programs,
                                        struct gm_job_sizes *sizes)
{
    uint64_t *own = &sizes->flops[GM_TASK_GRADIENT],
             *trusted = &sizes->trusted_flops[GM_TASK_GRADIENT];
    for (uint32_t level = 0; !gm_diloco_is_outer(recipe) && level < gm_cost_gradient_levels(recipe);
         level++) {
        const struct gm_task_id id = {GM_TASK_GRADIENT, 0, level, 0};
        *own = gm_u64_max(*own, gm_cost_task_flops(recipe, programs, id, false));
        *trusted = gm_u64_max(*trusted, gm_cost_task_flops(recipe, programs, id, true));
    }
}

/* Returns the size of the training data. Inputs and targets are often slices of one dataset, which
   then counts once. */
static uint64_t data_bytes(const struct gm_slice fields[static GM_RECIPE_DATA_FIELDS])
{
    const bool shared = gm_hash_equal(&fields[0].root, &fields[1].root);
    return gm_tensor_size_bytes(&fields[0].desc) +
           (shared ? 0 : gm_tensor_size_bytes(&fields[1].desc));
}

enum gm_status gm_job_sizes_make(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs,
                                 struct gm_job_sizes *out, struct gm_error *err)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs inner_programs = gm_diloco_inner_programs(programs);
    *out = (struct gm_job_sizes){.state_bytes = upload_bytes(inner_programs.update),
                                 .frozen_bytes = gm_job_frozen_bytes(recipe, programs)};
    out->delivery_bytes = out->state_bytes;
    if (gm_diloco_is_outer(recipe)) {
        out->delivery_bytes = upload_bytes(programs->diloco[GM_DILOCO_PACK]);
        out->weights_bytes = upload_bytes(programs->diloco[GM_DILOCO_APPLY]);
    }
    if (recipe->site_count == 0) {
        out->cost = gm_segment_cost(&inner, &inner_programs);
        out->waiting = gm_job_waiting_results_max(&inner);
        out->data_bytes =
            gm_u64_max(data_bytes(recipe->train),
                       recipe->evaluate_every != 0 ? data_bytes(recipe->evaluate) : 0);
    }
    if (recipe->fed)
        out->data_bytes = gm_feed_bytes_max(recipe);
    GM_TRY(gm_job_programs_visit(programs, job_sizes_include_program, out, err));
    job_sizes_include_gradients(recipe, programs, out);
    out->audit_flops = out->flops[recipe->fed ? GM_TASK_EVALUATE : GM_TASK_GRADIENT];
    return GM_OK;
}

static enum gm_status least_memory_plan(const struct gm_program *program, enum gm_profile profile,
                                        struct gm_task_memory *all, struct gm_error *err)
{
    struct gm_task_memory memory;
    if (program == NULL)
        return GM_OK;
    GM_TRY(gm_task_memory_estimate_plain(program, &memory, err));
    GM_TRY(gm_task_memory_estimate_least(program, profile, &memory, err));
    gm_task_memory_join(all, &memory);
    return GM_OK;
}

enum gm_status gm_job_sizes_lower(const struct gm_recipe *recipe,
                                  const struct gm_recipe_programs *programs,
                                  struct gm_job_sizes *sizes, struct gm_error *err)
{
    const enum gm_profile profile = gm_graph_profile(recipe, GM_TASK_GRADIENT);
    struct gm_task_memory gradient = {0}, evaluate = {0};
    GM_TRY(least_memory_plan(programs->gradient, profile, &gradient, err));
    GM_TRY(least_memory_plan(programs->second, profile, &gradient, err));
    GM_TRY(least_memory_plan(programs->evaluate, gm_graph_profile(recipe, GM_TASK_EVALUATE),
                             &evaluate, err));
    /* Rollout programs for other lengths are not planned, since they are shorter forms of the
       evaluation and need no more memory. */
    const struct gm_program *largest;
    GM_TRY(gm_job_largest_gradient(recipe, programs, &largest, err));
    if (largest != programs->gradient)
        GM_TRY(least_memory_plan(largest, profile, &gradient, err));
    sizes->memory[GM_TASK_GRADIENT] = gradient;
    sizes->memory[GM_TASK_EVALUATE] = evaluate;
    return GM_OK;
}
