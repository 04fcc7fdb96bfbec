/* NVML, for what the driver's own calls do not tell: the version that people know a driver by. */
#ifndef GM_CUDA_API_NVML_H
#define GM_CUDA_API_NVML_H

#include <stddef.h>

#include "foundations/base/status.h"

enum { GM_NVML_SUCCESS = 0 };

struct gm_cuda_nvml {
#define GM_NVML(name, parameters) unsigned(*name) parameters;
#include "backends/cuda/api/nvml.def"
#undef GM_NVML
};

/* "580.82.07" into `out`; "" where NVML is not there or does not know. */
void gm_cuda_driver_version(char *out, size_t size);

#endif
