/* Operations along an axis: broadcasting, the sums that are its gradient, and resampling. */
#include "foundations/tensors/ops/rules.h"
#include "kernels/num/broadcast.h"

enum { COUNT = GM_BROADCAST_COUNT, INNER, NARROW, HOW };

/* ---- shapes ---- */

/* Whether `whole` is a multiple of a * b * c, none of which may be 0. */
static bool divides(uint64_t a, uint64_t b, uint64_t c, uint64_t whole)
{
    const uint64_t part = gm_rule_cost(a, b, c, 1);
    return part > 0 && whole % part == 0;
}

/* Checks that input `v` can be broadcast to y. */
static enum gm_status want_broadcast(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                     uint32_t v, const struct gm_tensor_desc *y,
                                     struct gm_error *err)
{
    GM_TRY(gm_rule_want_f32(desc, call, err));
    const uint64_t count = gm_tensor_count(&call->inputs[v]);
    const uint64_t width = call->attrs[NARROW] != 0 ? 1 : gm_tensor_cols(y);
    const bool fits = gm_tensor_desc_valid(y) && divides(width, call->attrs[INNER], 1, count) &&
                      divides(count / width, call->attrs[COUNT], 1, gm_tensor_rows(y));
    return gm_rule_want(desc, call, v, fits, err,
                        "rows that count and inner repeat to the result's");
}

static enum gm_status repeat_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    *outputs = gm_tensor_desc_make(GM_DTYPE_F32, call->dim_count, call->dims);
    return want_broadcast(&gm_op_desc_repeat, call, 0, outputs, err);
}

static enum gm_status combine_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    *outputs = call->inputs[0];
    return want_broadcast(&gm_op_desc_combine, call, 1, outputs, err);
}

static enum gm_status compare_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    *outputs = call->inputs[0];
    return want_broadcast(&gm_op_desc_compare, call, 1, outputs, err);
}

/* Checks that x has rows (a, before, inner), and that the result has rows (a, after, inner). */
static enum gm_status axis_infer(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                 uint64_t before, uint64_t after, uint64_t inner,
                                 struct gm_tensor_desc *y, struct gm_error *err)
{
    const uint64_t rows = gm_tensor_rows(call->inputs);
    *y = gm_tensor_desc_make(GM_DTYPE_F32, call->dim_count, call->dims);
    GM_TRY(gm_rule_want_f32(desc, call, err));
    const bool fits = gm_tensor_desc_valid(y) && divides(before, inner, 1, rows) &&
                      gm_tensor_cols(y) == gm_tensor_cols(call->inputs) &&
                      gm_tensor_rows(y) == gm_rule_cost(rows / before, after, 1, 1);
    return gm_rule_want(desc, call, 0, fits, err,
                        "the result's shape, apart from one axis of rows");
}

static enum gm_status sum_axis_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                     struct gm_error *err)
{
    return axis_infer(&gm_op_desc_sum_axis, call, call->attrs[COUNT], 1, call->attrs[INNER],
                      outputs, err);
}

static enum gm_status sum_cols_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                     struct gm_error *err)
{
    *outputs = gm_rule_vector(GM_DTYPE_F32, gm_tensor_rows(call->inputs));
    return gm_rule_want_f32(&gm_op_desc_sum_cols, call, err);
}

static enum gm_status resample_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                     struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_resample;
    const struct gm_tensor_desc *in = call->inputs;
    for (uint32_t i = 1; i < 3; i++)
        GM_TRY(gm_rule_want(desc, call, i,
                            in[i].rank == 2 && in[i].dims[0] <= 1 << 24 && in[i].dims[1] % 2 == 0,
                            err, "a table of pairs with at most 2^24 rows"));
    return axis_infer(desc, call, in[2].dims[0], in[1].dims[0], call->attrs[0], outputs, err);
}

static uint64_t resample_flops(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return gm_rule_cost(gm_tensor_count(outputs), call->inputs[1].dims[1], 1, 1);
}

/* ---- gradients ---- */

static gm_value axis_sum_add(const struct gm_grad *grad, gm_value x, uint64_t count, uint64_t inner,
                             uint64_t rows, uint64_t cols)
{
    return count == 1 ? x
                      : gm_builder_node(grad->builder, GM_OP_SUM_AXIS, 1, &x,
                                        (uint64_t[]){count, inner}, 2, (uint64_t[]){rows, cols});
}

/* Sums x, which has the node's result's shape, over all that input `input` was broadcast along. */
static gm_value repeats_sum(const struct gm_grad *grad, uint32_t input, gm_value x)
{
    if (gm_builder_status(grad->builder) != GM_OK)
        return GM_VALUE_NONE;
    const uint64_t *attrs = grad->node->attrs;
    const struct gm_tensor_desc v = gm_rule_input_desc(grad, input);
    const struct gm_tensor_desc y = *gm_builder_desc(grad->builder, x);
    const uint64_t width = attrs[NARROW] != 0 ? 1 : gm_tensor_cols(&y);
    const uint64_t v_rows = gm_tensor_count(&v) / width, rows = gm_tensor_rows(&y) / attrs[COUNT];
    if (v_rows == 1)
        return gm_rule_reshape(
            grad, gm_rule_node1(grad, width == 1 ? GM_OP_SUM : GM_OP_SUM_ROWS, x, NULL), &v);
    if (width < gm_tensor_cols(&y)) {
        const struct gm_tensor_desc column = gm_rule_with_cols(&y, 1);
        x = gm_rule_reshape(grad, gm_rule_node1(grad, GM_OP_SUM_COLS, x, NULL), &column);
    }
    x = axis_sum_add(grad, x, attrs[COUNT], attrs[INNER], rows, width);
    return gm_rule_reshape(grad, axis_sum_add(grad, x, rows / v_rows, v_rows, v_rows, width), &v);
}

static enum gm_status repeat_differentiate(struct gm_grad *grad, struct gm_error *)
{
    grad->input_gradients[0] = repeats_sum(grad, 0, grad->output_gradients[0]);
    return GM_OK;
}

static enum gm_status combine_differentiate(struct gm_grad *grad, struct gm_error *err)
{
    const struct gm_node *node = grad->node;
    const gm_value dy = grad->output_gradients[0], v = node->inputs[1];
    const uint64_t how = node->attrs[HOW];
    if (grad->wanted[0])
        grad->input_gradients[0] =
            how == GM_COMBINE_ADD ? dy : gm_rule_node2(grad, GM_OP_COMBINE, dy, v, node->attrs);
    if (how == GM_COMBINE_KEEP || !grad->wanted[1])
        return gm_rule_no_gradient(grad, 1, err);
    const gm_value other = how == GM_COMBINE_MUL ? node->inputs[0] : gm_rule_output(grad, 0);
    const gm_value sums = repeats_sum(
        grad, 1, how == GM_COMBINE_ADD ? dy : gm_rule_node2(grad, GM_OP_MUL, dy, other, NULL));
    grad->input_gradients[1] =
        how == GM_COMBINE_DIV
            ? gm_rule_scale(grad, gm_rule_node2(grad, GM_OP_DIV, sums, v, NULL), -1)
            : sums;
    return GM_OK;
}

static enum gm_status sum_differentiate(struct gm_grad *grad, struct gm_error *)
{
    const uint64_t *attrs = grad->node->attrs;
    const struct gm_tensor_desc x = gm_rule_input_desc(grad, 0);
    const uint64_t along_axis[] = {attrs[COUNT], attrs[INNER], 0}, along_cols[] = {1, 1, 1};
    grad->input_gradients[0] =
        gm_builder_node(grad->builder, GM_OP_REPEAT, 1, grad->output_gradients,
                        grad->node->op == GM_OP_SUM_AXIS ? along_axis : along_cols, x.rank, x.dims);
    return GM_OK;
}

static enum gm_status resample_differentiate(struct gm_grad *grad, struct gm_error *err)
{
    const struct gm_node *node = grad->node;
    const struct gm_tensor_desc x = gm_rule_input_desc(grad, 0);
    const gm_value inputs[] = {grad->output_gradients[0], node->inputs[2], node->inputs[1]};
    grad->input_gradients[0] =
        gm_builder_node(grad->builder, GM_OP_RESAMPLE, 3, inputs, node->attrs, x.rank, x.dims);
    GM_TRY(gm_rule_no_gradient(grad, 1, err));
    return gm_rule_no_gradient(grad, 2, err);
}

/* clang-format off */
#define ROWS(name) {name, GM_ATTR_U64, UINT64_C(1) << 46}
#define BROADCAST  ROWS("count"), ROWS("inner"), {"narrow", GM_ATTR_U64, 1}
/* clang-format on */

const struct gm_op_desc gm_op_desc_repeat = {
    .op = GM_OP_REPEAT,
    .name = "repeat",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"v"},
    .output_count = 1,
    .attr_count = 3,
    .attrs = {BROADCAST},
    .has_dims = true,
    .infer = repeat_infer,
    .flops = gm_rule_flops_output,
    .grad = repeat_differentiate,
};

const struct gm_op_desc gm_op_desc_combine = {
    .op = GM_OP_COMBINE,
    .name = "combine",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "v"},
    .output_count = 1,
    .attr_count = 4,
    .attrs = {BROADCAST, {"how", GM_ATTR_U64, GM_COMBINE_KEEP}},
    .inplace = {1},
    .infer = combine_infer,
    .flops = gm_rule_flops_output,
    .grad = combine_differentiate,
};

const struct gm_op_desc gm_op_desc_compare = {
    .op = GM_OP_COMPARE,
    .name = "compare",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "v"},
    .output_count = 1,
    .attr_count = 4,
    .attrs = {BROADCAST, {"outcomes", GM_ATTR_U64, 15}},
    .stops_gradient = true,
    .inplace = {1},
    .infer = compare_infer,
    .flops = gm_rule_flops_output,
};

const struct gm_op_desc gm_op_desc_sum_axis = {
    .op = GM_OP_SUM_AXIS,
    .name = "sum_axis",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .attr_count = 2,
    .attrs = {ROWS("count"), ROWS("inner")},
    .has_dims = true,
    .infer = sum_axis_infer,
    .flops = gm_rule_flops_input,
    .grad = sum_differentiate,
};

const struct gm_op_desc gm_op_desc_sum_cols = {
    .op = GM_OP_SUM_COLS,
    .name = "sum_cols",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .infer = sum_cols_infer,
    .flops = gm_rule_flops_input,
    .grad = sum_differentiate,
};

const struct gm_op_desc gm_op_desc_resample = {
    .op = GM_OP_RESAMPLE,
    .name = "resample",
    .input_count_min = 3,
    .input_count_max = 3,
    .inputs = {"x", "table", "back"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {ROWS("inner")},
    .has_dims = true,
    .infer = resample_infer,
    .flops = resample_flops,
    .grad = resample_differentiate,
};
