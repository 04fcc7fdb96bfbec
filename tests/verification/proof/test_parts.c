/* Every operation's part rule, on operations alone: any chunk of any output comes back, bit by bit,
   from the regions that its cone names and nothing else. */
#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "gm_trials.h"
#include "kit.h"
#include "training/conformance/case.h"

static uint64_t chunks_of_output(void)
{
    return gm_trials(40, 12, 4);
}

/* What a device made of a case, as values of its program: inputs, then outputs. */
static void values_of_case(const struct gm_case *c, struct gm_tensor *values)
{
    gm_value first = c->program->nodes[0].output_first;
    memcpy(values, c->inputs, c->input_count * sizeof *values);
    memcpy(values + first, c->outputs, c->output_count * sizeof *values);
}

/* All chunks where they are few; else the first, the last and others in between. */
static uint64_t chunk_at(struct gm_draw *draw, uint64_t i, uint64_t chunks)
{
    if (chunks <= chunks_of_output())
        return i;
    if (i < 2)
        return i == 0 ? 0 : chunks - 1;
    return gm_draw_range(draw, 0, chunks - 1);
}

/* Now with its other outputs committed, so that a rule may take them as given, now without. */
static void audit_output(const struct gm_case *c, const struct gm_tensor *values, uint32_t output,
                         struct audit_cost *cost)
{
    struct gm_node *node = &c->program->nodes[0];
    struct gm_draw draw = {.seed = c->seed ^ 0x7061727473};
    const uint8_t all = node->commit;
    gm_value value = node->output_first + output;
    uint64_t chunks = value_chunks(c->program, value);
    for (uint64_t i = 0; i < chunks && i < chunks_of_output(); i++) {
        node->commit = i % 3 == 0 ? (uint8_t)(1u << output) : all;
        test_audit(c->program, values, value, chunk_at(&draw, i, chunks), cost, test_case_text(c));
    }
    node->commit = all;
}

static void audit_case(const struct gm_case_op *op, enum gm_profile profile,
                       enum gm_case_flavour flavour, uint64_t seed, struct gm_device *device,
                       struct audit_cost *cost)
{
    struct gm_case c;
    struct gm_tensor values[GM_OP_INPUTS_MAX + GM_OP_OUTPUTS_MAX];
    test_case_init(&c, op, flavour, seed);
    gm_case_profile_set(&c, profile);
    test_case_run(&c, device);
    values_of_case(&c, values);
    for (uint32_t j = 0; j < c.output_count; j++)
        audit_output(&c, values, j, cost);
    gm_case_fini(&c);
}

static void audit_operations(enum gm_profile profile, enum gm_case_flavour flavour, uint64_t first,
                             uint64_t count)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct audit_cost cost = {0};
    count = gm_trials_least() ? (count + 2) / 3 : count;
    for (uint32_t i = 0; i < gm_case_op_count; i++) {
        for (uint64_t seed = first; gm_case_is_of(&gm_case_ops[i], profile) && seed < first + count;
             seed++)
            audit_case(&gm_case_ops[i], profile, flavour, seed, device, &cost);
    }
    (void)fprintf(stderr, "%llu tiles\n", (unsigned long long)cost.tiles);
    device->ops->close(device);
}

Test(parts, give_every_chunk_of_every_operation)
{
    audit_operations(GM_PROFILE_EXACT, GM_CASE_PLAIN, 100, 12);
}

Test(parts, give_nan_infinity_and_subnormals_too)
{
    audit_operations(GM_PROFILE_EXACT, GM_CASE_HOSTILE, 200, 8);
}

Test(parts, cross_tiles_segments_and_blocks)
{
    audit_operations(GM_PROFILE_EXACT, GM_CASE_LARGE, 300, 1);
}

Test(parts, hold_at_the_sizes_that_kernels_treat_specially)
{
    audit_operations(GM_PROFILE_EXACT, GM_CASE_EDGE, 0, 4);
}

Test(parts, give_products_as_tensor_cores_add)
{
    audit_operations(GM_PROFILE_TENSOR25, GM_CASE_PLAIN, 100, 2);
    audit_operations(GM_PROFILE_TENSOR24, GM_CASE_HOSTILE, 200, 2);
}

Test(parts, give_products_of_codes)
{
    audit_operations(GM_PROFILE_INT8, GM_CASE_PLAIN, 100, 24);
    audit_operations(GM_PROFILE_INT8, GM_CASE_HOSTILE, 200, 12);
    audit_operations(GM_PROFILE_INT8, GM_CASE_EDGE, 0, 12);
    audit_operations(GM_PROFILE_INT8_2, GM_CASE_PLAIN, 100, 24);
    audit_operations(GM_PROFILE_INT8_2, GM_CASE_EDGE_HOSTILE, 0, 12);
}

/* ---- attention ---- */

/* batch, T, heads, kv heads, head dimension: several heads in a tile, parts of heads, tiles across
   batches and across groups, more batches than a box takes one by one. */
static const uint64_t ATTENTIONS[][5] = {
    {2, 37, 6, 3, 5},  {1, 64, 4, 2, 16},  {3, 16, 8, 1, 2}, {20, 3, 5, 5, 3},  {17, 1, 4, 2, 9},
    {2, 50, 3, 1, 24}, {1, 129, 2, 2, 40}, {40, 2, 2, 1, 1}, {2, 33, 16, 4, 4}, {5, 7, 1, 1, 64},
    {3, 18, 12, 4, 8}, {1, 200, 3, 3, 20}, {14, 4, 6, 2, 7}, {15, 4, 6, 2, 7},  {2, 16, 1, 1, 16},
};
enum { ATTENTION_COUNT = sizeof ATTENTIONS / sizeof *ATTENTIONS };

static void attention_input(struct gm_case *c, enum gm_fill fill, uint64_t b, uint64_t d1,
                            uint64_t d2)
{
    gm_case_input(c, fill, 0, 3, (uint64_t[]){b, d1, d2});
}

static void make_attention(struct gm_case *c)
{
    const uint64_t *a = ATTENTIONS[c->seed / 3 % ATTENTION_COUNT];
    attention_input(c, GM_FILL_NORMAL, a[0], a[1], a[2] * a[4]);
    attention_input(c, GM_FILL_NORMAL, a[0], a[1], a[3] * a[4]);
    attention_input(c, GM_FILL_NORMAL, a[0], a[1], a[3] * a[4]);
    if (c->op == GM_OP_ATTENTION_GRAD) {
        attention_input(c, GM_FILL_NORMAL, a[0], a[1], a[2] * a[4]);
        attention_input(c, GM_FILL_POSITIVE, a[0], a[2], a[1]);
        attention_input(c, GM_FILL_POSITIVE, a[0], a[2], a[1]);
        attention_input(c, GM_FILL_NORMAL, a[0], a[1], a[2] * a[4]);
    }
    if (c->seed % 3 == 2)
        gm_case_input(c, GM_FILL_SMALL_U32, a[1], 2, a); /* first */
    gm_case_attr(c, a[2]);
    gm_case_attr(c, a[3]);
    gm_case_attr(c, c->seed % 3 != 0);
    gm_case_attr_f32(c, 0.3f);
}

Test(parts, of_attention_cut_out_batches_heads_and_positions_of_any_shape)
{
    const struct gm_case_op ops[] = {{.op = GM_OP_ATTENTION, .make = make_attention},
                                     {.op = GM_OP_ATTENTION_GRAD, .make = make_attention}};
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct audit_cost cost = {0};
    for (uint64_t seed = 0; seed < gm_trials(3, 3, 1) * ATTENTION_COUNT; seed++) {
        for (int i = 0; i < 2; i++)
            audit_case(&ops[i], seed % 4 == 0 ? GM_PROFILE_TENSOR25 : GM_PROFILE_EXACT,
                       GM_CASE_PLAIN, seed, device, &cost);
    }
    (void)fprintf(stderr, "%llu tiles\n", (unsigned long long)cost.tiles);
    device->ops->close(device);
}

/* q, k, v (1, 1024, heads * 64) -> o, m, l and the gradients; nothing of it is run. */
static struct gm_program *attention_program(uint64_t t_count)
{
    const uint64_t dims[] = {1, t_count, 12 * 64};
    const struct gm_tensor_desc desc = gm_tensor_desc_make(GM_DTYPE_F32, 3, dims);
    const uint64_t attrs[] = {12, 12, 1, gm_attr_from_f32(0.125f)};
    struct gm_builder *b = gm_builder_new();
    gm_value in[7];
    for (int i = 0; i < 3; i++)
        in[i] = gm_builder_input(b, GM_SOURCE_TENSOR, (const char *[]){"q", "k", "v"}[i], desc);
    in[3] = gm_builder_node(b, GM_OP_ATTENTION, 3, in, attrs, 0, NULL);
    in[4] = in[3] + 1;
    in[5] = in[3] + 2;
    in[6] = gm_builder_input(b, GM_SOURCE_TENSOR, "do", desc);
    gm_value dq = gm_builder_node(b, GM_OP_ATTENTION_GRAD, 7, in, attrs, 0, NULL);
    gm_builder_output(b, "o", in[3]);
    gm_builder_output(b, "dq", dq);
    gm_builder_output(b, "dk", dq + 1);
    gm_builder_output(b, "dv", dq + 2);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Of a tile in the middle of a row of 1024 positions. */
static void expect_cheap(const struct gm_program *program, uint32_t output, uint64_t flops_max,
                         uint64_t leaf_bytes_max)
{
    gm_value value = program->outputs[output].value;
    uint64_t chunk = value_chunks(program, value) / 2 + 5;
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_cone_new(program, value, chunk, &cone, &err), GM_OK, "%s", err.text);
    (void)fprintf(stderr, "%s: %llu flops, %llu bytes\n", program->outputs[output].name,
                  (unsigned long long)gm_cone_flops(cone),
                  (unsigned long long)gm_cone_leaf_bytes(cone));
    cr_assert_le(gm_cone_flops(cone), flops_max);
    cr_assert_le(gm_cone_leaf_bytes(cone), leaf_bytes_max);
    gm_cone_free(cone);
}

Test(parts, of_attention_cost_a_row_of_scores_and_not_a_square)
{
    const uint64_t half = 528;    /* keys that the tile's last query sees, of 1024 */
    const uint64_t head = 64 * 4; /* bytes of one position of one head */
    struct gm_program *program = attention_program(1024);
    expect_cheap(program, 0, 2 * 16 * half * 2 * 64, half * head * 5 / 4 + 4 * 16 * head);
    expect_cheap(program, 1, 2 * 16 * half * 3 * 64, half * head * 2 + 8 * 16 * head);
    expect_cheap(program, 2, 2 * 16 * half * 4 * 64, half * head * 6 + 8 * 16 * head);
    expect_cheap(program, 3, 2 * 16 * half * 4 * 64, half * head * 6 + 8 * 16 * head);
    gm_program_free(program);
}

/* ---- tables ---- */

/* table -> scaled -> rows of it by ids: of a table that is no leaf all rows are computed. */
Test(parts, of_a_computed_table_are_found_without_opening_the_rows_by_name)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    const uint64_t factor = gm_attr_from_f32(1.5f);
    struct gm_builder *b = gm_builder_new();
    gm_value in[2] = {gm_builder_input(b, GM_SOURCE_TENSOR, "table",
                                       gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){50, 37})),
                      gm_builder_input(b, GM_SOURCE_DATA, "ids",
                                       gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){3, 19}))};
    gm_value scaled = gm_builder_node(b, GM_OP_SCALE, 1, in, &factor, 0, NULL);
    gm_value y = gm_builder_node(b, GM_OP_EMBEDDING, 2, (gm_value[]){scaled, in[1]}, NULL, 0, NULL);
    gm_builder_output(b, "y", y);
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    cr_assert_eq(values_show(program, &err), GM_OK);
    program->nodes[0].commit = 0;

    struct gm_tensor inputs[2], outputs[8];
    struct gm_draw draw = {.seed = 11};
    for (int i = 0; i < 2; i++) {
        inputs[i] = test_tensor_new(&program->values[i]);
        gm_draw_fill(&draw, &inputs[i], i == 0 ? GM_FILL_NORMAL : GM_FILL_INDEX, 50);
    }
    const struct gm_exec_args args = {.iterations = 1};
    cr_assert_eq(test_run(device, program, &args, inputs, outputs, &err), GM_OK, "%s", err.text);
    struct audit_cost cost = {0};
    gm_value value = program->outputs[0].value;
    for (uint64_t chunk = 0; chunk < value_chunks(program, value); chunk++)
        test_audit(program, values_of(program, outputs), value, chunk, &cost, "computed table");
    gm_host_tensors_fini(inputs, 2);
    gm_host_tensors_fini(outputs, program->output_count);
    gm_program_free(program);
    device->ops->close(device);
}

/* ---- strips ---- */

/* x (400, 300) -> its column sums (300) */
static struct gm_program *sums_program(void)
{
    struct gm_builder *b = gm_builder_new();
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x",
                                  gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){400, 300}));
    gm_builder_output(b, "y", gm_builder_node(b, GM_OP_SUM_ROWS, 1, &x, NULL, 0, NULL));
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

static uint64_t leaf_bytes(const struct gm_program *program, gm_value value, uint64_t chunk,
                           uint32_t strip)
{
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_cone_strip_new(program, value, chunk, strip, &cone, &err), GM_OK, "%s",
                 err.text);
    uint64_t bytes = gm_cone_leaf_bytes(cone);
    gm_cone_free(cone);
    return bytes;
}

Test(strips, of_a_vector_cost_a_sixteenth_of_its_chunk)
{
    struct gm_program *program = sums_program();
    gm_value y = program->outputs[0].value;
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_cone_strips(program, y, 0), 16); /* 256 elements */
    cr_assert_eq(gm_cone_strips(program, y, 1), 3);  /* 44 */
    for (uint32_t strip = 0; strip < 16; strip++)
        cr_assert_eq(leaf_bytes(program, y, 0, strip), 400 * 16 * 4);
    cr_assert_eq(leaf_bytes(program, y, 1, 2), 400 * 12 * 4);
    cr_assert_eq(gm_cone_strip_new(program, y, 1, 3, &cone, &err), GM_INVALID);
    cr_assert_eq(gm_cone_strip_new(program, y, 2, 0, &cone, &err), GM_INVALID);
    gm_program_free(program);
}

/* ---- products over very many terms ---- */

struct product {
    struct gm_program *program;
    struct gm_tensor inputs[3];
    struct gm_tensor outputs[8];
};

/* a (40, 17000) . b (17000, 21) + bias (21) */
static void product_run(struct product *p)
{
    const uint64_t attrs[3] = {0};
    const uint64_t shapes[3][2] = {{40, 17000}, {17000, 21}, {21, 0}};
    struct gm_builder *b = gm_builder_new();
    struct gm_error err = {0};
    gm_value in[3];
    for (uint32_t i = 0; i < 3; i++)
        in[i] = gm_builder_input(b, GM_SOURCE_TENSOR, (const char *[]){"a", "b", "bias"}[i],
                                 gm_tensor_desc_make(GM_DTYPE_F32, i < 2 ? 2 : 1, shapes[i]));
    gm_builder_output(b, "y", gm_builder_node(b, GM_OP_MATMUL, 3, in, attrs, 0, NULL));
    cr_assert_eq(gm_builder_finish(b, &p->program, &err), GM_OK, "%s", err.text);
    cr_assert_eq(values_show(p->program, &err), GM_OK);
    struct gm_draw draw = {.seed = 17};
    for (uint32_t i = 0; i < 3; i++) {
        p->inputs[i] = test_tensor_new(&p->program->values[i]);
        gm_draw_fill(&draw, &p->inputs[i], GM_FILL_NORMAL, 0);
    }
    struct gm_device *device = test_cpu_open(NULL, 1);
    const struct gm_exec_args args = {.iterations = 1};
    cr_assert_eq(test_run(device, p->program, &args, p->inputs, p->outputs, &err), GM_OK, "%s",
                 err.text);
    device->ops->close(device);
}

static uint64_t stage_bytes(const struct gm_program *program, gm_value y, uint32_t strip)
{
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_cone_stage_new(program, y, 0, strip, 3, &cone, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_cone_flops(cone), 2 * 16 * 256);
    uint64_t bytes = gm_cone_leaf_bytes(cone);
    gm_cone_free(cone);
    return bytes;
}

Test(strips, of_a_product_over_very_many_terms_are_rows_of_its_tile)
{
    struct product p = {0};
    struct audit_cost cost = {0};
    struct gm_cone *cone = NULL;
    product_run(&p);
    gm_value y = p.program->outputs[0].value;
    cr_assert_eq(gm_cone_stages(p.program, y, 0, 0).state_bytes, 16 * 4);
    cr_assert_eq(gm_cone_strips(p.program, y, 0), 16);
    cr_assert_eq(gm_cone_strips(p.program, y, 5), 8, "the last rows");
    for (uint64_t chunk = 0; chunk < value_chunks(p.program, y); chunk++)
        test_audit(p.program, values_of(p.program, p.outputs), y, chunk, &cost, "product");
    cr_assert_eq(stage_bytes(p.program, y, 15), 2 * 16 * 256 * 4, "whole tiles are opened");
    cr_assert_eq(gm_cone_stage_new(p.program, y, 5, 8, 3, &cone, NULL), GM_INVALID);
    gm_host_tensors_fini(p.inputs, 3);
    gm_host_tensors_fini(p.outputs, p.program->output_count);
    gm_program_free(p.program);
}
