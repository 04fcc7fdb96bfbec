/* Moving elements. Work-item: one element, or (column, row). */
#ifndef GM_KERNELS_MOVE_CL
#define GM_KERNELS_MOVE_CL

#include "kernels/num/int4.h"
#include "kernels/num/quant.h"

GM_KERNEL void gm_k_copy_f32(gm_u64 count, GM_GLOBAL const float *x,
                             GM_GLOBAL float *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_f32_canonical(x[i]);
}

GM_KERNEL void gm_k_copy_u32(gm_u64 count, GM_GLOBAL const gm_u32 *x,
                             GM_GLOBAL gm_u32 *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = x[i];
}

/* Words x_first, ... of x become words y_first, ... of y. */
GM_KERNEL void gm_k_copy_words(gm_u64 count, GM_GLOBAL const gm_u32 *x, GM_GLOBAL gm_u32 *y,
                               gm_u64 x_first, gm_u64 y_first GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[y_first + i] = x[x_first + i];
}

GM_KERNEL void gm_k_copy_u8(gm_u64 count, GM_GLOBAL const unsigned char *x,
                            GM_GLOBAL unsigned char *y GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = x[i];
}

/* Weights in bf16, f16, NF4 or Q8 as f32: `count` of each row, from `first` on. */
GM_KERNEL void gm_k_widen(gm_u64 count, GM_GLOBAL const unsigned short *x, GM_GLOBAL float *y,
                          gm_u64 x_cols, gm_u64 first, gm_u32 format GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 row = GM_ID(1);
    if (i < count)
        y[row * count + i] = gm_weight_at(x, row * x_cols + first + i, format);
}

/* Columns x_first, ... of x (R, x_cols) become columns y_first, ... of y (R, y_cols): slices one
   way, concatenates the other. */
GM_KERNEL void gm_k_copy_cols(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y,
                              gm_u64 x_cols, gm_u64 x_first, gm_u64 y_cols,
                              gm_u64 y_first GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 row = GM_ID(1);
    if (i < count)
        y[row * y_cols + y_first + i] = gm_f32_canonical(x[row * x_cols + x_first + i]);
}

/* x (a, rows, cols, inner) becomes y (a, cols, rows, inner). A work-item has one element of y, as a
   matrix of rows * inner columns. */
GM_KERNEL void gm_k_permute(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL float *y, gm_u64 rows,
                            gm_u64 cols, gm_u64 inner GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 line = GM_ID(1);
    gm_u64 cell = (line / cols * rows + i / inner) * cols + line % cols;
    if (i < count)
        y[line * rows * inner + i] = gm_f32_canonical(x[cell * inner + i % inner]);
}

/* Work-item: one word. The eight items of a block each find its scale, from the same addresses at
   the same time, so x comes from memory once and no scratch memory is needed. */
GM_KERNEL void gm_k_pack_int4(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *packed,
                              gm_u64 n GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        packed[i] = gm_int4_word_at(x, n, i);
}

GM_KERNEL void gm_k_unpack_int4(gm_u64 count, GM_GLOBAL const gm_u32 *packed, GM_GLOBAL float *y,
                                gm_u64 start GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        y[i] = gm_int4_element_at(packed + start, i);
}

#endif
