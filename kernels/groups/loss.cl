/* Cross entropy of long rows: a group of 256 items takes a row. */
#ifndef GM_KERNELS_GROUPS_LOSS_CL
#define GM_KERNELS_GROUPS_LOSS_CL

#include "kernels/groups/lanes.h"
#include "kernels/loss.cl"

#define GM_LOSS_BLOCKS 1024u /* a row's blocks of the Sum rule have room in local memory */

/* As gm_k_cross_entropy_rows, for rows of up to 1024 blocks. Group: a row. */
GM_GROUP_KERNEL(256) void gm_k_cross_entropy_lanes(GM_GLOBAL const float *x,
                                                   GM_GLOBAL const gm_u32 *target,
                                                   GM_GLOBAL float *m, GM_GLOBAL float *l,
                                                   GM_GLOBAL float *loss, GM_GLOBAL gm_u32 *used,
                                                   gm_u32 n GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float sets[8 * GM_LANES_PITCH];
    GM_LOCAL float sums[GM_LOSS_BLOCKS];
    gm_u32 item = GM_LOCAL_ID;
    gm_u32 set = item / 32;
    gm_u32 lane = item % 32;
    gm_u64 row = GM_GROUP(0);
    GM_GLOBAL const float *at = x + row * n;
    GM_LOCAL_MEM float *lanes = sets + set * GM_LANES_PITCH;

    float best = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN);
    for (gm_u32 i = item; i < n; i += 256)
        best = gm_f32_max(best, at[i]);
    sums[item] = best;
    GM_BARRIER();
    for (gm_u32 w = 128; w > 0; w /= 2) {
        if (item < w)
            sums[item] = gm_f32_max(sums[item], sums[item + w]);
        GM_BARRIER();
    }
    best = gm_f32_max_end(sums[0]);
    GM_BARRIER();

    gm_u32 blocks = (n + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK;
    for (gm_u32 first = 0; first < blocks; first += 8) {
        gm_u32 block = first + set;
        gm_u32 begin = block * GM_SUM_BLOCK;
        gm_u32 end = n - begin < GM_SUM_BLOCK ? n : begin + GM_SUM_BLOCK;
        float total = 0.0f;
        if (block < blocks) {
            for (gm_u32 i = begin + lane; i < end; i += 32)
                total += gm_f32_exp(at[i] - best);
        }
        total = gm_lanes_sum(total, lanes, lane);
        if (block < blocks && lane == 0)
            sums[block] = total;
    }
    GM_BARRIER();
    /* The next level has a single block; every set adds it up. No sum here is -0, so a lone block
       stays as it is. */
    float total = 0.0f;
    for (gm_u32 b = lane; b < blocks; b += 32)
        total += sums[b];
    total = gm_lanes_sum(total, lanes, lane);
    if (item == 0) {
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
