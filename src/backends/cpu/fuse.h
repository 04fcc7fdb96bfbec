/* Fusion: what operations do on the way besides their own work, so that memory sees less of it. */
#ifndef GM_CPU_FUSE_H
#define GM_CPU_FUSE_H

#include "backends/common/fusion.h"
#include "backends/cpu/ops.h"

/* Those of gm_fusions_find that this level runs as one; the reference runs none. */
enum gm_status gm_cpu_fusions_find(const struct gm_plan *plan, const struct gm_cpu_ops *ops,
                                   struct gm_fusion *out) GM_MUST_USE;

/* Whether node n may do the next one as well (gm_cpu_fast.then), so that memory never sees what
   only the next one would read. */
bool gm_cpu_fuses_next(const struct gm_plan *plan, const struct gm_cpu_ops *ops, uint32_t n);

/* A table that is read at both ends of a model has a gradient of two parts: a product, which
   reaches every row, and what a few rows get besides. The second is added where the first lies; all
   other rows of the sum are the product's, bit for bit, as a total by the dot rule is never -0. */
struct gm_cpu_sum {
    bool exists;
    uint32_t product, part; /* nodes; part + 1 is the sum's */
    gm_value term, total;
    bool in_place; /* the product is computed in the sum's buffer: nobody reads it later */
};

/* The program's first. */
struct gm_cpu_sum gm_cpu_sum_find(const struct gm_plan *plan, const struct gm_cpu_ops *ops);

#endif
