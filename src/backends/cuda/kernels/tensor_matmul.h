/* This header holds the bf16 matmul of the tensor profiles, y = a . b^T, for sm_80 and later. Its
   result must equal the integer emulation in kernels/num/tc.h bit for bit, so that any machine can
   check it. The prefix gm_te_ marks the tensor-core matmul and the helpers that it shares.

   The method is a multistage GEMM with mma.sync.m16n8k16. A thread block of 2 x 2 warps computes a
   tile, so each warp has ROWS x COLS results, which is half of each side. A cp.async pipeline has
   its stages in swizzled shared memory, each with 32 terms (values of k) of both operands: the
   warps multiply one stage while the others are loading. A transposed ("turned") operand is
   read with ldmatrix.trans, so one bf16 copy of a tensor serves the forward and backward passes.

   Exactness fixes the order of the sum, and these invariants keep that order:
   - K is cut into segments of 1,024 terms by absolute index. An accumulator starts each segment at
     +0 and takes the terms in ascending order.
   - The segments' sums are added in ascending order with ordinary f32 additions. The running total
     lives in y, which saves a second set of registers.
   - Split-K may cut only between segments, and uses no atomics. Each thread block then stores one
     segment's sum, and gm_k_matmul_totals adds these in order.
   - Operand rows are padded with +0 to a multiple of 32 elements, which changes no result.

   Positions along K are counted in 32-bit words, which hold two terms each. The host chooses the
   tile size and split-K in src/backends/common/lower/lower_gpu_tensor.c, and neither choice changes
   a bit. */
#ifndef GM_CUDA_TENSOR_MATMUL_H
#define GM_CUDA_TENSOR_MATMUL_H

#include "backends/cuda/kernels/tensor_product_end.h"
#include "backends/cuda/kernels/tensor_stage.h"

template <gm_u32 ROWS, gm_u32 COLS> struct gm_te_stage {
    gm_u32 a[2 * ROWS * GM_TE_WORDS], b[2 * COLS * GM_TE_WORDS];
};

/* Starts to copy the tile's 32 terms from `word` on into a stage, in vectors of 16 bytes. A
   transposed operand has no padding along K, so cp.async fills its missing terms with zeros. */
template <gm_u32 WARP_TILE, bool TRANS>
static __device__ __forceinline__ void gm_te_tile_load_async(gm_u32 *stage, const gm_te_operand &x,
                                                             gm_u32 word)
{
    enum { ROW_VECTORS = TRANS ? WARP_TILE / 4 : 4 };
    GM_UNROLL
    for (gm_u32 i = 0; i < 2 * WARP_TILE / 32; i++) {
        const gm_u32 row = 128 / ROW_VECTORS * i + threadIdx.x / ROW_VECTORS,
                     vector = threadIdx.x % ROW_VECTORS;
        if constexpr (TRANS) {
            const gm_u32 term = 2 * word + row, row_word = x.first / 2 + 4 * vector;
            const bool valid = term < x.terms && row_word < x.words;
            gm_copy_16(stage + gm_te_transposed_offset<WARP_TILE>(row, vector),
                       x.at + (valid ? (gm_u64)term * x.words + row_word : 0), valid);
        } else {
            gm_copy_16(stage + gm_te_stage_offset(row, vector),
                       gm_te_row(x, row) + word + 4 * vector, true);
        }
    }
}

/* Runs the main loop over K. Every segment but the last is added to y, and the last segment's sums
   stay in `acc` for the epilogue. */
template <gm_u32 ROWS, gm_u32 COLS, gm_u32 STAGES, bool TRANS_A, bool TRANS_B>
static __device__ __forceinline__ void gm_te_main_loop(float acc[ROWS / 16][COLS / 8][4],
                                                       const gm_te_tile &tile,
                                                       gm_te_stage<ROWS, COLS> *stages)
{
    const gm_u32 begin = tile.begin, end = tile.end;
    const gm_u32 warp_row = threadIdx.x / 64 * ROWS, warp_col = threadIdx.x / 32 % 2 * COLS;
    gm_u32 next = begin, next_stage = 0;
    /* The lambda commits a cp.async group even past the end of K. Waiting for all but a constant
       number of groups therefore always completes the stage that is needed next. */
    auto fetch = [&]() {
        if (next < end) {
            gm_te_tile_load_async<ROWS, TRANS_A>(stages[next_stage].a, tile.left, next);
            gm_te_tile_load_async<COLS, TRANS_B>(stages[next_stage].b, tile.right, next);
        }
        gm_copies_close();
        next += GM_TE_WORDS;
        next_stage = next_stage + 1 == STAGES ? 0 : next_stage + 1;
    };
    GM_UNROLL
    for (gm_u32 i = 1; i < STAGES; i++)
        fetch();
    for (gm_u32 word = begin, stage = 0; word < end; word += GM_TE_WORDS) {
        gm_copies_await_but<STAGES - 2>();
        /* The barrier publishes this stage, and frees the previous one for the next copy. */
        __syncthreads();
        fetch();
        gm_te_stage_multiply<ROWS, COLS, TRANS_A, TRANS_B>(acc, stages[stage].a, warp_row,
                                                           stages[stage].b, warp_col);
        stage = stage + 1 == STAGES ? 0 : stage + 1;
        const gm_u32 done = word + GM_TE_WORDS;
        if (done % GM_TE_SEGMENT == 0 && done < end)
            gm_te_segment_end<ROWS, COLS>(acc, tile.out, gm_late(tile.left.first + warp_row),
                                          gm_late(tile.right.first + warp_col),
                                          done - begin == GM_TE_SEGMENT);
    }
}

/* Computes one tile of y. Each combination of transposes has its own instance of the main loop, so
   the loop never branches on a layout. */
template <gm_u32 ROWS, gm_u32 COLS, gm_u32 STAGES>
static __device__ __forceinline__ void gm_te_matmul(const gm_matmul_args &x, gm_u64 grid_y)
{
    auto *stages = reinterpret_cast<gm_te_stage<ROWS, COLS> *>(gm_local_given());
    const gm_te_tile tile = gm_te_tile_of(x, 2 * ROWS, 2 * COLS, grid_y);
    float acc[ROWS / 16][COLS / 8][4] = {};
    if ((x.flags & GM_MATMUL_TURNED_LEFT) && (x.flags & GM_MATMUL_TURNED_RIGHT))
        gm_te_main_loop<ROWS, COLS, STAGES, true, true>(acc, tile, stages);
    else if (x.flags & GM_MATMUL_TURNED_LEFT)
        gm_te_main_loop<ROWS, COLS, STAGES, true, false>(acc, tile, stages);
    else if (x.flags & GM_MATMUL_TURNED_RIGHT)
        gm_te_main_loop<ROWS, COLS, STAGES, false, true>(acc, tile, stages);
    else
        gm_te_main_loop<ROWS, COLS, STAGES, false, false>(acc, tile, stages);
    gm_te_epilogue<ROWS, COLS, STAGES * sizeof *stages>(
        acc, tile, tile.end - tile.begin <= GM_TE_SEGMENT, stages->a);
}

/* Defines the kernel of a row of kernels/tensor.def. */
#define GM_TE_KERNEL(name)                                                                         \
    GM_TENSOR_KERNEL(name, const gm_matmul_args x)                                                 \
    {                                                                                              \
        constexpr gm_kernel_row ROW = gm_row_##name;                                               \
        static_assert(ROW.threads == 128 && ROW.rows % 64 == 0 && ROW.cols % 64 == 0);             \
        static_assert(ROW.shared_bytes ==                                                          \
                      ROW.stages * sizeof(gm_te_stage<ROW.rows / 2, ROW.cols / 2>));               \
        gm_te_matmul<ROW.rows / 2, ROW.cols / 2, ROW.stages>(x, GM_GROUP(1));                      \
    }

#endif
