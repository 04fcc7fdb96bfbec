#include "training/trainer/result/result_rounding.h"

#include <string.h>

enum { PART = 4096 };

uint16_t gm_rounding_bf16(float value)
{
    uint32_t bits;
    memcpy(&bits, &value, sizeof bits);
    if (value != value)
        return (uint16_t)(bits >> 16 | 0x40);
    return (uint16_t)((bits + 0x7fff + (bits >> 16 & 1)) >> 16);
}

static double bf16_round_trip(float value)
{
    const uint32_t bits = (uint32_t)gm_rounding_bf16(value) << 16;
    memcpy(&value, &bits, sizeof value);
    return value;
}

/* The initial weights are rounded too, so that their own rounding error does not count as part of
   the update. */
void gm_rounding_error_accumulate(struct gm_rounding *rounding, const float *start,
                                  const float *trained, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++) {
        const double update = (double)trained[i] - (double)start[i];
        rounding->kept += (bf16_round_trip(trained[i]) - bf16_round_trip(start[i])) * update;
        rounding->whole += update * update;
    }
}

enum gm_status gm_rounding_measure(struct gm_rounding *rounding, const struct gm_weights *start,
                                   const struct gm_weights *trained, struct gm_error *err)
{
    float before[PART], after[PART];
    for (uint32_t i = 0; i < trained->model->param_count; i++) {
        const struct gm_weight *origin = gm_weights_start(start, trained->model, i);
        const uint64_t count = gm_tensor_count(&trained->model->params[i].desc);
        for (uint64_t first = 0; origin != NULL && first < count; first += PART) {
            const uint64_t part = count - first < PART ? count - first : PART;
            GM_TRY(gm_weight_read(origin, GM_DTYPE_F32, first, part, before, err));
            GM_TRY(gm_weight_read(&trained->params[i], GM_DTYPE_F32, first, part, after, err));
            gm_rounding_error_accumulate(rounding, before, after, part);
        }
    }
    return GM_OK;
}
