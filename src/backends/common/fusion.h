/* Finds adjacent operations of a memory plan that a device may fuse into one kernel, to save passes
   over memory. The plan is not changed: a group is formed only if the addresses of its values allow
   it, and if every value that is hashed for the trace or read by a tap (tap.h) is still intact
   after the whole group has run. The functions here are pure. */
#ifndef GM_BACKENDS_COMMON_FUSION_H
#define GM_BACKENDS_COMMON_FUSION_H

#include "foundations/tensors/plan.h"

/* A chain keeps a row of partial sums for each of its sums, which is small only beside many rows.
 */
enum { GM_FUSION_NODES_MAX = 12, GM_FUSION_SUMS_MAX = 3, GM_FUSION_SUM_ROWS_MIN = 32 };

enum gm_fusion_kind {
    GM_FUSION_NONE,
    /* An unbatched matmul and the addition that is the only reader of its result, so that the
       result need not be stored. The sum does not overlap the matmul's operands, and is either
       disjoint from the addend or at exactly the same address. */
    GM_FUSION_PRODUCT_SUM,
    /* Elementwise f32 operations on matrices of one shape, which may broadcast smaller operands,
       and sums over the rows of such matrices. Any subset of the elements may pass through all
       these operations, in order, before the rest do. The sums must be stored last. */
    GM_FUSION_CHAIN,
};

/* A group of consecutive nodes that can be fused. Their outputs, except for a chain's sums, are in
   the device's arena. */
struct gm_fusion {
    enum gm_fusion_kind kind;
    uint32_t node_count;
    /* Bit i says that only the chain itself reads the output of its node i. */
    uint32_t unstored;
};

/* Sets out[n] to the longest fusable group that begins with node n, so a device may decline one
   group and still take the next. `out` has an entry for each node of the plan's program. Can fail
   with GM_NO_MEMORY. */
enum gm_status gm_fusions_find(const struct gm_plan *plan, struct gm_fusion *out) GM_MUST_USE;

/* Whether an operation of a chain may have a last operand that is smaller than its result. */
bool gm_fusion_broadcasts(enum gm_op op);
/* Returns the matrix whose elements pass through a node of a chain. */
const struct gm_tensor_desc *gm_fusion_shape(const struct gm_node *node,
                                             const struct gm_tensor_desc *values);
/* `product` is the matmul of a GM_FUSION_PRODUCT_SUM. Returns the value that is added to it. */
gm_value gm_fusion_addend(const struct gm_node *product);
/* Whether two values lie in the arena and have a byte in common. */
bool gm_fusion_overlap(const struct gm_plan *plan, gm_value a, gm_value b);
/* Whether this output of a node is read as soon as it is written, to be hashed for the trace or
   passed to a tap (tap.h). */
bool gm_fusion_is_observed(const struct gm_plan *plan, const struct gm_node *node, uint32_t output);

#endif
