/* A convolution with the channels last as an implicit matmul, whose left operand is an image seen
   through windows and is never written down.

       pass      left   right     rows                 terms            columns
       forward   x      weights   positions            (tap, channel)   outputs
       grad_x    dy     weights   pixels of one phase  (tap, output)    channels
       grad_w    x      dy        (tap, channel)       positions        outputs

   A phase has the pixels that the same taps meet under the strides. The grid is (tiles, groups *
   parts), where a part is a phase of grad_x, or a segment of grad_w, which writes (segments,
   weights). Every index gives offsets that only have to be added, so the host keeps all tensors
   below 2^31 elements. The host also transposes the weights that a pass reads to (columns, terms),
   so that both operands are read along their channels. */
#ifndef GM_KERNELS_GROUPS_WINDOW_PRODUCT_H
#define GM_KERNELS_GROUPS_WINDOW_PRODUCT_H

#include "kernels/groups/tile.h"
#include "kernels/num/window.h"

/* A tile has this many rows and columns. */
#define GM_WP_ROWS 128
#define GM_WP_COLS 64

#define GM_WP_PARAMS                                                                               \
    GM_GLOBAL const float *left, GM_GLOBAL const float *right, GM_GLOBAL const float *bias,        \
        GM_GLOBAL float *y, GM_WINDOW_PARAMS, gm_u32 samples, gm_u32 pass

/* What a row or a term adds to a place in the left operand, and to one in the result or in the
   right operand. Rows and columns of the image wrap around below 0. */
struct gm_wp_index {
    gm_u32 offset, row, col, other;
};
#define GM_WP_NOWHERE                                                                              \
    0x40000000u /* The row of an index beyond the last is outside every image.                     \
                 */

struct gm_wp_column {
    gm_u32 right, result;
};

/* The pixels and the taps of one phase, along one side. */
struct gm_wp_phase {
    gm_u32 first, count, tap_first, tap_step, tap_count;
};

struct gm_wp {
    struct gm_window s;
    struct gm_wp_phase down, across;
    GM_GLOBAL const float *left, *right, *bias;
    GM_GLOBAL float *y;
    gm_u32 pass, group, channels, outputs; /* The last two are those of one group. */
    gm_u32 h, w;                           /* The left operand has these sides. */
    gm_u32 m, n, k_first, k_last;
    struct gm_tile_place place;
    struct gm_wp_index rows[GM_WP_ROWS];
    struct gm_wp_column columns[GM_WP_COLS];
};

GM_FN struct gm_wp_phase gm_wp_phase(gm_u32 first, gm_u32 size, gm_u32 taps, gm_u32 stride,
                                     gm_u32 pad, gm_u32 dilation)
{
    struct gm_wp_phase p = {first, (size + stride - 1 - first) / stride, 0, 1, 0};
    for (gm_u32 tap = 0; tap < taps; tap++) {
        if (tap * dilation % stride != (first + pad) % stride)
            continue;
        p.tap_first = p.tap_count == 0 ? tap : p.tap_first;
        p.tap_step = p.tap_count == 1 ? tap - p.tap_first : p.tap_step;
        p.tap_count++;
    }
    return p;
}

/* One item of the group calls this. A tile has `width` columns. If the convolution is `depthwise`,
   they run across all groups, and the terms are those of the first group. */
GM_FN void gm_wp_begin(GM_LOCAL_MEM struct gm_wp *p, struct gm_window s, gm_u32 samples,
                       gm_u32 pass, gm_u32 width, gm_u32 depthwise, gm_u32 tile, gm_u32 grid_row)
{
    const gm_u32 apart = depthwise ? 1 : s.groups; /* The grid has a row for so many groups. */
    const gm_u32 part = grid_row / apart, positions = samples * s.oh * s.ow;
    const gm_u32 channels = s.c / s.groups, window = s.kh * s.kw * channels;
    const gm_u32 back = pass == GM_WINDOW_GRAD_X, of_weights = pass == GM_WINDOW_GRAD_W;
    p->s = s;
    p->pass = pass;
    p->group = grid_row % apart;
    p->channels = channels;
    p->outputs = s.o / s.groups;
    p->h = back ? s.oh : s.h;
    p->w = back ? s.ow : s.w;
    p->m = of_weights ? window : positions;
    p->n = (back ? s.c : s.o) / apart;
    p->k_first = of_weights ? part * GM_DOT_SEGMENT : 0;
    p->k_last = of_weights ? p->k_first + GM_DOT_SEGMENT : window;
    if (of_weights) {
        p->k_last = p->k_last < positions ? p->k_last : positions;
        p->y += (gm_u64)part * window * s.o;
    }
    if (back) {
        p->down = gm_wp_phase(part / s.stride_w, s.h, s.kh, s.stride_h, s.pad_h, s.dilation_h);
        p->across = gm_wp_phase(part % s.stride_w, s.w, s.kw, s.stride_w, s.pad_w, s.dilation_w);
        p->m = samples * p->down.count * p->across.count;
        p->k_last = p->down.tap_count * p->across.tap_count * p->outputs;
    }
    /* Tiles of the same rows follow each other, and share the image in the cache. */
    const gm_u32 across = (p->n + width - 1) / width;
    p->place.row = tile / across * GM_WP_ROWS;
    p->place.col = tile % across * width;
}

GM_FN struct gm_wp_index gm_wp_position(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 i)
{
    const gm_u32 line = i / p->s.ow, row = line % p->s.oh * p->s.stride_h - p->s.pad_h;
    const gm_u32 col = i % p->s.ow * p->s.stride_w - p->s.pad_w;
    const struct gm_wp_index at = {((line / p->s.oh * p->h + row) * p->w + col) * p->s.c, row, col,
                                   i * p->s.o};
    return at;
}

GM_FN struct gm_wp_index gm_wp_tap(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 i)
{
    const gm_u32 tap = i / p->channels, channel = i % p->channels;
    const gm_u32 row = tap / p->s.kw * p->s.dilation_h, col = tap % p->s.kw * p->s.dilation_w;
    const gm_u32 weight = p->pass == GM_WINDOW_GRAD_W ? channel * p->s.kh * p->s.kw + tap : i;
    const struct gm_wp_index at = {(row * p->w + col) * p->s.c + p->group * p->channels + channel,
                                   row, col, weight};
    return at;
}

GM_FN struct gm_wp_index gm_wp_pixel(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 i)
{
    const gm_u32 line = i / p->across.count, sample = line / p->down.count;
    const gm_u32 row = line % p->down.count, col = i % p->across.count;
    const gm_u32 pixel = (sample * p->s.h + p->down.first + row * p->s.stride_h) * p->s.w +
                         p->across.first + col * p->s.stride_w;
    const struct gm_wp_index at = {((sample * p->h + row) * p->w + col) * p->s.o, row, col,
                                   pixel * p->s.c};
    return at;
}

GM_FN struct gm_wp_index gm_wp_tap_back(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 k)
{
    const gm_u32 tap = k / p->outputs, out = k % p->outputs;
    const gm_u32 i = p->down.tap_first + tap / p->across.tap_count * p->down.tap_step;
    const gm_u32 j = p->across.tap_first + tap % p->across.tap_count * p->across.tap_step;
    /* Both numbers of a difference leave the same remainder. */
    const gm_u32 row =
        (p->down.first + p->s.pad_h) / p->s.stride_h - i * p->s.dilation_h / p->s.stride_h;
    const gm_u32 col =
        (p->across.first + p->s.pad_w) / p->s.stride_w - j * p->s.dilation_w / p->s.stride_w;
    const struct gm_wp_index at = {(row * p->w + col) * p->s.o + p->group * p->outputs + out, row,
                                   col, (i * p->s.kw + j) * p->outputs + out};
    return at;
}

GM_FN struct gm_wp_index gm_wp_term(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 k)
{
    const struct gm_wp_index none = {0, GM_WP_NOWHERE, 0, 0};
    if (k >= p->k_last)
        return none;
    if (p->pass == GM_WINDOW_GRAD_X)
        return gm_wp_tap_back(p, k);
    return p->pass == GM_WINDOW_GRAD_W ? gm_wp_position(p, k) : gm_wp_tap(p, k);
}

GM_FN struct gm_wp_index gm_wp_row(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 i)
{
    const struct gm_wp_index none = {0, GM_WP_NOWHERE, 0, 0};
    if (i >= p->m)
        return none;
    if (p->pass == GM_WINDOW_GRAD_X)
        return gm_wp_pixel(p, i);
    return p->pass == GM_WINDOW_GRAD_W ? gm_wp_tap(p, i) : gm_wp_position(p, i);
}

/* A column beyond the last reads the last one, and is not stored. */
GM_FN struct gm_wp_column gm_wp_column(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 j)
{
    const gm_u32 within = j < p->n ? j : p->n - 1, number = p->group * p->n + within;
    const gm_u32 weights =
        number * p->s.kh * p->s.kw * (p->pass == GM_WINDOW_GRAD_X ? p->outputs : p->channels);
    const struct gm_wp_column at = {p->pass == GM_WINDOW_GRAD_W ? number : weights,
                                    p->pass == GM_WINDOW_GRAD_W ? weights : number};
    return at;
}

/* A kernel with GM_WP_PARAMS and at least GM_WP_ROWS items begins with this, and fills `p`. */
#define GM_WP_BEGIN(p, width, depthwise)                                                           \
    if (GM_LOCAL_ID == 0) {                                                                        \
        const struct gm_window given = {GM_WINDOW_GIVEN};                                          \
        (p).left = left;                                                                           \
        (p).right = right;                                                                         \
        (p).bias = bias;                                                                           \
        (p).y = y;                                                                                 \
        gm_wp_begin(&(p), given, samples, pass, width, depthwise, (gm_u32)GM_GROUP(0),             \
                    (gm_u32)GM_GROUP(1));                                                          \
    }                                                                                              \
    GM_BARRIER();                                                                                  \
    if (GM_LOCAL_ID < GM_WP_ROWS)                                                                  \
        (p).rows[GM_LOCAL_ID] = gm_wp_row(&(p), (p).place.row + GM_LOCAL_ID);                      \
    if (GM_LOCAL_ID < GM_WP_COLS)                                                                  \
    (p).columns[GM_LOCAL_ID] = gm_wp_column(&(p), (p).place.col + GM_LOCAL_ID)

/* Whether a row and a term meet inside the image, and not on its padding. */
GM_FN bool gm_wp_meet(GM_LOCAL_MEM const struct gm_wp *p, struct gm_wp_index at,
                      struct gm_wp_index term)
{
    return at.row + term.row < p->h && at.col + term.col < p->w;
}

/* These three take rows and columns within the tile. */
GM_FN float gm_wp_left(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 row, struct gm_wp_index term)
{
    const struct gm_wp_index at = p->rows[row];
    return gm_wp_meet(p, at, term) ? p->left[at.offset + term.offset] : 0.0f;
}

GM_FN float gm_wp_right(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 col, struct gm_wp_index term)
{
    return term.row == GM_WP_NOWHERE ? 0.0f : p->right[p->columns[col].right + term.other];
}

/* Adds the chain of the segment [first, last) to the result, and the bias after the last one. */
GM_FN void gm_wp_add(GM_LOCAL_MEM const struct gm_wp *p, gm_u32 row, gm_u32 col, float chain,
                     gm_u32 first, gm_u32 last)
{
    if (p->place.row + row >= p->m || p->place.col + col >= p->n)
        return;
    GM_GLOBAL float *to = p->y + (p->rows[row].other + p->columns[col].result);
    float total = (first == p->k_first ? 0.0f : *to) + chain;
    if (p->pass == GM_WINDOW_BIASED && last == p->k_last)
        total += p->bias[p->columns[col].result];
    *to = gm_f32_canonical(total);
}

#endif
