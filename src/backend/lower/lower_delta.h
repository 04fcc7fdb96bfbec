/* What all kernels of the delta rule are launched with. */
#ifndef GM_BACKEND_LOWER_DELTA_H
#define GM_BACKEND_LOWER_DELTA_H

#include "backend/lower/lower_rules.h"
#include "kernels/num/delta.h"

/* Of any of the rule's four operations. */
struct gm_delta gm_delta_of(const struct gm_node *node, const struct gm_tensor_desc *const *inputs);
/* The arguments of the open launch. */
void gm_lower_delta_args(struct gm_lowering *l);

#endif
