#include "features/device_choice/room.h"

#include <string.h>

#include "backends/common/share.h"
#include "backends/cpu/memory.h"
#include "backends/registry.h"
#include "features/device_choice/device.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/gpu_counters.h"
#include "training/hw/memory.h"

/* RAM that is set aside for the process beyond its tensors. A worker that planned for 8.74 GB
   peaked at 9.10 GB (bench/results/cpu.md). */
#define PROCESS_BYTES (UINT64_C(512) << 20)
#define DRIVER_BYTES  (UINT64_C(256) << 20)
#define CONTEXT_BYTES (UINT64_C(384) << 20)

/* Under OpenCL, a dedicated GPU that cannot use pinned memory is not marked `discrete`, so it is
   recognized by its nonzero speed rank. */
bool gm_room_device_uses_ram(const struct gm_device_info *device)
{
    return gm_device_is_processor(device) ||
           (!device->discrete && (gm_device_is_cuda(device) || device->speed_rank == 0));
}

uint64_t gm_room_ram_usable_bytes(uint64_t ram_bytes, uint32_t gpu_count)
{
    /* The overhead is capped at a quarter of the RAM, since a small container runs small jobs. */
    return ram_bytes -
           gm_u64_min(PROCESS_BYTES + gpu_count * DRIVER_BYTES + ram_bytes / 32, ram_bytes / 4);
}

/* Returns the share of each device that computes in RAM. These devices split equally what is left
   after the process's overhead and the pinned memory. */
static uint64_t device_ram_share_bytes(const struct gm_device_info *const *devices, uint32_t count,
                                       uint64_t ram_bytes, uint64_t pinned_bytes)
{
    uint32_t gpu_count = 0, sharer_count = 0;
    bool pins = false;
    for (uint32_t i = 0; i < count; i++) {
        gpu_count += !gm_device_is_processor(devices[i]);
        sharer_count += gm_room_device_uses_ram(devices[i]);
        pins |= devices[i]->discrete;
    }
    const uint64_t usable_bytes = gm_room_ram_usable_bytes(ram_bytes, gpu_count);
    /* Without a discrete GPU, --host-memory is the same RAM again, and must not take all of it. */
    if (!pins)
        pinned_bytes = gm_u64_min(pinned_bytes, usable_bytes / 2);
    return gm_u64_saturating_sub(usable_bytes, pinned_bytes) / gm_u64_max(sharer_count, 1);
}

/* Returns whether the device is limited to its share of the available RAM. An integrated CUDA
   device always is, because its driver hangs the machine rather than refuse memory. */
static bool is_limited_to_ram_share(const struct gm_device_info *device,
                                    const struct gm_room_limits *limits)
{
    if (!gm_room_device_uses_ram(device))
        return false;
    return gm_device_is_cuda(device) || (limits->all.memory_bytes_max == 0 &&
                                         (limits->offered || !gm_device_is_processor(device)));
}

/* Returns the GPU memory that is usable without paging. Windows silently begins to page before a
   GPU is full, so a sixteenth of it stays free beside the driver's context, even with --memory. */
static uint64_t unpaged_bytes(const struct gm_device_info *device, uint64_t free_bytes)
{
    return gm_u64_saturating_sub(gm_u64_min(free_bytes, device->memory_bytes),
                                 CONTEXT_BYTES + device->memory_bytes / 16);
}

bool gm_room_share_compute(const struct gm_device_info *const *devices, uint32_t count,
                           uint32_t index, const struct gm_room_limits *limits,
                           struct gm_room_free is_free, struct gm_device_options *out)
{
    const struct gm_device_info *device = devices[index];
    const uint64_t reserve_bytes = limits->reserve_bytes;
    struct gm_device_options all = limits->all;
    if (limits->host_memory_auto)
        all.host_memory_bytes =
            gm_device_host_memory_default(devices, count, is_free.ram_bytes, reserve_bytes);
    *out = gm_device_share(devices, count, index, &all);
    const uint64_t given_bytes = out->memory_bytes_max;
    if (is_limited_to_ram_share(device, limits)) {
        const uint64_t part_bytes = device_ram_share_bytes(
            devices, count, gm_u64_saturating_sub(is_free.ram_bytes, reserve_bytes),
            all.host_memory_bytes);
        /* The firmware may have set aside more for an integrated GPU than the system has left. */
        const uint64_t own_bytes =
            gm_u64_saturating_sub(gm_device_usable_bytes(is_free.own_bytes), reserve_bytes);
        out->memory_bytes_max = gm_u64_min(given_bytes != 0 ? given_bytes : device->memory_bytes,
                                           gm_u64_max(part_bytes, own_bytes));
    } else if (is_free.paged && !gm_room_device_uses_ram(device)) {
        out->memory_bytes_max =
            gm_device_leave_free(devices, count, index, given_bytes,
                                 unpaged_bytes(device, is_free.own_bytes), reserve_bytes);
    } else if (reserve_bytes != 0) {
        const uint64_t free_bytes =
            gm_u64_max(is_free.own_bytes, gm_room_device_uses_ram(device) ? is_free.ram_bytes : 0);
        out->memory_bytes_max =
            gm_device_leave_free(devices, count, index, given_bytes, free_bytes, reserve_bytes);
    } else if (given_bytes == 0 && !gm_room_device_uses_ram(device) && !gm_device_is_cuda(device)) {
        out->memory_bytes_max =
            gm_device_usable_bytes(gm_u64_min(is_free.own_bytes, device->memory_bytes));
    } else {
        return true; /* Without a limit, a CUDA device queries its free memory when it opens. */
    }
    return out->memory_bytes_max != 0;
}

/* ---- asking the system ---- */

uint64_t gm_room_ram_free_bytes(void)
{
    const struct gm_device_info host = {.backend = "cpu",
                                        .memory_bytes = gm_cpu_memory_limit_bytes()};
    return gm_u64_min(gm_hw_memory_free(&host, "/proc", "/sys"),
                      gm_cpu_memory_groups_free_bytes("/proc/self/cgroup", "/sys/fs/cgroup"));
}

uint64_t gm_room_dedicated_free_bytes(const struct gm_device_info *device,
                                      const struct gm_room_limits *limits)
{
    struct gm_device_info asked = *device;
    struct gm_device *opened;
    if (gm_device_is_processor(device) || (gm_device_is_cuda(device) && !device->discrete))
        return 0;
    /* Only a CUDA context can tell how much memory is left once it exists, and it needs no NVML. It
       is not asked where GPU memory is paged, since it may count other programs' memory as free
       there. */
    if (gm_device_is_cuda(device) && limits->reserve_bytes != 0 && !gm_gpu_memory_is_paged() &&
        gm_device_open_untested(device, &(struct gm_device_options){0}, &opened, NULL) == GM_OK) {
        opened->ops->info(opened, &asked);
        opened->ops->close(opened);
        return asked.memory_bytes;
    }
    if (gm_room_device_uses_ram(device))
        /* An integrated GPU has no dedicated memory unless its driver reports some. */
        asked.memory_bytes = 0;
    return gm_hw_memory_free(&asked, "/proc", "/sys");
}
