/* What of a device's memory nobody uses now, for owners who want some of it left free. */
#ifndef GM_HW_MEMORY_H
#define GM_HW_MEMORY_H

#include <stdbool.h>

#include "backends/common/backend.h"

/* Of a processor the machine's, from `proc`/meminfo; of a GPU what NVML or amdgpu's files in `sys`
   say. Where nobody says, all of it. "/proc" and "/sys"; other folders in tests. */
uint64_t gm_hw_memory_free(const struct gm_device_info *device, const char *proc, const char *sys);

/* False where there is no NVML, or no such device for it. */
bool gm_hw_nvml_memory_free(const struct gm_device_info *device, uint64_t *out_bytes);
/* This subtracts what Windows counts for all programs, and is false on other systems. */
bool gm_hw_wddm_memory_free(const struct gm_device_info *device, uint64_t *out_bytes);

#endif
