/* Matmuls as tensor cores add them (kernels/num/tc.h), on tensor cores that do.

   Operands are in bf16, in rows of whole blocks of 32 elements, +0 behind the last. A block of
   steps that are all +0 leaves a chain as it is. An operand with k down its columns is turned on
   its way out of local memory, so one copy of a value serves all matmuls.

   A block of 4 warps makes a tile of 128 or 64 rows and columns, a warp a quarter of it. Three
   stages of 32 terms of both operands stand in local memory: one is computed with while two are on
   their way. Terms are added upwards, a segment's chains stay in registers, totals over segments in
   y itself. */
#include "backends/cuda/kernels/tensor_operand.h"
#include "backends/cuda/kernels/tensor_product_end.h"
#include "backends/cuda/kernels/tensor_stage.h"

enum { GM_TE_STAGES = 3 };

/* Where x (k / run, d, run) has a term of a row; run 1 is (k, d). */
static __device__ __forceinline__ gm_u64 gm_te_from(gm_u64 row, gm_u32 term, gm_u32 d_count,
                                                    gm_u32 k_count, gm_u32 run)
{
    if (run == 1)
        return (gm_u64)term * d_count + row;
    if (run == k_count)
        return row * k_count + term;
    return (gm_u64)(term / run) * d_count * run + row * run + term % run;
}

/* y (batch, d, words) = of x (batch, k / run, d, run) the terms from `first` on. Group: (32 rows of
   d by 64 terms, batch). */
GM_GROUP_KERNEL(256)
void gm_k_tensor_operand(GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *y, gm_u32 d_count,
                         gm_u32 k_count, gm_u32 run, gm_u32 first, gm_u32 count GM_GROUP_PARAMS)
{
    __shared__ gm_te_block turned;
    const gm_u32 words = gm_te_words(count), across = (words + 31) / 32;
    const gm_u32 d_first = blockIdx.x / across * 32, k_first = blockIdx.x % across * 64;
    x += GM_GROUP(1) * d_count * k_count;
    y += GM_GROUP(1) * d_count * words;
    GM_UNROLL
    for (gm_u32 at = threadIdx.x; at < 2048; at += 256) {
        const gm_u32 d = run > 1 ? at / 64 : at % 32, k = run > 1 ? at % 64 : at / 32;
        const gm_u32 row = d_first + d, term = k_first + k;
        const bool there = row < d_count && term < count;
        turned[k][d] = there ? x[gm_te_from(row, first + term, d_count, k_count, run)] : 0.0f;
    }
    __syncthreads();
    gm_te_lay(y, turned, d_first, d_count, k_first / 2, words);
}

template <gm_u32 QUARTER, bool TURNED>
static __device__ __forceinline__ void gm_te_fetch(gm_u32 *stage, const gm_te_operand &x,
                                                   gm_u32 word)
{
    enum { FOURS = TURNED ? QUARTER / 4 : 4 }; /* of a row */
    GM_UNROLL
    for (gm_u32 i = 0; i < 2 * QUARTER / 32; i++) {
        const gm_u32 row = 128 / FOURS * i + threadIdx.x / FOURS, four = threadIdx.x % FOURS;
        if constexpr (TURNED) {
            const gm_u32 term = 2 * word + row, across = x.first / 2 + 4 * four;
            const bool there = term < x.terms && across < x.words;
            gm_copy_16(stage + gm_te_turned_at<QUARTER>(row, four),
                       x.at + (there ? (gm_u64)term * x.words + across : 0), there);
        } else {
            gm_copy_16(stage + gm_te_at(row, four), gm_te_row(x, row) + word + 4 * four, true);
        }
    }
}

/* Leaves the chains of the last segment. */
template <gm_u32 QUARTER, bool TURNED_A, bool TURNED_B>
static __device__ __forceinline__ void gm_te_sum(
    float chain[QUARTER / 16][QUARTER / 8][4], const gm_te_tile &tile,
    gm_u32 stages[GM_TE_STAGES][2][2 * QUARTER * GM_TE_WORDS])
{
    const gm_u32 begin = tile.begin, end = tile.end;
    const gm_u32 warp_row = threadIdx.x / 64 * QUARTER, warp_col = threadIdx.x / 32 % 2 * QUARTER;
    gm_u32 next = begin, next_turn = 0;
    /* One more stage is asked for, or none where there is none. */
    auto fetch = [&]() {
        if (next < end) {
            gm_te_fetch<QUARTER, TURNED_A>(stages[next_turn][0], tile.left, next);
            gm_te_fetch<QUARTER, TURNED_B>(stages[next_turn][1], tile.right, next);
        }
        gm_copies_close();
        next += GM_TE_WORDS;
        next_turn = next_turn + 1 == GM_TE_STAGES ? 0 : next_turn + 1;
    };
    fetch();
    fetch();
    for (gm_u32 word = begin, turn = 0; word < end; word += GM_TE_WORDS) {
        gm_copies_await_but<1>();
        __syncthreads();
        fetch(); /* where the last round's was, which all have done with */
        gm_te_compute<QUARTER, TURNED_A, TURNED_B>(chain, stages[turn][0], warp_row,
                                                   stages[turn][1], warp_col);
        turn = turn + 1 == GM_TE_STAGES ? 0 : turn + 1;
        const gm_u32 done = word + GM_TE_WORDS;
        if (done % GM_TE_SEGMENT == 0 && done < end)
            gm_te_close<QUARTER>(chain, tile.out, gm_late(tile.left.first + warp_row),
                                 gm_late(tile.right.first + warp_col),
                                 done - begin == GM_TE_SEGMENT);
    }
}

/* As gm_k_hash_chunks_tree, of two chunks or more that a matmul has hashed. */
GM_GROUP_KERNEL(256)
void gm_k_tensor_chunks_tree(const gm_u32 *hashes, gm_u32 *nodes, gm_u64 first, gm_u64 chunk_count,
                             gm_u32 flags GM_GROUP_PARAMS)
{
    __shared__ gm_u32 tree[GM_NODE_WORDS * GM_HASH_ITEMS];
    const gm_u64 base = GM_GROUP(0) * GM_HASH_ITEMS, left = chunk_count - base;
    const gm_u32 n = left < GM_HASH_ITEMS ? (gm_u32)left : GM_HASH_ITEMS;
    if (threadIdx.x < n) {
        gm_u32 cv[GM_NODE_WORDS];
        gm_hash_load(cv, hashes + (base + threadIdx.x) * GM_NODE_WORDS, 2);
        gm_hash_put(tree, threadIdx.x, cv);
    }
    gm_hash_merge(tree, n, flags);
    gm_hash_store(nodes, first + GM_GROUP(0), tree);
}

/* ---- a whole tile ---- */

/* Each way of lying has a loop of its own, without branches. */
template <gm_u32 QUARTER> static __device__ __forceinline__ void gm_te_matmul(GM_TE_PRODUCT)
{
    __shared__ __align__(16) gm_u32 stages[GM_TE_STAGES][2][2 * QUARTER * GM_TE_WORDS];
    const gm_te_tile tile = gm_te_tile_of(2 * QUARTER, 2 * QUARTER, GM_TE_GIVEN);
    float chain[QUARTER / 16][QUARTER / 8][4] = {};
    if ((flags & GM_TE_TURNED_LEFT) && (flags & GM_TE_TURNED_RIGHT))
        gm_te_sum<QUARTER, true, true>(chain, tile, stages);
    else if (flags & GM_TE_TURNED_LEFT)
        gm_te_sum<QUARTER, true, false>(chain, tile, stages);
    else if (flags & GM_TE_TURNED_RIGHT)
        gm_te_sum<QUARTER, false, true>(chain, tile, stages);
    else
        gm_te_sum<QUARTER, false, false>(chain, tile, stages);
    gm_te_end<QUARTER, sizeof stages>(chain, tile, tile.end - tile.begin <= GM_TE_SEGMENT,
                                      stages[0][0]);
}

GM_GROUP_KERNEL(128)
void gm_k_tensor_matmul_128(GM_TE_PRODUCT)
{
    gm_te_matmul<64>(GM_TE_GIVEN);
}

GM_GROUP_KERNEL(128)
void gm_k_tensor_matmul_64(GM_TE_PRODUCT)
{
    gm_te_matmul<32>(GM_TE_GIVEN);
}
