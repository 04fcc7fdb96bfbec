/* This file holds the matmul of the int8 profiles on tensor cores (prefix gm_ti_), for sm_75 and
   later. It computes y = a . b^T with the bits of the plain kernel gm_k_int8_matmul.

   Both operands arrive quantized in K blocks of 128 terms, with one f32 scale for each row and
   block. An operand stores its int8 values ("codes") as (rows, blocks, 128), and then its scales as
   (blocks, rows).

   The method is a block-scaled GEMM with mma.sync.m16n8k32, which Turing composes of m8n8k16. A
   thread block of 2 x 2 warps computes a tile of 128 x 128 or 64 x 64, so a warp's tile has a side
   (WARP_TILE) of 64 or 32. A warp finishes a K block for 16 x 32 results at a time, so the int32
   sums need few registers. Operand a has double buffering. Operand b has a single buffer, which
   keeps the large tile within 48 KiB, and is refilled once all warps have it in registers.

   The integer sums are exact, so only the f32 arithmetic needs a fixed order. K blocks enter the
   accumulator in ascending order, as acc = fma(sum, scale_a * scale_b, acc). After each segment of
   1,024 or 8 blocks the accumulator is added to y and restarts at +0.

   Only the small tile has the registers for split-K and for the indirect left operand of a
   convolution.

   The kernels share their arguments and their epilogue with the bf16 matmul. The host
   (common/lower/lower_int8.c) quantizes the weights b in slices, and launches one thread block for
   each tile of a slice. */
#include "backends/cuda/kernels/tensor_product_end.h"
#include "backends/cuda/kernels/tensor_stage.h"
#include "kernels/num/int8.h"

/* Returns the number of one of the tile's rows, clamped to the operand's last. */
static __device__ __forceinline__ gm_u32 gm_ti_line(const gm_te_operand &x, gm_u32 row)
{
    return x.first + row < x.count ? x.first + row : x.count - 1;
}

static __device__ __forceinline__ const gm_u32 *gm_ti_codes(const gm_te_operand &x, gm_u32 row,
                                                            gm_u32 block, bool indirect)
{
    if (!indirect)
        return gm_te_row(x, row) + block * GM_INT8_WORDS;
    return x.at +
           gm_int8_codes_at(x.at, 1, x.count, x.words / GM_INT8_WORDS, gm_ti_line(x, row), block);
}

/* Starts to copy one K block of the tile's rows into a swizzled stage, in vectors of 16 bytes. Here
   and below, gm_late makes the compiler recompute addresses instead of holding registers for them
   throughout the main loop. */
template <gm_u32 WARP_TILE>
static __device__ __forceinline__ void gm_ti_tile_load_async(gm_u32 *stage, const gm_te_operand &x,
                                                             gm_u32 block, bool indirect = false)
{
    const gm_u32 thread_row = gm_late(threadIdx.x / 8), vector = threadIdx.x % 8;
    /* Turing lacks cp.async and copies through registers, so full unrolling would spill. */
    _Pragma("unroll 2") for (gm_u32 row = 0; row < 2 * WARP_TILE; row += 16)
        gm_copy_16(stage + gm_codes_swizzled_offset(thread_row + row, vector),
                   gm_ti_codes(x, thread_row + row, block, indirect) + 4 * vector, true);
}

static __device__ __forceinline__ float gm_ti_scale(const gm_te_operand &x, gm_u32 row,
                                                    gm_u32 block, bool indirect = false)
{
    return gm_bits_f32(gm_int8_scale_bits(x.at, indirect, x.count, x.words / GM_INT8_WORDS,
                                          gm_ti_line(x, row), block));
}

template <gm_u32 WARP_TILE> struct gm_ti_stages {
    gm_u32 a[2][2 * WARP_TILE * GM_INT8_WORDS], b[2 * WARP_TILE * GM_INT8_WORDS];
};

/* Accumulates one K block, and prefetches the next. The block's copy to shared memory must have
   started. */
template <gm_u32 WARP_TILE>
static __device__ __forceinline__ void gm_ti_block_accumulate(
    float acc[WARP_TILE / 16][WARP_TILE / 8][4], gm_ti_stages<WARP_TILE> &stages,
    const gm_te_operand &a, const gm_te_operand &b, gm_u32 block, bool more, bool indirect)
{
    const gm_u32 row = threadIdx.x / 64 * WARP_TILE, col = threadIdx.x / 32 % 2 * WARP_TILE;
    /* A lane loads the scale of every 32nd row and column, and shuffles distribute them later. */
    float a_scales[WARP_TILE / 32], b_scales[WARP_TILE / 32];
    GM_UNROLL
    for (gm_u32 i = 0; i < WARP_TILE / 32; i++) {
        a_scales[i] = gm_ti_scale(a, gm_late(row) + 32 * i + threadIdx.x % 32, block, indirect);
        b_scales[i] = gm_ti_scale(b, gm_late(col) + 32 * i + threadIdx.x % 32, block);
    }
    gm_copies_await();
    __syncthreads();
    if (more)
        gm_ti_tile_load_async<WARP_TILE>(stages.a[(block + 1) % 2], a, block + 1, indirect);
    GM_UNROLL
    for (gm_u32 part = 0; part < WARP_TILE / 32; part++) {
        gm_ti_columns columns;
        gm_ti_columns_read(columns, stages.b, gm_late(col) + 32 * part, b_scales[part]);
        /* Once every warp has read its last columns, the buffer of b is free. */
        if (more && part + 1 == WARP_TILE / 32) {
            __syncthreads();
            gm_ti_tile_load_async<WARP_TILE>(stages.b, b, block + 1);
        }
        GM_UNROLL
        for (gm_u32 i = 0; i < WARP_TILE / 16; i++)
            gm_ti_block_multiply(acc[i] + 4 * part, stages.a[block % 2], row + 16 * i,
                                 a_scales[i / 2], columns);
    }
}

/* Computes one output tile within a slice of the weights' columns. Stores are checked only against
   the edges of y, so every slice but the last must consist of whole tiles. */
template <gm_u32 WARP_TILE>
static __device__ __forceinline__ void gm_ti_matmul(const gm_matmul_args &x, gm_u64 grid_y)
{
    __shared__ __align__(16) gm_ti_stages<WARP_TILE> stages;
    const gm_u32 blocks = (x.k + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK, words = blocks * GM_INT8_WORDS;
    const gm_u32 segment = gm_int8_segment_blocks(x.flags);
    const bool indirect = WARP_TILE == 32 && (x.flags & GM_INT8_INDIRECT) != 0;
    const bool split = WARP_TILE == 32 && (x.flags & GM_INT8_SPLIT) != 0;
    const gm_u32 part = split ? (gm_u32)grid_y : 0, begin = part * segment;
    const gm_u32 end = split && begin + segment < blocks ? begin + segment : blocks;
    const struct gm_tile_place place =
        gm_tile_place(blockIdx.x, x.m, x.columns, 2 * WARP_TILE, 2 * WARP_TILE);
    /* Loads use `right`, which counts columns within the slice. The epilogue uses `tile.right`,
       which counts them within y. */
    const gm_te_operand left = {x.a, words, place.row, x.m, 0},
                        right = {x.b, words, place.col, x.columns, 0};
    const gm_te_tile tile = {
        left, {x.b, words, x.first + place.col, x.n, 0}, gm_te_out_of(x, part), 0, words};
    float acc[WARP_TILE / 16][WARP_TILE / 8][4] = {};
    gm_ti_tile_load_async<WARP_TILE>(stages.a[0], left, begin, indirect);
    gm_ti_tile_load_async<WARP_TILE>(stages.b, right, begin);
    for (gm_u32 block = begin; block < end; block++) {
        if (block > begin && (block & (segment - 1)) == 0)
            gm_te_segment_end<WARP_TILE, WARP_TILE>(
                acc, tile.out, gm_late(place.row + threadIdx.x / 64 * WARP_TILE),
                gm_late(tile.right.first + threadIdx.x / 32 % 2 * WARP_TILE), block == segment);
        gm_ti_block_accumulate<WARP_TILE>(acc, stages, left, right, block, block + 1 < end,
                                          indirect);
    }
    gm_te_epilogue<WARP_TILE, WARP_TILE, sizeof stages>(acc, tile, end <= begin + segment,
                                                        stages.a[0]);
}

/* Computes output tiles of 128 x 128, and can hash them for the result's Merkle tree. */
GM_TENSOR_KERNEL(tensor_int8_128, const gm_matmul_args x)
{
    gm_ti_matmul<gm_row_tensor_int8_128.rows / 2>(x, GM_GROUP(1));
}

/* Computes output tiles of 64 x 64, for matmuls whose larger tiles would not fill the GPU. */
GM_TENSOR_KERNEL(tensor_int8_64, const gm_matmul_args x)
{
    gm_ti_matmul<gm_row_tensor_int8_64.rows / 2>(x, GM_GROUP(1));
}
