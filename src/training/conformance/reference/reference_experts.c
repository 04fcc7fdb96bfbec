/* Reference implementations of the mixture-of-experts operations, written from their
   definitions. */
#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

/* Returns the rank of logit `e` in its row: 0 for the largest, with ties going to the lower
   index. */
static uint64_t logit_rank(const double *x, uint64_t experts, uint64_t e)
{
    uint64_t place = 0;
    for (uint64_t other = 0; other < experts; other++)
        place += x[other] > x[e] || (x[other] == x[e] && other < e);
    return place;
}

static double routing_probability(const struct gm_case *c, const double *x, uint64_t e)
{
    const uint64_t experts = gm_tensor_cols(&c->inputs[0].desc);
    const uint64_t counted = c->attrs[1] != 0 ? experts : c->attrs[0];
    double sum = 0;
    for (uint64_t other = 0; other < experts; other++)
        sum += logit_rank(x, experts, other) < counted ? exp(x[other] - x[e]) : 0;
    return logit_rank(x, experts, e) < counted ? 1 / sum : 0;
}

void gm_reference_route(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t experts = gm_tensor_cols(&c->inputs[0].desc), k = c->attrs[0];
    for (uint64_t i = 0; i < gm_tensor_count(&c->inputs[0].desc); i++) {
        const uint64_t row = i / experts, e = i % experts;
        const uint64_t place = logit_rank(in[0] + row * experts, experts, e);
        if (place >= k)
            continue;
        out[0][row * k + place] = routing_probability(c, in[0] + row * experts, e);
        out[1][row * k + place] = (double)e;
    }
}

void gm_reference_route_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t experts = gm_tensor_cols(&c->inputs[0].desc), k = c->attrs[0];
    for (uint64_t row = 0; row < gm_tensor_rows(&c->inputs[0].desc); row++) {
        const double *x = in[0] + row * experts;
        double *dx = out[0] + row * experts, mean = 0;
        for (uint64_t e = 0; e < experts; e++) {
            const uint64_t place = logit_rank(x, experts, e);
            dx[e] = place < k ? in[1][row * k + place] : 0;
            mean += place < k ? dx[e] * routing_probability(c, x, e) : 0;
        }
        for (uint64_t e = 0; e < experts; e++)
            dx[e] = routing_probability(c, x, e) * (dx[e] - mean);
    }
}

void gm_reference_expert_matmul(const struct gm_case *c, double *const *in, double *const *out)
{
    const struct gm_tensor_desc *y = gm_case_output_desc(c, 0);
    const uint64_t n = gm_tensor_cols(y), terms = gm_tensor_cols(&c->inputs[0].desc);
    const uint64_t share = gm_tensor_rows(y) / gm_tensor_rows(&c->inputs[0].desc);
    for (uint64_t i = 0; i < gm_tensor_count(y); i++) {
        const double *a = in[0] + i / n / share * terms;
        const double *w = in[1] + (uint64_t)in[2][i / n] * n * terms;
        out[0][i] = 0;
        for (uint64_t t = 0; t < terms; t++)
            out[0][i] += a[t] * w[c->attrs[1] != 0 ? i % n * terms + t : t * n + i % n];
    }
}

void gm_reference_weighted_sum(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t n = gm_tensor_cols(&c->inputs[0].desc), k = gm_tensor_cols(&c->inputs[1].desc);
    for (uint64_t i = 0; i < gm_tensor_count(gm_case_output_desc(c, 0)); i++) {
        out[0][i] = 0;
        for (uint64_t j = i / n * k; j < (i / n + 1) * k; j++)
            out[0][i] += in[1][j] * in[0][j * n + i % n];
    }
}

void gm_reference_weighted_sum_grad_x(const struct gm_case *c, double *const *in,
                                      double *const *out)
{
    const uint64_t k = gm_tensor_cols(&c->inputs[0].desc), n = gm_tensor_cols(&c->inputs[1].desc);
    for (uint64_t i = 0; i < gm_tensor_count(gm_case_output_desc(c, 0)); i++)
        out[0][i] = in[0][i / n] * in[1][i / n / k * n + i % n];
}

void gm_reference_weighted_sum_grad_w(const struct gm_case *c, double *const *in,
                                      double *const *out)
{
    const struct gm_tensor_desc *dw = gm_case_output_desc(c, 0);
    const uint64_t n = gm_tensor_cols(&c->inputs[0].desc), k = gm_tensor_cols(dw);
    for (uint64_t i = 0; i < gm_tensor_count(dw); i++) {
        out[0][i] = 0;
        for (uint64_t col = 0; col < n; col++)
            out[0][i] += in[0][i * n + col] * in[1][i / k * n + col];
    }
}
