/* Tests updates that are packed into 4 bits: what arbitrary words unpack to, and audits of packing
   and unpacking. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "kit.h"
#include "scene.h"
#include "training/conformance/case.h"
#include "training/conformance/doubles.h"

static struct gm_program *program_finish(struct gm_builder *b, gm_value y)
{
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    gm_builder_output(b, "y", y);
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* Returns an f32 matrix shape, or a vector's if `rows` is 0. */
static struct gm_tensor_desc f32_desc(uint64_t rows, uint64_t cols)
{
    const uint64_t dims[] = {rows, cols};
    return gm_tensor_desc_make(GM_DTYPE_F32, rows == 0 ? 1 : 2, rows == 0 ? dims + 1 : dims);
}

static gm_value unpack_node_add(struct gm_builder *b, uint64_t start, struct gm_tensor_desc y)
{
    const uint64_t count = start + gm_int4_words(gm_tensor_count(&y));
    const gm_value words = gm_builder_input(b, GM_SOURCE_TENSOR, "words",
                                            gm_tensor_desc_make(GM_DTYPE_U32, 1, &count));
    return gm_builder_node(b, GM_OP_UNPACK_INT4, 1, &words, &start, y.rank, y.dims);
}

enum { TENSORS_MAX = 300 };

/* Builds a program that scales `count` inputs by 0.5 and packs them into one vector. The inputs
   cycle through `shapes`. */
static struct gm_program *update_program(const uint64_t (*shapes)[2], uint32_t shape_count,
                                         uint32_t count)
{
    struct gm_builder *b = gm_builder_new();
    const uint64_t half = gm_attr_from_f32(0.5f);
    gm_value v[TENSORS_MAX];
    for (uint32_t i = 0; i < count; i++) {
        char name[16];
        (void)snprintf(name, sizeof name, "x%u", i);
        const uint64_t *s = shapes[i % shape_count];
        v[i] = gm_builder_input(b, GM_SOURCE_TENSOR, name, f32_desc(s[0], s[1]));
    }
    for (uint32_t i = 0; i < count; i++) {
        v[i] = gm_builder_node(b, GM_OP_SCALE, 1, &v[i], &half, 0, NULL);
        v[i] = gm_builder_node(b, GM_OP_PACK_INT4, 1, &v[i], NULL, 0, NULL);
    }
    for (; count > 1; count = (count + 7) / 8) {
        for (uint32_t i = 0; i < count; i += 8)
            v[i / 8] = gm_builder_node(b, GM_OP_CONCAT_COLS, count - i < 8 ? count - i : 8, v + i,
                                       NULL, 0, NULL);
    }
    return program_finish(b, v[0]);
}

static void program_run(const struct gm_program *program, struct gm_tensor *in,
                        struct gm_tensor *out)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    const struct gm_exec_args args = {.iterations = 1};
    struct gm_error err = {0};
    cr_assert_eq(test_run(device, program, &args, in, out, &err), GM_OK, "%s", err.text);
    device->ops->close(device);
}

/* ---- the format ---- */

Test(int4, every_scale_and_code_unpack_to_zero_or_a_normal_number_below_the_bound)
{
    enum { GROUPS = 1 << 15 };
    struct gm_builder *b = gm_builder_new();
    struct gm_program *program =
        program_finish(b, unpack_node_add(b, 0, f32_desc(GROUPS, GM_INT4_GROUP)));
    struct gm_tensor in = test_tensor_new(&program->values[0]), out;
    uint32_t *word = in.data;
    for (uint32_t g = 0; g < GROUPS; g++) {
        *word++ = 2 * g | (2 * g + 1) << 16;
        for (uint32_t i = 0; i < 16; i++)
            *word++ = i % 2 == 0 ? 0x76543210 : 0xfedcba98;
    }
    program_run(program, &in, &out);
    const float *y = out.data;
    uint64_t wrong = 0;
    for (uint64_t i = 0; i < gm_tensor_count(&out.desc); i++) {
        const uint64_t field = i / 64;
        const float code = (float)(i % 16) - (i % 16 < 8 ? 0.0f : 16.0f);
        if (field < 0x0080 || field >= 0x4f80 || i % 16 == 0)
            wrong += gm_attr_from_f32(y[i]) != 0;
        else
            wrong += !isnormal(y[i]) || fabsf(y[i]) >= 0x1p35f ||
                     y[i] != code * gm_attr_to_f32(field << 16);
    }
    cr_assert_eq(wrong, 0);
    gm_host_tensors_fini(&in, 1);
    gm_host_tensors_fini(&out, 1);
    gm_program_free(program);
}

Test(int4, packs_ties_zeros_tiny_and_infinite_values_as_documented)
{
    static const float X[][8] = {{7, -7, 0.5f, 1.5f, -2.5f, NAN, -0.0f, 6.5f},
                                 {INFINITY, -INFINITY, -3e38f, 0x1.fep31f, 1},
                                 {0x1.bffffep-124f, -0x1p-149f, NAN},
                                 {0x1.cp-124f, -0x1p-126f, 0x1.8p-127f},
                                 {-0.0f, 0.0f},
                                 {0x1.c00002p2f}};
    static const uint32_t WORDS[3 * GM_INT4_GROUP_WORDS] = {
        [0] = 0x4f7f3f80,  [1] = 0x600e2097,  [9] = 0x00001997, [17] = 0x00800000,
        [26] = 0x000001f7, [34] = 0x3f810000, [43] = 0x00000007};
    struct gm_builder *b = gm_builder_new();
    const gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", f32_desc(0, 5 * 64 + 8));
    struct gm_program *program =
        program_finish(b, gm_builder_node(b, GM_OP_PACK_INT4, 1, &x, NULL, 0, NULL));
    struct gm_tensor in = test_tensor_new(&program->values[0]), out;
    for (size_t i = 0; i < sizeof X / sizeof *X; i++)
        memcpy((float *)in.data + 64 * i, X[i], sizeof *X);
    program_run(program, &in, &out);
    cr_assert_eq(gm_tensor_size_bytes(&out.desc), sizeof WORDS);
    for (size_t i = 0; i < sizeof WORDS / sizeof *WORDS; i++)
        cr_assert_eq(((uint32_t *)out.data)[i], WORDS[i], "word %zu", i);
    gm_host_tensors_fini(&in, 1);
    gm_host_tensors_fini(&out, 1);
    gm_program_free(program);
}

static void expect_reference(const struct gm_case_op *op, uint64_t seed, struct gm_device *device)
{
    struct gm_case c;
    struct gm_doubles d;
    test_case_init(&c, op, seed % 2 == 0 ? GM_CASE_HOSTILE : GM_CASE_EDGE_HOSTILE, seed);
    test_case_run(&c, device);
    cr_assert_eq(gm_doubles_init(&d, &c, NULL), GM_OK);
    op->reference(&c, d.in, d.out);
    uint64_t wrong = 0;
    for (uint64_t i = 0; i < gm_tensor_count(&c.outputs[0].desc); i++)
        wrong += gm_tensor_element(&c.outputs[0], i) != d.out[0][i];
    cr_assert_eq(wrong, 0, "%s", test_case_text(&c));
    gm_doubles_fini(&d);
    gm_case_fini(&c);
}

Test(int4, hostile_values_give_exactly_what_the_reference_gives)
{
    struct gm_device *device = test_cpu_open(NULL, 2);
    for (const struct gm_case_op *op = gm_case_ops; op < gm_case_ops + gm_case_op_count; op++) {
        const bool int4 = op->op == GM_OP_PACK_INT4 || op->op == GM_OP_UNPACK_INT4;
        for (uint64_t seed = 0; int4 && seed < 56; seed++)
            expect_reference(op, seed, device);
    }
    device->ops->close(device);
}

/* ---- audits ---- */

static const uint64_t REAL_SHAPES[][2] = {{128256, 2048}, {0, 2048},    {14336, 8},
                                          {8, 14336},     {0, 1},       {768, 50257},
                                          {49152, 576},   {1000003, 17}};
enum { REAL_SHAPE_COUNT = sizeof REAL_SHAPES / sizeof *REAL_SHAPES };

/* Checks that chunks all over the output, including the last, depend on few input bytes (their
   "cone"). The program is not run. */
static void expect_small_cones(struct gm_program *program, uint64_t leaf_bytes_max)
{
    const gm_value y = program->outputs[0].value;
    for (uint64_t i = 0; i <= 200; i++) {
        struct gm_cone *cone = NULL;
        struct gm_error err = {0};
        const uint64_t chunk = (value_chunks(program, y) - 1) * i / 200;
        cr_assert_eq(gm_cone_new(program, y, chunk, &cone, &err), GM_OK, "%s", err.text);
        cr_assert_le(gm_cone_leaf_bytes(cone), leaf_bytes_max);
        cr_assert_le(gm_cone_bytes(cone), leaf_bytes_max + 65536);
        cr_assert_le(gm_cone_flops(cone), 8192);
        gm_cone_free(cone);
    }
    gm_program_free(program);
}

Test(int4, tiles_of_large_tensors_have_small_cones)
{
    for (uint32_t i = 0; i < REAL_SHAPE_COUNT; i++) {
        struct gm_builder *b = gm_builder_new();
        const struct gm_tensor_desc y = f32_desc(REAL_SHAPES[i][0], REAL_SHAPES[i][1]);
        expect_small_cones(program_finish(b, unpack_node_add(b, 1100000003, y)), 32 << 10);
        expect_small_cones(update_program(REAL_SHAPES + i, 1, 1), 160 << 10);
    }
    struct gm_program *update = update_program(REAL_SHAPES, REAL_SHAPE_COUNT, TENSORS_MAX);
    cr_assert_gt(gm_tensor_count(&update->values[update->outputs[0].value]), 1100000000);
    expect_small_cones(update, 160 << 10);
}

/* A column sum needs more rows than one part of an audit's recomputation has operands for. */
Test(int4, tall_regions_are_unpacked_in_bands)
{
    struct gm_builder *b = gm_builder_new();
    const gm_value x = unpack_node_add(b, 5, f32_desc(101, 300));
    struct gm_program *program =
        program_finish(b, gm_builder_node(b, GM_OP_SUM_ROWS, 1, &x, NULL, 0, NULL));
    struct gm_tensor in = test_tensor_new(&program->values[0]), out[4];
    struct audit_cost cost = {0};
    cr_assert_eq(values_show(program, NULL), GM_OK);
    program->nodes[0].commit = 0;
    gm_draw_fill(&(struct gm_draw){.seed = 1}, &in, GM_FILL_SMALL_U32, UINT32_MAX);
    program_run(program, &in, out);
    for (uint64_t chunk = 0; chunk < 2; chunk++)
        test_audit(program, values_of(program, out), program->outputs[0].value, chunk, &cost,
                   "sums");
    gm_host_tensors_fini(&in, 1);
    gm_host_tensors_fini(out, program->output_count);
    gm_program_free(program);
}

/* Checks that an honest run passes its audit, and that a run with a wrong bit in every output word
   is proven wrong. */
static void audit_verdicts_expect(struct gm_program *program, const char *operation)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct gm_tensor inputs[TENSORS_MAX];
    struct gm_draw draw = {.seed = 3};
    struct scene scene;
    for (uint32_t i = 0; i < program->input_count; i++) {
        inputs[i] = test_tensor_new(&program->values[i]);
        gm_draw_fill(&draw, &inputs[i], GM_FILL_NORMAL, UINT32_MAX);
    }
    scene_init(&scene, program, inputs, 0, 1, 5);
    scene_run(&scene, device, program);
    struct gm_audit_result result = scene_audit(&scene, GM_CHALLENGE_FULL_SET, 0, 1);
    cr_assert_eq(result.outcome, GM_AUDIT_RIGHT, "%s", result.text);

    const gm_value y = program->outputs[0].value;
    uint32_t *words = scene_value(&scene, 0, y);
    for (uint64_t i = 0; i < gm_tensor_count(&program->values[y]); i++)
        words[i] ^= 1;
    struct gm_buf answer, proof;
    struct gm_fraud_report report;
    scene_attest(&scene);
    scene_challenge(&scene, GM_CHALLENGE_FULL_SET, 0, 2);
    scene_answer(&scene, &answer);
    result = scene_check(&scene, gm_buf_view(&answer));
    cr_assert_eq(result.outcome, GM_AUDIT_WRONG, "%s", result.text);
    scene_prove(&scene, gm_buf_view(&answer), &result, &proof, &report);
    cr_assert_str_eq(report.operation, operation);
    gm_buf_fini(&answer);
    gm_buf_fini(&proof);
    scene_fini(&scene);
    gm_host_tensors_fini(inputs, program->input_count);
    gm_program_free(program);
    device->ops->close(device);
}

Test(int4, a_wrong_update_is_proven_wrong)
{
    static const uint64_t SHAPES[][2] = {{33, 50}, {0, 1}, {70, 3}, {0, 300}, {2, 129}};
    struct gm_builder *b = gm_builder_new();
    audit_verdicts_expect(program_finish(b, unpack_node_add(b, 300, f32_desc(40, 333))),
                          "unpack_int4");
    audit_verdicts_expect(update_program(SHAPES, 1, 1), "pack_int4");
    audit_verdicts_expect(update_program(SHAPES, 5, 201), "concat_cols");
}
