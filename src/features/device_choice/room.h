/* Decides how much memory each device may use, from the owner's limits and from what is free when
   the device is opened. The memory planner fills the limit before it recomputes activations, so a
   limit that is too high gets the process killed. The limit never changes a job's results. */
#ifndef GM_DEVICE_CHOICE_ROOM_H
#define GM_DEVICE_CHOICE_ROOM_H

#include "backends/common/backend.h"

/* The limits that the machine's owner sets for all devices together. */
struct gm_room_limits {
    struct gm_device_options all;
    bool host_memory_auto; /* The GPUs' limit on pinned memory is derived from the available RAM. */
    uint64_t reserve_bytes;
    /* True if the devices run other people's jobs, in which case the CPU too uses only the RAM that
       is available. The owner's own job may take all of the machine. */
    bool offered;
};

/* The memory that is free at this moment. */
struct gm_room_free {
    uint64_t ram_bytes; /* Free RAM, within this process's cgroup limits. */
    uint64_t own_bytes; /* Free dedicated memory of the device. */
    bool paged; /* The driver pages device memory out to RAM, and so refuses no allocation. */
};

/* Whether the device's tensors are in the machine's RAM: the CPU, or an integrated GPU. */
bool gm_room_device_uses_ram(const struct gm_device_info *device);

/* Returns how much of `ram_bytes` tensors may use. The rest is kept for the process itself and for
   the drivers of `gpu_count` GPUs. */
uint64_t gm_room_ram_usable_bytes(uint64_t ram_bytes, uint32_t gpu_count);

/* Computes the share of memory and threads for device `index` of `count`. Returns false if no
   memory is left for it. */
bool gm_room_share_compute(const struct gm_device_info *const *devices, uint32_t count,
                           uint32_t index, const struct gm_room_limits *limits,
                           struct gm_room_free is_free, struct gm_device_options *out) GM_MUST_USE;

/* These two ask the system for the fields of struct gm_room_free. */
uint64_t gm_room_ram_free_bytes(void);
uint64_t gm_room_dedicated_free_bytes(const struct gm_device_info *device,
                                      const struct gm_room_limits *limits);

#endif
