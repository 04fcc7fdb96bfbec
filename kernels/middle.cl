/* Trimmed means of rows, which no single outlier can move far. */
#ifndef GM_KERNELS_MIDDLE_CL
#define GM_KERNELS_MIDDLE_CL

#include "kernels/num/bits.h"

/* Returns an integer that sorts like the float: -infinity ... -0, +0 ... infinity, and any NaN
   last. */
GM_FN gm_u32 gm_f32_sort_key(float x)
{
    gm_u32 bits = gm_f32_bits(x);
    gm_u32 key = bits ^ ((0u - (bits >> 31)) | GM_F32_SIGN);
    return gm_u32_select(gm_f32_is_nan(x), 0xffffffffu, key);
}

/* Returns 1 unless the weight is +0 or -0. */
GM_FN gm_u32 gm_f32_is_nonzero(float w)
{
    return (gm_u32)((gm_f32_bits(w) & ~GM_F32_SIGN) != 0u);
}

/* Returns how many of the row's n elements sort before x[i], counting only those whose weight in w
   is not zero. */
GM_FN gm_u64 gm_middle_sorted_rank(GM_GLOBAL const float *x, GM_GLOBAL const float *w, gm_u64 n,
                                   gm_u64 i)
{
    gm_u32 place = gm_f32_sort_key(x[i]);
    gm_u64 before = 0;
    for (gm_u64 j = 0; j < n; j++) {
        gm_u32 other = gm_f32_sort_key(x[j]);
        before += gm_f32_is_nonzero(w[j]) &
                  ((gm_u32)(other < place) | ((gm_u32)(other == place) & (gm_u32)(j < i)));
    }
    return before;
}

/* Computes the trimmed mean of each row of x (R, n), with one thread per row. */
GM_KERNEL void gm_k_middle(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const float *w,
                           GM_GLOBAL float *y, gm_u64 n, gm_u64 percent GM_ITEM_PARAMS)
{
    gm_u64 row = GM_ID(0);
    if (row >= count)
        return;
    gm_u64 there = 0;
    for (gm_u64 i = 0; i < n; i++)
        there += gm_f32_is_nonzero(w[i]);
    gm_u64 cut = there * percent / 100;
    /* Keep at least the middle one or two elements, which gives the median. */
    if (2 * cut >= there && there > 0)
        cut = (there - 1) / 2;
    float sum = 0.0f;
    for (gm_u64 i = 0; i < n; i++) {
        gm_u64 before = gm_middle_sorted_rank(x + row * n, w, n, i);
        if (gm_f32_is_nonzero(w[i]) && before >= cut && before < there - cut)
            sum += x[row * n + i];
    }
    y[row] = there == 0 ? 0.0f : gm_f32_canonical(GM_DIV(sum, (float)(gm_u32)(there - 2 * cut)));
}

#endif
