/* This file holds the bf16 matmul y = a . b^T for Hopper, whose tensor cores reach full speed only
   through wgmma. It must give the bits of tensor_matmul.h. The kernel exists only in code for
   sm_90a, and the host takes its absence to mean that there is no wgmma. The prefix gm_tw_ stands
   for tensor warpgroups.

   Two warpgroups of 128 threads compute a tile of 128 x 192, each 64 rows of it, with
   wgmma.m64n192k16. A cp.async pipeline has five stages of 64 terms (values of k): one is being
   multiplied, the previous one may still be, and three are loading. All threads both load and
   multiply, so there is no TMA and no warp specialization. Both operands must be K-major.

   Exactness requires the accumulators to restart at +0 after each segment of 1,024 terms, and the
   segments' sums to be added in order in f32. So the wgmma queue drains at each segment's end, and
   a thread holds 96 totals beside its 96 accumulators. That rules out the usual tile width of 256,
   but y is written only once. Split-K may cut only between segments.

   Positions along K are counted in 32-bit words, which hold two terms each. */
#include "backends/cuda/kernels/tensor_product_tile.h"
#include "backends/cuda/kernels/wgmma.h"

#ifdef GM_WGMMA

constexpr gm_u32 GM_TW_ROWS = gm_row_tensor_matmul_warpgroups.rows;
constexpr gm_u32 GM_TW_COLS = gm_row_tensor_matmul_warpgroups.cols;
constexpr gm_u32 GM_TW_STAGES = gm_row_tensor_matmul_warpgroups.stages;
/* A row of a stage has 32 words of 32 bits, which hold 64 bf16 values. */
constexpr gm_u32 GM_TW_WORDS = 32, GM_TW_STAGE_WORDS = (GM_TW_ROWS + GM_TW_COLS) * GM_TW_WORDS;
/* The 128-byte swizzle repeats every eight rows, and a stage must begin where it does. */
constexpr gm_u32 GM_TW_ALIGN_BYTES = 1024;
static_assert(gm_row_tensor_matmul_warpgroups.shared_bytes ==
              4 * GM_TW_STAGES * GM_TW_STAGE_WORDS + GM_TW_ALIGN_BYTES);
/* Loads run this many stages ahead. */
constexpr int GM_TW_AHEAD = GM_TW_STAGES - 2;
/* One wgmma consumes 16 terms. */
constexpr int GM_TW_STEP_WORDS = 8;
/* A warp holds this many accumulator fragments of 16 x 8. */
constexpr int GM_TW_EIGHTS = GM_TW_COLS / 8;

/* Returns the wgmma descriptor of 128-byte rows in shared memory with the 128-byte swizzle (PTX
   ISA, "Matrix Descriptor Format"). The address and both offsets are in units of 16 bytes, and the
   stride leads from one set of eight rows to the next. */
static __device__ __forceinline__ gm_u64 gm_tw_descriptor(const gm_u32 *rows)
{
    const gm_u64 start = (gm_local_address(rows) & 0x3ffff) / 16;
    const gm_u64 leading_offset = 1, stride_offset = 64, swizzle_128 = 1;
    return start | leading_offset << 16 | stride_offset << 32 | swizzle_128 << 62;
}

/* Starts to copy 64 terms of ROWS rows into a stage, and swizzles each row's 16-byte vectors.
   Operands are padded only to 32 terms, so a row may end within a stage. The rest is then filled
   with zeros, which change no result. */
template <gm_u32 ROWS>
static __device__ __forceinline__ void gm_tw_tile_load_async(gm_u32 *stage, const gm_te_operand &x,
                                                             gm_u32 word)
{
    const gm_u32 row = threadIdx.x / 8, vector = threadIdx.x % 8;
    const bool valid = word + 4 * vector < x.words;
    stage += row * GM_TW_WORDS + (vector ^ row % 8) * 4;
    GM_UNROLL
    for (gm_u32 down = 0; down < ROWS; down += 32)
        gm_copy_16(stage + down * GM_TW_WORDS,
                   gm_te_row(x, row + down) + (valid ? word + 4 * vector : 0), valid);
}

/* Issues acc += a . b^T over one stage as a group of four wgmma, without waiting for them. A stage
   holds the tile's rows of a, and then those of b. */
static __device__ __forceinline__ void gm_tw_stage_multiply(float acc[GM_TW_EIGHTS][4],
                                                            const gm_u32 *stage, gm_u32 warpgroup)
{
    const gm_u64 a = gm_tw_descriptor(stage + warpgroup * 64 * GM_TW_WORDS);
    const gm_u64 b = gm_tw_descriptor(stage + GM_TW_ROWS * GM_TW_WORDS);
    gm_wgmma_begin(acc);
    GM_UNROLL
    for (gm_u32 word = 0; word < GM_TW_WORDS; word += GM_TW_STEP_WORDS)
        gm_wgmma(acc, a + word / 4, b + word / 4);
    gm_wgmma_commit();
}

/* Computes one tile of y. The kernel cannot hash it, since the SM has no other thread block to keep
   its tensor cores busy during the hashing. */
GM_TENSOR_KERNEL(tensor_matmul_warpgroups, const gm_matmul_args x)
{
    const gm_te_tile tile = gm_te_tile_of(x, GM_TW_ROWS, GM_TW_COLS, GM_GROUP(1));
    const gm_u32 warpgroup = gm_warpgroup();
    gm_u32 *stages = gm_local_given();
    stages += (0u - gm_local_address(stages)) % GM_TW_ALIGN_BYTES / 4;
    auto stage_of = [&](gm_u32 word) {
        return stages + word / GM_TW_WORDS % GM_TW_STAGES * GM_TW_STAGE_WORDS;
    };
    /* The lambda commits a cp.async group even past the end of K, so that the number of groups to
       wait for is constant. */
    auto fetch = [&](gm_u32 word) {
        if (word < tile.end) {
            gm_tw_tile_load_async<GM_TW_ROWS>(stage_of(word), tile.left, word);
            gm_tw_tile_load_async<GM_TW_COLS>(stage_of(word) + GM_TW_ROWS * GM_TW_WORDS, tile.right,
                                              word);
        }
        gm_copies_close();
    };
    for (gm_u32 i = 0; i < GM_TW_AHEAD; i++)
        fetch(tile.begin + i * GM_TW_WORDS);
    float total[GM_TW_EIGHTS][4] = {};
    for (gm_u32 word = tile.begin; word < tile.end;) {
        float acc[GM_TW_EIGHTS][4] = {};
        do {
            gm_copies_await_but<GM_TW_AHEAD - 1>();
            gm_async_proxy_fence();
            __syncthreads();
            gm_tw_stage_multiply(acc, stage_of(word), warpgroup);
            /* This copy overwrites the stage of two iterations ago. Both warpgroups waited for that
               stage's wgmma before they reached the barrier above. */
            fetch(word + GM_TW_AHEAD * GM_TW_WORDS);
            gm_wgmma_groups_wait<1>(acc);
            word += GM_TW_WORDS;
        } while (word < tile.end && word % GM_TE_SEGMENT != 0);
        gm_wgmma_groups_wait<0>(acc);
        GM_UNROLL
        for (gm_u32 i = 0; i < 4 * GM_TW_EIGHTS; i++)
            total[i / 4][i % 4] += acc[i / 4][i % 4];
    }
    gm_te_total_store<GM_TW_EIGHTS>(tile.out, tile.left.first + threadIdx.x / 32 * 16,
                                    tile.right.first, total, true, true);
}

#endif
