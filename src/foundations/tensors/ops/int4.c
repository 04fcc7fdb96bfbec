/* Operations that quantize to 4 bits and back. DiLoCo sends its updates in this form. */
#include "foundations/tensors/ops/rules.h"

#include <inttypes.h>

static enum gm_status infer_pack(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                 struct gm_error *err)
{
    GM_TRY(gm_rule_want_f32(&gm_op_desc_pack_int4, call, err));
    outputs[0] = gm_rule_vector(GM_DTYPE_U32, gm_int4_words(gm_tensor_count(&call->inputs[0])));
    return GM_OK;
}

static enum gm_status infer_unpack(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_unpack_int4;
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_U32, err));
    GM_TRY(gm_rule_want_rank(desc, call, 0, 1, err));
    outputs[0] = gm_tensor_desc_make(GM_DTYPE_F32, call->dim_count, call->dims);
    if (!gm_tensor_desc_valid(&outputs[0]))
        return gm_error_set(err, GM_INVALID, "unpack_int4: the output is too large");
    const uint64_t end = call->attrs[0] + gm_int4_words(gm_tensor_count(&outputs[0]));
    return gm_rule_want(desc, call, 0, call->inputs[0].dims[0] >= end, err,
                        "at least %" PRIu64 " words", end);
}

const struct gm_op_desc gm_op_desc_pack_int4 = {
    .op = GM_OP_PACK_INT4,
    .name = "pack_int4",
    .input_count_min = 1,
    .input_count_max = 1,
    .output_count = 1,
    .inputs = {"x"},
    .infer = infer_pack,
    .flops = gm_rule_flops_input,
};

const struct gm_op_desc gm_op_desc_unpack_int4 = {
    .op = GM_OP_UNPACK_INT4,
    .name = "unpack_int4",
    .input_count_min = 1,
    .input_count_max = 1,
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"start", GM_ATTR_U64, UINT32_MAX}},
    .has_dims = true,
    .inputs = {"packed"},
    .infer = infer_unpack,
    .flops = gm_rule_flops_output,
};
