/* These kernels multiply each row by its expert's weights in a mixture-of-experts layer, on tensor
   cores. The prefix gm_tx_ stands for tensor experts, and gm_ex_ marks the helpers that all GPUs
   share (kernels/groups/experts.h).

   The method is a grouped GEMM with fused dequantization. An earlier kernel has sorted the row
   indices by expert. A thread block of four warps gathers up to 64 rows of one expert, decodes that
   expert's weights on their way to shared memory, and scatters the results. The grid is (column
   tiles, slots), where a slot is such a set of rows. The host does not know the routing, so it
   launches experts + m / 64 slots, and unused ones return at once.

   In GM_EX_PARAMS, y is (m, n) and K is `terms`. Row i of y reads row i / `share` of a. Each
   expert's matrix in w is (n, K), or (K, n) if `turned` is set.

   Every row must get the bits of a dense matmul with its expert's matrix, whichever rows share its
   tile. So K runs in ascending order, and one thread owns each result, without atomics. In bf16 the
   accumulators restart at +0 after each segment of 1,024 terms, and the segments' sums are added in
   order. */
#include "backends/cuda/kernels/tensor_stage.h"
#include "kernels/groups/experts.h"

/* Ends a segment of K: adds a warp's 16 x 32 accumulators to the running total in y, or to +0 for
   the `first` segment, and clears them. `rows` gives each row's index in y, or m for an unused
   row. */
static __device__ __forceinline__ void gm_tx_segment_end(float acc[4][4], float *y, gm_u32 m,
                                                         gm_u32 n, const gm_u32 *rows, gm_u32 col,
                                                         bool first)
{
    GM_UNROLL
    for (gm_u32 e = 0; e < 16; e++) {
        const gm_u32 i = rows[e / 2 % 2 * 8 + threadIdx.x % 32 / 4];
        const gm_u32 j = col + e / 4 * 8 + threadIdx.x % 4 * 2 + e % 2;
        if (i < m && j < n) {
            float *at = y + ((gm_u64)i * n + j);
            *at = gm_f32_canonical((first ? 0.0f : *at) + acc[e / 4][e % 4]);
        }
        acc[e / 4][e % 4] = 0.0f;
    }
}

/* Computes a tile of 64 x 64 in bf16 with mma.sync.m16n8k16, 32 x 32 in each warp and 32 terms at a
   time. Since cp.async cannot convert, the next terms are prefetched into registers during the
   multiplication. Double buffering in shared memory leaves one barrier for each iteration.

   With `experts` 0, the kernel multiplies at most 64 rows by one quantized matrix, as in
   generation, where a decoded copy of the weights would cost more than the matmul. It then uses
   split-K to fill the GPU: slot s sums only segment s into y (segments, m, n), and
   gm_k_matmul_totals adds the segments in order. */
GM_TENSOR_KERNEL(tensor_experts, const float *a, GM_EX_PARAMS)
{
    __shared__ __align__(16) gm_u32 stages[2][2][GM_EX_ROWS * GM_TE_WORDS];
    __shared__ float nf4[16];
    __shared__ gm_u32 rows[GM_EX_ROWS];
    const gm_u32 slot = (gm_u32)GM_GROUP(1), col_first = blockIdx.x * 64;
    const gm_ex_tile tile = gm_ex_tile_of(GM_EX_GIVEN, slot);
    const gm_u32 begin = experts == 0 ? slot * GM_DOT_SEGMENT : 0;
    const gm_u32 end =
        experts == 0 && terms - begin > GM_DOT_SEGMENT ? begin + GM_DOT_SEGMENT : terms;
    const gm_u32 row = threadIdx.x / 64 * 32, col = threadIdx.x / 32 % 2 * 32;
    float acc[2][4][4] = {};
    gm_half8 left[2], right[2];
    if (tile.count == 0)
        return;
    y += experts == 0 ? (gm_u64)slot * m * n : 0;
    gm_ex_tile_setup(GM_EX_GIVEN, &tile, rows, nf4);
    auto read = [&](gm_u32 term) {
        GM_UNROLL
        for (gm_u32 which = 0; which < 2; which++) {
            float v[8];
            gm_ex_left_read(v, a, GM_EX_GIVEN, rows, nf4, term, which);
            left[which] = gm_narrow<gm_half8>(v);
            gm_ex_right_read(v, GM_EX_GIVEN, &tile, nf4, col_first, term, which);
            right[which] = gm_narrow<gm_half8>(v);
        }
    };
    read(begin);
    for (gm_u32 term = begin; term < end; term += 32) {
        gm_u32 *to_left = stages[term / 32 % 2][0], *to_right = stages[term / 32 % 2][1];
        GM_UNROLL
        for (gm_u32 which = 0; which < 2; which++) {
            const struct gm_ex_piece p = gm_ex_piece_position(which, 0),
                                     q = gm_ex_piece_position(which, 1);
            const gm_u32 plain_at = gm_te_stage_offset(p.line, p.term / 8);
            const gm_u32 trans_at = gm_te_transposed_offset<32>(q.term, q.line / 8);
            *reinterpret_cast<gm_half8 *>(to_left + plain_at) = left[which];
            *reinterpret_cast<gm_half8 *>(to_right + (turned ? trans_at : plain_at)) = right[which];
        }
        __syncthreads();
        if (term + 32 < end)
            read(term + 32);
        /* A warp without rows still loads its share and takes part in the barrier. */
        if (row >= tile.count)
            continue;
        if (turned)
            gm_te_stage_multiply<32, 32, false, true>(acc, to_left, row, to_right, col);
        else
            gm_te_stage_multiply<32, 32, false, false>(acc, to_left, row, to_right, col);
        if ((term + 32) % GM_DOT_SEGMENT != 0 && term + 32 < end)
            continue;
        GM_UNROLL
        for (gm_u32 i = 0; i < 2; i++)
            gm_tx_segment_end(acc[i], y, m, n, rows + row + 16 * i, col_first + col,
                              term - begin < GM_DOT_SEGMENT);
    }
}

/* Computes a tile of 64 x 32 under int8/1 with mma.sync.m16n8k32, 16 rows in each warp. Operand a
   arrives quantized. The weights are decoded and quantized here, in K blocks of 128 terms, into a
   single buffer whose barriers are in gm_ex_block_fetch. The accumulators never restart, so K must
   fit in one segment of this profile, which is 1,024 blocks. */
GM_TENSOR_KERNEL(tensor_experts_int8, const gm_u32 *a, GM_EX_PARAMS)
{
    __shared__ __align__(16) gm_ex_block stage;
    const gm_ex_tile tile = gm_ex_tile_of(GM_EX_GIVEN, (gm_u32)GM_GROUP(1));
    const gm_u32 col_first = blockIdx.x * GM_CODES_LINES;
    const gm_u32 row = threadIdx.x / 32 * 16, lane = threadIdx.x % 32;
    float acc[4][4] = {};
    if (tile.count == 0)
        return;
    gm_ex_tile_setup(GM_EX_GIVEN, &tile, stage.rows, stage.nf4);
    for (gm_u32 k_block = 0; k_block * GM_INT8_BLOCK < terms; k_block++) {
        gm_ti_columns columns;
        gm_ex_block_fetch(&stage, a, GM_EX_GIVEN, &tile, col_first, k_block);
        gm_ti_columns_read(columns, stage.b, 0, stage.b_scales[lane]);
        gm_ti_block_multiply(acc, stage.a, row, stage.a_scales[row / 32 * 32 + lane], columns);
    }
    gm_tx_segment_end(acc, y, m, n, stage.rows + row, col_first, true);
}
