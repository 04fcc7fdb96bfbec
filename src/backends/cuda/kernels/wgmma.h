/* What four warps, a warpgroup, do together on Hopper's tensor cores. GM_WGMMA says that there is
   such a thing. Tests put their own in its place.

   c (64, 192) += a (64, 16) . b (192, 16)^T in bf16 with sums in f32. Both operands stand in local
   memory and are named by descriptors. Warp w holds rows 16 w to 16 w + 15, columns 8 j to 8 j + 7
   in c[j] as the c of mma.h.

   Matmuls come in sets, which are opened and closed. They are under way, one after the other,
   until they are awaited; so long c and the operands are the tensor cores'. */
#ifndef GM_CUDA_WGMMA_H
#define GM_CUDA_WGMMA_H

#include "backends/cuda/kernels/mma.h"

#ifdef __CUDA_ARCH_FEAT_SM90_ALL
#define GM_WGMMA

/* Its number. The exchange tells the compiler that all lanes have the same. */
GM_FN gm_u32 gm_warpgroup()
{
    return __shfl_sync(0xffffffffu, threadIdx.x / 128, 0);
}

/* Tensor cores have a way of their own to local memory, on which they see from now on what the item
   has copied there. The PTX ISA asks for this fence between cp.async, which writes through the
   generic proxy, and wgmma, which reads through the async one. */
GM_FN void gm_copies_show()
{
    asm volatile("fence.proxy.async.shared::cta;" : : : "memory");
}

/* The compiler moves no use of c past here. */
GM_FN void gm_wgmma_pin(float c[24][4])
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 96; i++)
        asm volatile("" : "+f"(c[i / 4][i % 4]) : : "memory");
}

GM_FN void gm_wgmma_open(float c[24][4])
{
    gm_wgmma_pin(c);
    asm volatile("wgmma.fence.sync.aligned;" : : : "memory");
}

#define GM_WGMMA_4(j)  "+f"(c[j][0]), "+f"(c[j][1]), "+f"(c[j][2]), "+f"(c[j][3])
#define GM_WGMMA_16(j) GM_WGMMA_4(j), GM_WGMMA_4(j + 1), GM_WGMMA_4(j + 2), GM_WGMMA_4(j + 3)

/* Behind the operands: c is added, neither is negated, neither is turned. */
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

GM_FN void gm_wgmma_close()
{
    asm volatile("wgmma.commit_group.sync.aligned;" : : : "memory");
}

template <int sets> static __device__ __forceinline__ void gm_wgmma_await_but(float c[24][4])
{
    asm volatile("wgmma.wait_group.sync.aligned %0;" : : "n"(sets) : "memory");
    gm_wgmma_pin(c);
}

#endif

#endif
