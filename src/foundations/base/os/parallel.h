/* Shares a loop among threads that exist only for it. This suits work on the host that takes
   milliseconds, such as quantizing or hashing a tensor. */
#ifndef GM_BASE_OS_PARALLEL_H
#define GM_BASE_OS_PARALLEL_H

#include <stdint.h>

#include "foundations/base/status.h"

typedef enum gm_status gm_parallel_item(void *ctx, uint64_t index, struct gm_error *err);

/* Calls `item` for each index below `item_count`, on at most `thread_count` threads, of which the
   caller's is one. Returns the failure with the lowest index. Later items may then be left out. */
enum gm_status gm_parallel_run(uint32_t thread_count, uint64_t item_count, gm_parallel_item *item,
                               void *ctx, struct gm_error *err) GM_MUST_USE;

#endif
