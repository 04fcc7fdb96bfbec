/* What attention's kernels share: strips of scores, and products of strips with values. */
#ifndef GM_KERNELS_VECTOR_ATTENTION_H
#define GM_KERNELS_VECTOR_ATTENTION_H

#include "kernels/num/sum.h"
#include "kernels/vector/row.h"

struct gm_vector_attention {
    gm_u64 t_count, heads, kv_heads, head_dim;
    gm_u32 causal;
    float scale;
    gm_u64 strip;                  /* floats from a strip's row to the next */
    GM_GLOBAL const gm_u32 *first; /* (B, T), or null */
};

/* The parameters that every kernel ends with, and a gm_vector_attention of them. */
#define GM_VECTOR_ATTENTION_PARAMS                                                                 \
    gm_u64 t_count, gm_u64 heads, gm_u64 kv_heads, gm_u64 head_dim, gm_u32 causal, float scale,    \
        gm_u32 has_first, GM_GLOBAL const gm_u32 *first_keys
#define GM_VECTOR_ATTENTION_GIVEN                                                                  \
    t_count, heads, kv_heads, head_dim, causal, scale, strip, has_first ? first_keys : 0

/* Rows [first, first + tile) of one head; those before row_first belong to the tile before. */
struct gm_vector_rows {
    gm_u64 batch;
    gm_u64 first;
    gm_u32 row_first;
};

GM_FN gm_u64 gm_vector_attention_tiles(const struct gm_vector_attention *s)
{
    return (s->t_count + GM_VECTOR_ROWS - 1) / GM_VECTOR_ROWS;
}

/* The last tile reaches back, so that every tile is whole. */
GM_FN struct gm_vector_rows gm_vector_attention_rows(const struct gm_vector_attention *s,
                                                     gm_u64 batch, gm_u64 tile)
{
    struct gm_vector_rows rows = {batch, tile * GM_VECTOR_ROWS, 0};
    if (rows.first + GM_VECTOR_ROWS > s->t_count) {
        rows.row_first = (gm_u32)(rows.first + GM_VECTOR_ROWS - s->t_count);
        rows.first = s->t_count - GM_VECTOR_ROWS;
    }
    return rows;
}

GM_FN gm_u64 gm_vector_attention_first_key(const struct gm_vector_attention *s, gm_u64 batch,
                                           gm_u64 query)
{
    return s->first ? min((gm_u64)s->first[batch * s->t_count + query], query) : 0;
}

/* Where the strip of a tile of queries begins: with the 32 keys that hold the first one seen. */
GM_FN gm_u64 gm_vector_attention_begin(const struct gm_vector_attention *s,
                                       struct gm_vector_rows rows)
{
    gm_u64 least = rows.first;
    for (gm_u32 i = 0; i < GM_VECTOR_ROWS; i++)
        least = min(least, gm_vector_attention_first_key(s, rows.batch, rows.first + i));
    return least - least % GM_SUM_LANES;
}

GM_FN void gm_vector_attention_fill(GM_GLOBAL float *line, gm_u64 first, gm_u64 last, float x)
{
    for (gm_u64 j = first; j < last; j++)
        line[j] = x;
}

/* Where row (batch, t) of a head starts in a tensor (B, T, heads * D). */
GM_FN gm_u64 gm_vector_attention_at(const struct gm_vector_attention *s, gm_u64 heads, gm_u64 batch,
                                    gm_u64 head, gm_u64 t)
{
    return ((batch * s->t_count + t) * heads + head) * s->head_dim;
}

/* Panels of one head's keys (or queries, ...), as vector_pack_lines leaves them. */
GM_FN gm_u64 gm_vector_attention_panels(const struct gm_vector_attention *s, gm_u64 plane)
{
    gm_u64 panels = (s->t_count + GM_VECTOR_COLUMNS - 1) / GM_VECTOR_COLUMNS;
    return plane * panels * GM_VECTOR_COLUMNS * s->head_dim;
}

/* A strip: rows of x (line to line x_row) against panels, from the panel that holds column `first`
   up to column `last`. */
GM_FN void gm_vector_attention_strip(const struct gm_vector_attention *s, GM_GLOBAL float *strip,
                                     GM_GLOBAL const float *x, gm_u64 x_row,
                                     GM_GLOBAL const float *panels, gm_u64 first, gm_u64 last)
{
    for (gm_u64 c = first - first % GM_VECTOR_COLUMNS; c < last; c += GM_VECTOR_COLUMNS) {
        struct gm_vector_source source = {x, x_row, 1, panels + c * s->head_dim, GM_VECTOR_COLUMNS};
        gm_vec total[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
        gm_vector_totals(total, source, 0, s->head_dim);
        for (int i = 0; i < GM_VECTOR_ROWS; i++) {
            for (int v = 0; v < GM_VECTOR_COUNT; v++)
                GM_VEC_STORE(total[i][v],
                             strip + (gm_u64)i * s->strip + c + (gm_u64)(v * GM_VECTOR_WIDTH));
        }
    }
}

/* Terms that a mask hides are +0 in a strip. Times an infinity that makes NaN, which they must not:
   such a row is computed again from those of the terms [first, last) that it has. Its position
   `at` is that of a query, or if `turned` of a key. */
GM_FN void gm_vector_attention_redo(const struct gm_vector_attention *s, gm_u64 batch, gm_u64 at,
                                    gm_u32 turned, gm_vec *total, GM_GLOBAL const float *weights,
                                    GM_GLOBAL const float *x, gm_u64 x_row, gm_u64 first,
                                    gm_u64 last)
{
    float row[GM_VECTOR_COLUMNS];
    gm_u32 nan = 0;
    for (int v = 0; v < GM_VECTOR_COUNT; v++)
        nan |= (gm_u32)any(isnotequal(total[v], total[v]));
    if (!nan)
        return;
    for (gm_u32 j = 0; j < GM_VECTOR_COLUMNS; j++) {
        struct gm_dot dot;
        gm_dot_begin(&dot);
        for (gm_u64 k = first; k < last; k++) {
            gm_u64 query = turned ? k : at, key = turned ? at : k;
            if ((key <= query || !s->causal) &&
                key >= gm_vector_attention_first_key(s, batch, query))
                gm_dot_term(&dot, k, weights[k], x[k * x_row + j]);
        }
        row[j] = gm_dot_end(&dot);
    }
    for (int v = 0; v < GM_VECTOR_COUNT; v++)
        total[v] = GM_VEC_LOAD(row + v * GM_VECTOR_WIDTH);
}

/* Weights (a strip, from column 0) times x (T, D), for dimensions from d on. Terms [first, last);
   rows are queries, or keys if `turned`. */
GM_FN void gm_vector_attention_product(const struct gm_vector_attention *s,
                                       gm_vec total[GM_VECTOR_ROWS][GM_VECTOR_COUNT],
                                       GM_GLOBAL const float *strip, GM_GLOBAL const float *x,
                                       gm_u64 x_row, gm_u64 first, gm_u64 last,
                                       struct gm_vector_rows rows, gm_u32 turned)
{
    struct gm_vector_source source = {strip + first, s->strip, 1, x + first * x_row, x_row};
    gm_vector_totals(total, source, first, last);
    if (!s->causal && !s->first)
        return;
    for (gm_u32 i = 0; i < GM_VECTOR_ROWS; i++)
        gm_vector_attention_redo(s, rows.batch, rows.first + i, turned, total[i],
                                 strip + i * s->strip, x, x_row, first, last);
}

/* The dimension that a block of them starts at: the last one reaches back. */
GM_FN gm_u64 gm_vector_attention_block(const struct gm_vector_attention *s, gm_u64 d)
{
    return d + GM_VECTOR_COLUMNS > s->head_dim ? s->head_dim - GM_VECTOR_COLUMNS : d;
}

GM_FN gm_u64 gm_vector_attention_whole(gm_u64 count)
{
    return (count + GM_SUM_LANES - 1) / GM_SUM_LANES * GM_SUM_LANES;
}

#endif
