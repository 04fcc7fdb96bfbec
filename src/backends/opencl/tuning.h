/* The table of tile sizes by device, tuning.def. */
#ifndef GM_OPENCL_TUNING_H
#define GM_OPENCL_TUNING_H

#include "backends/common/tuning.h"

/* `native`: floats in the device's own vectors, 0 where it does not say. Sets what the table holds;
   kind and compute_units are the caller's. */
void gm_opencl_tuning_find(const char *device_name, uint32_t native, struct gm_tuning *tuning);

#endif
