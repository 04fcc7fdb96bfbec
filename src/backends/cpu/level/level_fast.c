/* The table of faster ways, once per level. What is not in it runs by its lowering. */
#include "backends/cpu/level/level_fast.h"

#include "backends/cpu/level/level_matvec.h"

/* clang-format off */
#define WITH_SCRATCH(name) {GM_LEVEL(gm_cpu_##name##_run), GM_LEVEL(gm_cpu_##name##_scratch), 0}
#define ALONE(name) {GM_LEVEL(gm_cpu_##name##_run), NULL, 0}
/* clang-format on */

const struct gm_cpu_fast GM_LEVEL(gm_cpu_fast)[GM_OP_LIMIT] = {
    [GM_OP_RANDOM_UNIFORM] = ALONE(random_uniform),
    [GM_OP_RANDOM_NORMAL] = ALONE(random_normal),
    [GM_OP_PERMUTE] = ALONE(permute),
    [GM_OP_RELU] = {GM_LEVEL(gm_cpu_relu_run), NULL, GM_OP_MAX_POOL2D},
    [GM_OP_GELU_TANH] = ALONE(activation),
    [GM_OP_GELU_TANH_GRAD] = ALONE(activation),
    [GM_OP_SILU] = ALONE(activation),
    [GM_OP_SILU_GRAD] = ALONE(activation),
    [GM_OP_MATMUL] = WITH_SCRATCH(matmul),
    [GM_OP_EXPERT_MATMUL] = WITH_SCRATCH(expert_matmul),
    [GM_OP_SUM_SQUARES] = WITH_SCRATCH(sum_squares),
    [GM_OP_SUM_ROWS] = ALONE(sum_rows),
    [GM_OP_SUM_CHANNELS] = ALONE(sum_channels),
    [GM_OP_EMBEDDING] = ALONE(embedding),
    [GM_OP_EMBEDDING_GRAD] = {GM_LEVEL(gm_cpu_embedding_grad_run),
                              GM_LEVEL(gm_cpu_embedding_grad_scratch), GM_OP_ADD},
    [GM_OP_LAYERNORM_GRAD_X] = ALONE(layernorm_grad_x),
    [GM_OP_LAYERNORM_GRAD_W] = ALONE(layernorm_grad_w),
    [GM_OP_RMSNORM_GRAD_X] = ALONE(rmsnorm_grad_x),
    [GM_OP_RMSNORM_GRAD_W] = ALONE(rmsnorm_grad_w),
    [GM_OP_SOFTMAX] = ALONE(softmax),
    [GM_OP_SOFTMAX_GRAD] = ALONE(softmax),
    [GM_OP_ROPE] = ALONE(rope),
    [GM_OP_ATTENTION] = WITH_SCRATCH(attention),
    [GM_OP_ATTENTION_GRAD] = WITH_SCRATCH(attention_grad),
    [GM_OP_ATTENTION_NEXT] = WITH_SCRATCH(attention_next),
    [GM_OP_ATTENTION_CACHED] = WITH_SCRATCH(attention_next),
    [GM_OP_CROSS_ENTROPY] = WITH_SCRATCH(cross_entropy),
    [GM_OP_CROSS_ENTROPY_GRAD] = ALONE(cross_entropy_grad),
    [GM_OP_TOKEN_LOSSES] = WITH_SCRATCH(cross_entropy),
    [GM_OP_TOKEN_LOSSES_GRAD] = ALONE(cross_entropy_grad),
    [GM_OP_CONV2D] = WITH_SCRATCH(conv2d),
    [GM_OP_CONV2D_GRAD_X] = WITH_SCRATCH(conv2d_grad_x),
    [GM_OP_CONV2D_GRAD_W] = WITH_SCRATCH(conv2d_grad_w),
    [GM_OP_MAX_POOL2D] = ALONE(max_pool2d),
    [GM_OP_MAX_POOL2D_GRAD] = ALONE(max_pool2d_grad),
    [GM_OP_MSE] = WITH_SCRATCH(mse),
    [GM_OP_ADAMW] = ALONE(adamw),
    [GM_OP_PACK_INT4] = ALONE(pack_int4),
    [GM_OP_UNPACK_INT4] = ALONE(unpack_int4),
    [GM_OP_CAUSAL_CONV] = ALONE(causal_conv),
    [GM_OP_CAUSAL_CONV_GRAD_X] = ALONE(causal_conv),
    [GM_OP_DELTA_RULE] = ALONE(delta_rule),
    [GM_OP_DELTA_RULE_GRAD_V] = ALONE(delta_rule),
    [GM_OP_DELTA_RULE_GRAD_QK] = ALONE(delta_rule_grad_qk),
};
