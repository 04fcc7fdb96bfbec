/* Tensors so large that a device writes them past its caches, and what it does on the way. */
#include <math.h>
#include <string.h>

#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "training/conformance/draw.h"

enum { INPUTS_MAX = 6, OUTPUTS_MAX = 3 };

static gm_value input(struct gm_builder *builder, const char *name, enum gm_dtype dtype,
                      uint32_t rank, const uint64_t *dims)
{
    return gm_builder_input(builder, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(dtype, rank, dims));
}

static struct gm_program *finished(struct gm_builder *builder)
{
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(builder, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Numbers in (-1, 1), some of them -0, and small whole ones. */
static void inputs_draw(const struct gm_program *program, struct gm_tensor *inputs)
{
    uint32_t state = 1;
    for (uint32_t i = 0; i < program->input_count; i++) {
        inputs[i] = test_tensor_new(&program->values[i]);
        for (uint64_t e = 0; e < gm_tensor_count(&inputs[i].desc); e++) {
            state = state * 1664525 + 1013904223;
            if (inputs[i].desc.dtype == GM_DTYPE_U32)
                ((uint32_t *)inputs[i].data)[e] = state >> 24;
            else
                ((float *)inputs[i].data)[e] =
                    state >> 28 == 0 ? -0.0f : (float)(int32_t)state * 0x1p-31f;
        }
    }
}

/* Every level gives the bits of the reference and comes to the same end. */
static void check(const struct gm_program *program, const struct gm_tensor *inputs,
                  enum gm_status expected)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_tensor want[OUTPUTS_MAX], got[OUTPUTS_MAX];
    struct gm_error err = {0};
    struct test_devices devices;
    struct gm_device *device = test_reference_open();
    cr_assert_eq(test_run(device, program, &args, inputs, want, &err), expected, "%s", err.text);
    device->ops->close(device);
    test_devices_cpu(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        device = test_device_open(&devices.devices[i]);
        cr_assert_eq(test_run(device, program, &args, inputs, got, &err), expected, "%s: %s",
                     test_device_text(&devices.devices[i]), err.text);
        for (uint32_t j = 0; j < program->output_count; j++)
            cr_assert_eq(memcmp(got[j].data, want[j].data, gm_tensor_size_bytes(&want[j].desc)), 0,
                         "%s", test_device_text(&devices.devices[i]));
        gm_host_tensors_fini(got, program->output_count);
        device->ops->close(device);
    }
    gm_host_tensors_fini(want, program->output_count);
}

/* As drawn, and with an infinity at the end of input `spoiled`. */
static void check_both(struct gm_program *program, uint32_t spoiled)
{
    struct gm_tensor inputs[INPUTS_MAX];
    inputs_draw(program, inputs);
    check(program, inputs, GM_OK);
    ((float *)inputs[spoiled].data)[gm_tensor_count(&inputs[spoiled].desc) - 1] = INFINITY;
    check(program, inputs, GM_DIVERGED);
    gm_host_tensors_fini(inputs, program->input_count);
    gm_program_free(program);
}

enum { P, G, M, V, LR, STEP, ADAMW_INPUTS };

/* AdamW over `count` parameters; `squared`: the second moment is the square of its input. */
static struct gm_program *update_program(uint64_t count, const float settings[4], bool squared)
{
    static const uint64_t one = 1;
    static const char *const names[ADAMW_INPUTS] = {"p", "g", "m", "v", "lr", "step"};
    static const char *const next[OUTPUTS_MAX] = {"p_new", "m_new", "v_new"};
    uint64_t attrs[4];
    struct gm_builder *builder = gm_builder_new();
    gm_value x[ADAMW_INPUTS];
    for (int i = 0; i < 4; i++)
        attrs[i] = gm_attr_from_f32(settings[i]);
    for (int i = 0; i < ADAMW_INPUTS; i++)
        x[i] = input(builder, names[i], i == STEP ? GM_DTYPE_U32 : GM_DTYPE_F32, 1,
                     i < LR ? &count : &one);
    if (squared)
        x[V] = gm_builder_node(builder, GM_OP_MUL, 2, (gm_value[]){x[V], x[V]}, NULL, 0, NULL);
    gm_value first = gm_builder_node(builder, GM_OP_ADAMW, ADAMW_INPUTS, x, attrs, 0, NULL);
    for (uint32_t j = 0; j < OUTPUTS_MAX; j++)
        gm_builder_output(builder, next[j], first + j);
    return finished(builder);
}

Test(large, an_update_has_the_bits_of_the_reference_and_tells_when_it_diverges)
{
    static const float settings[4] = {0.9f, 0.95f, 1e-8f, 0.1f};
    check_both(update_program((1 << 19) + 13005, settings, true), G);
}

static float bits(uint32_t value)
{
    float x;
    memcpy(&x, &value, sizeof x);
    return x;
}

/* Runs of parameters without gradients, runs where one here and there has one or is 0, and runs
   where every third is trained as ever, as weights of some units that are never active. First
   moments are subnormal or zero, second ones anything, or so small that steps might count. */
static void idle_draw(struct gm_tensor *inputs, uint64_t count)
{
    struct gm_draw draw = {.seed = 7};
    for (uint64_t i = 0; i < count; i++) {
        const uint32_t run = (uint32_t)(i / 3000) % 12, word = gm_draw_u32(&draw);
        const uint32_t exponent = (run % 4 < 2 ? 100 : 60) + word % 27, fraction = word >> 9;
        const bool odd = run % 2 == 1;
        float *p = inputs[P].data, *g = inputs[G].data, *m = inputs[M].data, *v = inputs[V].data;
        p[i] = odd && word % 101 == 0 ? 0.0f : bits(word << 31 | exponent << 23 | fraction);
        g[i] = odd && word % 103 == 0 ? 1e-20f : bits(word << 30 & 1u << 31);
        m[i] = bits((word << 29 & 1u << 31) | (run < 4 ? fraction & 15 : fraction));
        v[i] = bits(run % 3 == 0 ? word >> 2 & 0x3fffffff : (fraction % 2) * fraction);
        if (run >= 8 && i % 3 == 0) {
            g[i] = bits((100 + word % 23) << 23 | fraction);
            m[i] = bits(word << 31 | exponent << 23 | fraction);
        }
    }
}

/* Tokens that have become rare: most of what such an update computes is below normal numbers. */
Test(large, an_update_without_gradients_has_the_bits_of_the_reference)
{
    enum { COUNT = (1 << 19) + 77, IDLE = 4 * 3000 + 50 };
    static const struct {
        float settings[4], lr;
        uint32_t step;
    } cases[] = {
        {{0.9f, 0.999f, 1e-8f, 0.1f}, 1e-3f, 900},    /* as ever */
        {{0.9f, 0.95f, 1e-8f, 0.0f}, 1e-3f, 1},       /* the first update */
        {{0.4f, 0.3f, 1e-12f, 1e-4f}, 1000.0f, 3},    /* moments become 0 */
        {{0.0f, 0.0f, 1e-8f, 0.1f}, 1e-3f, 5},        /* at once */
        {{0.9f, 0.95f, 1e-30f, 0.1f}, 1e-3f, 100000}, /* steps count, by a small eps */
        {{0.9f, 0.95f, 1e-8f, 0.0f}, 1e+15f, 100000}, /* and by a large rate */
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i += gm_trials(1, 1, 4)) {
        struct gm_program *program = update_program(COUNT, cases[i].settings, false);
        struct gm_tensor inputs[INPUTS_MAX];
        inputs_draw(program, inputs);
        idle_draw(inputs, COUNT);
        *(float *)inputs[LR].data = cases[i].lr;
        *(uint32_t *)inputs[STEP].data = cases[i].step;
        check(program, inputs, GM_OK);
        ((float *)inputs[V].data)[IDLE] = INFINITY;
        check(program, inputs, GM_DIVERGED);
        gm_host_tensors_fini(inputs, program->input_count);
        gm_program_free(program);
    }
}

/* Layers of small batches: few samples by weights that lie in rows of their inputs. */
Test(large, few_rows_by_many_weights_have_the_bits_of_the_reference)
{
    static const uint64_t sizes[][3] = {
        {2, 784, 528}, {31, 100, 128}, {64, 1030, 64}}; /* m, k, n */
    for (int i = 0; i < 3; i++) {
        const uint64_t m = sizes[i][0], k = sizes[i][1], n = sizes[i][2], attrs[3] = {0, 1, 0};
        struct gm_builder *builder = gm_builder_new();
        const gm_value x[3] = {input(builder, "x", GM_DTYPE_F32, 2, (uint64_t[]){m, k}),
                               input(builder, "weight", GM_DTYPE_F32, 2, (uint64_t[]){n, k}),
                               input(builder, "bias", GM_DTYPE_F32, 1, &n)};
        gm_value y = gm_builder_node(builder, GM_OP_MATMUL, 3, x, attrs, 0, NULL);
        gm_builder_output(builder, "y", y);
        check_both(finished(builder), 0);
    }
}

/* As a table has that is read at both ends of a model. */
Test(large, a_sum_with_a_tables_gradient_has_the_bits_of_the_reference)
{
    static const uint64_t columns[] = {2048, 2051}; /* whole lines of memory, and not */
    for (int i = 0; i < 2; i++) {
        const uint64_t vocab = 257, samples = 300;
        struct gm_builder *builder = gm_builder_new();
        gm_value other = input(builder, "other", GM_DTYPE_F32, 2, (uint64_t[]){vocab, columns[i]});
        gm_value ids = input(builder, "ids", GM_DTYPE_U32, 1, &samples);
        gm_value dy = input(builder, "dy", GM_DTYPE_F32, 2, (uint64_t[]){samples, columns[i]});
        gm_value part = gm_builder_node(builder, GM_OP_EMBEDDING_GRAD, 2, (gm_value[]){ids, dy},
                                        &vocab, 0, NULL);
        gm_value sum =
            gm_builder_node(builder, GM_OP_ADD, 2, (gm_value[]){other, part}, NULL, 0, NULL);
        gm_builder_output(builder, "sum", sum);
        check_both(finished(builder), 0);
    }
}

/* As a convolutional network has them: behind a relu, windows of 2 by 2 that cover its planes, and
   some that leave a row and a column out. */
Test(large, pooling_behind_a_relu_and_its_gradient_have_the_bits_of_the_reference)
{
    enum { DY = 1 };
    static const uint64_t sizes[][2] = {{28, 28}, {14, 14}, {6, 34}, {7, 15}};
    for (int i = 0; i < 4; i++) {
        const uint64_t h = sizes[i][0], w = sizes[i][1];
        const uint64_t attrs[6] = {2, 2, 2, 2, h, w};
        struct gm_builder *builder = gm_builder_new();
        gm_value x = input(builder, "x", GM_DTYPE_F32, 4, (uint64_t[]){3, 37, h, w});
        gm_value dy = input(builder, "dy", GM_DTYPE_F32, 4, (uint64_t[]){3, 37, h / 2, w / 2});
        gm_value relu = gm_builder_node(builder, GM_OP_RELU, 1, &x, NULL, 0, NULL);
        gm_value y = gm_builder_node(builder, GM_OP_MAX_POOL2D, 1, &relu, attrs, 0, NULL);
        gm_value dx = gm_builder_node(builder, GM_OP_MAX_POOL2D_GRAD, 2, (gm_value[]){y + 1, dy},
                                      attrs, 0, NULL);
        gm_builder_output(builder, "y", y);
        gm_builder_output(builder, "index", y + 1);
        gm_builder_output(builder, "dx", dx);
        check_both(finished(builder), DY);
    }
}

enum { STRIDED_FLOATS = 1 << 17 };

/* The last elements of a vector, in this shape. */
static gm_value tail_of(struct gm_builder *builder, gm_value vector, const uint64_t dims[static 4])
{
    const uint64_t count = dims[0] * dims[1] * dims[2] * dims[3];
    const gm_value tail = gm_builder_node(builder, GM_OP_SLICE_COLS, 1, &vector,
                                          (uint64_t[]){STRIDED_FLOATS - count, count}, 0, NULL);
    return gm_builder_node(builder, GM_OP_RESHAPE, 1, &tail, NULL, 4, dims);
}

/* Appends a gradient to the vector `all`. The inputs 0 and 1 hold its weights and its dy. */
static gm_value strided_append(struct gm_builder *builder, gm_value all,
                               const uint64_t s[static 11])
{
    enum { N, C, H, W, O, KH, KW, SH, SW, PH, PW };
    const uint64_t attrs[] = {s[SH], s[SW], s[PH], s[PW], s[H], s[W]};
    const uint64_t count = s[N] * s[C] * s[H] * s[W];
    const uint64_t dims[] = {s[N], s[O], (s[H] + 2 * s[PH] - s[KH]) / s[SH] + 1,
                             (s[W] + 2 * s[PW] - s[KW]) / s[SW] + 1};
    const gm_value w = tail_of(builder, 0, (uint64_t[]){s[O], s[C], s[KH], s[KW]});
    gm_value dx = gm_builder_node(builder, GM_OP_CONV2D_GRAD_X, 2,
                                  (gm_value[]){w, tail_of(builder, 1, dims)}, attrs, 0, NULL);
    dx = gm_builder_node(builder, GM_OP_RESHAPE, 1, &dx, NULL, 1, &count);
    return gm_builder_node(builder, GM_OP_CONCAT_COLS, 2, (gm_value[]){all, dx}, NULL, 0, NULL);
}

/* Strides leave most terms out, and the rest must stay in the segments of the whole sum. The small
   shapes go through every window, stride and padding up to 4. An infinite weight meets the padding.
 */
Test(large, strided_convolutions_give_their_images_the_gradient_of_the_reference)
{
    enum { WEIGHTS };
    static const uint64_t shapes[][11] = {
        {2, 16, 8, 8, 250, 3, 3, 2, 2, 1, 1},  {9, 19, 7, 9, 5, 1, 1, 2, 2, 0, 0},
        {1, 33, 11, 6, 60, 7, 5, 3, 2, 3, 2},  {1, 17, 1, 13, 520, 2, 4, 4, 1, 1, 0},
        {1, 16, 5, 7, 1030, 1, 2, 2, 3, 0, 1}, {1, 20, 40, 38, 3, 4, 4, 2, 2, 3, 2}};
    struct gm_builder *builder = gm_builder_new();
    (void)input(builder, "w", GM_DTYPE_F32, 1, (uint64_t[]){STRIDED_FLOATS});
    (void)input(builder, "dy", GM_DTYPE_F32, 1, (uint64_t[]){STRIDED_FLOATS});
    gm_value all =
        gm_builder_node(builder, GM_OP_FILL, 0, NULL, (uint64_t[]){0}, 1, (uint64_t[]){1});
    for (uint64_t i = 0; i < 80; i++) {
        const uint64_t j = (i * 37 + 11) % 80;
        all = strided_append(builder, all,
                             (uint64_t[]){1, 16, 4 + i % 3, 4 + i % 7, 2, 1 + i % 4, 1 + j % 4,
                                          1 + i / 4 % 4, 1 + j / 4 % 4, i / 16, j / 16});
    }
    for (size_t i = 0; i < sizeof shapes / sizeof *shapes; i++)
        all = strided_append(builder, all, shapes[i]);
    gm_builder_output(builder, "all", all);
    check_both(finished(builder), WEIGHTS);
}

/* The windows of a plane fill several segments of the dot rule, whose borders lie within rows and
   between them. The first shape is ResNet's. */
Test(large, overlapping_pools_add_their_gradients_by_segments)
{
    enum { DY = 1 };
    static const uint64_t shapes[][6] = {
        {3, 3, 2, 2, 114, 114}, {5, 5, 1, 1, 68, 68}, {3, 4, 1, 1, 5, 2500}, {2, 5, 3, 1, 200, 41}};
    for (int i = 0; i < 4; i++) {
        const uint64_t *attrs = shapes[i], h = attrs[4], w = attrs[5];
        const uint64_t windows[] = {2, 5, (h - attrs[0]) / attrs[2] + 1,
                                    (w - attrs[1]) / attrs[3] + 1};
        struct gm_builder *builder = gm_builder_new();
        gm_value x = input(builder, "x", GM_DTYPE_F32, 4, (uint64_t[]){2, 5, h, w});
        gm_value dy = input(builder, "dy", GM_DTYPE_F32, 4, windows);
        gm_value y = gm_builder_node(builder, GM_OP_MAX_POOL2D, 1, &x, attrs, 0, NULL);
        gm_builder_output(builder, "dx",
                          gm_builder_node(builder, GM_OP_MAX_POOL2D_GRAD, 2,
                                          (gm_value[]){y + 1, dy}, attrs, 0, NULL));
        check_both(finished(builder), DY);
    }
}
