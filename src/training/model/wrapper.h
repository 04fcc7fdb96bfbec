/* Handles multimodal checkpoints, which wrap a text model together with a vision tower. Only the
   text model is used. Its parameters have the names of transformers' modules, which files spell in
   several ways.

   "Tower" stands for all other tensors, including the projector and those for multi-token
   prediction. */
#ifndef GM_MODEL_WRAPPER_H
#define GM_MODEL_WRAPPER_H

#include "training/model/model.h"
#include "training/model/safetensors/safetensors.h"

/* Returns whether the model, or an adapter's base model, comes from a multimodal checkpoint. */
bool gm_wrapper_is_multimodal(const struct gm_model *model);

/* Returns the tensor of a parameter or of an adapter's matrix, under any spelling of the name that
   the model's files may use, or NULL if the file has none. */
const struct gm_safetensors_entry *gm_wrapper_find(const struct gm_model *model,
                                                   const struct gm_safetensors *file,
                                                   const char *name);

/* Writes a parameter's name as `file`, a checkpoint of the model, would spell it. */
void gm_wrapper_tensor_name(char out[static GM_SAFETENSORS_NAME_MAX + 1],
                            const struct gm_model *model, const struct gm_safetensors *file,
                            const char *name);

/* Whether the config of a bitsandbytes checkpoint leaves the layer unquantized, in any spelling. */
bool gm_wrapper_bnb_skips(const struct gm_model *model, const json_t *config, const char *layer);

bool gm_wrapper_in_tower(const struct gm_model *model, const char *name);

#endif
