/* Rows of a table by index, and the gradient: a product with a one-hot left operand by the dot
   rule over samples, of which only the terms that are there are computed. Indices are in range:
   the device refuses others before it runs (backends/common/lower/lower.h). */
#ifndef GM_KERNELS_EMBEDDING_CL
#define GM_KERNELS_EMBEDDING_CL

#include "kernels/num/bits.h"
#include "kernels/num/dot.h"
#include "kernels/num/half.h"

/* Item: (column, sample). */
GM_KERNEL void gm_k_embedding(gm_u64 count, GM_GLOBAL const float *table,
                              GM_GLOBAL const gm_u32 *ids, GM_GLOBAL float *y,
                              gm_u64 n GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 sample = GM_ID(1);
    if (i < count)
        y[sample * n + i] = gm_f32_canonical(table[(gm_u64)ids[sample] * n + i]);
}

/* The same of a table in bf16 or f16. */
GM_KERNEL void gm_k_embedding_halves(gm_u64 count, GM_GLOBAL const unsigned short *table,
                                     GM_GLOBAL const gm_u32 *ids, GM_GLOBAL float *y, gm_u64 n,
                                     gm_u32 is_f16 GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 sample = GM_ID(1);
    if (i < count)
        y[sample * n + i] =
            gm_f32_canonical(gm_f32_from_half(table[(gm_u64)ids[sample] * n + i], is_f16));
}

#define GM_EMBEDDING_END 0xffffffffu

#define GM_EMBEDDING_BATCH 16u /* ids looked at at a time: each by itself waits for memory */

GM_FN gm_u32 gm_embedding_among(GM_GLOBAL const gm_u32 *ids, gm_u32 id)
{
    gm_u32 found = 0;
    for (gm_u32 i = 0; i < GM_EMBEDDING_BATCH; i++)
        found |= ids[i] == id;
    return found;
}

/* Chains the samples of one id: next[s] = the next sample with the id of s, or END; first[s] = 1
   where no earlier sample has that id. Item: a sample. */
GM_KERNEL void gm_k_embedding_links(gm_u64 count, GM_GLOBAL const gm_u32 *ids,
                                    GM_GLOBAL gm_u32 *next, GM_GLOBAL gm_u32 *first,
                                    gm_u64 samples GM_ITEM_PARAMS)
{
    gm_u64 s = GM_ID(0);
    if (s >= count)
        return;
    gm_u32 id = ids[s];
    gm_u64 later = s + 1;
    while (later + GM_EMBEDDING_BATCH <= samples && !gm_embedding_among(ids + later, id))
        later += GM_EMBEDDING_BATCH;
    while (later < samples && ids[later] != id)
        later++;
    next[s] = later < samples ? (gm_u32)later : GM_EMBEDDING_END;
    gm_u64 earlier = s;
    while (earlier >= GM_EMBEDDING_BATCH &&
           !gm_embedding_among(ids + earlier - GM_EMBEDDING_BATCH, id))
        earlier -= GM_EMBEDDING_BATCH;
    while (earlier > 0 && ids[earlier - 1] != id)
        earlier--;
    first[s] = earlier == 0;
}

/* The first sample of an id writes that row of dtable, which holds +0 elsewhere. Item: (column,
   sample). */
GM_KERNEL void gm_k_embedding_grad(gm_u64 count, GM_GLOBAL const gm_u32 *ids,
                                   GM_GLOBAL const float *dy, GM_GLOBAL const gm_u32 *next,
                                   GM_GLOBAL const gm_u32 *first, GM_GLOBAL float *dtable,
                                   gm_u64 n GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 sample = GM_ID(1);
    if (i >= count || !first[sample])
        return;
    gm_u64 row = ids[sample];
    struct gm_dot dot;
    gm_dot_begin(&dot);
    for (gm_u64 s = sample; s != GM_EMBEDDING_END; s = next[s])
        gm_dot_add(&dot, s, dy[s * n + i]);
    dtable[row * n + i] = gm_f32_canonical(gm_dot_end(&dot));
}

/* x (samples, n) with +0 in the samples of one id. Item: (column, sample). */
GM_KERNEL void gm_k_padding(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL const gm_u32 *ids,
                            GM_GLOBAL float *y, gm_u64 n, gm_u32 id GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 sample = GM_ID(1);
    if (i < count)
        y[sample * n + i] = ids[sample] == id ? 0.0f : gm_f32_canonical(x[sample * n + i]);
}

#define GM_SAMPLE_BEGINS 0x80000000u /* in the first token of each sample of a packed row */

/* Item: a row of x (B, n). */
GM_KERNEL void gm_k_unpack(gm_u64 count, GM_GLOBAL const gm_u32 *x, GM_GLOBAL gm_u32 *ids,
                           GM_GLOBAL gm_u32 *offsets, gm_u64 n GM_ITEM_PARAMS)
{
    gm_u64 row = GM_ID(0);
    if (row >= count)
        return;
    gm_u32 offset = 0;
    for (gm_u64 at = row * n; at < (row + 1) * n; at++) {
        offset = (x[at] & GM_SAMPLE_BEGINS) != 0 ? 0 : offset;
        ids[at] = x[at] & ~GM_SAMPLE_BEGINS;
        offsets[at] = offset++;
    }
}

/* A window of 0 wraps around to no limit. Item: (column, row). */
GM_KERNEL void gm_k_first_keys(gm_u64 count, GM_GLOBAL const gm_u32 *offsets,
                               GM_GLOBAL gm_u32 *first, gm_u64 n, gm_u32 window GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    gm_u64 at = GM_ID(1) * n + i;
    if (i >= count)
        return;
    gm_u32 back = offsets[at] < window - 1 ? offsets[at] : window - 1;
    first[at] = back < (gm_u32)i ? (gm_u32)i - back : 0;
}

#endif
