/* The calls of libnvidia-ml.so.1. */
#include <stdio.h>

#include "backends/cuda/api/api_nvml.h"
#include "fake.h"

#define GM_NVML(name, parameters) FAKE_EXPORT unsigned name parameters;
#include "backends/cuda/api/nvml.def"
#undef GM_NVML

unsigned nvmlInit_v2(void)
{
    return 0;
}

unsigned nvmlShutdown(void)
{
    return 0;
}

unsigned nvmlSystemGetDriverVersion(char *version, unsigned size)
{
    snprintf(version, size, "580.00.fake");
    return 0;
}
