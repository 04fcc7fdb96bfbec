/* Cones as such: what they refuse, what they say of themselves, and products computed stage by
   stage. */
#include "verification/proof/cone/cone.h"

#include <stdlib.h>
#include <string.h>

#include "gm_test.h"
#include "kit.h"

static struct gm_tensor_desc f32(uint64_t rows, uint64_t cols)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){rows, cols});
}

static struct gm_program *finish(struct gm_builder *b)
{
    struct gm_program *program = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* y = relu(x) . w, relu(x) not committed. */
static struct gm_program *small_program(void)
{
    struct gm_builder *b = gm_builder_new();
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", f32(40, 64));
    gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", f32(64, 40));
    gm_value r = gm_builder_node(b, GM_OP_RELU, 1, &x, NULL, 0, NULL);
    const uint64_t attrs[] = {0, 0, 0};
    gm_builder_output(b, "y",
                      gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){r, w}, attrs, 0, NULL));
    return finish(b);
}

Test(cone, is_of_a_chunk_of_a_committed_value_and_nothing_else)
{
    struct gm_program *program = small_program();
    struct gm_cone *cone = NULL;
    gm_value y = program->outputs[0].value;
    cr_assert_eq(gm_cone_new(program, 0, 0, &cone, NULL), GM_INVALID, "an input");
    cr_assert_eq(gm_cone_new(program, y - 1, 0, &cone, NULL), GM_INVALID, "not committed");
    cr_assert_eq(gm_cone_new(program, y + 1, 0, &cone, NULL), GM_INVALID, "no value");
    cr_assert_eq(gm_cone_new(program, y, 9, &cone, NULL), GM_INVALID, "chunk 9 of 9");
    cr_assert_eq(gm_cone_stage_new(program, y, 0, 0, 0, &cone, NULL), GM_INVALID, "64 terms");
    cr_assert_eq(gm_cone_end_new(program, y, 0, 0, &cone, NULL), GM_INVALID, "64 terms");
    cr_assert_null(cone);
    gm_program_free(program);
}

Test(cone, names_the_rows_and_columns_that_the_chunk_comes_from)
{
    struct gm_program *program = small_program();
    struct gm_cone *cone = NULL;
    uint32_t count;
    cr_assert_eq(gm_cone_new(program, program->outputs[0].value, 5, &cone, NULL), GM_OK);
    const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
    const struct gm_region rows = {16, 16, 0, 64}, columns = {0, 64, 32, 8};
    cr_assert_eq(count, 2);
    cr_assert(leaves[0].value == 0 && gm_region_equal(&leaves[0].region, &rows), "rows of x");
    cr_assert(leaves[1].value == 1 && gm_region_equal(&leaves[1].region, &columns), "columns of w");
    cr_assert_eq(gm_cone_leaf_bytes(cone), 4 * (16 * 64 + 64 * 8));
    cr_assert_eq(gm_cone_flops(cone), 16 * 64 + 2 * 16 * 8 * 64);
    gm_cone_free(cone);
    gm_program_free(program);
}

static enum gm_status refuse(void *ctx, uint32_t leaf, const struct gm_region *region, void *out,
                             struct gm_error *err)
{
    (void)out;
    uint32_t *calls = ctx;
    *calls += 1;
    return leaf == 1
               ? gm_error_set(err, GM_IO, "leaf 1 of %d rows is not here", (int)region->row_count)
               : GM_OK;
}

Test(cone, ends_with_what_its_source_says)
{
    struct gm_program *program = small_program();
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    uint32_t calls = 0;
    const struct gm_cone_source source = {&calls, refuse};
    uint8_t chunk[GM_TILE_BYTES];
    cr_assert_eq(gm_cone_new(program, program->outputs[0].value, 0, &cone, &err), GM_OK);
    cr_assert_eq(gm_cone_run(cone, &source, chunk, &err), GM_IO);
    cr_assert_str_eq(err.text, "leaf 1 of 64 rows is not here");
    cr_assert_eq(calls, 2);
    gm_cone_free(cone);
    gm_program_free(program);
}

/* x -> relu -> relu -> ..., of which only the last is committed. */
static struct gm_program *chain_program(uint32_t length)
{
    struct gm_builder *b = gm_builder_new();
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", f32(40, 40));
    for (uint32_t i = 0; i < length; i++)
        x = gm_builder_node(b, GM_OP_RELU, 1, &x, NULL, 0, NULL);
    gm_builder_output(b, "y", x);
    struct gm_program *program = finish(b);
    for (uint32_t n = 0; n + 1 < program->node_count; n++)
        program->nodes[n].commit = 0;
    return program;
}

Test(cone, has_a_limit_to_its_depth)
{
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    struct gm_program *deep = chain_program(GM_CONE_STEPS_MAX);
    cr_assert_eq(gm_cone_new(deep, deep->outputs[0].value, 0, &cone, &err), GM_OK, "%s", err.text);
    cr_assert_eq(gm_cone_flops(cone), (uint64_t)GM_CONE_STEPS_MAX * 256);
    gm_cone_free(cone);
    gm_program_free(deep);
    struct gm_program *deeper = chain_program(GM_CONE_STEPS_MAX + 1);
    cr_assert_eq(gm_cone_new(deeper, deeper->outputs[0].value, 0, &cone, &err), GM_LIMIT);
    gm_program_free(deeper);
}

/* Two readers of one value: the same rows are read once, others beside them. */
Test(cone, joins_what_is_read_twice)
{
    struct gm_builder *b = gm_builder_new();
    gm_value x = gm_builder_input(b, GM_SOURCE_TENSOR, "x", f32(64, 64));
    gm_value r = gm_builder_node(b, GM_OP_RELU, 1, &x, NULL, 0, NULL);
    gm_value g = gm_builder_node(b, GM_OP_GELU, 1, &x, NULL, 0, NULL);
    gm_value sum = gm_builder_node(b, GM_OP_ADD, 2, (gm_value[]){r, g}, NULL, 0, NULL);
    const uint64_t trans_b[] = {0, 1, 0}; /* rows of the sum by rows of the sum */
    gm_builder_output(
        b, "y", gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){sum, sum}, trans_b, 0, NULL));
    struct gm_program *program = finish(b);
    for (uint32_t n = 0; n + 1 < program->node_count; n++)
        program->nodes[n].commit = 0;
    gm_value y = program->outputs[0].value;
    struct gm_cone *cone = NULL;
    uint32_t count;
    cr_assert_eq(gm_cone_new(program, y, 0, &cone, NULL), GM_OK, "rows 0 to 15, twice");
    const struct gm_cone_leaf *leaves = gm_cone_leaves(cone, &count);
    const struct gm_region once = {0, 16, 0, 64};
    cr_assert(count == 1 && gm_region_equal(&leaves[0].region, &once), "read once");
    gm_cone_free(cone);
    cr_assert_eq(gm_cone_new(program, y, 3, &cone, NULL), GM_OK, "rows 0 to 15 and 48 to 63");
    leaves = gm_cone_leaves(cone, &count);
    const struct gm_region other = {48, 16, 0, 64};
    cr_assert_eq(count, 2, "and nothing of what lies between");
    cr_assert(gm_region_equal(&leaves[0].region, &once) &&
              gm_region_equal(&leaves[1].region, &other));
    gm_cone_free(cone);
    gm_program_free(program);
}

/* ---- stages ---- */

struct product {
    bool trans_a, trans_b, batched, bias;
    uint64_t batch, m, n, k;
};

/* Tiles of several batches, padded ones, narrow outputs, a last stage of one term. */
static const struct product PRODUCTS[] = {
    {false, false, false, true, 1, 20, 33, 2500}, {true, false, false, false, 1, 17, 40, 1025},
    {false, true, false, true, 1, 3, 16, 2048},   {true, true, false, false, 1, 33, 5, 3000},
    {false, false, true, false, 3, 5, 20, 1100},  {true, false, true, true, 2, 7, 18, 2049},
    {false, true, true, true, 4, 6, 3, 1500},     {true, true, true, false, 20, 1, 2, 1030},
};
enum { MATMUL_COUNT = sizeof PRODUCTS / sizeof *PRODUCTS };

static gm_value matrix_input(struct gm_builder *b, const char *name, const struct product *p,
                             bool transposed, uint64_t rows, uint64_t cols)
{
    const uint64_t dims[] = {p->batch, transposed ? cols : rows, transposed ? rows : cols};
    return gm_builder_input(b, GM_SOURCE_TENSOR, name,
                            p->batched ? gm_tensor_desc_make(GM_DTYPE_F32, 3, dims)
                                       : gm_tensor_desc_make(GM_DTYPE_F32, 2, dims + 1));
}

/* Operands and bias are computed, so that a stage reaches through operations. */
static struct gm_program *product_program(const struct product *p)
{
    struct gm_builder *b = gm_builder_new();
    const uint64_t attrs[] = {p->trans_a, p->trans_b, p->batched};
    const uint64_t factor = gm_attr_from_f32(0.75f);
    gm_value in[3] = {matrix_input(b, "a", p, p->trans_a, p->m, p->k),
                      matrix_input(b, "b", p, p->trans_b, p->k, p->n)};
    if (p->bias)
        in[2] = gm_builder_input(b, GM_SOURCE_TENSOR, "bias",
                                 gm_tensor_desc_make(GM_DTYPE_F32, 1, &p->n));
    for (int i = 0; i < (p->bias ? 3 : 2); i++)
        in[i] = gm_builder_node(b, GM_OP_SCALE, 1, &in[i], &factor, 0, NULL);
    gm_builder_output(b, "y",
                      gm_builder_node(b, GM_OP_MATMUL, p->bias ? 3 : 2, in, attrs, 0, NULL));
    return finish(b);
}

/* Stage 1 of the first chunk: its leaves are of 256 terms, and it is run by its own function. */
static void expect_stage(const struct gm_program *program, gm_value y, const struct product *p)
{
    uint8_t chunk[GM_TILE_BYTES];
    const struct gm_cone_source source = {NULL, refuse};
    struct gm_cone *cone = NULL;
    struct gm_error err = {0};
    uint32_t stages = gm_cone_stages(program, y, 0, 0).count;
    cr_assert_eq(stages, (p->k + 255) / 256);
    cr_assert_eq(gm_cone_stage_new(program, y, 0, 0, stages, &cone, &err), GM_INVALID);
    cr_assert_eq(gm_cone_stage_new(program, y, 0, 0, 1, &cone, &err), GM_OK, "%s", err.text);
    cr_assert_le(gm_cone_leaf_bytes(cone), 4 * 256 * 2 * 16 * p->batch);
    cr_assert_eq(gm_cone_run(cone, &source, chunk, &err), GM_INVALID);
    cr_assert_eq(gm_cone_end_run(cone, &source, chunk, chunk, &err), GM_INVALID);
    gm_cone_free(cone);
}

Test(cone, of_a_long_product_is_what_its_stages_come_to)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    for (int i = 0; i < MATMUL_COUNT; i++) {
        struct gm_program *program = product_program(&PRODUCTS[i]);
        struct gm_error err = {0};
        gm_value y = program->outputs[0].value;
        struct gm_tensor inputs[3], outputs[16];
        struct gm_draw draw = {.seed = 31 + (uint64_t)i};
        cr_assert_eq(values_show(program, &err), GM_OK);
        for (uint32_t v = 0; v < program->input_count; v++) {
            inputs[v] = test_tensor_new(&program->values[v]);
            gm_draw_fill(&draw, &inputs[v], GM_FILL_NORMAL, 0);
        }
        const struct gm_exec_args args = {.iterations = 1};
        cr_assert_eq(test_run(device, program, &args, inputs, outputs, &err), GM_OK, "%s",
                     err.text);
        const struct gm_tensor *values = values_of(program, outputs);
        expect_stage(program, y, &PRODUCTS[i]);
        for (uint64_t chunk = 0; chunk < value_chunks(program, y); chunk++) {
            struct audit_cost cost = {0};
            test_audit(program, values, y, chunk, &cost, "long product");
        }
        gm_host_tensors_fini(inputs, program->input_count);
        gm_host_tensors_fini(outputs, program->output_count);
        gm_program_free(program);
    }
    device->ops->close(device);
}
