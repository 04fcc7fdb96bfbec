/* These kernels go before and after a tensor-core matmul: one packs its operands, and one continues
   the hashing that its epilogue has begun. */
#include "backends/cuda/kernels/tensor_operand.h"
#include "kernels/groups/hash.cl"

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
GM_TENSOR_KERNEL(tensor_operand, GM_GLOBAL const float *x, GM_GLOBAL gm_u32 *y, gm_u32 d_count,
                 gm_u32 k_count, gm_u32 run, gm_u32 first, gm_u32 count)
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

/* Continues the Merkle tree of a result whose 16 x 16 chunks the matmul's epilogue has hashed.
   Thread block i merges up to 256 BLAKE3 chaining values into node `first` + i, as
   gm_k_hash_chunks_tree would. The tensor must have at least two chunks, because the epilogue never
   sets BLAKE3's root flag. */
GM_TENSOR_KERNEL(tensor_chunks_tree, const gm_u32 *hashes, gm_u32 *nodes, gm_u64 first,
                 gm_u64 chunk_count, gm_u32 flags)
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
