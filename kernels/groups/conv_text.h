/* A tile of a convolution's product (conv.h): the text that conv_64.cl makes its kernel of. It has
   no include guard; that file gives first what tile_text.h asks for, but for where y lies.

   An item fetches whole columns of b, so that its neighbours' elements are neighbours in memory and
   all ask for the same k. Where that lies is worked out once per step, by a few items for all. */

#undef GM_TILE_OUT
#undef GM_TILE_CLOSE
#define GM_TILE_OUT   GM_LOCAL_MEM const struct gm_conv *
#define GM_TILE_CLOSE gm_conv_close
#include "kernels/groups/tile_text.h"

#define GM_CONV_A_FETCH (GM_TILE_M * GM_TILE_K / GM_TILE_ITEMS) /* per item */
#define GM_CONV_B_FETCH (GM_TILE_N * GM_TILE_K / GM_TILE_ITEMS)
#define GM_CONV_A_STEP  (GM_TILE_ITEMS / GM_TILE_K) /* rows from one to the next */

/* The terms of a step, for all items. */
struct GM_TILE_NAME(terms) {
    struct gm_conv_place place[GM_TILE_K];
    gm_u32 a_offset[GM_TILE_K];
};

GM_FN void GM_TILE_NAME(terms_find)(GM_LOCAL_MEM struct GM_TILE_NAME(terms) * terms,
                                    GM_LOCAL_MEM const struct gm_conv *c, gm_u32 first, gm_u32 last,
                                    gm_u32 item)
{
    if (item >= GM_TILE_K)
        return;
    struct gm_conv_place at = gm_conv_place(c, &c->k_axis, first + item);
    gm_u32 there = first + item < last;
    at.where = there ? at.where : GM_CONV_NOWHERE;
    terms->place[item] = at;
    terms->a_offset[item] = there ? gm_conv_a_offset(c, first + item) : GM_CONV_NO_TERM;
}

/* What an item has on its way from device memory into local memory. */
struct GM_TILE_NAME(fetch) {
    struct gm_conv_place column; /* of b */
    gm_u32 a_row;                /* the first */
    float a[GM_CONV_A_FETCH], b[GM_CONV_B_FETCH];
};

GM_FN void GM_TILE_NAME(fetch_next)(struct GM_TILE_NAME(fetch) * next,
                                    GM_LOCAL_MEM const struct gm_conv *c,
                                    GM_LOCAL_MEM const struct GM_TILE_NAME(terms) * terms,
                                    gm_u32 item)
{
    gm_u32 a_offset = terms->a_offset[item % GM_TILE_K];
    GM_UNROLL
    for (gm_u32 f = 0; f < GM_CONV_A_FETCH; f++) {
        gm_u32 row = next->a_row + f * GM_CONV_A_STEP;
        next->a[f] =
            row < c->m && a_offset != GM_CONV_NO_TERM ? c->a[a_offset + row * c->a_run] : 0.0f;
    }
    GM_UNROLL
    for (gm_u32 f = 0; f < GM_CONV_B_FETCH; f++) {
        struct gm_conv_place k = terms->place[item / GM_TILE_N * GM_CONV_B_FETCH + f];
        next->b[f] =
            gm_conv_meet(c, k, next->column) ? c->image[k.offset + next->column.offset] : 0.0f;
    }
}

GM_FN void GM_TILE_NAME(store_next)(const struct GM_TILE_NAME(fetch) * next,
                                    GM_LOCAL_MEM float *a_tile, GM_LOCAL_MEM float *b_tile,
                                    gm_u32 item)
{
    a_tile += item % GM_TILE_K * GM_TILE_A_PITCH + item / GM_TILE_K;
    b_tile += item / GM_TILE_N * GM_CONV_B_FETCH * GM_TILE_B_PITCH + item % GM_TILE_N;
    GM_UNROLL
    for (gm_u32 f = 0; f < GM_CONV_A_FETCH; f++)
        a_tile[f * GM_CONV_A_STEP] = next->a[f];
    GM_UNROLL
    for (gm_u32 f = 0; f < GM_CONV_B_FETCH; f++)
        b_tile[f * GM_TILE_B_PITCH] = next->b[f];
}

/* chain = the sums over the terms [first, last), at most a segment. */
GM_FN void GM_TILE_NAME(segment)(float chain[4 * GM_TILE_ROWS4][4 * GM_TILE_COLS4],
                                 GM_LOCAL_MEM const struct gm_conv *c, struct gm_tile_place place,
                                 gm_u32 first, gm_u32 last,
                                 GM_LOCAL_MEM struct GM_TILE_NAME(terms) * terms,
                                 GM_LOCAL_MEM float *tiles, gm_u32 item)
{
    struct GM_TILE_NAME(fetch) next;
    GM_LOCAL_MEM float *a_tile = tiles;
    GM_LOCAL_MEM float *b_tile = tiles + 2 * GM_TILE_A_SIZE;
    gm_u32 row = GM_TILE_NAME(row)(item);
    gm_u32 col = GM_TILE_NAME(col)(item);
    next.a_row = place.row + item / GM_TILE_K;
    next.column = gm_conv_column(c, place.col + item % GM_TILE_N);
    GM_UNROLL
    for (gm_u32 i = 0; i < 4 * GM_TILE_ROWS4; i++) {
        GM_UNROLL
        for (gm_u32 j = 0; j < 4 * GM_TILE_COLS4; j++)
            chain[i][j] = 0.0f;
    }
    GM_TILE_NAME(terms_find)(terms, c, first, last, item);
    GM_TILE_NAME(terms_find)(terms + 1, c, first + GM_TILE_K, last, item);
    GM_BARRIER();
    GM_TILE_NAME(fetch_next)(&next, c, terms, item);
    GM_TILE_NAME(store_next)(&next, a_tile, b_tile, item);
    GM_BARRIER();
    gm_u32 odd = 0;
    for (gm_u32 k = first; k < last; k += GM_TILE_K) {
        /* Beyond the last term all is +0, which nobody reads. */
        GM_TILE_NAME(fetch_next)(&next, c, terms + (1 - odd), item);
        GM_TILE_NAME(terms_find)(terms + odd, c, k + 2 * GM_TILE_K, last, item);
        GM_TILE_NAME(compute)
        (chain, a_tile + odd * GM_TILE_A_SIZE + row, b_tile + odd * GM_TILE_B_SIZE + col);
        odd = 1 - odd;
        GM_TILE_NAME(store_next)
        (&next, a_tile + odd * GM_TILE_A_SIZE, b_tile + odd * GM_TILE_B_SIZE, item);
        GM_BARRIER();
    }
}

/* One tile of y. */
GM_FN void GM_TILE_NAME(conv)(GM_LOCAL_MEM const struct gm_conv *c,
                              GM_LOCAL_MEM struct GM_TILE_NAME(terms) * terms,
                              GM_LOCAL_MEM float *tiles, gm_u32 group, gm_u32 item)
{
    struct gm_tile_place place = gm_tile_place(group, c->m, c->n, GM_TILE_M, GM_TILE_N);
    float chain[4 * GM_TILE_ROWS4][4 * GM_TILE_COLS4];
    gm_u32 end = c->k_last;
    for (gm_u32 first = c->k_first; first < end; first += GM_DOT_SEGMENT) {
        gm_u32 last = end - first < GM_DOT_SEGMENT ? end : first + GM_DOT_SEGMENT;
        GM_TILE_NAME(segment)(chain, c, place, first, last, terms, tiles, item);
        GM_TILE_NAME(close)(chain, c, place, first, last, tiles, item);
    }
}

/* The body of a kernel with GM_CONV_PARAMS. What all items know stands in local memory: in
   registers it would take the place of results. */
#define GM_TILE_CONV()                                                                             \
    GM_LOCAL GM_ALIGNED16 float tiles[GM_TILE_LOCAL_SIZE];                                         \
    GM_LOCAL GM_ALIGNED16 struct GM_TILE_NAME(terms) terms[2];                                     \
    GM_LOCAL struct gm_conv conv;                                                                  \
    if (GM_LOCAL_ID == 0)                                                                          \
        conv = gm_conv(GM_CONV_ARGS, GM_GROUP(1));                                                 \
    GM_BARRIER();                                                                                  \
    GM_TILE_NAME(conv)(&conv, terms, tiles, (gm_u32)GM_GROUP(0), GM_LOCAL_ID)
