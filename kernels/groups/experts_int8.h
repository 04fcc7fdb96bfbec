/* Implements gm_k_expert_matmul_int8 for GPUs without matrix units (see experts.h). Each thread
   computes four rows by four columns. With `dots` it multiplies with the integer instruction
   GM_DOT4, and otherwise in f32. */
#ifndef GM_KERNELS_GROUPS_EXPERTS_INT8_H
#define GM_KERNELS_GROUPS_EXPERTS_INT8_H

#include "kernels/groups/experts.h"

GM_FN void gm_ex_codes_multiply(float chain[4][4], GM_LOCAL_MEM const struct gm_ex_block *block,
                                gm_u32 row, gm_u32 col, const gm_u32 dots)
{
    gm_i32 sums[16] = {0};
    float floats[16] = {0.0f};
    for (gm_u32 word = 0; word < GM_INT8_WORDS; word++) {
        gm_u32 a[4], b[4];
        GM_UNROLL
        for (gm_u32 i = 0; i < 4; i++) {
            a[i] = block->a[gm_codes_swizzled_offset(row + i, word / 4) + word % 4];
            b[i] = block->b[gm_codes_swizzled_offset(col + i, word / 4) + word % 4];
        }
        GM_UNROLL
        for (gm_u32 e = 0; e < 16; e++) {
            if (dots)
                sums[e] = GM_DOT4(a[e / 4], b[e % 4], sums[e]);
            GM_UNROLL
            for (gm_u32 place = 0; place < (dots ? 0 : 4); place++)
                floats[e] = GM_FMA((float)gm_int8_at(a[e / 4], place),
                                   (float)gm_int8_at(b[e % 4], place), floats[e]);
        }
    }
    GM_UNROLL
    for (gm_u32 e = 0; e < 16; e++)
        chain[e / 4][e % 4] =
            gm_int8_term(chain[e / 4][e % 4], dots ? (float)sums[e] : floats[e],
                         block->a_scales[row + e / 4], block->b_scales[col + e % 4]);
}

/* Computes one output tile. K must be at most GM_DOT_SEGMENT blocks of 128, so that one accumulator
   per element is enough. */
GM_FN void gm_ex_int8_tile(GM_GLOBAL const gm_u32 *a, GM_EX_PARAMS,
                           GM_LOCAL_MEM struct gm_ex_block *block, gm_u32 first, gm_u32 slot,
                           const gm_u32 dots)
{
    const struct gm_ex_tile tile = gm_ex_tile_of(GM_EX_GIVEN, slot);
    const struct gm_tile_out out = {y, y, m, n, n % 4 == 0, 0};
    const gm_u32 row = GM_LOCAL_ID / 8 * 4, col = GM_LOCAL_ID % 8 * 4;
    const gm_u32 end = tile.count == 0 ? 0 : terms;
    float chain[4][4] = {{0.0f}};
    gm_ex_tile_setup(GM_EX_GIVEN, &tile, block->rows, block->nf4);
    for (gm_u32 at = 0; at * GM_INT8_BLOCK < end; at++) {
        gm_ex_block_fetch(block, a, GM_EX_GIVEN, &tile, first, at);
        if (row < tile.count)
            gm_ex_codes_multiply(chain, block, row, col, dots);
    }
    GM_UNROLL
    for (gm_u32 i = 0; i < 4; i++)
        gm_tile_close(GM_F4(chain[i][0], chain[i][1], chain[i][2], chain[i][3]), &out,
                      block->rows[row + i], first + col, 1, 0);
}

/* Expands to the body of a kernel whose parameters are the quantized operand `a` and
   GM_EX_PARAMS. */
#define GM_EX_INT8(dots)                                                                           \
    GM_LOCAL GM_ALIGNED16 struct gm_ex_block block;                                                \
    gm_ex_int8_tile(a, GM_EX_GIVEN, &block, (gm_u32)GM_GROUP(0) * GM_CODES_LINES,                  \
                    (gm_u32)GM_GROUP(1), (dots))

#endif
