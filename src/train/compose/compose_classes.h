/* Under version 3, GRPO and generation have length classes (job/recipe.h) beside the programs of
   version 2, which are made for answers that reach the limit. This module makes the classes, and
   chooses one for each update. `train` and `submit` both choose here, so they get the same
   weights. */
#ifndef GM_TRAIN_COMPOSE_CLASSES_H
#define GM_TRAIN_COMPOSE_CLASSES_H

#include "rollout/grpo.h"
#include "train/compose/compose.h"

/* Adds the classes and their programs, which the caller stores and names. */
enum gm_status gm_compose_classes(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;

/* Appends the blob of rows for the update on these rewarded answers, in a job of any version. It
   sets the feed's `shard_count` and `shard_class`. */
enum gm_status gm_composed_rows_make(const struct gm_composed *composed,
                                     const struct gm_rollouts *rollouts, struct gm_feed *feed,
                                     struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

#endif
