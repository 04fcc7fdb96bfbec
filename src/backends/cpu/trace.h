/* Roots of committed values, taken on the pool as soon as the operation that writes them is done:
   the next one may write over them. What a product tells of while it computes is hashed by the
   thread that has it in its cache. */
#ifndef GM_CPU_TRACE_H
#define GM_CPU_TRACE_H

#include "backends/cpu/device.h"
#include "backends/cpu/fuse.h"
#include "foundations/trust/merkle/tile.h"

struct gm_cpu_trace {
    const struct gm_plan *plan; /* not owned */
    struct gm_cpu_memory memory;
    struct gm_tile_layout *layouts; /* per record */
    struct gm_hash *roots;          /* per record */
    struct gm_hash *values;         /* of the parts of the value that is being hashed */
    const struct gm_cpu_sum *sum;   /* not owned */
    struct gm_hash *chunks;         /* of a value that is being computed; one thread: none */
    struct gm_hash *sum_chunks;     /* of the sum's product, and then of the sum */
    bool sum_begun;                 /* all of the product's are there */
    const void *computed;           /* what is being computed; NULL: nobody tells of it */
    struct gm_hash *computed_chunks;
    _Atomic uint64_t told_tiles;
    uint32_t next; /* the first record that is still to come in this run */
};

/* What gm_cpu_trace_init takes of the device's memory: 0 for a plan without a trace. */
uint64_t gm_cpu_trace_bytes(const struct gm_cpu_device *device, const struct gm_plan *plan);
enum gm_status gm_cpu_trace_init(struct gm_cpu_trace *trace, struct gm_cpu_device *device,
                                 const struct gm_plan *plan, const struct gm_cpu_sum *sum,
                                 struct gm_error *err) GM_MUST_USE;
/* Zeroed memory is allowed. */
void gm_cpu_trace_fini(struct gm_cpu_trace *trace, struct gm_cpu_device *device);

void gm_cpu_trace_begin(struct gm_cpu_trace *trace);
/* Whether gm_cpu_trace_finished should be told of what operation `node` is about to write to
   `tensor`: of a product all that is finished, of the sum what differs from its product. */
bool gm_cpu_trace_expects(struct gm_cpu_trace *trace, uint32_t node, const void *tensor);
/* A gm_gemm_finished; `trace` is a struct gm_cpu_trace. */
void gm_cpu_trace_finished(void *trace, size_t row_first, size_t row_count, size_t column_first,
                           size_t column_count);
/* Hashes what operation `node` has written and the trace holds; operations come in order.
   `pointers`: per value of the program. */
void gm_cpu_trace_node(struct gm_cpu_trace *trace, struct gm_pool *pool, uint32_t node,
                       void *const *pointers);

#endif
