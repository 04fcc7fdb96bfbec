/* Rows of a table by index, the scatter that is its gradient, and what keeps an index out of it. */
#include "foundations/tensors/ops/rules.h"

static enum gm_status infer_embedding(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                      struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_embedding;
    const struct gm_tensor_desc *table = &call->inputs[0];
    const struct gm_tensor_desc *ids = &call->inputs[1];
    GM_TRY(gm_rule_want_weights(desc, call, 0, err));
    GM_TRY(gm_rule_want_rank(desc, call, 0, 2, err));
    GM_TRY(gm_rule_want(desc, call, 0, table->dims[0] <= UINT32_MAX, err, "at most 2^32 - 1 rows"));
    GM_TRY(gm_rule_want_dtype(desc, call, 1, GM_DTYPE_U32, err));
    GM_TRY(gm_rule_want(desc, call, 1, ids->rank < GM_RANK_MAX, err, "at most 7 dimensions"));
    outputs[0] = gm_tensor_desc_make(GM_DTYPE_F32, ids->rank, ids->dims);
    outputs[0].dims[outputs[0].rank++] = table->dims[1];
    return GM_OK;
}

static enum gm_status infer_embedding_grad(const struct gm_op_call *call,
                                           struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_embedding_grad;
    const struct gm_tensor_desc *ids = &call->inputs[0];
    const struct gm_tensor_desc *dy = &call->inputs[1];
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_U32, err));
    GM_TRY(gm_rule_want(desc, call, 0, ids->rank < GM_RANK_MAX, err, "at most 7 dimensions"));
    struct gm_tensor_desc expected = gm_tensor_desc_make(GM_DTYPE_F32, ids->rank, ids->dims);
    expected.dims[expected.rank++] = gm_tensor_cols(dy);
    GM_TRY(gm_rule_want_desc(desc, call, 1, &expected, err));
    GM_TRY(gm_rule_want_attr(desc, call, 0, call->attrs[0] > 0, err, "at least 1"));
    outputs[0] =
        gm_tensor_desc_make(GM_DTYPE_F32, 2, (uint64_t[]){call->attrs[0], gm_tensor_cols(dy)});
    return GM_OK;
}

static enum gm_status grad_embedding(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    struct gm_tensor_desc table = gm_rule_input_desc(grad, 0);
    grad->input_gradients[0] = gm_rule_node2(grad, GM_OP_EMBEDDING_GRAD, grad->node->inputs[1],
                                             grad->output_gradients[0], table.dims);
    return GM_OK;
}

static enum gm_status grad_embedding_grad(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    grad->input_gradients[1] = gm_rule_node2(grad, GM_OP_EMBEDDING, grad->output_gradients[0],
                                             grad->node->inputs[0], NULL);
    return GM_OK;
}

static enum gm_status infer_padding(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_padding;
    const struct gm_tensor_desc *x = &call->inputs[0];
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_F32, err));
    GM_TRY(gm_rule_want(desc, call, 0, x->rank >= 2, err, "at least 2 dimensions"));
    struct gm_tensor_desc ids = gm_tensor_desc_make(GM_DTYPE_U32, x->rank - 1, x->dims);
    GM_TRY(gm_rule_want_desc(desc, call, 1, &ids, err));
    outputs[0] = *x;
    return GM_OK;
}

static enum gm_status grad_padding(struct gm_grad *grad, struct gm_error *err)
{
    (void)err;
    const uint64_t attrs[] = {grad->node->attrs[0], 1};
    grad->input_gradients[0] =
        gm_rule_node2(grad, GM_OP_PADDING, grad->output_gradients[0], grad->node->inputs[1], attrs);
    return GM_OK;
}

static uint64_t flops_embedding_grad(const struct gm_op_call *call,
                                     const struct gm_tensor_desc *outputs)
{
    /* The sums, and the zeros of the rows that no sample names. */
    return gm_tensor_count(&call->inputs[1]) + gm_tensor_count(&outputs[0]);
}

const struct gm_op_desc gm_op_desc_embedding = {
    .op = GM_OP_EMBEDDING,
    .name = "embedding",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"table", "ids"},
    .output_count = 1,
    .infer = infer_embedding,
    .flops = gm_rule_flops_output,
    .grad = grad_embedding,
};

const struct gm_op_desc gm_op_desc_embedding_grad = {
    .op = GM_OP_EMBEDDING_GRAD,
    .name = "embedding_grad",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"ids", "dy"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"vocab", GM_ATTR_U64, UINT32_MAX}},
    .infer = infer_embedding_grad,
    .flops = flops_embedding_grad,
    .grad = grad_embedding_grad,
};

const struct gm_op_desc gm_op_desc_padding = {
    .op = GM_OP_PADDING,
    .name = "padding",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "ids"},
    .output_count = 1,
    .attr_count = 2,
    .attrs = {{"id", GM_ATTR_U64, UINT32_MAX}, {"back", GM_ATTR_U64, 1}},
    .inplace = {1},
    .infer = infer_padding,
    .flops = gm_rule_flops_output,
    .grad = grad_padding,
};
