/* Operations for sampling tokens, and for joining prompts with their generated answers into a
   model's input rows. */
#include "foundations/tensors/ops/rules.h"
#include "foundations/trust/merkle/tile.h"
#include "kernels/num/prompt_row.h"

static enum gm_status infer_answer_rows(const struct gm_op_call *call,
                                        struct gm_tensor_desc *outputs, struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_answer_rows;
    const uint64_t *dims = call->inputs[0].dims;
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_U32, err));
    GM_TRY(gm_rule_want_rank(desc, call, 0, 2, err));
    GM_TRY(gm_rule_want(desc, call, 0, dims[1] > GM_PROMPT_HEAD + 1 && dims[1] <= INT32_MAX, err,
                        "rows of a head and 2 to 2^31 tokens"));
    const uint64_t seq = dims[1] - GM_PROMPT_HEAD - 1;
    outputs[0] = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){dims[0], seq});
    outputs[1] = gm_tensor_desc_make(GM_DTYPE_U32, 1, (uint64_t[]){dims[0] * seq});
    outputs[2] = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){dims[0] * seq, 2});
    return gm_rule_want_desc(desc, call, 1, &outputs[1], err);
}

static enum gm_status infer_sample(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                   struct gm_error *err)
{
    const struct gm_op_desc *desc = &gm_op_desc_sample;
    const uint64_t rows = gm_tensor_rows(&call->inputs[0]);
    const struct gm_tensor_desc draws = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){rows, 2});
    GM_TRY(gm_rule_want_dtype(desc, call, 0, GM_DTYPE_F32, err));
    GM_TRY(gm_rule_want(desc, call, 0,
                        call->inputs[0].rank >= 2 && gm_tensor_cols(&call->inputs[0]) <= INT32_MAX,
                        err, "rows of at most 2^31 logits"));
    outputs[0] = gm_tensor_desc_make(GM_DTYPE_U32, 1, &rows);
    outputs[1] = gm_tensor_desc_make(GM_DTYPE_U32, 2, (uint64_t[]){rows, GM_TILE_SIDE});
    return gm_rule_want_desc(desc, call, 1, &draws, err);
}

const struct gm_op_desc gm_op_desc_answer_rows = {
    .op = GM_OP_ANSWER_ROWS,
    .name = "answer_rows",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"prompts", "answers"},
    .output_count = 3,
    .attr_count = 2,
    .attrs = {{"vocab", GM_ATTR_U64, INT32_MAX}, {"tokens", GM_ATTR_U64, INT32_MAX}},
    .infer = infer_answer_rows,
    .flops = gm_rule_flops_input,
};

const struct gm_op_desc gm_op_desc_sample = {
    .op = GM_OP_SAMPLE,
    .name = "sample",
    .input_count_min = 2,
    .input_count_max = 2,
    .inputs = {"x", "draws"},
    .output_count = 2,
    .attr_count = 2,
    .attrs = {{"seed", GM_ATTR_U64, UINT64_MAX}, {"temperature", GM_ATTR_F32, 0}},
    .infer = infer_sample,
    .flops = gm_rule_flops_input,
};
