/* conv2d and its gradient by x: the same product, from different images. */
#ifndef GM_KERNELS_VECTOR_CONV_CL
#define GM_KERNELS_VECTOR_CONV_CL

#include "kernels/vector/conv.h"

#define GM_VECTOR_CONV_TERMS 256u /* terms per group while weights are packed */

/* Weights (O, C, KH*KW) as panels of a tile's rows: lines are o with terms (c, kh, kw); turned,
   lines are c with terms (o, kh, kw). Lines beyond the last are +0. Group: (panel, block of terms).
 */
GM_VECTOR_KERNEL void gm_k_vector_conv_weights(GM_GLOBAL const float *weight,
                                               GM_GLOBAL float *panels, gm_u64 o_count,
                                               gm_u64 c_count, gm_u64 kernel_size,
                                               gm_u32 turned GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    gm_u64 line_count = turned ? c_count : o_count;
    gm_u64 terms = (turned ? o_count : c_count) * kernel_size;
    gm_u64 first = GM_GROUP(1) * GM_VECTOR_CONV_TERMS;
    gm_u64 last = terms - first < GM_VECTOR_CONV_TERMS ? terms : first + GM_VECTOR_CONV_TERMS;
    GM_GLOBAL float *to = panels + GM_GROUP(0) * terms * GM_VECTOR_ROWS;
    for (gm_u64 k = first; k < last; k++) {
        for (gm_u64 i = 0; i < GM_VECTOR_ROWS; i++) {
            gm_u64 line = GM_GROUP(0) * GM_VECTOR_ROWS + i;
            gm_u64 at = line * terms + k;
            if (turned)
                at = (k / kernel_size * c_count + line) * kernel_size + k % kernel_size;
            to[k * GM_VECTOR_ROWS + i] = line < line_count ? weight[at] : 0.0f;
        }
    }
}

/* All terms of target pixels in one row of one image: p and the `count` - 1 that follow. */
GM_FN void gm_vector_conv_gather_row(const struct gm_vector_conv *s, GM_GLOBAL float *to,
                                     struct gm_vector_pixel p, gm_u64 count)
{
    for (gm_u64 c = 0; c < s->c_count; c++) {
        for (gm_u64 kh = 0; kh < s->kh_count; kh++) {
            gm_u64 row = gm_vector_conv_source(s->turned, p.row, kh, s->stride_h, s->pad_h);
            for (gm_u64 kw = 0; kw < s->kw_count; kw++) {
                gm_u64 first = gm_vector_conv_source(s->turned, p.col, kw, 1, s->pad_w);
                gm_u32 inside;
                if (row >= s->h) {
                    for (gm_u64 i = 0; i < count; i++)
                        to[i] = 0.0f;
                } else if (s->stride_w == 1) {
                    gm_vector_conv_run(to, s->source + ((p.n * s->c_count + c) * s->h + row) * s->w,
                                       first, s->w, count);
                } else {
                    for (gm_u64 i = 0; i < count; i++)
                        to[i] = gm_vector_conv_element(
                            s, p.n, c, row,
                            gm_vector_conv_source(s->turned, p.col + i, kw, s->stride_w, s->pad_w),
                            &inside);
                }
                to += GM_VECTOR_COLUMNS;
            }
        }
    }
}

/* The panel of target pixels [first, first + columns): row k holds term k of every pixel. */
GM_FN void gm_vector_conv_gather(const struct gm_vector_conv *s, GM_GLOBAL float *panel,
                                 gm_u64 first, gm_u64 columns)
{
    gm_u64 j = 0;
    while (j < columns) {
        struct gm_vector_pixel p = gm_vector_conv_pixel(s, first + j);
        gm_u64 count = s->target_w - p.col < columns - j ? s->target_w - p.col : columns - j;
        gm_vector_conv_gather_row(s, panel + j, p, count);
        j += count;
    }
}

/* One output without the terms that do not exist. a: its weights, a tile's rows apart. */
GM_FN float gm_vector_conv_redo(const struct gm_vector_conv *s, GM_GLOBAL const float *a,
                                gm_u64 index)
{
    struct gm_vector_pixel p = gm_vector_conv_pixel(s, index);
    struct gm_dot dot;
    gm_u64 k = 0;
    gm_dot_begin(&dot);
    for (gm_u64 c = 0; c < s->c_count; c++) {
        for (gm_u64 kh = 0; kh < s->kh_count; kh++) {
            for (gm_u64 kw = 0; kw < s->kw_count; kw++) {
                gm_u32 inside;
                float x = gm_vector_conv_element(
                    s, p.n, c, gm_vector_conv_source(s->turned, p.row, kh, s->stride_h, s->pad_h),
                    gm_vector_conv_source(s->turned, p.col, kw, s->stride_w, s->pad_w), &inside);
                if (inside)
                    gm_dot_term(&dot, k, a[k * GM_VECTOR_ROWS], x);
                k++;
            }
        }
    }
    return gm_dot_end(&dot);
}

/* One row of a tile to y (N, lines, target). a: the row's weights. */
GM_FN void gm_vector_conv_store(const struct gm_vector_conv *s, GM_GLOBAL float *y, gm_u64 lines,
                                gm_u64 line, const gm_vec *total, GM_GLOBAL const float *a,
                                gm_u64 first, gm_u64 columns)
{
    gm_u64 size = s->target_h * s->target_w;
    float row[GM_VECTOR_COLUMNS];
    gm_u32 nan = 0;
    for (int v = 0; v < GM_VECTOR_COUNT; v++)
        nan |= (gm_u32)any(isnotequal(total[v], total[v]));
    if (!nan && columns == GM_VECTOR_COLUMNS && first % size + columns <= size) {
        for (int v = 0; v < GM_VECTOR_COUNT; v++)
            GM_VEC_STORE(total[v], y + (first / size * lines + line) * size + first % size +
                                       (gm_u64)(v * GM_VECTOR_WIDTH));
        return;
    }
    for (int v = 0; v < GM_VECTOR_COUNT; v++)
        GM_VEC_STORE(total[v], row + v * GM_VECTOR_WIDTH);
    for (gm_u64 j = 0; j < columns; j++) {
        gm_u64 at = first + j;
        float value = gm_f32_is_nan(row[j]) ? gm_vector_conv_redo(s, a, at) : row[j];
        y[(at / size * lines + line) * size + at % size] = gm_f32_canonical(value);
    }
}

/* y (N, lines, target) from panels of weights. Panels of `pixels` target pixels are shared out
   evenly; each item gathers into scratch memory of its own, terms * columns floats. Group: (share).
 */
GM_VECTOR_KERNEL void gm_k_vector_conv(GM_GLOBAL const float *panels, GM_GLOBAL const float *source,
                                       GM_GLOBAL float *y, GM_GLOBAL float *gathered, gm_u64 lines,
                                       gm_u64 pixels, gm_u64 c_count, gm_u64 h, gm_u64 w,
                                       gm_u64 target_h, gm_u64 target_w, gm_u64 kh_count,
                                       gm_u64 kw_count, gm_u64 stride_h, gm_u64 stride_w,
                                       gm_u64 pad_h, gm_u64 pad_w, gm_u32 turned GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    struct gm_vector_conv s = {source,   c_count,  h,        w,     target_h, target_w, kh_count,
                               kw_count, stride_h, stride_w, pad_h, pad_w,    turned};
    gm_u64 terms = c_count * kh_count * kw_count;
    gm_u64 work = (pixels + GM_VECTOR_COLUMNS - 1) / GM_VECTOR_COLUMNS;
    gm_u64 per_item = (work + get_num_groups(0) - 1) / get_num_groups(0);
    gm_u64 begin = GM_GROUP(0) * per_item;
    gm_u64 end = begin + per_item < work ? begin + per_item : work;
    gathered += GM_GROUP(0) * terms * GM_VECTOR_COLUMNS;
    for (gm_u64 panel = begin; panel < end; panel++) {
        gm_u64 first = panel * GM_VECTOR_COLUMNS;
        gm_u64 columns = pixels - first < GM_VECTOR_COLUMNS ? pixels - first : GM_VECTOR_COLUMNS;
        gm_vector_conv_gather(&s, gathered, first, columns);
        for (gm_u64 line = 0; line < lines; line += GM_VECTOR_ROWS) {
            GM_GLOBAL const float *a = panels + line * terms;
            gm_u64 rows = lines - line < GM_VECTOR_ROWS ? lines - line : GM_VECTOR_ROWS;
            struct gm_vector_source tile = {a, 1, GM_VECTOR_ROWS, gathered, GM_VECTOR_COLUMNS};
            gm_vec total[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
            gm_vector_totals(total, tile, 0, terms);
            for (gm_u64 i = 0; i < rows; i++)
                gm_vector_conv_store(&s, y, lines, line + i, total[i], a + i, first, columns);
        }
    }
}

#endif
