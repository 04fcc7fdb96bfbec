/* This header holds the attention tiles (prefix gm_at_): the loads and warp-level matmuls from
   which fused attention is built, so that scores never reach global memory. Both fast/1
   (attention.cu) and the exact tensor profiles (tensor_attention_tile.h) use them.

   The work is divided as in FlashAttention-2. A thread block has eight warps of 16 rows each, and
   so owns 128 queries, or 128 keys when it computes dk and dv. These rows stay in registers as A
   fragments ("left" operands) of mma.sync.m16n8k16. The other side passes through shared memory in
   bf16 tiles of 64 rows by 64 dimensions. Tiles are row-major like their tensors, and
   ldmatrix.trans transposes ("turns") them where needed. One matmul's accumulators become the next
   one's A fragments without leaving their lanes.

   Every matmul takes its four steps of 16 terms in ascending order, on which the exact profiles
   depend. Tile rows past the end of a sequence are +0. Offsets into tiles count 32-bit words, which
   hold two bf16 values each. */
#ifndef GM_CUDA_ATTENTION_TILE_H
#define GM_CUDA_ATTENTION_TILE_H

#include "backends/cuda/kernels/bf16.h"

enum {
    /* A tile has this many dimensions of a head. */
    GM_AT_DIM = 64,
    /* A thread block has 256 threads, owns 128 rows, and visits the other side 64 rows at a
       time. */
    GM_AT_ITEMS = 256,
    GM_AT_ROWS = 128,
    GM_AT_TILE = 64,
    /* A tile's row has 32 words of data, and 4 of padding against bank conflicts. */
    GM_AT_PITCH = 36,
    GM_AT_TILE_WORDS = GM_AT_TILE * GM_AT_PITCH,
    /* A warp's matmul has 4 steps of 16 terms, and 8 accumulator fragments of 8 columns. */
    GM_AT_STEPS = 4,
    GM_AT_COLUMNS = 8,
};

/* One head of a sequence in f32 or bf16 has `rows` rows of 64 elements, with a stride of `step`
   elements. */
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

/* Loads eight consecutive elements as f32. The address must be aligned to 16 bytes. */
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

/* Stores two adjacent elements in the tensor's type. */
static __device__ __forceinline__ void gm_at_pair_store(float *x, float first, float second)
{
    x[0] = first;
    x[1] = second;
}

static __device__ __forceinline__ void gm_at_pair_store(gm_half *x, float first, float second)
{
    *reinterpret_cast<gm_u32 *>(x) = gm_bf16_pair(first, second);
}

/* ---- tiles ---- */

/* Copies eight elements into a tile, or zeros unless `valid` is set. An f32 source is rounded in
   registers, and a bf16 source goes by cp.async. */
static __device__ __forceinline__ void gm_at_tile_copy8(gm_u32 *tile, const float *x, bool valid)
{
    float v[8] = {};
    if (valid)
        gm_at_get(x, v);
    *reinterpret_cast<gm_half8 *>(tile) = gm_narrow<gm_half8>(v);
}

static __device__ __forceinline__ void gm_at_tile_copy8(gm_u32 *tile, const gm_half *x, bool valid)
{
    gm_copy_16(tile, x, valid);
}

/* Starts to load the 64 rows of x from `first` on. The tile is ready after gm_at_arrived. */
template <class T>
static __device__ __forceinline__ void gm_at_fetch(gm_u32 *tile, const gm_at_head<T> &x,
                                                   gm_u32 first)
{
    _Pragma("unroll") for (gm_u32 i = threadIdx.x; i < GM_AT_TILE * 8; i += GM_AT_ITEMS)
    {
        gm_u32 row = i / 8, vector = i % 8;
        bool valid = first + row < x.rows;
        gm_at_tile_copy8(tile + row * GM_AT_PITCH + 4 * vector,
                         x.at + (valid ? first + row : 0) * x.step + 8 * vector, valid);
    }
}

/* Waits until the copies of all threads in the block have completed. */
static __device__ __forceinline__ void gm_at_arrived()
{
    gm_copies_await();
    __syncthreads();
}

/* ---- matmuls ---- */

/* Returns the index of the lane's quad, which PTX calls groupID. The four lanes of a quad share
   their two rows of an accumulator fragment. */
static __device__ __forceinline__ gm_u32 gm_at_quad()
{
    return threadIdx.x % 32 / 4;
}

/* Returns the lane's index within its quad, which PTX calls threadID_in_group. */
static __device__ __forceinline__ gm_u32 gm_at_place()
{
    return threadIdx.x % 4;
}

/* Returns the lane's offset for an ldmatrix.x4 that reads the quarters of a 16 x 16 square in
   row-major order, as B fragments need. */
static __device__ __forceinline__ gm_u32 gm_at_row_major_offset()
{
    gm_u32 lane = threadIdx.x % 32;
    return (lane / 16 * 8 + lane % 8) * GM_AT_PITCH + lane / 8 % 2 * 4;
}

/* Returns the lane's offset for reading the quarters in column-major order, as A fragments and
   transposed B fragments need. */
static __device__ __forceinline__ gm_u32 gm_at_column_major_offset()
{
    gm_u32 lane = threadIdx.x % 32;
    return (lane / 8 % 2 * 8 + lane % 8) * GM_AT_PITCH + lane / 16 * 4;
}

/* Reads the warp's 16 rows as A fragments. The tile `low` holds the thread block's first 64 rows,
   and `high` the others. */
static __device__ __forceinline__ void gm_at_fragments_read(gm_u32 a[GM_AT_STEPS][4],
                                                            const gm_u32 *low, const gm_u32 *high)
{
    gm_u32 warp = threadIdx.x / 32;
    const gm_u32 *at =
        (warp < 4 ? low : high) + warp % 4 * 16 * GM_AT_PITCH + gm_at_column_major_offset();
    _Pragma("unroll") for (gm_u32 step = 0; step < GM_AT_STEPS; step++)
        gm_matrices(a[step], at + 8 * step);
}

/* Loads the 128 rows of x from `first` on as the warps' A fragments. The two tiles serve as scratch
   memory, and are free again on return. */
template <class T>
static __device__ __forceinline__ void gm_at_left(gm_u32 a[GM_AT_STEPS][4], gm_u32 *low,
                                                  gm_u32 *high, const gm_at_head<T> &x,
                                                  gm_u32 first)
{
    gm_at_fetch(low, x, first);
    gm_at_fetch(high, x, first + GM_AT_TILE);
    gm_at_arrived();
    gm_at_fragments_read(a, low, high);
    __syncthreads();
}

/* Computes c (16, 64) += a (16, 64) . tile^T, as in Q . K^T. */
static __device__ __forceinline__ void gm_at_product(float c[GM_AT_COLUMNS][4],
                                                     const gm_u32 a[GM_AT_STEPS][4],
                                                     const gm_u32 *tile)
{
    tile += gm_at_row_major_offset();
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

/* Computes c (16, 64) += a (16, 64) . tile, as in P . V. */
static __device__ __forceinline__ void gm_at_product_turned(float c[GM_AT_COLUMNS][4],
                                                            const gm_u32 a[GM_AT_STEPS][4],
                                                            const gm_u32 *tile)
{
    tile += gm_at_column_major_offset();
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

/* Rounds accumulators to bf16 as the next matmul's A fragments. Two adjacent accumulator fragments
   have the layout of one A fragment, so no shuffle is needed. */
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

/* Returns the row of the thread's accumulator c[j][e], among the thread block's 128. */
static __device__ __forceinline__ gm_u32 gm_at_row(gm_u32 e)
{
    return threadIdx.x / 32 * 16 + gm_at_quad() + e / 2 * 8;
}

/* Returns the column of the thread's accumulator c[j][e], among the tile's 64. */
static __device__ __forceinline__ gm_u32 gm_at_column(gm_u32 j, gm_u32 e)
{
    return 8 * j + 2 * gm_at_place() + e % 2;
}

/* Stores the accumulators in x, where the thread block's rows begin at `first`. The thread's upper
   row is multiplied by factor0, and its lower row by factor1. */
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
            gm_at_pair_store(x.at + row * x.step + gm_at_column(j, 0), c[j][2 * half] * factor,
                             c[j][2 * half + 1] * factor);
    }
}

/* Returns the exclusive end of the keys that the queries up to `last` can see. */
static __device__ __forceinline__ gm_u32 gm_at_end(gm_u32 t_count, gm_u32 last, gm_u32 causal)
{
    return causal && last < t_count ? last + 1 : t_count;
}

#endif
