/* What the tiled products with experts share. The rows are sorted by expert first, and one launch
   then serves all experts: a group makes up to 64 rows of one of them, and decodes its weights on
   their way into local memory. Which rows meet in a tile changes no bit. */
#ifndef GM_KERNELS_GROUPS_EXPERTS_H
#define GM_KERNELS_GROUPS_EXPERTS_H

#include "kernels/groups/int8_codes.h"
#include "kernels/groups/tile.h"

#define GM_EX_ROWS 64u

/* As GM_EXPERT_PARAMS (experts.cl), with `sorted` for the index: the rows by expert, and then where
   each expert's begin, and m. Without experts it is not read, and all rows take the one matrix.
   Group: (tile of columns, slot of rows). */
#define GM_EX_PARAMS                                                                               \
    GM_GLOBAL const unsigned short *w, GM_GLOBAL const gm_u32 *sorted, GM_GLOBAL float *y,         \
        gm_u32 m, gm_u32 n, gm_u32 terms, gm_u32 share, gm_u32 turned, gm_u32 format,              \
        gm_u32 experts
#define GM_EX_GIVEN w, sorted, y, m, n, terms, share, turned, format, experts

struct gm_ex_tile {
    gm_u32 first, count; /* of the sorted rows; a count of 0: the slot is not used */
    gm_u64 weight_first; /* of its expert */
};

/* An expert whose rows begin at `start` has the slots from expert + start / 64 on. That leaves each
   enough, of experts + m / 64 in all, without a sum over the experts before it. */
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

/* Writes the tile's rows of y to `rows`, with m for those that it lacks, and the table of NF4. */
GM_FN void gm_ex_begin(GM_EX_PARAMS, const struct gm_ex_tile *tile, GM_LOCAL_MEM gm_u32 *rows,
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

/* Eight neighbours of a matrix that begins at element `first` of x; +0 beyond its edges. */
GM_FN void gm_ex_read(float v[8], GM_GLOBAL const unsigned short *x, gm_u64 first, gm_u32 rows,
                      gm_u32 cols, gm_u32 row, gm_u32 col, gm_u32 format,
                      GM_LOCAL_MEM const float *nf4)
{
    const gm_u32 left = row < rows && col < cols ? cols - col : 0;
    gm_codes_read(v, x, first + (gm_u64)row * cols + col, left < 8 ? left : 8, cols % 8 == 0,
                  format, nf4);
}

/* A step has 32 terms of 64 rows and of 64 columns, and each of 128 items reads two `pieces` of
   eight of both. A piece lies along the terms, but along the columns of weights that are turned. */
struct gm_ex_piece {
    gm_u32 line, term; /* within the step */
};

GM_FN struct gm_ex_piece gm_ex_piece(gm_u32 which, gm_u32 turned)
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
    const struct gm_ex_piece p = gm_ex_piece(which, 0);
    gm_ex_read(v, (GM_GLOBAL const unsigned short *)a, 0, m / share, terms, rows[p.line] / share,
               term + p.term, GM_WEIGHTS_F32, nf4);
}

GM_FN void gm_ex_right_read(float v[8], GM_EX_PARAMS, const struct gm_ex_tile *tile,
                            GM_LOCAL_MEM const float *nf4, gm_u32 col, gm_u32 term, gm_u32 which)
{
    (void)sorted, (void)y, (void)m, (void)share, (void)experts;
    const struct gm_ex_piece p = gm_ex_piece(which, turned);
    col += p.line, term += p.term;
    gm_ex_read(v, w, tile->weight_first, turned ? terms : n, turned ? n : terms,
               turned ? term : col, turned ? col : term, format, nf4);
}

/* ---- int8/1: a is codes, and a tile has 32 columns ---- */

/* One block of 128 terms. Codes lie at gm_codes_at. */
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
    const float scale = gm_codes_make(
        words, to->weights, to->tops, w, tile->weight_first + within, turned ? n : terms, n - col,
        terms - k, turned, format, to->nf4); /* its barriers come before anything is overwritten */
    GM_UNROLL
    for (gm_u32 i = 0; i < 8; i++) {
        const gm_u32 word = gm_codes_word(i);
        to->b[gm_codes_at(item / 4, word / 4) + word % 4] = words[i];
    }
    if (item % 4 == 0)
        to->b_scales[item / 4] = scale;
    for (gm_u32 row = item / 8; row < GM_EX_ROWS; row += 16) {
        const gm_u64 line = to->rows[row] < m ? to->rows[row] / share : 0;
        *(GM_LOCAL_MEM gm_u4 *)(to->a + gm_codes_at(row, item % 8)) =
            ((GM_GLOBAL const gm_u4 *)(a + (line * blocks + block) * GM_INT8_WORDS))[item % 8];
        if (item % 8 == 0)
            to->a_scales[row] = gm_bits_f32(a[gm_int8_scales_at(m / share, blocks, block) + line]);
    }
    GM_BARRIER();
}

#endif
