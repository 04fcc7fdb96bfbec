/* The int8 matmul kernels for GPUs without an integer dot product, which multiply in f32. */
#ifndef GM_KERNELS_GROUPS_INT8_FLOATS_CL
#define GM_KERNELS_GROUPS_INT8_FLOATS_CL

#include "kernels/groups/experts_int8.h"
#include "kernels/groups/int8_tile.h"

GM_GROUP_KERNEL(128) void gm_k_int8_matmul_floats(GM_INT8_MATMUL_PARAMS GM_GROUP_PARAMS)
{
    GM_I8_MATMUL(0);
}

GM_GROUP_KERNEL(128)
void gm_k_expert_tiles_floats(GM_GLOBAL const gm_u32 *a, GM_EX_PARAMS GM_GROUP_PARAMS)
{
    GM_EX_INT8(0);
}

#endif
