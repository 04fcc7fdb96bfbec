/* Convolutions with the channels last in f32 (window_product.h). An item computes 8 by 4,
   since 8 by 8 would not fit in the registers of Intel's GPUs. */
#ifndef GM_KERNELS_GROUPS_WINDOW_TILES_CL
#define GM_KERNELS_GROUPS_WINDOW_TILES_CL

#include "kernels/groups/window_product.h"

GM_FN void gm_wp_close(gm_f4 sum, GM_LOCAL_MEM const struct gm_wp *p, gm_u32 row, gm_u32 col,
                       gm_u32 first, gm_u32 last)
{
    float chain[4];
    gm_tile_four(chain, sum);
    GM_UNROLL
    for (gm_u32 j = 0; j < 4; j++)
        gm_wp_add(p, row, col + j, chain[j], first, last);
}

#undef GM_TILE_NAME
#undef GM_TILE_WARPS_M
#undef GM_TILE_WARPS_N
#undef GM_TILE_ROWS4
#undef GM_TILE_COLS4
#undef GM_TILE_K
#undef GM_TILE_OUT
#undef GM_TILE_CLOSE
#define GM_TILE_NAME(word) gm_wp_tile_##word
#define GM_TILE_WARPS_M    4
#define GM_TILE_WARPS_N    2
#define GM_TILE_ROWS4      2
#define GM_TILE_COLS4      1
#define GM_TILE_K          16
#define GM_TILE_OUT        GM_LOCAL_MEM const struct gm_wp *
#define GM_TILE_CLOSE      gm_wp_close
#include "kernels/groups/tile_text.h"

/* Brings one step of both operands into local memory. Neighbouring items read neighbouring
   channels, which are terms except in grad_w. */
GM_FN void gm_wp_tile_fetch(GM_LOCAL_MEM const struct gm_wp *p,
                            GM_LOCAL_MEM const struct gm_wp_index *terms, GM_LOCAL_MEM float *tiles,
                            gm_u32 item)
{
    const gm_u32 along_k = p->pass != GM_WINDOW_GRAD_W;
    for (gm_u32 e = item; e < GM_TILE_M * GM_TILE_K; e += GM_TILE_ITEMS) {
        const gm_u32 row = along_k ? e / GM_TILE_K : e % GM_TILE_M;
        const gm_u32 k = along_k ? e % GM_TILE_K : e / GM_TILE_M;
        tiles[k * GM_TILE_A_PITCH + row] = gm_wp_left(p, row, terms[k]);
    }
    for (gm_u32 e = item; e < GM_TILE_N * GM_TILE_K; e += GM_TILE_ITEMS) {
        const gm_u32 col = along_k ? e / GM_TILE_K : e % GM_TILE_N;
        const gm_u32 k = along_k ? e % GM_TILE_K : e / GM_TILE_N;
        tiles[GM_TILE_A_SIZE + k * GM_TILE_B_PITCH + col] = gm_wp_right(p, col, terms[k]);
    }
}

GM_GROUP_KERNEL(256) void gm_k_window_tiles(GM_WP_PARAMS GM_GROUP_PARAMS)
{
    GM_LOCAL GM_ALIGNED16 float tiles[GM_TILE_LOCAL_SIZE];
    GM_LOCAL struct gm_wp_index terms[GM_TILE_K];
    GM_LOCAL struct gm_wp p;
    const struct gm_tile_place corner = {0, 0};
    const gm_u32 item = GM_LOCAL_ID;
    GM_WP_BEGIN(p, GM_WP_COLS, 0);
    const gm_u32 end = p.k_last;
    gm_u32 first = p.k_first;
    do { /* A phase that no tap meets gets zeros. */
        const gm_u32 last = end - first < GM_DOT_SEGMENT ? end : first + GM_DOT_SEGMENT;
        float chain[4 * GM_TILE_ROWS4][4 * GM_TILE_COLS4] = {{0.0f}};
        gm_u32 k = first;
        do {
            if (item < GM_TILE_K)
                terms[item] = gm_wp_term(&p, k + item);
            GM_BARRIER();
            gm_wp_tile_fetch(&p, terms, tiles, item);
            GM_BARRIER();
            gm_wp_tile_compute(chain, tiles + gm_wp_tile_row(item),
                               tiles + GM_TILE_A_SIZE + gm_wp_tile_col(item));
            k += GM_TILE_K;
        } while (k < last);
        GM_BARRIER();
        gm_wp_tile_close(chain, &p, corner, first, last, tiles, item);
        first = last;
    } while (first < end);
}

#endif
