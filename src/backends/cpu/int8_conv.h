/* A convolution with the channels last under int8/2, or the gradient of its input. Each pixel is
   quantized once, and the matmul's kernel reads the windows through pointers. */
#ifndef GM_CPU_INT8_CONV_H
#define GM_CPU_INT8_CONV_H

#include "backends/cpu/int8.h"
#include "kernels/num/window.h"

struct gm_int8_conv {
    const struct gm_int8_kernels *kernels;
    const struct gm_gemm_level *level;
    struct gm_window s;
    size_t samples;
    bool back;                      /* The image is dy, and the result dx. */
    const float *image, *bias;      /* The bias may be NULL. */
    struct gm_gemm_operand weights; /* (tap and channel of the image, channel of the result) */
    float *result;
};

size_t gm_int8_conv_workspace_bytes(const struct gm_int8_conv *conv, size_t thread_count);
void gm_int8_conv_run(const struct gm_int8_conv *conv, struct gm_pool *pool, void *workspace);

#endif
