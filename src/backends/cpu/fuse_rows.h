/* A GM_FUSION_ROWS on the CPU: a band of rows goes through all of its operations while it is in the
   core's own cache. Each operation runs as it would alone, on a tensor with fewer rows. */
#ifndef GM_CPU_FUSE_ROWS_H
#define GM_CPU_FUSE_ROWS_H

#include "backend/fusion.h"
#include "backends/cpu/ops.h"

struct gm_cpu_rows {
    const struct gm_cpu_ops *ops;
    const struct gm_tensor_desc *values; /* of the program */
    void *const *pointers;               /* per value */
    const struct gm_node *nodes;
    uint32_t node_count;
    /* Per node; gets the time that all threads spent in it added. NULL: nobody asks. */
    _Atomic uint64_t *busy_ns;
};

/* False where rows are so long that threads do better to share each of them. */
bool gm_cpu_rows_pays(const struct gm_program *program, uint32_t first_node);
void gm_cpu_rows_run(struct gm_cpu_rows *rows, struct gm_pool *pool);

#endif
