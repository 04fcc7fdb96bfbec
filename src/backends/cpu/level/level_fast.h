/* The faster ways that are compiled once per level; GM_LEVEL (level.h) gives them their names. */
#ifndef GM_CPU_LEVEL_FAST_H
#define GM_CPU_LEVEL_FAST_H

#include "backends/common/cpu_level.h"
#include "backends/cpu/ops.h"

#define GM_FAST(name)                                                                              \
    void GM_LEVEL(gm_cpu_##name##_run)(const struct gm_cpu_call *call);                            \
    size_t GM_LEVEL(gm_cpu_##name##_scratch)(const struct gm_cpu_call *call);

GM_FAST(attention)
GM_FAST(attention_grad)
GM_FAST(chain)
GM_FAST(conv)
GM_FAST(conv2d)
GM_FAST(conv2d_grad_w)
GM_FAST(conv2d_grad_x)
GM_FAST(cross_entropy)
GM_FAST(embedding_grad)
GM_FAST(expert_matmul)
GM_FAST(matmul)
GM_FAST(mse)
GM_FAST(sum_squares)
GM_FAST(window)
#undef GM_FAST

/* Without scratch memory. */
#define GM_FAST(name) void GM_LEVEL(gm_cpu_##name##_run)(const struct gm_cpu_call *call);
GM_FAST(adamw)
GM_FAST(causal_conv)
GM_FAST(cross_entropy_grad)
GM_FAST(delta_rule)
GM_FAST(delta_rule_grad_qk)
GM_FAST(embedding)
GM_FAST(layernorm_grad_w)
GM_FAST(layernorm_grad_x)
GM_FAST(max_pool2d)
GM_FAST(max_pool2d_grad)
GM_FAST(pack_int4)
GM_FAST(permute)
GM_FAST(random_normal)
GM_FAST(random_uniform)
GM_FAST(relu)
GM_FAST(resample)
GM_FAST(rmsnorm_grad_w)
GM_FAST(rmsnorm_grad_x)
GM_FAST(rope)
GM_FAST(softmax)
GM_FAST(sum_axis)
GM_FAST(sum_channels)
GM_FAST(unpack_int4)
#undef GM_FAST

#endif
