/* These reference versions of permute and softmax follow the definitions, in double precision. */
#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

void gm_reference_permute(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t rows = c->attrs[GM_PERMUTE_ROWS], cols = c->attrs[GM_PERMUTE_COLS];
    const uint64_t inner = c->attrs[GM_PERMUTE_INNER];
    for (uint64_t at = 0; at < gm_tensor_count(&c->inputs[0].desc); at++) {
        const uint64_t col = at / inner % cols, row = at / inner / cols % rows;
        const uint64_t matrix = at / inner / cols / rows;
        out[0][((matrix * cols + col) * rows + row) * inner + at % inner] = in[0][at];
    }
}

void gm_reference_softmax(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t n = gm_tensor_cols(&c->inputs[0].desc);
    for (uint64_t row = 0; row < gm_tensor_rows(&c->inputs[0].desc); row++) {
        const double *x = in[0] + row * n;
        double m = x[0], l = 0;
        for (uint64_t i = 0; i < n; i++)
            m = fmax(m, x[i]);
        for (uint64_t i = 0; i < n; i++)
            l += exp(x[i] - m);
        for (uint64_t i = 0; i < n; i++)
            out[0][row * n + i] = c->attrs[0] != 0 ? x[i] - m - log(l) : exp(x[i] - m) / l;
        out[1][row] = m;
        out[2][row] = l;
    }
}

void gm_reference_softmax_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t n = gm_tensor_cols(&c->inputs[0].desc);
    const bool is_log = c->attrs[0] != 0;
    for (uint64_t row = 0; row < gm_tensor_rows(&c->inputs[0].desc); row++) {
        const double *y = in[0] + row * n, *dy = in[1] + row * n;
        double s = 0;
        for (uint64_t i = 0; i < n; i++)
            s += is_log ? dy[i] : y[i] * dy[i];
        for (uint64_t i = 0; i < n; i++)
            out[0][row * n + i] = is_log ? dy[i] - exp(y[i]) * s : y[i] * (dy[i] - s);
        out[1][row] = s;
    }
}
