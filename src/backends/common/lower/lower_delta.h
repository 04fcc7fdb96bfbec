/* The launch arguments that all kernels of the delta rule (linear attention) share. */
#ifndef GM_BACKENDS_COMMON_LOWER_LOWER_DELTA_H
#define GM_BACKENDS_COMMON_LOWER_LOWER_DELTA_H

#include "backends/common/lower/lower_rules.h"
#include "kernels/num/delta.h"

/* Returns the dimensions of a delta rule node, which may be the forward pass or any of its three
   gradients. */
struct gm_delta gm_delta_dims_get(const struct gm_node *node,
                                  const struct gm_tensor_desc *const *inputs);
/* Appends the node's inputs, outputs and dimensions to the kernel launch that is being built. */
void gm_lower_delta_args(struct gm_lowering *l);

#endif
