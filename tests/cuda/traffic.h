/* What a program's launches move, worked out from their arguments, so that it costs nothing at any
   size: for each launch the distinct bytes of device memory that it reads, and those that it
   writes. test_touches.c holds this to what the kernels do. */
#ifndef GM_TESTS_CUDA_TRAFFIC_H
#define GM_TESTS_CUDA_TRAFFIC_H

#include "backend/tuning.h"
#include "core/plan.h"

struct traffic {
    uint64_t bytes, launches;
    uint64_t memory_bytes; /* arena and scratch memory */
};

struct traffic traffic_of(const struct gm_plan *plan, const struct gm_tuning *tuning);

#endif
