/* How much memory each of several devices may count on, given what the owner allows and what is
   free at the moment when the device is opened. A plan fills its limit before it recomputes, so a
   limit that is too high gets the process killed. The limit never changes a job's bits. */
#ifndef GM_DEVICE_ROOM_H
#define GM_DEVICE_ROOM_H

#include "backend/backend.h"

/* What the owner allows all devices together. */
struct gm_room_limits {
    struct gm_device_options all;
    bool host_memory_auto; /* The GPUs' pinned memory follows what is available. */
    uint64_t reserve_bytes;
    /* The devices are offered to others, so the CPU also keeps to what is available. The owner's
       own job may take all of the machine. */
    bool offered;
};

/* What nobody uses now. */
struct gm_room_free {
    uint64_t ram_bytes; /* under the machine and this process's control groups */
    uint64_t own_bytes; /* of the memory that only this device has */
    bool paged;         /* Its driver pages that memory to RAM, and refuses no allocation. */
};

/* Whether the device's tensors are in the machine's RAM: the CPU, or an integrated GPU. */
bool gm_room_is_ram(const struct gm_device_info *device);

/* What tensors may take of `ram_bytes`. The rest is for the process itself, and for the drivers of
   so many GPUs. */
uint64_t gm_room_ram_usable_bytes(uint64_t ram_bytes, uint32_t gpu_count);

/* Works out the options of device `index` of `count`. Returns false if no memory is left for it. */
bool gm_room_share(const struct gm_device_info *const *devices, uint32_t count, uint32_t index,
                   const struct gm_room_limits *limits, struct gm_room_free is_free,
                   struct gm_device_options *out) GM_MUST_USE;

/* These two ask the system for the fields of struct gm_room_free. */
uint64_t gm_room_ram_free_bytes(void);
uint64_t gm_room_own_free_bytes(const struct gm_device_info *device,
                                const struct gm_room_limits *limits);

#endif
