/* This header holds what the dense tensor-core matmuls (prefix gm_te_) share: their arguments, the
   choice of a thread block's tile, and the way from a warp's accumulators to global memory. One
   argument list lets the fusion pass (src/backends/cuda/fuse/) treat tensor.cu,
   tensor_warpgroups.cu, tensor_int8.cu and tensor_thin.cu alike.

   The fused epilogue must give the bits of separate operations. K is summed in segments of 1,024
   terms (in int8, mostly of 1,024 blocks), and every element is finished in this order, with
   one f32 rounding for each addition:

       y = ((((+0 + segment 0) + segment 1) + ...) + bias) + addend

   Between segments y may hold the running total. One thread owns an element throughout, so that
   needs no atomics or barriers. Every NaN is stored in f32 as the canonical 0x7fc00000.

   A `sum[COUNT][4]` is a strip of 16 rows by 8 * COUNT columns in the accumulator layout of
   mma.sync: a lane's sum[j][e] is row lane / 4 + e / 2 * 8, column 8 * j + lane % 4 * 2 + e % 2. A
   word is 32 bits, or two terms in bf16, and "turned" means transposed.

   GM_GROUP(1) is blockIdx.y plus gm_row_first, an offset with which the host splits tall grids. */
#ifndef GM_CUDA_TENSOR_PRODUCT_TILE_H
#define GM_CUDA_TENSOR_PRODUCT_TILE_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/tile.h"

enum {
    /* A segment, which is 1,024 terms of K that are summed separately, has this many 32-bit
       words. */
    GM_TE_SEGMENT = GM_DOT_SEGMENT / 2,
    /* The next four constants are bits of the matmul kernels' argument `flags`. */
    GM_TE_BIAS = 1,
    GM_TE_ONE_LEFT = 2,
    GM_TE_TURNED_LEFT = 4,
    GM_TE_TURNED_RIGHT = 8,
    /* The quotient flags / GM_TE_PADDING is the number of padding terms, 2 * words - K. */
    GM_TE_PADDING = 16,
};

/* GM_TE_PRODUCT declares a matmul's parameters, and GM_TE_GIVEN passes them on. The bf16 kernels
   compute y (batch, m, n) = a (batch, m, words) . b (batch, n, words)^T as follows. The int8 and
   thin kernels describe their differences in their own files.
   - If `segments` is 0, the grid is (tiles, batch), and product i goes to matrix `first` + i of y.
   - Otherwise the launch is split-K, with the grid (tiles, segments). Row s of the grid sums only
     segment `first` + s, into y (segments, m, n).
   - With GM_TE_ONE_LEFT, the whole batch shares one matrix a.
   - With GM_TE_TURNED_LEFT or _RIGHT, that operand is stored as (batch, K, words of m or n). The
     wgmma kernel supports neither flag.
   - With GM_TE_BIAS, `bias` (n) is added to every row.
   - `addend`, such as a residual, is optional. It has the shape of y and must not overlap y.
   - `copy` is optional, and receives y as a bf16 operand. It needs a single matrix whose n is a
     multiple of 32. With a copy, y may be null if K is at most one segment.
   - `hashes` is optional, and receives the BLAKE3 chaining value of each 16 x 16 chunk of a single
     matrix, before the addend is added. Only kernels with tiles of 128 x 128 write it. */
#define GM_TE_PRODUCT                                                                              \
    const gm_u32 *a, const gm_u32 *b, const float *bias, const float *addend, float *y,            \
        gm_u32 *copy, gm_u4 *hashes, gm_u32 m, gm_u32 n, gm_u32 words, gm_u32 flags,               \
        gm_u32 segments, gm_u32 first GM_GROUP_PARAMS
#define GM_TE_GIVEN                                                                                \
    a, b, bias, addend, y, copy, hashes, m, n, words, flags, segments, first, gm_row_first

/* An operand has `count` rows of `words` words, and the tile begins at row `first`. A transposed
   operand has `terms` rows of `words` words instead, and `count` and `first` refer to its
   columns. */
struct gm_te_operand {
    const gm_u32 *at;
    gm_u32 words, first, count, terms;
};

/* The epilogue writes the matrix (m, n) at `at`. The other fields are as in GM_TE_PRODUCT. */
struct gm_te_out {
    float *at;
    const float *bias, *addend;
    gm_u32 *copy;
    gm_u4 *hashes;
    gm_u32 m, n;
    bool has_bias;
};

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
static __device__ __forceinline__ gm_te_tile gm_te_tile_of(gm_u32 rows, gm_u32 cols, GM_TE_PRODUCT)
{
    const struct gm_tile_place place = gm_tile_place(blockIdx.x, m, n, rows, cols);
    const bool split = segments > 0;
    const gm_u64 grid_y = GM_GROUP(1), matrix = split ? 0 : grid_y;
    const gm_u32 begin = split ? (first + (gm_u32)grid_y) * GM_TE_SEGMENT : 0;
    const gm_u32 terms = 2 * words - flags / GM_TE_PADDING;
    const gm_u64 at = (split ? grid_y : first + grid_y) * m * n;
    return {gm_te_operand_of(a, flags & GM_TE_ONE_LEFT ? 0 : matrix, place.row, m, terms,
                             flags & GM_TE_TURNED_LEFT),
            gm_te_operand_of(b, matrix, place.col, n, terms, flags & GM_TE_TURNED_RIGHT),
            {y + at, bias, addend == nullptr ? nullptr : addend + at, copy, hashes, m, n,
             (flags & GM_TE_BIAS) != 0},
            begin,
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
static __device__ __forceinline__ void gm_te_pair_store(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                        const float sum[2], bool last)
{
    if (row >= y.m || col >= y.n)
        return;
    const gm_u64 offset = (gm_u64)row * y.n + col;
    const gm_te_pair pair = {{gm_f32_canonical(sum[0]), gm_f32_canonical(sum[1])}};
    if (last && y.copy != nullptr)
        y.copy[offset / 2] = gm_bf16_pair(pair.x[0], pair.x[1]);
    if (last && y.at == nullptr)
        return;
    float *at = y.at + offset;
    if (y.n % 2 == 0) {
        *reinterpret_cast<gm_te_pair *>(at) = pair;
        return;
    }
    at[0] = pair.x[0];
    if (col + 1 < y.n)
        at[1] = pair.x[1];
}

/* Adds to a strip the matching elements of x, which has the shape of y. `row` and `col` locate the
   lane's first element. Unless `valid` is set, the function reads nothing and adds +0. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_strip_add(const gm_te_out &y, const float *x,
                                                       gm_u32 row, gm_u32 col, float sum[COUNT][4],
                                                       bool valid)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * COUNT; i++) {
        const gm_u32 down = i / 2 % 2 * 8, across = i / 4 * 8 + i % 2;
        const float *at = x + ((gm_u64)(row + down) * y.n + col);
        sum[i / 4][i % 4] += valid && row + down < y.m && col + across < y.n ? at[across] : 0.0f;
    }
}

/* Adds the running total in y to the strip at (`row`, `col`), and after the `last` segment the bias
   too. The `first` segment is added to +0 instead, which turns a sum of -0 into +0. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_total_add(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                       float sum[COUNT][4], bool first, bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    gm_te_strip_add<COUNT>(y, y.at, row, col, sum, !first);
    if (last && y.has_bias) {
        GM_UNROLL
        for (gm_u32 i = 0; i < 2 * COUNT; i++) {
            const gm_u32 across = i / 2 * 8 + i % 2;
            const float bias = col + across < y.n ? (y.bias + col)[across] : 0.0f;
            sum[i / 2][i % 2] += bias;
            sum[i / 2][i % 2 + 2] += bias;
        }
    }
}

/* Stores the strip at (`row`, `col`), plus the addend after the `last` segment. All loads come
   before the first store, because the compiler must assume aliasing and would serialize them. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_store(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                   float sum[COUNT][4], bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    if (last && y.addend != nullptr)
        gm_te_strip_add<COUNT>(y, y.addend, row, col, sum, true);
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++) {
        gm_te_pair_store(y, row, col + 8 * j, sum[j], last);
        gm_te_pair_store(y, row + 8, col + 8 * j, sum[j] + 2, last);
    }
}

/* Adds the running total to a warp's strip of accumulators and stores the result, for callers that
   do not hash it in between. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_total_store(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                         float sum[COUNT][4], bool first, bool last)
{
    gm_te_total_add<COUNT>(y, row, col, sum, first, last);
    gm_te_store<COUNT>(y, row, col, sum, last);
}

#endif
