/* Convolutions and pooling: kernels/vector/conv.cl, conv_grad.cl and pool.cl. */
#include "backend/lower/lower_vector.h"
#include "base/mem.h"

enum {
    WEIGHT_TERMS = 256, /* as in kernels/vector/conv.cl */
    SEGMENT = 1024,     /* of the dot rule */
    ITEMS_PER_UNIT = 16,
    /* Its items keep a segment of all channels each. */
    GRAD_W_ITEMS_PER_UNIT = 4,
};

struct image {
    uint64_t channels, h, w;
};

struct conv {
    const struct gm_tuning *tuning;
    struct gm_lowering *l;
    struct image x, y;
    uint64_t batch, kh, kw;
    uint64_t columns; /* of a panel */
};

static struct image image(const struct gm_tensor_desc *desc)
{
    return (struct image){desc->dims[1], desc->dims[2], desc->dims[3]};
}

static struct conv conv(const struct gm_tuning *tuning, struct gm_lowering *l,
                        const struct gm_tensor_desc *x, const struct gm_tensor_desc *weight,
                        const struct gm_tensor_desc *y)
{
    return (struct conv){.tuning = tuning,
                         .l = l,
                         .x = image(x),
                         .y = image(y),
                         .batch = x->dims[0],
                         .kh = weight->dims[2],
                         .kw = weight->dims[3],
                         .columns = (uint64_t)tuning->vector.width * tuning->vector.count};
}

static void append_image(struct gm_lowering *l, const struct image *i)
{
    gm_lower_u64(l, i->channels);
    gm_lower_u64(l, i->h);
    gm_lower_u64(l, i->w);
}

static void append_window(const struct conv *c)
{
    for (uint32_t attr = 0; attr < 4; attr++)
        gm_lower_attr_u64(c->l, attr);
}

static uint64_t pack_weights(const struct conv *c, uint32_t input, bool turned)
{
    uint64_t lines = turned ? c->x.channels : c->y.channels;
    uint64_t terms = (turned ? c->y.channels : c->x.channels) * c->kh * c->kw;
    uint64_t panels = gm_u64_divide_up(lines, c->tuning->vector.rows);
    uint64_t at = gm_lower_scratch_new(c->l, panels * c->tuning->vector.rows * terms);
    gm_lower_launch(c->l, GM_KERNEL_vector_conv_weights, panels,
                    gm_u64_divide_up(terms, WEIGHT_TERMS));
    gm_lower_in(c->l, input);
    gm_lower_scratch(c->l, at);
    gm_lower_u64(c->l, c->y.channels);
    gm_lower_u64(c->l, c->x.channels);
    gm_lower_u64(c->l, c->kh * c->kw);
    gm_lower_u32(c->l, turned);
    return at;
}

/* Output 0 from weights and the image that is the input `source`. */
static void lower_product(const struct conv *c, uint32_t weight, uint32_t source, bool turned)
{
    const struct image *from = turned ? &c->y : &c->x;
    const struct image *to = turned ? &c->x : &c->y;
    uint64_t panels = pack_weights(c, weight, turned);
    uint64_t pixels = c->batch * to->h * to->w;
    uint64_t items = gm_u64_min(gm_u64_divide_up(pixels, c->columns),
                                (uint64_t)ITEMS_PER_UNIT * c->tuning->compute_units);
    uint64_t gathered =
        gm_lower_scratch_new(c->l, items * from->channels * c->kh * c->kw * c->columns);
    gm_lower_launch(c->l, GM_KERNEL_vector_conv, items, 1);
    gm_lower_scratch(c->l, panels);
    gm_lower_in(c->l, source);
    gm_lower_out(c->l, 0);
    gm_lower_scratch(c->l, gathered);
    gm_lower_u64(c->l, to->channels);
    gm_lower_u64(c->l, pixels);
    append_image(c->l, from);
    gm_lower_u64(c->l, to->h);
    gm_lower_u64(c->l, to->w);
    gm_lower_u64(c->l, c->kh);
    gm_lower_u64(c->l, c->kw);
    append_window(c);
    gm_lower_u32(c->l, turned);
}

bool gm_lower_vector_conv2d(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct conv c = conv(tuning, l, l->inputs[0], l->inputs[1], &l->outputs[0]);
    lower_product(&c, 1, 0, false);
    if (l->node->input_count == 3)
        gm_lower_conv_bias(l);
    return true;
}

bool gm_lower_vector_conv2d_grad_x(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct conv c = conv(tuning, l, &l->outputs[0], l->inputs[0], l->inputs[1]);
    lower_product(&c, 0, 1, true);
    return true;
}

bool gm_lower_vector_conv2d_grad_w(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    struct conv c = conv(tuning, l, l->inputs[0], &l->outputs[0], l->inputs[1]);
    uint64_t rows = gm_u64_divide_up(c.y.channels, tuning->vector.rows) * tuning->vector.rows;
    uint64_t weights = gm_tensor_count(&l->outputs[0]);
    uint64_t segments = gm_lower_segments(c.batch * c.y.h * c.y.w);
    uint64_t panels = gm_u64_divide_up(c.x.channels * c.kh * c.kw, c.columns);
    uint64_t items_max = (uint64_t)GRAD_W_ITEMS_PER_UNIT * tuning->compute_units;
    uint64_t splits = segments == 0 ? 1 : gm_u64_min(gm_u64_divide_up(items_max, segments), panels);
    uint64_t items = gm_u64_min(segments * splits, items_max);
    uint64_t item_floats = SEGMENT * (c.columns + rows);
    uint64_t part = gm_lower_scratch_new(l, segments * weights);
    uint64_t scratch = gm_lower_scratch_new(l, items * item_floats);
    gm_lower_launch(l, GM_KERNEL_vector_conv_grad_w, items, 1);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_scratch(l, part);
    gm_lower_scratch(l, scratch);
    gm_lower_u64(l, item_floats);
    gm_lower_u64(l, splits);
    gm_lower_u64(l, c.batch);
    append_image(l, &c.x);
    gm_lower_u64(l, c.y.channels);
    gm_lower_u64(l, c.kh);
    gm_lower_u64(l, c.kw);
    gm_lower_u64(l, c.y.h);
    gm_lower_u64(l, c.y.w);
    append_window(&c);
    gm_lower_totals(l, part, segments, weights, 0);
    return true;
}

/* ---- pooling ---- */

bool gm_lower_vector_max_pool2d(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    const struct gm_tensor_desc *y = &l->outputs[0];
    gm_lower_launch(l, GM_KERNEL_vector_max_pool2d, y->dims[0] * y->dims[1], 1);
    gm_lower_in(l, 0);
    gm_lower_out(l, 0);
    gm_lower_out(l, 1);
    gm_lower_pool_shape(l, l->inputs[0], y);
    return true;
}

bool gm_lower_vector_max_pool2d_grad(const struct gm_tuning *tuning, struct gm_lowering *l)
{
    (void)tuning;
    const struct gm_tensor_desc *x = &l->outputs[0];
    const struct gm_tensor_desc *dy = l->inputs[1];
    const uint64_t *attrs = l->node->attrs; /* kernel_h, kernel_w, stride_h, stride_w */
    bool apart = attrs[2] >= attrs[0] && attrs[3] >= attrs[1];
    if (!apart && dy->dims[2] * dy->dims[3] > SEGMENT)
        return false;
    gm_lower_launch(l, GM_KERNEL_vector_max_pool2d_grad, x->dims[0] * x->dims[1], 1);
    gm_lower_in(l, 0);
    gm_lower_in(l, 1);
    gm_lower_out(l, 0);
    gm_lower_pool_shape(l, x, dy);
    return true;
}
