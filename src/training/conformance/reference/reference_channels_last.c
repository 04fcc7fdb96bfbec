/* Convolution and pooling with the channels last. */
#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

#define IN(i)      (c->inputs[i].desc.dims)
#define OUT        (gm_case_output_desc(c, 0)->dims)
#define EACH(i, n) for (uint64_t i = 0; i < (n); i++)

static void output_fill(const struct gm_case *c, double *out, double value)
{
    EACH(i, gm_tensor_count(gm_case_output_desc(c, 0))) out[i] = value;
}

/* Returns the pixel of x under tap (i, j) of the window at a position of y, or -1 for padding. The
   caller has multiplied i and j by the dilations. */
static int64_t pixel_find(const struct gm_case *c, const uint64_t *x, const uint64_t *y,
                          uint64_t position, uint64_t i, uint64_t j)
{
    /* What lies before the image wraps around, and is too large. */
    const uint64_t row = position / y[2] % y[1] * c->attrs[0] + i - c->attrs[2];
    const uint64_t col = position % y[2] * c->attrs[1] + j - c->attrs[3];
    return row < x[1] && col < x[2] ? (int64_t)((position / y[2] / y[1] * x[1] + row) * x[2] + col)
                                    : -1;
}

enum { X, W, Y };

/* Wherever elements of x, w and y meet, that of `result` gets the product of the other two. */
static void products_add(const struct gm_case *c, const uint64_t *const dims[3],
                         double *const values[3], int result)
{
    const uint64_t *x = dims[X], *w = dims[W], *y = dims[Y], taps = w[2] * w[3];
    output_fill(c, values[result], 0);
    EACH(position, y[0] * y[1] * y[2])
    EACH(tap, taps)
    {
        const int64_t pixel =
            pixel_find(c, x, y, position, tap / w[3] * c->attrs[4], tap % w[3] * c->attrs[5]);
        EACH(pair, pixel < 0 ? 0 : w[0] * w[1])
        {
            const uint64_t out = pair / w[1], group = out / (w[0] / c->attrs[6]);
            double *const met[] = {&values[X][(uint64_t)pixel * x[3] + group * w[1] + pair % w[1]],
                                   &values[W][pair * taps + tap],
                                   &values[Y][position * y[3] + out]};
            *met[result] += *met[(result + 1) % 3] * *met[(result + 2) % 3];
        }
    }
}

void gm_reference_conv(const struct gm_case *c, double *const *in, double *const *out)
{
    products_add(c, (const uint64_t *[]){IN(0), IN(1), OUT}, (double *[]){in[0], in[1], out[0]}, Y);
    EACH(i, c->input_count == 3 ? gm_tensor_count(gm_case_output_desc(c, 0)) : 0)
    out[0][i] += in[2][i % OUT[3]];
}

void gm_reference_conv_grad_x(const struct gm_case *c, double *const *in, double *const *out)
{
    products_add(c, (const uint64_t *[]){OUT, IN(1), IN(0)}, (double *[]){out[0], in[1], in[0]}, X);
}

void gm_reference_conv_grad_w(const struct gm_case *c, double *const *in, double *const *out)
{
    products_add(c, (const uint64_t *[]){IN(0), OUT, IN(1)}, (double *[]){in[0], out[0], in[1]}, W);
}

void gm_reference_max_pool(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t channels = OUT[3], kw = c->attrs[5];
    output_fill(c, out[0], -INFINITY);
    EACH(at, gm_tensor_count(gm_case_output_desc(c, 0)))
    EACH(tap, c->attrs[4] * kw)
    {
        const int64_t pixel = pixel_find(c, IN(0), OUT, at / channels, tap / kw, tap % kw);
        if (pixel >= 0 && in[0][(uint64_t)pixel * channels + at % channels] > out[0][at]) {
            out[0][at] = in[0][(uint64_t)pixel * channels + at % channels];
            out[1][at] = (double)tap;
        }
    }
}

void gm_reference_max_pool_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t channels = OUT[3], kw = c->attrs[5];
    output_fill(c, out[0], 0);
    EACH(at, gm_tensor_count(&c->inputs[0].desc))
    {
        const uint64_t tap = (uint64_t)in[0][at];
        const int64_t pixel = pixel_find(c, OUT, IN(0), at / channels, tap / kw, tap % kw);
        if (pixel >= 0)
            out[0][(uint64_t)pixel * channels + at % channels] += in[1][at];
    }
}
