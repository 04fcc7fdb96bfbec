/* What a warp does together on tensor cores. Tests put their own in its place.

   Lane: group = lane / 4, place = lane % 4. Of a product c (16, 8) += a (16, 16) . b (16, 8) in
   bf16 with sums in f32, each word holding two values side by side, the first in its lower half:

       a[0] row group,     terms 2 place, 2 place + 1        b[0] terms 2 place, 2 place + 1 of
       a[1] row group + 8, the same terms                         column group
       a[2] row group,     terms 2 place + 8, 2 place + 9    b[1] terms 2 place + 8, 2 place + 9
       a[3] row group + 8, the same terms
       c[0], c[1] row group, columns 2 place, 2 place + 1    c[2], c[3] row group + 8

   Four matrices of 8 x 8 in bf16 come out of local memory at once: lane l says where row l % 8 of
   matrix l / 8 begins, at a multiple of 16 bytes, and gets of the i-th matrix x[i] what b[0] above
   gets of b^T, or of b where it is turned.

   Copies into local memory are under way until the item awaits its own: all, or all but those of
   the last so many sets that it closed. What is not `there` comes as +0. */
#ifndef GM_CUDA_MMA_H
#define GM_CUDA_MMA_H

#include "kernels/dialect.h"

GM_FN gm_u32 gm_local_address(const void *x)
{
    return (gm_u32)__cvta_generic_to_shared(x);
}

GM_FN void gm_matrices(gm_u32 x[4], const gm_u32 *row)
{
#if __CUDA_ARCH__ < 750
    (void)x, (void)row;
    __trap();
#else
    asm volatile("ldmatrix.sync.aligned.m8n8.x4.shared.b16 {%0, %1, %2, %3}, [%4];"
                 : "=r"(x[0]), "=r"(x[1]), "=r"(x[2]), "=r"(x[3])
                 : "r"(gm_local_address(row))
                 : "memory");
#endif
}

/* The same product of int8, with sums in two's complement: a word holds four terms, so it is over
   32. Devices of 7.5 make it of four smaller ones. */
GM_FN void gm_mma_int8(gm_u32 c[4], const gm_u32 a[4], gm_u32 b0, gm_u32 b1)
{
#if __CUDA_ARCH__ < 750
    (void)c, (void)a, (void)b0, (void)b1;
    __trap();
#elif __CUDA_ARCH__ < 800
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        asm volatile(
            "mma.sync.aligned.m8n8k16.row.col.s32.s8.s8.s32 {%0, %1}, {%2}, {%3}, {%0, %1};"
            : "+r"(c[i % 2 * 2]), "+r"(c[i % 2 * 2 + 1])
            : "r"(a[i]), "r"(i < 2 ? b0 : b1));
#else
    asm volatile("mma.sync.aligned.m16n8k32.row.col.s32.s8.s8.s32 "
                 "{%0, %1, %2, %3}, {%4, %5, %6, %7}, {%8, %9}, {%0, %1, %2, %3};"
                 : "+r"(c[0]), "+r"(c[1]), "+r"(c[2]), "+r"(c[3])
                 : "r"(a[0]), "r"(a[1]), "r"(a[2]), "r"(a[3]), "r"(b0), "r"(b1));
#endif
}

/* Devices before 8.0 have no bf16; the host starts no kernel that would need it there. */
#if defined(__CUDA_ARCH__) && __CUDA_ARCH__ < 800

GM_FN void gm_mma(float c[4], const gm_u32 a[4], gm_u32 b0, gm_u32 b1)
{
    (void)c, (void)a, (void)b0, (void)b1;
    __trap();
}

GM_FN gm_u32 gm_bf16_pair(float first, float second)
{
    (void)first, (void)second;
    return 0;
}

GM_FN void gm_matrices_turned(gm_u32 x[4], const gm_u32 *row)
{
    (void)x, (void)row;
    __trap();
}

/* They copy through registers, and so at once. */
GM_FN void gm_copy_16(void *target, const void *source, bool there)
{
    *static_cast<gm_u4 *>(target) = there ? __ldg(static_cast<const gm_u4 *>(source)) : gm_u4{};
}

GM_FN void gm_copies_await()
{
}

GM_FN void gm_copies_close()
{
}

template <int sets> static __device__ __forceinline__ void gm_copies_await_but()
{
}

#else

GM_FN void gm_mma(float c[4], const gm_u32 a[4], gm_u32 b0, gm_u32 b1)
{
    asm volatile("mma.sync.aligned.m16n8k16.row.col.f32.bf16.bf16.f32 "
                 "{%0, %1, %2, %3}, {%4, %5, %6, %7}, {%8, %9}, {%0, %1, %2, %3};"
                 : "+f"(c[0]), "+f"(c[1]), "+f"(c[2]), "+f"(c[3])
                 : "r"(a[0]), "r"(a[1]), "r"(a[2]), "r"(a[3]), "r"(b0), "r"(b1));
}

/* Rounded to nearest even. */
GM_FN gm_u32 gm_bf16_pair(float first, float second)
{
    gm_u32 pair;
    asm("cvt.rn.bf16x2.f32 %0, %1, %2;" : "=r"(pair) : "f"(second), "f"(first));
    return pair;
}

GM_FN void gm_matrices_turned(gm_u32 x[4], const gm_u32 *row)
{
    asm volatile("ldmatrix.sync.aligned.m8n8.x4.trans.shared.b16 {%0, %1, %2, %3}, [%4];"
                 : "=r"(x[0]), "=r"(x[1]), "=r"(x[2]), "=r"(x[3])
                 : "r"(gm_local_address(row))
                 : "memory");
}

GM_FN void gm_copy_16(void *target, const void *source, bool there)
{
    asm volatile("cp.async.cg.shared.global [%0], [%1], 16, %2;"
                 :
                 : "r"(gm_local_address(target)), "l"(source), "r"(there ? 16 : 0)
                 : "memory");
}

GM_FN void gm_copies_await()
{
    asm volatile("cp.async.wait_all;" : : : "memory");
}

GM_FN void gm_copies_close()
{
    asm volatile("cp.async.commit_group;" : : : "memory");
}

template <int sets> static __device__ __forceinline__ void gm_copies_await_but()
{
    asm volatile("cp.async.wait_group %0;" : : "n"(sets) : "memory");
}

#endif

/* x, known no sooner than here: what follows from it after a loop takes no registers in it. */
GM_FN gm_u32 gm_late(gm_u32 x)
{
    asm volatile("" : "+r"(x));
    return x;
}

/* The local memory that the host asked for, at a multiple of 16 bytes. */
GM_FN gm_u32 *gm_local_given()
{
    extern __shared__ __align__(16) gm_u32 gm_given[];
    return gm_given;
}

/* Whether it is so for a lane of the warp. */
GM_FN bool gm_any(bool x)
{
    return __any_sync(0xffffffffu, x);
}

/* The x of another lane of the warp. */
GM_FN gm_u32 gm_lane_value(gm_u32 x, gm_u32 lane)
{
    return __shfl_sync(0xffffffffu, x, lane);
}

#endif
