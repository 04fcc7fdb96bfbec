/* Which neighbouring operations of a plan a device may run as one, so that memory sees fewer
   passes. The plan stays as it is: a group is formed only where its places allow it, and where the
   trace and the taps still find every value of theirs once the whole group is done. Pure. */
#ifndef GM_BACKEND_FUSION_H
#define GM_BACKEND_FUSION_H

#include "core/plan.h"

enum { GM_FUSION_NODES_MAX = 8 };

enum gm_fusion_kind {
    GM_FUSION_NONE,
    /* An unbatched matmul and the addition that alone reads its result, which need not be stored.
       The sum lies apart from the factors, and apart from the addend or exactly in its place. */
    GM_FUSION_PRODUCT_SUM,
    /* An activation or its gradient, and the f32 sums and products of elements around it. Any
       elements may go through all of them, in order, before the others; every value is stored as
       planned. */
    GM_FUSION_ACTIVATION,
};

/* Consecutive nodes. All that they write lies in the arena. */
struct gm_fusion {
    enum gm_fusion_kind kind;
    uint32_t node_count;
    uint32_t lead; /* which of them, from 0, does the others on its way */
};

/* out[n] is the longest group that begins with node n, so a device may decline one and still take
   the next. `out` has room for the plan's program's node_count. GM_NO_MEMORY. */
enum gm_status gm_fusions_find(const struct gm_plan *plan, struct gm_fusion *out) GM_MUST_USE;

/* The other operand of the addition after `product`, which begins a GM_FUSION_PRODUCT_SUM. */
gm_value gm_fusion_addend(const struct gm_node *product);
/* Whether two values lie in the arena and have a byte in common. */
bool gm_fusion_overlap(const struct gm_plan *plan, gm_value a, gm_value b);
/* Whether the trace or a tap reads this output of a node as soon as it has been written. */
bool gm_fusion_is_observed(const struct gm_plan *plan, const struct gm_node *node, uint32_t output);

#endif
