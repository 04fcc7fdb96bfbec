/* Elementwise functions that are no activations, and the conversion between f32 and u32. */
#include "foundations/tensors/ops/rules.h"

#define INFER(name)                                                                                \
    static enum gm_status name##_infer(const struct gm_op_call *call,                              \
                                       struct gm_tensor_desc *outputs, struct gm_error *err)       \
    {                                                                                              \
        *outputs = call->inputs[0];                                                                \
        return gm_rule_want_f32(&gm_op_desc_##name, call, err);                                    \
    }

INFER(log)
INFER(power)
INFER(floor)
INFER(sine)

static enum gm_status convert_infer(const struct gm_op_call *call, struct gm_tensor_desc *outputs,
                                    struct gm_error *err)
{
    const enum gm_dtype from = call->inputs[0].dtype;
    *outputs = call->inputs[0];
    outputs->dtype = call->attrs[0] != 0 ? GM_DTYPE_U32 : GM_DTYPE_F32;
    return gm_rule_want(&gm_op_desc_convert, call, 0,
                        from == GM_DTYPE_F32 || (from == GM_DTYPE_U32 && call->attrs[0] == 0), err,
                        "f32, or u32 that becomes f32");
}

static uint64_t function_flops(const struct gm_op_call *, const struct gm_tensor_desc *outputs)
{
    return 16 * gm_tensor_count(outputs);
}

static enum gm_status log_differentiate(struct gm_grad *grad, struct gm_error *)
{
    grad->input_gradients[0] =
        gm_rule_node2(grad, GM_OP_DIV, grad->output_gradients[0], grad->node->inputs[0], NULL);
    return GM_OK;
}

/* The derivative is `factor` times the same operation with another attribute. */
static enum gm_status differentiate(struct gm_grad *grad, uint64_t attr, float factor)
{
    const gm_value other = gm_rule_node1(grad, grad->node->op, grad->node->inputs[0], &attr);
    grad->input_gradients[0] = gm_rule_node2(grad, GM_OP_MUL, gm_rule_scale(grad, other, factor),
                                             grad->output_gradients[0], NULL);
    return GM_OK;
}

static enum gm_status power_differentiate(struct gm_grad *grad, struct gm_error *)
{
    const float exponent = gm_attr_to_f32(grad->node->attrs[0]);
    return differentiate(grad, gm_attr_from_f32(exponent - 1), exponent);
}

static enum gm_status sine_differentiate(struct gm_grad *grad, struct gm_error *)
{
    const bool cosine = grad->node->attrs[0] != 0;
    return differentiate(grad, !cosine, cosine ? -1 : 1);
}

const struct gm_op_desc gm_op_desc_log = {
    .op = GM_OP_LOG,
    .name = "log",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .inplace = {1},
    .infer = log_infer,
    .flops = function_flops,
    .grad = log_differentiate,
};

const struct gm_op_desc gm_op_desc_power = {
    .op = GM_OP_POWER,
    .name = "power",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"exponent", GM_ATTR_F32, 0}},
    .inplace = {1},
    .infer = power_infer,
    .flops = function_flops,
    .grad = power_differentiate,
};

const struct gm_op_desc gm_op_desc_floor = {
    .op = GM_OP_FLOOR,
    .name = "floor",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .stops_gradient = true,
    .inplace = {1},
    .infer = floor_infer,
    .flops = gm_rule_flops_output,
};

const struct gm_op_desc gm_op_desc_sine = {
    .op = GM_OP_SINE,
    .name = "sine",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"cosine", GM_ATTR_U64, 1}},
    .inplace = {1},
    .infer = sine_infer,
    .flops = function_flops,
    .grad = sine_differentiate,
};

const struct gm_op_desc gm_op_desc_convert = {
    .op = GM_OP_CONVERT,
    .name = "convert",
    .input_count_min = 1,
    .input_count_max = 1,
    .inputs = {"x"},
    .output_count = 1,
    .attr_count = 1,
    .attrs = {{"to_u32", GM_ATTR_U64, 1}},
    .stops_gradient = true,
    .infer = convert_infer,
    .flops = gm_rule_flops_output,
};
