/* What a program's launches move, worked out from their arguments, so that it costs nothing at any
   size: for each launch the distinct bytes of device memory that it reads, and those that it
   writes. test_touches.c holds this to what the kernels do. */
#ifndef GM_TESTS_CUDA_TRAFFIC_H
#define GM_TESTS_CUDA_TRAFFIC_H

#include "backend/steps.h"

struct traffic {
    uint64_t bytes, launches;
    uint64_t memory_bytes; /* arena and scratch memory */
    bool fused;
};

struct traffic_launch {
    const struct gm_step *step;
    uint64_t bytes, hashed_bytes;
    uint64_t flops; /* of matmuls and attention, also those that a kernel repeats */
};

struct traffic_options {
    bool tapped;                                       /* as for an audit */
    void (*each)(const struct traffic_launch *launch); /* may be NULL */
};

struct traffic traffic_of(const struct gm_plan *plan, const struct gm_tuning *tuning,
                          const struct traffic_options *options);

/* An H100 for tensor25, else an RTX 4090. */
struct gm_tuning traffic_tuning(enum gm_profile profile);
/* The plan that such a card makes in so much memory, or the nearest to it. */
struct gm_plan *traffic_plan(struct gm_program *program, enum gm_profile profile,
                             enum gm_trace trace, struct gm_plan_limits limits,
                             uint64_t *needed_bytes);

#endif
