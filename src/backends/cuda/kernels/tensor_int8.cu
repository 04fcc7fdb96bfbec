/* gm_k_int8_matmul on tensor cores, with the arguments of tensor.cu's matmuls: `words` are those
   of codes, and the last two say how many columns of y are made, and from which on.

   A group of 4 warps makes a tile of 128 or 64 rows and columns, a warp a quarter of it. The sums
   of a block are complete before the next begins, so they take few registers, and go into the
   chains at once. Local memory holds two blocks of a, and one of b, whose next is fetched as soon
   as all warps have its last columns in their registers. */
#include "backends/cuda/kernels/tensor_product_end.h"
#include "backends/cuda/kernels/tensor_stage.h"
#include "kernels/num/int8.h"

template <gm_u32 QUARTER>
static __device__ __forceinline__ void gm_ti_fetch(gm_u32 *stage, const gm_te_operand &x,
                                                   gm_u32 block)
{
    const gm_u32 first = gm_late(threadIdx.x / 8), four = threadIdx.x % 8;
    /* Turing copies through registers, and has no room for all at once. */
    _Pragma("unroll 2") for (gm_u32 line = 0; line < 2 * QUARTER; line += 16)
        gm_copy_16(stage + gm_codes_at(first + line, four),
                   gm_te_row(x, first + line) + block * GM_INT8_WORDS + 4 * four, true);
}

static __device__ __forceinline__ float gm_ti_scale(const gm_te_operand &x, gm_u32 line,
                                                    gm_u32 block)
{
    const gm_u32 *scales = x.at + gm_int8_scales_at(x.count, x.words / GM_INT8_WORDS, block);
    return gm_bits_f32(scales[x.first + line < x.count ? x.first + line : x.count - 1]);
}

template <gm_u32 QUARTER> struct gm_ti_stages {
    gm_u32 a[2][2 * QUARTER * GM_INT8_WORDS], b[2 * QUARTER * GM_INT8_WORDS];
};

/* The chains take in a block, whose fetching has begun. */
template <gm_u32 QUARTER>
static __device__ __forceinline__ void gm_ti_block(float chain[QUARTER / 16][QUARTER / 8][4],
                                                   gm_ti_stages<QUARTER> &stages,
                                                   const gm_te_operand &a, const gm_te_operand &b,
                                                   gm_u32 block)
{
    const gm_u32 row = threadIdx.x / 64 * QUARTER, col = threadIdx.x / 32 % 2 * QUARTER;
    const bool more = (block + 1) * GM_INT8_WORDS < a.words;
    /* A lane has the scales of one in 32 rows and columns, and hands them to those who need them.
     */
    float scales[QUARTER / 32], b_scales[QUARTER / 32];
    GM_UNROLL
    for (gm_u32 i = 0; i < QUARTER / 32; i++) {
        scales[i] = gm_ti_scale(a, gm_late(row) + 32 * i + threadIdx.x % 32, block);
        b_scales[i] = gm_ti_scale(b, gm_late(col) + 32 * i + threadIdx.x % 32, block);
    }
    gm_copies_await();
    __syncthreads();
    if (more)
        gm_ti_fetch<QUARTER>(stages.a[(block + 1) % 2], a, block + 1);
    GM_UNROLL
    for (gm_u32 part = 0; part < QUARTER / 32; part++) {
        gm_ti_columns columns;
        gm_ti_columns_read(columns, stages.b, gm_late(col) + 32 * part, b_scales[part]);
        if (more && part + 1 == QUARTER / 32) {
            __syncthreads();
            gm_ti_fetch<QUARTER>(stages.b, b, block + 1);
        }
        GM_UNROLL
        for (gm_u32 i = 0; i < QUARTER / 16; i++)
            gm_ti_compute(chain[i] + 4 * part, stages.a[block % 2], row + 16 * i, scales[i / 2],
                          columns);
    }
}

/* Unless the columns reach the end of y, they are whole tiles. */
template <gm_u32 QUARTER> static __device__ __forceinline__ void gm_ti_matmul(GM_TE_PRODUCT)
{
    __shared__ __align__(16) gm_ti_stages<QUARTER> stages;
    const gm_u32 columns = segments, blocks = words / GM_INT8_WORDS;
    const struct gm_tile_place place =
        gm_tile_place(blockIdx.x, m, columns, 2 * QUARTER, 2 * QUARTER);
    const gm_te_operand left = {a, words, place.row, m, 0},
                        right = {b, words, place.col, columns, 0};
    const gm_te_tile tile = {left,
                             {b, words, first + place.col, n, 0},
                             {y, bias, addend, copy, hashes, m, n, (flags & GM_TE_BIAS) != 0},
                             0,
                             words};
    float chain[QUARTER / 16][QUARTER / 8][4] = {};
    (void)gm_row_first;
    gm_ti_fetch<QUARTER>(stages.a[0], left, 0);
    gm_ti_fetch<QUARTER>(stages.b, right, 0);
    for (gm_u32 block = 0; block < blocks; block++) {
        if (block > 0 && block % GM_DOT_SEGMENT == 0)
            gm_te_close<QUARTER>(chain, tile.out, gm_late(place.row + threadIdx.x / 64 * QUARTER),
                                 gm_late(tile.right.first + threadIdx.x / 32 % 2 * QUARTER),
                                 block == GM_DOT_SEGMENT);
        gm_ti_block<QUARTER>(chain, stages, left, right, block);
    }
    gm_te_end<QUARTER, sizeof stages>(chain, tile, blocks <= GM_DOT_SEGMENT, stages.a[0]);
}

GM_GROUP_KERNEL(128)
void gm_k_tensor_int8_128(GM_TE_PRODUCT)
{
    gm_ti_matmul<64>(GM_TE_GIVEN);
}

GM_GROUP_KERNEL(128)
void gm_k_tensor_int8_64(GM_TE_PRODUCT)
{
    gm_ti_matmul<32>(GM_TE_GIVEN);
}
