/* These CPU kernels compute softmax and its gradient. Each row is finished while it is in the
   cache, and its exponentials are computed once for both the sum and the division. The output may
   overwrite x or dy. */
#include "backends/cpu/level/level_fast.h"
#include "backends/cpu/level/level_rows.h"
#include "backends/cpu/level/level_span.h"
#include "kernels/softmax.cl"

/* Returns exactly gm_f32_exp(difference), but skips arguments that underflow to 0. Masked scores
   are common, and each underflow would cost a slow microcode assist on Intel CPUs. */
static GM_INLINE float exp_without_underflow(float difference)
{
    const gm_u32 vanishes = difference < -104.0f;
    return gm_f32_select(vanishes, 0.0f, gm_f32_exp(gm_f32_select(vanishes, 0.0f, difference)));
}

/* Writes exp(x - m) to e, and prefetches the next row, which lies `ahead` elements after x. */
static void exponentials_write(const float *x, size_t count, float m, size_t ahead, float *e)
{
    size_t at = 0;
    for (; at + GM_SPAN <= count; at += GM_SPAN) {
        gm_span_ahead(x + at, ahead);
        GM_SPAN_FOR(i)
        {
            e[at + i] = exp_without_underflow(x[at + i] - m);
        }
    }
    GM_INDEPENDENT
    for (size_t i = at; i < count; i++)
        e[i] = exp_without_underflow(x[i] - m);
}

static void forward_row(const struct gm_cpu_call *call, size_t row, size_t n, gm_u32 is_log)
{
    const float *x = (const float *)call->in[0] + row * n;
    float *y = (float *)call->out[0] + row * n;
    const float m = gm_row_max(x, n);
    float block[GM_SUM_BLOCK];
    struct gm_row_sum sum;
    gm_row_sum_begin(&sum);
    for (size_t first = 0; first < n; first += GM_SUM_BLOCK) {
        const size_t count = gm_row_block(n, first);
        float *e = is_log ? block : y + first;
        exponentials_write(x + first, count, m, n, e);
        gm_row_sum_block(&sum, gm_sum_block(e, (gm_u32)count));
    }
    const float l = gm_row_sum_end(&sum), norm = gm_softmax_normalizer(l, is_log);
    ((float *)call->out[1])[row] = gm_f32_canonical(m);
    ((float *)call->out[2])[row] = gm_f32_canonical(l);
    if (is_log) {
        GM_INDEPENDENT
        for (size_t i = 0; i < n; i++)
            y[i] = gm_softmax_output(x[i], m, norm, 1);
    } else {
        for (size_t i = 0; i < n; i++)
            y[i] = gm_f32_canonical(GM_DIV(y[i], norm));
    }
}

static GM_INLINE void backward_row(const struct gm_cpu_call *call, size_t row, size_t n,
                                   gm_u32 is_log)
{
    const float *y = (const float *)call->in[0] + row * n;
    const float *dy = (const float *)call->in[1] + row * n;
    float *dx = (float *)call->out[0] + row * n;
    const float s = gm_softmax_grad_sum(y, dy, n, is_log);
    ((float *)call->out[1])[row] = s;
    GM_INDEPENDENT
    for (size_t i = 0; i < n; i++)
        dx[i] = gm_softmax_dx(y[i], dy[i], s, is_log);
}

struct softmax {
    const struct gm_cpu_call *call;
    size_t rows, n, rows_per_item;
};

static void rows_compute(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct softmax *o = ctx;
    const gm_u32 is_log = o->call->node->attrs[0] != 0;
    const size_t first = item * o->rows_per_item;
    for (size_t row = first; row < first + o->rows_per_item && row < o->rows; row++) {
        if (o->call->node->op == GM_OP_SOFTMAX)
            forward_row(o->call, row, o->n, is_log);
        else if (is_log)
            backward_row(o->call, row, o->n, 1);
        else
            backward_row(o->call, row, o->n, 0);
    }
}

void GM_LEVEL(gm_cpu_softmax_run)(const struct gm_cpu_call *call)
{
    const size_t n = (size_t)gm_tensor_cols(call->inputs[0]);
    struct softmax o = {call, (size_t)gm_tensor_rows(call->inputs[0]), n, gm_rows_per_item(n)};
    gm_pool_run(call->pool, (o.rows + o.rows_per_item - 1) / o.rows_per_item, rows_compute, &o);
}
