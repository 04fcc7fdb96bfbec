/* A small program whose weights and saved activations are kept in host memory, for testing backends
   that overlap these copies with their kernels. */
#ifndef GM_TESTS_BACKEND_OFFLOAD_H
#define GM_TESTS_BACKEND_OFFLOAD_H

#include "backends/common/backend.h"

enum {
    OFFLOAD_LAYERS = 18, /* This needs more transfers than the CUDA backend has events. */
    OFFLOAD_SIDE = 8,
    OFFLOAD_COUNT = OFFLOAD_SIDE * OFFLOAD_SIDE,
    OFFLOAD_HOST_BYTES = 1 << 20,
};

struct offload {
    struct gm_device *device; /* not owned */
    struct gm_program *program;
    struct gm_plan *plan;
    struct gm_prepared *prepared;
    struct gm_buffer *inputs[1 + OFFLOAD_LAYERS];
    struct gm_buffer *outputs[1 + OFFLOAD_LAYERS];
};

void offload_init(struct offload *o, struct gm_device *device);
void offload_fini(struct offload *o);
/* Runs the program on inputs made from `seed`, and returns whether all outputs match the CPU's bit
   for bit. */
bool offload_agrees(struct offload *o, uint32_t seed);
/* Checks that a run enqueued in several batches gives the same bits, that a stop request ends it
   before its last layer, and that the next run completes again. */
void offload_stretches_check(struct offload *o);

#endif
