/* The part of composing a job of version 2 that packs its samples into steps. */
#ifndef GM_TRAIN_COMPOSE_BATCHES_H
#define GM_TRAIN_COMPOSE_BATCHES_H

#include "train/compose/compose.h"

/* Fills the job's dataset and `batches`, and `validation` if there is any. The patterns can be
   searched, and the second may be NULL. */
enum gm_status gm_compose_batches(struct gm_composed *out, const char *training_pattern,
                                  const char *validation_pattern, struct gm_dataset *validation,
                                  struct gm_error *err) GM_MUST_USE;
/* Completes the job's numbers, and fills the recipe's slices. */
void gm_compose_batches_apply(struct gm_composed *out);

/* For a job of version 1 whose dataset has been read: sets `version_2_gain`. `sizes` is that of
   gm_text_rules, and is overwritten. */
enum gm_status gm_compose_gain_estimate(struct gm_composed *out, struct gm_buf *sizes,
                                        struct gm_error *err) GM_MUST_USE;

enum gm_status gm_compose_batches_copy(struct gm_composed *out, const struct gm_composed *like,
                                       struct gm_error *err) GM_MUST_USE;
/* Gives such a copy the shapes that its own job's settings lead to, without reading a record. They
   no longer match the dataset, and only serve to plan memory. */
enum gm_status gm_compose_batches_reshape(struct gm_composed *out,
                                          struct gm_error *err) GM_MUST_USE;

#endif
