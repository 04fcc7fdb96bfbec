/* Convolution as matrix multiplication: the numbers of one call. The matrix of patches is never
   stored; its parts are written when a product asks for them. Padding is written as zeros, which
   the dot rule allows but for one case: zero times an infinity is NaN. Results that hold NaN are
   therefore computed again, term by term. */
#ifndef GM_CPU_LEVEL_CONV_H
#define GM_CPU_LEVEL_CONV_H

#include <string.h>

#include "backends/common/cpu_level.h"
#include "backends/cpu/ops.h"

struct gm_conv {
    const struct gm_cpu_call *call;
    size_t n, c, h, w, o, kh, kw, oh, ow;
    size_t stride_h, stride_w, pad_h, pad_w;
};

static inline struct gm_conv gm_conv_of(const struct gm_cpu_call *call,
                                        const struct gm_tensor_desc *x,
                                        const struct gm_tensor_desc *weight,
                                        const struct gm_tensor_desc *y)
{
    const uint64_t *attrs = call->node->attrs;
    return (struct gm_conv){
        .call = call,
        .n = (size_t)x->dims[0],
        .c = (size_t)x->dims[1],
        .h = (size_t)x->dims[2],
        .w = (size_t)x->dims[3],
        .o = (size_t)weight->dims[0],
        .kh = (size_t)weight->dims[2],
        .kw = (size_t)weight->dims[3],
        .oh = (size_t)y->dims[2],
        .ow = (size_t)y->dims[3],
        .stride_h = (size_t)attrs[0],
        .stride_w = (size_t)attrs[1],
        .pad_h = (size_t)attrs[2],
        .pad_w = (size_t)attrs[3],
    };
}

/* A run of more than `half` floats and at most twice as many: its halves may overlap, and neither
   needs a loop if `half` is constant. */
static inline void gm_conv_copy_halves(float *target, const float *source, size_t half,
                                       size_t count)
{
    memcpy(target, source, half * sizeof *target);
    memcpy(target + count - half, source + count - half, half * sizeof *target);
}

/* Some rows of an image: short ones are not worth a call each. */
static inline void gm_conv_copy_rows(float *target, size_t target_stride, const float *source,
                                     size_t source_stride, size_t row_count, size_t count)
{
    for (size_t r = 0; r < row_count; r++, target += target_stride, source += source_stride) {
        if (count > 16 && count <= 32)
            gm_conv_copy_halves(target, source, 16, count);
        else if (count > 8 && count <= 16)
            gm_conv_copy_halves(target, source, 8, count);
        else
            memcpy(target, source, count * sizeof *target);
    }
}

/* Memory for images with the room around them that windows reach into: no element is there yet. */
static inline void gm_conv_clear(const struct gm_cpu_call *call, float *images, size_t count)
{
    const float absent = gm_cpu_absent(call);
    for (size_t i = 0; i < count; i++)
        images[i] = absent;
}

/* Rows of an image into it. */
static inline void gm_conv_lay_rows(const struct gm_cpu_call *call, float *target,
                                    size_t target_stride, const float *source, size_t source_stride,
                                    size_t row_count, size_t count)
{
    gm_conv_copy_rows(target, target_stride, source, source_stride, row_count, count);
    for (size_t r = 0; call->node->tc != 0 && r < row_count; r++)
        for (size_t i = 0; i < count; i++) /* no NaN is taken for padding */
            target[r * target_stride + i] = gm_f32_canonical(target[r * target_stride + i]);
}

#endif
