#include "training/model/sink_mlps.h"

#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/text_view.h"
#include "kernels/num/bits.h"
#include "kernels/num/sum.h"

/* A neuron's gain is the product of the lengths of its two rows. In SmolLM2, the strongest neuron
   of a sink's MLP has over 10 times the median gain, and that of another MLP about 3 times. The
   value is squared, like the lengths. */
static const float SINK_GAIN = 8 * 8;

enum { ROWS_AT_ONCE = 64 };

static float length_squared(const float *row, uint64_t count)
{
    float lanes[GM_SUM_LANES] = {};
    for (uint64_t first = 0; first < count; first += GM_SUM_LANES) {
        float x[GM_SUM_LANES] = {};
        memcpy(x, row + first, gm_u64_min(count - first, GM_SUM_LANES) * sizeof *x);
        for (uint32_t i = 0; i < GM_SUM_LANES; i++)
            lanes[i] += x[i] * x[i];
    }
    return gm_sum_combine(lanes);
}

/* Multiplies each neuron's gain by its rows' squared lengths. A matrix that fuses the gate and the
   up projection has two rows for each neuron. `rows` is scratch memory. */
static enum gm_status gains_multiply(const struct gm_weights *weights, uint32_t index, float *rows,
                                     uint64_t neurons, float *gains, struct gm_error *err)
{
    const uint64_t *dims = weights->model->params[index].desc.dims;
    for (uint64_t first = 0; first < dims[0]; first += ROWS_AT_ONCE) {
        const uint64_t count = gm_u64_min(dims[0] - first, ROWS_AT_ONCE);
        GM_TRY(gm_weight_read(&weights->params[index], GM_DTYPE_F32, first * dims[1],
                              count * dims[1], rows, err));
        for (uint64_t i = 0; i < count; i++)
            gains[(first + i) % neurons] *= length_squared(rows + i * dims[1], dims[1]);
    }
    return GM_OK;
}

/* Gains are not negative, so their bits order them, and put NaN last on every machine. */
static int gains_compare(const void *left, const void *right)
{
    const uint32_t a = gm_f32_bits(gm_f32_abs(*(const float *)left));
    const uint32_t b = gm_f32_bits(gm_f32_abs(*(const float *)right));
    return (a > b) - (a < b);
}

static enum gm_status mlp_inspect(const struct gm_weights *weights, uint32_t gate, uint32_t up,
                                  bool *is_sink, struct gm_error *err)
{
    const uint64_t *dims = weights->model->params[gate].desc.dims;
    const uint64_t neurons = gate == up ? dims[0] / 2 : dims[0];
    assert(neurons > 0);
    float *gains = gm_mem_new(neurons + ROWS_AT_ONCE * dims[1], sizeof *gains);
    if (gains == nullptr)
        return gm_error_no_memory(err);
    for (uint64_t i = 0; i < neurons; i++)
        gains[i] = 1;
    enum gm_status status = gains_multiply(weights, gate, gains + neurons, neurons, gains, err);
    if (status == GM_OK && up != gate)
        status = gains_multiply(weights, up, gains + neurons, neurons, gains, err);
    qsort(gains, neurons, sizeof *gains, gains_compare);
    *is_sink = gains[neurons - 1] > SINK_GAIN * gains[neurons / 2];
    gm_mem_free(gains);
    return status;
}

/* If parameter `gate` is the gate of a dense MLP, writes that MLP's name and returns the index of
   the matrix with its up projection. Otherwise returns UINT32_MAX. */
static uint32_t up_find(const struct gm_model *model, uint32_t gate,
                        char name[static GM_PARAM_NAME_MAX + 1])
{
    static const char FUSED[] = "gate_up_proj.weight";
    const struct gm_param *param = &model->params[gate];
    const char *end = gm_text_ends_with(param->name, FUSED) ? FUSED : "gate_proj.weight";
    char up_name[2 * GM_PARAM_NAME_MAX];
    if (!gm_text_ends_with(param->name, end) || param->routed || param->desc.rank != 2)
        return UINT32_MAX;
    (void)snprintf(name, GM_PARAM_NAME_MAX + 1, "%.*s", (int)(strlen(param->name) - strlen(end)),
                   param->name);
    (void)snprintf(up_name, sizeof up_name, "%sup_proj.weight", name);
    return end == FUSED ? gate : gm_model_param_find(model, up_name);
}

enum gm_status gm_sink_mlps_find(const struct gm_weights *weights, struct gm_sink_mlps *out,
                                 struct gm_error *err)
{
    *out = (struct gm_sink_mlps){.known = true};
    for (uint32_t i = 0; i < weights->model->param_count && out->count < GM_SINK_MLPS_MAX; i++) {
        const uint32_t up = up_find(weights->model, i, out->names[out->count]);
        bool is_sink = false;
        if (up != UINT32_MAX)
            GM_TRY(mlp_inspect(weights, i, up, &is_sink, err));
        out->count += is_sink;
    }
    return GM_OK;
}

bool gm_sink_mlps_hold(const struct gm_sink_mlps *sinks, const char *param_name)
{
    for (uint32_t i = 0; i < sinks->count; i++) {
        if (strstr(param_name, sinks->names[i]) != nullptr)
            return true;
    }
    return false;
}
