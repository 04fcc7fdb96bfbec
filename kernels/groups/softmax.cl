/* These GPU kernels compute softmax and its gradient. A row that fits in one summation block (4096
   elements) gets 32 work-items, so a work-group takes 8 rows. A longer row, of up to 1024 blocks,
   gets a whole work-group. The pass that writes the results rereads the row, from the cache. */
#ifndef GM_KERNELS_GROUPS_SOFTMAX_CL
#define GM_KERNELS_GROUPS_SOFTMAX_CL

#include "kernels/groups/rows.h"
#include "kernels/softmax.cl"

/* Returns n, or 0 beyond the last row, where work-items only take part in the barriers. They must
   not repeat the last row instead, because its output may overwrite its input. */
GM_FN gm_u32 gm_softmax_row_length(gm_u64 row, gm_u64 rows, gm_u32 n)
{
    return row < rows ? n : 0;
}

GM_FN void gm_softmax_row(GM_GLOBAL const float *x, GM_GLOBAL float *y, GM_GLOBAL float *m,
                          GM_GLOBAL float *l, gm_u64 row, gm_u32 n, gm_u32 is_log, gm_u32 items,
                          GM_LOCAL_MEM float *room)
{
    gm_u64 first = row * n;
    float best = gm_rows_max(x + first, n, items, room);
    float total = gm_rows_sum(GM_ROWS_EXP, x + first, x + first, best, n, items, room);
    float norm = gm_softmax_normalizer(total, is_log);
    for (gm_u32 i = GM_LOCAL_ID % items; i < n; i += items)
        y[first + i] = gm_softmax_output(x[first + i], best, norm, is_log);
    if (n > 0 && GM_LOCAL_ID % items == 0) {
        m[row] = gm_f32_canonical(best);
        l[row] = gm_f32_canonical(total);
    }
}

GM_GROUP_KERNEL(256) void gm_k_softmax_lanes(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                             GM_GLOBAL float *m, GM_GLOBAL float *l, gm_u64 rows,
                                             gm_u32 n, gm_u32 is_log GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float room[GM_ROWS_ROOM];
    gm_u64 row = GM_GROUP(0) * 8 + GM_LOCAL_ID / 32;
    gm_softmax_row(x, y, m, l, row, gm_softmax_row_length(row, rows, n), is_log, 32, room);
}

GM_GROUP_KERNEL(256) void gm_k_softmax_blocks(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                              GM_GLOBAL float *m, GM_GLOBAL float *l, gm_u32 n,
                                              gm_u32 is_log GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float room[GM_ROWS_ROOM + GM_ROWS_BLOCKS];
    gm_softmax_row(x, y, m, l, GM_GROUP(0), n, is_log, 256, room);
}

GM_FN void gm_softmax_grad_row(GM_GLOBAL const float *y, GM_GLOBAL const float *dy,
                               GM_GLOBAL float *dx, GM_GLOBAL float *s, gm_u64 row, gm_u32 n,
                               gm_u32 is_log, gm_u32 items, GM_LOCAL_MEM float *room)
{
    gm_u64 first = row * n;
    gm_u32 terms = is_log ? GM_ROWS_PLAIN : GM_ROWS_PRODUCTS;
    float total = gm_rows_sum(terms, dy + first, y + first, 0.0f, n, items, room);
    for (gm_u32 i = GM_LOCAL_ID % items; i < n; i += items)
        dx[first + i] = gm_softmax_dx(y[first + i], dy[first + i], total, is_log);
    if (n > 0 && GM_LOCAL_ID % items == 0)
        s[row] = gm_f32_canonical(total);
}

GM_GROUP_KERNEL(256) void gm_k_softmax_grad_lanes(GM_GLOBAL const float *y,
                                                  GM_GLOBAL const float *dy, GM_GLOBAL float *dx,
                                                  GM_GLOBAL float *s, gm_u64 rows, gm_u32 n,
                                                  gm_u32 is_log GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float room[GM_ROWS_ROOM];
    gm_u64 row = GM_GROUP(0) * 8 + GM_LOCAL_ID / 32;
    gm_softmax_grad_row(y, dy, dx, s, row, gm_softmax_row_length(row, rows, n), is_log, 32, room);
}

GM_GROUP_KERNEL(256) void gm_k_softmax_grad_blocks(GM_GLOBAL const float *y,
                                                   GM_GLOBAL const float *dy, GM_GLOBAL float *dx,
                                                   GM_GLOBAL float *s, gm_u32 n,
                                                   gm_u32 is_log GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float room[GM_ROWS_ROOM + GM_ROWS_BLOCKS];
    gm_softmax_grad_row(y, dy, dx, s, GM_GROUP(0), n, is_log, 256, room);
}

#endif
