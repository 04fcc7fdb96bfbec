/* Calculates the device memory traffic of a program's kernel launches from their arguments alone,
   so any model size is cheap. For each launch it counts the distinct bytes read and those written.
   test_touches.c checks these counts against what the kernels really do. */
#ifndef GM_TESTS_CUDA_TRAFFIC_H
#define GM_TESTS_CUDA_TRAFFIC_H

#include "backends/common/steps.h"

struct traffic {
    uint64_t bytes, launches;
    uint64_t memory_bytes; /* arena and scratch memory */
    bool fused;
};

struct traffic_launch {
    const struct gm_step *step;
    uint64_t bytes, hashed_bytes;
    uint64_t flops; /* the FLOPs of all products, including any that a kernel recomputes */
    /* A tall grid takes several launches, and a batch's later members take none. */
    uint64_t launches;
};

struct traffic_options {
    bool tapped; /* Intermediate values are read out, as for an audit. */
    void (*each)(const struct traffic_launch *launch); /* called for every launch; may be NULL */
};

struct traffic traffic_of(const struct gm_plan *plan, const struct gm_tuning *tuning,
                          const struct traffic_options *options);

/* Returns the tuning of an H100 for the profile tensor25, and otherwise that of an RTX 4090. */
struct gm_tuning traffic_tuning(enum gm_profile profile);
/* Returns the memory plan that such a GPU would make within `limits`, or the nearest possible
   one. */
struct gm_plan *traffic_plan(struct gm_program *program, enum gm_profile profile,
                             enum gm_trace trace, struct gm_plan_limits limits,
                             uint64_t *needed_bytes);

#endif
