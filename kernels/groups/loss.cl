/* Cross entropy of long rows: a group of 256 items takes a row. */
#ifndef GM_KERNELS_GROUPS_LOSS_CL
#define GM_KERNELS_GROUPS_LOSS_CL

#include "kernels/groups/rows.h"
#include "kernels/loss.cl"

/* As gm_k_cross_entropy_rows, for rows of up to 1024 blocks. Group: a row. */
GM_GROUP_KERNEL(256) void gm_k_cross_entropy_lanes(GM_GLOBAL const float *x,
                                                   GM_GLOBAL const gm_u32 *target,
                                                   GM_GLOBAL float *m, GM_GLOBAL float *l,
                                                   GM_GLOBAL float *loss, GM_GLOBAL gm_u32 *used,
                                                   gm_u32 n GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float room[GM_ROWS_ROOM + GM_ROWS_BLOCKS];
    gm_u64 row = GM_GROUP(0);
    GM_GLOBAL const float *at = x + row * n;
    float best = gm_rows_max(at, n, 256, room);
    float total = gm_rows_sum(GM_ROWS_EXP, at, at, best, n, 256, room);
    if (GM_LOCAL_ID == 0) {
        gm_u32 t = target[row];
        m[row] = gm_f32_canonical(best);
        l[row] = gm_f32_canonical(total);
        used[row] = t != GM_LOSS_IGNORED;
        loss[row] = t == GM_LOSS_IGNORED ? 0.0f : gm_cross_entropy_row(at[t], best, total);
    }
}

/* Of the gradient. Group: (1024 columns, row); rows may begin at any multiple of 4 bytes. */
GM_GROUP_KERNEL(256) void gm_k_cross_entropy_grad_lanes(
    GM_GLOBAL const float *x, GM_GLOBAL const gm_u32 *target, GM_GLOBAL const float *m,
    GM_GLOBAL const float *l, GM_GLOBAL const float *dloss, GM_GLOBAL float *dx,
    gm_u32 n, gm_u32 dloss_step GM_GROUP_PARAMS)
{
    gm_u64 row = GM_GROUP(1);
    gm_u32 first = (gm_u32)GM_GROUP(0) * 1024 + GM_LOCAL_ID;
    gm_u32 t = target[row];
    float best = m[row];
    float sum = l[row];
    float scale = dloss[row * dloss_step];
    float v[4];
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        v[j] = first + 256 * j < n ? x[row * n + first + 256 * j] : 0.0f;
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++) {
        gm_u32 i = first + 256 * j;
        float y = gm_cross_entropy_dx(v[j], best, sum, i == t, t == GM_LOSS_IGNORED, scale);
        if (i < n)
            dx[row * n + i] = y;
    }
}

#endif
