/* How to draw a case of attention, of a convolution, of pooling. */
#include <math.h>

#include "training/conformance/case_make.h"
#include "training/conformance/edges.h"

/* LARGE crosses the segment of the dot rule along T, not the block of the Sum rule: that costs
   4096^2 scores, and one of the edges does. */
static struct gm_edge_attention attention_shape(struct gm_case *c)
{
    struct gm_edge_attention s = {0};
    if (gm_case_is_edge(c))
        return gm_edge_attention(c->seed);
    s.batch = gm_case_dim(c, 2, 2);
    s.t_count = gm_case_dim(c, 40, 40);
    if (c->flavour == GM_CASE_LARGE) {
        s.batch = 1;
        s.t_count = gm_draw_range(&c->draw, 1020, 1060);
    }
    s.kv_heads = gm_draw_range(&c->draw, 1, 2);
    s.heads = s.kv_heads * gm_draw_range(&c->draw, 1, c->flavour == GM_CASE_LARGE ? 1 : 3);
    s.head_dim = gm_case_dim(c, 37, 37);
    if (c->flavour == GM_CASE_LARGE)
        s.head_dim = gm_draw_range(&c->draw, 1, 20);
    return s;
}

static void attention_qkv(struct gm_case *c, const struct gm_edge_attention *s)
{
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s->batch, s->t_count, s->heads * s->head_dim));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s->batch, s->t_count, s->kv_heads * s->head_dim));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s->batch, s->t_count, s->kv_heads * s->head_dim));
}

static void attention_attrs(struct gm_case *c, const struct gm_edge_attention *s)
{
    gm_case_attr(c, s->heads);
    gm_case_attr(c, s->kv_heads);
    gm_case_attr(c, gm_case_is_edge(c) ? s->causal : gm_draw_u32(&c->draw) % 2);
    gm_case_attr_f32(c, 1.0f / sqrtf((float)s->head_dim));
}

void gm_case_make_attention(struct gm_case *c)
{
    struct gm_edge_attention s = attention_shape(c);
    attention_qkv(c, &s);
    attention_attrs(c, &s);
}

/* The last few positions of a sequence; the past has room to spare, or ends before they begin. */
void gm_case_make_attention_next(struct gm_case *c)
{
    struct gm_edge_attention s = attention_shape(c);
    uint64_t room = s.t_count;
    s.t_count = gm_draw_range(&c->draw, 1, s.t_count < 4 ? s.t_count : 4);
    attention_qkv(c, &s);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, room, s.kv_heads * s.head_dim));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, room, s.kv_heads * s.head_dim));
    gm_case_input(c, GM_FILL_SMALL_U32, room + 1 + room / 4, DIMS(s.t_count));
    gm_case_attr(c, s.heads);
    gm_case_attr(c, s.kv_heads);
    gm_case_attr_f32(c, 1.0f / sqrtf((float)s.head_dim));
}

static void attention_grad_inputs(struct gm_case *c, struct gm_edge_attention s)
{
    attention_qkv(c, &s);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, s.t_count, s.heads * s.head_dim));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(s.batch, s.heads, s.t_count));
    gm_case_input(c, GM_FILL_POSITIVE, 0, DIMS(s.batch, s.heads, s.t_count));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.batch, s.t_count, s.heads * s.head_dim));
}

void gm_case_make_attention_grad(struct gm_case *c)
{
    struct gm_edge_attention s = attention_shape(c);
    attention_grad_inputs(c, s);
    attention_attrs(c, &s);
}

/* ---- attention with a first key for each query ---- */

static struct gm_edge_attention first_shape(struct gm_case *c, bool causal)
{
    /* batch, positions, heads, kv_heads, head_dim. The last is slow, and rare unless causal. */
    static const uint64_t edges[][5] = {{2, 131, 2, 1, 64}, {1, 70, 2, 1, 256}, {1, 200, 1, 1, 128},
                                        {3, 65, 4, 2, 8},   {1, 1100, 2, 1, 8}, {2, 257, 1, 1, 24},
                                        {1, 4200, 1, 1, 8}};
    if (!gm_case_is_edge(c))
        return attention_shape(c);
    const bool may_be_last = causal || c->seed % 28 == 27;
    const uint64_t *e = edges[c->seed % (sizeof edges / sizeof *edges - !may_be_last)];
    return (struct gm_edge_attention){
        .batch = e[0], .t_count = e[1], .heads = e[2], .kv_heads = e[3], .head_dim = e[4]};
}

/* Where the document after the one at `start` begins: anywhere, or beside the edge of a tile. */
static uint64_t next_document(struct gm_case *c, uint64_t start, uint64_t longest)
{
    const uint64_t next = start + gm_draw_range(&c->draw, 1, longest);
    const uint64_t tile = (uint64_t)16 << gm_draw_range(&c->draw, 0, 3);
    const uint64_t beside = next / tile * tile + gm_draw_range(&c->draw, 0, 2);
    return beside > start + 1 && gm_draw_u32(&c->draw) % 2 == 0 ? beside - 1 : next;
}

enum mask { DOCUMENTS, WINDOW, BOTH, ANY_VALUES, MASK_COUNT };

static void draw_first(struct gm_case *c, enum mask mask, uint32_t *first, uint64_t t_count)
{
    /* Long sequences have short spans, or the plain kernels would take long. */
    const uint64_t longest = t_count < 300 ? t_count * 2 / 3 + 1 : 300;
    const uint64_t window = mask == DOCUMENTS ? t_count : next_document(c, 0, longest);
    uint64_t start = 0, next = mask == WINDOW ? t_count : next_document(c, 0, longest);
    for (uint64_t i = 0; i < t_count; i++) {
        if (i == next) {
            start = i;
            next = next_document(c, i, longest);
        }
        first[i] = (uint32_t)(i - start < window ? start : i + 1 - window);
        if (mask == ANY_VALUES && gm_draw_u32(&c->draw) % 8 == 0) {
            const uint64_t values[] = {
                0, i, i + 1, t_count, 1u << 31, UINT32_MAX, gm_draw_range(&c->draw, 0, i)};
            first[i] = (uint32_t)values[gm_draw_u32(&c->draw) % (sizeof values / sizeof *values)];
        }
    }
}

/* One row of each f32 operand begins with an infinity, which all that do not see it must ignore. */
static void plant_infinities(struct gm_case *c)
{
    for (uint32_t i = 0; c->inputs[i].desc.dtype == GM_DTYPE_F32; i++) {
        const struct gm_tensor_desc *desc = &c->inputs[i].desc;
        const uint64_t row = gm_draw_range(&c->draw, 0, gm_tensor_rows(desc) - 1);
        ((float *)c->inputs[i].data)[row * gm_tensor_cols(desc)] = INFINITY;
    }
}

/* Any 28 seeds in a row give each edge each kind of mask. */
static void first_input(struct gm_case *c, uint64_t batch, uint64_t t_count)
{
    gm_case_input(c, GM_FILL_SMALL_U32, 1, DIMS(batch, t_count));
    if (c->fault.status != GM_OK)
        return;
    uint32_t *first = c->inputs[c->input_count - 1].data;
    for (uint64_t b = 0; b < batch; b++)
        draw_first(c, (enum mask)(c->seed % MASK_COUNT), first + b * t_count, t_count);
    if (c->flavour == GM_CASE_HOSTILE || c->flavour == GM_CASE_EDGE_HOSTILE)
        plant_infinities(c);
}

static void attention_first(struct gm_case *c, bool gradient, bool causal)
{
    const struct gm_edge_attention s = first_shape(c, causal);
    if (gradient)
        attention_grad_inputs(c, s);
    else
        attention_qkv(c, &s);
    first_input(c, s.batch, s.t_count);
    gm_case_attr(c, s.heads);
    gm_case_attr(c, s.kv_heads);
    gm_case_attr(c, causal);
    gm_case_attr_f32(c, 1.0f / sqrtf((float)s.head_dim));
}

void gm_case_make_attention_next_first(struct gm_case *c)
{
    gm_case_make_attention_next(c);
    const uint64_t *q = c->inputs[0].desc.dims, *past = c->inputs[3].desc.dims;
    if (c->fault.status == GM_OK)
        first_input(c, q[0], past[1] + q[1]);
}

void gm_case_make_attention_first(struct gm_case *c)
{
    attention_first(c, false, true);
}

void gm_case_make_attention_grad_first(struct gm_case *c)
{
    attention_first(c, true, true);
}

/* Without the causal mask, a query also sees the keys after it. */
void gm_case_make_attention_both_ways(struct gm_case *c)
{
    attention_first(c, false, false);
}

void gm_case_make_attention_grad_both_ways(struct gm_case *c)
{
    attention_first(c, true, false);
}

struct conv_shape {
    uint64_t n, c, h, w, o, kh, kw, sh, sw, ph, pw, oh, ow;
};

static struct conv_shape conv_edge(uint64_t seed)
{
    struct gm_edge_conv e = gm_edge_conv(seed);
    struct conv_shape s = {.n = e.n,
                           .c = e.c,
                           .h = e.h,
                           .w = e.w,
                           .o = e.o,
                           .kh = e.kh,
                           .kw = e.kw,
                           .sh = e.stride_h,
                           .sw = e.stride_w,
                           .ph = e.pad_h,
                           .pw = e.pad_w};
    s.oh = (s.h + 2 * s.ph - s.kh) / s.sh + 1;
    s.ow = (s.w + 2 * s.pw - s.kw) / s.sw + 1;
    return s;
}

static struct conv_shape conv_shape(struct gm_case *c)
{
    struct conv_shape s;
    if (gm_case_is_edge(c))
        return conv_edge(c->seed);
    s.n = gm_case_dim(c, 3, 4);
    s.c = gm_case_dim(c, 4, 9);
    s.o = gm_case_dim(c, 5, 20);
    s.kh = gm_draw_range(&c->draw, 1, 4);
    s.kw = gm_draw_range(&c->draw, 1, 3);
    s.sh = gm_draw_range(&c->draw, 1, 3);
    s.sw = gm_draw_range(&c->draw, 1, 2);
    s.ph = gm_draw_range(&c->draw, 0, 2);
    s.pw = gm_draw_range(&c->draw, 0, 2);
    s.h = s.kh + gm_case_dim(c, 9, 20);
    s.w = s.kw + gm_case_dim(c, 9, 24);
    s.oh = (s.h + 2 * s.ph - s.kh) / s.sh + 1;
    s.ow = (s.w + 2 * s.pw - s.kw) / s.sw + 1;
    return s;
}

static void conv_attrs(struct gm_case *c, const struct conv_shape *s)
{
    gm_case_attr(c, s->sh);
    gm_case_attr(c, s->sw);
    gm_case_attr(c, s->ph);
    gm_case_attr(c, s->pw);
}

void gm_case_make_conv2d(struct gm_case *c)
{
    struct conv_shape s = conv_shape(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n, s.c, s.h, s.w));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.o, s.c, s.kh, s.kw));
    if (gm_draw_u32(&c->draw) % 2)
        gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.o));
    conv_attrs(c, &s);
}

void gm_case_make_conv2d_grad_x(struct gm_case *c)
{
    struct conv_shape s = conv_shape(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.o, s.c, s.kh, s.kw));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n, s.o, s.oh, s.ow));
    conv_attrs(c, &s);
    gm_case_attr(c, s.h);
    gm_case_attr(c, s.w);
}

void gm_case_make_conv2d_grad_w(struct gm_case *c)
{
    struct conv_shape s = conv_shape(c);
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n, s.c, s.h, s.w));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n, s.o, s.oh, s.ow));
    conv_attrs(c, &s);
    gm_case_attr(c, s.kh);
    gm_case_attr(c, s.kw);
}

static void pool_attrs(struct gm_case *c, const struct conv_shape *s)
{
    gm_case_attr(c, s->kh);
    gm_case_attr(c, s->kw);
    gm_case_attr(c, s->sh);
    gm_case_attr(c, s->sw);
}

static struct conv_shape pool_shape(struct gm_case *c)
{
    struct conv_shape s = conv_shape(c);
    s.oh = (s.h - s.kh) / s.sh + 1;
    s.ow = (s.w - s.kw) / s.sw + 1;
    return s;
}

void gm_case_make_max_pool2d(struct gm_case *c)
{
    struct conv_shape s = pool_shape(c);
    gm_case_input(c, GM_FILL_DISTINCT, 0, DIMS(s.n, s.c, s.h, s.w));
    pool_attrs(c, &s);
}

void gm_case_make_max_pool2d_grad(struct gm_case *c)
{
    struct conv_shape s = pool_shape(c);
    gm_case_input(c, GM_FILL_INDEX, s.h * s.w, DIMS(s.n, s.c, s.oh, s.ow));
    gm_case_input(c, GM_FILL_NORMAL, 0, DIMS(s.n, s.c, s.oh, s.ow));
    pool_attrs(c, &s);
    gm_case_attr(c, s.h);
    gm_case_attr(c, s.w);
}
