#include "backends/common/share.h"

#include <string.h>

#include "backends/common/select.h"

bool gm_device_is_processor(const struct gm_device_info *device)
{
    return device->cpu_again || strcmp(device->backend, "cpu") == 0;
}

bool gm_device_is_like(const struct gm_device_info *a, const struct gm_device_info *b)
{
    return strcmp(a->backend, b->backend) == 0 && strcmp(a->name, b->name) == 0 &&
           strcmp(a->driver, b->driver) == 0;
}

static uint64_t memory_share(const struct gm_device_info *const *devices, uint32_t count,
                             uint32_t index, uint64_t memory_bytes)
{
    double sum = 0; /* exact enough: a byte more or less is nobody's */
    for (uint32_t i = 0; i < count; i++)
        sum += (double)devices[i]->memory_bytes;
    if (memory_bytes == 0 || count == 1)
        return memory_bytes;
    double part = sum > 0 ? (double)devices[index]->memory_bytes / sum : 1.0 / (double)count;
    uint64_t share = (uint64_t)((double)memory_bytes * part);
    return share > 0 ? share : 1; /* 0 would be no limit */
}

static uint32_t discrete_count(const struct gm_device_info *const *devices, uint32_t count)
{
    uint32_t found = 0;
    for (uint32_t i = 0; i < count; i++)
        found += devices[i]->discrete;
    return found;
}

static uint64_t host_memory_share(const struct gm_device_info *const *devices, uint32_t count,
                                  uint32_t index, uint64_t host_bytes)
{
    const uint32_t discrete = discrete_count(devices, count);
    if (discrete == 0)
        return host_bytes / count;
    return devices[index]->discrete ? host_bytes / discrete : 0;
}

uint64_t gm_device_host_memory_default(const struct gm_device_info *const *devices, uint32_t count,
                                       uint64_t available_bytes, uint64_t reserve_bytes)
{
    if (discrete_count(devices, count) == 0 || available_bytes < reserve_bytes)
        return 0;
    return (available_bytes - reserve_bytes) / 2;
}

struct gm_device_options gm_device_share(const struct gm_device_info *const *devices,
                                         uint32_t count, uint32_t index,
                                         const struct gm_device_options *all)
{
    const struct gm_device_info *device = devices[index];
    struct gm_device_options own = {
        .memory_bytes_max = memory_share(devices, count, index, all->memory_bytes_max),
        .host_memory_bytes = host_memory_share(devices, count, index, all->host_memory_bytes),
        .level = all->level,
    };
    if (!gm_device_is_processor(device))
        return own;
    uint32_t others = 0;
    for (uint32_t i = 0; i < count; i++)
        others += !gm_device_is_processor(devices[i]);
    own.thread_count = all->thread_count;
    if (own.thread_count == 0 && others > 0)
        own.thread_count = device->thread_count > others ? device->thread_count - others : 1;
    return own;
}

uint64_t gm_device_leave_free(const struct gm_device_info *const *devices, uint32_t count,
                              uint32_t index, uint64_t limit_bytes, uint64_t free_bytes,
                              uint64_t reserve_bytes)
{
    uint64_t limit = limit_bytes != 0 ? limit_bytes : devices[index]->memory_bytes;
    uint64_t rest = free_bytes > reserve_bytes ? free_bytes - reserve_bytes : 0;
    uint32_t sharers = 0;
    for (uint32_t i = 0; i < count; i++)
        sharers += i == index || gm_device_same(devices[i], devices[index]);
    return limit < rest / sharers ? limit : rest / sharers;
}

uint64_t gm_device_usable_bytes(uint64_t free_bytes)
{
    const uint64_t reserve_bytes = UINT64_C(384) << 20;
    return free_bytes - (free_bytes / 32 < reserve_bytes ? free_bytes / 32 : reserve_bytes);
}
