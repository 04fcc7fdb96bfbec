/* Linux has no GPU usage counters that all vendors share, so these are stubs. hw/sensors.h asks
   each vendor's driver instead. */
#include "foundations/base/os/gpu_counters.h"

#include <stddef.h>

bool gm_gpu_memory_is_paged(void)
{
    return false;
}

struct gm_gpu_counters *gm_gpu_counters_open(const char *pci)
{
    (void)pci;
    return NULL;
}

void gm_gpu_counters_close(struct gm_gpu_counters *counters)
{
    (void)counters;
}

bool gm_gpu_counters_read(struct gm_gpu_counters *counters,
                          void (*take)(void *ctx, const struct gm_gpu_count *count), void *ctx)
{
    (void)counters, (void)take, (void)ctx;
    return false;
}
