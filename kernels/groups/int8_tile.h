/* Implements gm_k_int8_matmul for GPUs without matrix units, in tiles of 64 by 64 as in
   matmul_64.cl. With `dots`, a word of shared memory holds four int8 values for GM_DOT4, and
   otherwise one value as f32. In each step, each of the 128 threads loads 16 such words of one row
   of a or column of b, while the previous step is computed. */
#ifndef GM_KERNELS_GROUPS_INT8_TILE_H
#define GM_KERNELS_GROUPS_INT8_TILE_H

#include "kernels/groups/tile.h"
#include "kernels/int8.cl"

#define GM_I8_SIDE  64u
#define GM_I8_ITEMS (2 * GM_I8_SIDE)
#define GM_I8_ROWS  17u /* One step's buffer has 16 rows of quantized values and one of scales. */
/* The words in one step's buffer. Each of its rows has 64 entries for a, then 64 for b. */
#define GM_I8_STEP  (GM_I8_ROWS * GM_I8_ITEMS)
#define GM_I8_LOCAL (2 * GM_I8_STEP)

/* A row or column of a quantized operand, which has `count` of them. Its pointers make it the
   operand's line 0, which saves the registers that Intel's GPUs lack. */
struct gm_i8_line {
    GM_GLOBAL const gm_u32 *codes, *scales;
    gm_u32 indirect, count, blocks;
};

/* An index past the end is clamped, and the results computed from it are never stored. */
GM_FN struct gm_i8_line gm_i8_line_locate(GM_GLOBAL const gm_u32 *x, gm_u32 indirect, gm_u32 count,
                                          gm_u32 words, gm_u32 at)
{
    const gm_u32 blocks = words / GM_INT8_WORDS;
    const gm_u64 line = at < count ? at : count - 1;
    const struct gm_i8_line out = {x + (indirect ? 0 : line * words),
                                   x + (indirect ? 0 : gm_int8_scales_at(count, blocks, 0)) + line,
                                   indirect, count, blocks};
    return out;
}

GM_FN void gm_i8_vector_unpack(gm_u32 *x, gm_u4 v)
{
    x[0] = v.x, x[1] = v.y, x[2] = v.z, x[3] = v.w;
}

GM_FN void gm_i8_fetch(gm_u32 next[GM_I8_ROWS], const struct gm_i8_line *line, gm_u32 word,
                       const gm_u32 dots)
{
    const gm_u32 block = word / GM_INT8_WORDS;
    GM_GLOBAL const gm_u32 *codes =
        line->codes + word % GM_INT8_WORDS +
        gm_int8_codes_at(line->scales, line->indirect, line->count, line->blocks, 0, block);
    GM_UNROLL
    for (gm_u32 i = 0; i < (dots ? 4 : 1); i++)
        gm_i8_vector_unpack(next + 4 * i, ((GM_GLOBAL const gm_u4 *)codes)[i]);
    next[16] = line->scales[(gm_u64)block * line->count];
}

GM_FN void gm_i8_store(GM_LOCAL_MEM gm_u32 *step, const gm_u32 next[GM_I8_ROWS], const gm_u32 dots)
{
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_I8_ROWS; i++)
        step[i * GM_I8_ITEMS + GM_LOCAL_ID] =
            dots || i == 16 ? next[i] : gm_f32_bits((float)gm_int8_at(next[i / 4], i % 4));
}

/* Loads this thread's operands for index k of a step: four columns from `col` on, and four rows
   each from `row` and from `row` + 16 on. */
GM_FN void gm_i8_operands_load(gm_u32 a[8], gm_u32 b[4], GM_LOCAL_MEM const gm_u32 *step, gm_u32 k,
                               gm_u32 row, gm_u32 col)
{
    GM_LOCAL_MEM const gm_u32 *at = step + k * GM_I8_ITEMS;
    gm_i8_vector_unpack(a, *(GM_LOCAL_MEM const gm_u4 *)(at + row));
    gm_i8_vector_unpack(a + 4, *(GM_LOCAL_MEM const gm_u4 *)(at + row + 16));
    gm_i8_vector_unpack(b, *(GM_LOCAL_MEM const gm_u4 *)(at + GM_I8_SIDE + col));
}

/* Accumulates one step's products. `sums` holds integers with `dots`, and otherwise the bits of
   floats. */
GM_FN void gm_i8_products_accumulate(gm_u32 sums[8][4], GM_LOCAL_MEM const gm_u32 *step, gm_u32 row,
                                     gm_u32 col, const gm_u32 dots)
{
    GM_UNROLL
    for (gm_u32 k = 0; k < 16; k++) {
        gm_u32 a[8], b[4];
        gm_i8_operands_load(a, b, step, k, row, col);
        GM_UNROLL
        for (gm_u32 e = 0; e < 32; e++) {
            const gm_u32 i = e / 4, j = e % 4;
            sums[i][j] = dots ? (gm_u32)GM_DOT4(a[i], b[j], (gm_i32)sums[i][j])
                              : gm_f32_bits(GM_FMA(gm_bits_f32(a[i]), gm_bits_f32(b[j]),
                                                   gm_bits_f32(sums[i][j])));
        }
    }
}

GM_FN void gm_i8_scaled_sums_add(float chain[8][4], gm_u32 sums[8][4],
                                 GM_LOCAL_MEM const gm_u32 *step, gm_u32 row, gm_u32 col,
                                 const gm_u32 dots)
{
    gm_u32 a[8], b[4];
    gm_i8_operands_load(a, b, step, 16, row, col);
    GM_UNROLL
    for (gm_u32 e = 0; e < 32; e++) {
        const gm_u32 i = e / 4, j = e % 4;
        const float sum = dots ? (float)(gm_i32)sums[i][j] : gm_bits_f32(sums[i][j]);
        chain[i][j] = gm_int8_term(chain[i][j], sum, gm_bits_f32(a[i]), gm_bits_f32(b[j]));
        sums[i][j] = 0;
    }
}

/* Adds the accumulators to the output and clears them. They pass through shared memory so that a
   loop can store one row at a time; unrolled, its addresses would not fit in the registers of
   Intel's GPUs. */
GM_FN void gm_i8_accumulators_flush(float chain[8][4], GM_LOCAL_MEM gm_u32 *steps,
                                    const struct gm_tile_out *out, gm_u32 row, gm_u32 col,
                                    gm_u32 begins, gm_u32 ends)
{
    GM_LOCAL_MEM gm_u32 *own = steps + GM_LOCAL_ID;
    GM_BARRIER();
    GM_UNROLL
    for (gm_u32 e = 0; e < 32; e++) {
        own[e * GM_I8_ITEMS] = gm_f32_bits(chain[e / 4][e % 4]);
        chain[e / 4][e % 4] = 0.0f;
    }
    for (gm_u32 i = 0; i < 8; i++, own += 4 * GM_I8_ITEMS)
        gm_tile_close(GM_F4(gm_bits_f32(own[0]), gm_bits_f32(own[GM_I8_ITEMS]),
                            gm_bits_f32(own[2 * GM_I8_ITEMS]), gm_bits_f32(own[3 * GM_I8_ITEMS])),
                      out, row + i / 4 * 16 + i % 4, col, begins, ends);
    GM_BARRIER();
}

/* Computes one output tile. `first` and `columns` must be multiples of the tile size, unless the
   columns reach the end of y. */
GM_FN void gm_i8_tile_compute(GM_INT8_MATMUL_PARAMS, GM_LOCAL_MEM gm_u32 *steps, gm_u32 group,
                              gm_u32 part, const gm_u32 dots)
{
    const struct gm_tile_place place = gm_tile_place(group, m, columns, GM_I8_SIDE, GM_I8_SIDE);
    const struct gm_tile_out out = {y + (gm_u64)part * m * n, bias, m, n, n % 4 == 0,
                                    flags & GM_INT8_BIAS};
    const gm_u32 item = GM_LOCAL_ID, taken = dots ? 16 : 4;
    const gm_u32 row = item / 64 * 32 + gm_tile_lane_row(item % 32) * 4;
    const gm_u32 col = item / 32 % 2 * 32 + gm_tile_lane_col(item % 32) * 4;
    const struct gm_i8_line line =
        item < GM_I8_SIDE
            ? gm_i8_line_locate(a, flags & GM_INT8_INDIRECT, m, words, place.row + item)
            : gm_i8_line_locate(b, 0, columns, words, place.col + item - GM_I8_SIDE);
    const gm_u32 segment = gm_int8_segment_blocks(flags) * GM_INT8_WORDS;
    const gm_u32 begin = part * segment;
    const gm_u32 end = flags & GM_INT8_SPLIT && begin + segment < words ? begin + segment : words;
    float chain[8][4] = {{0.0f}};
    gm_u32 sums[8][4] = {{0}}, next[GM_I8_ROWS], done = begin;
    gm_i8_fetch(next, &line, done, dots);
    while (done < end) {
        do {
            GM_LOCAL_MEM gm_u32 *step = steps + done / taken % 2 * GM_I8_STEP;
            gm_i8_store(step, next, dots);
            GM_BARRIER();
            done += taken;
            gm_i8_fetch(next, &line, done < end ? done : 0, dots);
            gm_i8_products_accumulate(sums, step, row, col, dots);
            if (done % GM_INT8_WORDS == 0)
                gm_i8_scaled_sums_add(chain, sums, step, row, col, dots);
        } while (done < end && (done & (segment - 1)) != 0);
        gm_i8_accumulators_flush(chain, steps, &out, place.row + row, first + place.col + col,
                                 done <= begin + segment, done == end);
    }
}

/* Expands to the body of a kernel with GM_INT8_MATMUL_PARAMS, which has one thread block per output
   tile. */
#define GM_I8_MATMUL(dots)                                                                         \
    GM_LOCAL GM_ALIGNED16 gm_u32 steps[GM_I8_LOCAL];                                               \
    gm_i8_tile_compute(a, b, bias, y, m, n, words, flags, columns, first, steps,                   \
                       (gm_u32)GM_GROUP(0), (gm_u32)GM_GROUP(1), (dots))

#endif
