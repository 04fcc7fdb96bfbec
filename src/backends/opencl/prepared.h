/* A program made ready: every step is a kernel object whose constant arguments are set, so that a
   run sets the pointers to what it is given and enqueues. */
#ifndef GM_OPENCL_PREPARED_H
#define GM_OPENCL_PREPARED_H

#include "backends/common/steps.h"
#include "backends/opencl/device.h"

/* An argument that is another buffer in every run. */
struct gm_opencl_slot {
    uint32_t step;
    uint32_t position; /* of the kernel's argument */
    gm_value value;
};

/* Memory that starts somewhere in the scratch memory. */
struct gm_opencl_part {
    uint64_t offset_bytes;
    struct gm_cl_mem *mem;
};

/* A transfer of the steps, in the run that is being enqueued. It owns only its event. */
struct gm_opencl_offload {
    struct gm_cl_mem *source;
    struct gm_cl_mem *target;
    struct gm_cl_event *done;
};

struct gm_opencl_prepared {
    struct gm_prepared base; /* first */
    const struct gm_plan *plan;
    struct gm_steps steps;
    struct gm_opencl_memory arena;
    struct gm_opencl_memory scratch;
    bool in_workspace; /* those two are the caller's workspace, with the arena first */
    struct gm_opencl_memory faults;
    struct gm_opencl_memory roots; /* of the trace */
    struct gm_cl_mem **values;     /* per value: its part of the arena, made when first named */
    uint32_t part_count, part_capacity;
    struct gm_opencl_part *parts;
    struct gm_cl_kernel **kernels;  /* per step */
    struct gm_opencl_range *ranges; /* per step */
    uint32_t slot_count, slot_capacity;
    struct gm_opencl_slot *slots;
    struct gm_opencl_offload *offloads; /* per transfer */
    struct gm_transfer_progress progress;
    uint32_t *fault_words;
    uint32_t *root_words;
    uint64_t work;   /* of the last run; 0: none */
    bool is_pending; /* stands in the device's list of what ran since the last wait */
    struct gm_opencl_prepared *next_pending;
};

/* Before the steps of an operation: starts the transfers that may run, and waits for those due. */
enum gm_status gm_opencl_offload_before(struct gm_opencl_prepared *p, uint32_t node,
                                        struct gm_error *err) GM_MUST_USE;
/* Ends every run, whose `status` it passes on: later kernels wait for all transfers. */
enum gm_status gm_opencl_offload_end(struct gm_opencl_prepared *p, enum gm_status status,
                                     struct gm_error *err) GM_MUST_USE;

#endif
