/* The words in which kernels and their maths are written, so that one text means the same bits as
   C23, OpenCL C 1.2 and CUDA. This is the only file that asks which of the three it is in.

   A kernel is written once, for one work-item:

       GM_KERNEL void gm_k_add(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                               GM_GLOBAL float *y, gm_u64 n GM_ITEM_PARAMS)
       {
           gm_u64 i = GM_ID(0);
           if (i < n)
               y[i] = a[i] + b[i];
       }

   On a GPU the launch supplies the index. In C the index is a last argument, `const gm_u64
   gm_item[3]`, and the caller loops. A kernel that is shared with C uses no barrier and no
   GM_LOCAL.

   A group kernel is written for one work-item of a group, in OpenCL C and CUDA only:

       GM_GROUP_KERNEL(256) void gm_k_name(GM_GLOBAL const float *a, ... GM_GROUP_PARAMS)
       {
           GM_LOCAL float tile[1024];
           tile[GM_LOCAL_ID] = a[GM_GROUP(0) * 256 + GM_LOCAL_ID];
           GM_BARRIER();
           ...

   What every dialect must guarantee: binary32 with subnormals, round to nearest even, + - *
   rounded one by one (nothing fused but GM_FMA), GM_DIV and GM_SQRT correctly rounded. Plain `/`
   is not written in kernels: OpenCL may round it to 2.5 ulp.

       GM_KERNEL         an entry point             GM_FN        a function that kernels call
       GM_CALLED         one too long to be written out wherever it is called
       GM_CALLED_ON_CPU  the same in C; on a GPU a call would cost the caller registers
       GM_GLOBAL         pointee in device memory   GM_CONST     a constant table at file scope
       GM_LOCAL          work-group memory          GM_ITEM_PARAMS, GM_ID(d)   the work-item
       gm_u32 .. gm_i64  fixed-width integers       gm_f32_bits, gm_bits_f32   bit casts
       GM_FMA(a, b, c)   a * b + c rounded once
       GM_MUL_HIGH(a, b) upper 32 bits of a 32x32 product
       GM_NO_BINARY64    defined where there is no `double`
       GM_LEADING_ZEROS(x)   of a gm_u64 that is not 0
       GM_ROTATE_RIGHT(x, bits)   of a gm_u32, or of every lane of a vector of them; 0 < bits < 32
       GM_DOT4(a, b, sum)    sum + the products of the four signed bytes of two words; in group
                         kernels. OpenCL takes the vendor's instruction only after GM_VENDOR_DOT4
       GM_ATOMIC_MIN(p, x)   *p = min(*p, x), a gm_u32 in device memory
       GM_GROUP_KERNEL(n)    an entry point with n work-items per group
       GM_GROUP(d), GM_LOCAL_ID, GM_BARRIER()   the group, the item in it, all items meet
       GM_LOCAL_MEM      pointee in work-group memory; a group may have GM_LOCAL_BYTES of it
       GM_UNROLL         before a loop with a constant number of rounds
       gm_f4, gm_u4      four floats, four gm_u32 .x .y .z .w, moved at once; they lie at multiples
                         of 16 bytes
       GM_F4(x, y, z, w) one of them             GM_ALIGNED16   a GM_LOCAL array that holds some
*/
#ifndef GM_KERNELS_DIALECT_H
#define GM_KERNELS_DIALECT_H

#ifdef __FAST_MATH__
#error "exact kernels must not be compiled with fast-math"
#endif

#if defined(__OPENCL_VERSION__) || defined(__OPENCL_C_VERSION__)

#pragma OPENCL FP_CONTRACT OFF

#if !defined(cl_khr_fp64) && !defined(GM_NO_BINARY64)
#define GM_NO_BINARY64
#endif

#define GM_KERNEL __kernel
#define GM_GLOBAL __global
#define GM_LOCAL  __local
#define GM_CONST  __constant
#define GM_FN     static inline __attribute__((always_inline))
#define GM_CALLED static __attribute__((noinline, unused))
#define GM_ITEM_PARAMS
#define GM_ID(d) ((gm_u64)get_global_id(d))

#define GM_GROUP_KERNEL(n) __kernel __attribute__((reqd_work_group_size(n, 1, 1)))
#define GM_GROUP_PARAMS
/* A launch in parts has an offset, which OpenCL leaves out of a group's number. */
#define GM_GROUP(d)    ((gm_u64)(get_group_id(d) + get_global_offset(d) / get_local_size(d)))
#define GM_LOCAL_ID    ((gm_u32)get_local_id(0))
#define GM_LOCAL_MEM   __local
#define GM_LOCAL_BYTES 32768
#define GM_BARRIER()   barrier(CLK_LOCAL_MEM_FENCE)
#define GM_UNROLL      _Pragma("unroll")

typedef uint gm_u32;
typedef int gm_i32;
typedef ulong gm_u64;
typedef long gm_i64;
typedef float4 gm_f4;
typedef uint4 gm_u4;

#define GM_ALIGNED16      __attribute__((aligned(16)))
#define GM_F4(x, y, z, w) ((float4)((x), (y), (z), (w)))

#define GM_FMA(a, b, c)          fma((float)(a), (float)(b), (float)(c))
#define GM_MUL_HIGH(a, b)        mul_hi((uint)(a), (uint)(b))
#define GM_LEADING_ZEROS(x)      ((uint)clz((ulong)(x)))
#define GM_ROTATE_RIGHT(x, bits) (((x) >> (bits)) | ((x) << (32 - (bits))))
#define GM_ATOMIC_MIN(p, x)      ((void)atomic_min((volatile __global uint *)(p), (uint)(x)))

#if !defined(GM_VENDOR_DOT4)
#elif defined(__AMDGCN__)
#if __has_builtin(__builtin_amdgcn_sudot4) && (defined(__GFX11__) || defined(__GFX12__))
#define GM_DOT4(a, b, sum) __builtin_amdgcn_sudot4(true, (a), true, (b), (sum), false)
#elif defined(__gfx906__) || defined(__gfx908__) || defined(__gfx90a__) || defined(__gfx942__) ||  \
    defined(__gfx950__) || (defined(__GFX10__) && !defined(__gfx1010__) && !defined(__gfx1013__))
#define GM_DOT4(a, b, sum) __builtin_amdgcn_sdot4((a), (b), (sum), false)
#endif
#elif defined(__NV_CL_C_VERSION)
GM_FN int gm_dp4a(uint a, uint b, int sum)
{
    __asm__("dp4a.s32.s32 %0, %1, %2, %0;" : "+r"(sum) : "r"(a), "r"(b));
    return sum;
}
#define GM_DOT4 gm_dp4a
#elif defined(cl_khr_integer_dot_product)
/* Intel's drivers have it, but declare it only for OpenCL C 3.0. */
int __attribute__((overloadable)) dot_4x8packed_ss_int(uint a, uint b);
#define GM_DOT4(a, b, sum) ((sum) + dot_4x8packed_ss_int((a), (b)))
#elif defined(cl_arm_integer_dot_product_accumulate_int8)
#pragma OPENCL EXTENSION cl_arm_integer_dot_product_accumulate_int8 : enable
#define GM_DOT4(a, b, sum) arm_dot_acc(as_char4(a), as_char4(b), (sum))
#endif

/* A program is built either with -cl-fp32-correctly-rounded-divide-sqrt or, on a device that does
   not offer it, with -DGM_DIVIDE_IN_F64: a binary64 result rounded once more gives the same bits.
 */
#ifdef GM_DIVIDE_IN_F64
#pragma OPENCL EXTENSION cl_khr_fp64 : enable
/* Mesa drops a rounding to binary32 whose result is widened again at once, as when a root becomes a
   divisor. The test for NaN stands between the two conversions, and changes no number. */
GM_FN float gm_f64_round(double x)
{
    const float rounded = (float)x;
    return rounded != rounded ? NAN : rounded;
}
#define GM_DIV(a, b) gm_f64_round((double)(float)(a) / (double)(float)(b))
#define GM_SQRT(a)   gm_f64_round(sqrt((double)(float)(a)))
#else
#define GM_DIV(a, b) ((float)(a) / (float)(b))
#define GM_SQRT(a)   sqrt((float)(a))
#endif

GM_FN gm_u32 gm_f32_bits(float x)
{
    return as_uint(x);
}

GM_FN float gm_bits_f32(gm_u32 bits)
{
    return as_float(bits);
}

#elif defined(__CUDACC__)

#ifdef __USE_FAST_MATH__
#error "exact kernels must not be compiled with fast-math"
#endif

/* Compiled with -fmad=false; the intrinsics hold whatever -prec-div and -prec-sqrt say. */
#define GM_GLOBAL
#define GM_LOCAL  __shared__
#define GM_CONST  static __constant__ const
#define GM_FN     static __device__ __forceinline__
#define GM_CALLED static __device__ __noinline__
/* A grid that is too tall or takes too long is launched in parts: the host passes the first row and
   column of blocks of each. */
#define GM_ITEM_PARAMS                                                                             \
    , [[maybe_unused]] const gm_u64 gm_row_first, [[maybe_unused]] const gm_u32 gm_column_first
#define GM_ID(d) ((d) == 0 ? GM_GROUP(0) * blockDim.x + threadIdx.x : GM_GROUP(1))

/* A file of CUDA's own kernels includes portable ones only for their functions. */
#ifdef GM_FUNCTIONS_ONLY
#define GM_KERNEL          [[maybe_unused]] static __device__
#define GM_GROUP_KERNEL(n) GM_KERNEL
#else
#define GM_KERNEL          extern "C" __global__
#define GM_GROUP_KERNEL(n) GM_KERNEL __launch_bounds__(n)
#endif
#define GM_GROUP_PARAMS GM_ITEM_PARAMS
#define GM_GROUP(d)     ((d) == 0 ? gm_column_first + blockIdx.x : gm_row_first + blockIdx.y)
#define GM_LOCAL_ID     ((gm_u32)threadIdx.x)
#define GM_LOCAL_MEM
#define GM_LOCAL_BYTES 49152
#define GM_BARRIER()   __syncthreads()
#define GM_UNROLL      _Pragma("unroll")

typedef unsigned int gm_u32;
typedef int gm_i32;
typedef unsigned long long gm_u64;
typedef long long gm_i64;
typedef float4 gm_f4;
typedef uint4 gm_u4;

#define GM_ALIGNED16      __align__(16)
#define GM_F4(x, y, z, w) make_float4((x), (y), (z), (w))

#define GM_FMA(a, b, c)          __fmaf_rn((a), (b), (c))
#define GM_MUL_HIGH(a, b)        __umulhi((a), (b))
#define GM_LEADING_ZEROS(x)      ((gm_u32)__clzll((long long)(x)))
/* nvcc does not see by itself that two shifts are one: the hash then has two fifths more to do. */
#define GM_ROTATE_RIGHT(x, bits) __funnelshift_r((x), (x), (bits))
#define GM_ATOMIC_MIN(p, x)      ((void)atomicMin((p), (x)))
#define GM_DIV(a, b)             __fdiv_rn((a), (b))
#define GM_SQRT(a)               __fsqrt_rn(a)
#if defined(__CUDA_ARCH__) && __CUDA_ARCH__ >= 610
#define GM_DOT4(a, b, sum) __dp4a((int)(a), (int)(b), (sum))
#endif

GM_FN gm_u32 gm_f32_bits(float x)
{
    return __float_as_uint(x);
}

GM_FN float gm_bits_f32(gm_u32 bits)
{
    return __uint_as_float(bits);
}

#else /* C23, compiled with -ffp-contract=off */

#include <float.h>
#include <math.h> /* fmaf and sqrtf, which IEEE 754 defines to the last bit; nothing else */
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

#ifdef __clang__
#pragma STDC FP_CONTRACT OFF
#endif
#if FLT_EVAL_METHOD != 0
#error "exact kernels need float arithmetic in float (x87 has wider registers)"
#endif

/* Without this a file with many kernels outgrows the inliner's budget, and loops around what it
   then leaves as calls are not vectorised: thirty times slower. */
#ifdef __GNUC__
#define GM_FN     static inline __attribute__((always_inline))
#define GM_CALLED static __attribute__((noinline, unused))
#else
#define GM_FN     static inline
#define GM_CALLED static inline
#endif
#define GM_CALLED_ON_CPU GM_CALLED

/* Clang unrolls in time only for this wording, and ignores the other. A build may define it empty.
 */
#if defined(GM_UNROLL)
#elif defined(__clang__)
#define GM_UNROLL _Pragma("clang loop unroll(full)")
#else
#define GM_UNROLL _Pragma("GCC unroll 16")
#endif

#define GM_KERNEL GM_FN
#define GM_GLOBAL
#define GM_LOCAL
#define GM_CONST       static const
#define GM_ITEM_PARAMS , const gm_u64 gm_item[3]
#define GM_ID(d)       (gm_item[d])

typedef uint32_t gm_u32;
typedef int32_t gm_i32;
typedef uint64_t gm_u64;
typedef int64_t gm_i64;

#define GM_FMA(a, b, c)          fmaf((a), (b), (c))
#define GM_MUL_HIGH(a, b)        ((gm_u32)(((gm_u64)(gm_u32)(a) * (gm_u32)(b)) >> 32))
#define GM_LEADING_ZEROS(x)      ((gm_u32)__builtin_clzll(x))
#define GM_ROTATE_RIGHT(x, bits) (((x) >> (bits)) | ((x) << (32 - (bits))))
/* Devices of this dialect look at indices on the host; one thread at a time runs such a kernel. */
#define GM_ATOMIC_MIN(p, x)      (*(p) = (x) < *(p) ? (x) : *(p))
#define GM_DIV(a, b)             ((float)(a) / (float)(b))
#define GM_SQRT(a)               sqrtf(a)

GM_FN gm_u32 gm_f32_bits(float x)
{
    gm_u32 bits;
    memcpy(&bits, &x, sizeof bits);
    return bits;
}

GM_FN float gm_bits_f32(gm_u32 bits)
{
    float x;
    memcpy(&x, &bits, sizeof x);
    return x;
}

#endif

#ifndef GM_DOT4
GM_FN gm_i32 gm_dot4(gm_u32 a, gm_u32 b, gm_i32 sum)
{
    for (gm_u32 shift = 0; shift < 32; shift += 8)
        sum += (signed char)(a >> shift) * (signed char)(b >> shift);
    return sum;
}
#define GM_DOT4 gm_dot4
#endif

#ifndef GM_CALLED_ON_CPU
#define GM_CALLED_ON_CPU GM_FN
#endif

#endif
