/* The copies between host memory and the arena that a GPU makes by DMA, beside its kernels: when
   each may start, and which operation must wait for it. Transfers run in order, on one stream. */
#ifndef GM_BACKEND_TRANSFERS_H
#define GM_BACKEND_TRANSFERS_H

#include "core/plan.h"

/* Neither `start` nor `due` falls from one transfer to the next. */
struct gm_transfer_step {
    gm_value source;
    gm_value target;
    uint64_t size_bytes;
    uint32_t start; /* it waits for the operations before this one */
    uint32_t due;   /* this operation and those after it wait for it; may be the node count */
};

/* Whether a transfer can take the place of this operation: a copy that is not committed, with one
   side in host memory and the other in the arena. */
bool gm_transfer_serves(const struct gm_plan *plan, uint32_t node);

/* Of all such operations, in their order. The caller frees *out. GM_NO_MEMORY. */
enum gm_status gm_transfers_find(const struct gm_plan *plan, struct gm_transfer_step **out,
                                 uint32_t *count) GM_MUST_USE;

/* How far a run has come. Zeroed at its beginning. */
struct gm_transfer_progress {
    uint32_t started;
    uint32_t awaited;
};

/* How far it must have come before operation `node` is enqueued. The node count ends the run. */
struct gm_transfer_progress gm_transfers_before(const struct gm_transfer_step *transfers,
                                                uint32_t count, struct gm_transfer_progress now,
                                                uint32_t node);

#endif
