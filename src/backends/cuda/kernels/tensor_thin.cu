/* A matmul in f32 of few terms, as an adapter's second one is, beside those of int8/1. Memory
   limits it, so it ends as they do: it hashes its result, and adds the base's to it.

   `words` is the number of terms, at most a segment. b is (n, terms), or turned. A group makes a
   tile of 128, of which each warp holds a quarter as tensor cores would. */
#include "backends/cuda/kernels/tensor_product_end.h"

enum { GM_TT_SIDE = 128, GM_TT_TERMS = 32, GM_TT_PITCH = GM_TT_SIDE + 5 };

/* Terms from `from` on of the tile's lines, a row for each term. */
static __device__ __forceinline__ void gm_tt_fetch(float stage[GM_TT_TERMS][GM_TT_PITCH],
                                                   const gm_te_operand &x, gm_u32 from, bool turned)
{
    for (gm_u32 i = threadIdx.x; i < GM_TT_TERMS * GM_TT_SIDE; i += GM_TT_SIDE) {
        const gm_u32 term = turned ? i / GM_TT_SIDE : i % GM_TT_TERMS;
        const gm_u32 line = turned ? i % GM_TT_SIDE : i / GM_TT_TERMS;
        const gm_u64 k = from + term, row = x.first + line;
        if (k < x.terms)
            stage[term][line] =
                row < x.count ? gm_bits_f32(x.at[turned ? k * x.count + row : row * x.terms + k])
                              : 0.0f;
    }
}

/* The chains take in one term of the tile's rows and columns. */
static __device__ __forceinline__ void gm_tt_term(float chain[4][8][4], const float *rows,
                                                  const float *cols)
{
    rows += threadIdx.x / 64 * 64 + threadIdx.x % 32 / 4;
    cols += threadIdx.x / 32 % 2 * 64 + threadIdx.x % 4 * 2;
    GM_UNROLL
    for (gm_u32 all = 0; all < 4 * 8 * 4; all++) {
        const gm_u32 i = all / 32, j = all / 4 % 8, e = all % 4;
        chain[i][j][e] = GM_FMA(rows[16 * i + e / 2 * 8], cols[8 * j + e % 2], chain[i][j][e]);
    }
}

GM_GROUP_KERNEL(128)
void gm_k_tensor_thin(GM_TE_PRODUCT)
{
    __shared__ __align__(16) float stages[2][GM_TT_TERMS][GM_TT_PITCH];
    const struct gm_tile_place place = gm_tile_place(blockIdx.x, m, n, GM_TT_SIDE, GM_TT_SIDE);
    const gm_te_tile tile = {{a, words, place.row, m, words},
                             {b, words, place.col, n, words},
                             {y, bias, addend, copy, hashes, m, n, (flags & GM_TE_BIAS) != 0},
                             0,
                             words};
    float chain[4][8][4] = {};
    (void)segments, (void)first, (void)gm_row_first;
    for (gm_u32 from = 0; from < words; from += GM_TT_TERMS) {
        __syncthreads();
        gm_tt_fetch(stages[0], tile.left, from, false);
        gm_tt_fetch(stages[1], tile.right, from, flags & GM_TE_TURNED_RIGHT);
        __syncthreads();
        _Pragma("unroll 1") for (gm_u32 k = 0; k < GM_TT_TERMS && from + k < words; k++)
            gm_tt_term(chain, stages[0][k], stages[1][k]);
    }
    gm_te_end<64, sizeof stages>(chain, tile, true, reinterpret_cast<gm_u32 *>(stages));
}
