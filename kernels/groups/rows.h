/* These functions compute a row's maximum or sum in a work-group of 256. `items` work-items share a
   row: either 32, if it fits in one summation block (GM_SUM_BLOCK elements), or all 256, for up to
   GM_ROWS_BLOCKS blocks. Every work-item of the group must call, and gets its row's result. */
#ifndef GM_KERNELS_GROUPS_ROWS_H
#define GM_KERNELS_GROUPS_ROWS_H

#include "kernels/groups/lanes.h"
#include "kernels/num/exp.h"

/* The scratch array `room` must be 16-byte aligned and hold this many floats. If the whole
   work-group shares a row, it needs one more float for each summation block of that row. */
#define GM_ROWS_ROOM   (8 * GM_LANES_PITCH)
#define GM_ROWS_BLOCKS 1024u

/* These values of `terms` select what gm_rows_sum() adds up: x, x * w, or exp(x - m). */
#define GM_ROWS_PLAIN    0u
#define GM_ROWS_PRODUCTS 1u
#define GM_ROWS_EXP      2u

GM_FN float gm_rows_max(GM_GLOBAL const float *x, gm_u32 n, gm_u32 items, GM_LOCAL_MEM float *room)
{
    gm_u32 item = GM_LOCAL_ID;
    gm_u32 place = item % items;
    float best = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN);
    for (gm_u32 i = place; i < n; i += items)
        best = gm_f32_max(best, x[i]);
    room[item] = best;
    GM_BARRIER();
    for (gm_u32 w = items / 2; w > 0; w /= 2) {
        if (place < w)
            room[item] = gm_f32_max(room[item], room[item + w]);
        GM_BARRIER();
    }
    best = gm_f32_max_end(room[item - place]);
    GM_BARRIER();
    return best;
}

/* Returns the sum of the row's GM_SUM_BLOCK terms from index `begin` on, computed by 32 work-items.
   A block is cut off at the row's end, and one that lies beyond it gives +0. */
GM_FN float gm_rows_block_sum(gm_u32 terms, GM_GLOBAL const float *x, GM_GLOBAL const float *w,
                              float m, gm_u32 begin, gm_u32 n, GM_LOCAL_MEM float *lanes)
{
    gm_u32 lane = GM_LOCAL_ID % 32;
    gm_u32 end = begin + GM_SUM_BLOCK < n ? begin + GM_SUM_BLOCK : n;
    float total = 0.0f;
    for (gm_u32 i = begin + lane; i < end; i += 32) {
        if (terms == GM_ROWS_PRODUCTS)
            total = GM_FMA(x[i], w[i], total);
        else
            total += terms == GM_ROWS_EXP ? gm_f32_exp(x[i] - m) : x[i];
    }
    return gm_lanes_sum(total, lanes, lane);
}

/* Returns the sum of a row's terms. If all 256 work-items share a row of a single block, a sum of
   -0 comes out as +0. That is harmless for a sum of exponentials, which is never -0. */
GM_FN float gm_rows_sum(gm_u32 terms, GM_GLOBAL const float *x, GM_GLOBAL const float *w, float m,
                        gm_u32 n, gm_u32 items, GM_LOCAL_MEM float *room)
{
    gm_u32 set = GM_LOCAL_ID / 32;
    gm_u32 lane = GM_LOCAL_ID % 32;
    GM_LOCAL_MEM float *lanes = room + set * GM_LANES_PITCH;
    if (items == 32)
        return gm_rows_block_sum(terms, x, w, m, 0, n, lanes);
    GM_LOCAL_MEM float *sums = room + GM_ROWS_ROOM;
    gm_u32 blocks = (n + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK;
    for (gm_u32 first = 0; first < blocks; first += 8) {
        float sum = gm_rows_block_sum(terms, x, w, m, (first + set) * GM_SUM_BLOCK, n, lanes);
        if (lane == 0)
            sums[first + set] = sum;
    }
    GM_BARRIER();
    /* The blocks' sums fit in one block, which each set of 32 work-items adds up for itself. */
    float total = 0.0f;
    for (gm_u32 b = lane; b < blocks; b += 32)
        total += sums[b];
    return gm_lanes_sum(total, lanes, lane);
}

#endif
