/* From a committed value to the launches that take its tensor root (trust/merkle/root.h) where it
   lies: kernels/hash.cl, or the faster texts beside it. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_HASH_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_HASH_H

#include "backends/common/lower/lower.h"

enum { GM_ROOT_WORDS = 8 };

/* Output `output` of the node, whose root goes to place `root` among the roots. */
void gm_lower_hash(const struct gm_tuning *tuning, const struct gm_node *node,
                   const struct gm_tensor_desc *values, uint32_t output, uint32_t root,
                   struct gm_lowered *out);

#endif
