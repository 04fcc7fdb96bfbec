/* Convolutions on GPUs: products by tiles of channels and places (kernels/groups/conv.h). */
#include "backends/common/lower/lower_gpu.h"

#include "foundations/base/mem.h"
#include "kernels/num/dot.h"

enum {
    GRAD_X = 1, /* as in kernels/groups/conv.h */
    GRAD_W = 2,
    BIAS = 4,
    PLACES = 128, /* of a tile */
    CHANNELS = 64,
    REACH_MAX = 4096, /* rows and columns that a place may be away: half of their 16 bits */
};
enum { STRIDE_H, STRIDE_W, PAD_H, PAD_W };

static const uint64_t COUNT_MAX = UINT64_C(1) << 31; /* elements of a tensor: places are u32 */

struct conv {
    uint64_t batch, c_count, h, w, o_count, kh, kw, oh, ow;
    uint64_t m, n, k; /* of the product */
    uint32_t flags;
};

static struct conv conv_of(const struct gm_tensor_desc *x, const struct gm_tensor_desc *weight,
                           const struct gm_tensor_desc *y, uint32_t flags)
{
    struct conv c = {.batch = x->dims[0],
                     .c_count = x->dims[1],
                     .h = x->dims[2],
                     .w = x->dims[3],
                     .o_count = weight->dims[0],
                     .kh = weight->dims[2],
                     .kw = weight->dims[3],
                     .oh = y->dims[2],
                     .ow = y->dims[3],
                     .flags = flags};
    uint64_t window = c.kh * c.kw;
    c.m = flags & GRAD_X ? c.c_count : c.o_count;
    c.n = flags & GRAD_X   ? c.batch * c.h * c.w
          : flags & GRAD_W ? c.c_count * window
                           : c.batch * c.oh * c.ow;
    c.k = flags & GRAD_X   ? c.o_count * window
          : flags & GRAD_W ? c.batch * c.oh * c.ow
                           : c.c_count * window;
    return c;
}

static bool fits(const struct gm_lowering *l, const struct conv *c)
{
    const uint64_t *attrs = l->node->attrs;
    return c->batch * c->c_count * c->h * c->w < COUNT_MAX &&
           c->batch * c->o_count * c->oh * c->ow < COUNT_MAX &&
           c->o_count * c->c_count * c->kh * c->kw < COUNT_MAX &&
           c->h + 2 * attrs[PAD_H] + attrs[STRIDE_H] * (c->kh + 2) < REACH_MAX &&
           c->w + 2 * attrs[PAD_W] + attrs[STRIDE_W] * (c->kw + 2) < REACH_MAX;
}

static uint64_t tiles_of(const struct conv *c)
{
    return gm_u64_divide_up(c->m, CHANNELS) * gm_u64_divide_up(c->n, PLACES);
}

static void append_conv(struct gm_lowering *l, const struct conv *c, uint32_t flags)
{
    const uint64_t counts[] = {c->batch, c->c_count, c->h,  c->w, c->o_count,
                               c->kh,    c->kw,      c->oh, c->ow};
    for (uint32_t i = 0; i < sizeof counts / sizeof *counts; i++)
        gm_lower_u32(l, (uint32_t)counts[i]);
    for (uint32_t attr = STRIDE_H; attr <= PAD_W; attr++)
        gm_lower_attr_u32(l, attr);
    gm_lower_u32(l, flags);
}

/* The last arguments: `segments` 0 for all of them. */
static void append_shape(struct gm_lowering *l, const struct conv *c, uint32_t flags,
                         uint64_t segments, uint64_t first)
{
    append_conv(l, c, flags);
    gm_lower_u32(l, (uint32_t)segments);
    gm_lower_u32(l, (uint32_t)first);
}

static void lower_split(struct gm_lowering *l, const struct conv *c, uint64_t parts, uint32_t a,
                        uint32_t image)
{
    uint64_t segments = gm_lower_segments(c->k);
    struct gm_lower_gpu_totals totals = {.part = gm_lower_scratch_new(l, parts * c->m * c->n),
                                         .results = c->m * c->n,
                                         .n = c->n,
                                         .terms = c->k};
    for (uint64_t first = 0; first < segments; first += parts) {
        uint64_t count = segments - first < parts ? segments - first : parts;
        gm_lower_launch(l, GM_KERNEL_conv_64, tiles_of(c), count);
        gm_lower_in(l, a);
        gm_lower_in(l, image);
        gm_lower_in(l, a); /* in the place of a bias */
        gm_lower_scratch(l, totals.part);
        append_shape(l, c, c->flags, count, first);
        gm_lower_gpu_totals(l, &totals, first, count);
    }
}

static void lower_whole(struct gm_lowering *l, const struct conv *c, uint32_t a, uint32_t image,
                        bool bias)
{
    gm_lower_launch(l, GM_KERNEL_conv_64, tiles_of(c), 1);
    gm_lower_in(l, a);
    gm_lower_in(l, image);
    gm_lower_in(l, bias ? 2 : a);
    gm_lower_out(l, 0);
    append_shape(l, c, c->flags | (bias ? BIAS : 0), 0, 0);
}

/* The segments of a long sum get groups of their own if the tiles alone leave compute units idle.
 */
static bool tiles_conv(struct gm_lowering *l, const struct gm_tuning *tuning, const struct conv *c,
                       uint32_t a, uint32_t image)
{
    const bool bias = l->node->input_count == 3;
    if (!fits(l, c))
        return false;
    if (c->k <= GM_DOT_SEGMENT || tiles_of(c) >= tuning->compute_units) {
        lower_whole(l, c, a, image, bias);
        return true;
    }
    lower_split(l, c, gm_lower_gpu_parts(tuning, c->m * c->n, c->k), a, image);
    if (bias)
        gm_lower_conv_bias(l);
    return true;
}

/* ---- on tensor cores (src/backends/cuda/kernels/tensor_conv.cu) ---- */

enum {
    TENSOR_ROUNDS = 4, /* at most four launches each */
    WINDOWS_COLUMNS = 32,
    WINDOWS_WORDS = 32,
    AGAIN_ITEMS = 256,
};

/* Part of the right operand, to scratch memory at `at`: `columns` from `column` on, `terms` from
   `term` on. */
static void windows(struct gm_lowering *l, const struct conv *c, uint32_t image, uint64_t at,
                    uint64_t column, uint64_t columns, uint64_t term, uint64_t terms)
{
    const uint64_t words = gm_lower_gpu_words(terms);
    gm_lower_launch(
        l, GM_KERNEL_tensor_windows,
        gm_u64_divide_up(columns, WINDOWS_COLUMNS) * gm_u64_divide_up(words, WINDOWS_WORDS), 1);
    gm_lower_in(l, image);
    gm_lower_scratch(l, at);
    append_conv(l, c, c->flags);
    gm_lower_u32(l, (uint32_t)column);
    gm_lower_u32(l, (uint32_t)columns);
    gm_lower_u32(l, (uint32_t)term);
    gm_lower_u32(l, (uint32_t)terms);
}

/* Some images at a time. */
static void tensor_images(struct gm_lowering *l, const struct gm_tuning *tuning,
                          const struct conv *c, uint32_t a, uint32_t image)
{
    const uint64_t places = c->n / c->batch, size = places * gm_lower_gpu_words(c->k);
    const uint64_t at_once = gm_lower_gpu_at_once(tuning, c->batch, size, TENSOR_ROUNDS);
    const uint64_t run = c->flags & GRAD_X ? c->kh * c->kw : c->k;
    const struct gm_lower_gpu_operand weights = {a, run, 1, c->m, c->k, 0, c->k};
    struct gm_lower_gpu_cores p = {.m = c->m,
                                   .n = places,
                                   .k = c->k,
                                   .a = gm_lower_gpu_operand(l, &weights),
                                   .b = gm_lower_scratch_new(l, at_once * size),
                                   .one_a = true};
    for (uint64_t first = 0; first < c->batch; first += at_once) {
        p.batch = c->batch - first < at_once ? c->batch - first : at_once;
        windows(l, c, image, p.b, first * places, p.batch * places, 0, c->k);
        gm_lower_gpu_cores(l, tuning, &p, first);
    }
}

/* Sums over places of all images: some segments at a time. */
static void tensor_segments(struct gm_lowering *l, const struct gm_tuning *tuning,
                            const struct conv *c, uint32_t a, uint32_t image)
{
    const uint64_t segments = gm_lower_segments(c->k);
    const uint64_t size = c->n * gm_lower_gpu_words(GM_DOT_SEGMENT);
    const uint64_t at_once = gm_lower_gpu_at_once(tuning, segments, size, TENSOR_ROUNDS);
    const struct gm_lower_gpu_totals totals = {.part =
                                                   gm_lower_scratch_new(l, at_once * c->m * c->n),
                                               .results = c->m * c->n,
                                               .n = c->n,
                                               .terms = c->k};
    struct gm_lower_gpu_cores p = {
        .batch = 1, .m = c->m, .n = c->n, .b = gm_lower_scratch_new(l, at_once * size)};
    for (uint64_t first = 0; first < segments; first += at_once) {
        const uint64_t count = segments - first < at_once ? segments - first : at_once;
        const uint64_t term = first * GM_DOT_SEGMENT;
        const uint64_t terms = first + count == segments ? c->k - term : count * GM_DOT_SEGMENT;
        const struct gm_lower_gpu_operand dy = {a, c->oh * c->ow, 1, c->m, c->k, term, terms};
        p.k = terms;
        p.a = gm_lower_gpu_operand(l, &dy);
        windows(l, c, image, p.b, 0, c->n, term, terms);
        gm_lower_gpu_chains(l, tuning, &p, totals.part, 0, count);
        gm_lower_gpu_totals(l, &totals, first, count);
    }
}

/* Whether a window may see something else than the image. */
static bool has_gaps(const struct gm_lowering *l, const struct conv *c)
{
    const uint64_t *attrs = l->node->attrs;
    return attrs[PAD_H] != 0 || attrs[PAD_W] != 0 ||
           (c->flags & GRAD_X &&
            (c->kh > 1 || c->kw > 1 || attrs[STRIDE_H] > 1 || attrs[STRIDE_W] > 1));
}

static bool tensor_conv(struct gm_lowering *l, const struct gm_tuning *tuning, const struct conv *c,
                        uint32_t a, uint32_t image)
{
    if (c->m == 0 || c->n == 0 || c->k == 0 || !fits(l, c))
        return false;
    if (c->flags & GRAD_W)
        tensor_segments(l, tuning, c, a, image);
    else
        tensor_images(l, tuning, c, a, image);
    if (has_gaps(l, c)) {
        gm_lower_launch(l, GM_KERNEL_tensor_conv_again, gm_u64_divide_up(c->n, AGAIN_ITEMS), c->m);
        gm_lower_in(l, a);
        gm_lower_in(l, image);
        gm_lower_out(l, 0);
        append_conv(l, c, c->flags);
        gm_lower_u32(l, l->node->tc);
    }
    if (l->node->input_count == 3)
        gm_lower_conv_bias(l);
    return true;
}

bool gm_lower_gpu_conv2d(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    const bool back = l->node->op == GM_OP_CONV2D_GRAD_X;
    const struct conv c = back ? conv_of(l->outputs, l->inputs[0], l->inputs[1], GRAD_X)
                          : l->node->op == GM_OP_CONV2D_GRAD_W
                              ? conv_of(l->inputs[0], l->outputs, l->inputs[1], GRAD_W)
                              : conv_of(l->inputs[0], l->inputs[1], l->outputs, 0);
    return (l->node->tc != 0 ? tensor_conv : tiles_conv)(l, tuning, &c, !back, back);
}
