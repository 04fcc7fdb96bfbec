/* A short causal convolution along the token axis, applied to each channel separately
   (depthwise). */
#include "foundations/tensors/ops/rules.h"

#include <inttypes.h>

enum { X, W, OFFSETS, PAST };
enum { TAPS_MAX = 16 };

/* Checks what the convolution and its two gradients share: input 0 is (batch, tokens, channels),
   and input 2 holds the tokens' offsets. */
static enum gm_status token_inputs_check(const struct gm_op_desc *desc,
                                         const struct gm_op_call *call, struct gm_error *err)
{
    GM_TRY(gm_rule_want_dtype(desc, call, X, GM_DTYPE_F32, err));
    GM_TRY(gm_rule_want_rank(desc, call, X, 3, err));
    struct gm_tensor_desc offsets = gm_tensor_desc_make(GM_DTYPE_U32, 2, call->inputs[X].dims);
    return gm_rule_want_desc(desc, call, OFFSETS, &offsets, err);
}

static enum gm_status taps_check(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                 struct gm_error *err)
{
    const struct gm_tensor_desc *w = &call->inputs[W];
    GM_TRY(token_inputs_check(desc, call, err));
    GM_TRY(gm_rule_want_dtype(desc, call, W, GM_DTYPE_F32, err));
    uint64_t channels = call->inputs[X].dims[2];
    bool fits =
        gm_tensor_rows(w) == channels && gm_tensor_cols(w) >= 2 && gm_tensor_cols(w) <= TAPS_MAX;
    return gm_rule_want(desc, call, W, fits, err, "%" PRIu64 " rows of 2 to %d taps", channels,
                        TAPS_MAX);
}

static enum gm_status infer_conv(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                 struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_causal_conv;
    GM_TRY(taps_check(desc, call, err));
    outputs[0] = outputs[1] = call->inputs[X];
    outputs[1].dims[1] = gm_tensor_cols(&call->inputs[W]) - 1;
    return call->input_count > PAST ? gm_rule_want_desc(desc, call, PAST, &outputs[1], err) : GM_OK;
}

static enum gm_status infer_grad_x(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    outputs[0] = call->inputs[X];
    return taps_check(&gm_op_desc_causal_conv_grad_x, call, err);
}

static enum gm_status infer_grad_w(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_causal_conv_grad_w;
    GM_TRY(token_inputs_check(desc, call, err));
    GM_TRY(gm_rule_want_desc(desc, call, 1, &call->inputs[X], err));
    GM_TRY(gm_rule_want_attr(desc, call, 0, call->attrs[0] >= 2, err, "at least 2"));
    uint64_t dims[] = {call->inputs[X].dims[2], call->attrs[0]};
    outputs[0] = gm_tensor_desc_make(GM_DTYPE_F32, 2, dims);
    return GM_OK;
}

static uint64_t flops_conv(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return gm_rule_cost(2, gm_tensor_count(&outputs[0]), gm_tensor_cols(&call->inputs[W]), 1);
}

static uint64_t flops_grad_w(const struct gm_op_call *call, const struct gm_tensor_desc *outputs)
{
    return gm_rule_cost(2, gm_tensor_count(&call->inputs[X]), gm_tensor_cols(&outputs[0]), 1);
}

static enum gm_status gradient_nodes_add(struct gm_grad *grad, struct gm_error *err)
{
    const gm_value *in = grad->node->inputs;
    gm_value dy = grad->output_gradients[0];
    GM_TRY(gm_rule_first_output_only(grad, err));
    if (grad->node->input_count > PAST)
        return gm_error_set(err, GM_UNSUPPORTED, "causal_conv: it has no gradient with a past");
    if (grad->wanted[X])
        grad->input_gradients[X] =
            gm_rule_node3(grad, GM_OP_CAUSAL_CONV_GRAD_X, dy, in[W], in[OFFSETS], NULL);
    if (grad->wanted[W]) {
        struct gm_tensor_desc w = gm_rule_input_desc(grad, W);
        uint64_t taps = gm_tensor_cols(&w);
        gm_value dw = gm_rule_node3(grad, GM_OP_CAUSAL_CONV_GRAD_W, in[X], dy, in[OFFSETS], &taps);
        grad->input_gradients[W] = gm_rule_reshape(grad, dw, &w);
    }
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_causal_conv = {
    .op = GM_OP_CAUSAL_CONV,
    .name = "causal_conv",
    .input_count_min = 3,
    .input_count_max = 4,
    .inputs = {"x", "w", "offsets", "past"},
    .output_count = 2,
    .infer = infer_conv,
    .flops = flops_conv,
    .grad = gradient_nodes_add,
};

const struct gm_op_desc gm_op_desc_causal_conv_grad_x = {
    .op = GM_OP_CAUSAL_CONV_GRAD_X,
    .name = "causal_conv_grad_x",
    .input_count_min = 3,
    .input_count_max = 3,
    .inputs = {"dy", "w", "offsets"},
    .output_count = 1,
    .infer = infer_grad_x,
    .flops = flops_conv,
};

const struct gm_op_desc gm_op_desc_causal_conv_grad_w = {
    .op = GM_OP_CAUSAL_CONV_GRAD_W,
    .name = "causal_conv_grad_w",
    .input_count_min = 3,
    .input_count_max = 3,
    .inputs = {"x", "dy", "offsets"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"taps", GM_ATTR_U64, TAPS_MAX}},
    .infer = infer_grad_w,
    .flops = flops_grad_w,
};
