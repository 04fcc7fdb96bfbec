/* Softmax and the cross-entropy share this code for a row's maximum and sum of exponentials. */
#ifndef GM_KERNELS_NUM_SOFTMAX_H
#define GM_KERNELS_NUM_SOFTMAX_H

#include "kernels/num/exp.h"
#include "kernels/num/sum.h"

/* Returns Sum(exp(x - m)), and sets m to the maximum of x. */
GM_FN float gm_softmax_sum(GM_GLOBAL const float *x, gm_u64 n, float *m)
{
    float best = gm_bits_f32(GM_F32_INF_BITS | GM_F32_SIGN);
    for (gm_u64 i = 0; i < n; i++)
        best = gm_f32_max(best, x[i]);
    best = gm_f32_max_end(best);
    struct gm_sum sum;
    gm_sum_begin(&sum);
    for (gm_u64 i = 0; i < n; i++)
        gm_sum_add(&sum, gm_f32_exp(x[i] - best));
    *m = best;
    return gm_sum_end(&sum);
}

#endif
