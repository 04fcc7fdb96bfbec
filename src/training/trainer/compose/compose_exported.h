/* The parts of composing a job that differ for a model exported from PyTorch
   (model/families/exported.h). */
#ifndef GM_TRAINER_COMPOSE_COMPOSE_EXPORTED_H
#define GM_TRAINER_COMPOSE_COMPOSE_EXPORTED_H

#include "training/model/families/exported.h"
#include "training/trainer/compose/compose.h"

/* Imports the arrays of inputs and targets in the layout that the exported graph expects, and
   checks their ids and labels. */
enum gm_status gm_compose_fields_import(struct gm_blob_store *store,
                                        const struct gm_exported *graph, const char *x_path,
                                        const char *y_path, enum gm_finite_rule finite,
                                        struct gm_dataset *out, struct gm_error *err) GM_MUST_USE;

/* Hashes the layout of the graph's input rows: their types, fields and columns. Graphs that differ
   only in their tensors and nodes get the same hash, and so can read the same records. */
enum gm_status gm_compose_layout_hash(const struct gm_exported *graph, struct gm_hash *out,
                                      struct gm_error *err) GM_MUST_USE;

/* Builds the job's program for gradients or for evaluation. It has room for the tokens of the
   job's fullest task, and not for their padding. */
enum gm_status gm_compose_exported_program(const struct gm_composed *composed,
                                           enum gm_loss_outputs outputs, uint64_t samples,
                                           struct gm_program **out,
                                           struct gm_error *err) GM_MUST_USE;

#endif
