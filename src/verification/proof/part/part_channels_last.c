/* These rules recompute a region of a convolution or a pooling with the channels last. The small
   call has the samples that hold wanted pixels, at their full size, since coordinates tell what is
   padding. It is given only the pixels that the wanted ones read. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/ops/node_window.h"
#include "kernels/num/bits.h"
#include "kernels/num/int8.h"
#include "kernels/num/products.h"
#include "verification/proof/kernels.h"
#include "verification/proof/stages.h"

/* With more kernel rows, runs of pixels for two inputs would be too many operands. */
enum { RUNS_MAX = GM_PART_OPERANDS_MAX / 2 - 1 };

struct span {
    uint64_t first, count;
};

static struct span span_between(uint64_t first, uint64_t last)
{
    return (struct span){first, last + 1 - first};
}

static struct gm_window window_of(const struct gm_part *part)
{
    return gm_node_window(part->node, part->inputs[0], part->inputs[1], part->outputs);
}

/* ---- pixels ---- */

/* One axis of the windows, seen from the side that is computed. `size` is that of the other. */
struct axis {
    int64_t size, stride, pad, dilation, taps;
    bool back;
};

/* Returns the coordinates that taps [low, high] join to the coordinates [first, last]. */
static struct span axis_reach(struct axis a, int64_t first, int64_t last, int64_t low, int64_t high)
{
    int64_t from = first * a.stride + low * a.dilation - a.pad;
    int64_t to = last * a.stride + high * a.dilation - a.pad;
    if (a.back) {
        from = (first + a.pad - high * a.dilation + a.stride - 1) / a.stride;
        to = last + a.pad - low * a.dilation;
        to = to < 0 ? -1 : to / a.stride;
    }
    from = from < 0 ? 0 : from < a.size ? from : a.size;
    to = to < a.size ? to + 1 : a.size;
    return (struct span){(uint64_t)from, to > from ? (uint64_t)(to - from) : 0};
}

/* Some consecutive pixels of the side that is computed. */
struct pixels {
    struct axis down, across;
    struct gm_window_place first, last;
};

static struct pixels pixels_of(struct gm_window s, bool back, uint64_t first, uint64_t count)
{
    const uint32_t rows = back ? s.h : s.oh, cols = back ? s.w : s.ow;
    return (struct pixels){{back ? s.oh : s.h, s.stride_h, s.pad_h, s.dilation_h, s.kh, back},
                           {back ? s.ow : s.w, s.stride_w, s.pad_w, s.dilation_w, s.kw, back},
                           gm_window_place_of(first, rows, cols),
                           gm_window_place_of(first + count - 1, rows, cols)};
}

/* Returns whole lines of the other side, which hold every pixel that these read. */
static struct span lines_under(const struct pixels *p)
{
    const uint64_t rows = (uint64_t)p->down.size, cols = (uint64_t)p->across.size;
    const struct span top = axis_reach(p->down, p->first.row, p->first.row, 0, p->down.taps - 1);
    const struct span end = axis_reach(p->down, p->last.row, p->last.row, 0, p->down.taps - 1);
    const uint64_t first = (uint64_t)p->first.sample * rows + top.first;
    const uint64_t after = (uint64_t)p->last.sample * rows + end.first + end.count;
    return (struct span){first * cols, after > first ? (after - first) * cols : 0};
}

/* Gives input `slot` what the wanted pixels read of these channels. They are all that the small
   tensor has if it is `cropped`. */
static void pixels_take(struct gm_part *part, const struct pixels *p, uint32_t slot,
                        struct span channels, bool cropped)
{
    const uint64_t *dims = part->inputs[slot]->dims;
    const uint64_t base = (uint64_t)p->first.sample * dims[1] * dims[2];
    const bool by_runs = p->first.sample == p->last.sample && p->first.row == p->last.row &&
                         p->down.taps <= RUNS_MAX;
    const struct span cols =
        axis_reach(p->across, p->first.col, p->last.col, 0, p->across.taps - 1);
    gm_part_shape(part, slot, 4,
                  (uint64_t[]){(uint64_t)(p->last.sample - p->first.sample) + 1, dims[1], dims[2],
                               cropped ? channels.count : dims[3]});
    for (int64_t tap = 0; tap < (by_runs ? p->down.taps : 1); tap++) {
        const struct span line = axis_reach(p->down, p->first.row, p->first.row, tap, tap);
        const struct span run = by_runs ? (struct span){base + line.first * dims[2] + cols.first,
                                                        line.count * cols.count}
                                        : lines_under(p);
        if (run.count > 0)
            gm_part_operand(
                part, slot,
                (struct gm_region){run.first, run.count, channels.first, channels.count},
                run.first - base, cropped ? 0 : channels.first);
    }
}

/* Runs the wanted items. The small result has only the wanted channels if it is `cropped`. */
static void pixels_run(struct gm_part *part, const struct pixels *p, bool cropped, uint64_t terms)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t *dims = part->outputs->dims;
    part->small.dims[0] = (uint64_t)(p->last.sample - p->first.sample) + 1;
    part->small.dims[3] = cropped ? w->col_count : dims[3];
    part->at_row = w->row_first - (uint64_t)p->first.sample * dims[1] * dims[2];
    part->at_col = cropped ? 0 : w->col_first;
    gm_part_run(part, 0, part->at_col, w->col_count, part->at_row, w->row_count);
    part->flops = 2 * terms * gm_region_count(w);
}

/* ---- the operations ---- */

/* Returns the channels, of which each group has `size`, in the groups of the other side's. */
static struct span groups_channels(struct span others, uint64_t other_size, uint64_t size)
{
    return span_between(others.first / other_size * size,
                        ((others.first + others.count - 1) / other_size + 1) * size - 1);
}

/* Gives the weights from input channels `ins` of a group to the channels `outs`. They are all that
   the small tensor has if it is `cropped`. */
static void weights_take(struct gm_part *part, struct span outs, struct span ins, bool cropped)
{
    const uint64_t *dims = part->inputs[1]->dims, taps = dims[2] * dims[3];
    const struct gm_region region = {outs.first, outs.count, ins.first * taps, ins.count * taps};
    struct gm_part_operand *operand =
        gm_part_operand(part, 1, region, cropped ? 0 : outs.first, cropped ? 0 : region.col_first);
    operand->view_cols = dims[1] * taps;
    operand->at_cols = cropped ? region.col_count : operand->view_cols;
    if (cropped)
        gm_part_shape(part, 1, 4, (uint64_t[]){outs.count, ins.count, dims[2], dims[3]});
}

enum { BAND_ROWS = 16 };

/* Copies a block of channels, from `first` on, of what `count` wanted pixels from `row` on read
   through a tap. Taps without a pixel read zeros. */
static void band_gather(const struct gm_part *part, const float *image, uint64_t row,
                        uint64_t count, uint32_t tap, struct span channels, float *band)
{
    const struct gm_window s = window_of(part);
    const bool back = part->node->op == GM_OP_CONV_GRAD_X;
    for (uint64_t i = 0; i < count; i++) {
        const struct gm_window_place at =
            gm_window_place_of(part->at_row + row + i, back ? s.h : s.oh, back ? s.w : s.ow);
        const int64_t pixel =
            (back ? gm_window_position : gm_window_pixel)(s, at, tap / s.kw, tap % s.kw);
        for (uint64_t k = 0; k < channels.count; k++)
            band[i * GM_INT8_BLOCK + k] =
                pixel < 0 ? 0 : image[(uint64_t)pixel * (back ? s.o : s.c) + channels.first + k];
    }
}

/* The plain kernels would quantize the whole samples, so the wanted pixels are computed here. */
static void int8_compute(const struct gm_part *part, void *const *slots, void *out)
{
    const struct gm_window s = window_of(part);
    const struct gm_region *w = &part->wanted;
    const bool back = part->node->op == GM_OP_CONV_GRAD_X;
    const uint64_t taps = (uint64_t)s.kh * s.kw, channels = back ? s.o : s.c;
    const uint64_t each = gm_u64_divide_up(channels, GM_INT8_BLOCK);
    float band[BAND_ROWS * GM_INT8_BLOCK], *y = out;
    struct gm_proof_chains chains = {.a = band,
                                     .cols = w->col_count,
                                     .a_row = GM_INT8_BLOCK,
                                     .a_term = 1,
                                     .b_term = back ? w->col_count * taps : taps,
                                     .b_col = back ? taps : channels * taps,
                                     .int8 = true};
    memset(y, 0, gm_region_count(w) * sizeof *y);
    for (uint64_t row = 0; row < w->row_count; row += BAND_ROWS) {
        chains.rows = gm_u64_min(w->row_count - row, BAND_ROWS);
        for (uint64_t block = 0; block < taps * each; block++) {
            const uint64_t first = block % each * GM_INT8_BLOCK;
            chains.terms = gm_u64_min(channels - first, GM_INT8_BLOCK);
            chains.b = (const float *)slots[1] + first * chains.b_term + block / each;
            band_gather(part, slots[0], row, chains.rows, (uint32_t)(block / each),
                        (struct span){first, chains.terms}, band);
            gm_proof_chains_run(&chains, y + row * w->col_count);
        }
    }
    const float *bias = part->node->input_count == 3 ? slots[2] : NULL;
    for (uint64_t at = 0; at < gm_region_count(w); at++)
        y[at] = gm_f32_canonical(0.0f + y[at] + (bias != NULL ? bias[at % w->col_count] : 0.0f));
}

void gm_part_conv(struct gm_part *part)
{
    const struct gm_window s = window_of(part);
    const struct gm_region *w = &part->wanted;
    const struct pixels p = pixels_of(s, false, w->row_first, w->row_count);
    const struct span outs = {w->col_first, w->col_count}, ins = {0, s.c / s.groups};
    const bool cropped = s.groups == 1;
    pixels_take(part, &p, 0, groups_channels(outs, s.o / s.groups, ins.count), false);
    weights_take(part, outs, ins, cropped);
    if (part->node->input_count == 3 && cropped)
        gm_part_take(part, 2, gm_part_cols(1, outs.first, outs.count));
    else if (part->node->input_count == 3)
        gm_part_operand(part, 2, gm_part_cols(1, outs.first, outs.count), 0, outs.first);
    pixels_run(part, &p, cropped, ins.count * s.kh * s.kw);
    part->compute = part->node->int8 ? int8_compute : NULL;
}

void gm_part_conv_grad_x(struct gm_part *part)
{
    const struct gm_window s = window_of(part);
    const struct gm_region *w = &part->wanted;
    const struct pixels p = pixels_of(s, true, w->row_first, w->row_count);
    const struct span ins = {w->col_first, w->col_count};
    const struct span outs = groups_channels(ins, s.c / s.groups, s.o / s.groups);
    const bool cropped = s.groups == 1;
    pixels_take(part, &p, 0, outs, false);
    weights_take(part, outs, cropped ? ins : (struct span){0, s.c / s.groups}, cropped);
    pixels_run(part, &p, cropped, (uint64_t)s.o / s.groups * s.kh * s.kw);
    part->compute = part->node->int8 ? int8_compute : NULL;
}

void gm_part_max_pool(struct gm_part *part)
{
    const struct gm_window s = window_of(part);
    const struct gm_region *w = &part->wanted;
    const struct pixels p =
        pixels_of(s, part->node->op == GM_OP_MAX_POOL_GRAD, w->row_first, w->row_count);
    for (uint32_t slot = 0; slot < part->node->input_count; slot++)
        pixels_take(part, &p, slot, (struct span){w->col_first, w->col_count}, true);
    pixels_run(part, &p, true, (uint64_t)s.kh * s.kw);
}

void gm_part_max_pool_grad(struct gm_part *part)
{
    gm_part_max_pool(part);
}

/* ---- the weights' gradient ---- */

/* What the wanted weights read of x and dy, for all positions or for those of a stage. */
struct terms {
    struct span positions, pixels, ins, outs;
};

static struct terms terms_of(const struct gm_part *part, struct gm_window s)
{
    const struct gm_region *w = &part->wanted;
    const uint64_t channels = s.c / s.groups;
    const uint64_t first = w->row_first / s.kh, last = (w->row_first + w->row_count - 1) / s.kh;
    struct terms t = {.positions = {0, gm_tensor_rows(part->inputs[1])},
                      .outs = span_between(first / channels, last / channels)};
    if (part->extent == GM_PART_STAGE)
        t.positions = (struct span){gm_stage_span(part).first, gm_stage_span(part).count};
    const struct pixels p = pixels_of(s, false, t.positions.first, t.positions.count);
    t.pixels = lines_under(&p);
    t.ins = groups_channels(t.outs, s.o / s.groups, channels);
    if (t.outs.count == 1)
        t.ins = (struct span){t.ins.first + first % channels, last + 1 - first};
    return t;
}

static void int8_block_add(struct gm_dot *dot, uint64_t k, const float *dy, uint64_t dy_step,
                           const float *x, uint64_t count)
{
    const struct gm_proof_chains chains = {.a = dy,
                                           .b = x,
                                           .rows = 1,
                                           .cols = 1,
                                           .terms = count,
                                           .a_term = dy_step,
                                           .b_term = 1,
                                           .int8 = true};
    gm_dot_reach(dot, k);
    gm_proof_chains_run(&chains, &dot->chain);
}

/* Adds the terms of wanted weight `at` to a sum. */
static void terms_add(const struct gm_part *part, void *const *slots, uint64_t at,
                      struct gm_products *sum)
{
    const struct gm_window s = window_of(part);
    const struct terms t = terms_of(part, s);
    const struct gm_region *w = &part->wanted;
    const uint64_t row = w->row_first + at / w->col_count, channels = s.c / s.groups;
    const uint64_t out = row / s.kh / channels;
    const uint64_t in = out / (s.o / s.groups) * channels + row / s.kh % channels;
    const float *x = (const float *)slots[0] + (in - t.ins.first);
    const float *dy = (const float *)slots[1] + (out - t.outs.first);
    float block[GM_INT8_BLOCK];
    for (uint64_t k = 0; k < t.positions.count; k++) {
        const int64_t pixel =
            gm_window_pixel(s, gm_window_place_of(t.positions.first + k, s.oh, s.ow),
                            (uint32_t)(row % s.kh), (uint32_t)(w->col_first + at % w->col_count));
        const uint64_t i = k % GM_INT8_BLOCK;
        block[i] = pixel < 0 ? 0.0f : x[((uint64_t)pixel - t.pixels.first) * t.ins.count];
        if (!part->node->int8)
            gm_products_term(sum, k, block[i], dy[k * t.outs.count], part->node->tc);
        else if (i + 1 == GM_INT8_BLOCK || k + 1 == t.positions.count)
            int8_block_add(&sum->dot, k - i, dy + (k - i) * t.outs.count, t.outs.count, block,
                           i + 1);
    }
}

static void weights_compute(const struct gm_part *part, void *const *slots, void *out)
{
    for (uint64_t at = 0; at < gm_region_count(&part->wanted); at++) {
        struct gm_products sum;
        gm_products_begin(&sum, part->node->tc);
        terms_add(part, slots, at, &sum);
        ((float *)out)[at] = gm_f32_canonical(gm_products_end(&sum, part->node->tc));
    }
}

static void weights_go_on(const struct gm_part *part, void *const *slots, float *state)
{
    gm_stage_chains_begin(part, state);
    for (uint64_t at = 0; at < gm_region_count(&part->wanted); at++) {
        struct gm_products sum;
        gm_products_begin(&sum, part->node->tc);
        sum.dot.chain = state[at];
        terms_add(part, slots, at, &sum);
        if (part->node->tc != 0)
            gm_products_block_flush(&sum, part->node->tc);
        state[at] = sum.dot.chain;
    }
}

void gm_stages_conv_grad_w(struct gm_part *part)
{
    if (part->extent == GM_PART_END) {
        part->flops = gm_region_count(&part->wanted) * part->stages.count;
        part->end = gm_stage_end_totals;
        return;
    }
    const struct terms t = terms_of(part, window_of(part));
    gm_part_shape(part, 0, 1, &t.ins.count); /* This stays if the windows hold only padding. */
    if (t.pixels.count > 0)
        gm_part_take(part, 0,
                     (struct gm_region){t.pixels.first, t.pixels.count, t.ins.first, t.ins.count});
    gm_part_take(
        part, 1,
        (struct gm_region){t.positions.first, t.positions.count, t.outs.first, t.outs.count});
    part->flops = 2 * t.positions.count * gm_region_count(&part->wanted);
    if (part->extent == GM_PART_STAGE)
        part->go_on = weights_go_on;
    else
        part->compute = weights_compute;
}

void gm_part_conv_grad_w(struct gm_part *part)
{
    gm_stages_conv_grad_w(part);
}
