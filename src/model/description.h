/* A model as a worker needs it to decode: its config, and what programs do not show of its adapter.
   The names and types of the parameters come from a program that reads them. */
#ifndef GM_MODEL_DESCRIPTION_H
#define GM_MODEL_DESCRIPTION_H

#include "model/model.h"

/* Appends JSON. */
enum gm_status gm_model_describe(const struct gm_model *model, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;
/* GM_INVALID unless the model's values are exactly these inputs. */
enum gm_status gm_model_from_description(struct gm_bytes description, const struct gm_input *inputs,
                                         uint32_t count, struct gm_model **out,
                                         struct gm_error *err) GM_MUST_USE;

#endif
