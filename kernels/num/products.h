/* Dot products in the order and rounding that the numeric profile prescribes. `tc` is 0 for plain
   f32 (num/dot.h), or else says which tensor cores to emulate (num/tc.h). Kernels for exact-f32/1
   pass a constant 0, so the compiler removes the emulation. */
#ifndef GM_KERNELS_NUM_PRODUCTS_H
#define GM_KERNELS_NUM_PRODUCTS_H

#include "kernels/num/dot.h"
#include "kernels/num/tc.h"

GM_FN float gm_products_f32(GM_GLOBAL const float *a, gm_u64 a_stride, GM_GLOBAL const float *b,
                            gm_u64 b_stride, gm_u64 k_count, const gm_u32 tc)
{
    return tc == 0 ? gm_dot_f32(a, a_stride, b, b_stride, k_count)
                   : gm_tc_dot(a, a_stride, b, b_stride, k_count, tc);
}

/* A dot product in progress. Terms are added one at a time in order of rising k, and masked ones
   may be skipped. */
struct gm_products {
    struct gm_dot dot;
    gm_u64 block;                         /* which block of GM_TC_TERMS terms is being collected */
    float a[GM_TC_TERMS], b[GM_TC_TERMS]; /* that block's factors, or +0 for missing terms */
};

GM_FN void gm_products_begin(struct gm_products *p, const gm_u32 tc)
{
    gm_dot_begin(&p->dot);
    p->block = 0;
    for (gm_u32 i = 0; tc != 0 && i < GM_TC_TERMS; i++)
        p->a[i] = p->b[i] = 0.0f;
}

GM_FN void gm_products_block_flush(struct gm_products *p, const gm_u32 tc)
{
    p->dot.chain = gm_tc_dot_accumulate(p->a, p->b, tc, p->dot.chain);
    for (gm_u32 i = 0; i < GM_TC_TERMS; i++)
        p->a[i] = p->b[i] = 0.0f;
}

GM_FN void gm_products_term(struct gm_products *p, gm_u64 k, float a, float b, const gm_u32 tc)
{
    if (tc == 0) {
        gm_dot_term(&p->dot, k, a, b);
        return;
    }
    if (k / GM_TC_TERMS != p->block) {
        gm_products_block_flush(p, tc);
        p->block = k / GM_TC_TERMS;
        gm_dot_reach(&p->dot, k);
    }
    p->a[k % GM_TC_TERMS] = gm_tc_operand(a);
    p->b[k % GM_TC_TERMS] = gm_tc_operand(b);
}

GM_FN float gm_products_end(struct gm_products *p, const gm_u32 tc)
{
    if (tc != 0)
        gm_products_block_flush(p, tc);
    return gm_dot_end(&p->dot);
}

#endif
