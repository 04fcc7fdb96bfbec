/* Which rows of a KV cache are in use. A run of rows is free again once nobody holds it. Pure. */
#ifndef GM_ROLLOUT_CACHE_ROWS_H
#define GM_ROLLOUT_CACHE_ROWS_H

#include <stdbool.h>
#include <stdint.h>

/* Sequences that are decoded at a time. Up to here GPUs decode quantized weights inside the matmul.
 */
enum { GM_DECODE_SLOTS_MAX = 64 };

struct gm_cache_run {
    uint32_t first, count; /* an empty one needs no rows */
};

struct gm_cache_rows {
    uint32_t size;
    uint32_t count;
    struct gm_cache_held {
        struct gm_cache_run run;
        uint32_t holds;
    } held[2 * GM_DECODE_SLOTS_MAX + 1]; /* ascending */
};

/* The first gap that is large enough, held once. False: there is none. */
bool gm_cache_rows_take(struct gm_cache_rows *rows, uint32_t count, struct gm_cache_run *out);
void gm_cache_rows_hold(struct gm_cache_rows *rows, struct gm_cache_run run);
void gm_cache_rows_release(struct gm_cache_rows *rows, struct gm_cache_run run);

#endif
