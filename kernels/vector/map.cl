/* Elementwise operations by blocks: what a block comes to is gathered in private memory before it
   is stored, so that the compiler sees no store between loads and makes vectors of both loops,
   without the masks that a guard in every item costs. Values are those of the plain kernels'
   functions. */
#ifndef GM_KERNELS_VECTOR_MAP_CL
#define GM_KERNELS_VECTOR_MAP_CL

#include "kernels/num/adamw.h"
#include "kernels/num/gelu.h"
#include "kernels/num/relu.h"
#include "kernels/num/silu.h"
#include "kernels/vector/vector.h"

#define GM_VECTOR_MAP_ITEMS 4096u /* elements per group */
#define GM_VECTOR_MAP_BLOCK 64u

/* y[i] = value, an expression of i, for the group's elements. Group: (block). */
#define GM_VECTOR_MAP(y, value)                                                                    \
    do {                                                                                           \
        gm_u64 at = GM_GROUP(0) * GM_VECTOR_MAP_ITEMS;                                             \
        gm_u64 last = count - at < GM_VECTOR_MAP_ITEMS ? count : at + GM_VECTOR_MAP_ITEMS;         \
        for (; at + GM_VECTOR_MAP_BLOCK <= last; at += GM_VECTOR_MAP_BLOCK) {                      \
            float block[GM_VECTOR_MAP_BLOCK];                                                      \
            for (gm_u32 j = 0; j < GM_VECTOR_MAP_BLOCK; j++) {                                     \
                gm_u64 i = at + j;                                                                 \
                block[j] = gm_f32_canonical(value);                                                \
            }                                                                                      \
            for (gm_u32 j = 0; j < GM_VECTOR_MAP_BLOCK; j++)                                       \
                (y)[at + j] = block[j];                                                            \
        }                                                                                          \
        for (gm_u64 i = at; i < last; i++)                                                         \
            (y)[i] = gm_f32_canonical(value);                                                      \
    } while (0)

GM_VECTOR_KERNEL void gm_k_vector_add(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                      GM_GLOBAL float *y, gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(y, a[i] + b[i]);
}

GM_VECTOR_KERNEL void gm_k_vector_mul(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                      GM_GLOBAL float *y, gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(y, a[i] * b[i]);
}

GM_VECTOR_KERNEL void gm_k_vector_scale_by(GM_GLOBAL const float *x, GM_GLOBAL const float *factor,
                                           GM_GLOBAL float *y, gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    float by = factor[0];
    GM_VECTOR_MAP(y, x[i] * by);
}

GM_VECTOR_KERNEL void gm_k_vector_relu(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                       gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(y, gm_f32_relu(x[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_relu_grad(GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                                            GM_GLOBAL float *dx, gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(dx, gm_f32_relu_grad(x[i], dy[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_gelu(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                       gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(y, gm_f32_gelu(x[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_gelu_grad(GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                                            GM_GLOBAL float *dx, gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(dx, dy[i] * gm_f32_gelu_grad(x[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_gelu_tanh(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                            gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(y, gm_f32_gelu_tanh(x[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_gelu_tanh_grad(GM_GLOBAL const float *x,
                                                 GM_GLOBAL const float *dy, GM_GLOBAL float *dx,
                                                 gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(dx, dy[i] * gm_f32_gelu_tanh_grad(x[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_silu(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                       gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(y, gm_f32_silu(x[i]));
}

GM_VECTOR_KERNEL void gm_k_vector_silu_grad(GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                                            GM_GLOBAL float *dx, gm_u64 count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    GM_VECTOR_MAP(dx, dy[i] * gm_f32_silu_grad(x[i]));
}

/* As gm_k_adamw. */
GM_VECTOR_KERNEL
void gm_k_vector_adamw(GM_GLOBAL const float *p, GM_GLOBAL const float *g, GM_GLOBAL const float *m,
                       GM_GLOBAL const float *v, GM_GLOBAL const float *constants,
                       GM_GLOBAL float *p_new, GM_GLOBAL float *m_new, GM_GLOBAL float *v_new,
                       gm_u64 count, float beta1, float beta2, float eps,
                       float weight_decay GM_GROUP_PARAMS)
{
    struct gm_adamw adamw = {constants[0], beta1,        beta2,       eps,
                             weight_decay, constants[1], constants[2]};
    const float scale = constants[3];
    gm_u64 first = GM_GROUP(0) * GM_VECTOR_MAP_ITEMS;
    gm_u64 last = count - first < GM_VECTOR_MAP_ITEMS ? count : first + GM_VECTOR_MAP_ITEMS;
    for (gm_u64 at = first; at < last; at += GM_VECTOR_MAP_BLOCK) {
        float p_block[GM_VECTOR_MAP_BLOCK], m_block[GM_VECTOR_MAP_BLOCK];
        float v_block[GM_VECTOR_MAP_BLOCK];
        gm_u32 size = last - at < GM_VECTOR_MAP_BLOCK ? (gm_u32)(last - at) : GM_VECTOR_MAP_BLOCK;
        for (gm_u32 j = 0; j < size; j++) {
            struct gm_adamw_element old = {p[at + j], m[at + j], v[at + j]};
            struct gm_adamw_element y = gm_adamw_update(adamw, old, g[at + j] * scale);
            p_block[j] = gm_f32_canonical(y.p);
            m_block[j] = gm_f32_canonical(y.m);
            v_block[j] = gm_f32_canonical(y.v);
        }
        for (gm_u32 j = 0; j < size; j++) {
            p_new[at + j] = p_block[j];
            m_new[at + j] = m_block[j];
            v_new[at + j] = v_block[j];
        }
    }
}

#endif
