/* Reads ranges of one parameter from a safetensors file: unchanged, decoded from bitsandbytes'
   format, or quantized while reading. */
#ifndef GM_MODEL_WEIGHT_READ_H
#define GM_MODEL_WEIGHT_READ_H

#include "training/model/bitsandbytes.h"
#include "training/model/stack.h"

struct gm_weight {
    const struct gm_safetensors *file;
    const struct gm_safetensors_entry *entry;
    struct gm_bnb_tensor bnb;
    /* The values are rounded to this quantized type, in blocks over the row-major (out, in) matrix,
       whatever type they are read as. With 0, they are the file's own values. */
    enum gm_dtype quant;
    bool transpose; /* The file stores the weight unquantized, as (in, out). */
    /* If the experts are stored as separate tensors, `entry` and `bnb` describe the first. */
    struct gm_stack stack;
    uint32_t thread_count; /* This many threads quantize it. 0 counts as 1. */
};

/* Opens a weight so that it reads as published, without further quantization. */
enum gm_status gm_weight_open(const struct gm_safetensors *file,
                              const struct gm_safetensors_entry *entry, struct gm_weight *out,
                              struct gm_error *err) GM_MUST_USE;

/* Opens one of the tensors that make up a stack of experts, with the stack's `quant`. */
enum gm_status gm_weight_member(const struct gm_weight *stack, uint32_t index,
                                struct gm_weight *out, struct gm_error *err) GM_MUST_USE;

/* Returns the shape in which the weight is read, and the smallest type that holds its values. Rank
   0 is a scalar. */
struct gm_tensor_desc gm_weight_desc(const struct gm_weight *weight);

/* Reads the elements [first, first + count) as f32 or as the type of gm_weight_desc. For a
   quantized type, the range must be whole blocks. It is thread-safe. */
enum gm_status gm_weight_read(const struct gm_weight *weight, enum gm_dtype dtype, uint64_t first,
                              uint64_t count, void *out, struct gm_error *err) GM_MUST_USE;

/* Returns the type in which a matrix of quantized values is stored, which is bf16 if its blocks
   would cross rows. */
enum gm_dtype gm_weight_storage(enum gm_dtype quant, uint64_t cols);

#endif
