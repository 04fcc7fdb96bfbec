/* Writes a result's weights file where it differs from the trained parameters: merged, rounded to
   bfloat16 (`half`), or with the vision tower of its base (model/wrapper.h).

   `tower` is the checkpoint whose vision tower is copied and whose tensor names are followed. It
   may be NULL, and is ignored unless its model is a multimodal wrapper. */
#ifndef GM_TRAINER_RESULT_RESULT_WEIGHTS_H
#define GM_TRAINER_RESULT_RESULT_WEIGHTS_H

#include <stdatomic.h>

#include "training/model/pretrained.h"
#include "training/trainer/result/result_rounding.h"

/* Rewrites the weights file at `path`, with the vision tower or in bfloat16. */
enum gm_status gm_result_weights_rewrite(const char *path, const struct gm_weights *tower,
                                         bool half, struct gm_error *err) GM_MUST_USE;

/* Writes the merged weights to `path`. `whole` is the base of `model`, or that base with an untied
   head. Unless `half` is NULL, the weights are rounded to bfloat16, and `half` accumulates how much
   of the adapter's update survives. `cancelled` may be NULL. */
enum gm_status gm_result_weights_merge(const struct gm_pretrained *model,
                                       const struct gm_model *whole, const char *path,
                                       const struct gm_weights *tower, struct gm_rounding *half,
                                       const atomic_bool *cancelled,
                                       struct gm_error *err) GM_MUST_USE;

#endif
