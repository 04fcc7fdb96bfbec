/* Serializes what a worker needs to generate text with a model: its config, and the adapter's
   settings that programs do not reveal. The parameters' names and types come from a program that
   reads them. */
#ifndef GM_MODEL_DESCRIPTION_H
#define GM_MODEL_DESCRIPTION_H

#include "training/model/model.h"

/* Appends the model's description to `out` as JSON. */
enum gm_status gm_model_describe(const struct gm_model *model, struct gm_buf *out,
                                 struct gm_error *err) GM_MUST_USE;
/* Rebuilds a model from its description. Returns GM_INVALID unless its tensors are exactly these
   program inputs. */
enum gm_status gm_model_from_description(struct gm_bytes description, const struct gm_input *inputs,
                                         uint32_t count, struct gm_model **out,
                                         struct gm_error *err) GM_MUST_USE;

#endif
