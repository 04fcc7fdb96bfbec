/* softplus(x) = log(1 + exp(x)) = max(x, 0) + log(1 + e) with e = exp(-|x|).

   u = 1 + e loses the low bits of e, and the factor e / (u - 1) puts them back. */
#ifndef GM_KERNELS_NUM_SOFTPLUS_H
#define GM_KERNELS_NUM_SOFTPLUS_H

#include "kernels/num/exp.h"
#include "kernels/num/log.h"

GM_FN float gm_f32_softplus(float x)
{
    float e = gm_f32_exp(-gm_f32_abs(x));
    float u = 1.0f + e;
    float tail = gm_f32_select((gm_u32)(u == 1.0f), e, gm_f32_log(u) * GM_DIV(e, u - 1.0f));
    /* max(x, 0) is selected by the sign bit, because nvcc would turn a comparison into a max
       instruction, which no kernel may use. */
    return gm_f32_select(gm_f32_bits(x) >> 31, 0.0f, x) + tail;
}

#endif
