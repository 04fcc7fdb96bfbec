/* Tests properties of the mixture-of-experts operations that their conformance cases do not
   cover. */
#include <math.h>
#include <string.h>

#include "gm_test.h"
#include "kit.h"

static struct gm_tensor_desc matrix(uint64_t rows, uint64_t cols)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, cols});
}

static gm_value node(struct gm_builder *b, enum gm_op op, uint32_t count, const gm_value *in,
                     const uint64_t *attrs)
{
    return gm_builder_node(b, op, count, in, attrs, 0, NULL);
}

/* Builds the program and runs it on the device. Frees the builder. */
static void run(struct gm_device *device, struct gm_builder *b, enum gm_profile profile,
                const struct gm_tensor *inputs, struct gm_tensor *outputs)
{
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    gm_program_profile_set(program, profile);
    cr_assert_eq(
        test_run(device, program, &(struct gm_exec_args){.iterations = 1}, inputs, outputs, &err),
        GM_OK, "%s", err.text);
    gm_program_free(program);
}

static void known_answers_check(struct gm_device *device)
{
    float logits[] = {1, 3, 3, 2, 0, 3, 1, 2, -0.0f, 0, -1, -0.0f}, capped = 45.0f / 30;
    const float weights[] = {0.5f, 0.5f, 0.731059f, 0.268941f, 0.5f, 0.5f};
    const uint32_t index[] = {1, 2, 1, 3, 0, 1};
    const struct gm_tensor inputs[] = {{.desc = matrix(3, 4), .data = logits},
                                       {.desc = matrix(1, 1), .data = &capped}};
    struct gm_tensor out[4];
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", inputs[0].desc);
    const gm_value z = gm_builder_input(b, GM_SOURCE_TENSOR, "z", inputs[1].desc);
    const gm_value chosen = node(b, GM_OP_ROUTE, 1, &x, (uint64_t[]){2, 0});
    gm_builder_output(b, "weights", chosen);
    gm_builder_output(b, "index", chosen + 1);
    gm_builder_output(b, "tanh", node(b, GM_OP_TANH, 1, &z, NULL));
    gm_builder_output(b, "slope", node(b, GM_OP_TANH_GRAD, 2, (gm_value[]){z, z}, NULL));
    run(device, b, GM_PROFILE_EXACT, inputs, out);
    cr_assert_eq(memcmp(out[1].data, index, sizeof index), 0);
    for (int i = 0; i < 6; i++)
        cr_assert_lt(fabsf(((float *)out[0].data)[i] - weights[i]), 1e-6f);
    cr_assert_lt(fabsf(30 * *(float *)out[2].data - 27.154448f), 1e-5f);
    cr_assert_lt(fabsf(*(float *)out[3].data / capped - 0.180707f), 1e-6f);
    gm_host_tensors_fini(out, 4);
}

Test(experts, routes_and_the_cap_on_logits_have_their_known_answers)
{
    test_on_each_device(known_answers_check);
}

enum { X, ROUTER, STACK, INPUTS, WIDTH = 1040, INNER = 24, ROWS = 70 };

/* Builds a mixture-of-experts layer. With `dense`, a second output is the plain matmul of x with
   all experts' stacked weights. */
static struct gm_builder *layer_build(const struct gm_tensor *inputs, uint64_t k, bool dense)
{
    const uint64_t by_rows[] = {0, 1, 0}, experts = inputs[ROUTER].desc.dims[0];
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", inputs[X].desc);
    const gm_value router = gm_builder_input(b, GM_SOURCE_FROZEN, "router", inputs[ROUTER].desc);
    const gm_value stack = gm_builder_input(b, GM_SOURCE_FROZEN, "stack", inputs[STACK].desc);
    const gm_value logits = node(b, GM_OP_MATMUL, 2, (gm_value[]){x, router}, by_rows);
    const gm_value chosen = node(b, GM_OP_ROUTE, 1, &logits, (uint64_t[]){k, 0});
    const gm_value each = node(b, GM_OP_EXPERT_MATMUL, 3, (gm_value[]){x, stack, chosen + 1},
                               (uint64_t[]){experts, 1});
    gm_builder_output(b, "y", node(b, GM_OP_WEIGHTED_SUM, 2, (gm_value[]){each, chosen}, NULL));
    if (dense)
        gm_builder_output(b, "dense", node(b, GM_OP_MATMUL, 2, (gm_value[]){x, stack}, by_rows));
    return b;
}

static void random_inputs_make(struct gm_tensor inputs[INPUTS], uint64_t experts)
{
    const uint64_t rows[INPUTS] = {ROWS, experts, experts * INNER};
    struct gm_draw draw = {.seed = experts};
    for (int i = 0; i < INPUTS; i++) {
        const struct gm_tensor_desc desc = matrix(rows[i], WIDTH);
        inputs[i] = test_tensor_new(&desc);
        gm_draw_fill(&draw, &inputs[i], GM_FILL_NORMAL, 0);
    }
    for (uint64_t i = 0; i < experts * WIDTH; i++)
        ((float *)inputs[ROUTER].data)[i] /= 32;
}

static const enum gm_profile PROFILES[] = {GM_PROFILE_EXACT, GM_PROFILE_TENSOR24,
                                           GM_PROFILE_TENSOR25, GM_PROFILE_INT8};

Test(experts, one_expert_has_the_bits_of_a_matmul_under_every_profile)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct gm_tensor inputs[INPUTS], out[2];
    random_inputs_make(inputs, 1);
    for (size_t p = 0; p < sizeof PROFILES / sizeof *PROFILES; p++) {
        run(device, layer_build(inputs, 1, true), PROFILES[p], inputs, out);
        cr_assert_eq(memcmp(out[0].data, out[1].data, sizeof(float) * ROWS * INNER), 0);
        gm_host_tensors_fini(out, 2);
    }
    gm_host_tensors_fini(inputs, INPUTS);
    device->ops->close(device);
}

Test(experts, a_row_has_the_same_bits_alone_as_among_others)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct gm_tensor inputs[INPUTS], all, one;
    random_inputs_make(inputs, 5);
    for (size_t p = 0; p < sizeof PROFILES / sizeof *PROFILES; p++) {
        run(device, layer_build(inputs, 3, false), PROFILES[p], inputs, &all);
        for (size_t row = 0; row < ROWS; row += 23) {
            const struct gm_tensor alone[INPUTS] = {
                {.desc = matrix(1, WIDTH), .data = (float *)inputs[X].data + row * WIDTH},
                inputs[ROUTER],
                inputs[STACK]};
            run(device, layer_build(alone, 3, false), PROFILES[p], alone, &one);
            const size_t row_bytes = sizeof(float) * INNER;
            cr_assert_eq(memcmp(one.data, (char *)all.data + row * row_bytes, row_bytes), 0);
            gm_host_tensors_fini(&one, 1);
        }
        gm_host_tensors_fini(&all, 1);
    }
    gm_host_tensors_fini(inputs, INPUTS);
    device->ops->close(device);
}

Test(experts, the_router_stays_in_f32_and_each_expert_is_paid_64_rows_more)
{
    const uint64_t row_flops = UINT64_C(2) * INNER * WIDTH;
    for (uint64_t rows = 1; rows <= ROWS; rows += ROWS - 1) {
        const struct gm_tensor inputs[INPUTS] = {{.desc = matrix(rows, WIDTH)},
                                                 {.desc = matrix(5, WIDTH)},
                                                 {.desc = matrix(5 * INNER, WIDTH)}};
        struct gm_program *program;
        cr_assert_eq(gm_builder_finish(layer_build(inputs, 3, false), &program, NULL), GM_OK);
        for (size_t p = 0; p < sizeof PROFILES / sizeof *PROFILES; p++) {
            gm_program_profile_set(program, PROFILES[p]);
            cr_assert(!program->nodes[0].int8);
            cr_assert_eq(program->nodes[2].int8, PROFILES[p] == GM_PROFILE_INT8);
            cr_assert_eq(gm_node_paid_flops(program, &program->nodes[2]),
                         row_flops * (3 * rows + UINT64_C(64) * (rows == 1 ? 3 : 5)));
        }
        gm_program_free(program);
    }
}
