#include "long_program.h"

#include "gm_test.h"
#include "training/conformance/draw.h"

static struct gm_tensor_desc matrix(uint64_t rows, uint64_t cols)
{
    const uint64_t dims[2] = {rows, cols};
    return gm_tensor_desc_make(GM_DTYPE_F32, 2, dims);
}

static struct gm_tensor_desc vector(uint64_t count)
{
    return gm_tensor_desc_make(GM_DTYPE_F32, 1, &count);
}

static gm_value product(struct gm_builder *b, gm_value left, gm_value right, gm_value bias,
                        uint64_t trans_a)
{
    const uint64_t attrs[3] = {trans_a, 0, 0};
    const gm_value operands[3] = {left, right, bias};
    uint32_t count = bias == GM_VALUE_NONE ? 2 : 3;
    return gm_builder_node(b, GM_OP_MATMUL, count, operands, attrs, 0, NULL);
}

struct gm_program *long_program(void)
{
    struct gm_program *program;
    struct gm_error err = {.text = ""};
    struct gm_builder *b = gm_builder_new();
    gm_value w = gm_builder_input(b, GM_SOURCE_TENSOR, "w", matrix(LONG_TERMS, LONG_COLS));
    gm_value one = gm_builder_input(b, GM_SOURCE_TENSOR, "one", vector(LONG_COLS));
    gm_value other = gm_builder_input(b, GM_SOURCE_TENSOR, "other", vector(LONG_COLS));
    gm_value x = gm_builder_input(b, GM_SOURCE_DATA, "x", matrix(LONG_ROWS, LONG_TERMS));
    gm_value y = gm_builder_node(b, GM_OP_SILU, 1, &x, NULL, 0, NULL);
    gm_value h = product(b, x, w, one, 0);
    gm_value g = product(b, y, h, GM_VALUE_NONE, 1);
    const uint64_t factor = gm_attr_from_f32(-1e-5f);
    gm_value step = gm_builder_node(b, GM_OP_SCALE, 1, &g, &factor, 0, NULL);
    const gm_value sum[2] = {w, step};
    gm_value next = gm_builder_node(b, GM_OP_ADD, 2, sum, NULL, 0, NULL);
    gm_builder_output(b, "w", next);
    gm_builder_output(b, "one", other);
    gm_builder_output(b, "other", one);
    gm_builder_output(b, "h", h);
    gm_builder_carry(b, 0, 0);
    gm_builder_carry(b, 1, 1);
    gm_builder_carry(b, 2, 2);
    cr_assert_eq(gm_builder_finish(b, &program, &err), GM_OK, "%s", err.text);
    return program;
}

uint32_t long_product(const struct gm_program *program)
{
    for (uint32_t n = 0;; n++) {
        if (program->nodes[n].op == GM_OP_MATMUL && program->nodes[n].input_count == 3)
            return n;
    }
}

void long_inputs(const struct gm_program *program, struct gm_tensor inputs[static LONG_INPUTS])
{
    struct gm_draw draw = {.seed = 8};
    struct gm_error err = {.text = ""};
    for (uint32_t i = 0; i < LONG_INPUTS; i++) {
        cr_assert_eq(gm_host_tensor_new(&program->inputs[i].desc, &inputs[i], &err), GM_OK);
        gm_draw_fill(&draw, &inputs[i], GM_FILL_NORMAL, 0);
    }
}
