/* This header holds what the dense tensor-core matmuls (prefix gm_te_) share: the choice of a
   thread block's tile, and the way from a warp's accumulators to global memory. Their arguments and
   their grid are those of struct gm_matmul_args (kernels/arguments.def).

   The fused epilogue must give the bits of separate operations. K is summed in segments of 1,024
   terms (in int8, mostly of 1,024 blocks), and every element is finished in this order, with
   one f32 rounding for each addition:

       y = ((((+0 + segment 0) + segment 1) + ...) + bias) + addend

   Between segments y may hold the running total. One thread owns an element throughout, so that
   needs no atomics or barriers. Every NaN is stored in f32 as the canonical 0x7fc00000.

   A `sum[COUNT][4]` is a strip of 16 rows by 8 * COUNT columns in the accumulator layout of
   mma.sync: a lane's sum[j][e] is row lane / 4 + e / 2 * 8, column 8 * j + lane % 4 * 2 + e % 2. A
   word is 32 bits, or two terms in bf16, and "turned" means transposed. */
#ifndef GM_CUDA_TENSOR_PRODUCT_TILE_H
#define GM_CUDA_TENSOR_PRODUCT_TILE_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/tile.h"

/* A segment, which is 1,024 terms of K that are summed separately, has this many 32-bit words. */
enum { GM_TE_SEGMENT = GM_DOT_SEGMENT / 2 };

/* An operand has `count` rows of `words` words, and the tile begins at row `first`. A transposed
   operand has `terms` rows of `words` words instead, and `count` and `first` refer to its
   columns. */
struct gm_te_operand {
    const gm_u32 *at;
    gm_u32 words, first, count, terms;
};

/* The epilogue of one matrix (m, n). */
struct gm_te_out : gm_epilogue {
    gm_u32 m, n;
};

/* Returns that of matrix number `matrix` of y. */
static __device__ __forceinline__ gm_te_out gm_te_out_of(const gm_matmul_args &x, gm_u64 matrix)
{
    gm_te_out out = {x.end, x.m, x.n};
    out.y += matrix * x.m * x.n;
    if (out.addend != nullptr)
        out.addend += matrix * x.m * x.n;
    return out;
}

/* A thread block multiplies its rows of `left` and `right` over the words [begin, end) of K. */
struct gm_te_tile {
    gm_te_operand left, right;
    gm_te_out out;
    gm_u32 begin, end;
};

/* Describes matrix number `matrix` of the batched operand x. */
static __device__ __forceinline__ gm_te_operand gm_te_operand_of(const gm_u32 *x, gm_u64 matrix,
                                                                 gm_u32 first, gm_u32 count,
                                                                 gm_u32 terms, bool transposed)
{
    const gm_u32 words = gm_te_row_words(transposed ? count : terms);
    return {x + matrix * (transposed ? terms : count) * words, words, first, count, terms};
}

/* Returns this thread block's tile of `rows` x `cols`. gm_tile_place orders the tiles in bands of
   eight rows (thread block swizzling), so that concurrent blocks share operands in the L2 cache. */
static __device__ __forceinline__ gm_te_tile gm_te_tile_of(const gm_matmul_args &x, gm_u32 rows,
                                                           gm_u32 cols, gm_u64 grid_y)
{
    const struct gm_tile_place place = gm_tile_place(blockIdx.x, x.m, x.n, rows, cols);
    const bool split = x.segments > 0;
    const gm_u64 matrix = split ? 0 : grid_y;
    const gm_u32 begin = split ? (x.first + (gm_u32)grid_y) * GM_TE_SEGMENT : 0;
    const gm_u32 words = gm_te_row_words(x.k);
    return {gm_te_operand_of(x.a, x.flags & GM_MATMUL_ONE_LEFT ? 0 : matrix, place.row, x.m, x.k,
                             x.flags & GM_MATMUL_TURNED_LEFT),
            gm_te_operand_of(x.b, matrix, place.col, x.n, x.k, x.flags & GM_MATMUL_TURNED_RIGHT),
            gm_te_out_of(x, split ? grid_y : x.first + grid_y), begin,
            split && words - begin > GM_TE_SEGMENT ? begin + GM_TE_SEGMENT : words};
}

/* Returns the address of one of the tile's rows. Rows past the operand's end are clamped to its
   last row, so loads need no predicate. Their results are never stored. */
static __device__ __forceinline__ const gm_u32 *gm_te_row(const gm_te_operand &x, gm_u32 row)
{
    return x.at + (gm_u64)(x.first + row < x.count ? x.first + row : x.count - 1) * x.words;
}

struct __align__(8) gm_te_pair
{
    float x[2];
};

/* Stores two adjacent elements of y, as far as they are in bounds, and after the `last` segment
   their bf16 copy too. `col` is even, so an even n allows one aligned store of 8 bytes. */
static __device__ __forceinline__ void gm_te_pair_store(const gm_te_out &out, gm_u32 row,
                                                        gm_u32 col, const float sum[2], bool last)
{
    if (row >= out.m || col >= out.n)
        return;
    const gm_u64 offset = (gm_u64)row * out.n + col;
    const gm_te_pair pair = {{gm_f32_canonical(sum[0]), gm_f32_canonical(sum[1])}};
    if (last && out.copy != nullptr)
        out.copy[offset / 2] = gm_bf16_pair(pair.x[0], pair.x[1]);
    if (last && out.y == nullptr)
        return;
    float *at = out.y + offset;
    if (out.n % 2 == 0) {
        *reinterpret_cast<gm_te_pair *>(at) = pair;
        return;
    }
    at[0] = pair.x[0];
    if (col + 1 < out.n)
        at[1] = pair.x[1];
}

/* Adds to a strip the matching elements of x, which has the shape of y. `row` and `col` locate the
   lane's first element. Unless `valid` is set, the function reads nothing and adds +0. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_strip_add(const gm_te_out &out, const float *x,
                                                       gm_u32 row, gm_u32 col, float sum[COUNT][4],
                                                       bool valid)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * COUNT; i++) {
        const gm_u32 down = i / 2 % 2 * 8, across = i / 4 * 8 + i % 2;
        const float *at = x + ((gm_u64)(row + down) * out.n + col);
        sum[i / 4][i % 4] +=
            valid && row + down < out.m && col + across < out.n ? at[across] : 0.0f;
    }
}

/* Adds the running total in y to the strip at (`row`, `col`), and after the `last` segment the bias
   too. The `first` segment is added to +0 instead, which turns a sum of -0 into +0. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_total_add(const gm_te_out &out, gm_u32 row, gm_u32 col,
                                                       float sum[COUNT][4], bool first, bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    gm_te_strip_add<COUNT>(out, out.y, row, col, sum, !first);
    if (last && out.bias != nullptr) {
        GM_UNROLL
        for (gm_u32 i = 0; i < 2 * COUNT; i++) {
            const gm_u32 across = i / 2 * 8 + i % 2;
            const float bias = col + across < out.n ? (out.bias + col)[across] : 0.0f;
            sum[i / 2][i % 2] += bias;
            sum[i / 2][i % 2 + 2] += bias;
        }
    }
}

/* Stores the strip at (`row`, `col`), plus the addend after the `last` segment. All loads come
   before the first store, because the compiler must assume aliasing and would serialize them. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_store(const gm_te_out &out, gm_u32 row, gm_u32 col,
                                                   float sum[COUNT][4], bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    if (last && out.addend != nullptr)
        gm_te_strip_add<COUNT>(out, out.addend, row, col, sum, true);
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++) {
        gm_te_pair_store(out, row, col + 8 * j, sum[j], last);
        gm_te_pair_store(out, row + 8, col + 8 * j, sum[j] + 2, last);
    }
}

/* Adds the running total to a warp's strip of accumulators and stores the result, for callers that
   do not hash it in between. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_total_store(const gm_te_out &out, gm_u32 row,
                                                         gm_u32 col, float sum[COUNT][4],
                                                         bool first, bool last)
{
    gm_te_total_add<COUNT>(out, row, col, sum, first, last);
    gm_te_store<COUNT>(out, row, col, sum, last);
}

#endif
