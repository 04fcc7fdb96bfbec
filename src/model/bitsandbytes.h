/* Checkpoints that bitsandbytes quantized to NF4, as transformers saves them. A weight (out, in) is
   taken row-major in blocks, which may cross rows. Beside its codes, "X.weight", stand:

       X.weight.quant_state.bitsandbytes__nf4   JSON with the shape and the block sizes
       X.weight.quant_map                       the 16 values of the codes
       X.weight.absmax                          a scale per block; with double quantization a code
       X.weight.nested_quant_map                the 256 values of those codes
       X.weight.nested_absmax                   a scale per block of scales */
#ifndef GM_MODEL_BITSANDBYTES_H
#define GM_MODEL_BITSANDBYTES_H

#include "model/json.h"
#include "model/safetensors/safetensors.h"

/* *quantized: the model's config has a "quantization_config" for NF4. Any other is refused by name.
 */
enum gm_status gm_bnb_config_read(const struct gm_json *config, bool *quantized,
                                  struct gm_error *err) GM_MUST_USE;
/* Whether such a config's "llm_int8_skip_modules" names the layer or a module above it. */
bool gm_bnb_config_skips(const json_t *config, const char *layer);

struct gm_bnb_tensor {
    const struct gm_safetensors_entry *state; /* NULL: the tensor is not quantized */
    const struct gm_safetensors_entry *codes, *table, *scales;
    const struct gm_safetensors_entry *nested_table, *nested_scales; /* NULL: scales are floats */
    uint64_t dims[2];
    uint64_t block, nested_block;
    float nested_offset;
};

/* Finds and checks what stands beside `codes`. An ordinary tensor is no error. */
enum gm_status gm_bnb_open(const struct gm_safetensors *file,
                           const struct gm_safetensors_entry *codes, struct gm_bnb_tensor *out,
                           struct gm_error *err) GM_MUST_USE;
bool gm_bnb_has(const struct gm_bnb_tensor *tensor, const struct gm_safetensors_entry *entry);

/* Weights [first, first + count) as NF4 blocks (core/quant.h). Both numbers are multiples of 64;
   the last block may reach beyond the tensor's end. Thread-safe. */
enum gm_status gm_bnb_read(const struct gm_safetensors *file, const struct gm_bnb_tensor *tensor,
                           uint64_t first, uint64_t count, void *blocks,
                           struct gm_error *err) GM_MUST_USE;

#endif
