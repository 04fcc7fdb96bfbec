/* Multiplying one row by weights of any type must match the reference bit for bit. This tests
   OpenCL, or else CUDA. */
#include "gm_test.h"

#include <string.h>

#include "devices.h"
#include "foundations/tensors/quant.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

static struct gm_tensor random_tensor_new(struct gm_draw *draw, enum gm_dtype dtype, uint32_t rank,
                                          const uint64_t *dims)
{
    struct gm_tensor wide, tensor;
    struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, rank, dims);
    cr_assert_eq(gm_host_tensor_new(&desc, &wide, NULL), GM_OK);
    gm_draw_fill(draw, &wide, GM_FILL_NORMAL, 0);
    if (dtype == GM_DTYPE_F32)
        return wide;
    desc.dtype = dtype;
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    if (gm_dtype_is_quant(dtype))
        cr_assert(gm_quant_encode(dtype, wide.data, gm_tensor_count(&desc), tensor.data));
    for (uint64_t i = 0; gm_dtype_is_half(dtype) && i < gm_tensor_count(&desc); i++)
        ((uint16_t *)tensor.data)[i] = (uint16_t)((gm_draw_u32(draw) & 0x8fff) + 0x3000);
    gm_host_tensors_fini(&wide, 1);
    return tensor;
}

/* Writes NaN, infinite and subnormal weights and scales at the start of every third row. */
static void special_values_inject(struct gm_tensor *weights)
{
    static const uint32_t words[] = {0x7fff7fff, 0xffffffff, 0x7f807c00, 0x00010001, 0x80808080};
    const uint64_t rows = weights->desc.dims[0];
    const uint64_t row_bytes = gm_tensor_size_bytes(&weights->desc) / rows;
    for (uint64_t row = 0; row < rows; row += 3)
        memcpy((uint8_t *)weights->data + (row * row_bytes), &words[row % 5], sizeof *words);
}

static struct gm_tensor multiply(struct gm_device *device, const struct gm_tensor *inputs,
                                 uint32_t count, bool by_rows)
{
    static const char *const names[] = {"x", "w", "bias"};
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program = NULL;
    struct gm_tensor out;
    struct gm_error err = {0};
    gm_value in[3];
    for (uint32_t i = 0; i < count; i++)
        in[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, names[i], inputs[i].desc);
    gm_builder_output(
        builder, "y",
        gm_builder_node(builder, GM_OP_MATMUL, count, in, (uint64_t[]){0, by_rows, 0}, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    const enum gm_status status =
        gm_host_run(device, program, GM_PROFILE_EXACT, &(struct gm_exec_args){.iterations = 1},
                    inputs, &out, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    gm_program_free(program);
    return out;
}

static void device_check(const struct test_device *which)
{
    static const enum gm_dtype types[] = {GM_DTYPE_F32, GM_DTYPE_BF16, GM_DTYPE_F16, GM_DTYPE_NF4,
                                          GM_DTYPE_Q8};
    /* These (n, k) cover the smallest case, one tile, partial tiles, and whole and partial
       summation segments. */
    static const uint64_t shapes[][2] = {{1, 1}, {32, 128}, {70, 131}, {9, 2048}, {33, 2113}};
    struct gm_device *reference = test_reference_open(), *device = test_device_open(which);
    for (uint32_t seed = 0; seed < 100; seed++) {
        struct gm_draw draw = {.seed = seed};
        const enum gm_dtype dtype = types[seed % 5];
        const bool by_rows = seed / 25 % 2 == 0;
        const uint64_t *shape = shapes[seed / 5 % 5];
        const uint64_t block = gm_dtype_is_quant(dtype) ? gm_quant_block(dtype) : 8;
        const uint64_t dims[] = {shape[!by_rows], (shape[by_rows] + block - 1) / block * block};
        const uint64_t n = dims[!by_rows], k = dims[by_rows];
        struct gm_tensor inputs[] = {random_tensor_new(&draw, GM_DTYPE_F32, 2, (uint64_t[]){1, k}),
                                     random_tensor_new(&draw, dtype, 2, dims),
                                     random_tensor_new(&draw, GM_DTYPE_F32, 1, &n)};
        if (seed >= 50)
            special_values_inject(&inputs[1]);
        struct gm_tensor y[] = {multiply(device, inputs, 2 + (seed % 2), by_rows),
                                multiply(reference, inputs, 2 + (seed % 2), by_rows)};
        cr_assert_arr_eq(y[0].data, y[1].data, n * sizeof(float), "seed %u on %s", seed,
                         test_device_text(which));
        gm_host_tensors_fini(y, 2);
        gm_host_tensors_fini(inputs, 3);
    }
    device->ops->close(device);
    reference->ops->close(reference);
}

Test(matvec_groups, every_type_and_orientation_has_the_reference_bits)
{
    struct gm_device_list list = {0};
    struct test_devices devices;
    test_devices_of(gm_backend_probe("opencl", &list, NULL) == GM_OK ? "opencl" : "cuda", true,
                    &devices);
    for (uint32_t i = 0; i < devices.count; i++)
        device_check(&devices.devices[i]);
}
