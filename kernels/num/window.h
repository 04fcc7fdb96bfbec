/* The geometry of windows over images with the channels last, which convolution and pooling share.
   A pixel of x and a position of y are numbered through all samples, row by row. */
#ifndef GM_KERNELS_NUM_WINDOW_H
#define GM_KERNELS_NUM_WINDOW_H

#include "kernels/dialect.h"

/* x is (N, h, w, c), and y is (N, oh, ow, o). */
struct gm_window {
    gm_u32 h, w, c, oh, ow, o, kh, kw;
    gm_u32 stride_h, stride_w, pad_h, pad_w, dilation_h, dilation_w, groups;
};

#define GM_WINDOW_PARAMS                                                                           \
    gm_u32 h, gm_u32 w, gm_u32 c, gm_u32 oh, gm_u32 ow, gm_u32 o, gm_u32 kh, gm_u32 kw,            \
        gm_u32 stride_h, gm_u32 stride_w, gm_u32 pad_h, gm_u32 pad_w, gm_u32 dilation_h,           \
        gm_u32 dilation_w, gm_u32 groups
#define GM_WINDOW_GIVEN                                                                            \
    h, w, c, oh, ow, o, kh, kw, stride_h, stride_w, pad_h, pad_w, dilation_h, dilation_w, groups

/* The passes of a convolution. */
#define GM_WINDOW_FORWARD 0u
#define GM_WINDOW_BIASED  1u
#define GM_WINDOW_GRAD_X  2u
#define GM_WINDOW_GRAD_W  3u

#define GM_WINDOW_OUTSIDE                                                                          \
    (-1)                       /* The tap reads padding, or belongs to a window beyond the image.  \
                                */
#define GM_WINDOW_BETWEEN (-2) /* The stride steps over this pair of a pixel and a tap. */

struct gm_window_place {
    gm_i64 sample, row, col;
};

GM_FN struct gm_window_place gm_window_place_of(gm_u64 number, gm_u32 rows, gm_u32 cols)
{
    struct gm_window_place place = {(gm_i64)(number / cols / rows), (gm_i64)(number / cols % rows),
                                    (gm_i64)(number % cols)};
    return place;
}

/* Returns the pixel that tap (i, j) of the window at a position reads, or GM_WINDOW_OUTSIDE. */
GM_FN gm_i64 gm_window_pixel(struct gm_window s, struct gm_window_place at, gm_u32 i, gm_u32 j)
{
    gm_i64 row = at.row * s.stride_h + (gm_i64)i * s.dilation_h - s.pad_h;
    gm_i64 col = at.col * s.stride_w + (gm_i64)j * s.dilation_w - s.pad_w;
    return row < 0 || row >= s.h || col < 0 || col >= s.w ? GM_WINDOW_OUTSIDE
                                                          : (at.sample * s.h + row) * s.w + col;
}

/* Returns the position whose tap (i, j) reads a pixel, or one of the two negative numbers above. */
GM_FN gm_i64 gm_window_position(struct gm_window s, struct gm_window_place at, gm_u32 i, gm_u32 j)
{
    gm_i64 row = at.row + s.pad_h - (gm_i64)i * s.dilation_h;
    gm_i64 col = at.col + s.pad_w - (gm_i64)j * s.dilation_w;
    if (s.stride_h > 1 || s.stride_w > 1) {
        if (row % s.stride_h != 0 || col % s.stride_w != 0)
            return GM_WINDOW_BETWEEN;
        row /= s.stride_h;
        col /= s.stride_w;
    }
    return row < 0 || row >= s.oh || col < 0 || col >= s.ow ? GM_WINDOW_OUTSIDE
                                                            : (at.sample * s.oh + row) * s.ow + col;
}

#endif
