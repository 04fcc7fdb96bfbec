/* Compares the table of which models fit a device (fit.def) with the memory planner. With
   GM_ALL_ROWS set, every row is planned. */
#include <stdlib.h>

#include "fit_plan.h"
#include "gm_test.h"

static const uint64_t GIB = UINT64_C(1) << 30;

/* Checks that the memory in a table row is enough for the broker's plan, and not much more. */
static void row_check(size_t index, enum gm_profile profile)
{
    const struct gm_fit_row *row = &gm_fit_rows[index];
    struct gm_task_memory planned;
    struct gm_error err = {.text = ""};
    cr_assert_eq(fit_plan(row, profile, &planned, &err), GM_OK, "%s", err.text);
    const uint64_t rooms[] = {0, planned.host_bytes / 2, row->memory.host_bytes};
    for (size_t i = 0; i < sizeof rooms / sizeof *rooms; i++) {
        const uint64_t real = gm_task_memory_needed(&planned, rooms[i]);
        const uint64_t told = gm_task_memory_needed(&row->memory, rooms[i]);
        cr_assert(
            real <= told && (profile == GM_PROFILE_EXACT || told <= real + real / 10),
            "row %zu, room %zu: run fit_table to write src/verification/pricing/fit.def again",
            index, i);
    }
}

Test(fit, the_table_is_the_planners)
{
    for (size_t i = 0; i < gm_fit_row_count; i++) {
        const struct gm_fit_row *row = &gm_fit_rows[i];
        if (getenv("GM_ALL_ROWS") != NULL || (row->shape == GM_SHAPE_1B && row->context == 2048))
            row_check(i, row->kind == GM_LORA ? GM_PROFILE_EXACT : GM_PROFILE_TENSOR24);
    }
}

Test(fit, a_row_fits_its_memory_and_not_a_byte_less)
{
    for (size_t i = 0; i < gm_fit_row_count; i++) {
        const struct gm_fit_row *row = &gm_fit_rows[i];
        const uint64_t bytes = gm_task_memory_needed(&row->memory, 0);
        cr_assert_eq(gm_fitting_models_find(row->kind, bytes, 0).contexts[row->shape],
                     row->context);
        cr_assert_lt(gm_fitting_models_find(row->kind, bytes - 1, 0).contexts[row->shape],
                     row->context);
        cr_assert_leq(row->context, gm_shapes[row->shape].positions);
    }
}

Test(fit, common_cards_get_their_models)
{
    cr_assert_eq(gm_fitting_models_find(GM_LORA, 12 * GIB, 0).largest, GM_SHAPE_3B);
    cr_assert_eq(gm_fitting_models_find(GM_LORA, 24 * GIB, 0).largest, GM_SHAPE_8B);
    cr_assert_eq(gm_fitting_models_find(GM_QLORA, 10 * GIB, 0).largest, GM_SHAPE_8B);
    cr_assert_eq(gm_fitting_models_find(GM_QLORA, 80 * GIB, 0).largest, GM_SHAPE_70B);
    cr_assert_eq(gm_fitting_models_find(GM_QLORA, GIB / 16, 0).largest, GM_SHAPE_COUNT);
}

Test(fit, host_memory_makes_room_for_a_larger_model)
{
    cr_assert_eq(gm_fitting_models_find(GM_LORA, 8 * GIB, 0).largest, GM_SHAPE_3B);
    cr_assert_eq(gm_fitting_models_find(GM_LORA, 8 * GIB, 20 * GIB).largest, GM_SHAPE_8B);
}
