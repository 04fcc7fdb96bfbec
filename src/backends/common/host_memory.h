/* Tracks how much host memory a device's buffers use, in the same way for every backend. */
#ifndef GM_BACKENDS_COMMON_HOST_MEMORY_H
#define GM_BACKENDS_COMMON_HOST_MEMORY_H

#include <inttypes.h>

#include "foundations/base/status.h"

struct gm_host_memory {
    uint64_t bytes_max;
    uint64_t bytes_used;
};

/* Counts the bytes as used, or returns GM_LIMIT. */
GM_MUST_USE static inline enum gm_status gm_host_memory_take(struct gm_host_memory *memory,
                                                             uint64_t size_bytes,
                                                             struct gm_error *err)
{
    const uint64_t left = memory->bytes_max - memory->bytes_used;
    if (size_bytes > left)
        return gm_error_set(err, GM_LIMIT,
                            "a host buffer of %" PRIu64 " bytes is more than the %" PRIu64
                            " left of the %" PRIu64 " bytes of host memory allowed",
                            size_bytes, left, memory->bytes_max);
    memory->bytes_used += size_bytes;
    return GM_OK;
}

#endif
