/* Tests the time that estimates add for work that is not paid, such as gathers. */
#include "foundations/tensors/packed/packed.h"
#include "gm_test.h"
#include "verification/rules/speed.h"

enum { ROWS = 4, LENGTH = 32, WIDTH = 8 };

/* Returns the bytes that are counted for a program that gathers a computed table's rows into the
   task's rows, and sums them up again. */
static double gather_program_bytes(uint32_t distinct)
{
    const struct gm_packed_shape shape = {
        .rows = ROWS, .length = LENGTH, .head = 16, .longest = LENGTH, .distinct = distinct};
    const uint64_t dims[] = {48, WIDTH};
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    const struct gm_packed_inputs data = gm_packed_inputs_add(b, &shape);
    const gm_value table = gm_builder_node(b, GM_OP_FILL, 0, NULL, (uint64_t[]){0}, 2, dims);
    const gm_value rows =
        gm_builder_node(b, GM_OP_EMBEDDING, 2, (gm_value[]){table, data.x}, NULL, 0, NULL);
    gm_builder_output(b, "targets", data.targets);
    gm_builder_output(
        b, "sums",
        gm_builder_node(b, GM_OP_EMBEDDING_GRAD, 2, (gm_value[]){data.x, rows}, dims, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    const double bytes = gm_speed_gathered_bytes(program);
    gm_program_free(program);
    return bytes;
}

Test(speed, only_tasks_that_share_prefixes_are_charged_time_for_gathers)
{
    cr_assert_eq(gather_program_bytes(0), 0);
    cr_assert_eq(gather_program_bytes(48), (3 * ROWS * LENGTH + 6 * 48) * WIDTH * sizeof(float));
}

Test(speed, a_fast_card_gathers_at_the_rate_of_its_memory)
{
    cr_assert_eq(gm_speed_gather_ms(150e12, 1e9), gm_speed_gather_ms(400e12, 1e9));
    cr_assert_gt(gm_speed_gather_ms(100e9, 1e9), 100 * gm_speed_gather_ms(150e12, 1e9));
}
