/* These GPU kernels permute the axes of tensors with fewer than 2^31 elements, so that indices fit
   in 32 bits. A work-group moves 1024 elements, and both its reads and writes are coalesced. */
#ifndef GM_KERNELS_GROUPS_PERMUTE_CL
#define GM_KERNELS_GROUPS_PERMUTE_CL

#include "kernels/num/bits.h"

/* Transposes matrices in tiles of 1024 elements, through local memory. A tile has 2^row_bits rows
   of x, from 2 to 512, so that a narrow matrix fills it too. The work-group's two indices select
   the tile and the matrix. */
GM_GROUP_KERNEL(256) void gm_k_permute_tiles(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                             gm_u32 rows, gm_u32 cols,
                                             gm_u32 row_bits GM_GROUP_PARAMS)
{
    GM_LOCAL float tile[1024 + 512];
    gm_u32 col_bits = 10 - row_bits;
    gm_u32 height = 1u << row_bits;
    gm_u32 width = 1u << col_bits;
    gm_u32 pitch = width + 1; /* An odd pitch avoids bank conflicts when a column is read. */
    gm_u32 across = (cols + width - 1) >> col_bits;
    gm_u32 top = (gm_u32)GM_GROUP(0) / across * height;
    gm_u32 left = (gm_u32)GM_GROUP(0) % across * width;
    gm_u32 first = (gm_u32)GM_GROUP(1) * rows * cols;
    GM_UNROLL
    for (gm_u32 turn = 0; turn < 4; turn++) {
        gm_u32 at = turn * 256 + GM_LOCAL_ID;
        gm_u32 i = at >> col_bits;
        gm_u32 j = at & (width - 1);
        if (top + i < rows && left + j < cols)
            tile[i * pitch + j] = x[first + (top + i) * cols + left + j];
    }
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 turn = 0; turn < 4; turn++) {
        gm_u32 at = turn * 256 + GM_LOCAL_ID;
        gm_u32 i = at & (height - 1);
        gm_u32 j = at >> row_bits;
        if (top + i < rows && left + j < cols)
            y[first + (left + j) * rows + top + i] = gm_f32_canonical(tile[i * pitch + j]);
    }
}

/* Swaps two axes whose cells are contiguous runs of a multiple of four elements, such as attention
   heads. Each work-item moves one vector of four floats, which is the unit of `inner` and
   `count`. */
GM_GROUP_KERNEL(256) void gm_k_permute_fours(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                             gm_u32 rows, gm_u32 cols, gm_u32 inner,
                                             gm_u32 count GM_GROUP_PARAMS)
{
    gm_u32 at = (gm_u32)GM_GROUP(0) * 256 + GM_LOCAL_ID;
    if (at >= count)
        return;
    gm_u32 line = at / inner / rows;
    gm_u32 cell = (line / cols * rows + at / inner % rows) * cols + line % cols;
    gm_f4 v = ((GM_GLOBAL const gm_f4 *)x)[cell * inner + at % inner];
    ((GM_GLOBAL gm_f4 *)y)[at] = GM_F4(gm_f32_canonical(v.x), gm_f32_canonical(v.y),
                                       gm_f32_canonical(v.z), gm_f32_canonical(v.w));
}

#endif
