/* Operations on single elements, four neighbours per item: one item with one element has too few
   bytes under way to fill a GPU's memory bus. Group: 1024 elements. Tensors begin at multiples of
   16 bytes; what is left over at the end is done one by one. An output may be one of the inputs. */
#ifndef GM_KERNELS_GROUPS_MAP_CL
#define GM_KERNELS_GROUPS_MAP_CL

#include "kernels/num/adamw.h"
#include "kernels/num/gelu.h"
#include "kernels/num/relu.h"
#include "kernels/num/silu.h"

/* y[i] = f(x[i]) */
#define GM_MAP_1(f)                                                                                \
    gm_u64 i = (GM_GROUP(0) * 256 + GM_LOCAL_ID) * 4;                                              \
    if (i + 4 <= n) {                                                                              \
        gm_f4 v = *(GM_GLOBAL const gm_f4 *)(x + i);                                               \
        *(GM_GLOBAL gm_f4 *)(y + i) = GM_F4(f(v.x), f(v.y), f(v.z), f(v.w));                       \
    } else {                                                                                       \
        for (; i < n; i++)                                                                         \
            y[i] = f(x[i]);                                                                        \
    }

/* y[i] = f(a[i], b[i]) */
#define GM_MAP_2(f)                                                                                \
    gm_u64 i = (GM_GROUP(0) * 256 + GM_LOCAL_ID) * 4;                                              \
    if (i + 4 <= n) {                                                                              \
        gm_f4 v = *(GM_GLOBAL const gm_f4 *)(a + i);                                               \
        gm_f4 w = *(GM_GLOBAL const gm_f4 *)(b + i);                                               \
        *(GM_GLOBAL gm_f4 *)(y + i) = GM_F4(f(v.x, w.x), f(v.y, w.y), f(v.z, w.z), f(v.w, w.w));   \
    } else {                                                                                       \
        for (; i < n; i++)                                                                         \
            y[i] = f(a[i], b[i]);                                                                  \
    }

GM_FN float gm_map_copy(float x)
{
    return gm_f32_canonical(x);
}

GM_GROUP_KERNEL(256) void gm_k_copy_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                          gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_1(gm_map_copy)
}

GM_FN float gm_map_relu(float x)
{
    return gm_f32_canonical(gm_f32_relu(x));
}

GM_GROUP_KERNEL(256) void gm_k_relu_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                          gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_1(gm_map_relu)
}

GM_FN float gm_map_gelu(float x)
{
    return gm_f32_canonical(gm_f32_gelu(x));
}

GM_GROUP_KERNEL(256) void gm_k_gelu_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                          gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_1(gm_map_gelu)
}

GM_FN float gm_map_gelu_tanh(float x)
{
    return gm_f32_canonical(gm_f32_gelu_tanh(x));
}

GM_GROUP_KERNEL(256) void gm_k_gelu_tanh_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                               gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_1(gm_map_gelu_tanh)
}

GM_FN float gm_map_silu(float x)
{
    return gm_f32_canonical(gm_f32_silu(x));
}

GM_GROUP_KERNEL(256) void gm_k_silu_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                          gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_1(gm_map_silu)
}

GM_FN float gm_map_add(float a, float b)
{
    return gm_f32_canonical(a + b);
}

GM_GROUP_KERNEL(256) void gm_k_add_fours(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                         GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_add)
}

GM_FN float gm_map_sub(float a, float b)
{
    return gm_f32_canonical(a - b);
}

GM_GROUP_KERNEL(256) void gm_k_sub_fours(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                         GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_sub)
}

GM_FN float gm_map_mul(float a, float b)
{
    return gm_f32_canonical(a * b);
}

GM_GROUP_KERNEL(256) void gm_k_mul_fours(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                         GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_mul)
}

/* Of gradients, a is x and b is dy. */
GM_FN float gm_map_relu_grad(float a, float b)
{
    return gm_f32_canonical(gm_f32_relu_grad(a, b));
}

GM_GROUP_KERNEL(256) void gm_k_relu_grad_fours(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                               GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_relu_grad)
}

GM_FN float gm_map_gelu_grad(float a, float b)
{
    return gm_f32_canonical(b * gm_f32_gelu_grad(a));
}

GM_GROUP_KERNEL(256) void gm_k_gelu_grad_fours(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                               GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_gelu_grad)
}

GM_FN float gm_map_gelu_tanh_grad(float a, float b)
{
    return gm_f32_canonical(b * gm_f32_gelu_tanh_grad(a));
}

GM_GROUP_KERNEL(256) void gm_k_gelu_tanh_grad_fours(GM_GLOBAL const float *a,
                                                    GM_GLOBAL const float *b, GM_GLOBAL float *y,
                                                    gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_gelu_tanh_grad)
}

GM_FN float gm_map_silu_grad(float a, float b)
{
    return gm_f32_canonical(b * gm_f32_silu_grad(a));
}

GM_GROUP_KERNEL(256) void gm_k_silu_grad_fours(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                               GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_MAP_2(gm_map_silu_grad)
}

#define GM_MAP_SCALE(x) gm_f32_canonical((x)*factor)

GM_GROUP_KERNEL(256) void gm_k_scale_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y, gm_u64 n,
                                           float factor GM_GROUP_PARAMS)
{
    GM_MAP_1(GM_MAP_SCALE)
}

GM_GROUP_KERNEL(256) void gm_k_scale_by_fours(GM_GLOBAL const float *x, GM_GLOBAL const float *by,
                                              GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    float factor = by[0];
    GM_MAP_1(GM_MAP_SCALE)
}

GM_FN void gm_map_adamw(struct gm_adamw adamw, float *p, float g, float *m, float *v)
{
    struct gm_adamw_element old;
    old.p = *p;
    old.m = *m;
    old.v = *v;
    struct gm_adamw_element y = gm_adamw_update(adamw, old, g);
    *p = gm_f32_canonical(y.p);
    *m = gm_f32_canonical(y.m);
    *v = gm_f32_canonical(y.v);
}

GM_FN void gm_map_adamw_group(gm_u64 group, GM_GLOBAL const float *p, GM_GLOBAL const float *g,
                              GM_GLOBAL const float *m, GM_GLOBAL const float *v,
                              GM_GLOBAL const float *constants, GM_GLOBAL float *p_new,
                              GM_GLOBAL float *m_new, GM_GLOBAL float *v_new, gm_u64 n, float beta1,
                              float beta2, float eps, float weight_decay)
{
    struct gm_adamw adamw;
    adamw.lr = constants[0];
    adamw.beta1 = beta1;
    adamw.beta2 = beta2;
    adamw.eps = eps;
    adamw.weight_decay = weight_decay;
    adamw.correction1 = constants[1];
    adamw.correction2 = constants[2];
    const float scale = constants[3];
    gm_u64 i = (group * 256 + GM_LOCAL_ID) * 4;
    if (i + 4 <= n) {
        gm_f4 fp = *(GM_GLOBAL const gm_f4 *)(p + i);
        gm_f4 fg = *(GM_GLOBAL const gm_f4 *)(g + i);
        gm_f4 fm = *(GM_GLOBAL const gm_f4 *)(m + i);
        gm_f4 fv = *(GM_GLOBAL const gm_f4 *)(v + i);
        float x[4] = {fp.x, fp.y, fp.z, fp.w};
        float mean[4] = {fm.x, fm.y, fm.z, fm.w};
        float square[4] = {fv.x, fv.y, fv.z, fv.w};
        float grad[4] = {fg.x, fg.y, fg.z, fg.w};
        GM_UNROLL
        for (gm_u32 j = 0; j < 4; j++)
            gm_map_adamw(adamw, x + j, grad[j] * scale, mean + j, square + j);
        *(GM_GLOBAL gm_f4 *)(p_new + i) = GM_F4(x[0], x[1], x[2], x[3]);
        *(GM_GLOBAL gm_f4 *)(m_new + i) = GM_F4(mean[0], mean[1], mean[2], mean[3]);
        *(GM_GLOBAL gm_f4 *)(v_new + i) = GM_F4(square[0], square[1], square[2], square[3]);
    } else {
        for (; i < n; i++) {
            float x = p[i], mean = m[i], square = v[i];
            gm_map_adamw(adamw, &x, g[i] * scale, &mean, &square);
            p_new[i] = x;
            m_new[i] = mean;
            v_new[i] = square;
        }
    }
}

/* `constants` as in optimizer.cl. */
GM_GROUP_KERNEL(256) void gm_k_adamw_fours(GM_GLOBAL const float *p, GM_GLOBAL const float *g,
                                           GM_GLOBAL const float *m, GM_GLOBAL const float *v,
                                           GM_GLOBAL const float *constants, GM_GLOBAL float *p_new,
                                           GM_GLOBAL float *m_new, GM_GLOBAL float *v_new, gm_u64 n,
                                           float beta1, float beta2, float eps,
                                           float weight_decay GM_GROUP_PARAMS)
{
    gm_map_adamw_group(GM_GROUP(0), p, g, m, v, constants, p_new, m_new, v_new, n, beta1, beta2,
                       eps, weight_decay);
}

#endif
