/* The calls that an OpenCL loader must have, but that nobody reaches without a context. The five
   that integrated.c defines are renamed here. */
#include <stdlib.h>

#include "fake.h"

#define clGetPlatformIDs  unused_platforms
#define clGetDeviceIDs    unused_devices
#define clGetPlatformInfo unused_platform_info
#define clGetDeviceInfo   unused_device_info
#define clCreateContext   unused_context

#define GM_CL(result, name, parameters)                                                            \
    FAKE_EXPORT void name(void);                                                                   \
    void name(void)                                                                                \
    {                                                                                              \
        abort();                                                                                   \
    }
#include "backends/opencl/api.def"
