/* Rounding to bfloat16, and what it leaves of training. Published weights are bfloat16 themselves,
   so one that training has moved by less than half a step is rounded back to where it was. */
#ifndef GM_TRAIN_RESULT_ROUNDING_H
#define GM_TRAIN_RESULT_ROUNDING_H

#include "model/weights.h"

/* To the nearest, among two equally near to the even one; what is no number stays none. */
uint16_t gm_rounding_bf16(float value);

/* The update is the trained weights less those at the start. `kept` / `whole` is the share of it
   that the rounded weights have, measured along the update itself. */
struct gm_rounding {
    double kept, whole;
};

void gm_rounding_add(struct gm_rounding *rounding, const float *start, const float *trained,
                     uint64_t count);
/* Adds all parameters of `trained` that have a start in `start` (see gm_weights_start). */
enum gm_status gm_rounding_measure(struct gm_rounding *rounding, const struct gm_weights *start,
                                   const struct gm_weights *trained,
                                   struct gm_error *err) GM_MUST_USE;

#endif
