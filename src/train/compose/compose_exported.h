/* What composing a job does otherwise for an exported model (model/families/exported.h). */
#ifndef GM_TRAIN_COMPOSE_EXPORTED_H
#define GM_TRAIN_COMPOSE_EXPORTED_H

#include "train/compose/compose.h"

/* Imports two arrays as the graph lays them out, and checks their ids and labels. */
enum gm_status gm_compose_fields_import(const struct gm_composed *composed, const char *x_path,
                                        const char *y_path, struct gm_dataset *out,
                                        struct gm_error *err) GM_MUST_USE;

#endif
