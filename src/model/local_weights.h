/* Weights that are on this machine already, in the safetensors files of published models: in a
   folder of the owner's, and in the Hugging Face cache. */
#ifndef GM_MODEL_LOCAL_WEIGHTS_H
#define GM_MODEL_LOCAL_WEIGHTS_H

#include <stdbool.h>

#include "core/program.h"
#include "core/tensor_band.h"

/* Looks for a tensor of the input's name, with or without the family's prefix, and its shape, that
   has this root: the sink has received it then. `folder` has files, folders of them, or is such a
   cache itself; NULL: the cache alone. */
bool gm_local_weights_read(const char *folder, const struct gm_input *input,
                           const struct gm_hash *root, const struct gm_tensor_sink *sink);

#endif
