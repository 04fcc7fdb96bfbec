/* Which operations have group kernels for GPUs: the table of their rules. */
#include "backends/common/lower/lower_gpu.h"

static gm_lower_gpu_rule *const RULES[GM_OP_LIMIT] = {
    [GM_OP_COPY] = gm_lower_gpu_map,
    [GM_OP_RESHAPE] = gm_lower_gpu_map,
    [GM_OP_PERMUTE] = gm_lower_gpu_permute,
    [GM_OP_ADD] = gm_lower_gpu_map,
    [GM_OP_SUB] = gm_lower_gpu_map,
    [GM_OP_MUL] = gm_lower_gpu_map,
    [GM_OP_SCALE] = gm_lower_gpu_scale,
    [GM_OP_SCALE_BY] = gm_lower_gpu_map,
    [GM_OP_RELU] = gm_lower_gpu_map,
    [GM_OP_GELU] = gm_lower_gpu_map,
    [GM_OP_GELU_TANH] = gm_lower_gpu_map,
    [GM_OP_SILU] = gm_lower_gpu_map,
    [GM_OP_RELU_GRAD] = gm_lower_gpu_map,
    [GM_OP_GELU_GRAD] = gm_lower_gpu_map,
    [GM_OP_GELU_TANH_GRAD] = gm_lower_gpu_map,
    [GM_OP_SILU_GRAD] = gm_lower_gpu_map,
    [GM_OP_MATMUL] = gm_lower_gpu_matmul,
    [GM_OP_EXPERT_MATMUL] = gm_lower_gpu_experts,
    [GM_OP_DELTA_RULE] = gm_lower_gpu_delta_rule,
    [GM_OP_DELTA_RULE_GRAD_V] = gm_lower_gpu_delta_rule,
    [GM_OP_DELTA_RULE_GRAD_QK] = gm_lower_gpu_delta_rule,
    [GM_OP_SUM] = gm_lower_gpu_sum,
    [GM_OP_SUM_SQUARES] = gm_lower_gpu_sum,
    [GM_OP_SUM_ROWS] = gm_lower_gpu_columns,
    [GM_OP_LAYERNORM] = gm_lower_gpu_layernorm,
    [GM_OP_LAYERNORM_GRAD_X] = gm_lower_gpu_norm_grad_x,
    [GM_OP_LAYERNORM_GRAD_W] = gm_lower_gpu_columns,
    [GM_OP_RMSNORM] = gm_lower_gpu_rmsnorm,
    [GM_OP_RMSNORM_GRAD_X] = gm_lower_gpu_norm_grad_x,
    [GM_OP_RMSNORM_GRAD_W] = gm_lower_gpu_columns,
    [GM_OP_SOFTMAX] = gm_lower_gpu_softmax,
    [GM_OP_SOFTMAX_GRAD] = gm_lower_gpu_softmax,
    [GM_OP_ATTENTION] = gm_lower_gpu_attention,
    [GM_OP_ATTENTION_GRAD] = gm_lower_gpu_attention_grad,
    [GM_OP_ATTENTION_CACHED] = gm_lower_gpu_attention_cached,
    [GM_OP_CROSS_ENTROPY] = gm_lower_gpu_cross_entropy,
    [GM_OP_CROSS_ENTROPY_GRAD] = gm_lower_gpu_cross_entropy_grad,
    [GM_OP_TOKEN_LOSSES] = gm_lower_gpu_cross_entropy,
    [GM_OP_TOKEN_LOSSES_GRAD] = gm_lower_gpu_cross_entropy_grad,
    [GM_OP_MSE] = gm_lower_gpu_sum,
    [GM_OP_ADAMW] = gm_lower_gpu_adamw,
    [GM_OP_EMBEDDING_GRAD] = gm_lower_gpu_embedding_grad,
    [GM_OP_CONV] = gm_lower_gpu_conv,
    [GM_OP_CONV_GRAD_X] = gm_lower_gpu_conv,
    [GM_OP_CONV_GRAD_W] = gm_lower_gpu_conv,
    [GM_OP_CONV2D] = gm_lower_gpu_conv2d,
    [GM_OP_CONV2D_GRAD_X] = gm_lower_gpu_conv2d,
    [GM_OP_CONV2D_GRAD_W] = gm_lower_gpu_conv2d,
};

/* The same of nodes whose products add up as the device's tensor cores add. */
static gm_lower_gpu_rule *const TENSOR_RULES[GM_OP_LIMIT] = {
    [GM_OP_MATMUL] = gm_lower_gpu_tensor_matmul,
    [GM_OP_EXPERT_MATMUL] = gm_lower_gpu_experts,
    [GM_OP_ATTENTION] = gm_lower_gpu_tensor_attention,
    [GM_OP_ATTENTION_GRAD] = gm_lower_gpu_tensor_attention_grad,
    [GM_OP_ATTENTION_CACHED] = gm_lower_gpu_attention_cached,
    [GM_OP_CONV] = gm_lower_gpu_conv,
    [GM_OP_CONV_GRAD_X] = gm_lower_gpu_conv,
    [GM_OP_CONV_GRAD_W] = gm_lower_gpu_conv,
    [GM_OP_CONV2D] = gm_lower_gpu_conv2d,
    [GM_OP_CONV2D_GRAD_X] = gm_lower_gpu_conv2d,
    [GM_OP_CONV2D_GRAD_W] = gm_lower_gpu_conv2d,
};

bool gm_lower_gpu(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    gm_lower_gpu_rule *rule = (l->node->tc != 0 ? TENSOR_RULES : RULES)[l->node->op];
    return rule != NULL && rule(tuning, l);
}
