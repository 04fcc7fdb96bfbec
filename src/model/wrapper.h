/* Checkpoints that wrap a text model with a vision tower. The model here is the text model alone,
   and its parameters have the names of transformers' modules. Files spell them in several ways.
   "Tower" stands for all other tensors: the projector and those for multi-token prediction, too. */
#ifndef GM_MODEL_WRAPPER_H
#define GM_MODEL_WRAPPER_H

#include "model/model.h"
#include "model/safetensors/safetensors.h"

/* Of a model with an adapter: whether its base is one. */
bool gm_wrapper_is(const struct gm_model *model);

/* The tensor of a parameter or of an adapter's part, in any spelling that the model's files may
   have. NULL: the file has none. */
const struct gm_safetensors_entry *gm_wrapper_find(const struct gm_model *model,
                                                   const struct gm_safetensors *file,
                                                   const char *name);

/* The name of a parameter as `file`, a checkpoint of the model, would spell it. */
void gm_wrapper_spell(char out[static GM_SAFETENSORS_NAME_MAX + 1], const struct gm_model *model,
                      const struct gm_safetensors *file, const char *name);

/* Whether the config of a bitsandbytes checkpoint leaves the layer unquantized, in any spelling. */
bool gm_wrapper_bnb_skips(const struct gm_model *model, const json_t *config, const char *layer);

bool gm_wrapper_in_tower(const struct gm_model *model, const char *name);

#endif
