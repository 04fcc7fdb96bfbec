/* The weights file of a result where it is more than the trained parameters as they are: merged,
   rounded to bfloat16 (`half`), or with the vision tower of its base (model/wrapper.h).

   `tower`: the checkpoint whose tower is copied and whose spelling of names is followed. It may be
   NULL, and it is ignored unless its model is a wrapper. */
#ifndef GM_TRAIN_RESULT_WEIGHTS_H
#define GM_TRAIN_RESULT_WEIGHTS_H

#include "model/pretrained.h"
#include "train/result/result_rounding.h"

/* Replaces the file. */
enum gm_status gm_result_weights_rewrite(const char *path, const struct gm_weights *tower,
                                         bool half, struct gm_error *err) GM_MUST_USE;

/* `whole`: the base of `model`, or that base with a head of its own. Unless `half` is NULL, the
   weights are rounded, and the adapter's update is added to it. */
enum gm_status gm_result_weights_merge(const struct gm_pretrained *model,
                                       const struct gm_model *whole, const char *path,
                                       const struct gm_weights *tower, struct gm_rounding *half,
                                       struct gm_error *err) GM_MUST_USE;

#endif
