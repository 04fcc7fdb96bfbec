/* The causal convolution and the gradient of its input. Each filter tap is applied to a whole block
   of channels at a time. */
#include "backends/cpu/level/level_fast.h"
#include "kernels/causal_conv.cl"

enum { CHANNELS = 256, ROWS = 64, TAPS_MAX = 16 };

/* Returns the input row that contributes to output `row` at this lag, or NULL if there is none. */
static const float *input_row_at_lag(const struct gm_cpu_call *call, size_t row, size_t lag)
{
    const size_t t_count = call->inputs[0]->dims[1], n = call->inputs[0]->dims[2];
    const size_t t = row % t_count;
    const float *x = call->in[0];
    const uint32_t *offsets = call->in[2];
    if (call->node->op == GM_OP_CAUSAL_CONV_GRAD_X)
        return t + lag < t_count && lag <= offsets[row + lag] ? x + (row + lag) * n : NULL;
    if (lag > offsets[row] || (lag > t && call->node->input_count < 4))
        return NULL;
    if (lag <= t)
        return x + (row - lag) * n;
    return (const float *)call->in[3] +
           ((row / t_count + 1) * call->inputs[3]->dims[1] + t - lag) * n;
}

static void conv_item_run(void *ctx, size_t item, size_t thread)
{
    (void)thread;
    const struct gm_cpu_call *call = *(const struct gm_cpu_call **)ctx;
    const size_t n = call->inputs[0]->dims[2], blocks = (n + CHANNELS - 1) / CHANNELS;
    const size_t rows = gm_tensor_rows(call->inputs[0]), taps = gm_tensor_cols(call->inputs[1]);
    const size_t first = item % blocks * CHANNELS, row_first = item / blocks * ROWS;
    const size_t count = n - first < CHANNELS ? n - first : CHANNELS;
    const float *w = (const float *)call->in[1] + first * taps;
    float by_lag[TAPS_MAX][CHANNELS];
    for (size_t c = 0; c < count; c++) {
        for (size_t lag = 0; lag < taps; lag++)
            by_lag[lag][c] = w[c * taps + taps - 1 - lag];
    }
    for (size_t row = row_first; row < rows && row < row_first + ROWS; row++) {
        float sums[CHANNELS] = {0};
        float *y = (float *)call->out[0] + row * n + first;
        for (size_t i = 0; i < taps; i++) {
            const size_t lag = call->node->op == GM_OP_CAUSAL_CONV ? taps - 1 - i : i;
            const float *term = input_row_at_lag(call, row, lag);
            for (size_t c = 0; term != NULL && c < count; c++)
                sums[c] = fmaf(by_lag[lag][c], term[first + c], sums[c]);
        }
        for (size_t c = 0; c < count; c++)
            y[c] = gm_f32_canonical(sums[c]);
    }
}

void GM_LEVEL(gm_cpu_causal_conv_run)(const struct gm_cpu_call *call)
{
    const size_t n = call->inputs[0]->dims[2], taps = gm_tensor_cols(call->inputs[1]);
    const size_t strips = (gm_tensor_rows(call->inputs[0]) + ROWS - 1) / ROWS;
    const bool has_past = call->node->input_count > 3;
    gm_pool_run(call->pool, strips * ((n + CHANNELS - 1) / CHANNELS), conv_item_run, &call);
    if (call->node->op != GM_OP_CAUSAL_CONV)
        return;
    for (size_t row = 0; row < gm_tensor_rows(&call->outputs[1]); row++) {
        for (size_t c = 0; c < n; c++)
            gm_k_causal_conv_next(n, call->in[0], call->in[has_past ? 3 : 0], call->out[1],
                                  call->inputs[0]->dims[1], n, taps, has_past ? taps - 1 : 0,
                                  (const gm_u64[3]){c, row, 0});
    }
}
