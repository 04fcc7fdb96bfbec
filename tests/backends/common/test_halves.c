/* Tests 16-bit weights. Every bf16 and f16 number must decode exactly, and an operation must give
   the same bits as for the same numbers in f32. */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "devices.h"
#include "foundations/base/mem.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

enum { VALUES = 1 << 16, COLUMNS = 32 };

static const enum gm_dtype types[] = {GM_DTYPE_BF16, GM_DTYPE_F16};

/* Decodes a 16-bit float directly from its sign, exponent and fraction. */
static float value_of(uint32_t half, enum gm_dtype dtype)
{
    const int fraction_bits = dtype == GM_DTYPE_BF16 ? 7 : 10;
    const int exponents = dtype == GM_DTYPE_BF16 ? 256 : 32;
    const int exponent = (int)(half >> fraction_bits) % exponents;
    const int fraction = (int)(half % (1u << fraction_bits));
    const int lowest = 2 - exponents / 2 - fraction_bits;
    double size = exponent == 0 ? ldexp(fraction, lowest)
                                : ldexp(fraction + (1 << fraction_bits), lowest + exponent - 1);
    if (exponent == exponents - 1)
        size = fraction == 0 ? (double)INFINITY : (double)NAN;
    return (float)(half >> 15 != 0 ? -size : size);
}

static struct gm_tensor tensor_new(enum gm_dtype dtype, uint64_t rows, uint64_t columns)
{
    struct gm_tensor tensor;
    const struct gm_tensor_desc desc = gm_tensor_desc_make(dtype, 2, (uint64_t[]){rows, columns});
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    return tensor;
}

/* Runs a single operation, and returns its result, which the caller frees. */
static struct gm_tensor run(struct gm_device *device, enum gm_op op, struct gm_tensor *inputs,
                            const uint64_t *attrs)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    struct gm_tensor out;
    struct gm_error err = {.text = ""};
    const gm_value values[2] = {
        gm_builder_input(builder, GM_SOURCE_TENSOR, "a", inputs[0].desc),
        gm_builder_input(builder, GM_SOURCE_TENSOR, "b", inputs[1].desc),
    };
    gm_builder_output(builder, "y", gm_builder_node(builder, op, 2, values, attrs, 0, NULL));
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    enum gm_status status =
        gm_host_run(device, program, GM_PROFILE_EXACT, &args, inputs, &out, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    gm_program_free(program);
    return out;
}

static void all_values_check(struct gm_device *device)
{
    for (int t = 0; t < 2; t++) {
        struct gm_tensor inputs[2] = {tensor_new(types[t], VALUES / COLUMNS, COLUMNS),
                                      tensor_new(GM_DTYPE_U32, 1, VALUES / COLUMNS)};
        for (uint32_t i = 0; i < VALUES; i++)
            ((uint16_t *)inputs[0].data)[i] = (uint16_t)i;
        for (uint32_t i = 0; i < VALUES / COLUMNS; i++)
            ((uint32_t *)inputs[1].data)[i] = i;
        struct gm_tensor found = run(device, GM_OP_EMBEDDING, inputs, NULL);
        for (uint32_t i = 0; i < VALUES; i++) {
            const float want = value_of(i, types[t]), got = ((const float *)found.data)[i];
            const bool same = got == want && signbit(got) == signbit(want);
            cr_assert(isnan(want) ? isnan(got) : same, "%s %04x is %a, expected %a",
                      gm_dtype_name(types[t]), i, (double)got, (double)want);
        }
        gm_host_tensors_fini(inputs, 2);
        gm_host_tensors_fini(&found, 1);
    }
}

Test(halves, every_number_is_what_it_is)
{
    test_on_each_device(all_values_check);
}

/* These (m, n, k) cover one, few and many rows, partial panels, and a K longer than one summation
   segment. */
static const uint64_t shapes[][3] = {{1, 40, 33}, {17, 5, 64}, {70, 257, 1100}, {33, 64, 2049}};

static void products_check(struct gm_device *device)
{
    for (uint32_t i = 0; i < 16; i++) {
        const uint64_t *s = shapes[i / 4], attrs[3] = {0, i / 2 % 2, 0};
        const enum gm_dtype dtype = types[i % 2];
        const uint64_t rows = attrs[1] != 0 ? s[1] : s[2], columns = attrs[1] != 0 ? s[2] : s[1];
        struct gm_tensor inputs[2] = {tensor_new(GM_DTYPE_F32, s[0], s[2]),
                                      tensor_new(dtype, rows, columns)};
        struct gm_tensor wide = tensor_new(GM_DTYPE_F32, rows, columns);
        for (uint64_t j = 0; j < s[0] * s[2]; j++)
            ((float *)inputs[0].data)[j] = (float)(j * 7919 % 1000) / 500.0f - 1.0f;
        for (uint64_t j = 0; j < rows * columns; j++) {
            const uint32_t half = (uint32_t)(j * 2654435761u >> 7 & 0x8fff) + 0x3000;
            ((uint16_t *)inputs[1].data)[j] = (uint16_t)half;
            ((float *)wide.data)[j] = value_of(half, dtype);
        }
        struct gm_tensor found = run(device, GM_OP_MATMUL, inputs, attrs);
        struct gm_tensor swap = inputs[1];
        inputs[1] = wide;
        struct gm_tensor want = run(device, GM_OP_MATMUL, inputs, attrs);
        cr_assert_arr_eq(found.data, want.data, gm_tensor_size_bytes(&want.desc));
        gm_host_tensors_fini(inputs, 2);
        gm_host_tensors_fini(&swap, 1);
        gm_host_tensors_fini(&found, 1);
        gm_host_tensors_fini(&want, 1);
    }
}

Test(halves, a_product_has_the_bits_of_the_same_numbers_in_f32)
{
    test_on_each_device(products_check);
    struct gm_device *reference = test_reference_open();
    products_check(reference);
    reference->ops->close(reference);
}
