/* The same elements under another value or shape, or in another order. */
#include "foundations/tensors/ops/rules.h"

#include <inttypes.h>

static enum gm_status infer_copy(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                 struct gm_error *err)
{
    (void)err;
    outputs[0] = call->inputs[0];
    return GM_OK;
}

/* The gradient is the same tensor: no operation is needed. */
static enum gm_status grad_copy(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    grad->input_gradients[0] = grad->output_gradients[0];
    return GM_OK;
}

static enum gm_status infer_new_shape(const struct gm_op_desc *desc, const struct gm_op_call *call,
                                      struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_tensor_desc *x = &call->inputs[0];
    outputs[0] = gm_tensor_desc_make(x->dtype, call->dim_count, call->dims);
    char text[GM_TENSOR_TEXT_CHARS];
    bool same =
        gm_tensor_desc_valid(&outputs[0]) && gm_tensor_count(&outputs[0]) == gm_tensor_count(x);
    return gm_rule_want(desc, call, 0, same, err, "as many elements as the new shape %.120s",
                        gm_tensor_desc_text(text, &outputs[0]));
}

static enum gm_status infer_reshape(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    GM_TRY(gm_rule_want(&gm_op_desc_reshape, call, 0, !gm_dtype_is_quant(call->inputs[0].dtype),
                        err, "a type that is not quantized"));
    return infer_new_shape(&gm_op_desc_reshape, call, outputs, err);
}

static enum gm_status grad_reshape(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    struct gm_tensor_desc x = gm_rule_input_desc(grad, 0);
    grad->input_gradients[0] = gm_rule_reshape(grad, grad->output_gradients[0], &x);
    return GM_OK;
}

static enum gm_status infer_permute(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_permute;
    const uint64_t rows = call->attrs[GM_PERMUTE_ROWS], cols = call->attrs[GM_PERMUTE_COLS];
    const uint64_t inner = call->attrs[GM_PERMUTE_INNER];
    const uint64_t block = gm_rule_cost(rows, cols, inner, 1);
    GM_TRY(gm_rule_want_f32(desc, call, err));
    GM_TRY(gm_rule_want(desc, call, 0, block != 0 && gm_tensor_count(call->inputs) % block == 0,
                        err, "whole blocks of %" PRIu64 " by %" PRIu64 " by %" PRIu64 " elements",
                        rows, cols, inner));
    return infer_new_shape(desc, call, outputs, err);
}

static enum gm_status grad_permute(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    const struct gm_tensor_desc x = gm_rule_input_desc(grad, 0);
    const uint64_t *attrs = grad->node->attrs;
    const uint64_t back[] = {attrs[GM_PERMUTE_COLS], attrs[GM_PERMUTE_ROWS],
                             attrs[GM_PERMUTE_INNER]};
    grad->input_gradients[0] = gm_builder_node(grad->builder, GM_OP_PERMUTE, 1,
                                               grad->output_gradients, back, x.rank, x.dims);
    return GM_OK;
}

const struct gm_op_desc gm_op_desc_copy = {
    .op = GM_OP_COPY,
    .name = "copy",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .inplace = {1},
    .infer = infer_copy,
    .flops = gm_rule_flops_output,
    .grad = grad_copy,
};

const struct gm_op_desc gm_op_desc_reshape = {
    .op = GM_OP_RESHAPE,
    .name = "reshape",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .inplace = {1},
    .has_dims = true,
    .infer = infer_reshape,
    .flops = gm_rule_flops_output,
    .grad = grad_reshape,
};

const struct gm_op_desc gm_op_desc_permute = {
    .op = GM_OP_PERMUTE,
    .name = "permute",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .attr_count = 3,
    .attrs = {{"rows", GM_ATTR_U64, UINT64_MAX},
              {"cols", GM_ATTR_U64, UINT64_MAX},
              {"inner", GM_ATTR_U64, UINT64_MAX}},
    .has_dims = true,
    .infer = infer_permute,
    .flops = gm_rule_flops_output,
    .grad = grad_permute,
};
