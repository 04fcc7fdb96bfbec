/* The same for NVML, whose header comes with the driver's development files. */
#include <nvml.h>

#include "backends/cuda/api/api_nvml.h"

#define GM_NVML(name, parameters)                                                                  \
    _Static_assert(__builtin_types_compatible_p(__typeof__(name), unsigned parameters), #name);
#include "backends/cuda/api/nvml.def"
#undef GM_NVML
_Static_assert((unsigned)GM_NVML_SUCCESS == (unsigned)NVML_SUCCESS, "NVML_SUCCESS");
