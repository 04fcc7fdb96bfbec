/* Matmuls with experts on tensor cores (kernels/groups/experts.h), and those of few rows with one
   matrix, for which a decoded copy of the weights would cost more than the matmul. */
#include "backends/cuda/kernels/tensor_stage.h"
#include "kernels/groups/experts.h"

/* 16 rows by 32 columns of y, which a warp holds as the c of mma.h, are added to the total so far.
 */
static __device__ __forceinline__ void gm_tx_close(float chain[4][4], float *y, gm_u32 m, gm_u32 n,
                                                   const gm_u32 *rows, gm_u32 col, bool first)
{
    GM_UNROLL
    for (gm_u32 e = 0; e < 16; e++) {
        const gm_u32 i = rows[e / 2 % 2 * 8 + threadIdx.x % 32 / 4];
        const gm_u32 j = col + e / 4 * 8 + threadIdx.x % 4 * 2 + e % 2;
        if (i < m && j < n) {
            float *at = y + ((gm_u64)i * n + j);
            *at = gm_f32_canonical((first ? 0.0f : *at) + chain[e / 4][e % 4]);
        }
        chain[e / 4][e % 4] = 0.0f;
    }
}

/* A warp makes a quarter of 64 by 64. The next step is read into registers while this one is
   computed. Without experts, group (tile, s) makes segment s alone, and y is (segments, m, n). */
GM_GROUP_KERNEL(128) void gm_k_tensor_experts(const float *a, GM_EX_PARAMS GM_GROUP_PARAMS)
{
    __shared__ __align__(16) gm_u32 stages[2][2][GM_EX_ROWS * GM_TE_WORDS];
    __shared__ float nf4[16];
    __shared__ gm_u32 rows[GM_EX_ROWS];
    const gm_u32 slot = (gm_u32)GM_GROUP(1), first = blockIdx.x * 64;
    const gm_ex_tile tile = gm_ex_tile_of(GM_EX_GIVEN, slot);
    const gm_u32 begin = experts == 0 ? slot * GM_DOT_SEGMENT : 0;
    const gm_u32 end =
        experts == 0 && terms - begin > GM_DOT_SEGMENT ? begin + GM_DOT_SEGMENT : terms;
    const gm_u32 row = threadIdx.x / 64 * 32, col = threadIdx.x / 32 % 2 * 32;
    float chain[2][4][4] = {};
    gm_half8 left[2], right[2];
    if (tile.count == 0)
        return;
    y += experts == 0 ? (gm_u64)slot * m * n : 0;
    gm_ex_begin(GM_EX_GIVEN, &tile, rows, nf4);
    auto read = [&](gm_u32 term) {
        GM_UNROLL
        for (gm_u32 which = 0; which < 2; which++) {
            float v[8];
            gm_ex_left_read(v, a, GM_EX_GIVEN, rows, nf4, term, which);
            left[which] = gm_narrow<gm_half8>(v);
            gm_ex_right_read(v, GM_EX_GIVEN, &tile, nf4, first, term, which);
            right[which] = gm_narrow<gm_half8>(v);
        }
    };
    read(begin);
    for (gm_u32 term = begin; term < end; term += 32) {
        gm_u32 *to_left = stages[term / 32 % 2][0], *to_right = stages[term / 32 % 2][1];
        GM_UNROLL
        for (gm_u32 which = 0; which < 2; which++) {
            const struct gm_ex_piece p = gm_ex_piece(which, 0), q = gm_ex_piece(which, 1);
            const gm_u32 along = gm_te_at(p.line, p.term / 8);
            const gm_u32 across = gm_te_turned_at<32>(q.term, q.line / 8);
            *reinterpret_cast<gm_half8 *>(to_left + along) = left[which];
            *reinterpret_cast<gm_half8 *>(to_right + (turned ? across : along)) = right[which];
        }
        __syncthreads();
        if (term + 32 < end)
            read(term + 32);
        if (row >= tile.count)
            continue;
        if (turned)
            gm_te_compute<32, false, true>(chain, to_left, row, to_right, col);
        else
            gm_te_compute<32, false, false>(chain, to_left, row, to_right, col);
        if ((term + 32) % GM_DOT_SEGMENT != 0 && term + 32 < end)
            continue;
        GM_UNROLL
        for (gm_u32 i = 0; i < 2; i++)
            gm_tx_close(chain[i], y, m, n, rows + row + 16 * i, first + col,
                        term - begin < GM_DOT_SEGMENT);
    }
}

/* A warp makes 16 rows. The terms are one segment of blocks. */
GM_GROUP_KERNEL(128) void gm_k_tensor_experts_int8(const gm_u32 *a, GM_EX_PARAMS GM_GROUP_PARAMS)
{
    __shared__ __align__(16) gm_ex_block block;
    const gm_ex_tile tile = gm_ex_tile_of(GM_EX_GIVEN, (gm_u32)GM_GROUP(1));
    const gm_u32 first = blockIdx.x * GM_CODES_LINES;
    const gm_u32 row = threadIdx.x / 32 * 16, lane = threadIdx.x % 32;
    float chain[4][4] = {};
    if (tile.count == 0)
        return;
    gm_ex_begin(GM_EX_GIVEN, &tile, block.rows, block.nf4);
    for (gm_u32 at = 0; at * GM_INT8_BLOCK < terms; at++) {
        gm_ti_columns columns;
        gm_ex_block_fetch(&block, a, GM_EX_GIVEN, &tile, first, at);
        gm_ti_columns_read(columns, block.b, 0, block.b_scales[lane]);
        gm_ti_compute(chain, block.a, row, block.a_scales[row / 32 * 32 + lane], columns);
    }
    gm_tx_close(chain, y, m, n, block.rows + row, first, true);
}
