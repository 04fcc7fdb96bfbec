/* A CUDA driver that computes and copies nothing. It only counts calls and memory, so the host's
   side of a job of any size runs in seconds. It plays up to eight RTX 4090s, each for one thread at
   a time.

   As with NVIDIA's, allocations of over 1 MiB take whole pages of 2 MiB, and graphs take memory.

   Work can also be given a duration. Streams and events then keep time, and a thread that waits for
   them sleeps, so the clock shows what overlaps and what does not. */
#ifndef GM_TESTS_CUDA_COUNTING_H
#define GM_TESTS_CUDA_COUNTING_H

#include <stdint.h>

enum { COUNTING_CARDS_MAX = 8 };

struct counting_calls {
    uint64_t allocations;                  /* on the device or pinned, granted or not */
    uint64_t launched, captured, replayed; /* kernels */
    uint64_t copied_bytes;                 /* between the card and the host */
    uint64_t waits;                        /* of the host for the card */
};

struct counting_card {
    uint64_t memory_bytes, node_bytes; /* set by the test */
    double bus_bytes_per_s;            /* likewise; 0: copies take no time */
    double launch_s;                   /* likewise, for the next launch alone */
    uint64_t used_bytes;
    uint64_t asked_bytes; /* the same without the rounding */
    uint64_t graph_bytes;
    struct counting_calls calls;
    const void *untouched; /* the last pinned block, which holds zeros; the test may forget it */
};

/* The cards that are given memory exist. */
struct counting_card *counting_card(int ordinal);
/* The card of the calling thread's context. */
struct counting_card *counting_current(void);

#endif
