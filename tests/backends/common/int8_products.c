#include "int8_products.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/tensors/quant.h"
#include "gm_test.h"
#include "int8_spec.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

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

/* ---- convolutions, as matmuls with an image that the test unfolds itself ---- */

struct layer {
    int64_t samples, side, c, o, kernel, stride, pad, dilation;
};

static int64_t positions_of(struct layer l)
{
    return (l.side + 2 * l.pad - (l.kernel - 1) * l.dilation - 1) / l.stride + 1;
}

/* Calls for every position and tap that reads a pixel. */
#define EACH_TAP(l, position, tap, pixel)                                                          \
    for (int64_t side_ = positions_of(l), position = 0; position < (l).samples * side_ * side_;    \
         position++)                                                                               \
        for (int64_t tap = 0, pixel; tap < (l).kernel * (l).kernel; tap++)                         \
            if ((pixel = pixel_of(l, position, tap)) >= 0)

static int64_t pixel_of(struct layer l, int64_t position, int64_t tap)
{
    const int64_t side = positions_of(l);
    const int64_t row = position / side % side * l.stride + tap / l.kernel * l.dilation - l.pad;
    const int64_t col = position % side * l.stride + tap % l.kernel * l.dilation - l.pad;
    const bool inside = row >= 0 && row < l.side && col >= 0 && col < l.side;
    return inside ? (position / side / side * l.side + row) * l.side + col : -1;
}

/* Each tap has whole blocks, so the unfolded operands are padded with zeros. */
static void windows_multiply(struct layer l, bool back, const struct gm_tensor *in,
                             const float *bias, struct gm_tensor *y)
{
    const int64_t taps = l.kernel * l.kernel, ins = back ? l.o : l.c, outs = back ? l.c : l.o;
    const int64_t padded = (ins + 127) / 128 * 128, k = taps * padded;
    const size_t rows = gm_tensor_rows(&y->desc);
    float *a = calloc(rows * (size_t)k, sizeof *a), *b = calloc((size_t)(outs * k), sizeof *b);
    cr_assert(a != NULL && b != NULL);
    EACH_TAP(l, position, tap, pixel)
    {
        memcpy(a + (back ? pixel : position) * k + tap * padded,
               (const float *)in[0].data + (back ? position : pixel) * ins,
               (size_t)ins * sizeof *a);
    }
    for (int64_t at = 0; at < l.o * l.c * taps; at++) {
        const int64_t o = at / taps / l.c, c = at / taps % l.c;
        b[(back ? c : o) * k + at % taps * padded + (back ? o : c)] =
            ((const float *)in[1].data)[at];
    }
    spec_multiply(&(struct spec_product){rows, (size_t)outs, (size_t)k, a, b, bias, NULL, 1,
                                         (size_t)k, false},
                  y->data);
    free(a);
    free(b);
}

static void positions_multiply(struct layer l, const struct gm_tensor *in, struct gm_tensor *dw)
{
    const int64_t taps = l.kernel * l.kernel, n = l.c * taps;
    const size_t k = gm_tensor_rows(&in[1].desc);
    float *b = calloc(k * (size_t)n, sizeof *b);
    cr_assert_not_null(b);
    EACH_TAP(l, position, tap, pixel)
    {
        for (int64_t c = 0; c < l.c; c++)
            b[position * n + c * taps + tap] = ((const float *)in[0].data)[pixel * l.c + c];
    }
    spec_multiply(&(struct spec_product){(size_t)l.o, (size_t)n, k, in[1].data, b, NULL, NULL,
                                         (size_t)n, 1, true},
                  dw->data);
    free(b);
}

static struct gm_tensor filled(uint32_t rank, const int64_t *sides, unsigned seed)
{
    uint64_t dims[4];
    struct gm_tensor tensor;
    memcpy(dims, sides, rank * sizeof *dims);
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, rank, dims);
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    spec_fill(tensor.data, gm_tensor_rows(&desc), gm_tensor_cols(&desc), seed, false);
    return tensor;
}

/* One weight is infinite, so that even a tap without a pixel shows in the result. */
static void pass_check(struct gm_device *device, struct layer l, enum gm_op op)
{
    const int64_t side = positions_of(l);
    struct gm_tensor all[] = {filled(4, (int64_t[]){l.samples, l.side, l.side, l.c}, 1),
                              filled(4, (int64_t[]){l.o, l.c, l.kernel, l.kernel}, 2),
                              filled(4, (int64_t[]){l.samples, side, side, l.o}, 3),
                              filled(1, &l.o, 4)};
    const bool back = op == GM_OP_CONV_GRAD_X, of_weights = op == GM_OP_CONV_GRAD_W;
    const struct gm_tensor in[] = {all[back ? 2 : 0], all[of_weights ? 2 : 1], all[3]};
    struct gm_tensor *want = &all[back ? 0 : of_weights ? 1 : 2], got;
    const uint32_t count = op == GM_OP_CONV && l.stride == 1 ? 3 : 2;
    const uint64_t stride = (uint64_t)l.stride, pad = (uint64_t)l.pad, step = (uint64_t)l.dilation;
    struct gm_builder *builder = gm_builder_new();
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    gm_value x[3];
    ((float *)in[1].data)[0] = INFINITY;
    for (uint32_t i = 0; i < count; i++)
        x[i] =
            gm_builder_input(builder, GM_SOURCE_TENSOR, (char[]){(char)('a' + i), 0}, in[i].desc);
    gm_builder_output(builder, "y",
                      gm_builder_node(builder, op, count, x,
                                      (uint64_t[]){stride, stride, pad, pad, step, step, 1},
                                      op == GM_OP_CONV ? 0 : 4, want->desc.dims));
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, GM_PROFILE_INT8_2);
    program->nodes[0].int8 = true;
    cr_assert_eq(gm_host_run(device, program, GM_PROFILE_INT8_2,
                             &(struct gm_exec_args){.iterations = 1}, in, &got, &err),
                 GM_DIVERGED, "%s", err.text);
    if (of_weights)
        positions_multiply(l, in, want);
    else
        windows_multiply(l, back, in, count == 3 ? in[2].data : NULL, want);
    cr_assert(memcmp(got.data, want->data, gm_tensor_size_bytes(&want->desc)) == 0,
              "%s from %d to %d channels", gm_op_find(op)->name, (int)l.c, (int)l.o);
    gm_program_free(program);
    gm_host_tensors_fini(all, 4);
    gm_host_tensors_fini(&got, 1);
}

static void convolutions_check(struct gm_device *device)
{
    static const struct layer LAYERS[] = {{2, 5, 33, 34, 3, 1, 1, 1},
                                          {1, 7, 130, 5, 3, 2, 1, 1},
                                          {1, 6, 3, 200, 2, 3, 2, 2},
                                          {2, 7, 70, 33, 1, 2, 0, 1}};
    for (size_t i = 0; i < 3 * sizeof LAYERS / sizeof *LAYERS; i++)
        pass_check(device, LAYERS[i / 3], GM_OP_CONV + i % 3);
    pass_check(device, (struct layer){3, 20, 4, 5, 3, 1, 1, 1}, GM_OP_CONV_GRAD_W);
}

void int8_gradients_check(struct gm_device *device)
{
    gradient_check(device, 35, 135, 130);
    gradient_check(device, 9, 40, 1024);
    gradient_check(device, 67, 33, 2 * 1024 + 50);
    convolutions_check(device);
}

void int8_segments_check(struct gm_device *device)
{
    product_check(device, GM_DTYPE_BF16, 2, 8, 131072 + 130, false, true);
}
