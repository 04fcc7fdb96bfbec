/* This file holds the bf16 matmul of the tensor profiles, y = a . b^T, for sm_80 and later. Its
   result must equal the integer emulation in kernels/num/tc.h bit for bit, so that any machine can
   check it. The prefix gm_te_ marks the tensor-core matmul and the helpers that it shares.

   The method is a multistage GEMM with mma.sync.m16n8k16. A thread block of 2 x 2 warps computes a
   tile of 128 x 128 or 64 x 64, so a warp's tile has a side (WARP_TILE) of 64 or 32. A cp.async
   pipeline has three stages in swizzled shared memory, each with 32 terms (values of k) of both
   operands: the warps multiply one stage while two are loading. A transposed ("turned") operand is
   read with ldmatrix.trans, so one bf16 copy of a tensor serves the forward and backward passes.

   Exactness fixes the order of the sum, and these invariants keep that order:
   - K is cut into segments of 1,024 terms by absolute index. An accumulator starts each segment at
     +0 and takes the terms in ascending order.
   - The segments' sums are added in ascending order with ordinary f32 additions. The running total
     lives in y, which saves a second set of registers.
   - Split-K may cut only between segments, and uses no atomics. Each thread block then stores one
     segment's sum, and gm_k_matmul_totals adds these in order.
   - Operand rows are padded with +0 to a multiple of 32 elements, which changes no result.

   Positions along K are counted in 32-bit words, which hold two terms each. The arguments and the
   grid are described at GM_TE_PRODUCT in tensor_product_tile.h. The host chooses the tile size and
   split-K in src/backends/common/lower/lower_gpu_tensor.c, and neither choice changes a bit.

   GM_GROUP(1) is blockIdx.y plus gm_row_first, an offset with which the host splits tall grids. */
#include "backends/cuda/kernels/tensor_operand.h"
#include "backends/cuda/kernels/tensor_product_end.h"
#include "backends/cuda/kernels/tensor_stage.h"

enum { GM_TE_STAGES = 3 };

/* Returns the offset of a row's term in a tensor of shape (k_count / run, d_count, run), where
   `run` terms are contiguous. A plain matrix has a run of k_count, and a transposed one a run of 1.
   The gradients of convolutions need the general case. */
static __device__ __forceinline__ gm_u64 gm_te_source_offset(gm_u64 row, gm_u32 term,
                                                             gm_u32 d_count, gm_u32 k_count,
                                                             gm_u32 run)
{
    if (run == 1)
        return (gm_u64)term * d_count + row;
    if (run == k_count)
        return row * k_count + term;
    return (gm_u64)(term / run) * d_count * run + row * run + term % run;
}

/* Packs an f32 tensor x (batch, k_count / run, d_count, run) as a bf16 operand y
   (batch, d_count, words), taking `count` terms from `first` on. A tile of 32 rows by 64 terms
   passes through shared memory, so that loads and stores are coalesced even when the kernel
   transposes. The grid is (tiles, batch). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_operand(GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *y, gm_u32 d_count,
                         gm_u32 k_count, gm_u32 run, gm_u32 first, gm_u32 count GM_GROUP_PARAMS)
{
    __shared__ gm_te_block staging;
    const gm_u32 words = gm_te_row_words(count), k_tiles = (words + 31) / 32;
    const gm_u32 d_first = blockIdx.x / k_tiles * 32, k_first = blockIdx.x % k_tiles * 64;
    x += GM_GROUP(1) * d_count * k_count;
    y += GM_GROUP(1) * d_count * words;
    GM_UNROLL
    for (gm_u32 at = threadIdx.x; at < 2048; at += 256) {
        const gm_u32 d = run > 1 ? at / 64 : at % 32, k = run > 1 ? at % 64 : at / 32;
        const gm_u32 row = d_first + d, term = k_first + k;
        const bool valid = row < d_count && term < count;
        staging[k][d] =
            valid ? x[gm_te_source_offset(row, first + term, d_count, k_count, run)] : 0.0f;
    }
    __syncthreads();
    gm_te_tile_pack(y, staging, d_first, d_count, k_first / 2, words);
}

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
template <gm_u32 WARP_TILE, bool TRANS_A, bool TRANS_B>
static __device__ __forceinline__ void gm_te_main_loop(
    float acc[WARP_TILE / 16][WARP_TILE / 8][4], const gm_te_tile &tile,
    gm_u32 stages[GM_TE_STAGES][2][2 * WARP_TILE * GM_TE_WORDS])
{
    const gm_u32 begin = tile.begin, end = tile.end;
    const gm_u32 warp_row = threadIdx.x / 64 * WARP_TILE,
                 warp_col = threadIdx.x / 32 % 2 * WARP_TILE;
    gm_u32 next = begin, next_stage = 0;
    /* The lambda commits a cp.async group even past the end of K. Waiting for all groups but the
       newest therefore always completes the stage that is needed next. */
    auto fetch = [&]() {
        if (next < end) {
            gm_te_tile_load_async<WARP_TILE, TRANS_A>(stages[next_stage][0], tile.left, next);
            gm_te_tile_load_async<WARP_TILE, TRANS_B>(stages[next_stage][1], tile.right, next);
        }
        gm_copies_close();
        next += GM_TE_WORDS;
        next_stage = next_stage + 1 == GM_TE_STAGES ? 0 : next_stage + 1;
    };
    fetch();
    fetch();
    for (gm_u32 word = begin, stage = 0; word < end; word += GM_TE_WORDS) {
        gm_copies_await_but<1>();
        /* The barrier publishes this stage, and frees the previous one for the next copy. */
        __syncthreads();
        fetch();
        gm_te_stage_multiply<WARP_TILE, TRANS_A, TRANS_B>(acc, stages[stage][0], warp_row,
                                                          stages[stage][1], warp_col);
        stage = stage + 1 == GM_TE_STAGES ? 0 : stage + 1;
        const gm_u32 done = word + GM_TE_WORDS;
        if (done % GM_TE_SEGMENT == 0 && done < end)
            gm_te_segment_end<WARP_TILE>(acc, tile.out, gm_late(tile.left.first + warp_row),
                                         gm_late(tile.right.first + warp_col),
                                         done - begin == GM_TE_SEGMENT);
    }
}

/* Continues the Merkle tree of a result whose 16 x 16 chunks the matmul's epilogue has hashed.
   Thread block i merges up to 256 BLAKE3 chaining values into node `first` + i, as
   gm_k_hash_chunks_tree would. The tensor must have at least two chunks, because the epilogue never
   sets BLAKE3's root flag. */
GM_GROUP_KERNEL(256)
void gm_k_tensor_chunks_tree(const gm_u32 *hashes, gm_u32 *nodes, gm_u64 first, gm_u64 chunk_count,
                             gm_u32 flags GM_GROUP_PARAMS)
{
    __shared__ gm_u32 tree[GM_NODE_WORDS * GM_HASH_ITEMS];
    const gm_u64 base = GM_GROUP(0) * GM_HASH_ITEMS, remaining = chunk_count - base;
    const gm_u32 n = remaining < GM_HASH_ITEMS ? (gm_u32)remaining : GM_HASH_ITEMS;
    if (threadIdx.x < n) {
        gm_u32 cv[GM_NODE_WORDS];
        gm_hash_load(cv, hashes + (base + threadIdx.x) * GM_NODE_WORDS, 2);
        gm_hash_put(tree, threadIdx.x, cv);
    }
    gm_hash_merge(tree, n, flags);
    gm_hash_store(nodes, first + GM_GROUP(0), tree);
}

/* ---- the matmul kernels ---- */

/* Computes one tile of y. Each combination of transposes has its own instance of the main loop, so
   the loop never branches on a layout. */
template <gm_u32 WARP_TILE> static __device__ __forceinline__ void gm_te_matmul(GM_TE_PRODUCT)
{
    __shared__ __align__(16) gm_u32 stages[GM_TE_STAGES][2][2 * WARP_TILE * GM_TE_WORDS];
    const gm_te_tile tile = gm_te_tile_of(2 * WARP_TILE, 2 * WARP_TILE, GM_TE_GIVEN);
    float acc[WARP_TILE / 16][WARP_TILE / 8][4] = {};
    if ((flags & GM_TE_TURNED_LEFT) && (flags & GM_TE_TURNED_RIGHT))
        gm_te_main_loop<WARP_TILE, true, true>(acc, tile, stages);
    else if (flags & GM_TE_TURNED_LEFT)
        gm_te_main_loop<WARP_TILE, true, false>(acc, tile, stages);
    else if (flags & GM_TE_TURNED_RIGHT)
        gm_te_main_loop<WARP_TILE, false, true>(acc, tile, stages);
    else
        gm_te_main_loop<WARP_TILE, false, false>(acc, tile, stages);
    gm_te_epilogue<WARP_TILE, sizeof stages>(acc, tile, tile.end - tile.begin <= GM_TE_SEGMENT,
                                             stages[0][0]);
}

/* Computes tiles of 128 x 128 with 48 KiB of shared memory, and can hash them. */
GM_GROUP_KERNEL(128)
void gm_k_tensor_matmul_128(GM_TE_PRODUCT)
{
    gm_te_matmul<64>(GM_TE_GIVEN);
}

/* Computes tiles of 64 x 64, for results whose larger tiles would not fill the GPU. */
GM_GROUP_KERNEL(128)
void gm_k_tensor_matmul_64(GM_TE_PRODUCT)
{
    gm_te_matmul<32>(GM_TE_GIVEN);
}
