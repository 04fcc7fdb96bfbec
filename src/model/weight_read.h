/* One parameter in a safetensors file, read in parts: as it is, from bitsandbytes' codes, or
   quantized on the way. */
#ifndef GM_MODEL_WEIGHT_READ_H
#define GM_MODEL_WEIGHT_READ_H

#include "model/bitsandbytes.h"
#include "model/stack.h"

struct gm_weight {
    const struct gm_safetensors *file;
    const struct gm_safetensors_entry *entry;
    struct gm_bnb_tensor bnb;
    /* Its values are those of this quantized type, in blocks over the row-major (out, in) matrix,
       whatever type they are read as. 0: they are the file's. */
    enum gm_dtype quant;
    bool transpose;        /* the file has it unquantized and (in, out) */
    struct gm_stack stack; /* with members, `entry` and `bnb` are the first one's */
};

/* Leaves the values as they are published. */
enum gm_status gm_weight_open(const struct gm_safetensors *file,
                              const struct gm_safetensors_entry *entry, struct gm_weight *out,
                              struct gm_error *err) GM_MUST_USE;

/* One member of a stack, with the stack's `quant`. */
enum gm_status gm_weight_member(const struct gm_weight *stack, uint32_t index,
                                struct gm_weight *out, struct gm_error *err) GM_MUST_USE;

/* The shape in which it is read, and the type that holds its values in the least room. Rank 0 is a
   scalar. */
struct gm_tensor_desc gm_weight_desc(const struct gm_weight *weight);

/* Elements [first, first + count) as f32 or as the type of gm_weight_desc; whole blocks of a
   quantized type. Thread-safe. */
enum gm_status gm_weight_read(const struct gm_weight *weight, enum gm_dtype dtype, uint64_t first,
                              uint64_t count, void *out, struct gm_error *err) GM_MUST_USE;

/* How a matrix of quantized values is stored: as bf16 if its blocks cross rows. */
enum gm_dtype gm_weight_storage(enum gm_dtype quant, uint64_t cols);

#endif
