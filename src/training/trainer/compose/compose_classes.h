/* A length class (job/recipe.h) is a cheaper program for completions that stay below the token
   limit. From version 3 of the job file on, GRPO and generation have such classes in addition to
   the full-length programs. This module makes the classes, and chooses one for each update. `train`
   and `submit` both choose here, so they get the same weights. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_CLASSES_H
#define GM_TRAINER_COMPOSE_COMPOSE_CLASSES_H

#include "training/rollout/grpo.h"
#include "training/trainer/compose/compose.h"

/* Adds the length classes and their programs to the job. The caller stores the programs and records
   their hashes. */
enum gm_status gm_compose_classes(struct gm_composed *out, struct gm_error *err) GM_MUST_USE;

/* Appends to `out` the blob of training rows for a GRPO update on these rewarded completions, and
   sets the feed's `shard_count` and `shard_class`. It works for job files of any version. */
enum gm_status gm_composed_rows_make(const struct gm_composed *composed,
                                     const struct gm_rollouts *rollouts, struct gm_feed *feed,
                                     struct gm_buf *out, struct gm_error *err) GM_MUST_USE;

#endif
