/* A fake CUDA driver that computes and copies nothing. It only counts calls and memory, so the
   host's side of a job of any size runs in seconds. It imitates up to eight RTX 4090s, each of
   which is used by one thread at a time.

   As with NVIDIA's driver, allocations of over 1 MiB take whole pages of 2 MiB, and graphs take
   memory. Work can also be given a duration. Streams and events then keep time, and a thread that
   waits for them sleeps, so the wall time shows which work overlaps. */
#ifndef GM_TESTS_CUDA_COUNTING_H
#define GM_TESTS_CUDA_COUNTING_H

#include <stdint.h>

enum { COUNTING_CARDS_MAX = 8 };

struct counting_calls {
    uint64_t allocations; /* requests for device or pinned memory, including refused ones */
    /* kernels launched directly, captured into graphs, and replayed from graphs */
    uint64_t launched, captured, replayed;
    uint64_t copied_bytes; /* between the card and the host */
    uint64_t waits;        /* how often the host waited for the GPU */
};

struct counting_card {
    /* The test sets the GPU's memory, and the memory that each graph node takes. */
    uint64_t memory_bytes, node_bytes;
    double bus_bytes_per_s; /* set by the test; with 0, copies take no time */
    double launch_s;        /* the duration of the next launch only; set by the test */
    uint64_t used_bytes;
    uint64_t asked_bytes; /* used_bytes without the rounding to pages */
    uint64_t graph_bytes;
    struct counting_calls calls;
    /* The latest pinned block, which still holds only zeros. The test may reset this pointer. */
    const void *untouched;
};

/* Returns a GPU's settings and counters. A GPU exists once the test has given it memory. */
struct counting_card *counting_card(int ordinal);
/* The card of the calling thread's context. */
struct counting_card *counting_current(void);

#endif
