/* These kernels compute softmax, or log-softmax if `is_log` is set, over each row of x (R, n), and
   the gradients. Each takes two launches: one with a work-item per row for the row's statistics,
   and one with a work-item per (column, row) for the elements. The output may overwrite x or dy. */
#ifndef GM_KERNELS_SOFTMAX_CL
#define GM_KERNELS_SOFTMAX_CL

#include "kernels/num/log.h"
#include "kernels/num/softmax.h"

GM_KERNEL void gm_k_softmax_stats(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *m,
                                  GM_GLOBAL float *l, gm_u64 n GM_ITEM_PARAMS)
{
    gm_u64 row = GM_ID(0);
    if (row >= count)
        return;
    float best;
    l[row] = gm_f32_canonical(gm_softmax_sum(x + row * n, n, &best));
    m[row] = gm_f32_canonical(best);
}

/* Returns the normalizer for a row whose exponentials sum to l: softmax divides by l, and
   log-softmax subtracts log(l). */
GM_FN float gm_softmax_normalizer(float l, gm_u32 is_log)
{
    return is_log ? gm_f32_log(l) : l;
}

GM_FN float gm_softmax_output(float x, float m, float norm, gm_u32 is_log)
{
    return gm_f32_canonical(is_log ? (x - m) - norm : GM_DIV(gm_f32_exp(x - m), norm));
}

GM_KERNEL void gm_k_softmax(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *m,
                            GM_GLOBAL const float *l, GM_GLOBAL float *y, gm_u64 n,
                            gm_u32 is_log GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 row = GM_ID(1);
    gm_u64 at = row * n + i;
    if (i < count)
        y[at] = gm_softmax_output(x[at], m[row], gm_softmax_normalizer(l[row], is_log), is_log);
}

GM_FN float gm_softmax_grad_sum(GM_GLOBAL const float *y, GM_GLOBAL const float *dy, gm_u64 n,
                                gm_u32 is_log)
{
    return gm_f32_canonical(is_log ? gm_sum_f32(dy, n) : gm_sum_product(y, dy, n));
}

GM_KERNEL void gm_k_softmax_grad_stats(gm_u64 count, GM_GLOBAL const float *y,
                                       GM_GLOBAL const float *dy, GM_GLOBAL float *s, gm_u64 n,
                                       gm_u32 is_log GM_ITEM_PARAMS)
{
    gm_u64 row = GM_ID(0);
    if (row < count)
        s[row] = gm_softmax_grad_sum(y + row * n, dy + row * n, n, is_log);
}

GM_FN float gm_softmax_dx(float y, float dy, float s, gm_u32 is_log)
{
    return gm_f32_canonical(is_log ? dy - gm_f32_exp(y) * s : y * (dy - s));
}

GM_KERNEL void gm_k_softmax_grad(gm_u64 count, GM_GLOBAL const float *y, GM_GLOBAL const float *dy,
                                 GM_GLOBAL const float *s, GM_GLOBAL float *dx, gm_u64 n,
                                 gm_u32 is_log GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 row = GM_ID(1);
    gm_u64 at = row * n + i;
    if (i < count)
        dx[at] = gm_softmax_dx(y[at], dy[at], s[row], is_log);
}

#endif
