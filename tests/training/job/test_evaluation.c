/* Tests how an evaluation's loss is combined from its tasks' results, and how many evaluations a
   job has. */
#include <math.h>

#include "foundations/base/draw.h"
#include "gm_test.h"
#include "kernels/dialect.h"
#include "training/job/evaluation.h"

static struct gm_evaluation_part part_of(float sum, uint32_t count)
{
    return (struct gm_evaluation_part){{gm_f32_bits(sum), count}};
}

/* With one task, the loss must be exactly sum / count in f32. Older workers commit to that value,
   and workers that repeat each other's steps compare its bits. */
Test(evaluation, one_task_gives_the_quotient_in_f32)
{
    uint64_t state = 1;
    for (int i = 0; i < 1000000; i++) {
        const uint64_t word = gm_draw_next(&state);
        const float sum = i == 0 ? -0.0f : gm_bits_f32((uint32_t)word);
        const uint32_t count = (uint32_t)(word >> 32) >> i % 32 | 1;
        const struct gm_evaluation_part part = part_of(sum, count);
        if (!isnan(sum) && gm_evaluation_loss_bits(&part, 1) != gm_f32_bits(sum / (float)count))
            cr_assert(false, "%a / %u", (double)sum, count);
    }
}

Test(evaluation, every_target_has_the_same_weight_and_no_task_is_rounded_away)
{
    static struct gm_evaluation_part parts[GM_EVALUATION_TASKS_MAX];
    const struct gm_evaluation_part uneven[] = {part_of(9, 1), part_of(0, 0), part_of(3, 3)};
    cr_assert_eq(gm_evaluation_loss_bits(uneven, 3), gm_f32_bits(3));
    parts[0] = part_of(1 << 24, 1u << 31);
    for (int i = 1; i <= 512; i++)
        parts[i] = part_of(1, i == 1 ? 1u << 31 : 0);
    cr_assert_eq(gm_evaluation_loss_bits(parts, 513), gm_f32_bits(ldexpf((1 << 24) + 512, -32)));
}

Test(evaluation, every_nan_has_the_same_bits)
{
    const struct gm_evaluation_part cases[][2] = {{part_of(1, 1), {{0xffc00123, 1}}},
                                                  {part_of(INFINITY, 1), part_of(-INFINITY, 1)},
                                                  {part_of(0, 0), part_of(0, 0)}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        cr_assert_eq(gm_evaluation_loss_bits(cases[i], 2), 0x7fc00000);
}

Test(evaluation, a_job_has_as_many_as_its_graph)
{
    struct gm_recipe recipe = {0};
    for (recipe.step_count = 1; recipe.step_count < 20; recipe.step_count++) {
        for (recipe.evaluate_every = 0; recipe.evaluate_every < 22; recipe.evaluate_every++) {
            uint32_t count = 0;
            for (uint32_t step = 0; step <= recipe.step_count; step++)
                count += gm_graph_evaluates(&recipe, step);
            cr_assert_eq(gm_evaluation_count(&recipe), count);
        }
    }
}
