/* The int8 matmul kernels that use the vendor's integer dot-product instruction. They are in their
   own file, so that a driver which cannot compile them loses no other kernel. */
#ifndef GM_KERNELS_GROUPS_INT8_DOTS_CL
#define GM_KERNELS_GROUPS_INT8_DOTS_CL

#define GM_VENDOR_DOT4
#include "kernels/groups/experts_int8.h"
#include "kernels/groups/int8_tile.h"

GM_GROUP_KERNEL(128) void gm_k_int8_matmul_dots(GM_INT8_MATMUL_PARAMS GM_GROUP_PARAMS)
{
    GM_I8_MATMUL(1);
}

GM_GROUP_KERNEL(128)
void gm_k_expert_tiles_dots(GM_GLOBAL const gm_u32 *a, GM_EX_PARAMS GM_GROUP_PARAMS)
{
    GM_EX_INT8(1);
}

#endif
