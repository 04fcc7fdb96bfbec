/* Profile int8/1 on the CPU. */
#include "gm_test.h"
#include "int8_products.h"
#include "kit.h"

Test(int8, every_level_of_the_cpu_has_the_bits_of_the_specification)
{
    struct test_devices all;
    test_devices_cpu(&all);
    for (uint32_t i = 0; i <= all.count; i++) {
        struct gm_device *device =
            i < all.count ? test_device_open(&all.devices[i]) : test_reference_open();
        int8_products_check(device);
        int8_segments_check(device);
        device->ops->close(device);
    }
}

Test(int8, it_covers_rows_by_frozen_weights_and_counts_a_quarter_of_their_operations)
{
    const struct gm_tensor_desc square = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){8, 8});
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", square);
    const gm_value w = gm_builder_input(b, GM_SOURCE_FROZEN, "w", square);
    const struct {
        gm_value in[2];
        uint64_t attrs[3];
        bool covered;
    } cases[] = {{{x, w}, {0, 0}, true},
                 {{x, w}, {0, 1}, true},
                 {{x, w}, {1, 0}, false},
                 {{w, x}, {0, 0}, false},
                 {{x, x}, {0, 0}, false}};
    struct gm_program *program;
    for (int i = 0; i < 5; i++)
        gm_builder_output(
            b, (char[]){(char)('a' + i), '\0'},
            gm_builder_node(b, GM_OP_MATMUL, 2, cases[i].in, cases[i].attrs, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    for (enum gm_profile p = 0; p < GM_PROFILE_END; p++) {
        gm_program_profile_set(program, p);
        for (int i = 0; i < 5; i++)
            cr_assert_eq(program->nodes[i].int8, p == GM_PROFILE_INT8 && cases[i].covered);
        cr_assert_eq(gm_program_operations(program), 5 * 1024);
        cr_assert_eq(gm_program_flops(program), p == GM_PROFILE_INT8 ? 3 * 1024 + 512 : 5 * 1024);
    }
    gm_program_free(program);
}
