/* Under continuous batching, sequences enter and leave the KV cache in any order, so its rows need
   an allocator. A row holds the keys and values of one token.

   This allocator hands out runs of consecutive rows by first fit. It counts the references to each
   run, because all answers to a prompt share the prompt's rows. Runs never overlap or move, and a
   run is free once its last reference is released. The code is pure and touches no device. */
#ifndef GM_ROLLOUT_CACHE_ROWS_H
#define GM_ROLLOUT_CACHE_ROWS_H

#include <stdint.h>

/* At most this many sequences are decoded at a time. Up to this batch size, GPUs dequantize weights
   inside the matmul. */
enum { GM_DECODE_SLOTS_MAX = 64 };

struct gm_cache_run {
    uint32_t first, count; /* A run with a count of 0 is valid, and takes no rows. */
};

struct gm_cache_rows {
    uint32_t size;
    uint32_t count;
    struct gm_cache_held {
        struct gm_cache_run run;
        uint32_t holds;
    } held[2 * GM_DECODE_SLOTS_MAX + 1]; /* The runs are sorted by their first row. */
};

/* Allocates a run with one reference, or returns false if no gap is large enough. */
bool gm_cache_rows_allocate(struct gm_cache_rows *rows, uint32_t count, struct gm_cache_run *out);
void gm_cache_rows_retain(struct gm_cache_rows *rows, struct gm_cache_run run);
void gm_cache_rows_release(struct gm_cache_rows *rows, struct gm_cache_run run);

#endif
