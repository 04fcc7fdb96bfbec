/* A CUDA driver that computes and copies nothing. It only counts calls and memory, so the host's
   side of a job of any size runs in seconds. It plays one RTX 4090, for one thread.

   As with NVIDIA's, allocations of over 1 MiB take whole pages of 2 MiB, and graphs take memory. */
#ifndef GM_TESTS_CUDA_COUNTING_H
#define GM_TESTS_CUDA_COUNTING_H

#include <stdint.h>

struct counting_calls {
    uint64_t allocations;                  /* on the device or pinned, granted or not */
    uint64_t launched, captured, replayed; /* kernels */
};

struct counting_card {
    uint64_t memory_bytes, node_bytes; /* set by the test */
    uint64_t used_bytes;
    uint64_t asked_bytes; /* the same without the rounding */
    uint64_t graph_bytes;
    struct counting_calls calls;
};

struct counting_card *counting_card(void);

#endif
