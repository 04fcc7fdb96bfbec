/* What each of several devices that work at once gets of what the owner allows them together. */
#ifndef GM_BACKENDS_COMMON_SHARE_H
#define GM_BACKENDS_COMMON_SHARE_H

#include "backends/common/backend.h"

/* It is the machine's own processor, through whichever backend. */
bool gm_device_is_processor(const struct gm_device_info *device);

/* Whether they are the same model under the same driver, and so can share a step evenly. */
bool gm_device_is_like(const struct gm_device_info *a, const struct gm_device_info *b);

/* The options for device `index` of `count`. Memory is divided in proportion to what each has; no
   limit stays none. Threads are the processor's alone: all that `all` says, or, where it leaves the
   number open and other devices work beside it, one less for each of these, which feeds it, but at
   least one. Host memory is divided equally among discrete GPUs, or among all if none is. */
struct gm_device_options gm_device_share(const struct gm_device_info *const *devices,
                                         uint32_t count, uint32_t index,
                                         const struct gm_device_options *all);

/* The host memory that the GPUs may pin together when the owner has not said: half of what is
   available to this process beyond `reserve_bytes`. Pinned memory cannot be swapped out. */
uint64_t gm_device_host_memory_default(const struct gm_device_info *const *devices, uint32_t count,
                                       uint64_t available_bytes, uint64_t reserve_bytes);

/* The limit of device `index` when `reserve_bytes` of what is free on it now are to stay free;
   `limit_bytes` is the limit so far, 0 for none. Devices that are one piece of hardware divide the
   rest. 0: there is no rest. */
uint64_t gm_device_leave_free(const struct gm_device_info *const *devices, uint32_t count,
                              uint32_t index, uint64_t limit_bytes, uint64_t free_bytes,
                              uint64_t reserve_bytes);

/* What plans may count on of a GPU's free memory. The driver needs some for graphs and the kernels'
   own memory, and a desktop grows. Under WSL2 an excess is not refused, but spills into RAM. */
uint64_t gm_device_usable_bytes(uint64_t free_bytes);

#endif
