/* These tests cover what the conformance cases of permute and softmax do not: masks, signed zeros,
   the absence of rounding under every numeric profile, and hand-written attention. */
#include <math.h>
#include <string.h>

#include "devices.h"
#include "foundations/tensors/autodiff.h"
#include "gm_test.h"
#include "training/conformance/draw.h"
#include "training/conformance/host_run.h"

#define COUNT(list) (sizeof(list) / sizeof *(list))

static const enum gm_profile PROFILES[] = {GM_PROFILE_EXACT, GM_PROFILE_TENSOR24,
                                           GM_PROFILE_TENSOR25, GM_PROFILE_INT8};

static struct gm_tensor_desc matrix(uint64_t rows, uint64_t cols)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, cols});
}

static struct gm_tensor random_tensor_new(struct gm_tensor_desc desc, uint64_t seed)
{
    struct gm_tensor tensor;
    cr_assert_eq(gm_host_tensor_new(&desc, &tensor, NULL), GM_OK);
    gm_draw_fill(&(struct gm_draw){.seed = seed}, &tensor, GM_FILL_NORMAL, 0);
    return tensor;
}

static gm_value unary(struct gm_builder *b, enum gm_op op, gm_value x, uint64_t attr)
{
    return gm_builder_node(b, op, 1, &x, &attr, 0, NULL);
}

static gm_value binary(struct gm_builder *b, enum gm_op op, gm_value x, gm_value y,
                       const uint64_t *attrs)
{
    return gm_builder_node(b, op, 2, (gm_value[]){x, y}, attrs, 0, NULL);
}

/* Builds the program, runs it on the device, and frees the builder. */
static void builder_run(struct gm_device *device, struct gm_builder *b, enum gm_profile profile,
                        const struct gm_tensor *inputs, struct gm_tensor *outputs)
{
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, profile);
    const enum gm_status status =
        gm_host_run(device, program, GM_PROFILE_EXACT, &args, inputs, outputs, &err);
    cr_assert(status == GM_OK || status == GM_DIVERGED, "%s", err.text);
    gm_program_free(program);
}

static bool same_bits(const struct gm_tensor *a, const void *b)
{
    return memcmp(a->data, b, gm_tensor_size_bytes(&a->desc)) == 0;
}

static void masks_check(struct gm_device *device)
{
    const float inf = INFINITY, nan = gm_attr_to_f32(0x7fc00000);
    float x[][4] = {{3, -inf, 3, -1e30f},             /* -inf and -1e30 each mask one key. */
                    {-1e30f, -1e30f, -1e30f, -1e30f}, /* A finite mask hides every key. */
                    {-0.0f, -inf, -inf, -inf},        /* The maximum is a negative zero. */
                    {-inf, -inf, -inf, -inf},         /* An infinite mask hides every key. */
                    {1, inf, 2, 3},
                    {1, gm_attr_to_f32(0xffc01234), 2, 3}};
    const float y[][4] = {{0.5f, 0, 0.5f, 0},   {0.25f, 0.25f, 0.25f, 0.25f}, {1, 0, 0, 0},
                          {nan, nan, nan, nan}, {nan, nan, nan, nan},         {nan, nan, nan, nan}};
    const float m[] = {3, -1e30f, 0, -inf, inf, nan}, l[] = {2, 4, 1, nan, nan, nan};
    const float ln2 = 0x1.62e43p-1f, logs[] = {-ln2, -inf, -ln2, -1e30f};
    const struct gm_tensor input = {.desc = matrix(COUNT(x), 4), .data = x};
    struct gm_tensor out[5];
    struct gm_builder *b = gm_builder_new();
    const gm_value scores = gm_builder_input(b, GM_SOURCE_TENSOR, "x", input.desc);
    const gm_value weights = unary(b, GM_OP_SOFTMAX, scores, 0);
    gm_builder_output(b, "y", weights);
    gm_builder_output(b, "m", weights + 1);
    gm_builder_output(b, "l", weights + 2);
    gm_builder_output(b, "log", unary(b, GM_OP_SOFTMAX, scores, 1));
    gm_builder_output(b, "dx", binary(b, GM_OP_SOFTMAX_GRAD, weights, weights, (uint64_t[]){0}));
    builder_run(device, b, GM_PROFILE_EXACT, &input, out);
    cr_assert(same_bits(&out[0], y) && same_bits(&out[1], m) && same_bits(&out[2], l));
    for (size_t i = 0; i < COUNT(logs); i++)
        cr_assert(((const float *)out[3].data)[i] == logs[i], "logarithm %zu", i);
    const float *dx = out[4].data;
    cr_assert(dx[1] == 0 && dx[3] == 0, "a hidden key has a gradient");
    gm_host_tensors_fini(out, COUNT(out));
}

Test(softmax, gives_hidden_keys_no_weight_and_a_row_without_keys_what_pytorch_gives)
{
    test_on_each_device(masks_check);
}

static void permute_bits_check(struct gm_device *device)
{
    uint32_t x[] = {0x80000000, 0x00000001, 0xff800000, 0x3f800001, 0xffc01234, 0x7f7fffff};
    const uint32_t y[] = {0x80000000, 0x3f800001, 0x00000001, 0x7fc00000, 0xff800000, 0x7f7fffff};
    const struct gm_tensor input = {.desc = matrix(2, 3), .data = x};
    for (size_t p = 0; p < COUNT(PROFILES); p++) {
        struct gm_tensor out;
        struct gm_builder *b = gm_builder_new();
        const gm_value value = gm_builder_input(b, GM_SOURCE_FROZEN, "x", input.desc);
        gm_builder_output(b, "y",
                          gm_builder_node(b, GM_OP_PERMUTE, 1, &value, (uint64_t[]){2, 3, 1}, 2,
                                          (uint64_t[]){3, 2}));
        builder_run(device, b, PROFILES[p], &input, &out);
        cr_assert(same_bits(&out, y), "%s", gm_profile_name(PROFILES[p]));
        gm_host_tensors_fini(&out, 1);
    }
}

Test(permute, keeps_every_bit_but_those_of_a_nan_under_every_profile)
{
    test_on_each_device(permute_bits_check);
}

/* Builds a softmax and its gradient. Nothing reads `scores` and `dy` afterwards, so both operations
   run in place. With `shown`, those two are program outputs, which are never overwritten. */
static struct gm_builder *softmax_and_grad_build(struct gm_tensor_desc desc, uint64_t is_log,
                                                 bool shown)
{
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_FROZEN, "x", desc);
    const gm_value scores = unary(b, GM_OP_SCALE, x, gm_attr_from_f32(3));
    const gm_value y = unary(b, GM_OP_SOFTMAX, scores, is_log);
    const gm_value dy = unary(b, GM_OP_TANH, x, 0);
    const gm_value dx = binary(b, GM_OP_SOFTMAX_GRAD, y, dy, &is_log);
    gm_builder_output(b, "sum", binary(b, GM_OP_ADD, y, dx, NULL));
    if (shown) {
        gm_builder_output(b, "scores", scores);
        gm_builder_output(b, "dy", dy);
    }
    return b;
}

static void in_place_softmax_check(struct gm_device *device)
{
    static const uint64_t shapes[][2] = {{11, 70}, {2, 4100}};
    struct gm_device *reference = test_reference_open();
    for (size_t i = 0; i < 2 * COUNT(shapes); i++) {
        struct gm_tensor x = random_tensor_new(matrix(shapes[i / 2][0], shapes[i / 2][1]), i),
                         want[3], got;
        builder_run(reference, softmax_and_grad_build(x.desc, i % 2, true), GM_PROFILE_EXACT, &x,
                    want);
        for (size_t p = 0; p < COUNT(PROFILES); p++) {
            builder_run(device, softmax_and_grad_build(x.desc, i % 2, false), PROFILES[p], &x,
                        &got);
            cr_assert(same_bits(&got, want[0].data), "%zu, %s", i, gm_profile_name(PROFILES[p]));
            gm_host_tensors_fini(&got, 1);
        }
        gm_host_tensors_fini(want, COUNT(want));
        gm_host_tensors_fini(&x, 1);
    }
    reference->ops->close(reference);
}

Test(softmax, has_the_same_bits_in_place_and_under_every_profile)
{
    test_on_each_device(in_place_softmax_check);
}

enum { BATCH = 2, TOKENS = 19, HEADS = 3, HEAD = 16, WIDTH = HEADS * HEAD };
enum { Q, K, V, TARGET, MASK, INPUTS, OUTPUTS = 4 };

static gm_value unfused_attention_add(struct gm_builder *b, const gm_value *in, uint64_t scale)
{
    const uint64_t split[] = {BATCH, HEADS, TOKENS, HEAD}, joined[] = {BATCH, TOKENS, WIDTH};
    gm_value heads[3];
    for (int i = Q; i <= V; i++)
        heads[i] = gm_builder_node(b, GM_OP_PERMUTE, 1, &in[i], (uint64_t[]){TOKENS, HEADS, HEAD},
                                   4, split);
    gm_value y = binary(b, GM_OP_MATMUL, heads[Q], heads[K], (uint64_t[]){0, 1, 1});
    y = binary(b, GM_OP_ADD, unary(b, GM_OP_SCALE, y, scale), in[MASK], NULL);
    y = binary(b, GM_OP_MATMUL, unary(b, GM_OP_SOFTMAX, y, 0), heads[V], (uint64_t[]){0, 0, 1});
    return gm_builder_node(b, GM_OP_PERMUTE, 1, &y, (uint64_t[]){HEADS, TOKENS, HEAD}, 3, joined);
}

/* Builds a program that outputs the result of causal attention, and the gradients of q, k and v. */
static struct gm_builder *attention_build(const struct gm_tensor *inputs, bool fused)
{
    static const char *const names[] = {"q", "k", "v", "target", "mask"};
    const uint64_t attrs[] = {HEADS, HEADS, 1, gm_attr_from_f32(0.25f)};
    struct gm_builder *b = gm_builder_new();
    gm_value in[INPUTS], gradients[3];
    for (int i = 0; i < INPUTS; i++)
        in[i] = gm_builder_input(b, GM_SOURCE_TENSOR, names[i], inputs[i].desc);
    const gm_value o = fused ? gm_builder_node(b, GM_OP_ATTENTION, 3, in, attrs, 0, NULL)
                             : unfused_attention_add(b, in, attrs[3]);
    gm_autodiff(b, binary(b, GM_OP_MSE, o, in[TARGET], NULL), 3, in, gradients);
    gm_builder_output(b, "o", o);
    for (int i = Q; i <= V; i++)
        gm_builder_output(b, names[i], gradients[i]);
    return b;
}

static void attention_inputs_draw(struct gm_tensor inputs[INPUTS])
{
    const uint64_t tokens[] = {BATCH, TOKENS, WIDTH}, scores[] = {BATCH, HEADS, TOKENS, TOKENS};
    for (int i = 0; i < MASK; i++)
        inputs[i] = random_tensor_new(gm_tensor_desc_make(GM_DTYPE_F32, 3, tokens), (uint64_t)i);
    inputs[MASK] = random_tensor_new(gm_tensor_desc_make(GM_DTYPE_F32, 4, scores), 0);
    for (uint64_t i = 0; i < gm_tensor_count(&inputs[MASK].desc); i++)
        ((float *)inputs[MASK].data)[i] = i % TOKENS > i / TOKENS % TOKENS ? -1e30f : 0;
}

Test(softmax, in_attention_by_hand_gives_the_result_and_gradients_of_the_fused_operation)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct gm_tensor inputs[INPUTS], want[OUTPUTS], got[OUTPUTS];
    attention_inputs_draw(inputs);
    builder_run(device, attention_build(inputs, true), GM_PROFILE_EXACT, inputs, want);
    builder_run(device, attention_build(inputs, false), GM_PROFILE_EXACT, inputs, got);
    for (int j = 0; j < OUTPUTS; j++) {
        const float *a = want[j].data, *b = got[j].data;
        double error = 0, size = 0;
        for (size_t i = 0; i < (size_t)BATCH * TOKENS * WIDTH; i++) {
            error += (double)(a[i] - b[i]) * (double)(a[i] - b[i]);
            size += (double)a[i] * (double)a[i];
        }
        cr_assert_lt(sqrt(error / size), 1e-6, "output %d", j);
    }
    gm_host_tensors_fini(want, OUTPUTS);
    gm_host_tensors_fini(got, OUTPUTS);
    gm_host_tensors_fini(inputs, INPUTS);
    device->ops->close(device);
}

/* A GPU with tensor cores keeps some values only in bf16. Permute and softmax must not read those
   rounded copies, so the device must match the reference bit for bit. */
static void attention_check(struct gm_device *device)
{
    struct gm_device *reference = test_reference_open();
    struct gm_tensor inputs[INPUTS], want[OUTPUTS], got[OUTPUTS];
    attention_inputs_draw(inputs);
    for (size_t p = 0; p < COUNT(PROFILES); p++) {
        builder_run(reference, attention_build(inputs, false), PROFILES[p], inputs, want);
        builder_run(device, attention_build(inputs, false), PROFILES[p], inputs, got);
        for (int j = 0; j < OUTPUTS; j++)
            cr_assert(same_bits(&got[j], want[j].data), "%d, %s", j, gm_profile_name(PROFILES[p]));
        gm_host_tensors_fini(want, OUTPUTS);
        gm_host_tensors_fini(got, OUTPUTS);
    }
    gm_host_tensors_fini(inputs, INPUTS);
    reference->ops->close(reference);
}

Test(softmax, in_attention_by_hand_has_the_same_bits_on_every_device)
{
    test_on_each_device(attention_check);
}
