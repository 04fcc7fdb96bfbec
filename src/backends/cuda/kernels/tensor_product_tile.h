/* What the matmuls of the tensor profiles share (tensor.cu, tensor_warpgroups.cu): which tile is a
   group's, and how sums get from a warp's registers into the result. */
#ifndef GM_CUDA_TENSOR_PRODUCT_TILE_H
#define GM_CUDA_TENSOR_PRODUCT_TILE_H

#include "backends/cuda/kernels/mma.h"
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/tile.h"

enum {
    GM_TE_SEGMENT = GM_DOT_SEGMENT / 2, /* in words */
    GM_TE_BIAS = 1,                     /* flags */
    GM_TE_ONE_LEFT = 2,
    GM_TE_TURNED_LEFT = 4,
    GM_TE_TURNED_RIGHT = 8,
    GM_TE_PADDING = 16, /* times the terms of `words` that lie behind the last one */
};

/* y (batch, m, n) = a (batch, m, words) . b (batch, n, words)^T + bias, into y's matrices from
   `first` on; with GM_TE_ONE_LEFT a is (m, words). Group: (tile, batch). With `segments` not 0
   group (tile, s) makes the chain of segment `first` + s alone, and y is (segments, m, n).
   A turned operand is (batch, terms, words of m or n); warpgroups take none. `addend`, unless it is
   null, has the shape of y, lies elsewhere, and is added last.

   A single matrix may leave as an operand too, in `copy`, if n is whole blocks. Then y may be null
   if the terms are one segment. `hashes` gets the chaining value of each of its chunks
   (kernels/num/chunk.h) without the addend, from tiles of 128 by 128 only. */
#define GM_TE_PRODUCT                                                                              \
    const gm_u32 *a, const gm_u32 *b, const float *bias, const float *addend, float *y,            \
        gm_u32 *copy, gm_u4 *hashes, gm_u32 m, gm_u32 n, gm_u32 words, gm_u32 flags,               \
        gm_u32 segments, gm_u32 first GM_GROUP_PARAMS
#define GM_TE_GIVEN                                                                                \
    a, b, bias, addend, y, copy, hashes, m, n, words, flags, segments, first, gm_row_first

/* `count` rows of `words`, of which those from `first` on are the tile's. Of a turned operand
   they are columns, and there is a row of `words` for each term. */
struct gm_te_operand {
    const gm_u32 *at;
    gm_u32 words, first, count, terms;
};

struct gm_te_out {
    float *at; /* (m, n) */
    const float *bias, *addend;
    gm_u32 *copy;
    gm_u4 *hashes;
    gm_u32 m, n;
    bool has_bias;
};

struct gm_te_tile {
    gm_te_operand left, right;
    gm_te_out out;
    gm_u32 begin, end; /* words of the operands' rows */
};

static __device__ __forceinline__ gm_te_operand gm_te_operand_of(const gm_u32 *x, gm_u64 matrix,
                                                                 gm_u32 first, gm_u32 count,
                                                                 gm_u32 terms, bool turned)
{
    const gm_u32 words = gm_te_words(turned ? count : terms);
    return {x + matrix * (turned ? terms : count) * words, words, first, count, terms};
}

static __device__ __forceinline__ gm_te_tile gm_te_tile_of(gm_u32 rows, gm_u32 cols, GM_TE_PRODUCT)
{
    const struct gm_tile_place place = gm_tile_place(blockIdx.x, m, n, rows, cols);
    const bool split = segments > 0;
    const gm_u64 group = GM_GROUP(1), matrix = split ? 0 : group;
    const gm_u32 begin = split ? (first + (gm_u32)group) * GM_TE_SEGMENT : 0;
    const gm_u32 terms = 2 * words - flags / GM_TE_PADDING;
    const gm_u64 at = (split ? group : first + group) * m * n;
    return {gm_te_operand_of(a, flags & GM_TE_ONE_LEFT ? 0 : matrix, place.row, m, terms,
                             flags & GM_TE_TURNED_LEFT),
            gm_te_operand_of(b, matrix, place.col, n, terms, flags & GM_TE_TURNED_RIGHT),
            {y + at, bias, addend == nullptr ? nullptr : addend + at, copy, hashes, m, n,
             (flags & GM_TE_BIAS) != 0},
            begin,
            split && words - begin > GM_TE_SEGMENT ? begin + GM_TE_SEGMENT : words};
}

/* A row of the tile. Beyond the operand's last one that comes again: what it gives is not stored.
 */
static __device__ __forceinline__ const gm_u32 *gm_te_row(const gm_te_operand &x, gm_u32 row)
{
    return x.at + (gm_u64)(x.first + row < x.count ? x.first + row : x.count - 1) * x.words;
}

struct __align__(8) gm_te_pair
{
    float x[2];
};

/* Two neighbours of y, as far as it has them. */
static __device__ __forceinline__ void gm_te_pair_put(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                      const float sum[2], bool last)
{
    if (row >= y.m || col >= y.n)
        return;
    const gm_u64 place = (gm_u64)row * y.n + col;
    const gm_te_pair pair = {{gm_f32_canonical(sum[0]), gm_f32_canonical(sum[1])}};
    if (last && y.copy != nullptr)
        y.copy[place / 2] = gm_bf16_pair(pair.x[0], pair.x[1]);
    if (last && y.at == nullptr)
        return;
    float *at = y.at + place;
    if (y.n % 2 == 0) {
        *reinterpret_cast<gm_te_pair *>(at) = pair;
        return;
    }
    at[0] = pair.x[0];
    if (col + 1 < y.n)
        at[1] = pair.x[1];
}

/* sum += what x, of the shape of y, has in its places; +0 where it is not `there`. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_add(const gm_te_out &y, const float *x, gm_u32 row,
                                                 gm_u32 col, float sum[COUNT][4], bool there)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * COUNT; i++) {
        const gm_u32 down = i / 2 % 2 * 8, across = i / 4 * 8 + i % 2;
        const float *at = x + ((gm_u64)(row + down) * y.n + col);
        sum[i / 4][i % 4] += there && row + down < y.m && col + across < y.n ? at[across] : 0.0f;
    }
}

/* `sum` is 16 rows by 8 COUNT columns of y, which a warp holds as the c of mma.h. This adds the
   total so far, which is +0 at `first`, and the bias at `last`. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_total(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                   float sum[COUNT][4], bool first, bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    gm_te_add<COUNT>(y, y.at, row, col, sum, !first);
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

/* y = that total, plus the addend at `last`. All is read before anything is written, or each read
   would wait for the write before it. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_store(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                   float sum[COUNT][4], bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    if (last && y.addend != nullptr)
        gm_te_add<COUNT>(y, y.addend, row, col, sum, true);
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++) {
        gm_te_pair_put(y, row, col + 8 * j, sum[j], last);
        gm_te_pair_put(y, row + 8, col + 8 * j, sum[j] + 2, last);
    }
}

template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_put(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                 float sum[COUNT][4], bool first, bool last)
{
    gm_te_total<COUNT>(y, row, col, sum, first, last);
    gm_te_store<COUNT>(y, row, col, sum, last);
}

#endif
