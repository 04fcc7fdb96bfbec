/* What the products of the tensor profiles share (tensor.cu, tensor_warpgroups.cu): which tile is a
   group's, and how sums get from a warp's registers into the result. */
#ifndef GM_CUDA_TENSOR_PRODUCT_TILE_H
#define GM_CUDA_TENSOR_PRODUCT_TILE_H

#include "backends/cuda/mma.h"
#include "kernels/groups/tile.h"

enum {
    GM_TE_SEGMENT = GM_DOT_SEGMENT / 2, /* in words */
    GM_TE_BIAS = 1,                     /* flags */
    GM_TE_ONE_LEFT = 2,
};

/* y (batch, m, n) = a (batch, m, words) . b (batch, n, words)^T + bias, into y's matrices from
   `first` on; with GM_TE_ONE_LEFT a is (m, words). Group: (tile, batch). With `segments` not 0
   group (tile, s) makes the chain of segment `first` + s alone, and y is (segments, m, n). */
#define GM_TE_PRODUCT                                                                              \
    const gm_u32 *a, const gm_u32 *b, const float *bias, float *y, gm_u32 m, gm_u32 n,             \
        gm_u32 words, gm_u32 flags, gm_u32 segments, gm_u32 first GM_GROUP_PARAMS
#define GM_TE_GIVEN a, b, bias, y, m, n, words, flags, segments, first, gm_row_first

/* `count` rows of `words`, of which those from `first` on are the tile's. */
struct gm_te_operand {
    const gm_u32 *at;
    gm_u32 words, first, count;
};

struct gm_te_out {
    float *at; /* (m, n) */
    const float *bias;
    gm_u32 m, n;
    bool has_bias;
};

struct gm_te_tile {
    gm_te_operand left, right;
    gm_te_out out;
    gm_u32 begin, end; /* words of the operands' rows */
};

static __device__ __forceinline__ gm_te_tile gm_te_tile_of(gm_u32 rows, gm_u32 cols, GM_TE_PRODUCT)
{
    const struct gm_tile_place place = gm_tile_place(blockIdx.x, m, n, rows, cols);
    const bool split = segments > 0;
    const gm_u64 group = GM_GROUP(1), matrix = split ? 0 : group;
    const gm_u32 begin = split ? (first + (gm_u32)group) * GM_TE_SEGMENT : 0;
    return {{a + (flags & GM_TE_ONE_LEFT ? 0 : matrix * m * words), words, place.row, m},
            {b + matrix * n * words, words, place.col, n},
            {y + (split ? group : first + group) * m * n, bias, m, n, (flags & GM_TE_BIAS) != 0},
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
                                                      const float sum[2])
{
    if (row >= y.m || col >= y.n)
        return;
    float *at = y.at + ((gm_u64)row * y.n + col);
    const gm_te_pair pair = {{gm_f32_canonical(sum[0]), gm_f32_canonical(sum[1])}};
    if (y.n % 2 == 0) {
        *reinterpret_cast<gm_te_pair *>(at) = pair;
        return;
    }
    at[0] = pair.x[0];
    if (col + 1 < y.n)
        at[1] = pair.x[1];
}

/* 16 rows by 8 COUNT columns of y, which a warp holds as the c of mma.h: y = the total so far,
   +0 at `first`, plus `sum`, plus the bias at `last`. All is read before anything is written, or
   each read would wait for the write before it. */
template <gm_u32 COUNT>
static __device__ __forceinline__ void gm_te_put(const gm_te_out &y, gm_u32 row, gm_u32 col,
                                                 float sum[COUNT][4], bool first, bool last)
{
    row += threadIdx.x % 32 / 4;
    col += threadIdx.x % 4 * 2;
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * COUNT; i++) {
        const gm_u32 down = i / 2 % 2 * 8, across = i / 4 * 8 + i % 2;
        const float *total = y.at + ((gm_u64)(row + down) * y.n + col);
        sum[i / 4][i % 4] +=
            !first && row + down < y.m && col + across < y.n ? total[across] : 0.0f;
    }
    if (last && y.has_bias) {
        GM_UNROLL
        for (gm_u32 i = 0; i < 2 * COUNT; i++) {
            const gm_u32 across = i / 2 * 8 + i % 2;
            const float bias = col + across < y.n ? (y.bias + col)[across] : 0.0f;
            sum[i / 2][i % 2] += bias;
            sum[i / 2][i % 2 + 2] += bias;
        }
    }
    GM_UNROLL
    for (gm_u32 j = 0; j < COUNT; j++) {
        gm_te_pair_put(y, row, col + 8 * j, sum[j]);
        gm_te_pair_put(y, row + 8, col + 8 * j, sum[j] + 2);
    }
}

#endif
