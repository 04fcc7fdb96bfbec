/* A layer's routed experts as one parameter, a *stack*: their matrices one below the other. Files
   hold it as one tensor of three dimensions, or as a tensor for each expert, or two: gate and up.
   Those are its *members*. */
#ifndef GM_MODEL_STACK_H
#define GM_MODEL_STACK_H

#include "model/safetensors/safetensors.h"

struct gm_stack {
    uint32_t experts; /* 0: the tensor is no stack */
    uint32_t members; /* 0: it is one tensor */
};

/* The other name that files have for a stack or a router; for a stack in members, its first one's.
   False: there is none. */
bool gm_stack_alias(char out[static GM_SAFETENSORS_NAME_MAX + 1], const char *name);

/* The stack that this tensor is, or is the first member of. */
struct gm_stack gm_stack_of(const struct gm_safetensors *file,
                            const struct gm_safetensors_entry *entry);

/* `out` gets the member's name. NULL: the file lacks it. */
const struct gm_safetensors_entry *gm_stack_member(const struct gm_safetensors *file,
                                                   const struct gm_safetensors_entry *first,
                                                   uint32_t index,
                                                   char out[static GM_SAFETENSORS_NAME_MAX + 1]);

/* Whether the name is a member's, or that of a member's quantization state. */
bool gm_stack_has(const struct gm_stack *stack, const struct gm_safetensors_entry *first,
                  const char *name);

#endif
