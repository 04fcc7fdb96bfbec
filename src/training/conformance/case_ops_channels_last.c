/* How to draw a case of convolution or pooling with the channels last. */
#include <string.h>

#include "kernels/num/window.h"
#include "training/conformance/case_make.h"

/* The edges are layers of usual networks in small, and sums beyond one segment. Each lists the
   samples, and then h, w, c, o, kh, kw, stride, pad, dilation and groups. */
static struct gm_window edge_take(const struct gm_case *c, uint64_t *samples)
{
    static const uint32_t edges[][11] = {
        {2, 17, 15, 3, 17, 7, 7, 2, 3, 1, 1}, {1, 5, 4, 129, 9, 3, 3, 1, 1, 1, 1},
        {3, 19, 19, 2, 5, 3, 3, 1, 1, 1, 1},  {2, 9, 8, 33, 33, 3, 3, 1, 1, 1, 33},
        {1, 9, 9, 16, 32, 5, 5, 2, 2, 1, 16}, {2, 7, 7, 32, 48, 3, 3, 2, 1, 1, 4},
        {1, 4, 5, 7, 130, 3, 3, 1, 1, 1, 1},  {2, 8, 8, 64, 65, 1, 1, 2, 0, 1, 1},
        {1, 12, 11, 8, 8, 3, 3, 1, 4, 4, 1},  {2, 16, 16, 3, 31, 4, 4, 4, 0, 1, 1},
        {2, 1, 70, 9, 16, 1, 5, 3, 0, 2, 1},  {1, 34, 33, 5, 5, 2, 2, 1, 0, 1, 5},
        {1, 1, 1, 1, 1, 1, 1, 1, 0, 1, 1},    {1, 7, 6, 4, 260, 3, 3, 2, 1, 1, 1}};
    const uint32_t *e = edges[c->seed % (sizeof edges / sizeof *edges)];
    *samples = e[0];
    return (struct gm_window){e[1], e[2], e[3], 0,    0,    e[4], e[5], e[6],
                              e[7], e[7], e[8], e[8], e[9], e[9], e[10]};
}

static uint32_t range(struct gm_case *c, uint32_t low, uint32_t high)
{
    return (uint32_t)gm_draw_range(&c->draw, low, high);
}

static struct gm_window window_draw(struct gm_case *c, uint64_t *samples)
{
    struct gm_window s = {0};
    *samples = gm_case_dim(c, 2, 4);
    s.groups = range(c, 0, 1) == 0 ? 1 : range(c, 2, 5);
    s.c = s.groups * (range(c, 0, 3) == 0 ? 1 : (uint32_t)gm_case_dim(c, 3, 9));
    s.o = s.groups * (uint32_t)gm_case_dim(c, 3, 9);
    s.kh = range(c, 1, 4);
    s.kw = range(c, 1, 3);
    s.stride_h = range(c, 1, 3);
    s.stride_w = range(c, 1, 2);
    s.pad_h = range(c, 0, 2);
    s.pad_w = range(c, 0, 2);
    s.dilation_h = range(c, 1, 2);
    s.dilation_w = range(c, 1, 2);
    s.h = (s.kh - 1) * s.dilation_h + (uint32_t)gm_case_dim(c, 6, 20);
    s.w = (s.kw - 1) * s.dilation_w + (uint32_t)gm_case_dim(c, 6, 24);
    return s;
}

struct shapes {
    uint64_t x[4], w[4], y[4];
};

/* Draws the shapes, and adds the attributes. */
static struct shapes shapes_draw(struct gm_case *c, bool pools)
{
    uint64_t n;
    struct gm_window s = gm_case_is_edge(c) ? edge_take(c, &n) : window_draw(c, &n);
    if (pools) {
        s.dilation_h = s.dilation_w = 1;
        s.pad_h %= s.kh;
        s.pad_w %= s.kw;
    }
    s.oh = (s.h + 2 * s.pad_h - (s.kh - 1) * s.dilation_h - 1) / s.stride_h + 1;
    s.ow = (s.w + 2 * s.pad_w - (s.kw - 1) * s.dilation_w - 1) / s.stride_w + 1;
    if (pools && s.oh * s.stride_h < s.h + s.pad_h) /* PyTorch's ceil_mode adds this window. */
        s.oh++;
    const uint64_t attrs[] = {s.stride_h,
                              s.stride_w,
                              s.pad_h,
                              s.pad_w,
                              pools ? s.kh : s.dilation_h,
                              pools ? s.kw : s.dilation_w,
                              s.groups};
    for (uint32_t i = 0; i < (pools ? 6u : 7u); i++)
        gm_case_attr(c, attrs[i]);
    return (struct shapes){
        {n, s.h, s.w, s.c}, {s.o, s.c / s.groups, s.kh, s.kw}, {n, s.oh, s.ow, pools ? s.c : s.o}};
}

static void dims_set(struct gm_case *c, const uint64_t dims[4])
{
    c->dim_count = 4;
    memcpy(c->dims, dims, 4 * sizeof *dims);
}

void gm_case_make_conv(struct gm_case *c)
{
    const struct shapes s = shapes_draw(c, false);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.x);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.w);
    if (gm_draw_u32(&c->draw) % 2)
        gm_case_input(c, GM_FILL_NORMAL, 0, 1, s.w);
}

void gm_case_make_conv_grad_x(struct gm_case *c)
{
    const struct shapes s = shapes_draw(c, false);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.y);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.w);
    dims_set(c, s.x);
}

void gm_case_make_conv_grad_w(struct gm_case *c)
{
    const struct shapes s = shapes_draw(c, false);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.x);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.y);
    dims_set(c, s.w);
}

void gm_case_make_max_pool(struct gm_case *c)
{
    const struct shapes s = shapes_draw(c, true);
    gm_case_input(c, GM_FILL_DISTINCT, 0, 4, s.x);
    dims_set(c, s.y);
}

void gm_case_make_max_pool_grad(struct gm_case *c)
{
    const struct shapes s = shapes_draw(c, true);
    gm_case_input(c, GM_FILL_INDEX, s.w[2] * s.w[3], 4, s.y);
    gm_case_input(c, GM_FILL_NORMAL, 0, 4, s.y);
    dims_set(c, s.x);
}
