/* The part of composing a job that holds samples out and plans their evaluations. */
#ifndef GM_TRAIN_COMPOSE_VALIDATION_H
#define GM_TRAIN_COMPOSE_VALIDATION_H

#include "train/compose/compose_batches.h"

/* Moves the numbers of the held-out samples to the end of `numbers`. */
enum gm_status gm_compose_hold_out(const struct gm_composed *out, uint32_t *numbers, uint32_t count,
                                   uint32_t *held_count, struct gm_error *err) GM_MUST_USE;
/* Packs the validation samples, once the training samples have been packed. */
enum gm_status gm_compose_evaluation_pack(struct gm_composed *out,
                                          const struct gm_sample_choice *held,
                                          struct gm_dataset *validation,
                                          struct gm_error *err) GM_MUST_USE;
/* Does the same from their sizes alone, for gm_compose_batches_reshape. */
enum gm_status gm_compose_evaluation_reshape(struct gm_composed *out,
                                             struct gm_error *err) GM_MUST_USE;

#endif
