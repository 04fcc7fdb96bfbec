#include "training/job/evaluation.h"

#include <assert.h>
#include <math.h>

#include "kernels/dialect.h"

enum { NAN_BITS = 0x7fc00000 };

uint32_t gm_evaluation_task_count(const struct gm_recipe *recipe)
{
    return recipe->evaluate_tasks > 1 ? recipe->evaluate_tasks : 1;
}

uint32_t gm_evaluation_count(const struct gm_recipe *recipe)
{
    return recipe->evaluate_every == 0 ? 0 : (recipe->step_count - 1) / recipe->evaluate_every + 2;
}

double gm_evaluation_job_operations(const struct gm_recipe *recipe,
                                    const struct gm_recipe_programs *programs)
{
    if (recipe->evaluate_every == 0)
        return 0;
    return (double)gm_program_operations(programs->evaluate) * gm_evaluation_task_count(recipe) *
           gm_evaluation_count(recipe);
}

/* The sum is a double, so that adding many tasks causes no visible rounding error. For a single
   task, the result has the same bits as an f32 division. */
uint32_t gm_evaluation_loss_bits(const struct gm_evaluation_part *parts, uint32_t count)
{
    assert(count > 0);
    double sum = gm_bits_f32(parts[0].outputs[GM_OUTPUT_LOSS]);
    uint64_t terms = parts[0].outputs[GM_OUTPUT_COUNT];
    for (uint32_t i = 1; i < count; i++) {
        sum += gm_bits_f32(parts[i].outputs[GM_OUTPUT_LOSS]);
        terms += parts[i].outputs[GM_OUTPUT_COUNT];
    }
    return terms == 0 || isnan(sum) ? NAN_BITS : gm_f32_bits((float)(sum / (float)terms));
}
