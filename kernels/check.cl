/* Looking before reading: what a device's host cannot do without waiting for the device. */
#ifndef GM_KERNELS_CHECK_CL
#define GM_KERNELS_CHECK_CL

#include "kernels/num/bits.h"

/* checked = x where every index is below `limit` or equal to an `exception` that is not 0, and 0
   where not; the first bad position goes to faults[slot], which starts at 0xffffffff. */
GM_KERNEL void gm_k_check_indices(gm_u64 count, GM_GLOBAL const gm_u32 *x,
                                  GM_GLOBAL gm_u32 *checked, GM_GLOBAL gm_u32 *faults, gm_u64 slot,
                                  gm_u64 limit, gm_u32 exception GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i >= count)
        return;
    bool good = x[i] < limit || (exception != 0 && x[i] == exception);
    checked[i] = good ? x[i] : 0;
    if (!good)
        GM_ATOMIC_MIN(&faults[slot], i < 0xfffffffeu ? (gm_u32)i : 0xfffffffeu);
}

GM_FN void gm_finite_check(GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *fault, gm_u64 i)
{
    if ((gm_f32_bits(x[i]) & GM_F32_INF_BITS) == GM_F32_INF_BITS)
        GM_ATOMIC_MIN(fault, i < 0xfffffffeu ? (gm_u32)i : 0xfffffffeu);
}

/* faults[slot] = the first position of x that holds NaN or infinity, if any does. */
GM_KERNEL void gm_k_check_finite(gm_u64 count, GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *faults,
                                 gm_u64 slot GM_ITEM_PARAMS)
{
    gm_u64 i = GM_ID(0);
    if (i < count)
        gm_finite_check(x, &faults[slot], i);
}

#endif
