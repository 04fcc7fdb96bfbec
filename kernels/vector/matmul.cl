/* y = a . b by the dot rule over k, a tile of registers at a time; then a separate addition of
 * bias. */
#ifndef GM_KERNELS_VECTOR_MATMUL_CL
#define GM_KERNELS_VECTOR_MATMUL_CL

#include "kernels/vector/vector.h"

#define GM_VECTOR_A_IN_PLACE 1u
#define GM_VECTOR_B_IN_PLACE 2u
#define GM_VECTOR_BIAS       4u

/* Where a tile's chains go: rows [row_first, row_last) and columns [column_first, column_last) of
   the tile are stored. */
struct gm_vector_target {
    GM_GLOBAL float *y; /* element (0, 0) of the tile */
    gm_u64 n;
    GM_GLOBAL const float *bias; /* of column 0 */
    gm_u32 row_first, row_last, column_first, column_last;
    gm_u32 begins, ends; /* the first segment, the last one */
    gm_u32 has_bias;
};

GM_FN gm_vec gm_vector_total(const struct gm_vector_target *t, gm_vec before, gm_vec chain,
                             gm_vec bias)
{
    gm_vec total = (t->begins ? GM_VEC_ALL(0.0f) : before) + chain;
    if (!t->ends)
        return total;
    return gm_vec_canonical(t->has_bias ? total + bias : total);
}

/* Columns that do not fill the tile. */
GM_FN void gm_vector_store_part(const struct gm_vector_target *t, GM_GLOBAL float *y,
                                const gm_vec *chain)
{
    float before[GM_VECTOR_COLUMNS], bias[GM_VECTOR_COLUMNS], total[GM_VECTOR_COLUMNS];
    for (gm_u32 j = 0; j < GM_VECTOR_COLUMNS; j++) {
        gm_u32 inside = j >= t->column_first && j < t->column_last;
        before[j] = inside && !t->begins ? y[j] : 0.0f;
        bias[j] = inside && t->has_bias ? t->bias[j] : 0.0f;
    }
    for (int v = 0; v < GM_VECTOR_COUNT; v++) {
        int at = v * GM_VECTOR_WIDTH;
        GM_VEC_STORE(gm_vector_total(t, GM_VEC_LOAD(before + at), chain[v], GM_VEC_LOAD(bias + at)),
                     total + at);
    }
    for (gm_u32 j = t->column_first; j < t->column_last; j++)
        y[j] = total[j];
}

GM_FN void gm_vector_store(const struct gm_vector_target *t,
                           const gm_vec acc[GM_VECTOR_ROWS][GM_VECTOR_COUNT])
{
    gm_u32 whole = t->column_last - t->column_first == GM_VECTOR_COLUMNS;
    GM_UNROLL
    for (gm_u32 i = 0; i < GM_VECTOR_ROWS; i++) {
        GM_GLOBAL float *y = t->y + i * t->n;
        if (i < t->row_first || i >= t->row_last)
            continue;
        if (!whole) {
            gm_vector_store_part(t, y, acc[i]);
            continue;
        }
        GM_UNROLL
        for (int v = 0; v < GM_VECTOR_COUNT; v++) {
            int at = v * GM_VECTOR_WIDTH;
            gm_vec before = t->begins ? GM_VEC_ALL(0.0f) : GM_VEC_LOAD(y + at);
            gm_vec bias = t->has_bias ? GM_VEC_LOAD(t->bias + at) : GM_VEC_ALL(0.0f);
            GM_VEC_STORE(gm_vector_total(t, before, acc[i][v], bias), y + at);
        }
    }
}

/* Where an operand is in place, a's element (i, k) is a[i * a_row + k * a_col] and b's (k, j)
   b[k * b_row + j], and the last tile reaches back over its neighbour (m is at least a tile's rows,
   n its columns). Else they are panels of a tile's rows or columns (pack.cl), and hold a part:
   terms [k_first, k_last), from tile tile_base and panel panel_base on. */
struct gm_vector_product {
    GM_GLOBAL const float *a;
    GM_GLOBAL const float *b;
    GM_GLOBAL const float *bias;
    GM_GLOBAL float *y;
    gm_u64 m, n;
    gm_u64 k_count, k_first, k_last;
    gm_u64 a_row, a_col, b_row;
    gm_u64 tile_base, panel_base;
    gm_u32 flags;
};

/* Where the operands' tiles begin, at term `first`; back: rows and columns that a tile in place
   reaches back. */
GM_FN struct gm_vector_source gm_vector_product_source(const struct gm_vector_product *p,
                                                       gm_u64 tile, gm_u64 panel, gm_u64 first,
                                                       gm_u64 row_back, gm_u64 column_back)
{
    gm_u64 terms = p->k_last - p->k_first;
    struct gm_vector_source s;
    if (p->flags & GM_VECTOR_A_IN_PLACE) {
        s.a = p->a + (tile * GM_VECTOR_ROWS - row_back) * p->a_row + first * p->a_col;
        s.a_row = p->a_row;
        s.a_col = p->a_col;
    } else {
        s.a = p->a + ((tile - p->tile_base) * terms + first - p->k_first) * GM_VECTOR_ROWS;
        s.a_row = 1;
        s.a_col = GM_VECTOR_ROWS;
    }
    if (p->flags & GM_VECTOR_B_IN_PLACE) {
        s.b = p->b + panel * GM_VECTOR_COLUMNS - column_back + first * p->b_row;
        s.b_row = p->b_row;
    } else {
        s.b = p->b + ((panel - p->panel_base) * terms + first - p->k_first) * GM_VECTOR_COLUMNS;
        s.b_row = GM_VECTOR_COLUMNS;
    }
    return s;
}

/* One tile, `terms` terms from `first` on. */
GM_FN void gm_vector_multiply(const struct gm_vector_product *p, gm_u64 tile, gm_u64 panel,
                              gm_u64 first, gm_u64 terms)
{
    gm_u64 row = tile * GM_VECTOR_ROWS;
    gm_u64 rows = p->m - row < GM_VECTOR_ROWS ? p->m - row : GM_VECTOR_ROWS;
    gm_u64 row_back = p->flags & GM_VECTOR_A_IN_PLACE ? GM_VECTOR_ROWS - rows : 0;
    gm_u64 column = panel * GM_VECTOR_COLUMNS;
    gm_u64 columns = p->n - column < GM_VECTOR_COLUMNS ? p->n - column : GM_VECTOR_COLUMNS;
    gm_u64 column_back = p->flags & GM_VECTOR_B_IN_PLACE ? GM_VECTOR_COLUMNS - columns : 0;
    struct gm_vector_source s =
        gm_vector_product_source(p, tile, panel, first, row_back, column_back);
    struct gm_vector_target t;
    t.y = p->y + (row - row_back) * p->n + column - column_back;
    t.n = p->n;
    t.bias = p->bias + column - column_back;
    t.row_first = (gm_u32)row_back;
    t.row_last = (gm_u32)(row_back + rows);
    t.column_first = (gm_u32)column_back;
    t.column_last = (gm_u32)(column_back + columns);
    t.begins = first == 0;
    t.ends = first + terms == p->k_count;
    t.has_bias = p->flags & GM_VECTOR_BIAS;
    gm_vec acc[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
    gm_vector_chains(acc, &s, terms);
    gm_vector_store(&t, acc);
}

/* y (batch, m, n) += terms [k_first, k_last) of k_count; both ends are a segment's. a_size, b_size:
   from matrix to matrix. An item computes `tiles` rows of tiles by `panels` panels, of the
   panel_count that there are from panel_base on, segment by segment; totals wait in y meanwhile.
   Its rows of a stay in the second cache. Group: (block of rows, block of panels of the matrices in
   turn). */
GM_VECTOR_KERNEL void gm_k_vector_matmul(GM_GLOBAL const float *a, GM_GLOBAL const float *b,
                                         GM_GLOBAL const float *bias, GM_GLOBAL float *y, gm_u64 m,
                                         gm_u64 n, gm_u64 k_count, gm_u64 k_first, gm_u64 k_last,
                                         gm_u64 a_row, gm_u64 a_col, gm_u64 a_size, gm_u64 b_row,
                                         gm_u64 b_size, gm_u64 tiles, gm_u64 panels,
                                         gm_u64 tile_base, gm_u64 panel_base, gm_u64 panel_count,
                                         gm_u32 flags GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u64 blocks = (panel_count + panels - 1) / panels;
    gm_u64 batch = GM_GROUP(1) / blocks;
    gm_u64 panel_first = GM_GROUP(1) % blocks * panels + panel_base;
    gm_u64 panel_end = panel_base + panel_count;
    gm_u64 panel_last = panel_end - panel_first < panels ? panel_end : panel_first + panels;
    gm_u64 tile_first = tile_base + GM_GROUP(0) * tiles;
    gm_u64 tile_end = (m + GM_VECTOR_ROWS - 1) / GM_VECTOR_ROWS;
    gm_u64 tile_last = tile_end - tile_first < tiles ? tile_end : tile_first + tiles;
    struct gm_vector_product p;
    p.a = a + batch * a_size;
    p.b = b + batch * b_size;
    p.bias = bias;
    p.y = y + batch * m * n;
    p.m = m;
    p.n = n;
    p.k_count = k_count;
    p.k_first = k_first;
    p.k_last = k_last;
    p.a_row = a_row;
    p.a_col = a_col;
    p.b_row = b_row;
    p.tile_base = tile_base;
    p.panel_base = panel_base;
    p.flags = flags;
    for (gm_u64 first = k_first; first < k_last; first += GM_DOT_SEGMENT) {
        gm_u64 terms = k_last - first < GM_DOT_SEGMENT ? k_last - first : GM_DOT_SEGMENT;
        for (gm_u64 panel = panel_first; panel < panel_last; panel++) {
            for (gm_u64 tile = tile_first; tile < tile_last; tile++)
                gm_vector_multiply(&p, tile, panel, first, terms);
        }
    }
}

#endif
