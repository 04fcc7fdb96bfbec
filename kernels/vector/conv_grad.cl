/* conv2d's gradient by its weights: segments of the dot rule over (n, oh, ow), each a product of dy
   with patches, both turned so that a tile reads them in one stream. */
#ifndef GM_KERNELS_VECTOR_CONV_GRAD_CL
#define GM_KERNELS_VECTOR_CONV_GRAD_CL

#include "kernels/vector/conv.h"

/* One segment: terms [first, last) of n, oh, ow. */
struct gm_vector_segment {
    gm_u64 first, last;
};

/* dy (N, O, OH*OW) as panels of a tile's rows of o; rows beyond the last are +0. */
GM_FN void gm_vector_conv_pack_dy(GM_GLOBAL float *panels, GM_GLOBAL const float *dy,
                                  gm_u64 o_count, gm_u64 size, struct gm_vector_segment segment)
{
    gm_u64 terms = segment.last - segment.first;
    for (gm_u64 o = 0; o < o_count; o++) {
        GM_GLOBAL float *to =
            panels + o / GM_VECTOR_ROWS * terms * GM_VECTOR_ROWS + o % GM_VECTOR_ROWS;
        for (gm_u64 k = segment.first; k < segment.last;) {
            gm_u64 at = k % size;
            gm_u64 count = size - at < segment.last - k ? size - at : segment.last - k;
            GM_GLOBAL const float *from = dy + (k / size * o_count + o) * size + at;
            for (gm_u64 i = 0; i < count; i++)
                to[i * GM_VECTOR_ROWS] = from[i];
            to += count * GM_VECTOR_ROWS;
            k += count;
        }
    }
    for (gm_u64 o = o_count; o % GM_VECTOR_ROWS != 0; o++) {
        for (gm_u64 k = 0; k < terms; k++)
            panels[(o / GM_VECTOR_ROWS * terms + k) * GM_VECTOR_ROWS + o % GM_VECTOR_ROWS] = 0.0f;
    }
}

/* A weight's place: (c, kh, kw). */
struct gm_vector_tap {
    gm_u64 c, kh, kw;
};

GM_FN struct gm_vector_tap gm_vector_conv_tap(const struct gm_vector_conv *s, gm_u64 index)
{
    struct gm_vector_tap tap;
    tap.kw = index % s->kw_count;
    tap.kh = index / s->kw_count % s->kh_count;
    tap.c = index / (s->kw_count * s->kh_count);
    return tap;
}

/* One column of a panel: what the tap meets at every term. */
GM_FN void gm_vector_conv_gather_tap(const struct gm_vector_conv *s, GM_GLOBAL float *to,
                                     struct gm_vector_tap tap, struct gm_vector_segment segment)
{
    for (gm_u64 k = segment.first; k < segment.last;) {
        struct gm_vector_pixel p = gm_vector_conv_pixel(s, k);
        gm_u64 count = s->target_w - p.col;
        gm_u64 row = p.row * s->stride_h + tap.kh - s->pad_h;
        gm_u64 col = p.col * s->stride_w + tap.kw - s->pad_w;
        if (count > segment.last - k)
            count = segment.last - k;
        GM_GLOBAL const float *from = s->source + ((p.n * s->c_count + tap.c) * s->h + row) * s->w;
        for (gm_u64 i = 0; i < count; i++) {
            *to = row < s->h && col < s->w ? from[col] : 0.0f;
            to += GM_VECTOR_COLUMNS;
            col += s->stride_w;
        }
        k += count;
    }
}

/* One chain without the terms that do not exist. dy: of this o, from image to image dy_image. */
GM_FN float gm_vector_conv_tap_redo(const struct gm_vector_conv *s, struct gm_vector_tap tap,
                                    struct gm_vector_segment segment, GM_GLOBAL const float *dy,
                                    gm_u64 dy_image)
{
    gm_u64 size = s->target_h * s->target_w;
    float chain = 0.0f;
    for (gm_u64 k = segment.first; k < segment.last; k++) {
        struct gm_vector_pixel p = gm_vector_conv_pixel(s, k);
        gm_u32 inside;
        float x = gm_vector_conv_element(s, p.n, tap.c, p.row * s->stride_h + tap.kh - s->pad_h,
                                         p.col * s->stride_w + tap.kw - s->pad_w, &inside);
        if (inside)
            chain = GM_FMA(x, dy[p.n * dy_image + k % size], chain);
    }
    return chain;
}

/* The chains of one segment for taps [first, first + columns), all o, to part (O, taps). */
GM_FN void gm_vector_conv_chains(const struct gm_vector_conv *s, struct gm_vector_segment segment,
                                 GM_GLOBAL const float *dy_panels, GM_GLOBAL const float *panel,
                                 GM_GLOBAL const float *dy, GM_GLOBAL float *part, gm_u64 o_count,
                                 gm_u64 taps, gm_u64 first, gm_u64 columns)
{
    gm_u64 terms = segment.last - segment.first;
    gm_u64 size = s->target_h * s->target_w;
    for (gm_u64 tile = 0; tile < o_count; tile += GM_VECTOR_ROWS) {
        struct gm_vector_source source = {dy_panels + tile * terms, 1, GM_VECTOR_ROWS, panel,
                                          GM_VECTOR_COLUMNS};
        gm_vec acc[GM_VECTOR_ROWS][GM_VECTOR_COUNT];
        float rows[GM_VECTOR_ROWS][GM_VECTOR_COLUMNS];
        gm_vector_chains(acc, &source, terms);
        GM_UNROLL
        for (int i = 0; i < GM_VECTOR_ROWS; i++) {
            GM_UNROLL
            for (int v = 0; v < GM_VECTOR_COUNT; v++)
                GM_VEC_STORE(acc[i][v], rows[i] + v * GM_VECTOR_WIDTH);
        }
        for (gm_u64 i = 0; i < GM_VECTOR_ROWS && tile + i < o_count; i++) {
            for (gm_u64 j = 0; j < columns; j++) {
                float chain = rows[i][j];
                if (gm_f32_is_nan(chain))
                    chain = gm_vector_conv_tap_redo(s, gm_vector_conv_tap(s, first + j), segment,
                                                    dy + (tile + i) * size, o_count * size);
                part[(tile + i) * taps + first + j] = chain;
            }
        }
    }
}

/* part (segments, O, C*KH*KW) from x (N, C, H, W) and dy (N, O, OH, OW). Pairs (segment, one of
   `splits` shares of the taps) are shared out evenly; each item packs into scratch memory of its
   own, item_floats. Group: (share). */
GM_VECTOR_KERNEL void gm_k_vector_conv_grad_w(GM_GLOBAL const float *x, GM_GLOBAL const float *dy,
                                              GM_GLOBAL float *part, GM_GLOBAL float *scratch,
                                              gm_u64 item_floats, gm_u64 splits, gm_u64 n_count,
                                              gm_u64 c_count, gm_u64 h, gm_u64 w, gm_u64 o_count,
                                              gm_u64 kh_count, gm_u64 kw_count, gm_u64 oh_count,
                                              gm_u64 ow_count, gm_u64 stride_h, gm_u64 stride_w,
                                              gm_u64 pad_h, gm_u64 pad_w GM_GROUP_PARAMS)
{
    GM_VECTOR_ENTER();
    struct gm_vector_conv s = {x,        c_count,  h,        w,     oh_count, ow_count, kh_count,
                               kw_count, stride_h, stride_w, pad_h, pad_w,    0};
    gm_u64 taps = c_count * kh_count * kw_count;
    gm_u64 terms = n_count * oh_count * ow_count;
    gm_u64 panels = (taps + GM_VECTOR_COLUMNS - 1) / GM_VECTOR_COLUMNS;
    gm_u64 per_split = (panels + splits - 1) / splits;
    gm_u64 work = (terms + GM_DOT_SEGMENT - 1) / GM_DOT_SEGMENT * splits;
    gm_u64 per_item = (work + get_num_groups(0) - 1) / get_num_groups(0);
    gm_u64 begin = GM_GROUP(0) * per_item;
    gm_u64 end = begin + per_item < work ? begin + per_item : work;
    GM_GLOBAL float *panel = scratch + GM_GROUP(0) * item_floats;
    GM_GLOBAL float *dy_panels = panel + GM_DOT_SEGMENT * GM_VECTOR_COLUMNS;
    for (gm_u64 i = begin; i < end; i++) {
        gm_u64 number = i / splits;
        gm_u64 panel_first = i % splits * per_split;
        gm_u64 panel_last = panel_first + per_split < panels ? panel_first + per_split : panels;
        struct gm_vector_segment segment = {number * GM_DOT_SEGMENT, (number + 1) * GM_DOT_SEGMENT};
        if (segment.last > terms)
            segment.last = terms;
        gm_vector_conv_pack_dy(dy_panels, dy, o_count, oh_count * ow_count, segment);
        for (gm_u64 q = panel_first; q < panel_last; q++) {
            gm_u64 first = q * GM_VECTOR_COLUMNS;
            gm_u64 columns = taps - first < GM_VECTOR_COLUMNS ? taps - first : GM_VECTOR_COLUMNS;
            for (gm_u64 j = 0; j < columns; j++)
                gm_vector_conv_gather_tap(&s, panel + j, gm_vector_conv_tap(&s, first + j),
                                          segment);
            gm_vector_conv_chains(&s, segment, dy_panels, panel, dy, part + number * o_count * taps,
                                  o_count, taps, first, columns);
        }
    }
}

#endif
