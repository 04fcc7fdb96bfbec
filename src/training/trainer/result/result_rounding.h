/* Rounds weights to bfloat16, and measures how much of the training survives. Published weights are
   bfloat16 themselves, so a weight that training has moved by less than half a unit in the last
   place is rounded back to where it was. */
#ifndef GM_TRAINER_RESULT_RESULT_ROUNDING_H
#define GM_TRAINER_RESULT_RESULT_ROUNDING_H

#include "training/model/weights.h"

/* Rounds to the nearest bfloat16, with ties to even. A NaN stays a NaN. */
uint16_t gm_rounding_bf16(float value);

/* Measures how much of the update, the trained weights minus the initial ones, survives rounding.
   `kept` / `whole` is that share, found by projecting the rounded update onto the exact one. */
struct gm_rounding {
    double kept, whole;
};

void gm_rounding_error_accumulate(struct gm_rounding *rounding, const float *start,
                                  const float *trained, uint64_t count);
/* Adds to the measurement every parameter of `trained` that has an initial value in `start` (see
   gm_weights_start). */
enum gm_status gm_rounding_measure(struct gm_rounding *rounding, const struct gm_weights *start,
                                   const struct gm_weights *trained,
                                   struct gm_error *err) GM_MUST_USE;

#endif
