/* Reads checkpoints that bitsandbytes quantized to NF4, as transformers saves them. A weight (out,
   in) is split row-major into blocks, which may cross rows. Its 4-bit codes are in "X.weight", next
   to these tensors:
       X.weight.quant_state.bitsandbytes__nf4   JSON with the shape and the block sizes
       X.weight.quant_map                       the 16 values of the codes
       X.weight.absmax                          a scale per block; with double quantization a code
       X.weight.nested_quant_map                the 256 values of those codes
       X.weight.nested_absmax                   a scale per block of scales */
#ifndef GM_MODEL_BITSANDBYTES_H
#define GM_MODEL_BITSANDBYTES_H

#include "training/model/json.h"
#include "training/model/safetensors/safetensors.h"

/* Sets *quantized if the model's config has a "quantization_config" for NF4. Any other quantization
   is refused by name. */
enum gm_status gm_bnb_config_read(const struct gm_json *config, bool *quantized,
                                  struct gm_error *err) GM_MUST_USE;
/* Returns whether the config's "llm_int8_skip_modules" names the layer or a module that contains
   it. */
bool gm_bnb_config_skips(const json_t *config, const char *layer);

struct gm_bnb_tensor {
    const struct gm_safetensors_entry *state; /* NULL: the tensor is not quantized */
    const struct gm_safetensors_entry *codes, *table, *scales;
    /* These are NULL without double quantization, when the scales are floats. */
    const struct gm_safetensors_entry *nested_table, *nested_scales;
    uint64_t dims[2];
    uint64_t block, nested_block;
    float nested_offset;
};

/* Finds and validates the quantization tensors that belong to `codes`. An unquantized tensor is not
   an error, and leaves `out->state` NULL. */
enum gm_status gm_bnb_open(const struct gm_safetensors *file,
                           const struct gm_safetensors_entry *codes, struct gm_bnb_tensor *out,
                           struct gm_error *err) GM_MUST_USE;
bool gm_bnb_has(const struct gm_bnb_tensor *tensor, const struct gm_safetensors_entry *entry);

/* Reads the weights [first, first + count) as NF4 blocks (tensors/quant.h). Both numbers are
   multiples of 64, and the last block may reach beyond the tensor's end. It is thread-safe. */
enum gm_status gm_bnb_read(const struct gm_safetensors *file, const struct gm_bnb_tensor *tensor,
                           uint64_t first, uint64_t count, void *blocks,
                           struct gm_error *err) GM_MUST_USE;

#endif
