#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

#define IN(i)      (&c->inputs[i].desc)
#define EACH(i, n) for (uint64_t i = 0; i < (n); i++)

static void zero(const struct gm_case *c, uint32_t j, double *const *out)
{
    EACH(i, gm_tensor_count(gm_case_output_desc(c, j))) out[j][i] = 0;
}

void gm_reference_layernorm(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    EACH(r, gm_tensor_rows(IN(0)))
    {
        const double *x = in[0] + r * n;
        double mean = 0, var = 0;
        EACH(i, n) mean += x[i] / (double)n;
        EACH(i, n) var += (x[i] - mean) * (x[i] - mean) / (double)n;
        double rstd = 1 / sqrt(var + gm_case_attr_get(c, 0));
        EACH(i, n) out[0][r * n + i] = (x[i] - mean) * rstd * in[1][i] + in[2][i];
        out[1][r] = mean;
        out[2][r] = rstd;
    }
}

/* dL/dx of y = h w, h = (x - mean) rstd, where mean and rstd are given. */
static void norm_dx(uint64_t n, const double *h, const double *w, const double *dy, double rstd,
                    bool centred, double *dx)
{
    double g = 0, gh = 0;
    EACH(i, n)
    {
        g += centred ? dy[i] * w[i] / (double)n : 0;
        gh += dy[i] * w[i] * h[i] / (double)n;
    }
    EACH(i, n) dx[i] = rstd * (dy[i] * w[i] - g - h[i] * gh);
}

void gm_reference_layernorm_grad_x(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    EACH(r, gm_tensor_rows(IN(0)))
    {
        double *h = out[0] + r * n; /* until dx takes its place */
        EACH(i, n) h[i] = (in[0][r * n + i] - in[2][r]) * in[3][r];
        norm_dx(n, h, in[1], in[4] + r * n, in[3][r], true, out[0] + r * n);
    }
}

void gm_reference_layernorm_grad_w(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    zero(c, 0, out);
    zero(c, 1, out);
    EACH(at, gm_tensor_count(IN(0)))
    {
        uint64_t r = at / n, i = at % n;
        out[0][i] += in[3][at] * (in[0][at] - in[1][r]) * in[2][r];
        out[1][i] += in[3][at];
    }
}

void gm_reference_rmsnorm(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    EACH(r, gm_tensor_rows(IN(0)))
    {
        double square = 0;
        EACH(i, n) square += in[0][r * n + i] * in[0][r * n + i] / (double)n;
        out[1][r] = 1 / sqrt(square + gm_case_attr_get(c, 0));
        EACH(i, n) out[0][r * n + i] = in[0][r * n + i] * out[1][r] * in[1][i];
    }
}

void gm_reference_rmsnorm_grad_x(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    EACH(r, gm_tensor_rows(IN(0)))
    {
        double *h = out[0] + r * n;
        EACH(i, n) h[i] = in[0][r * n + i] * in[2][r];
        norm_dx(n, h, in[1], in[3] + r * n, in[2][r], false, out[0] + r * n);
    }
}

void gm_reference_rmsnorm_grad_w(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    zero(c, 0, out);
    EACH(at, gm_tensor_count(IN(0))) out[0][at % n] += in[2][at] * in[0][at] * in[1][at / n];
}

void gm_reference_rope_table(const struct gm_case *c, double *const *in, double *const *out)
{
    (void)in;
    uint64_t half = c->attrs[1] / 2;
    EACH(at, c->attrs[0] * half)
    {
        double angle =
            (double)(at / half) * pow(gm_case_attr_get(c, 2), -(double)(at % half) / (double)half);
        out[0][at] = cos(angle);
        out[1][at] = sin(angle);
    }
}

void gm_reference_rope_angles(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t half = c->attrs[0] / 2;
    double factor = gm_case_attr_get(c, 2), low = gm_case_attr_get(c, 3),
           high = gm_case_attr_get(c, 4), old = gm_case_attr_get(c, 5);
    EACH(at, IN(0)->dims[0] * half)
    {
        double f = pow(gm_case_attr_get(c, 1), -(double)(at % half) / (double)half);
        /* Periods that fit the old length: up to `low` all is scaled, from `high` on nothing. */
        double share = (old * f / (2 * M_PI) - low) / (high - low);
        share = factor == 1 ? 1 : fmin(fmax(share, 0), 1);
        double angle = in[0][at / half] * f * (share + (1 - share) / factor);
        out[0][at] = cos(angle);
        out[1][at] = sin(angle);
    }
}

void gm_reference_rope(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t d = c->attrs[0], half = d / 2, n = gm_tensor_cols(IN(0)), t = IN(0)->dims[1];
    double sign = c->attrs[1] ? -1 : 1;
    EACH(at, gm_tensor_count(IN(0)))
    {
        uint64_t position = at / n % t, i = at % n % d, pair = i % half;
        double cosine = in[1][position * half + pair], sine = sign * in[2][position * half + pair];
        out[0][at] = i < half ? in[0][at] * cosine - in[0][at + half] * sine
                              : in[0][at] * cosine + in[0][at - half] * sine;
    }
}

/* ---- attention ---- */

struct attention {
    uint64_t batch, t, heads, kv_heads, d;
    bool causal;
    double scale;
    const double *first; /* NULL: none */
};

static struct attention attention(const struct gm_case *c, double *const *in)
{
    struct attention a = {.batch = IN(0)->dims[0],
                          .t = IN(0)->dims[1],
                          .heads = c->attrs[0],
                          .kv_heads = c->attrs[1],
                          .causal = c->attrs[2] != 0,
                          .scale = gm_case_attr_get(c, 3)};
    a.d = IN(0)->dims[2] / a.heads;
    a.first = gm_node_has_first(&c->program->nodes[0]) ? in[c->input_count - 1] : NULL;
    return a;
}

#define EACH_KEY(j, a, b, i)                                                                       \
    for (uint64_t j =                                                                              \
             (a)->first == NULL ? 0 : (uint64_t)fmin((a)->first[(b) * (a)->t + (i)], (double)(i)); \
         j < ((a)->causal ? (i) + 1 : (a)->t); j++)

/* Offsets of a query's row and of a key's. */
static uint64_t q_at(const struct attention *a, uint64_t b, uint64_t h, uint64_t i)
{
    return ((b * a->t + i) * a->heads + h) * a->d;
}

static uint64_t k_at(const struct attention *a, uint64_t b, uint64_t h, uint64_t j)
{
    uint64_t kv_head = h / (a->heads / a->kv_heads);
    return ((b * a->t + j) * a->kv_heads + kv_head) * a->d;
}

static double dot(const double *x, const double *y, uint64_t n)
{
    double sum = 0;
    EACH(i, n) sum += x[i] * y[i];
    return sum;
}

static void attention_row(const struct attention *a, double *const *in, double *const *out,
                          uint64_t b, uint64_t h, uint64_t i)
{
    const double *q = in[0] + q_at(a, b, h, i);
    double *o = out[0] + q_at(a, b, h, i);
    double m = -INFINITY, l = 0;
    EACH_KEY(j, a, b, i) m = fmax(m, a->scale * dot(q, in[1] + k_at(a, b, h, j), a->d));
    EACH(d, a->d) o[d] = 0;
    EACH_KEY(j, a, b, i)
    {
        double e = exp(a->scale * dot(q, in[1] + k_at(a, b, h, j), a->d) - m);
        l += e;
        EACH(d, a->d) o[d] += e * in[2][k_at(a, b, h, j) + d];
    }
    EACH(d, a->d) o[d] /= l;
    out[1][(b * a->heads + h) * a->t + i] = m;
    out[2][(b * a->heads + h) * a->t + i] = l;
}

void gm_reference_attention(const struct gm_case *c, double *const *in, double *const *out)
{
    struct attention a = attention(c, in);
    EACH(b, a.batch)
    EACH(h, a.heads)
    EACH(i, a.t) attention_row(&a, in, out, b, h, i);
}

void gm_reference_attention_next(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t t = IN(0)->dims[1], room = IN(3)->dims[1], heads = c->attrs[0];
    uint64_t d = IN(0)->dims[2] / heads, kv = c->attrs[1] * d;
    uint64_t past = (uint64_t)fmin(in[5][0], (double)room);
    EACH(at, IN(0)->dims[0] * t * heads)
    {
        uint64_t h = at % heads, i = at / heads % t, b = at / heads / t;
        uint64_t column = h / (heads / c->attrs[1]) * d;
        const double *q = in[0] + at * d;
        double *o = out[0] + at * d, m = -INFINITY, l = 0;
        EACH(e, d) o[e] = 0;
        EACH(turn, 2) /* the maximum first */
        EACH(j, past + i + 1)
        {
            if (c->input_count > 6 && j < past + i && (double)j < in[6][b * (room + t) + past + i])
                continue;
            uint64_t row = (j < past ? b * room + j : b * t + j - past) * kv + column;
            double s = gm_case_attr_get(c, 2) * dot(q, in[j < past ? 3 : 1] + row, d);
            m = fmax(m, s);
            l += turn * exp(s - m);
            EACH(e, d) o[e] += turn * exp(s - m) * in[j < past ? 4 : 2][row + e];
        }
        EACH(e, d) o[e] /= l;
    }
}

/* m, l and o are inputs like others here: the formulas hold for any. */
static void attention_grad_row(const struct attention *a, double *const *in, double *const *out,
                               uint64_t b, uint64_t h, uint64_t i)
{
    uint64_t at = q_at(a, b, h, i), stat = (b * a->heads + h) * a->t + i;
    double total = dot(in[6] + at, in[3] + at, a->d);
    EACH_KEY(j, a, b, i)
    {
        uint64_t kv = k_at(a, b, h, j);
        double s = a->scale * dot(in[0] + at, in[1] + kv, a->d);
        double p = exp(s - in[4][stat]) / in[5][stat];
        double ds = p * (dot(in[6] + at, in[2] + kv, a->d) - total) * a->scale;
        EACH(d, a->d)
        {
            out[0][at + d] += ds * in[1][kv + d];
            out[1][kv + d] += ds * in[0][at + d];
            out[2][kv + d] += p * in[6][at + d];
        }
    }
}

void gm_reference_attention_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    struct attention a = attention(c, in);
    EACH(j, 3) zero(c, (uint32_t)j, out);
    EACH(b, a.batch)
    EACH(h, a.heads)
    EACH(i, a.t) attention_grad_row(&a, in, out, b, h, i);
}

/* ---- losses ---- */

static void losses(const struct gm_case *c, double *const *in, double *const *out, uint64_t step)
{
    uint64_t n = gm_tensor_cols(IN(0));
    out[1][0] = 0;
    EACH(r, gm_tensor_rows(IN(0))) out[0][r * step] = 0;
    EACH(r, gm_tensor_rows(IN(0)))
    {
        double m = -INFINITY, l = 0;
        EACH(i, n) m = fmax(m, in[0][r * n + i]);
        EACH(i, n) l += exp(in[0][r * n + i] - m);
        out[2][r] = m;
        out[3][r] = l;
        if (in[1][r] == UINT32_MAX)
            continue;
        out[0][r * step] += log(l) + m - in[0][r * n + (uint64_t)in[1][r]];
        out[1][0] += 1;
    }
}

void gm_reference_cross_entropy(const struct gm_case *c, double *const *in, double *const *out)
{
    losses(c, in, out, 0);
}

void gm_reference_token_losses(const struct gm_case *c, double *const *in, double *const *out)
{
    losses(c, in, out, 1);
}

void gm_reference_cross_entropy_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t n = gm_tensor_cols(IN(0));
    EACH(at, gm_tensor_count(IN(0)))
    {
        uint64_t r = at / n;
        double p = exp(in[0][at] - in[2][r]) / in[3][r];
        double hit = in[1][r] == (double)(at % n) ? 1 : 0;
        out[0][at] =
            in[1][r] == UINT32_MAX ? 0 : (p - hit) * in[4][gm_tensor_count(IN(4)) > 1 ? r : 0];
    }
}

void gm_reference_token_losses_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    gm_reference_cross_entropy_grad(c, in, out);
}

void gm_reference_mse(const struct gm_case *c, double *const *in, double *const *out)
{
    uint64_t count = gm_tensor_count(IN(0));
    out[0][0] = 0;
    EACH(i, count) out[0][0] += (in[0][i] - in[1][i]) * (in[0][i] - in[1][i]);
    out[1][0] = (double)count;
}

void gm_reference_mse_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    EACH(i, gm_tensor_count(IN(0))) out[0][i] = 2 * (in[0][i] - in[1][i]) * in[2][0];
}

/* ---- images ---- */

/* Calls for every pair of an input element and a weight that meet in an output element. */
typedef void conv_term(double *const *in, double *const *out, uint64_t x, uint64_t w, uint64_t y);

static void each_term(const uint64_t x[4], const uint64_t w[4], const uint64_t y[4],
                      const uint64_t *attrs, conv_term *term, double *const *in, double *const *out)
{
    EACH(n, x[0])
    EACH(o, w[0])
    EACH(at, y[2] * y[3])
    EACH(k, w[1] * w[2] * w[3])
    {
        uint64_t ch = k / (w[2] * w[3]), kh = k / w[3] % w[2], kw = k % w[3];
        int64_t row = (int64_t)(at / y[3] * attrs[0] + kh) - (int64_t)attrs[2];
        int64_t col = (int64_t)(at % y[3] * attrs[1] + kw) - (int64_t)attrs[3];
        if (row < 0 || col < 0 || row >= (int64_t)x[2] || col >= (int64_t)x[3])
            continue;
        uint64_t x_at = ((n * x[1] + ch) * x[2] + (uint64_t)row) * x[3] + (uint64_t)col;
        term(in, out, x_at, o * w[1] * w[2] * w[3] + k, (n * w[0] + o) * y[2] * y[3] + at);
    }
}

static void term_y(double *const *in, double *const *out, uint64_t x, uint64_t w, uint64_t y)
{
    out[0][y] += in[0][x] * in[1][w];
}

static void term_x(double *const *in, double *const *out, uint64_t x, uint64_t w, uint64_t y)
{
    out[0][x] += in[0][w] * in[1][y];
}

static void term_w(double *const *in, double *const *out, uint64_t x, uint64_t w, uint64_t y)
{
    out[0][w] += in[0][x] * in[1][y];
}

void gm_reference_conv2d(const struct gm_case *c, double *const *in, double *const *out)
{
    const struct gm_tensor_desc *y = gm_case_output_desc(c, 0);
    zero(c, 0, out);
    each_term(IN(0)->dims, IN(1)->dims, y->dims, c->attrs, term_y, in, out);
    EACH(i, c->input_count == 3 ? gm_tensor_count(y) : 0)
    out[0][i] += in[2][i / (y->dims[2] * y->dims[3]) % y->dims[1]];
}

void gm_reference_conv2d_grad_x(const struct gm_case *c, double *const *in, double *const *out)
{
    zero(c, 0, out);
    each_term(gm_case_output_desc(c, 0)->dims, IN(0)->dims, IN(1)->dims, c->attrs, term_x, in, out);
}

void gm_reference_conv2d_grad_w(const struct gm_case *c, double *const *in, double *const *out)
{
    zero(c, 0, out);
    each_term(IN(0)->dims, gm_case_output_desc(c, 0)->dims, IN(1)->dims, c->attrs, term_w, in, out);
}

void gm_reference_max_pool2d(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t *x = IN(0)->dims, *y = gm_case_output_desc(c, 0)->dims;
    EACH(at, gm_tensor_count(gm_case_output_desc(c, 0)))
    {
        uint64_t plane = at / (y[2] * y[3]);
        uint64_t top = at / y[3] % y[2] * c->attrs[2], left = at % y[3] * c->attrs[3];
        out[0][at] = -INFINITY;
        EACH(k, c->attrs[0] * c->attrs[1])
        {
            uint64_t i = (top + k / c->attrs[1]) * x[3] + left + k % c->attrs[1];
            double value = in[0][plane * x[2] * x[3] + i];
            if (value <= out[0][at])
                continue;
            out[0][at] = value;
            out[1][at] = (double)i;
        }
    }
}

/* Only windows over a position count, wherever an index may point. */
void gm_reference_max_pool2d_grad(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t *y = IN(0)->dims, *x = gm_case_output_desc(c, 0)->dims;
    zero(c, 0, out);
    EACH(at, gm_tensor_count(IN(0)))
    {
        uint64_t plane = at / (y[2] * y[3]), i = (uint64_t)in[0][at];
        uint64_t top = at / y[3] % y[2] * c->attrs[2], left = at % y[3] * c->attrs[3];
        uint64_t row = i / x[3], col = i % x[3];
        if (row >= top && row < top + c->attrs[0] && col >= left && col < left + c->attrs[1])
            out[0][plane * x[2] * x[3] + i] += in[1][at];
    }
}
