/* The causal convolution and the delta rule in double precision. */
#include <assert.h>
#include <math.h>

#include "training/conformance/case.h"
#include "training/conformance/reference/reference.h"

#define EACH(i, n) for (uint64_t i = 0; i < (n); i++)

enum { CHUNK = 64, DIM_MAX = 256 };

static uint64_t out_count(const struct gm_case *c, uint32_t output)
{
    return gm_tensor_count(gm_case_output_desc(c, output));
}

static void output_zero(const struct gm_case *c, double *const *out, uint32_t output)
{
    EACH(i, out_count(c, output)) out[output][i] = 0;
}

/* ---- the convolution ---- */

/* Returns the input element `lag` tokens before element `at`. Before the sequence's start, it comes
   from the optional `past` input, or else is 0. */
static double lagged_input(const struct gm_case *c, double *const *in, uint64_t at, uint64_t lag)
{
    const uint64_t t_count = c->inputs[0].desc.dims[1], n = c->inputs[0].desc.dims[2];
    const uint64_t t = at / n % t_count, batch = at / n / t_count;
    if (lag <= t)
        return in[0][at - lag * n];
    if (c->input_count < 4)
        return 0;
    return in[3][((batch + 1) * c->inputs[3].desc.dims[1] - (lag - t)) * n + at % n];
}

void gm_reference_causal_conv(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t t_count = c->inputs[0].desc.dims[1], n = c->inputs[0].desc.dims[2];
    const uint64_t kept = gm_tensor_cols(&c->inputs[1].desc) - 1;
    assert(kept > 0);
    output_zero(c, out, 0);
    EACH(at, out_count(c, 0))
    {
        for (uint64_t lag = 0; lag <= kept && (double)lag <= in[2][at / n]; lag++)
            out[0][at] += in[1][at % n * (kept + 1) + kept - lag] * lagged_input(c, in, at, lag);
    }
    EACH(at, out_count(c, 1))
    {
        const uint64_t last = ((at / n / kept + 1) * t_count - 1) * n + at % n;
        out[1][at] = lagged_input(c, in, last, kept - 1 - at / n % kept);
    }
}

void gm_reference_causal_conv_grad_x(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t t_count = c->inputs[0].desc.dims[1], n = c->inputs[0].desc.dims[2];
    const uint64_t taps = gm_tensor_cols(&c->inputs[1].desc);
    output_zero(c, out, 0);
    EACH(at, out_count(c, 0))
    {
        EACH(lag, taps)
        {
            if (lag <= at / n % t_count && (double)lag <= in[2][at / n])
                out[0][at - lag * n] += in[1][at % n * taps + taps - 1 - lag] * in[0][at];
        }
    }
}

void gm_reference_causal_conv_grad_w(const struct gm_case *c, double *const *in, double *const *out)
{
    const uint64_t n = c->inputs[0].desc.dims[2], taps = c->attrs[0];
    output_zero(c, out, 0);
    EACH(at, gm_tensor_count(&c->inputs[0].desc))
    {
        for (uint64_t lag = 0; lag < taps && (double)lag <= in[2][at / n]; lag++)
            out[0][at % n * taps + taps - 1 - lag] += lagged_input(c, in, at, lag) * in[1][at];
    }
}

/* ---- the delta rule: one column of one head's state at a time ---- */

struct column {
    uint64_t t_count, chunks, heads, key_heads, key_dim, value_dim;
    uint64_t batch, head, j;
};

static void each_column_run(const struct gm_case *c, double *const *in, double *const *out,
                            void (*run)(const struct gm_case *c, const struct column *x,
                                        double *const *in, double *const *out))
{
    const uint64_t *v = c->inputs[2].desc.dims;
    struct column x = {.t_count = v[1],
                       .chunks = (v[1] + CHUNK - 1) / CHUNK,
                       .heads = c->attrs[0],
                       .key_heads = c->attrs[1],
                       .value_dim = v[2] / c->attrs[0]};
    x.key_dim = c->inputs[0].desc.dims[2] / x.key_heads;
    EACH(j, c->output_count) output_zero(c, out, (uint32_t)j);
    EACH(n, v[0] * v[2])
    {
        x.batch = n / v[2];
        x.head = n % v[2] / x.value_dim;
        x.j = n % x.value_dim;
        run(c, &x, in, out);
    }
}

/* The indices of one token's elements in the input tensors. */
struct place {
    uint64_t row, key, value, decay, beta;
};

static struct place token_indices(const struct column *x, uint64_t t)
{
    const uint64_t row = x->batch * x->t_count + t;
    return (struct place){row,
                          (row * x->key_heads + x->head * x->key_heads / x->heads) * x->key_dim,
                          (row * x->heads + x->head) * x->value_dim + x->j,
                          2 * row * x->heads + x->head, (2 * row + 1) * x->heads + x->head};
}

/* Returns the index of row `i` of this column in state `number`, where each sequence has `count`
   states. */
static uint64_t state_at(const struct column *x, uint64_t count, uint64_t number, uint64_t i)
{
    return (((x->batch * count + number) * x->heads + x->head) * x->key_dim + i) * x->value_dim +
           x->j;
}

static void column_forward_pass(const struct gm_case *c, const struct column *x, double *const *in,
                                double *const *out)
{
    double s[DIM_MAX] = {0};
    EACH(i, x->key_dim) s[i] = c->input_count > 5 ? in[5][state_at(x, 1, 0, i)] : 0;
    EACH(t, x->t_count)
    {
        const struct place p = token_indices(x, t);
        const double decay = in[4][p.row] == 0 ? 0 : exp(in[3][p.decay]);
        const double beta = exp(in[3][p.beta]);
        double e = in[2][p.value];
        if (t % CHUNK == 0)
            EACH(i, x->key_dim) out[2][state_at(x, x->chunks, t / CHUNK, i)] = s[i];
        EACH(i, x->key_dim) e -= in[1][p.key + i] * decay * s[i];
        EACH(i, x->key_dim) s[i] = decay * s[i] + beta * in[1][p.key + i] * e;
        EACH(i, x->key_dim) out[0][p.value] += in[0][p.key + i] * s[i];
        out[3][p.value] = e;
    }
    EACH(i, x->key_dim) out[1][state_at(x, 1, 0, i)] = s[i];
}

static bool ends_chunk(const struct column *x, uint64_t t)
{
    return t + 1 == x->t_count || (t + 1) % CHUNK == 0;
}

static uint64_t dstate_at(const struct column *x, uint64_t t, uint64_t i)
{
    return state_at(x, x->chunks, x->chunks - 1 - t / CHUNK, i);
}

static void grad_v(const struct gm_case *c, const struct column *x, double *const *in,
                   double *const *out)
{
    double d[DIM_MAX] = {0};
    (void)c;
    for (uint64_t t = x->t_count; t-- > 0;) {
        const struct place p = token_indices(x, t);
        if (ends_chunk(x, t))
            EACH(i, x->key_dim) out[1][dstate_at(x, t, i)] = d[i];
        EACH(i, x->key_dim) d[i] += in[0][p.key + i] * in[2][p.value];
        EACH(i, x->key_dim) out[0][p.value] += in[3][p.beta] * in[1][p.key + i] * d[i];
        EACH(i, x->key_dim) d[i] = in[3][p.decay] * (d[i] - in[1][p.key + i] * out[0][p.value]);
    }
}

static void grad_qk(const struct gm_case *c, const struct column *x, double *const *in,
                    double *const *out)
{
    (void)c;
    EACH(i, x->key_dim)
    {
        double s = 0, d = 0;
        EACH(t, x->t_count)
        {
            const struct place p = token_indices(x, t);
            s = in[3][p.decay] * (t % CHUNK == 0 ? in[6][state_at(x, x->chunks, t / CHUNK, i)] : s);
            out[1][p.key + i] -= s * in[5][p.value];
            s += in[3][p.beta] * in[1][p.key + i] * in[2][p.value];
            out[0][p.key + i] += s * in[4][p.value];
        }
        for (uint64_t t = x->t_count; t-- > 0;) {
            const struct place p = token_indices(x, t);
            d = (ends_chunk(x, t) ? in[7][dstate_at(x, t, i)] : d) +
                in[0][p.key + i] * in[4][p.value];
            out[1][p.key + i] += d * in[3][p.beta] * in[2][p.value];
            d = in[3][p.decay] * (d - in[1][p.key + i] * in[5][p.value]);
        }
    }
}

/* Computes the gates' gradient from its definition: the decayed state before each token, times that
   state's gradient. */
static void grad_gates(const struct gm_case *c, const struct column *x, double *const *in,
                       double *const *out)
{
    (void)c;
    EACH(n, x->chunks * x->key_dim)
    {
        const uint64_t i = n % x->key_dim, first = n / x->key_dim * CHUNK;
        const uint64_t count = x->t_count - first < CHUNK ? x->t_count - first : CHUNK;
        double before[CHUNK], s = in[6][state_at(x, x->chunks, first / CHUNK, i)];
        double d = in[7][dstate_at(x, first, i)];
        EACH(t, count)
        {
            const struct place p = token_indices(x, first + t);
            before[t] = in[3][p.decay] * s;
            s = before[t] + in[3][p.beta] * in[1][p.key + i] * in[2][p.value];
        }
        for (uint64_t t = count; t-- > 0;) {
            const struct place p = token_indices(x, first + t);
            d += in[0][p.key + i] * in[4][p.value] - in[1][p.key + i] * in[5][p.value];
            out[0][p.decay] += before[t] * d;
            out[0][p.beta] += i == 0 ? in[5][p.value] * in[2][p.value] : 0;
            d *= in[3][p.decay];
        }
    }
}

void gm_reference_delta_rule(const struct gm_case *c, double *const *in, double *const *out)
{
    each_column_run(c, in, out, column_forward_pass);
}

void gm_reference_delta_rule_grad_v(const struct gm_case *c, double *const *in, double *const *out)
{
    each_column_run(c, in, out, grad_v);
}

void gm_reference_delta_rule_grad_qk(const struct gm_case *c, double *const *in, double *const *out)
{
    each_column_run(c, in, out, grad_qk);
}

void gm_reference_delta_rule_grad_gates(const struct gm_case *c, double *const *in,
                                        double *const *out)
{
    each_column_run(c, in, out, grad_gates);
}
