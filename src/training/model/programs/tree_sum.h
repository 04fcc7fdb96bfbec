/* Sums whose order does not depend on where their parts were added. */
#ifndef GM_MODEL_TREE_SUM_H
#define GM_MODEL_TREE_SUM_H

#include "foundations/tensors/program.h"

/* values[0] + ... + values[n - 1] by the balanced tree over the index, n at least 1: sum(n) =
   sum(first h) + sum(rest), h the largest power of two below n. */
gm_value gm_tree_sum(struct gm_builder *builder, const gm_value *values, uint32_t n);

#endif
