/* Device memory, counted against what the owner allowed. */
#include <inttypes.h>

#include "backends/cuda/device.h"

static enum gm_status no_memory(struct gm_cuda_device *device, uint64_t size_bytes,
                                const char *what, struct gm_error *err)
{
    size_t left = 0;
    size_t total = 0;
    if (device->driver.cuMemGetInfo_v2(&left, &total) != GM_CUDA_SUCCESS)
        left = total = 0;
    return gm_error_set(err, GM_NO_MEMORY,
                        "cuda: device %s has no memory for a %s of %" PRIu64
                        " bytes; %zu of its %zu bytes are free",
                        device->info.id, what, size_bytes, left, total);
}

enum gm_status gm_cuda_memory_new(struct gm_cuda_device *device, uint64_t size_bytes,
                                  const char *what, unsigned long long *out, struct gm_error *err)
{
    *out = 0;
    if (size_bytes == 0)
        return GM_OK;
    uint64_t left = device->memory_bytes_max - device->memory_bytes_used;
    if (size_bytes > left)
        return gm_error_set(err, GM_LIMIT,
                            "cuda: a %s of %" PRIu64 " bytes is more than the %" PRIu64
                            " left of the %" PRIu64 " bytes allowed on device %s",
                            what, size_bytes, left, device->memory_bytes_max, device->info.id);
    gm_cuda_graphs_trim(device, left - size_bytes);
    unsigned code;
    do
        code = device->driver.cuMemAlloc_v2(out, (size_t)size_bytes);
    while (gm_cuda_graphs_yield(device, code));
    if (code == GM_CUDA_ERROR_OUT_OF_MEMORY)
        return no_memory(device, size_bytes, what, err);
    GM_TRY(gm_cuda_check(device, code, "cuMemAlloc", err));
    device->memory_bytes_used += size_bytes;
    return GM_OK;
}

void gm_cuda_memory_free(struct gm_cuda_device *device, unsigned long long address,
                         uint64_t size_bytes)
{
    if (address == 0)
        return;
    (void)device->driver.cuMemFree_v2(address); /* a lost device has no use for it */
    device->memory_bytes_used -= size_bytes;
}
