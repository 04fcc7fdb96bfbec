/* A tiled GPU version of gm_k_expert_matmul, in f32 (see experts.h). */
#ifndef GM_KERNELS_GROUPS_EXPERTS_CL
#define GM_KERNELS_GROUPS_EXPERTS_CL

#include "kernels/groups/experts.h"

/* Sorts the rows by expert, with one thread block per expert. Each thread counts its share of the
   rows, and then lists those of the block's expert after the earlier threads' rows. */
GM_GROUP_KERNEL(256)
void gm_k_expert_sort(GM_GLOBAL const gm_u32 *index, GM_GLOBAL gm_u32 *sorted, gm_u32 m,
                      gm_u32 experts GM_GROUP_PARAMS)
{
    GM_LOCAL gm_u32 below[256], own[256];
    const gm_u32 expert = (gm_u32)GM_GROUP(0), item = GM_LOCAL_ID;
    gm_u32 less = 0, equal = 0, start = 0, at = 0;
    for (gm_u32 row = item; row < m; row += 256) {
        less += index[row] < expert;
        equal += index[row] == expert;
    }
    below[item] = less;
    own[item] = equal;
    GM_BARRIER();
    for (gm_u32 other = 0; other < 256; other++) {
        start += below[other];
        at += other < item ? own[other] : 0;
    }
    for (gm_u32 row = item; row < m; row += 256) {
        if (index[row] == expert)
            sorted[start + at++] = row;
    }
    if (item == 0)
        sorted[m + expert] = start;
    if (item == 0 && expert == 0)
        sorted[m + experts] = m;
}

#define GM_EX_PITCH 68u /* the stride in shared memory between consecutive indices along K */

GM_FN void gm_ex_piece_store(GM_LOCAL_MEM float *step, const float v[8], gm_u32 which,
                             gm_u32 turned)
{
    const struct gm_ex_piece p = gm_ex_piece_position(which, turned);
    GM_UNROLL
    for (gm_u32 j = 0; j < 8; j++)
        step[p.term * GM_EX_PITCH + p.line + j * (turned ? 1 : GM_EX_PITCH)] = v[j];
}

/* Accumulates one step of 32 along K, for this thread's eight rows from `row` on and four columns
   from `col` on. */
GM_FN void gm_ex_products_accumulate(float chain[8][4], GM_LOCAL_MEM const float *left,
                                     GM_LOCAL_MEM const float *right, gm_u32 row, gm_u32 col)
{
    for (gm_u32 k = 0; k < 32 * GM_EX_PITCH; k += GM_EX_PITCH) {
        float a[8], b[4];
        gm_tile_four(a, *(GM_LOCAL_MEM const gm_f4 *)(left + k + row));
        gm_tile_four(a + 4, *(GM_LOCAL_MEM const gm_f4 *)(left + k + row + 4));
        gm_tile_four(b, *(GM_LOCAL_MEM const gm_f4 *)(right + k + col));
        GM_UNROLL
        for (gm_u32 e = 0; e < 32; e++)
            chain[e / 4][e % 4] = GM_FMA(a[e / 4], b[e % 4], chain[e / 4][e % 4]);
    }
}

GM_GROUP_KERNEL(128) void gm_k_expert_tiles(GM_GLOBAL const float *a, GM_EX_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float left[32 * GM_EX_PITCH], right[32 * GM_EX_PITCH];
    GM_LOCAL float nf4[16];
    GM_LOCAL gm_u32 rows[GM_EX_ROWS];
    const struct gm_ex_tile tile = gm_ex_tile_of(GM_EX_GIVEN, (gm_u32)GM_GROUP(1));
    const struct gm_tile_out out = {y, y, m, n, n % 4 == 0, 0};
    const gm_u32 first = (gm_u32)GM_GROUP(0) * 64;
    const gm_u32 row = GM_LOCAL_ID / 16 * 8, col = GM_LOCAL_ID % 16 * 4;
    const gm_u32 end = tile.count == 0 ? 0 : terms;
    float chain[8][4] = {{0.0f}};
    gm_ex_tile_setup(GM_EX_GIVEN, &tile, rows, nf4);
    for (gm_u32 term = 0; term < end; term += 32) {
        for (gm_u32 which = 0; which < 2; which++) {
            float v[8];
            gm_ex_left_read(v, a, GM_EX_GIVEN, rows, nf4, term, which);
            gm_ex_piece_store(left, v, which, 0);
            gm_ex_right_read(v, GM_EX_GIVEN, &tile, nf4, first, term, which);
            gm_ex_piece_store(right, v, which, turned);
        }
        GM_BARRIER();
        if (row < tile.count)
            gm_ex_products_accumulate(chain, left, right, row, col);
        GM_BARRIER();
        if ((term + 32) % GM_DOT_SEGMENT != 0 && term + 32 < end)
            continue;
        GM_UNROLL
        for (gm_u32 i = 0; i < 8; i++) {
            gm_tile_close(GM_F4(chain[i][0], chain[i][1], chain[i][2], chain[i][3]), &out,
                          rows[row + i], first + col, term < GM_DOT_SEGMENT, 0);
            chain[i][0] = chain[i][1] = chain[i][2] = chain[i][3] = 0.0f;
        }
    }
}

#endif
