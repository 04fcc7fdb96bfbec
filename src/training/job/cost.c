#include "training/job/cost.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "training/job/diloco.h"
#include "training/job/evaluation.h"
#include "training/job/feed.h"

uint64_t gm_cost_trusted_flops(const struct gm_program *program)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        if (program->inputs[i].source == GM_SOURCE_TENSOR)
            bytes = gm_u64_saturating_add(bytes, gm_tensor_size_bytes(&program->inputs[i].desc));
    }
    for (uint32_t i = 0; i < program->output_count; i++)
        bytes = gm_u64_saturating_add(
            bytes, gm_tensor_size_bytes(&program->values[program->outputs[i].value]));
    const uint64_t moved =
        bytes > UINT64_MAX / GM_COST_FLOPS_A_BYTE ? UINT64_MAX : bytes * GM_COST_FLOPS_A_BYTE;
    const uint64_t flops = gm_program_flops(program);
    return moved > flops ? moved : flops;
}

uint64_t gm_cost_task_flops(const struct gm_recipe *recipe,
                            const struct gm_recipe_programs *programs, struct gm_task_id id,
                            bool trusted)
{
    const struct gm_program *program = gm_graph_program(recipe, programs, id);
    if (program == NULL)
        return 0;
    return trusted ? gm_cost_trusted_flops(program)
                   : gm_u64_max(1, gm_graph_flops(recipe, programs, id));
}

/* A gradient may get a second run, unless it is a site's, which nobody else can compute. */
uint32_t gm_cost_reserved_runs(const struct gm_recipe *recipe, enum gm_task_kind kind,
                               size_t payee_count)
{
    if (kind != GM_TASK_GRADIENT)
        return 0;
    return recipe->site_count == 0 ? 2 : payee_count > 0;
}

double gm_cost_sites_flops(const struct gm_recipe *recipe,
                           const struct gm_recipe_programs *programs, size_t payee_count)
{
    double site = 0;
    for (uint32_t level = 0; level < gm_cost_gradient_levels(recipe); level++)
        site += (double)gm_cost_task_flops(
            recipe, programs, (struct gm_task_id){GM_TASK_GRADIENT, 0, level, 0}, false);
    return site * (double)gm_u64_min(payee_count, recipe->site_count);
}

static double task_trusted_flops(const struct gm_recipe *recipe,
                                 const struct gm_recipe_programs *programs, struct gm_task_id id)
{
    return (double)gm_cost_task_flops(recipe, programs, id, true);
}

static double reductions_flops(const struct gm_recipe *recipe,
                               const struct gm_recipe_programs *programs)
{
    double sum = 0;
    for (uint32_t level = 1; level <= gm_graph_levels(recipe); level++) {
        for (uint32_t i = 0; i < gm_graph_width(recipe, level); i++) {
            const struct gm_task_id id = {GM_TASK_REDUCE, 0, level, i};
            if (gm_graph_operands(recipe, id).count > 1)
                sum += task_trusted_flops(recipe, programs, id);
        }
    }
    return sum;
}

double gm_cost_reduce_update_flops(const struct gm_recipe *recipe,
                                   const struct gm_recipe_programs *programs)
{
    return reductions_flops(recipe, programs) +
           task_trusted_flops(recipe, programs, (struct gm_task_id){GM_TASK_UPDATE, 0, 0, 0});
}

/* Returns the operations of a DiLoCo job, whose replicas and evaluations run in leased segments. */
static double diloco_job_flops(const struct gm_recipe *recipe,
                               const struct gm_recipe_programs *programs)
{
    const struct gm_recipe inner = gm_diloco_inner(recipe);
    const struct gm_recipe_programs inner_programs = gm_diloco_inner_programs(programs);
    const double runs = 1 + fmin(1, (double)(recipe->replay_ppm + recipe->replicate_ppm) / GM_PPM);
    double leased = (double)gm_graph_step_flops(&inner, &inner_programs) * recipe->shard_count *
                    recipe->diloco.step_count;
    if (recipe->evaluate_every != 0)
        leased += (double)gm_program_flops(programs->evaluate) * gm_evaluation_task_count(recipe) *
                  gm_evaluation_count(recipe);
    return runs * leased + gm_cost_reduce_update_flops(recipe, programs) * recipe->step_count +
           task_trusted_flops(recipe, programs, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0});
}

/* Returns an upper bound on the operations of a job whose buyer feeds it data step by step, by
   assuming that every feed has the largest size allowed. */
static double fed_job_flops_max(const struct gm_recipe *recipe,
                                const struct gm_recipe_programs *programs)
{
    const struct gm_feed_cost cost = gm_feed_cost_compute(recipe, programs);
    const struct gm_feed largest = gm_feed_largest(recipe);
    return ((double)gm_feed_flops(&cost, &largest, true) +
            gm_feed_verification_flops(recipe, &cost)) *
               recipe->step_count +
           task_trusted_flops(recipe, programs, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0});
}

double gm_cost_job_flops(const struct gm_recipe *recipe, const struct gm_recipe_programs *programs)
{
    if (gm_diloco_is_outer(recipe))
        return diloco_job_flops(recipe, programs);
    if (recipe->fed)
        return fed_job_flops_max(recipe, programs);
    const struct gm_task_id gradient = {GM_TASK_GRADIENT, 0, 0, 0};
    const double replays = (double)recipe->replay_ppm / GM_PPM;
    const double replicas = (double)recipe->replicate_ppm / GM_PPM;
    const double task =
        recipe->site_count > 0
            ? 0
            : (double)gm_cost_task_flops(recipe, programs, gradient, false) * (1 + replicas) +
                  task_trusted_flops(recipe, programs, gradient) * replays;
    const double step = task * recipe->shard_count + gm_cost_reduce_update_flops(recipe, programs);
    double sum = step * recipe->step_count;
    if (recipe->given_count < recipe->state_count)
        sum += task_trusted_flops(recipe, programs, (struct gm_task_id){GM_TASK_INIT, 0, 0, 0});
    return sum +
           task_trusted_flops(recipe, programs, (struct gm_task_id){GM_TASK_EVALUATE, 0, 0, 0}) *
               gm_evaluation_task_count(recipe) * gm_evaluation_count(recipe);
}

uint64_t gm_cost_nano(uint64_t flops, uint64_t price, uint64_t *rest)
{
    typedef unsigned _BitInt(128) wide;
    const wide sum = (wide)flops * price + *rest;
    const wide value = sum / GM_COST_UNIT;
    *rest = (uint64_t)(sum % GM_COST_UNIT);
    return value > GM_COST_NANO_MAX ? GM_COST_NANO_MAX : (uint64_t)value;
}

uint64_t gm_cost_max_nano(uint64_t flops, uint64_t price)
{
    uint64_t rest = 0;
    return flops == 0 || price == 0 ? 0 : gm_cost_nano(flops, price, &rest) + 1;
}
