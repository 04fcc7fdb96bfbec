/* Depthwise convolutions with the channels last, in all three passes. The rows and terms are those
   of the implicit matmul (window_product.h), but a tile's 32 columns run across the groups, and
   each reads its own channel of the left operand. So neighbouring items read neighbouring bytes.
   The grid is (tiles, parts). */
#ifndef GM_KERNELS_GROUPS_WINDOW_DEPTHWISE_CL
#define GM_KERNELS_GROUPS_WINDOW_DEPTHWISE_CL

#include "kernels/groups/window_product.h"

#define GM_WD_COLS 32
#define GM_WD_STEP 8 /* The rows of one item are this far apart. */
#define GM_WD_ROWS 4 /* An item has the chains of this many rows in registers. */

/* Computes the segment [first, last) for the item's rows from `row` on. `channel` is the offset of
   the column's group in the left operand. */
GM_FN void gm_wd_rows_compute(GM_LOCAL_MEM const struct gm_wp *p,
                              GM_LOCAL_MEM const struct gm_wp_index *terms, gm_u32 row, gm_u32 col,
                              gm_u32 channel, gm_u32 first, gm_u32 last)
{
    float chain[GM_WD_ROWS] = {0.0f};
    for (gm_u32 k = 0; k < last - first; k++) {
        struct gm_wp_index term = terms[k];
        const float right = p->right[p->columns[col].right + term.other];
        term.offset += channel;
        GM_UNROLL
        for (gm_u32 i = 0; i < GM_WD_ROWS; i++)
            chain[i] = GM_FMA(gm_wp_left(p, row + i * GM_WD_STEP, term), right, chain[i]);
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_WD_ROWS; i++)
        gm_wp_add(p, row + i * GM_WD_STEP, col, chain[i], first, last);
}

GM_GROUP_KERNEL(256) void gm_k_window_depthwise(GM_WP_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL struct gm_wp_index terms[GM_DOT_SEGMENT];
    GM_LOCAL struct gm_wp p;
    const gm_u32 col = GM_LOCAL_ID % GM_WD_COLS, back = pass == GM_WINDOW_GRAD_X;
    GM_WP_BEGIN(p, GM_WD_COLS, 1);
    const gm_u32 number = p.place.col + col, end = p.k_last;
    const gm_u32 channel = back ? number * (o / groups) : number / (o / groups);
    gm_u32 first = p.k_first;
    do { /* A phase that no tap meets gets zeros. */
        const gm_u32 last = end - first < GM_DOT_SEGMENT ? end : first + GM_DOT_SEGMENT;
        for (gm_u32 k = GM_LOCAL_ID; k < last - first; k += 256)
            terms[k] = gm_wp_term(&p, first + k);
        GM_BARRIER();
        for (gm_u32 row = GM_LOCAL_ID / GM_WD_COLS;
             row < GM_WP_ROWS && p.place.row + row < p.m && number < p.n;
             row += GM_WD_ROWS * GM_WD_STEP)
            gm_wd_rows_compute(&p, terms, row, col, channel, first, last);
        GM_BARRIER();
        first = last;
    } while (first < end);
}

#endif
