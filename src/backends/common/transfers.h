/* Schedules the DMA copies between host memory and a GPU's arena, which overlap with its kernels:
   when each copy may start, and which operation must wait for it. Transfers run in order, on one
   stream. */
#ifndef GM_BACKENDS_COMMON_TRANSFERS_H
#define GM_BACKENDS_COMMON_TRANSFERS_H

#include "foundations/tensors/plan.h"

/* One DMA copy. In a list of transfers, `start` and `due` never decrease. */
struct gm_transfer_step {
    gm_value source;
    gm_value target;
    uint64_t size_bytes;
    uint32_t start; /* The transfer may start once all operations before this index are done. */
    /* Operations from this index on must wait for the transfer. It may equal the node count. */
    uint32_t due;
};

/* Whether a DMA transfer can replace this operation: it must be a copy between host memory and the
   device's arena, whose output is not committed (hashed into the result). */
bool gm_transfer_serves(const struct gm_plan *plan, uint32_t node);

/* Lists a transfer for each operation that DMA can replace, in program order. The caller frees
 *out. Can fail with GM_NO_MEMORY. */
enum gm_status gm_transfers_find(const struct gm_plan *plan, struct gm_transfer_step **out,
                                 uint32_t *count) GM_MUST_USE;

/* Counts the transfers that a run has started and waited for. Zero it when the run begins. */
struct gm_transfer_progress {
    uint32_t started;
    uint32_t awaited;
};

/* Returns how many transfers must have been started and waited for before operation `node` is
   enqueued. Pass the node count for the end of the run. */
struct gm_transfer_progress gm_transfers_needed_before(const struct gm_transfer_step *transfers,
                                                       uint32_t count,
                                                       struct gm_transfer_progress now,
                                                       uint32_t node);

#endif
