#include "int8_products.h"

#include <math.h>
#include <string.h>

#include "conformance/draw.h"
#include "conformance/host_run.h"
#include "core/quant.h"
#include "gm_test.h"
#include "int8_spec.h"

static struct gm_tensor tensor_new(enum gm_dtype dtype, uint64_t rows, uint64_t cols)
{
    struct gm_tensor tensor;
    const struct gm_tensor_desc desc = gm_tensor_desc_make(dtype, 2, (uint64_t[]){rows, cols});
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    return tensor;
}

/* Converts `wide` to weights of type `dtype`, and overwrites it with their exact values in f32. */
static struct gm_tensor weights_new(enum gm_dtype dtype, struct gm_tensor *wide)
{
    const uint64_t rows = wide->desc.dims[0], cols = wide->desc.dims[1], count = rows * cols;
    struct gm_tensor stored = tensor_new(dtype, rows, cols);
    struct gm_tensor halves = tensor_new(GM_DTYPE_BF16, rows, cols);
    if (dtype == GM_DTYPE_F32) {
        memcpy(stored.data, wide->data, 4 * count);
    } else if (gm_dtype_is_quant(dtype)) {
        cr_assert(gm_quant_encode(dtype, wide->data, count, stored.data));
        gm_quant_decode(dtype, stored.data, 0, count, halves.data);
        gm_halves_widen(GM_DTYPE_BF16, halves.data, count, wide->data);
    } else {
        for (uint64_t i = 0; i < count; i++)
            ((uint16_t *)stored.data)[i] = (uint16_t)(((const uint32_t *)wide->data)[i] >> 16);
        gm_halves_widen(dtype, stored.data, count, wide->data);
    }
    gm_host_tensors_fini(&halves, 1);
    return stored;
}

static struct gm_program *program_new(const struct gm_tensor inputs[3], bool trans_b, bool bias)
{
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    gm_value in[3];
    in[0] = gm_builder_input(builder, GM_SOURCE_TENSOR, "a", inputs[0].desc);
    in[1] = gm_builder_input(builder, GM_SOURCE_FROZEN, "b", inputs[1].desc);
    in[2] = gm_builder_input(builder, GM_SOURCE_FROZEN, "bias", inputs[2].desc);
    gm_builder_output(
        builder, "y",
        gm_builder_node(builder, GM_OP_MATMUL, 2 + bias, in, (uint64_t[]){0, trans_b, 0}, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, NULL), GM_OK);
    gm_program_profile_set(program, GM_PROFILE_INT8);
    return program;
}

static void product_check(struct gm_device *device, enum gm_dtype dtype, uint64_t m, uint64_t n,
                          uint64_t k, bool trans_b, bool bias)
{
    struct gm_tensor wide = tensor_new(GM_DTYPE_F32, trans_b ? n : k, trans_b ? k : n);
    struct gm_tensor in[3] = {
        tensor_new(GM_DTYPE_F32, m, k), {.data = NULL}, tensor_new(GM_DTYPE_F32, 1, n)};
    struct gm_tensor want = tensor_new(GM_DTYPE_F32, m, n), got;
    struct gm_error err = {.text = ""};
    spec_fill(in[0].data, m, k, 1, m > 9);
    spec_fill(wide.data, wide.desc.dims[0], wide.desc.dims[1], 2,
              m > 9 && trans_b && !gm_dtype_is_quant(dtype));
    spec_fill(in[2].data, 1, n, 3, false);
    in[1] = weights_new(dtype, &wide);
    in[2].desc = gm_tensor_desc_make(GM_DTYPE_F32, 1, &n);
    struct gm_program *program = program_new(in, trans_b, bias);
    const enum gm_status status = gm_host_run(
        device, program, GM_PROFILE_INT8, &(struct gm_exec_args){.iterations = 1}, in, &got, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    spec_multiply(&(struct spec_product){m, n, k, in[0].data, wide.data, bias ? in[2].data : NULL,
                                         NULL, trans_b ? 1 : n, trans_b ? k : 1, false},
                  want.data);
    cr_assert(memcmp(got.data, want.data, 4 * m * n) == 0, "%s, %u x %u x %u, trans_b %d",
              gm_dtype_name(dtype), (unsigned)m, (unsigned)n, (unsigned)k, trans_b);
    gm_program_free(program);
    gm_host_tensors_fini((struct gm_tensor[]){in[0], in[1], in[2], wide, want, got}, 6);
}

void int8_products_check(struct gm_device *device)
{
    static const enum gm_dtype dtypes[] = {GM_DTYPE_F32, GM_DTYPE_BF16, GM_DTYPE_F16, GM_DTYPE_NF4,
                                           GM_DTYPE_Q8};
    for (uint32_t i = 0; i < 2 * sizeof dtypes / sizeof *dtypes; i++) {
        const bool trans_b = i % 2 != 0;
        product_check(device, dtypes[i / 2], 35, trans_b ? 135 : 320, trans_b ? 320 : 135, trans_b,
                      i % 4 < 2);
        if (!gm_dtype_is_quant(dtypes[i / 2]))
            product_check(device, dtypes[i / 2], i < 2 ? 130 : 1, 67, 131, trans_b, i % 4 >= 2);
    }
}

static void gradient_check(struct gm_device *device, uint64_t m, uint64_t n, uint64_t k)
{
    struct gm_tensor in[2] = {tensor_new(GM_DTYPE_F32, k, m), tensor_new(GM_DTYPE_F32, k, n)};
    struct gm_tensor want = tensor_new(GM_DTYPE_F32, m, n), got;
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    spec_fill(in[0].data, k, m, 1, false);
    spec_fill(in[1].data, k, n, 2, false);
    ((float *)in[0].data)[k / 2 * m] = INFINITY;
    const gm_value x[] = {gm_builder_input(builder, GM_SOURCE_TENSOR, "dy", in[0].desc),
                          gm_builder_input(builder, GM_SOURCE_TENSOR, "x", in[1].desc)};
    gm_builder_output(builder, "dw",
                      gm_builder_node(builder, GM_OP_MATMUL, 2, x, (uint64_t[]){1, 0, 0}, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, NULL), GM_OK);
    gm_program_profile_set(program, GM_PROFILE_INT8_2);
    program->nodes[0].int8 = true;
    cr_assert_eq(gm_host_run(device, program, GM_PROFILE_INT8_2,
                             &(struct gm_exec_args){.iterations = 1}, in, &got, &err),
                 GM_DIVERGED, "%s", err.text);
    spec_multiply(&(struct spec_product){m, n, k, in[0].data, in[1].data, NULL, NULL, n, 1, true},
                  want.data);
    cr_assert(memcmp(got.data, want.data, 4 * m * n) == 0, "a gradient of %u x %u x %u",
              (unsigned)m, (unsigned)n, (unsigned)k);
    gm_program_free(program);
    gm_host_tensors_fini((struct gm_tensor[]){in[0], in[1], want, got}, 4);
}

void int8_gradients_check(struct gm_device *device)
{
    gradient_check(device, 35, 135, 130);
    gradient_check(device, 9, 40, 1024);
    gradient_check(device, 67, 33, 2 * 1024 + 50);
}

void int8_segments_check(struct gm_device *device)
{
    product_check(device, GM_DTYPE_BF16, 2, 8, 131072 + 130, false, true);
}
