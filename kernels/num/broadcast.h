/* One element of the operations that broadcast a smaller operand v over the rows of a matrix. */
#ifndef GM_KERNELS_NUM_BROADCAST_H
#define GM_KERNELS_NUM_BROADCAST_H

#include "kernels/num/bits.h"

#define GM_COMBINE_ADD  0u
#define GM_COMBINE_MUL  1u
#define GM_COMBINE_DIV  2u
#define GM_COMBINE_KEEP 3u /* x where v > 0, and +0 elsewhere */

/* Returns the row of v, which has `v_rows`, that belongs to a row of the result. */
GM_FN gm_u64 gm_broadcast_row(gm_u64 row, gm_u64 count, gm_u64 inner, gm_u64 v_rows)
{
    return v_rows == 1 ? 0 : (row / (count * inner) * inner + row % inner) % v_rows;
}

GM_FN float gm_f32_combine(float x, float v, gm_u32 how)
{
    return gm_f32_canonical(how == GM_COMBINE_ADD   ? x + v
                            : how == GM_COMBINE_MUL ? x * v
                            : how == GM_COMBINE_DIV ? GM_DIV(x, v)
                                                    : gm_f32_select(v > 0.0f, x, 0.0f));
}

/* The bits of `outcomes` stand for less, equal, greater and unordered, from the lowest on. */
GM_FN float gm_f32_compare(float x, float v, gm_u32 outcomes)
{
    gm_u32 outcome = (gm_u32)(x < v) | (gm_u32)(x == v) << 1 | (gm_u32)(x > v) << 2;
    return gm_f32_select(((outcome | (gm_u32)(outcome == 0) << 3) & outcomes) != 0, 1.0f, 0.0f);
}

#endif
