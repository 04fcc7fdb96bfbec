/* Operations for rows that pack several samples: finding where each sample begins, and which keys
   attention may see. */
#include "foundations/tensors/ops/rules.h"

static enum gm_status packed_rows_check(const struct gm_op_desc *desc,
                                        const struct gm_op_call *call, struct gm_error *err)
{
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_U32, err));
    GM_TRY(gm_rule_want_rank(desc, call, 0, 2, err));
    return gm_rule_want(desc, call, 0, call->inputs[0].dims[1] <= UINT32_MAX, err,
                        "at most 2^32 - 1 columns");
}

static enum gm_status infer_unpack(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    outputs[0] = outputs[1] = call->inputs[0];
    return packed_rows_check(&gm_op_desc_unpack, call, err);
}

static enum gm_status infer_first_keys(const struct gm_op_call *call,
                                       struct gm_tensor_desc *outputs, struct gm_error *err)
{
    outputs[0] = call->inputs[0];
    return packed_rows_check(&gm_op_desc_first_keys, call, err);
}

const struct gm_op_desc gm_op_desc_unpack = {
    .op = GM_OP_UNPACK,
    .name = "unpack",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 2,
    .infer = infer_unpack,
    .flops = gm_rule_flops_input,
};

const struct gm_op_desc gm_op_desc_first_keys = {
    .op = GM_OP_FIRST_KEYS,
    .name = "first_keys",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"offsets"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"window", GM_ATTR_U64, UINT32_MAX}},
    .infer = infer_first_keys,
    .flops = gm_rule_flops_input,
};
