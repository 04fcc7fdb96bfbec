/* Broadcasting, sums along an axis, and resampling. Item: (column, row) of the result. */
#ifndef GM_KERNELS_AXES_CL
#define GM_KERNELS_AXES_CL

#include "kernels/num/broadcast.h"
#include "kernels/num/dot.h"
#include "kernels/num/sum.h"
#include "kernels/num/whole.h"

#define GM_BROADCAST_PARAMS gm_u64 n, gm_u64 repeats, gm_u64 inner, gm_u64 v_rows, gm_u32 narrow
#define GM_BROADCAST_V                                                                             \
    v[gm_broadcast_row(GM_ID(1), repeats, inner, v_rows) * (narrow ? 1 : n) +                      \
      (narrow ? 0 : GM_ID(0))]

GM_KERNEL void gm_k_repeat(gm_u64 count, GM_GLOBAL const float *v, GM_GLOBAL float *y,
                           GM_BROADCAST_PARAMS GM_ITEM_PARAMS)
{
    if (GM_ID(0) < count)
        y[GM_ID(1) * n + GM_ID(0)] = gm_f32_canonical(GM_BROADCAST_V);
}

GM_KERNEL void gm_k_combine(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *v,
                            GM_GLOBAL float *y, GM_BROADCAST_PARAMS, gm_u32 how GM_ITEM_PARAMS)
{
    gm_u64 at = GM_ID(1) * n + GM_ID(0);
    if (GM_ID(0) < count)
        y[at] = gm_f32_combine(x[at], GM_BROADCAST_V, how);
}

GM_KERNEL void gm_k_compare(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *v,
                            GM_GLOBAL float *y, GM_BROADCAST_PARAMS, gm_u32 outcomes GM_ITEM_PARAMS)
{
    gm_u64 at = GM_ID(1) * n + GM_ID(0);
    if (GM_ID(0) < count)
        y[at] = gm_f32_compare(x[at], GM_BROADCAST_V, outcomes);
}

GM_KERNEL void gm_k_sum_axis(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y, gm_u64 n,
                             gm_u64 terms, gm_u64 inner GM_ITEM_PARAMS)
{
    gm_u64 col = GM_ID(0), row = GM_ID(1);
    if (col >= count)
        return;
    GM_GLOBAL const float *from = x + (row / inner * terms * inner + row % inner) * n + col;
    struct gm_dot dot;
    gm_dot_begin(&dot);
    for (gm_u64 k = 0; k < terms; k++)
        gm_dot_add(&dot, k, from[k * inner * n]);
    y[row * n + col] = gm_f32_canonical(gm_dot_end(&dot));
}

/* Item: a row of x. */
GM_KERNEL void gm_k_sum_cols(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y,
                             gm_u64 n GM_ITEM_PARAMS)
{
    if (GM_ID(0) < count)
        y[GM_ID(0)] = gm_f32_canonical(gm_sum_f32(x + GM_ID(0) * n, n));
}

/* Whether a tap with this index exists. A table fills its shorter rows with others. */
GM_FN bool gm_resample_has(float index, gm_u64 before)
{
    return index >= 0.0f && index < (float)before;
}

GM_KERNEL void gm_k_resample(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *table,
                             GM_GLOBAL float *y, gm_u64 n, gm_u64 before, gm_u64 after,
                             gm_u64 inner, gm_u64 taps GM_ITEM_PARAMS)
{
    gm_u64 col = GM_ID(0), row = GM_ID(1);
    if (col >= count)
        return;
    GM_GLOBAL const float *from =
        x + (row / inner / after * before * inner + row % inner) * n + col;
    GM_GLOBAL const float *tap = table + row / inner % after * 2 * taps;
    struct gm_dot dot;
    gm_dot_begin(&dot);
    for (gm_u64 k = 0; k < taps; k++, tap += 2) {
        if (gm_resample_has(tap[0], before))
            gm_dot_term(&dot, k, tap[1], from[gm_f32_to_u32(tap[0]) * inner * n]);
    }
    y[row * n + col] = gm_f32_canonical(gm_dot_end(&dot));
}

#endif
