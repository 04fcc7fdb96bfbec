/* Long sums of every kind, stage by stage: past the ends of stages, segments and blocks, with tiles
   that reach over heads and batches, and with NaN and infinities among the terms. */
#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "training/conformance/case.h"
#include "training/conformance/case_make.h"

enum { CHUNKS_OF_OUTPUT = 4 };

enum { ROWS = 1300, COLS = 21 };

static void make_sum_rows(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, COLS));
}

static void make_layernorm_grad_w(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, COLS));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(ROWS));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, COLS));
}

static void make_rmsnorm_grad_w(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, COLS));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(ROWS));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, COLS));
}

/* Its m and l are over classes, of which there are few. */
static void make_tall_cross_entropy(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, 3));
    gm_case_input(c, GM_FILL_TARGET, 3, DIMS(ROWS));
}

static void make_embedding_grad(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_INDEX, 40, DIMS(ROWS));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(ROWS, COLS));
    gm_case_attr(c, 40);
}

/* Past a block of 4096 classes. Its count is over rows, of which there are few. */
static void make_cross_entropy(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(20, 4500));
    gm_case_input(c, GM_FILL_TARGET, 4500, DIMS(20));
}

/* batch, T, heads, kv heads, head dimension. Only a sum of exponentials has blocks, which the last
   one passes. */
static const uint64_t ATTENTIONS[][5] = {
    {2, 300, 4, 2, 24}, {2, 270, 6, 2, 5}, {1, 1100, 2, 1, 16}, {1, 4200, 1, 1, 2}};
enum { ATTENTION_COUNT = sizeof ATTENTIONS / sizeof *ATTENTIONS };

static void attention_inputs(struct gm_case *c, const uint64_t *a)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a[0], a[1], a[2] * a[4]));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a[0], a[1], a[3] * a[4]));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a[0], a[1], a[3] * a[4]));
    if (c->op == GM_OP_ATTENTION_GRAD) {
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a[0], a[1], a[2] * a[4]));
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(a[0], a[2], a[1]));
        gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(a[0], a[2], a[1]));
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(a[0], a[1], a[2] * a[4]));
    }
    gm_case_attr(c, a[2]);
    gm_case_attr(c, a[3]);
}

static void make_attention(struct gm_case *c)
{
    attention_inputs(c, ATTENTIONS[c->seed / 2 % ATTENTION_COUNT]);
    gm_case_attr(c, c->seed % 2); /* causal */
    gm_case_attr_f32(c, 0.3f);
}

/* First keys anywhere up to 300 before their query, or beyond it: stages are hidden wholly and in
   part, and the first keys do not rise. */
static void make_attention_first(struct gm_case *c)
{
    const uint64_t *a = ATTENTIONS[c->seed % ATTENTION_COUNT];
    attention_inputs(c, a);
    gm_case_input(c, GM_FILL_SMALL_U32, 320, DIMS(a[0], a[1]));
    uint32_t *first = c->inputs[c->input_count - 1].data;
    for (uint64_t i = 0; i < a[0] * a[1]; i++) {
        const uint32_t beyond = (uint32_t)(i % a[1]) + 20;
        first[i] = beyond > first[i] ? beyond - first[i] : 0;
    }
    gm_case_attr(c, 1);
    gm_case_attr_f32(c, 0.3f);
}

/* Which outputs are long sums: a bit each. */
struct sum {
    struct gm_case_op op;
    uint32_t outputs;
    uint64_t seeds;
};

static const struct sum SUMS[] = {
    {{.op = GM_OP_SUM_ROWS, .make = make_sum_rows}, 1, 2},
    {{.op = GM_OP_LAYERNORM_GRAD_W, .make = make_layernorm_grad_w}, 3, 2},
    {{.op = GM_OP_RMSNORM_GRAD_W, .make = make_rmsnorm_grad_w}, 1, 2},
    {{.op = GM_OP_EMBEDDING_GRAD, .make = make_embedding_grad}, 1, 2},
    {{.op = GM_OP_CROSS_ENTROPY, .make = make_tall_cross_entropy}, 2, 2},
    {{.op = GM_OP_CROSS_ENTROPY, .make = make_cross_entropy}, 12, 2},
    {{.op = GM_OP_TOKEN_LOSSES, .make = make_cross_entropy}, 13, 2},
    {{.op = GM_OP_ATTENTION, .make = make_attention}, 7, 2 * ATTENTION_COUNT},
    {{.op = GM_OP_ATTENTION_GRAD, .make = make_attention}, 7, 2 * (ATTENTION_COUNT - 1)},
    {{.op = GM_OP_ATTENTION, .make = make_attention_first}, 7, ATTENTION_COUNT},
    {{.op = GM_OP_ATTENTION_GRAD, .make = make_attention_first}, 7, ATTENTION_COUNT - 1},
};

/* test_audit computes what it audits in stages as well, where there are any. */
static void audit_output(const struct gm_case *c, const struct gm_tensor *values, gm_value value,
                         struct audit_cost *cost)
{
    struct gm_draw draw = {.seed = c->seed};
    uint64_t chunks = value_chunks(c->program, value);
    cr_assert_gt(gm_cone_stages(c->program, value, 0, 0).count, 1, "%s", test_case_text(c));
    for (uint64_t i = 0; i < chunks && i < gm_trials(CHUNKS_OF_OUTPUT, 3, 1); i++) {
        uint64_t chunk = i == 0 ? chunks - 1 : gm_draw_range(&draw, 0, chunks - 1);
        test_audit(c->program, values, value, chunk, cost, test_case_text(c));
    }
}

static void audit_sum(const struct sum *sum, enum gm_profile profile, enum gm_case_flavour flavour,
                      uint64_t seed, struct gm_device *device, struct audit_cost *cost)
{
    struct gm_case c;
    struct gm_tensor values[GM_OP_INPUTS_MAX + GM_OP_OUTPUTS_MAX];
    test_case_init(&c, &sum->op, flavour, seed);
    gm_case_profile_set(&c, profile);
    test_case_run(&c, device);
    gm_value first = c.program->nodes[0].output_first;
    memcpy(values, c.inputs, c.input_count * sizeof *values);
    memcpy(values + first, c.outputs, c.output_count * sizeof *values);
    for (uint32_t j = 0; j < c.output_count; j++) {
        if ((sum->outputs >> j & 1) != 0)
            audit_output(&c, values, first + j, cost);
    }
    gm_case_fini(&c);
}

/* What a tensor profile changes shows in the first cases of every sum. */
static bool is_wanted(const struct sum *sum, enum gm_profile profile, uint64_t seed)
{
    /* With the least trials each shape of attention comes once, and every other one is causal. */
    if (gm_trials_least() && sum->op.make == make_attention && seed / 2 % 2 == seed % 2)
        return false;
    return profile == GM_PROFILE_EXACT || (gm_case_is_of(&sum->op, profile) && seed < 2);
}

static void audit_sums(enum gm_profile profile, enum gm_case_flavour flavour)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct audit_cost cost = {0};
    for (size_t i = 0; i < sizeof SUMS / sizeof *SUMS; i++) {
        for (uint64_t seed = 0; is_wanted(&SUMS[i], profile, seed) && seed < SUMS[i].seeds; seed++)
            audit_sum(&SUMS[i], profile, flavour, seed, device, &cost);
    }
    (void)fprintf(stderr, "%llu tiles\n", (unsigned long long)cost.tiles);
    device->ops->close(device);
}

/* A table that serves as the first and as the last layer: its gradient is a product, which is
   committed, plus a long sum, which is not. */
Test(stages, reach_through_what_is_added_to_a_long_sum)
{
    struct gm_builder *b = gm_builder_new();
    const uint64_t rows = ROWS, vocab = 40;
    const gm_value in[] = {
        gm_builder_input(b, GM_SOURCE_TENSOR, "ids", gm_tensor_desc_make(GM_DTYPE_U32, 1, &rows)),
        gm_builder_input(b, GM_SOURCE_TENSOR, "dy",
                         gm_tensor_desc_make(GM_DTYPE_F32, DIMS(ROWS, COLS))),
        gm_builder_input(b, GM_SOURCE_TENSOR, "other",
                         gm_tensor_desc_make(GM_DTYPE_F32, DIMS(40, COLS)))};
    gm_value sum = gm_builder_node(b, GM_OP_EMBEDDING_GRAD, 2, in, &vocab, 0, NULL);
    gm_builder_output(b, "y",
                      gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){in[2], sum}, NULL, 0, NULL));
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    cr_assert_eq(values_show(program, &err), GM_OK);
    program->nodes[0].commit = 0;

    struct gm_tensor inputs[3], outputs[8];
    struct gm_draw draw = {.seed = 5};
    for (int i = 0; i < 3; i++) {
        inputs[i] = test_tensor_new(&program->values[i]);
        gm_draw_fill(&draw, &inputs[i], i == 0 ? GM_FILL_INDEX : GM_FILL_NORMAL, vocab);
    }
    struct gm_device *device = test_cpu_open(NULL, 1);
    const struct gm_exec_args args = {.iterations = 1};
    cr_assert_eq(test_run(device, program, &args, inputs, outputs, &err), GM_OK, "%s", err.text);
    gm_value y = program->outputs[0].value;
    struct audit_cost cost = {0};
    cr_assert_eq(gm_cone_stages(program, y, 0, 0).count, 6);
    for (uint64_t chunk = 0; chunk < value_chunks(program, y); chunk++)
        test_audit(program, values_of(program, outputs), y, chunk, &cost, "sum of two");
    program->nodes[0].commit = 1;
    cr_assert_eq(gm_cone_stages(program, y, 0, 0).count, 0, "a tile of its own");
    gm_host_tensors_fini(inputs, 3);
    gm_host_tensors_fini(outputs, program->output_count);
    gm_program_free(program);
    device->ops->close(device);
}

Test(stages, of_every_long_sum_come_to_what_a_device_gives)
{
    audit_sums(GM_PROFILE_EXACT, GM_CASE_PLAIN);
}

Test(stages, pass_on_nan_and_infinity)
{
    audit_sums(GM_PROFILE_EXACT, GM_CASE_HOSTILE);
}

/* More blocks than a segment has, as in the gradient of a head of 150,000 tokens. */
static void make_long_matmul(struct gm_case *c)
{
    const uint64_t terms = 1024 * 128 + 300;
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(2, terms));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(terms, 3));
    for (int i = 0; i < 3; i++)
        gm_case_attr(c, 0);
}

Test(stages, go_on_block_by_block_under_int8)
{
    static const struct sum sum = {{.op = GM_OP_MATMUL, .make = make_long_matmul}, 1, 1};
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct audit_cost cost = {0};
    audit_sum(&sum, GM_PROFILE_INT8, GM_CASE_PLAIN, 0, device, &cost);
    cr_assert_gt(cost.tiles, 0);
    device->ops->close(device);
}

static void make_weights_gradient(struct gm_case *c)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(2 * 1024 + 300, 19));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(2 * 1024 + 300, 21));
    for (int i = 0; i < 3; i++)
        gm_case_attr(c, i == 0);
}

Test(stages, of_a_weights_gradient_in_int8_begin_anew_with_each_short_segment)
{
    static const struct sum sum = {{.op = GM_OP_MATMUL, .make = make_weights_gradient}, 1, 1};
    struct gm_device *device = test_cpu_open(NULL, 2);
    struct audit_cost cost = {0};
    audit_sum(&sum, GM_PROFILE_INT8_2, GM_CASE_PLAIN, 0, device, &cost);
    cr_assert_gt(cost.tiles, 0);
    device->ops->close(device);
}

Test(stages, go_on_as_tensor_cores_add)
{
    audit_sums(GM_PROFILE_TENSOR25, GM_CASE_PLAIN);
}
