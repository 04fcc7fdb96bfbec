/* Merges a LoRA adapter into a 16-bit weight matrix, with exactly the bits that gm_pretrained_read
   gives. The arithmetic is binary64, which no other kernel uses. */
#ifndef GM_KERNELS_MERGE_CL
#define GM_KERNELS_MERGE_CL

#include "kernels/num/binary64.h"
#include "kernels/num/merge.h"
#include "kernels/num/quant.h"

/* Writes the merged matrix y (rows, cols). x packs the adapter's factors and the base weights, as
   num/merge.h describes. Each thread computes 8 rows of one column. */
GM_KERNEL void gm_k_merge_lora(gm_u64 count, GM_GLOBAL const gm_f64 *x, GM_GLOBAL float *y,
                               gm_u64 rows, gm_u64 cols, gm_u64 rank, float scale,
                               gm_u32 format GM_ITEM_PARAMS)
{
    const gm_u64 col = GM_ID(0), first = GM_ID(1) * GM_MERGE_ROWS;
    if (col >= count)
        return;
    GM_GLOBAL const gm_f64 *left = x + gm_merge_left_at(cols, rank, first, 0);
    GM_GLOBAL const unsigned short *w =
        (GM_GLOBAL const unsigned short *)(x + gm_merge_factor_count(rows, cols, rank));
    gm_f64 sums[GM_MERGE_ROWS] = {0};
    for (gm_u64 k = 0; k < rank; k++) {
        const gm_f64 right = x[col * rank + k];
        for (gm_u32 r = 0; r < GM_MERGE_ROWS; r++)
            sums[r] = gm_f64_add_product(sums[r], left[k * GM_MERGE_ROWS + r], right);
    }
    for (gm_u32 r = 0; r < GM_MERGE_ROWS; r++) {
        const gm_u64 i = (first + r) * cols + col;
        const gm_f64 change = gm_f64_mul(sums[r], gm_f64_from_f32(scale));
        if (first + r < rows)
            y[i] = gm_f32_canonical(
                gm_f64_to_f32(gm_f64_add(gm_f64_from_f32(gm_f32_from_half(w[i], format)), change)));
    }
}

#endif
