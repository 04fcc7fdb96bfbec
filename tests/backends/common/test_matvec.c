/* The CPU's kernels for text generation must match the reference bit for bit, at every SIMD level
   and with any number of threads. */
#include "gm_test.h"

#include <string.h>

#include "foundations/tensors/quant.h"
#include "kit.h"
#include "training/conformance/draw.h"

static struct gm_tensor random_tensor_new(struct gm_draw *draw, uint32_t rank, const uint64_t *dims)
{
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, rank, dims);
    struct gm_tensor tensor = test_tensor_new(&desc);
    gm_draw_fill(draw, &tensor, GM_FILL_NORMAL, 0);
    return tensor;
}

/* Returns random weights. With `wild`, some bytes are arbitrary, which produces NaN, infinite and
   subnormal weights and scales. */
static struct gm_tensor random_weights_new(struct gm_draw *draw, enum gm_dtype dtype, uint64_t rows,
                                           uint64_t cols, bool wild)
{
    struct gm_tensor values = random_tensor_new(draw, 2, (uint64_t[]){rows, cols});
    const struct gm_tensor_desc desc = gm_tensor_desc_make(dtype, 2, values.desc.dims);
    struct gm_tensor weights = test_tensor_new(&desc);
    const uint64_t size_bytes = gm_tensor_size_bytes(&desc);
    if (gm_dtype_is_quant(dtype))
        cr_assert(gm_quant_encode(dtype, values.data, rows * cols, weights.data));
    if (dtype == GM_DTYPE_F32)
        memcpy(weights.data, values.data, size_bytes);
    for (uint64_t i = 0; i < rows * cols && gm_dtype_is_half(dtype); i++)
        ((uint16_t *)weights.data)[i] = (uint16_t)((gm_draw_u32(draw) & 0x8fff) + 0x3000);
    static const uint32_t words[] = {0x7fff7fff, 0xffffffff, 0x7f807c00, 0x00010001, 0x80808080};
    for (uint64_t row = 0; row < rows && wild && size_bytes / rows >= 4; row += 3)
        memcpy((uint8_t *)weights.data + (row * (size_bytes / rows)), &words[row % 5], 4);
    gm_host_tensors_fini(&values, 1);
    return weights;
}

struct devices {
    struct test_devices kinds;
    struct gm_device *open[64], *reference;
};

static void devices_open(struct devices *devices)
{
    test_devices_cpu(&devices->kinds);
    devices->reference = test_reference_open();
    for (uint32_t i = 0; i < devices->kinds.count; i++)
        devices->open[i] = test_device_open(&devices->kinds.devices[i]);
}

static void devices_close(struct devices *devices)
{
    for (uint32_t i = devices->kinds.count; i-- > 0;)
        devices->open[i]->ops->close(devices->open[i]);
    devices->reference->ops->close(devices->reference);
}

static struct gm_tensor run(struct gm_device *device, const struct gm_program *program,
                            const struct gm_tensor *inputs)
{
    struct gm_tensor out;
    struct gm_error err = {.text = ""};
    const enum gm_status status =
        test_run(device, program, &(struct gm_exec_args){.iterations = 1}, inputs, &out, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    return out;
}

/* Checks that one operation has the same bits on all devices, and frees the inputs. With `sum`, the
   last input is added to the operation's result. */
static void op_results_compare(const struct devices *devices, enum gm_op op, const uint64_t *attrs,
                               struct gm_tensor *inputs, uint32_t count, bool sum, uint64_t seed)
{
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    gm_value values[GM_OP_INPUTS_MAX];
    for (uint32_t i = 0; i < count; i++)
        values[i] = gm_builder_input(builder, GM_SOURCE_TENSOR, (char[]){(char)('a' + i), 0},
                                     inputs[i].desc);
    gm_value y = gm_builder_node(builder, op, count - sum, values, attrs, 0, NULL);
    if (sum)
        y = gm_builder_node(builder, GM_OP_ADD, 2, (gm_value[]){values[count - 1], y}, NULL, 0,
                            NULL);
    gm_builder_output(builder, "y", y);
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    struct gm_tensor want = run(devices->reference, program, inputs);
    for (uint32_t i = 0; i < devices->kinds.count; i++) {
        struct gm_tensor found = run(devices->open[i], program, inputs);
        cr_assert(memcmp(found.data, want.data, gm_tensor_size_bytes(&want.desc)) == 0,
                  "seed %u on %s", (unsigned)seed, test_device_text(&devices->kinds.devices[i]));
        gm_host_tensors_fini(&found, 1);
    }
    gm_host_tensors_fini(&want, 1);
    gm_host_tensors_fini(inputs, count);
    gm_program_free(program);
}

Test(matvec, products_of_every_type_of_weights)
{
    static const enum gm_dtype types[] = {GM_DTYPE_F32, GM_DTYPE_BF16, GM_DTYPE_F16, GM_DTYPE_NF4,
                                          GM_DTYPE_Q8};
    /* These (m, n, k) cover whole and partial tiles, an odd k, several summation segments, and
       several work items and strips. */
    static const uint64_t shapes[][3] = {{1, 1, 1},     {1, 64, 128}, {1, 70, 1057},  {1, 33, 2112},
                                         {1, 1100, 95}, {2, 32, 64},  {15, 35, 1091}, {64, 33, 67},
                                         {1, 16, 580},  {1, 72, 12}};
    struct devices devices;
    devices_open(&devices);
    for (uint64_t seed = 0; seed < 150; seed++) {
        struct gm_draw draw = {.seed = seed};
        const enum gm_dtype dtype = types[seed % 5];
        const uint64_t *shape = shapes[seed / 5 % 10], round = seed / 50;
        const uint64_t block = gm_dtype_is_quant(dtype) ? gm_quant_block(dtype) : 1;
        const uint64_t m = shape[0], n = shape[1], k = (shape[2] + block - 1) / block * block;
        const bool by_rows = round < 2 || block > 1, sum = gm_draw_u32(&draw) % 2 != 0;
        struct gm_tensor inputs[4] = {random_tensor_new(&draw, 2, (uint64_t[]){m, k})};
        uint32_t count = 2;
        inputs[1] = random_weights_new(&draw, dtype, by_rows ? n : k, by_rows ? k : n, round == 1);
        if (gm_draw_u32(&draw) % 2 != 0)
            inputs[count++] = random_tensor_new(&draw, 1, &n);
        if (sum)
            inputs[count++] = random_tensor_new(&draw, 2, (uint64_t[]){m, n});
        op_results_compare(&devices, GM_OP_MATMUL, (uint64_t[]){0, by_rows, 0}, inputs, count, sum,
                           seed);
    }
    devices_close(&devices);
}

/* Each row has one weight that is not zero, so the result shows how that weight was rounded. */
Test(matvec, every_code_of_q8_rounds_rightly_with_every_significand_of_a_scale)
{
    enum { ROWS = 1024 * 256 };
    const struct gm_tensor_desc x = gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){1, 32});
    const struct gm_tensor_desc w = gm_tensor_desc_make(GM_DTYPE_Q8, 2, (uint64_t[]){ROWS, 32});
    struct gm_tensor inputs[2] = {test_tensor_new(&x), test_tensor_new(&w)};
    struct gm_draw draw = {.seed = 1};
    struct devices devices;
    for (uint32_t i = 0; i < 32; i++)
        ((float *)inputs[0].data)[i] = 1;
    memset(inputs[1].data, 0, gm_tensor_size_bytes(&w));
    for (uint32_t row = 0; row < ROWS; row++) {
        uint8_t *block = (uint8_t *)inputs[1].data + row * (2 + 32);
        const uint32_t any = gm_draw_u32(&draw);
        const uint16_t scale = (uint16_t)((any & 0x8000) | (any >> 16) % 31 << 10 | row / 256);
        memcpy(block, &scale, sizeof scale);
        block[2 + any % 32] = (uint8_t)row;
    }
    devices_open(&devices);
    op_results_compare(&devices, GM_OP_MATMUL, (uint64_t[]){0, 1, 0}, inputs, 2, false, 1);
    devices_close(&devices);
}

static struct gm_tensor indices_new(uint32_t rank, const uint64_t *dims, uint32_t start,
                                    uint32_t window)
{
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_U32, rank, dims);
    struct gm_tensor tensor = test_tensor_new(&desc);
    for (uint32_t i = 0; i < gm_tensor_count(&desc); i++) {
        const uint32_t at = start + (uint32_t)(i % dims[rank - 1]);
        ((uint32_t *)tensor.data)[i] = at > window ? at - window : 0;
    }
    return tensor;
}

Test(matvec, attention_behind_short_and_long_caches)
{
    /* Each row has the batch size, new tokens, head size, KV cache capacity, tokens already cached,
       and sliding window (0 for none). */
    static const uint32_t shapes[][6] = {{1, 1, 64, 16, 0, 0},      {2, 3, 64, 70, 67, 0},
                                         {1, 2, 80, 1100, 1023, 0}, {1, 1, 128, 1100, 1090, 99},
                                         {1, 2, 6, 4200, 4150, 0},  {1, 1, 6, 4200, 4199, 50},
                                         {2, 40, 10, 8, 5, 7},      {1, 2, 32, 40, 45, 0}};
    struct devices devices;
    devices_open(&devices);
    for (uint64_t seed = 0; seed < 16; seed++) {
        struct gm_draw draw = {.seed = seed};
        const uint32_t *s = shapes[seed % 8];
        const uint64_t batch = s[0], tokens = s[1], head_dim = s[2], room = s[3];
        struct gm_tensor inputs[7];
        for (uint32_t i = 0; i < 5; i++)
            inputs[i] = random_tensor_new(
                &draw, 3, (uint64_t[]){batch, i < 3 ? tokens : room, (i == 0 ? 4 : 2) * head_dim});
        if (seed >= 8)
            gm_draw_spoil(&draw, &inputs[seed % 5]);
        inputs[5] = indices_new(1, &tokens, s[4], 0);
        if (s[5] != 0)
            inputs[6] = indices_new(2, (uint64_t[]){batch, room + tokens}, 0, s[5]);
        op_results_compare(&devices, GM_OP_ATTENTION_NEXT,
                           (uint64_t[]){4, 2, gm_attr_from_f32(0.3F)}, inputs, s[5] != 0 ? 7 : 6,
                           false, seed);
    }
    devices_close(&devices);
}
