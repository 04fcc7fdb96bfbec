/* Imports a job's weights into the blob store. This header is internal to trainer/compose. */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_WEIGHTS_H
#define GM_TRAINER_COMPOSE_COMPOSE_WEIGHTS_H

#include "training/trainer/compose/compose.h"

/* Imports the weights, and sets the element types of the frozen base and the recipe's frozen and
   given tensors. Its memory use does not grow with the size of a tensor. */
enum gm_status gm_compose_weights(struct gm_composed *out, enum gm_compose_aim aim,
                                  struct gm_error *err) GM_MUST_USE;

/* Adds a blob to the job's list. The caller's reference to the blob passes to `out`. */
enum gm_status gm_composed_blob_add(struct gm_composed *out, const struct gm_hash *root,
                                    struct gm_error *err) GM_MUST_USE;

#endif
