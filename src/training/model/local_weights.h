/* Finds weights that are already on this machine, in the safetensors files of published models.
   They may be in a folder that the owner names, or in the Hugging Face cache. */
#ifndef GM_MODEL_LOCAL_WEIGHTS_H
#define GM_MODEL_LOCAL_WEIGHTS_H

#include "foundations/tensors/program.h"
#include "foundations/tensors/tensor_band.h"

/* Looks for a tensor with the input's name (with or without the family's prefix), its shape and
   this Merkle root. Returns true if it found one and wrote it to `sink`. `folder` holds safetensors
   files or folders of them, or is itself a Hugging Face cache. With NULL, only the default cache is
   searched. */
bool gm_local_weights_read(const char *folder, const struct gm_input *input,
                           const struct gm_hash *root, const struct gm_tensor_sink *sink);

#endif
