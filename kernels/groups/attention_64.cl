/* Attention for heads of up to 64 dimensions. */
#ifndef GM_KERNELS_GROUPS_ATTENTION_64_CL
#define GM_KERNELS_GROUPS_ATTENTION_64_CL

#include "kernels/groups/attention.h"

#undef GM_ATT_NAME
#undef GM_ATT_OUT4
#define GM_ATT_NAME(word) gm_att_64_##word
#define GM_ATT_OUT4       2
#include "kernels/groups/attention_text.h"
#include "kernels/groups/attention_grad_text.h"

GM_GROUP_KERNEL(128) void gm_k_attention_tile_64(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *v,
    GM_GLOBAL const float *m, GM_GLOBAL float *l, GM_GLOBAL float *o, GM_GLOBAL float *part,
    GM_ATT_SHAPE_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float tiles[GM_ATT_LOCAL];
    struct gm_att_shape shape = {GM_ATT_SHAPE_GIVEN};
    GM_ATT_NAME(forward)
    (q, k, v, m, l, o, part, shape, (gm_u32)GM_GROUP(0), GM_GROUP(1), tiles, GM_LOCAL_ID);
}

GM_GROUP_KERNEL(128) void gm_k_attention_tile_grad_q_64(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *v,
    GM_GLOBAL const float *m, GM_GLOBAL const float *l, GM_GLOBAL const float *d_o,
    GM_GLOBAL const float *dots, GM_GLOBAL float *dq, GM_ATT_SHAPE_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float tiles[GM_ATT_LOCAL];
    struct gm_att_shape shape = {GM_ATT_SHAPE_GIVEN};
    GM_ATT_NAME(grad_q)
    (q, k, v, m, l, d_o, dots, dq, shape, (gm_u32)GM_GROUP(0), GM_GROUP(1), tiles, GM_LOCAL_ID);
}

GM_GROUP_KERNEL(128) void gm_k_attention_tile_grad_kv_64(
    GM_GLOBAL const float *q, GM_GLOBAL const float *k, GM_GLOBAL const float *v,
    GM_GLOBAL const float *m, GM_GLOBAL const float *l, GM_GLOBAL const float *d_o,
    GM_GLOBAL const float *dots, GM_GLOBAL float *dk, GM_GLOBAL float *dv,
    GM_ATT_SHAPE_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float tiles[GM_ATT_LOCAL];
    struct gm_att_shape shape = {GM_ATT_SHAPE_GIVEN};
    GM_ATT_NAME(grad_kv)
    (q, k, v, m, l, d_o, dots, dk, dv, shape, (gm_u32)GM_GROUP(0), GM_GROUP(1), tiles, GM_LOCAL_ID);
}

#endif
