/* This file defines softmax and log-softmax over the last dimension. The forward and backward
   operations also output each row's statistics, so that a worker can hash those for audits instead
   of a whole matrix of attention weights. */
#include "foundations/tensors/ops/rules.h"

static enum gm_status infer_softmax(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    GM_TRY(gm_rule_want_f32(&gm_op_desc_softmax, call, err));
    outputs[0] = call->inputs[0];
    outputs[1] = outputs[2] = gm_rule_vector(GM_DTYPE_F32, gm_tensor_rows(&outputs[0]));
    return GM_OK;
}

static enum gm_status infer_grad(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                 struct gm_error *err)
{
    GM_TRY(gm_rule_want_f32(&gm_op_desc_softmax_grad, call, err));
    GM_TRY(gm_rule_want_desc(&gm_op_desc_softmax_grad, call, 1, &call->inputs[0], err));
    outputs[0] = call->inputs[0];
    outputs[1] = gm_rule_vector(GM_DTYPE_F32, gm_tensor_rows(&outputs[0]));
    return GM_OK;
}

static enum gm_status gradient_nodes_add(struct gm_grad *grad, struct gm_error *err)
{
    GM_TRY(gm_rule_first_output_only(grad, err));
    grad->input_gradients[0] = gm_rule_node2(grad, GM_OP_SOFTMAX_GRAD, gm_rule_output(grad, 0),
                                             grad->output_gradients[0], grad->node->attrs);
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_softmax = {
    .op = GM_OP_SOFTMAX,
    .name = "softmax",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 3,
    .inplace = {1},
    .attr_count = 1,
    .attrs = {{"log", GM_ATTR_U64, 1}},
    .infer = infer_softmax,
    .flops = gm_rule_flops_passes,
    .grad = gradient_nodes_add,
};

const struct gm_op_desc gm_op_desc_softmax_grad = {
    .op = GM_OP_SOFTMAX_GRAD,
    .name = "softmax_grad",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"y", "dy"},
    .output_count = 2,
    .inplace = {2},
    .attr_count = 1,
    .attrs = {{"log", GM_ATTR_U64, 1}},
    .infer = infer_grad,
    .flops = gm_rule_flops_passes,
};
