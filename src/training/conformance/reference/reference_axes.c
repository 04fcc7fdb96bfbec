/* Elementwise functions, broadcasting and sums along an axis. */
#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

#define IN(i)       (&c->inputs[i].desc)
#define OUT         gm_case_output_desc(c, 0)
#define EACH(i, n)  for (uint64_t i = 0; i < (n); i++)
#define EACH_OUT(i) EACH(i, gm_tensor_count(OUT))

void gm_reference_log(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i) out[0][i] = log(in[0][i]);
}

void gm_reference_power(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i) out[0][i] = pow(in[0][i], gm_case_attr_get(c, 0));
}

void gm_reference_floor(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i) out[0][i] = floor(in[0][i]);
}

void gm_reference_sine(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i) out[0][i] = c->attrs[0] ? cos(in[0][i]) : sin(in[0][i]);
}

void gm_reference_convert(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i)
    {
        const double x = in[0][i];
        out[0][i] = c->attrs[0] == 0 ? x : x >= 0 && x < 0x1p32 ? floor(x) : UINT32_MAX;
    }
}

/* Returns the element of input `v` that belongs to element i of the result. */
static double broadcast(const struct gm_case *c, double *const *in, uint32_t v, uint64_t i)
{
    const uint64_t cols = gm_tensor_cols(OUT), width = c->attrs[2] ? 1 : cols;
    const uint64_t count = c->attrs[0], inner = c->attrs[1], row = i / cols;
    const uint64_t a = row / inner / count % (gm_tensor_count(IN(v)) / width / inner);
    return in[v][(a * inner + row % inner) * width + i % width];
}

void gm_reference_repeat(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i) out[0][i] = broadcast(c, in, 0, i);
}

void gm_reference_combine(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i)
    {
        const double x = in[0][i], v = broadcast(c, in, 1, i);
        out[0][i] = (double[]){x + v, x * v, x / v, v > 0 ? x : 0}[c->attrs[3]];
    }
}

void gm_reference_compare(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH_OUT(i)
    {
        const double x = in[0][i], v = broadcast(c, in, 1, i);
        out[0][i] = (double)(c->attrs[3] >> (x < v ? 0 : x == v ? 1 : x > v ? 2 : 3) & 1);
    }
}

void gm_reference_sum_axis(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t count = c->attrs[0], block = c->attrs[1] * gm_tensor_cols(OUT);
    EACH_OUT(i)
    {
        out[0][i] = 0;
        EACH(k, count) out[0][i] += in[0][(i / block * count + k) * block + i % block];
    }
}

void gm_reference_sum_cols(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t cols = gm_tensor_cols(IN(0));
    EACH_OUT(i)
    {
        out[0][i] = 0;
        EACH(k, cols) out[0][i] += in[0][i * cols + k];
    }
}

void gm_reference_resample(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t after = IN(1)->dims[0], taps = IN(1)->dims[1] / 2, before = IN(2)->dims[0];
    const uint64_t block = c->attrs[0] * gm_tensor_cols(OUT);
    EACH_OUT(i)
    {
        const double *x = in[0] + i / block / after * before * block + i % block;
        const double *table = in[1] + i / block % after * 2 * taps;
        out[0][i] = 0;
        EACH(k, taps)
        {
            if (table[2 * k] >= 0 && table[2 * k] < (double)before)
                out[0][i] += table[2 * k + 1] * x[(uint64_t)table[2 * k] * block];
        }
    }
}
