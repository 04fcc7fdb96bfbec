/* These kernels compute attention over a bf16 KV cache (prefix gm_kv_) on tensor cores, for both
   decoding and prefill. A token must get the bits that the training forward pass gives it.

   That rules out an online softmax, and splitting the sum over keys as FlashDecoding does. There
   are three launches instead: gm_k_tensor_cached_scores stores the scores,
   gm_k_cached_weights_lanes turns them into exp(score - maximum) and sums those weights, and
   gm_k_tensor_cached_values multiplies them by the values.

   Reading the cache bounds the speed. So a thread block serves a `group`: one token and up to eight
   query heads that share a KV head (kernels/groups/cached.h). These heads would leave at least half
   of the 16 rows of mma.sync.m16n8k16 empty. Both products are therefore transposed: the cache
   supplies the rows, and the heads are the 8 columns. That changes no bit, since a term's factors
   commute. Tiles of 64 keys by 64 dimensions reach shared memory by cp.async with double buffering,
   and each of the four warps computes 16 rows.

   Tiles begin at multiples of 64 keys whatever the window, so that every mma sums the same 16 keys
   as in training. Hidden keys and dimensions past the head's end are loaded as zeros in both
   operands. The head dimension must be a multiple of 8, because copies move 16 bytes. */
#include "backends/cuda/kernels/table.h"
#include "kernels/groups/cached.h"

enum { GM_KV_STEPS = GM_CACHED_TILE / 16 };

/* Four words of padding put the eight rows of an ldmatrix into different banks. */
typedef gm_u32 gm_kv_tile[GM_CACHED_TILE][GM_CACHED_TILE / 2 + 4];

/* Starts to copy the tile at (`key`, `dim`). `from` points to the cache's keys or to its values. */
GM_FN void gm_kv_fetch(gm_kv_tile tile, const gm_cached_group &group, const unsigned short *from,
                       gm_u32 key, gm_u32 dim, gm_u32 head_dim)
{
    const gm_u32 vector = threadIdx.x % 8;
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_KV_STEPS; i++) {
        const gm_u32 row = 16 * i + threadIdx.x / 8;
        const bool valid =
            dim + 8 * vector < head_dim && gm_cached_attends_to(&group, key + row, 1);
        gm_copy_16(&tile[row][4 * vector],
                   valid ? from + gm_cached_key_at(&group, key + row) + dim + 8 * vector : from,
                   valid);
    }
}

/* Loads 64 terms from `first` on of the group's queries or weights, and rounds them to bf16 as B
   fragments. Each head has a row of `pitch` floats. Terms outside [begin, end), and heads that the
   group lacks, become zeros. */
GM_FN void gm_kv_fragments_load(gm_u32 b[2 * GM_KV_STEPS], const gm_cached_group &group,
                                const float *rows, gm_u64 pitch, gm_u32 first, gm_u32 begin,
                                gm_u32 end)
{
    const gm_u32 head = threadIdx.x % 32 / 4, count = head < group.head_count ? end - begin : 0;
    const gm_u64 row = (group.query + head) * pitch;
    GM_UNROLL
    for (gm_u32 i = 0; i < 2 * GM_KV_STEPS; i++) {
        const gm_u32 term = first + 8 * i + 2 * (threadIdx.x % 4);
        b[i] = gm_bf16_pair(term - begin < count ? rows[row + term] : 0.0f,
                            term + 1 - begin < count ? rows[row + term + 1] : 0.0f);
    }
}

/* Returns the row of the thread's accumulator i within the tile: a key for the scores, and a
   dimension for the values. */
GM_FN gm_u32 gm_kv_accumulator_row(gm_u32 i)
{
    return threadIdx.x / 32 * 16 + threadIdx.x % 32 / 4 + i / 2 * 8;
}

/* Returns the head of the thread's accumulator i within the group. */
GM_FN gm_u32 gm_kv_accumulator_head(gm_u32 i)
{
    return threadIdx.x % 4 * 2 + i % 2;
}

/* Writes (k . q) * scale for the visible keys to `scores` (tokens * heads, keys). A head has at
   most 1,024 dimensions, so one accumulation suffices. The specification adds its sum to +0, which
   turns -0 into +0. The grid is (tiles of 64 keys, groups). */
GM_TENSOR_KERNEL(tensor_cached_scores, const float *q, float *scores, GM_CACHED_SHAPE, float scale)
{
    GM_LOCAL GM_ALIGNED16 gm_kv_tile tiles[2];
    const gm_cached_group group =
        gm_cached_group_of(GM_GROUP(1), spans, heads, kv_heads, head_dim, window);
    const unsigned short *k = reinterpret_cast<const unsigned short *>(cache);
    const gm_u32 first = blockIdx.x * GM_CACHED_TILE;
    const gm_u32 warp = threadIdx.x / 32, lane = threadIdx.x % 32;
    float acc[4] = {};
    if (!gm_cached_attends_to(&group, first, GM_CACHED_TILE))
        return;
    gm_kv_fetch(tiles[0], group, k, first, 0, head_dim);
    for (gm_u32 dim = 0, stage = 0; dim < head_dim; dim += GM_CACHED_TILE, stage ^= 1) {
        gm_u32 a[4], b[2 * GM_KV_STEPS];
        gm_kv_fragments_load(b, group, q, head_dim, dim, 0, head_dim);
        gm_copies_await();
        __syncthreads();
        if (dim + GM_CACHED_TILE < head_dim)
            gm_kv_fetch(tiles[stage ^ 1], group, k, first, dim + GM_CACHED_TILE, head_dim);
        GM_UNROLL
        for (gm_u32 step = 0; step < GM_KV_STEPS; step++) {
            gm_matrices(a, &tiles[stage][16 * warp + lane % 16][8 * step + lane / 16 * 4]);
            gm_mma(acc, a, b[2 * step], b[2 * step + 1]);
        }
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        const gm_u32 key = first + gm_kv_accumulator_row(i);
        if (gm_kv_accumulator_head(i) < group.head_count && gm_cached_attends_to(&group, key, 1))
            scores[(group.query + gm_kv_accumulator_head(i)) * keys + key] =
                (0.0f + acc[i]) * scale;
    }
}

/* Computes o = (weights . v) / sums. As in training, the accumulators restart at +0 at every
   multiple of 1,024 keys, and the sums of these segments are added in order. The grid is (tiles of
   64 dimensions, groups). */
GM_TENSOR_KERNEL(tensor_cached_values, const float *weights, const float *sums, float *o,
                 GM_CACHED_SHAPE)
{
    GM_LOCAL GM_ALIGNED16 gm_kv_tile tiles[2];
    const gm_cached_group group =
        gm_cached_group_of(GM_GROUP(1), spans, heads, kv_heads, head_dim, window);
    const unsigned short *v = reinterpret_cast<const unsigned short *>(cache) + group.cols;
    const gm_u32 begin = group.span.first / GM_CACHED_TILE * GM_CACHED_TILE, end = group.span.end;
    const gm_u32 dim = blockIdx.x * GM_CACHED_TILE;
    const gm_u32 warp = threadIdx.x / 32, lane = threadIdx.x % 32;
    float total[4] = {}, acc[4] = {};
    if (begin < end)
        gm_kv_fetch(tiles[0], group, v, begin, dim, head_dim);
    for (gm_u32 first = begin, stage = 0; first < end; first += GM_CACHED_TILE, stage ^= 1) {
        gm_u32 a[4], b[2 * GM_KV_STEPS];
        gm_kv_fragments_load(b, group, weights, keys, first, group.span.first, end);
        gm_copies_await();
        __syncthreads();
        if (first + GM_CACHED_TILE < end)
            gm_kv_fetch(tiles[stage ^ 1], group, v, first + GM_CACHED_TILE, dim, head_dim);
        if (first % GM_DOT_SEGMENT == 0) {
            GM_UNROLL
            for (gm_u32 i = 0; i < 4; i++) {
                total[i] += acc[i];
                acc[i] = 0.0f;
            }
        }
        GM_UNROLL
        for (gm_u32 step = 0; step < GM_KV_STEPS; step++) {
            const gm_u32 key = 16 * step + lane / 16 * 8 + lane % 8;
            gm_matrices_turned(a, &tiles[stage][key][8 * warp + lane / 8 % 2 * 4]);
            gm_mma(acc, a, b[2 * step], b[2 * step + 1]);
        }
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++) {
        const gm_u64 query = group.query + gm_kv_accumulator_head(i);
        if (gm_kv_accumulator_head(i) < group.head_count &&
            dim + gm_kv_accumulator_row(i) < head_dim)
            o[query * head_dim + dim + gm_kv_accumulator_row(i)] =
                gm_cached_normalize(&group, total[i] + acc[i], sums[query]);
    }
}
