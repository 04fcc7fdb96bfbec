/* Convolutions of the tensor profiles: matmuls (tensor.cu) whose right operand is an image seen
   through windows (kernels/groups/conv.h), which is laid down here.

   A term on padding is two zeros, of which tensor cores are given one. As with masks
   (tensor_attention_tile.h) that changes nothing while the other factor is finite; rows of a that
   have one that is not are computed again, from the terms that are there. */
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/conv.h"
#include "kernels/num/products.h"

#define GM_TV_SHAPE                                                                                \
    gm_u32 batch, gm_u32 c_count, gm_u32 h, gm_u32 w, gm_u32 o_count, gm_u32 kh_count,             \
        gm_u32 kw_count, gm_u32 oh_count, gm_u32 ow_count, gm_u32 stride_h, gm_u32 stride_w,       \
        gm_u32 pad_h, gm_u32 pad_w, gm_u32 flags
#define GM_TV_GIVEN                                                                                \
    batch, c_count, h, w, o_count, kh_count, kw_count, oh_count, ow_count, stride_h, stride_w,     \
        pad_h, pad_w, flags

/* y (columns, words) = b^T: its columns from `column_first` on, and of those the terms from
   `term_first` on. Group: (32 columns by 64 terms, 0). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_windows(const float *image, gm_u32 *y, GM_TV_SHAPE, gm_u32 column_first,
                         gm_u32 column_count, gm_u32 term_first, gm_u32 term_count GM_GROUP_PARAMS)
{
    __shared__ struct gm_conv c;
    __shared__ struct gm_conv_place places[32 + 64]; /* columns, terms */
    __shared__ gm_te_block turned;
    const gm_u32 words = gm_te_words(term_count), across = (words + 31) / 32;
    const gm_u32 column = blockIdx.x / across * 32, term = blockIdx.x % across * 64;
    const bool along = (flags & GM_CONV_GRAD_W) != 0; /* terms are neighbours in the image */
    (void)GM_GROUP(1);
    if (threadIdx.x == 0)
        c = gm_conv(nullptr, image, nullptr, nullptr, GM_TV_GIVEN, 0, 0, 0);
    __syncthreads();
    if (threadIdx.x < 32) {
        places[threadIdx.x] = gm_conv_column(&c, column_first + column + threadIdx.x);
    } else if (threadIdx.x < 96) {
        const gm_u32 at = term + threadIdx.x - 32;
        places[threadIdx.x] = gm_conv_place(&c, &c.k_axis, term_first + at);
        if (at >= term_count)
            places[threadIdx.x].where = GM_CONV_NOWHERE;
    }
    __syncthreads();
    GM_UNROLL
    for (gm_u32 at = threadIdx.x; at < 2048; at += 256) {
        const gm_u32 d = along ? at / 64 : at % 32, k = along ? at % 64 : at / 32;
        const struct gm_conv_place n = places[d], t = places[32 + k];
        turned[k][d] = gm_conv_meet(&c, t, n) ? image[t.offset + n.offset] : 0.0f;
    }
    __syncthreads();
    gm_te_lay(y, turned, column, column_count, term / 2, words);
}

/* Rows of y whose row of a has an infinity or NaN once it is rounded to bf16. Group: (256 columns,
   row). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_conv_again(const float *a, const float *image, float *y, GM_TV_SHAPE,
                            gm_u32 tc GM_GROUP_PARAMS)
{
    __shared__ struct gm_conv c;
    __shared__ bool special[8]; /* by warp */
    const gm_u32 row = (gm_u32)GM_GROUP(1), column = blockIdx.x * 256 + threadIdx.x;
    if (threadIdx.x == 0)
        c = gm_conv(a, image, nullptr, y, GM_TV_GIVEN, 0, 0, 0);
    __syncthreads();
    bool found = false;
    for (gm_u32 k = threadIdx.x; k < c.k_last; k += 256)
        found |= !gm_f32_is_finite(gm_tc_operand(a[gm_conv_a_offset(&c, k) + row * c.a_run]));
    found = gm_any(found);
    if (threadIdx.x % 32 == 0)
        special[threadIdx.x / 32] = found;
    __syncthreads();
    GM_UNROLL
    for (gm_u32 warp = 0; warp < 8; warp++)
        found = found || special[warp];
    if (!found || column >= c.n)
        return;
    const struct gm_conv_place n = gm_conv_column(&c, column);
    struct gm_products sum;
    gm_products_begin(&sum, tc);
    for (gm_u32 k = 0; k < c.k_last; k++) {
        const struct gm_conv_place t = gm_conv_place(&c, &c.k_axis, k);
        if (gm_conv_meet(&c, t, n))
            gm_products_term(&sum, k, a[gm_conv_a_offset(&c, k) + row * c.a_run],
                             image[t.offset + n.offset], tc);
    }
    *gm_conv_y(&c, row, column) = gm_f32_canonical(gm_products_end(&sum, tc));
}
