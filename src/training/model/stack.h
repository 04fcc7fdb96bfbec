/* A *stack* is one parameter that holds the matrices of a mixture-of-experts layer, one below the
   other. A checkpoint stores it either as one tensor of three dimensions, or as separate tensors
   called its *members*: one for each expert, or two (gate and up). */
#ifndef GM_MODEL_STACK_H
#define GM_MODEL_STACK_H

#include "training/model/safetensors/safetensors.h"

struct gm_stack {
    uint32_t experts; /* This is 0 if the tensor is not a stack of experts. */
    uint32_t members; /* This is 0 if the file stores all experts in one tensor. */
};

/* Writes the alternative name that checkpoints use for a stack of experts or a router. For a stack
   stored as separate tensors, it is the first one's name. Returns false if there is none. */
bool gm_stack_alias(char out[static GM_SAFETENSORS_NAME_MAX + 1], const char *name);

/* Describes the stack of experts that this tensor holds whole, or of which it is the first part. */
struct gm_stack gm_stack_experts_count(const struct gm_safetensors *file,
                                       const struct gm_safetensors_entry *entry);

/* Returns the `index`th tensor of the stack that begins with `first`, or NULL if the file lacks it.
   `out` gets its name. */
const struct gm_safetensors_entry *gm_stack_member(const struct gm_safetensors *file,
                                                   const struct gm_safetensors_entry *first,
                                                   uint32_t index,
                                                   char out[static GM_SAFETENSORS_NAME_MAX + 1]);

/* Returns whether the name is that of one of the stack's tensors, or of its quantization state. */
bool gm_stack_has(const struct gm_stack *stack, const struct gm_safetensors_entry *first,
                  const char *name);

#endif
