/* Shared code of the tiled GPU matmuls for mixtures of experts. The rows are first sorted by
   expert, so that one launch serves all experts. A thread block computes up to 64 rows of one
   expert, and decodes its weights while loading them into shared memory. The result's bits do not
   depend on which rows share a tile. */
#ifndef GM_KERNELS_GROUPS_EXPERTS_H
#define GM_KERNELS_GROUPS_EXPERTS_H

#include "kernels/groups/int8_codes.h"
#include "kernels/groups/tile.h"

#define GM_EX_ROWS 64u

/* Like GM_EXPERT_PARAMS (experts.cl), but `sorted` replaces the index. It holds the m row numbers
   sorted by expert, then each expert's start in that list, and then m. If `experts` is 0 it is not
   read, and all rows use the one matrix. There is one thread block per (tile of columns, slot of 64
   rows). */
#define GM_EX_PARAMS                                                                               \
    GM_GLOBAL const unsigned short *w, GM_GLOBAL const gm_u32 *sorted, GM_GLOBAL float *y,         \
        gm_u32 m, gm_u32 n, gm_u32 terms, gm_u32 share, gm_u32 turned, gm_u32 format,              \
        gm_u32 experts
#define GM_EX_GIVEN w, sorted, y, m, n, terms, share, turned, format, experts

struct gm_ex_tile {
    gm_u32 first, count; /* the tile's range in the sorted rows; count is 0 in an unused slot */
    gm_u64 weight_first; /* the index of the expert's first weight */
};

/* Finds the expert and the rows of a slot by binary search. An expert whose sorted rows begin at
   `start` owns the slots from expert + start / 64 on. That gives each expert enough of the experts
   + m / 64 slots, without a prefix sum. */
GM_FN struct gm_ex_tile gm_ex_tile_of(GM_EX_PARAMS, gm_u32 slot)
{
    (void)w, (void)y, (void)share, (void)turned, (void)format;
    GM_GLOBAL const gm_u32 *starts = sorted + m;
    struct gm_ex_tile tile = {0, m, 0};
    gm_u32 low = 0, high = experts;
    if (experts == 0)
        return tile;
    while (high - low > 1) {
        const gm_u32 middle = (low + high) / 2;
        if (middle + starts[middle] / GM_EX_ROWS <= slot)
            low = middle;
        else
            high = middle;
    }
    tile.first = starts[low] + (slot - low - starts[low] / GM_EX_ROWS) * GM_EX_ROWS;
    tile.count = tile.first < starts[low + 1] ? starts[low + 1] - tile.first : 0;
    tile.weight_first = (gm_u64)low * n * terms;
    return tile;
}

/* Fills shared memory with the tile's row numbers in y, using m for missing rows, and with the NF4
   decoding table. */
GM_FN void gm_ex_tile_setup(GM_EX_PARAMS, const struct gm_ex_tile *tile, GM_LOCAL_MEM gm_u32 *rows,
                            GM_LOCAL_MEM float *nf4)
{
    (void)w, (void)y, (void)n, (void)terms, (void)share, (void)turned, (void)format;
    const gm_u32 item = GM_LOCAL_ID;
    if (item < GM_EX_ROWS)
        rows[item] = item >= tile->count ? m : experts == 0 ? item : sorted[tile->first + item];
    if (item < 16)
        nf4[item] = gm_bits_f32(gm_nf4_table[item]);
    GM_BARRIER();
}

/* Reads eight consecutive values of a row of the matrix that starts at element `first` of x. Values
   beyond its edges are +0. */
GM_FN void gm_ex_read_eight(float v[8], GM_GLOBAL const unsigned short *x, gm_u64 first,
                            gm_u32 rows, gm_u32 cols, gm_u32 row, gm_u32 col, gm_u32 format,
                            GM_LOCAL_MEM const float *nf4)
{
    const gm_u32 left = row < rows && col < cols ? cols - col : 0;
    gm_codes_input_decode(v, x, first + (gm_u64)row * cols + col, left < 8 ? left : 8,
                          cols % 8 == 0, format, nf4);
}

/* One step of the matmul covers 32 values of K for 64 rows and 64 columns. Each of the 128 threads
   loads two "pieces" of eight values from each operand. A piece runs along K, but along the columns
   if the weights are transposed. */
struct gm_ex_piece {
    gm_u32 line, term; /* the piece's row or column, and its index along K, within the step */
};

GM_FN struct gm_ex_piece gm_ex_piece_position(gm_u32 which, gm_u32 turned)
{
    const gm_u32 at = 128 * which + GM_LOCAL_ID;
    const struct gm_ex_piece along = {at / 4, at % 4 * 8}, across = {at % 8 * 8, at / 8};
    return turned ? across : along;
}

GM_FN void gm_ex_left_read(float v[8], GM_GLOBAL const float *a, GM_EX_PARAMS,
                           GM_LOCAL_MEM const gm_u32 *rows, GM_LOCAL_MEM const float *nf4,
                           gm_u32 term, gm_u32 which)
{
    (void)w, (void)sorted, (void)y, (void)n, (void)turned, (void)format, (void)experts;
    const struct gm_ex_piece p = gm_ex_piece_position(which, 0);
    gm_ex_read_eight(v, (GM_GLOBAL const unsigned short *)a, 0, m / share, terms,
                     rows[p.line] / share, term + p.term, GM_WEIGHTS_F32, nf4);
}

GM_FN void gm_ex_right_read(float v[8], GM_EX_PARAMS, const struct gm_ex_tile *tile,
                            GM_LOCAL_MEM const float *nf4, gm_u32 col, gm_u32 term, gm_u32 which)
{
    (void)sorted, (void)y, (void)m, (void)share, (void)experts;
    const struct gm_ex_piece p = gm_ex_piece_position(which, turned);
    col += p.line, term += p.term;
    gm_ex_read_eight(v, w, tile->weight_first, turned ? terms : n, turned ? n : terms,
                     turned ? term : col, turned ? col : term, format, nf4);
}

/* ---- the int8/1 profile: `a` is already quantized, and a tile has 32 columns ---- */

/* The shared memory for one block of 128 values along K. gm_codes_swizzled_offset gives the layout
   of the quantized values in `a` and `b`. */
struct gm_ex_block {
    float weights[GM_CODES_LINES * GM_CODES_PITCH];
    gm_u32 a[GM_EX_ROWS * GM_INT8_WORDS], b[GM_CODES_LINES * GM_INT8_WORDS];
    float a_scales[GM_EX_ROWS], b_scales[GM_CODES_LINES], nf4[16];
    gm_i32 tops[128];
    gm_u32 rows[GM_EX_ROWS];
};

GM_FN void gm_ex_block_fetch(GM_LOCAL_MEM struct gm_ex_block *to, GM_GLOBAL const gm_u32 *a,
                             GM_EX_PARAMS, const struct gm_ex_tile *tile, gm_u32 col, gm_u32 block)
{
    (void)sorted, (void)y, (void)experts;
    const gm_u32 blocks = (terms + GM_INT8_BLOCK - 1) / GM_INT8_BLOCK, k = block * GM_INT8_BLOCK;
    const gm_u64 within = turned ? (gm_u64)k * n + col : (gm_u64)col * terms + k;
    const gm_u32 item = GM_LOCAL_ID;
    gm_u32 words[8];
    const float scale = gm_codes_quantize(words, to->weights, to->tops, w,
                                          tile->weight_first + within, turned ? n : terms, n - col,
                                          /* The barriers in this call let all threads finish with
                                             the previous block before it is overwritten. */
                                          terms - k, turned, format, to->nf4);
    GM_UNROLL
    for (gm_u32 i = 0; i < 8; i++) {
        const gm_u32 word = gm_codes_word_index(i);
        to->b[gm_codes_swizzled_offset(item / 4, word / 4) + word % 4] = words[i];
    }
    if (item % 4 == 0)
        to->b_scales[item / 4] = scale;
    for (gm_u32 row = item / 8; row < GM_EX_ROWS; row += 16) {
        const gm_u64 line = to->rows[row] < m ? to->rows[row] / share : 0;
        *(GM_LOCAL_MEM gm_u4 *)(to->a + gm_codes_swizzled_offset(row, item % 8)) =
            ((GM_GLOBAL const gm_u4 *)(a + (line * blocks + block) * GM_INT8_WORDS))[item % 8];
        if (item % 8 == 0)
            to->a_scales[row] = gm_bits_f32(a[gm_int8_scales_at(m / share, blocks, block) + line]);
    }
    GM_BARRIER();
}

#endif
