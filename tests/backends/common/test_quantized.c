/* On every device, a matmul with quantized weights must give the same bits as with those weights
   decoded to bf16. */
#include "gm_test.h"

#include <string.h>

#include "devices.h"
#include "foundations/tensors/quant.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

static struct gm_tensor tensor_new(enum gm_dtype dtype, uint64_t rows, uint64_t cols)
{
    struct gm_tensor tensor;
    const struct gm_tensor_desc desc = gm_tensor_desc_make(dtype, 2, (uint64_t[]){rows, cols});
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    return tensor;
}

static struct gm_tensor quantized_new(struct gm_draw *draw, enum gm_dtype dtype, uint64_t rows,
                                      uint64_t cols)
{
    struct gm_tensor wide = tensor_new(GM_DTYPE_F32, rows, cols);
    struct gm_tensor tensor = tensor_new(dtype, rows, cols);
    gm_draw_fill(draw, &wide, GM_FILL_NORMAL, 0);
    cr_assert(gm_quant_encode(dtype, wide.data, rows * cols, tensor.data));
    gm_host_tensors_fini(&wide, 1);
    return tensor;
}

/* Returns the matmul of the two inputs. The weights pass through a copy first, as they do when they
   are fetched from host memory. */
static struct gm_tensor matmul_run(struct gm_device *device, enum gm_profile profile,
                                   struct gm_tensor *inputs, bool trans_b)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    struct gm_tensor out;
    struct gm_error err = {.text = ""};
    gm_value in[2];
    in[0] = gm_builder_input(builder, GM_SOURCE_TENSOR, "a", inputs[0].desc);
    in[1] = gm_builder_input(builder, GM_SOURCE_TENSOR, "b", inputs[1].desc);
    in[1] = gm_builder_node(builder, GM_OP_COPY, 1, &in[1], NULL, 0, NULL);
    gm_builder_output(
        builder, "y",
        gm_builder_node(builder, GM_OP_MATMUL, 2, in, (uint64_t[]){0, trans_b, 0}, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, profile);
    const enum gm_status status = gm_host_run(device, program, profile, &args, inputs, &out, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    gm_program_free(program);
    return out;
}

/* Checks that a matmul with the quantized `b` equals one with its decoded values. Frees `b`. */
static void expect_as_decoded(struct gm_device *device, enum gm_profile profile, struct gm_tensor a,
                              struct gm_tensor b, bool trans_b)
{
    struct gm_tensor decoded = tensor_new(GM_DTYPE_BF16, b.desc.dims[0], b.desc.dims[1]);
    gm_quant_decode(b.desc.dtype, b.data, 0, gm_tensor_count(&b.desc), decoded.data);
    struct gm_tensor made[] = {
        matmul_run(device, profile, (struct gm_tensor[]){a, b}, trans_b),
        matmul_run(device, profile, (struct gm_tensor[]){a, decoded}, trans_b), b, decoded};
    cr_assert_arr_eq(made[0].data, made[1].data, gm_tensor_size_bytes(&made[0].desc));
    gm_host_tensors_fini(made, 4);
}

/* Each shape has m, and the rows and columns of b. They cover an odd number of quantization blocks,
   and more than one summation segment in either orientation. */
static const uint64_t SHAPES[][3] = {{1, 5, 64}, {17, 37, 1088}, {15, 1030, 64}};

static void products_check(struct gm_device *device)
{
    struct gm_draw draw = {.seed = 1};
    for (uint32_t i = 0; i < 24; i++) {
        const uint64_t *s = SHAPES[i / 8];
        const bool trans_b = (i & 1) != 0, q8 = (i & 2) != 0;
        const uint64_t cols = s[2] + (q8 ? 32 : 0);
        struct gm_tensor a = tensor_new(GM_DTYPE_F32, s[0], trans_b ? cols : s[1]);
        gm_draw_fill(&draw, &a, GM_FILL_NORMAL, 0);
        expect_as_decoded(device, (i & 4) != 0 ? GM_PROFILE_TENSOR24 : GM_PROFILE_EXACT, a,
                          quantized_new(&draw, q8 ? GM_DTYPE_Q8 : GM_DTYPE_NF4, s[1], cols),
                          trans_b);
        gm_host_tensors_fini(&a, 1);
    }
}

Test(quantized, a_matmul_has_the_bits_of_the_decoded_weights)
{
    test_on_each_device(products_check);
    struct gm_device *reference = test_reference_open();
    products_check(reference);
    reference->ops->close(reference);
}

/* Checks the decoding of every weight, by multiplying one row with 1. The scales have every
   exponent, including subnormal numbers, infinity and NaN. */
static void scales_check(struct gm_device *device)
{
    struct gm_draw draw = {.seed = 2};
    struct gm_tensor one = tensor_new(GM_DTYPE_F32, 1, 1);
    *(float *)one.data = 1.0f;
    for (enum gm_dtype dtype = GM_DTYPE_NF4; dtype <= GM_DTYPE_Q8; dtype++) {
        struct gm_tensor b = tensor_new(dtype, 1, UINT64_C(1024) * gm_quant_block(dtype));
        uint8_t *bytes = b.data;
        for (uint64_t i = 0; i < gm_tensor_size_bytes(&b.desc); i++)
            bytes[i] = (uint8_t)gm_draw_u32(&draw);
        for (uint32_t i = 0; i < 1024; i++, bytes += gm_quant_block_bytes(dtype)) {
            const uint32_t bits = i / 2 << 23 | (i % 2 == 0 ? 0 : gm_draw_u32(&draw) >> 9);
            if (dtype == GM_DTYPE_NF4)
                memcpy(bytes, &bits, 4);
            else
                memcpy(bytes, &(uint16_t){(uint16_t)(bits >> 16)}, 2);
        }
        expect_as_decoded(device, GM_PROFILE_EXACT, one, b, false);
    }
    gm_host_tensors_fini(&one, 1);
}

Test(quantized, every_kind_of_scale_decodes_alike_everywhere)
{
    test_on_each_device(scales_check);
}
