/* The first level of sums over all elements: 32 lanes of a group take a block of 4096. */
#ifndef GM_KERNELS_GROUPS_SUM_CL
#define GM_KERNELS_GROUPS_SUM_CL

#include "kernels/groups/lanes.h"

/* y (blocks) from x (n). Group: 8 blocks; those beyond the last do the last again. */
GM_FN void gm_sum_group(gm_u64 group, GM_LOCAL_MEM float *sets, GM_GLOBAL const float *x,
                        GM_GLOBAL float *y, gm_u64 n, bool squares)
{
    gm_u32 lane = GM_LOCAL_ID % 32;
    gm_u64 block = gm_lanes_row(group, (n + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK);
    GM_GLOBAL const float *at = x + block * GM_SUM_BLOCK;
    gm_u32 size = gm_sum_block_size(n, block * GM_SUM_BLOCK);
    float total = 0.0f;
    for (gm_u32 i = lane; i < size; i += 32)
        total = squares ? GM_FMA(at[i], at[i], total) : total + at[i];
    total = gm_lanes_sum(total, sets + GM_LOCAL_ID / 32 * GM_LANES_PITCH, lane);
    if (lane == 0)
        y[block] = gm_f32_canonical(total);
}

GM_GROUP_KERNEL(256) void gm_k_sum_lanes(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                         gm_u64 n GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float sets[8 * GM_LANES_PITCH];
    gm_sum_group(GM_GROUP(0), sets, x, y, n, false);
}

GM_GROUP_KERNEL(256) void gm_k_sum_squares_lanes(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                                 gm_u64 n GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float sets[8 * GM_LANES_PITCH];
    gm_sum_group(GM_GROUP(0), sets, x, y, n, true);
}

/* Of (x - t)^2. */
GM_GROUP_KERNEL(256) void gm_k_mse_lanes(GM_GLOBAL const float *x, GM_GLOBAL const float *t,
                                         GM_GLOBAL float *y, gm_u64 n GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float sets[8 * GM_LANES_PITCH];
    gm_u32 lane = GM_LOCAL_ID % 32;
    gm_u64 block = gm_lanes_row(GM_GROUP(0), (n + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK);
    gm_u64 first = block * GM_SUM_BLOCK;
    gm_u32 size = gm_sum_block_size(n, first);
    float total = 0.0f;
    for (gm_u32 i = lane; i < size; i += 32) {
        float d = x[first + i] - t[first + i];
        total = GM_FMA(d, d, total);
    }
    total = gm_lanes_sum(total, sets + GM_LOCAL_ID / 32 * GM_LANES_PITCH, lane);
    if (lane == 0)
        y[block] = gm_f32_canonical(total);
}

#endif
