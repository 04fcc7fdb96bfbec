/* The int8 profiles on the CPU. */
#include <string.h>

#include "foundations/tensors/autodiff.h"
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
        int8_gradients_check(device);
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

static gm_value matrix_add(struct gm_builder *b, enum gm_source source, const char *name,
                           uint64_t rows, uint64_t cols)
{
    return gm_builder_input(b, source, name,
                            gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, cols}));
}

/* Five matmuls in a row and their gradients: by trained weights, frozen weights, trained weights
   with an f32 forward pass, a computed matrix, and thin trained weights. */
static struct gm_program *layers_program(void)
{
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    const gm_value trained[] = {matrix_add(b, GM_SOURCE_TENSOR, "trained", 40, 40),
                                matrix_add(b, GM_SOURCE_TENSOR, "thin", 40, 32),
                                matrix_add(b, GM_SOURCE_TENSOR, "sink", 40, 40)};
    const gm_value frozen = matrix_add(b, GM_SOURCE_FROZEN, "frozen", 40, 40);
    gm_value x = matrix_add(b, GM_SOURCE_DATA, "x", 48, 40), gradients[3];
    const gm_value factors[] = {trained[0], frozen, trained[2],
                                gm_builder_node(b, GM_OP_RELU, 1, trained, NULL, 0, NULL),
                                trained[1]};
    for (int i = 0; i < 5; i++)
        x = gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, factors[i]},
                            (uint64_t[]){0, i == 2, 0}, 0, NULL);
    const gm_value loss = gm_builder_node(b, GM_OP_SUM, 1, &x, NULL, 0, NULL);
    gm_autodiff(b, loss, 3, trained, gradients);
    gm_builder_output(b, "loss", loss);
    for (int i = 0; i < 3; i++)
        gm_builder_output(b, (char[]){(char)('a' + i), '\0'}, gradients[i]);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    program->inputs[2].f32_forward = true;
    gm_program_profile_set(program, GM_PROFILE_INT8_2);
    return program;
}

static void marks_expect(const struct gm_program *program)
{
    char marks[32] = "";
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (program->nodes[n].op == GM_OP_MATMUL)
            marks[strlen(marks)] = program->nodes[n].int8 ? '8' : '-';
    }
    /* After the forward pass come the gradients, from the last layer on, of x and then of the
       factor. */
    cr_assert_str_eq(marks, "88---"
                            "--"
                            "--"
                            "88"
                            "8"
                            "8");
}

Test(int8, version_2_covers_all_three_matmuls_of_a_layer_and_its_program_says_which)
{
    struct gm_program *program = layers_program(), *decoded;
    struct gm_buf bytes;
    marks_expect(program);
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    cr_assert_eq(gm_program_encode(program, &bytes), GM_OK);
    cr_assert_eq(gm_program_decode(gm_buf_view(&bytes), &decoded, NULL), GM_OK);
    marks_expect(decoded);
    cr_assert_eq(gm_program_flops(decoded), gm_program_flops(program));
    gm_program_free(decoded);

    char *version = memchr(bytes.data, '/', bytes.size_bytes);
    version[1] = '1';
    cr_assert_neq(gm_program_decode(gm_buf_view(&bytes), &decoded, NULL), GM_OK);
    gm_buf_fini(&bytes);
    gm_program_free(program);
}

/* Returns the marks of a convolution's three passes, or of a matmul's by a kernel of one pixel. */
static const char *layer_marks(enum gm_profile profile, uint64_t channels, uint64_t groups,
                               uint64_t kernel, enum gm_source source)
{
    static char marks[4];
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program;
    const uint64_t image[] = {1, kernel, kernel, channels};
    const uint64_t weights[] = {66, channels / groups, kernel, kernel};
    const gm_value in[] = {
        gm_builder_input(b, GM_SOURCE_TENSOR, "x", gm_tensor_desc_make(GM_DTYPE_F32, 4, image)),
        gm_builder_input(b, source, "w", gm_tensor_desc_make(GM_DTYPE_F32, 4, weights))};
    const gm_value flat[] = {
        in[0],
        kernel == 1 ? gm_builder_node(b, GM_OP_RESHAPE, 1, in + 1, NULL, 2, weights) : in[1]};
    const gm_value y =
        kernel == 1 ? gm_builder_node(b, GM_OP_MATMUL, 2, flat, (uint64_t[]){0, 1, 0}, 0, NULL)
                    : gm_builder_node(b, GM_OP_CONV, 2, in, (uint64_t[]){1, 1, 0, 0, 1, 1, groups},
                                      0, NULL);
    gm_value gradients[2];
    gm_autodiff(b, gm_builder_node(b, GM_OP_SUM, 1, &y, NULL, 0, NULL), 2, in, gradients);
    gm_builder_output(b, "dx", gradients[0]);
    gm_builder_output(b, "dw", gradients[1]);
    gm_builder_output(b, "y", y);
    cr_assert_eq(gm_builder_finish(b, &program, NULL), GM_OK);
    gm_program_profile_set(program, profile);
    memset(marks, 0, sizeof marks);
    for (uint32_t n = 0; n < program->node_count; n++) {
        if (gm_op_multiplies(program->nodes[n].op))
            marks[strlen(marks)] = program->nodes[n].int8 ? '8' : '-';
    }
    gm_program_free(program);
    return marks;
}

Test(int8, version_2_covers_dense_convolutions_of_many_channels)
{
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8_2, 33, 1, 3, GM_SOURCE_TENSOR), "888");
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8_2, 33, 1, 1, GM_SOURCE_TENSOR), "888");
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8_2, 32, 1, 3, GM_SOURCE_TENSOR), "---");
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8_2, 66, 2, 3, GM_SOURCE_TENSOR), "---");
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8_2, 33, 1, 33, GM_SOURCE_TENSOR), "---");
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8, 33, 1, 3, GM_SOURCE_FROZEN), "---");
    cr_expect_str_eq(layer_marks(GM_PROFILE_INT8, 33, 1, 1, GM_SOURCE_FROZEN), "---");
}

Test(int8, a_program_may_mark_nothing_but_its_products)
{
    struct gm_program *program = layers_program(), *decoded;
    struct gm_buf bytes;
    cr_assert_eq(program->nodes[0].op, GM_OP_RELU);
    program->nodes[0].int8 = true;
    gm_buf_init(&bytes, GM_PROGRAM_ENCODED_MAX);
    cr_assert_eq(gm_program_encode(program, &bytes), GM_OK);
    cr_assert_neq(gm_program_decode(gm_buf_view(&bytes), &decoded, NULL), GM_OK);
    gm_buf_fini(&bytes);
    gm_program_free(program);
}
