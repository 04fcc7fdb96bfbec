/* The maximum and the sums of a row, by `items` of a group of 256: either by a set of 32, for a row
   of one block of the Sum rule, or by all, for a row of up to GM_ROWS_BLOCKS. All items of the
   group call, and each gets the result of its row. */
#ifndef GM_KERNELS_GROUPS_ROWS_H
#define GM_KERNELS_GROUPS_ROWS_H

#include "kernels/groups/lanes.h"
#include "kernels/num/exp.h"

/* `room` has this many floats at a multiple of 16 bytes, and one more for each block of a row that
   all items share. */
#define GM_ROWS_ROOM   (8 * GM_LANES_PITCH)
#define GM_ROWS_BLOCKS 1024u

/* A sum's terms are x, x * w, or exp(x - m). */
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

/* Returns the sum of the block that begins at `begin`, or +0 for one beyond the row. */
GM_FN float gm_rows_block(gm_u32 terms, GM_GLOBAL const float *x, GM_GLOBAL const float *w, float m,
                          gm_u32 begin, gm_u32 n, GM_LOCAL_MEM float *lanes)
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

/* If all items share a row of one block, a sum of -0 becomes +0, which exponentials never need. */
GM_FN float gm_rows_sum(gm_u32 terms, GM_GLOBAL const float *x, GM_GLOBAL const float *w, float m,
                        gm_u32 n, gm_u32 items, GM_LOCAL_MEM float *room)
{
    gm_u32 set = GM_LOCAL_ID / 32;
    gm_u32 lane = GM_LOCAL_ID % 32;
    GM_LOCAL_MEM float *lanes = room + set * GM_LANES_PITCH;
    if (items == 32)
        return gm_rows_block(terms, x, w, m, 0, n, lanes);
    GM_LOCAL_MEM float *sums = room + GM_ROWS_ROOM;
    gm_u32 blocks = (n + GM_SUM_BLOCK - 1) / GM_SUM_BLOCK;
    for (gm_u32 first = 0; first < blocks; first += 8) {
        float sum = gm_rows_block(terms, x, w, m, (first + set) * GM_SUM_BLOCK, n, lanes);
        if (lane == 0)
            sums[first + set] = sum;
    }
    GM_BARRIER();
    /* The next level has a single block, which every set adds up. */
    float total = 0.0f;
    for (gm_u32 b = lane; b < blocks; b += 32)
        total += sums[b];
    return gm_lanes_sum(total, lanes, lane);
}

#endif
