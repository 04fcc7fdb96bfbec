/* The memory that a job takes when it runs in one process (local_job.h), planned before it starts.
   Nothing is allocated on the device, so the limits may be those of another machine. */
#ifndef GM_TRAIN_LOCAL_MEMORY_H
#define GM_TRAIN_LOCAL_MEMORY_H

#include "backend/backend.h"
#include "train/compose/compose.h"

struct gm_local_memory {
    uint64_t limit_bytes; /* the device's */
    bool fits;            /* if not, the figures are those of the least memory */
    /* On the device at the peak, the sum of the next three. */
    uint64_t peak_bytes;
    uint64_t tensor_bytes;   /* weights, the optimizer's state, and gradients that wait */
    uint64_t arena_bytes;    /* intermediate values of the programs that stay prepared */
    uint64_t overhead_bytes; /* packing space, tables, slices of data */
    uint64_t host_bytes;
    uint64_t result_bytes;    /* the outputs of one gradient task, or of a replica */
    uint64_t step_flops;      /* of the gradient tasks of one step of the job file */
    uint64_t recompute_flops; /* beyond these */
    bool frozen_stay;         /* the device has room for all frozen weights during every task */
    bool parks; /* DiLoCo: the outer state, but for the weights, is on the disk during a round */
};

/* Within the device's own limits. */
enum gm_status gm_local_memory(const struct gm_composed *composed, const struct gm_device *device,
                               struct gm_local_memory *out, struct gm_error *err) GM_MUST_USE;

/* The same for a device that only computes shards for another (data_parallel.h). */
enum gm_status gm_local_memory_shards(const struct gm_composed *composed,
                                      const struct gm_device *device, struct gm_local_memory *out,
                                      struct gm_error *err) GM_MUST_USE;

/* The lowest limit in which the job runs on such a device, given so much host memory. */
enum gm_status gm_local_memory_least(const struct gm_composed *composed,
                                     const struct gm_device *device, uint64_t host_bytes,
                                     struct gm_local_memory *out, struct gm_error *err) GM_MUST_USE;

#endif
