/* The words of CUDA that the kernels are written with, for a C++ compiler. A block's threads run in
   one thread of the process, so memory that they share is static. */
#ifndef GM_TESTS_CUDA_WORDS_H
#define GM_TESTS_CUDA_WORDS_H

#include <cmath>
#include <cstdint>
#include <cstring>

extern "C" {
#include "fake.h"
}

#define __CUDACC__ 1
#define __global__
#define __device__
#define __constant__
#define __shared__      static
#define __forceinline__ inline __attribute__((always_inline))
#define __noinline__    __attribute__((noinline))
#define __launch_bounds__(...)
#define __align__(n) __attribute__((aligned(n)))

struct __align__(16) float4
{
    float x, y, z, w;
};

struct __align__(16) uint4
{
    unsigned x, y, z, w;
};

static inline float4 make_float4(float x, float y, float z, float w)
{
    return float4{x, y, z, w};
}

static inline void __syncthreads()
{
    fake_barrier();
}

/* No other thread runs between the two accesses. They are atomic for ThreadSanitizer's sake. */
static inline unsigned atomicMin(unsigned *at, unsigned value)
{
    unsigned before = __atomic_load_n(at, __ATOMIC_RELAXED);
    __atomic_store_n(at, value < before ? value : before, __ATOMIC_RELAXED);
    return before;
}

static inline float __fmaf_rn(float a, float b, float c)
{
    return __builtin_fmaf(a, b, c);
}

static inline float __fdiv_rn(float a, float b)
{
    return a / b;
}

static inline float __fsqrt_rn(float a)
{
    return __builtin_sqrtf(a);
}

static inline unsigned __funnelshift_r(unsigned low, unsigned high, unsigned bits)
{
    return bits == 0 ? low : low >> bits | high << (32 - bits);
}

static inline int __clzll(long long x)
{
    return x == 0 ? 64 : __builtin_clzll((unsigned long long)x);
}

static inline unsigned __umulhi(unsigned a, unsigned b)
{
    return (unsigned)(((std::uint64_t)a * b) >> 32);
}

static inline unsigned __float_as_uint(float x)
{
    unsigned bits;
    std::memcpy(&bits, &x, sizeof bits);
    return bits;
}

static inline float __uint_as_float(unsigned bits)
{
    float x;
    std::memcpy(&x, &bits, sizeof x);
    return x;
}

#endif
