/* The operations of a mixture of experts. All shapes are static: every row is routed to exactly k
   experts, and no row is dropped. */
#include "foundations/tensors/ops/rules.h"

#include <inttypes.h>

/* ---- routing ---- */

enum { ROUTE_K, ROUTE_ALL };

static enum gm_status logits_check(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                   struct gm_error *err)
{
    const uint64_t experts = gm_tensor_cols(&call->inputs[0]), k = call->attrs[ROUTE_K];
    GM_TRY(gm_rule_want_f32(desc, call, err));
    GM_TRY(gm_rule_want(desc, call, 0, experts <= GM_EXPERTS_MAX, err, "at most %d columns",
                        GM_EXPERTS_MAX));
    return gm_rule_want_attr(desc, call, ROUTE_K, k > 0 && k <= experts, err,
                             "from 1 to the number of logits");
}

static enum gm_status infer_route(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                  struct gm_error *err)
{
    GM_TRY(logits_check(&gm_op_desc_route, call, err));
    outputs[0] = outputs[1] = gm_rule_with_cols(&call->inputs[0], call->attrs[ROUTE_K]);
    outputs[1].dtype = GM_DTYPE_U32;
    return GM_OK;
}

static enum gm_status infer_route_grad(const struct gm_op_call *call,
                                       struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_tensor_desc weights = gm_rule_with_cols(&call->inputs[0], call->attrs[ROUTE_K]);
    GM_TRY(logits_check(&gm_op_desc_route_grad, call, err));
    outputs[0] = call->inputs[0];
    return gm_rule_want_desc(&gm_op_desc_route_grad, call, 1, &weights, err);
}

/* Each of the k choices scans all of a row's logits. */
static uint64_t flops_route(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    (void)outputs;
    return gm_rule_cost(gm_tensor_count(&call->inputs[0]), call->attrs[ROUTE_K] + 16, 1, 1);
}

static enum gm_status grad_route(struct gm_grad *grad, struct gm_error *err)
{
    GM_TRY(gm_rule_first_output_only(grad, err));
    grad->input_gradients[0] = gm_rule_node2(grad, GM_OP_ROUTE_GRAD, grad->node->inputs[0],
                                             grad->output_gradients[0], grad->node->attrs);
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_route = {
    .op = GM_OP_ROUTE,
    .name = "route",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"logits"},
    .output_count = 2,
    .attr_count = 2,
    .attrs = {{"k", GM_ATTR_U64, GM_EXPERTS_CHOSEN_MAX}, {"all", GM_ATTR_U64, 1}},
    .infer = infer_route,
    .flops = flops_route,
    .grad = grad_route,
};

const struct gm_op_desc gm_op_desc_route_grad = {
    .op = GM_OP_ROUTE_GRAD,
    .name = "route_grad",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"logits", "dweights"},
    .output_count = 1,
    .attr_count = 2,
    .attrs = {{"k", GM_ATTR_U64, GM_EXPERTS_CHOSEN_MAX}, {"all", GM_ATTR_U64, 1}},
    .infer = infer_route_grad,
    .flops = flops_route,
};

/* ---- the experts' matmul ---- */

enum { A, W, INDEX };
enum { EXPERTS, TRANS_W };

/* These limits exist because kernels use 32-bit indices, and because the int8/1 profile must sum a
   whole dot product as one segment of blocks. */
enum { ROWS_MAX = 1 << 30, SIDE_MAX = 1 << 17 };

/* Checks a tensor that has one element per chosen expert: it has at most GM_EXPERTS_CHOSEN_MAX
   columns, and a rank that allows one more dimension. */
static enum gm_status choices_check(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                    uint32_t input, struct gm_error *err)
{
    const struct gm_tensor_desc *x = &call->inputs[input];
    return gm_rule_want(desc, call, input,
                        x->rank < GM_RANK_MAX && gm_tensor_cols(x) <= GM_EXPERTS_CHOSEN_MAX &&
                            gm_tensor_count(x) <= ROWS_MAX,
                        err, "at most 7 dimensions, %d columns and 2^30 elements",
                        GM_EXPERTS_CHOSEN_MAX);
}

/* Returns the f32 shape that has a row of `cols` elements for each element of `choices`. */
static struct gm_tensor_desc per_choice_rows_desc(const struct gm_tensor_desc *choices,
                                                  uint64_t cols)
{
    struct gm_tensor_desc out = gm_tensor_desc_make(GM_DTYPE_F32, choices->rank, choices->dims);
    out.dims[out.rank++] = cols;
    return out;
}

static enum gm_status infer_matmul(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_expert_matmul;
    const struct gm_tensor_desc *a = &call->inputs[A], *w = &call->inputs[W];
    const struct gm_tensor_desc *index = &call->inputs[INDEX];
    const uint64_t experts = call->attrs[EXPERTS];
    GM_TRY(gm_rule_want_dtype(desc, call, A, GM_DTYPE_F32, err));
    GM_TRY(gm_rule_want_dtype(desc, call, INDEX, GM_DTYPE_U32, err));
    GM_TRY(choices_check(desc, call, INDEX, err));
    if (!gm_dtype_is_quant(w->dtype))
        GM_TRY(gm_rule_want_weights(desc, call, W, err));
    GM_TRY(gm_rule_want_rank(desc, call, W, 2, err));
    GM_TRY(gm_rule_want_attr(desc, call, EXPERTS, experts > 0 && w->dims[0] % experts == 0, err,
                             "a divisor of the rows of w"));
    const uint64_t sides[2] = {w->dims[0] / experts, w->dims[1]};
    const uint64_t terms = sides[call->attrs[TRANS_W]], n = sides[1 - call->attrs[TRANS_W]];
    GM_TRY(gm_rule_want(desc, call, W, terms <= SIDE_MAX && n <= SIDE_MAX, err,
                        "at most 2^17 rows and columns for each expert"));
    GM_TRY(
        gm_rule_want(desc, call, A, gm_tensor_cols(a) == terms, err, "%" PRIu64 " columns", terms));
    const uint64_t rows = gm_tensor_rows(a);
    outputs[0] = per_choice_rows_desc(index, n);
    return gm_rule_want(desc, call, A,
                        rows == gm_tensor_rows(index) || rows == gm_tensor_count(index), err,
                        "a row for each row of the index, or for each of its elements");
}

static uint64_t flops_matmul(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return gm_rule_cost(2, gm_tensor_count(&outputs[0]), gm_tensor_cols(&call->inputs[A]), 1);
}

/* The gradient of `a` is the same matmul with transposed weights, summed over the chosen experts
   that share an input row. */
static enum gm_status grad_matmul(struct gm_grad *grad, struct gm_error *err)
{
    const struct gm_node *node = grad->node;
    const struct gm_tensor_desc a = gm_rule_input_desc(grad, A);
    struct gm_tensor_desc ones = gm_rule_input_desc(grad, INDEX);
    const uint64_t attrs[] = {node->attrs[EXPERTS], 1 - node->attrs[TRANS_W]};
    GM_TRY(gm_rule_no_gradient(grad, W, err));
    gm_value da = gm_rule_node3(grad, GM_OP_EXPERT_MATMUL, grad->output_gradients[0],
                                node->inputs[W], node->inputs[INDEX], attrs);
    ones.dtype = GM_DTYPE_F32;
    if (gm_tensor_rows(&a) != gm_tensor_count(&ones))
        da = gm_rule_node2(grad, GM_OP_WEIGHTED_SUM, da, gm_rule_fill(grad, &ones, 1.0f), NULL);
    grad->input_gradients[A] = gm_rule_reshape(grad, da, &a);
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_expert_matmul = {
    .op = GM_OP_EXPERT_MATMUL,
    .name = "expert_matmul",
    .input_count_min = 3,
    .input_count_max = 3,
    .inputs = {"a", "w", "index"},
    .output_count = 1,
    .attr_count = 2,
    .attrs = {{"experts", GM_ATTR_U64, GM_EXPERTS_MAX}, {"trans_w", GM_ATTR_U64, 1}},
    .heavy = true,
    .infer = infer_matmul,
    .flops = flops_matmul,
    .grad = grad_matmul,
};

/* ---- the weighted sum of the experts' outputs ---- */

static enum gm_status infer_sum(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_weighted_sum;
    const struct gm_tensor_desc *x = &call->inputs[0], *w = &call->inputs[1];
    GM_TRY(gm_rule_want_f32(desc, call, err));
    GM_TRY(choices_check(desc, call, 1, err));
    outputs[0] = gm_rule_with_cols(w, gm_tensor_cols(x));
    return gm_rule_want(desc, call, 0, gm_tensor_rows(x) == gm_tensor_count(w), err,
                        "a row for each weight");
}

static enum gm_status infer_sum_grad_x(const struct gm_op_call *call,
                                       struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_weighted_sum_grad_x;
    const struct gm_tensor_desc *w = &call->inputs[0];
    const struct gm_tensor_desc dy = gm_rule_with_cols(w, gm_tensor_cols(&call->inputs[1]));
    GM_TRY(gm_rule_want_f32(desc, call, err));
    GM_TRY(choices_check(desc, call, 0, err));
    outputs[0] = per_choice_rows_desc(w, gm_tensor_cols(&dy));
    return gm_rule_want_desc(desc, call, 1, &dy, err);
}

static enum gm_status infer_sum_grad_w(const struct gm_op_call *call,
                                       struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_weighted_sum_grad_w;
    const struct gm_tensor_desc *x = &call->inputs[0], *dy = &call->inputs[1];
    const uint64_t k = gm_tensor_rows(x) / gm_tensor_rows(dy);
    GM_TRY(gm_rule_want_f32(desc, call, err));
    outputs[0] = gm_rule_with_cols(dy, k);
    return gm_rule_want(desc, call, 0,
                        gm_tensor_count(x) == k * gm_tensor_count(dy) &&
                            gm_tensor_cols(x) == gm_tensor_cols(dy) && k <= GM_EXPERTS_CHOSEN_MAX,
                        err, "1 to %d rows like each of dy", GM_EXPERTS_CHOSEN_MAX);
}

static uint64_t flops_sum(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return 2 * gm_rule_flops_input(call, outputs);
}

static enum gm_status grad_sum(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    const gm_value *in = grad->node->inputs, dy = grad->output_gradients[0];
    const struct gm_tensor_desc x = gm_rule_input_desc(grad, 0);
    /* Compute dw first, so that x can be freed before the equally large dx is allocated. */
    if (grad->wanted[1])
        grad->input_gradients[1] = gm_rule_node2(grad, GM_OP_WEIGHTED_SUM_GRAD_W, in[0], dy, NULL);
    if (grad->wanted[0])
        grad->input_gradients[0] = gm_rule_reshape(
            grad, gm_rule_node2(grad, GM_OP_WEIGHTED_SUM_GRAD_X, in[1], dy, NULL), &x);
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_weighted_sum = {
    .op = GM_OP_WEIGHTED_SUM,
    .name = "weighted_sum",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "w"},
    .output_count = 1,
    .infer = infer_sum,
    .flops = flops_sum,
    .grad = grad_sum,
};

const struct gm_op_desc gm_op_desc_weighted_sum_grad_x = {
    .op = GM_OP_WEIGHTED_SUM_GRAD_X,
    .name = "weighted_sum_grad_x",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"w", "dy"},
    .output_count = 1,
    .infer = infer_sum_grad_x,
    .flops = gm_rule_flops_output,
};

const struct gm_op_desc gm_op_desc_weighted_sum_grad_w = {
    .op = GM_OP_WEIGHTED_SUM_GRAD_W,
    .name = "weighted_sum_grad_w",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "dy"},
    .output_count = 1,
    .infer = infer_sum_grad_w,
    .flops = flops_sum,
};
