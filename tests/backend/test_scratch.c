/* What a GPU needs beside the plan of an adapter on Llama 3.1 8B. Nothing is computed. */
#include "backend/steps.h"
#include "gm_test.h"
#include "shapes.h"

static const uint64_t MB = 1000000;

/* On a small card and a large one, and in both kinds of profile. */
static void expect_within(const struct shape *shape, uint64_t host_bytes, uint64_t device_bytes)
{
    struct gm_program *program = shape_program(shape);
    for (int i = 0; i < 4; i++) {
        const struct gm_tuning tuning = {.kind = GM_TUNING_GPU,
                                         .compute_units = i < 2 ? 28 : 128,
                                         .tensor = gm_profile_tc(GM_PROFILE_TENSOR24)};
        struct gm_plan *plan = NULL;
        struct gm_steps steps;
        gm_program_profile_set(program, i % 2 == 0 ? GM_PROFILE_EXACT : GM_PROFILE_TENSOR24);
        cr_assert_eq(gm_plan_least(program, GM_TRACE_ROOTS, host_bytes, &plan, NULL), GM_OK);
        cr_assert_eq(gm_steps_init(&steps, plan, &tuning, false, NULL), GM_OK);
        cr_assert_leq(gm_plan_device_bytes(plan) + steps.scratch_bytes + steps.roots_bytes,
                      device_bytes, "case %d", i);
        cr_assert_eq(steps.transfer_count > 0, host_bytes > 0);
        gm_steps_fini(&steps);
        gm_plan_free(plan);
    }
    gm_program_free(program);
}

Test(scratch, an_8b_adapter_fits_its_cards_with_the_scratch_memory_counted)
{
    struct shape shape = {shape_llama_8b, 1, 2048, 16, GM_DTYPE_NF4};
    expect_within(&shape, 0, 8500 * MB);
    expect_within(&shape, 32000 * MB, 4000 * MB);
    shape.base = GM_DTYPE_BF16;
    shape.seq = 8192;
    expect_within(&shape, 0, 24000 * MB);
    expect_within(&shape, 32000 * MB, 7000 * MB);
}
