/* Max pooling, a plane per item: windows in registers, and the gradient by scattering. */
#ifndef GM_KERNELS_VECTOR_POOL_CL
#define GM_KERNELS_VECTOR_POOL_CL

#include "kernels/vector/vector.h"

/* As gm_k_max_pool2d. Group: (plane). */
GM_VECTOR_KERNEL void gm_k_vector_max_pool2d(GM_GLOBAL const float *x, GM_GLOBAL float *y,
                                             GM_GLOBAL gm_u32 *index, gm_u64 h, gm_u64 w,
                                             gm_u64 kernel_h, gm_u64 kernel_w, gm_u64 stride_h,
                                             gm_u64 stride_w, gm_u64 oh_count,
                                             gm_u64 ow_count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    x += GM_GROUP(0) * h * w;
    y += GM_GROUP(0) * oh_count * ow_count;
    index += GM_GROUP(0) * oh_count * ow_count;
    for (gm_u64 oh = 0; oh < oh_count; oh++) {
        for (gm_u64 ow = 0; ow < ow_count; ow++) {
            gm_u32 corner = (gm_u32)(oh * stride_h * w + ow * stride_w);
            gm_u32 at = corner;
            float best = x[corner];
            for (gm_u32 kh = 0; kh < (gm_u32)kernel_h; kh++) {
                for (gm_u32 kw = 0; kw < (gm_u32)kernel_w; kw++) {
                    gm_u32 i = corner + kh * (gm_u32)w + kw;
                    gm_u32 takes = gm_f32_argmax_takes(best, x[i]);
                    best = gm_f32_select(takes, x[i], best);
                    at = gm_u32_select(takes, i, at);
                }
            }
            y[oh * ow_count + ow] = gm_f32_canonical(gm_f32_max_end(best));
            index[oh * ow_count + ow] = at;
        }
    }
}

/* As gm_k_max_pool2d_grad, where a plane's windows lie in one segment of the dot rule or no two of
   them meet: then adding window by window is the rule's one chain. Group: (plane). */
GM_VECTOR_KERNEL void gm_k_vector_max_pool2d_grad(GM_GLOBAL const gm_u32 *index,
                                                  GM_GLOBAL const float *dy, GM_GLOBAL float *dx,
                                                  gm_u64 h, gm_u64 w, gm_u64 kernel_h,
                                                  gm_u64 kernel_w, gm_u64 stride_h, gm_u64 stride_w,
                                                  gm_u64 oh_count, gm_u64 ow_count GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    index += GM_GROUP(0) * oh_count * ow_count;
    dy += GM_GROUP(0) * oh_count * ow_count;
    dx += GM_GROUP(0) * h * w;
    for (gm_u64 i = 0; i < h * w; i++)
        dx[i] = 0.0f;
    for (gm_u64 oh = 0; oh < oh_count; oh++) {
        for (gm_u64 ow = 0; ow < ow_count; ow++) {
            gm_u64 at = index[oh * ow_count + ow];
            gm_u64 left = at - oh * stride_h * w; /* from the window's first row; may wrap */
            gm_u64 row = 0;
            while (row < kernel_h && left >= w) {
                left -= w;
                row++;
            }
            /* An index that is not under its window counts nowhere. */
            if (row < kernel_h && left - ow * stride_w < kernel_w && at < h * w)
                dx[at] += dy[oh * ow_count + ow];
        }
    }
    for (gm_u64 i = 0; i < h * w; i++)
        dx[i] = gm_f32_canonical(dx[i]);
}

#endif
