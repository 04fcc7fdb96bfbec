/* This header wraps Hopper's asynchronous warpgroup matmul (prefix gm_wgmma), so that kernels
   contain no PTX and tests can substitute an emulation. It defines GM_WGMMA only for sm_90a.

   A warpgroup is four consecutive warps. One instruction computes c (64, 192) += a (64, 16) . b
   (192, 16)^T, with bf16 operands in shared memory and f32 accumulators in registers. Warp w holds
   rows 16 * w to 16 * w + 15, and c[j] holds columns 8 * j to 8 * j + 7 in the accumulator layout
   of mma.sync (mma.h).

   The whole warpgroup calls gm_wgmma_begin, gm_wgmma once or more, and gm_wgmma_commit, which makes
   one group. The instructions accumulate in the order of issue, on which exactness depends. Until
   gm_wgmma_groups_wait has completed a group, only wgmma may touch c, and nothing may overwrite the
   group's operands. */
#ifndef GM_CUDA_WGMMA_H
#define GM_CUDA_WGMMA_H

#include "backends/cuda/kernels/mma.h"

#ifdef __CUDA_ARCH_FEAT_SM90_ALL
#define GM_WGMMA

/* Returns the warpgroup's index in the thread block. The shuffle tells the compiler that the index
   is uniform across the warp. */
GM_FN gm_u32 gm_warpgroup()
{
    return __shfl_sync(0xffffffffu, threadIdx.x / 128, 0);
}

/* Makes the thread's completed copies to shared memory visible to wgmma. The PTX ISA asks for this
   fence because cp.async writes through the generic proxy, and wgmma reads through the async
   proxy. */
GM_FN void gm_async_proxy_fence()
{
    asm volatile("fence.proxy.async.shared::cta;" : : : "memory");
}

/* Keeps the compiler from moving any use of c across this point. It emits no instruction. */
GM_FN void gm_wgmma_compiler_fence(float c[24][4])
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 96; i++)
        asm volatile("" : "+f"(c[i / 4][i % 4]) : : "memory");
}

/* Begins a group of wgmma instructions, with a fence that orders earlier accesses to the
   accumulators before them. */
GM_FN void gm_wgmma_begin(float c[24][4])
{
    gm_wgmma_compiler_fence(c);
    asm volatile("wgmma.fence.sync.aligned;" : : : "memory");
}

#define GM_WGMMA_4(j)  "+f"(c[j][0]), "+f"(c[j][1]), "+f"(c[j][2]), "+f"(c[j][3])
#define GM_WGMMA_16(j) GM_WGMMA_4(j), GM_WGMMA_4(j + 1), GM_WGMMA_4(j + 2), GM_WGMMA_4(j + 3)

/* Issues c += a . b^T, where a and b are matrix descriptors. The five immediates say that c is
   accumulated, and that neither operand is negated or transposed. */
GM_FN void gm_wgmma(float c[24][4], gm_u64 a, gm_u64 b)
{
    asm volatile("wgmma.mma_async.sync.aligned.m64n192k16.f32.bf16.bf16 "
                 "{%0, %1, %2, %3, %4, %5, %6, %7, %8, %9, %10, %11, "
                 "%12, %13, %14, %15, %16, %17, %18, %19, %20, %21, %22, %23, "
                 "%24, %25, %26, %27, %28, %29, %30, %31, %32, %33, %34, %35, "
                 "%36, %37, %38, %39, %40, %41, %42, %43, %44, %45, %46, %47, "
                 "%48, %49, %50, %51, %52, %53, %54, %55, %56, %57, %58, %59, "
                 "%60, %61, %62, %63, %64, %65, %66, %67, %68, %69, %70, %71, "
                 "%72, %73, %74, %75, %76, %77, %78, %79, %80, %81, %82, %83, "
                 "%84, %85, %86, %87, %88, %89, %90, %91, %92, %93, %94, %95}, "
                 "%96, %97, 1, 1, 1, 0, 0;"
                 : GM_WGMMA_16(0), GM_WGMMA_16(4), GM_WGMMA_16(8), GM_WGMMA_16(12), GM_WGMMA_16(16),
                   GM_WGMMA_16(20)
                 : "l"(a), "l"(b)
                 : "memory");
}

/* Commits the instructions since the last commit as one group. */
GM_FN void gm_wgmma_commit()
{
    asm volatile("wgmma.commit_group.sync.aligned;" : : : "memory");
}

/* Waits until all groups but the newest PENDING have completed. */
template <int PENDING> static __device__ __forceinline__ void gm_wgmma_groups_wait(float c[24][4])
{
    asm volatile("wgmma.wait_group.sync.aligned %0;" : : "n"(PENDING) : "memory");
    gm_wgmma_compiler_fence(c);
}

#endif

#endif
