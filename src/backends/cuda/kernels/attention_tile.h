/* Tiles of attention on tensor cores, for heads of 64 dimensions: how they come into local memory,
   and matmuls of them.

   A block has 8 warps of 16 rows: 128 queries, or 128 keys for dk and dv. It goes over the other
   side in tiles of 64 rows. Tiles lie as their tensors do; who needs columns of one for rows turns
   them as it reads. What one matmul leaves in registers is the left operand of the next as it
   lies. Terms are added upwards. */
#ifndef GM_CUDA_ATTENTION_TILE_H
#define GM_CUDA_ATTENTION_TILE_H

#include "backends/cuda/kernels/bf16.h"

enum {
    GM_AT_DIM = 64,
    GM_AT_ITEMS = 256,
    GM_AT_ROWS = 128,
    GM_AT_TILE = 64,
    GM_AT_PITCH = 36, /* words of a row: 32 pairs, and 4 so that reads meet no bank twice */
    GM_AT_TILE_WORDS = GM_AT_TILE * GM_AT_PITCH,
    GM_AT_STEPS = 4,   /* of 16 terms */
    GM_AT_COLUMNS = 8, /* times 8 */
};

/* One head of a tensor in f32 or bf16: 64 columns of rows that begin `step` elements apart. */
template <class T> struct gm_at_head {
    T *at;
    gm_u64 step;
    gm_u32 rows;
};

template <class T>
static __device__ __forceinline__ gm_at_head<T> gm_at_head_of(const T *x, gm_u64 step, gm_u64 batch,
                                                              gm_u64 t_count, gm_u64 head)
{
    return {const_cast<T *>(x) + batch * t_count * step + head * GM_AT_DIM, step, (gm_u32)t_count};
}

/* Eight dimensions of a row as floats. */
static __device__ __forceinline__ void gm_at_get(const float *x, float v[8])
{
    float4 low = reinterpret_cast<const float4 *>(x)[0];
    float4 high = reinterpret_cast<const float4 *>(x)[1];
    v[0] = low.x, v[1] = low.y, v[2] = low.z, v[3] = low.w;
    v[4] = high.x, v[5] = high.y, v[6] = high.z, v[7] = high.w;
}

static __device__ __forceinline__ void gm_at_get(const gm_half *x, float v[8])
{
    gm_widen(*reinterpret_cast<const gm_half8 *>(x), v);
}

static __device__ __forceinline__ void gm_at_put(float *x, float first, float second)
{
    x[0] = first;
    x[1] = second;
}

static __device__ __forceinline__ void gm_at_put(gm_half *x, float first, float second)
{
    *reinterpret_cast<gm_u32 *>(x) = gm_bf16_pair(first, second);
}

/* ---- tiles ---- */

/* Eight dimensions on their way to a tile: what is bf16 already goes by itself. */
static __device__ __forceinline__ void gm_at_send(gm_u32 *tile, const float *x, bool there)
{
    float v[8] = {};
    if (there)
        gm_at_get(x, v);
    *reinterpret_cast<gm_half8 *>(tile) = gm_narrow<gm_half8>(v);
}

static __device__ __forceinline__ void gm_at_send(gm_u32 *tile, const gm_half *x, bool there)
{
    gm_copy_16(tile, x, there);
}

/* Rows first, first + 1, ... of x; +0 beyond the last. They are there after gm_copies_await and a
   barrier. */
template <class T>
static __device__ __forceinline__ void gm_at_fetch(gm_u32 *tile, const gm_at_head<T> &x,
                                                   gm_u32 first)
{
    _Pragma("unroll") for (gm_u32 i = threadIdx.x; i < GM_AT_TILE * 8; i += GM_AT_ITEMS)
    {
        gm_u32 row = i / 8, eight = i % 8;
        bool there = first + row < x.rows;
        gm_at_send(tile + row * GM_AT_PITCH + 4 * eight,
                   x.at + (there ? first + row : 0) * x.step + 8 * eight, there);
    }
}

static __device__ __forceinline__ void gm_at_arrived()
{
    gm_copies_await();
    __syncthreads();
}

/* ---- matmuls ---- */

static __device__ __forceinline__ gm_u32 gm_at_group()
{
    return threadIdx.x % 32 / 4;
}

static __device__ __forceinline__ gm_u32 gm_at_place()
{
    return threadIdx.x % 4;
}

/* Where the lane's row of four 8 x 8 matrices begins: the second one right of the first and the
   other two below, or the second one below and the other two to the right. */
static __device__ __forceinline__ gm_u32 gm_at_right_first()
{
    gm_u32 lane = threadIdx.x % 32;
    return (lane / 16 * 8 + lane % 8) * GM_AT_PITCH + lane / 8 % 2 * 4;
}

static __device__ __forceinline__ gm_u32 gm_at_below_first()
{
    gm_u32 lane = threadIdx.x % 32;
    return (lane / 8 % 2 * 8 + lane % 8) * GM_AT_PITCH + lane / 16 * 4;
}

/* The warp's 16 rows of two tiles that follow each other, as a left operand. */
static __device__ __forceinline__ void gm_at_left_read(gm_u32 a[GM_AT_STEPS][4], const gm_u32 *low,
                                                       const gm_u32 *high)
{
    gm_u32 warp = threadIdx.x / 32;
    const gm_u32 *at = (warp < 4 ? low : high) + warp % 4 * 16 * GM_AT_PITCH + gm_at_below_first();
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
        gm_matrices(a[step], at + 8 * step);
}

/* The same of 128 rows of x that begin at `first`; uses two tiles. */
template <class T>
static __device__ __forceinline__ void gm_at_left(gm_u32 a[GM_AT_STEPS][4], gm_u32 *low,
                                                  gm_u32 *high, const gm_at_head<T> &x,
                                                  gm_u32 first)
{
    gm_at_fetch(low, x, first);
    gm_at_fetch(high, x, first + GM_AT_TILE);
    gm_at_arrived();
    gm_at_left_read(a, low, high);
    __syncthreads();
}

/* c (16, 64) += a (16, 64) . tile^T */
static __device__ __forceinline__ void gm_at_product(float c[GM_AT_COLUMNS][4],
                                                     const gm_u32 a[GM_AT_STEPS][4],
                                                     const gm_u32 *tile)
{
    tile += gm_at_right_first();
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
    {
        _Pragma("unroll") for (gm_u32 j = 0; j < GM_AT_COLUMNS; j += 2)
        {
            gm_u32 b[4];
            gm_matrices(b, tile + 8 * j * GM_AT_PITCH + 8 * step);
            gm_mma(c[j], a[step], b[0], b[1]);
            gm_mma(c[j + 1], a[step], b[2], b[3]);
        }
    }
}

/* c (16, 64) += a (16, 64) . tile */
static __device__ __forceinline__ void gm_at_product_turned(float c[GM_AT_COLUMNS][4],
                                                            const gm_u32 a[GM_AT_STEPS][4],
                                                            const gm_u32 *tile)
{
    tile += gm_at_below_first();
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
    {
        _Pragma("unroll") for (gm_u32 j = 0; j < GM_AT_COLUMNS; j += 2)
        {
            gm_u32 b[4];
            gm_matrices_turned(b, tile + 16 * step * GM_AT_PITCH + 4 * j);
            gm_mma(c[j], a[step], b[0], b[1]);
            gm_mma(c[j + 1], a[step], b[2], b[3]);
        }
    }
}

static __device__ __forceinline__ void gm_at_zero(float c[GM_AT_COLUMNS][4])
{
    _Pragma("unroll") for (gm_u32 j = 0; j < GM_AT_COLUMNS; j++) c[j][0] = c[j][1] = c[j][2] =
        c[j][3] = 0.0f;
}

/* A result as the left operand of the next matmul. */
static __device__ __forceinline__ void gm_at_result_left(gm_u32 a[GM_AT_STEPS][4],
                                                         const float c[GM_AT_COLUMNS][4])
{
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
    {
        a[step][0] = gm_bf16_pair(c[2 * step][0], c[2 * step][1]);
        a[step][1] = gm_bf16_pair(c[2 * step][2], c[2 * step][3]);
        a[step][2] = gm_bf16_pair(c[2 * step + 1][0], c[2 * step + 1][1]);
        a[step][3] = gm_bf16_pair(c[2 * step + 1][2], c[2 * step + 1][3]);
    }
}

/* Row of element e of a result, and column of element e of its j-th eight columns. */
static __device__ __forceinline__ gm_u32 gm_at_row(gm_u32 e)
{
    return threadIdx.x / 32 * 16 + gm_at_group() + e / 2 * 8;
}

static __device__ __forceinline__ gm_u32 gm_at_column(gm_u32 j, gm_u32 e)
{
    return 8 * j + 2 * gm_at_place() + e % 2;
}

/* Rows `first` and on of x = c * factor of the row's half. */
template <class T>
static __device__ __forceinline__ void gm_at_store(const gm_at_head<T> &x, gm_u32 first,
                                                   const float c[GM_AT_COLUMNS][4], float factor0,
                                                   float factor1)
{
    _Pragma("unroll") for (gm_u32 half = 0; half < 2; half++)
    {
        gm_u32 row = first + gm_at_row(2 * half);
        float factor = half == 0 ? factor0 : factor1;
        if (row >= x.rows)
            continue;
        _Pragma("unroll") for (gm_u32 j = 0; j < GM_AT_COLUMNS; j++)
            gm_at_put(x.at + row * x.step + gm_at_column(j, 0), c[j][2 * half] * factor,
                      c[j][2 * half + 1] * factor);
    }
}

/* The first key that queries up to `last` do not see. */
static __device__ __forceinline__ gm_u32 gm_at_end(gm_u32 t_count, gm_u32 last, gm_u32 causal)
{
    return causal && last < t_count ? last + 1 : t_count;
}

#endif
