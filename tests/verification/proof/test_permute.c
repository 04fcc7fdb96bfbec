/* These tests check audits of permute and softmax: any region of the output can be recomputed from
   the inputs that the audit reads, and tiles stay cheap at the sizes of real images and
   sequences. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "gm_test.h"
#include "kit.h"
#include "verification/proof/part/part.h"

#define DIMS(...)                                                                                  \
    sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t), (uint64_t[])                             \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }

enum { KIB = 1024, MIB = 1024 * KIB };

static gm_value input_add(struct gm_builder *b, const char *name, uint32_t rank,
                          const uint64_t *dims)
{
    return gm_builder_input(b, GM_SOURCE_TENSOR, name,
                            gm_tensor_desc_make(GM_DTYPE_F32, rank, dims));
}

static gm_value permute(struct gm_builder *b, gm_value x, uint64_t rows, uint64_t cols,
                        uint64_t inner, uint32_t rank, const uint64_t *dims)
{
    return gm_builder_node(b, GM_OP_PERMUTE, 1, &x, (uint64_t[]){rows, cols, inner}, rank, dims);
}

static gm_value matmul(struct gm_builder *b, gm_value x, gm_value y, bool trans_b, bool batched)
{
    return gm_builder_node(b, GM_OP_MATMUL, 2, (gm_value[]){x, y},
                           (uint64_t[]){0, trans_b, batched}, 0, NULL);
}

static struct gm_program *program_finish(struct gm_builder *b)
{
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

/* ---- recomputing any region of the output ---- */

static struct gm_program *single_permute_program(const uint64_t axes[4], uint64_t x_cols,
                                                 uint64_t y_cols)
{
    const uint64_t count = axes[0] * axes[1] * axes[2] * axes[3];
    struct gm_builder *b = gm_builder_new();
    const gm_value x = input_add(b, "x", DIMS(count / x_cols, x_cols));
    gm_builder_output(b, "y",
                      permute(b, x, axes[1], axes[2], axes[3], DIMS(count / y_cols, y_cols)));
    return program_finish(b);
}

static void region_part_plan(const struct gm_program *program, struct gm_region wanted,
                             struct gm_part *part)
{
    gm_part_ask(program, program->nodes, 0, &wanted, (bool[]){true, true}, part);
    gm_part_answer(part);
}

/* Recomputes the output region `w` and checks it. Each element of the input holds its own index, so
   that a result shows where it came from. */
static void region_check(const struct gm_program *program, const uint64_t axes[4],
                         struct gm_region w)
{
    struct gm_part part;
    void *slots[GM_PART_SLOTS] = {0};
    region_part_plan(program, w, &part);
    for (uint32_t s = 0; s < part.small.input_count; s++)
        slots[s] = gm_mem_new(gm_tensor_count(&part.shapes[s]), sizeof(float));
    for (const struct gm_part_operand *o = part.operands; o < part.operands + part.operand_count;
         o++) {
        const struct gm_region *r = &o->region;
        cr_assert_le(r->col_first + r->col_count, o->view_cols);
        cr_assert_le((r->row_first + r->row_count) * o->view_cols,
                     gm_tensor_count(program->values));
        cr_assert_le(o->at_row + r->row_count, part.shapes[o->to].dims[0]);
        cr_assert_eq(r->col_count, part.shapes[o->to].dims[1]);
        for (uint64_t i = 0; i < gm_region_count(r); i++) {
            const uint64_t row = r->row_first + i / r->col_count;
            ((float *)slots[o->to])[o->at_row * r->col_count + i] =
                (float)(row * o->view_cols + r->col_first + i % r->col_count);
        }
    }
    float *y = gm_mem_new(gm_region_count(&w), sizeof *y);
    uint64_t wrong = 0;
    part.compute(&part, slots, y);
    for (uint64_t i = 0; i < gm_region_count(&w); i++) {
        const uint64_t from = (uint64_t)y[i], cell = from / axes[3];
        const uint64_t col = cell % axes[2], row = cell / axes[2] % axes[1];
        const uint64_t line = cell / axes[2] / axes[1] * axes[2] + col;
        wrong += (line * axes[1] + row) * axes[3] + from % axes[3] !=
                 (w.row_first + i / w.col_count) * program->values[1].dims[1] + w.col_first +
                     i % w.col_count;
    }
    cr_assert_eq(wrong, 0);
    gm_mem_free(y);
    for (uint32_t s = 0; s < part.small.input_count; s++)
        gm_mem_free(slots[s]);
}

static uint64_t divisor_draw(struct gm_draw *draw, uint64_t count)
{
    uint64_t divisor = gm_draw_range(draw, 1, count < 100 ? count : 100);
    while (count % divisor != 0)
        divisor--;
    return gm_draw_u32(draw) % 4 == 0 ? count / divisor : divisor;
}

Test(permute, gives_any_region_whatever_shapes_the_tensors_are_stored_in)
{
    struct gm_draw draw = {.seed = 1};
    for (uint32_t trial = 0; trial < 1500; trial++) {
        uint64_t axes[4], count = 1;
        /* One axis may need more slices than an audit rule can have operands. */
        for (uint32_t i = 0; i < 4; i++) {
            axes[i] = gm_draw_range(&draw, 1, trial % 8 == i ? 60 : 6);
            count *= axes[i];
        }
        const uint64_t x_cols = divisor_draw(&draw, count), cols = divisor_draw(&draw, count);
        struct gm_program *program = single_permute_program(axes, x_cols, cols);
        for (int i = 0; i < 4; i++) {
            struct gm_region w = {.row_first = gm_draw_range(&draw, 0, count / cols - 1),
                                  .col_first = gm_draw_range(&draw, 0, cols - 1)};
            w.row_count = gm_draw_range(&draw, 1, count / cols - w.row_first);
            w.col_count = gm_draw_range(&draw, 1, cols - w.col_first);
            region_check(program, axes, w);
        }
        gm_program_free(program);
    }
}

/* The region has 2^36 rows, so this test would not finish if planning visited each row. */
Test(permute, plans_a_region_of_any_size_in_a_few_operands)
{
    const uint64_t axes[] = {1 << 12, 1 << 12, 1 << 12, 32};
    struct gm_program *program = single_permute_program(axes, 32, 32);
    struct gm_part part;
    region_part_plan(program, (struct gm_region){5, (UINT64_C(1) << 36) - 9, 3, 16}, &part);
    cr_assert_le(part.operand_count, 7);
    gm_program_free(program);
}

/* ---- costs ---- */

/* Finishes the program with a loss on y, and outputs that loss's gradient for each input. */
static struct gm_program *gradient_program_finish(struct gm_builder *b, gm_value y,
                                                  uint32_t input_count)
{
    const gm_value loss = gm_builder_node(b, GM_OP_SUM_SQUARES, 1, &y, NULL, 0, NULL);
    gm_value inputs[8], gradients[8];
    for (uint32_t i = 0; i < input_count; i++)
        inputs[i] = i;
    gm_autodiff(b, loss, input_count, inputs, gradients);
    for (uint32_t i = 0; i < input_count; i++)
        gm_builder_output(b, (char[]){(char)('A' + i), 0}, gradients[i]);
    return program_finish(b);
}

/* Returns the most bytes that an audit must read to check one strip of `op`'s hashed outputs. It
   tries 16 evenly spaced chunks of each output. */
static uint64_t audit_read_bytes_max(const struct gm_program *program, enum gm_op op)
{
    uint64_t most = 0;
    for (gm_value value = program->input_count; value < program->value_count; value++) {
        if (gm_program_writer(program, value)->op != op || !value_is_committed(program, value))
            continue;
        for (uint64_t i = 0; i < 16; i++) {
            const uint64_t chunk = (value_chunks(program, value) - 1) * i / 15;
            struct gm_cone *cone;
            struct gm_error err = {.text = ""};
            cr_assert_eq(gm_cone_strip_new(program, value, chunk, 0, &cone, &err), GM_OK, "%s",
                         err.text);
            most = gm_u64_max(most, gm_cone_leaf_bytes(cone));
            gm_cone_free(cone);
        }
    }
    (void)fprintf(stderr, "%s: %llu KiB\n", gm_op_find(op)->name, (unsigned long long)most / KIB);
    return most;
}

/* Builds a model with a linear layer over each pixel's channels, between two convolutions. */
static struct gm_program *image_program(uint64_t images, uint64_t channels, uint64_t side)
{
    const uint64_t pixels = side * side, window[] = {1, 1, 1, 1};
    struct gm_builder *b = gm_builder_new();
    const gm_value x = input_add(b, "x", DIMS(images, channels, side, side));
    const gm_value filter = input_add(b, "filter", DIMS(channels, channels, 3, 3));
    const gm_value w = input_add(b, "w", DIMS(channels, channels));
    gm_value y = gm_builder_node(b, GM_OP_CONV2D, 2, (gm_value[]){x, filter}, window, 0, NULL);
    y = permute(b, y, channels, pixels, 1, DIMS(images, side, side, channels));
    y = permute(b, matmul(b, y, w, true, false), pixels, channels, 1,
                DIMS(images, channels, side, side));
    y = gm_builder_node(b, GM_OP_CONV2D, 2, (gm_value[]){y, filter}, window, 0, NULL);
    return gradient_program_finish(b, y, 3);
}

Test(permute, of_an_image_opens_a_few_tiles_of_its_32_mib)
{
    struct gm_program *program = image_program(8, 64, 128);
    const uint64_t bytes = audit_read_bytes_max(program, GM_OP_PERMUTE);
    cr_assert(bytes > 0 && bytes <= 128 * KIB);
    gm_program_free(program);
}

static struct gm_program *attention_program(uint64_t batch, uint64_t tokens, uint64_t heads,
                                            uint64_t head)
{
    static const char *const names[] = {"wq", "wk", "wv", "wo"};
    const uint64_t width = heads * head, scale = gm_attr_from_f32(0.125f);
    struct gm_builder *b = gm_builder_new();
    const gm_value x = input_add(b, "x", DIMS(batch, tokens, width));
    gm_value w[4], qkv[3];
    for (int i = 0; i < 4; i++)
        w[i] = input_add(b, names[i], DIMS(width, width));
    for (int i = 0; i < 3; i++)
        qkv[i] = permute(b, matmul(b, x, w[i], true, false), tokens, heads, head,
                         DIMS(batch, heads, tokens, head));
    gm_value y = matmul(b, qkv[0], qkv[1], true, true);
    y = gm_builder_node(b, GM_OP_SCALE, 1, &y, &scale, 0, NULL);
    y = gm_builder_node(b, GM_OP_SOFTMAX, 1, &y, (uint64_t[]){0}, 0, NULL);
    y = permute(b, matmul(b, y, qkv[2], false, true), heads, tokens, head,
                DIMS(batch, tokens, width));
    return gradient_program_finish(b, matmul(b, y, w[3], true, false), 5);
}

/* These are the sizes of Whisper-tiny's encoder, where one head's attention scores take 9 MB. */
Test(softmax, in_attention_commits_statistics_and_no_tile_opens_a_square_of_scores)
{
    struct gm_program *program = attention_program(2, 1500, 6, 64);
    for (const struct gm_node *n = program->nodes; n < program->nodes + program->node_count; n++) {
        if (n->op == GM_OP_PERMUTE || n->op == GM_OP_SOFTMAX || n->op == GM_OP_SOFTMAX_GRAD)
            cr_assert_eq(n->commit,
                         n->op == GM_OP_PERMUTE   ? 0
                         : n->op == GM_OP_SOFTMAX ? 6
                                                  : 2,
                         "%s has %u", gm_op_find(n->op)->name, n->commit);
    }
    cr_assert_le(audit_read_bytes_max(program, GM_OP_MATMUL), MIB);
    cr_assert_le(audit_read_bytes_max(program, GM_OP_SOFTMAX), 100 * KIB);
    cr_assert_le(audit_read_bytes_max(program, GM_OP_SOFTMAX_GRAD), 200 * KIB);
    gm_program_free(program);
}

/* ---- whole programs ---- */

/* Runs the program, audits each of its values, and frees the program. */
static void every_value_audit(struct gm_program *program)
{
    struct gm_device *device = test_cpu_open(NULL, 1);
    struct gm_tensor inputs[8], outputs[128];
    struct gm_draw draw = {.seed = 3};
    struct gm_error err = {.text = ""};
    struct audit_cost cost = {0};
    cr_assert_eq(values_show(program, &err), GM_OK);
    cr_assert_le(program->output_count, sizeof outputs / sizeof *outputs);
    for (uint32_t i = 0; i < program->input_count; i++) {
        inputs[i] = test_tensor_new(&program->values[i]);
        gm_draw_fill(&draw, &inputs[i], GM_FILL_NORMAL, 0);
    }
    const struct gm_exec_args args = {.iterations = 1};
    cr_assert_eq(test_run(device, program, &args, inputs, outputs, &err), GM_OK, "%s", err.text);
    for (gm_value value = program->input_count; value < program->value_count; value++) {
        for (int i = 0; i < 4 && value_is_committed(program, value); i++)
            test_audit(program, values_of(program, outputs), value,
                       gm_draw_range(&draw, 0, value_chunks(program, value) - 1), &cost, "a tile");
    }
    cr_assert_gt(cost.tiles, 30);
    gm_host_tensors_fini(inputs, program->input_count);
    gm_host_tensors_fini(outputs, program->output_count);
    gm_program_free(program);
    device->ops->close(device);
}

Test(permute, and_softmax_are_recomputed_inside_the_cones_of_their_readers)
{
    every_value_audit(attention_program(3, 150, 2, 24));
    every_value_audit(image_program(2, 5, 9));
}
