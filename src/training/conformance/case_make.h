/* What the descriptions of operations are written with, and those that fill a file of their own. */
#ifndef GM_CONFORMANCE_CASE_MAKE_H
#define GM_CONFORMANCE_CASE_MAKE_H

#include "training/conformance/case.h"

/* A list of dimensions as rank and array. */
#define DIMS(...)                                                                                  \
    (sizeof((uint64_t[]){__VA_ARGS__}) / sizeof(uint64_t)), (uint64_t[])                           \
    {                                                                                              \
        __VA_ARGS__                                                                                \
    }

void gm_case_make_matmul(struct gm_case *c);
void gm_case_make_matmul_bf16(struct gm_case *c);
void gm_case_make_matmul_f16(struct gm_case *c);
void gm_case_make_matmul_nf4(struct gm_case *c);
void gm_case_make_matmul_q8(struct gm_case *c);
void gm_case_make_route(struct gm_case *c);
void gm_case_make_route_grad(struct gm_case *c);
void gm_case_make_experts(struct gm_case *c);
void gm_case_make_experts_halves(struct gm_case *c);
void gm_case_make_experts_quantized(struct gm_case *c);
void gm_case_make_weighted_sum(struct gm_case *c);
void gm_case_make_attention(struct gm_case *c);
void gm_case_make_attention_grad(struct gm_case *c);
void gm_case_make_attention_next(struct gm_case *c);
void gm_case_make_attention_first(struct gm_case *c);
void gm_case_make_attention_grad_first(struct gm_case *c);
void gm_case_make_attention_next_first(struct gm_case *c);
void gm_case_make_causal_conv(struct gm_case *c);
void gm_case_make_causal_conv_past(struct gm_case *c);
void gm_case_make_delta_rule(struct gm_case *c);
void gm_case_make_delta_rule_state(struct gm_case *c);
void gm_case_make_delta_rule_grad(struct gm_case *c);
void gm_case_make_conv2d(struct gm_case *c);
void gm_case_make_conv2d_grad_x(struct gm_case *c);
void gm_case_make_conv2d_grad_w(struct gm_case *c);
void gm_case_make_max_pool2d(struct gm_case *c);
void gm_case_make_max_pool2d_grad(struct gm_case *c);
void gm_case_make_pack_int4(struct gm_case *c);
void gm_case_make_unpack_int4(struct gm_case *c);
void gm_case_make_concat_u32(struct gm_case *c);
void gm_case_make_permute(struct gm_case *c);
void gm_case_make_softmax(struct gm_case *c);
void gm_case_make_log_softmax(struct gm_case *c);
void gm_case_make_log(struct gm_case *c);
void gm_case_make_power(struct gm_case *c);
void gm_case_make_sine(struct gm_case *c);
void gm_case_make_convert(struct gm_case *c);
void gm_case_make_repeat(struct gm_case *c);
void gm_case_make_combine(struct gm_case *c);
void gm_case_make_keep(struct gm_case *c);
void gm_case_make_compare(struct gm_case *c);
void gm_case_make_sum_axis(struct gm_case *c);
void gm_case_make_sum_cols(struct gm_case *c);
void gm_case_make_resample(struct gm_case *c);
void gm_case_make_conv(struct gm_case *c);
void gm_case_make_conv_grad_x(struct gm_case *c);
void gm_case_make_conv_grad_w(struct gm_case *c);
void gm_case_make_max_pool(struct gm_case *c);
void gm_case_make_max_pool_grad(struct gm_case *c);
void gm_case_make_attention_both_ways(struct gm_case *c);
void gm_case_make_attention_grad_both_ways(struct gm_case *c);

#endif
