/* Inside the layer: the part of composing a job that brings its weights into blobs. */
#ifndef GM_TRAIN_COMPOSE_WEIGHTS_H
#define GM_TRAIN_COMPOSE_WEIGHTS_H

#include "train/compose/compose.h"

/* Sets the element types of the frozen base, and the recipe's frozen and given tensors. Memory does
   not grow with the size of a tensor. */
enum gm_status gm_compose_weights(struct gm_composed *out, enum gm_compose_aim aim,
                                  struct gm_error *err) GM_MUST_USE;

/* Hands a hold on the blob over to `out`. */
enum gm_status gm_composed_blob_add(struct gm_composed *out, const struct gm_hash *root,
                                    struct gm_error *err) GM_MUST_USE;

#endif
