/* OpenCL as it is found at run time: types, numbers, and the entry points of a library that may not
   be there. Numbers keep their OpenCL names behind GM_CL_. */
#ifndef GM_OPENCL_API_H
#define GM_OPENCL_API_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct gm_cl_platform;
struct gm_cl_device;
struct gm_cl_context;
struct gm_cl_queue;
struct gm_cl_mem;
struct gm_cl_program;
struct gm_cl_kernel;
struct gm_cl_event;

enum {
    GM_CL_DEVICE_NOT_FOUND = -1,
    GM_CL_DEVICE_NOT_AVAILABLE = -2,
    GM_CL_MEM_OBJECT_ALLOCATION_FAILURE = -4,
    GM_CL_OUT_OF_RESOURCES = -5,
    GM_CL_OUT_OF_HOST_MEMORY = -6,
    GM_CL_BUILD_PROGRAM_FAILURE = -11,
    GM_CL_EXEC_STATUS_ERROR_FOR_EVENTS_IN_WAIT_LIST = -14,
    GM_CL_INVALID_VALUE = -30,
    GM_CL_INVALID_DEVICE = -33,
    GM_CL_INVALID_CONTEXT = -34,
    GM_CL_INVALID_COMMAND_QUEUE = -36,
    GM_CL_INVALID_BUFFER_SIZE = -61,

    GM_CL_PLATFORM_VERSION = 0x0901,
    GM_CL_PLATFORM_NAME = 0x0902,

    GM_CL_DEVICE_TYPE_CPU = 1 << 1,
    GM_CL_DEVICE_TYPE_GPU = 1 << 2,
    GM_CL_DEVICE_TYPE_ACCELERATOR = 1 << 3,

    GM_CL_DEVICE_TYPE = 0x1000,
    GM_CL_DEVICE_MAX_COMPUTE_UNITS = 0x1002,
    GM_CL_DEVICE_MAX_WORK_GROUP_SIZE = 0x1004,
    GM_CL_DEVICE_MAX_MEM_ALLOC_SIZE = 0x1010,
    GM_CL_DEVICE_MEM_BASE_ADDR_ALIGN = 0x1019,
    GM_CL_DEVICE_SINGLE_FP_CONFIG = 0x101B,
    GM_CL_DEVICE_GLOBAL_MEM_SIZE = 0x101F,
    GM_CL_DEVICE_LOCAL_MEM_SIZE = 0x1023,
    GM_CL_DEVICE_ENDIAN_LITTLE = 0x1026,
    GM_CL_DEVICE_AVAILABLE = 0x1027,
    GM_CL_DEVICE_COMPILER_AVAILABLE = 0x1028,
    GM_CL_DEVICE_NAME = 0x102B,
    GM_CL_DRIVER_VERSION = 0x102D,
    GM_CL_DEVICE_EXTENSIONS = 0x1030,
    GM_CL_DEVICE_DOUBLE_FP_CONFIG = 0x1032,
    GM_CL_DEVICE_HOST_UNIFIED_MEMORY = 0x1035,
    GM_CL_DEVICE_NATIVE_VECTOR_WIDTH_FLOAT = 0x103A,
    GM_CL_DEVICE_OPENCL_C_VERSION = 0x103D,
    GM_CL_DEVICE_PARTITION_PROPERTIES = 0x1044,
    GM_CL_DEVICE_PARTITION_BY_COUNTS = 0x1087,
    GM_CL_DEVICE_UUID_KHR = 0x106A,
    GM_CL_DEVICE_PCI_BUS_INFO_KHR = 0x410F,
    /* Of cl_nv_device_attribute_query and cl_amd_device_attribute_query. */
    GM_CL_DEVICE_PCI_BUS_ID_NV = 0x4008,
    GM_CL_DEVICE_PCI_SLOT_ID_NV = 0x4009,
    GM_CL_DEVICE_PCI_DOMAIN_ID_NV = 0x400A,
    GM_CL_DEVICE_TOPOLOGY_AMD = 0x4037,

    GM_CL_FP_DENORM = 1 << 0,
    GM_CL_FP_INF_NAN = 1 << 1,
    GM_CL_FP_ROUND_TO_NEAREST = 1 << 2,
    GM_CL_FP_FMA = 1 << 5,
    GM_CL_FP_CORRECTLY_ROUNDED_DIVIDE_SQRT = 1 << 7,

    GM_CL_MEM_READ_WRITE = 1 << 0,
    GM_CL_MEM_ALLOC_HOST_PTR = 1 << 4,
    GM_CL_MEM_FORCE_HOST_MEMORY_INTEL = 1 << 20,
    GM_CL_MEM_ALLOW_UNRESTRICTED_SIZE_INTEL = 1 << 23,
    GM_CL_MAP_READ = 1 << 0,
    GM_CL_MAP_WRITE = 1 << 1,
    GM_CL_BUFFER_CREATE_TYPE_REGION = 0x1220,

    GM_CL_PROGRAM_BINARY_SIZES = 0x1165,
    GM_CL_PROGRAM_BINARIES = 0x1166,
    GM_CL_PROGRAM_BUILD_LOG = 0x1183,
    GM_CL_KERNEL_WORK_GROUP_SIZE = 0x11B0,
    GM_CL_KERNEL_LOCAL_MEM_SIZE = 0x11B2,
};

struct gm_cl_region {
    size_t origin;
    size_t size;
};

struct gm_opencl_api {
#define GM_CL(result, name, parameters) result(*name) parameters;
#include "backends/opencl/api.def"
#undef GM_CL
    struct gm_cl_queue *home; /* of the device that is opened with it; NULL: none is yet */
};

/* Where a loader is looked for, ended by NULL: the system's search path, then the folders where
   drivers put it that the system does not know of. */
extern const char *const gm_opencl_library_paths[];

/* The library stays loaded to the end of the process, as drivers keep threads that cannot be
   stopped. GM_NOT_FOUND: there is none; GM_UNAVAILABLE: one is there, but lacks a call of
   OpenCL 1.2. */
enum gm_status gm_opencl_api_load(const char *const *paths, struct gm_opencl_api *api,
                                  struct gm_error *err) GM_MUST_USE;

/* "CL_OUT_OF_RESOURCES"; never NULL. */
const char *gm_opencl_code_name(int32_t code);
/* GM_OK for 0. Otherwise the status that fits the code, and a text with call and code:
   GM_NO_MEMORY; GM_INTERNAL where we passed what no caller may; GM_UNAVAILABLE for the rest, which
   is the driver's or the device's doing. CL_OUT_OF_RESOURCES may be either: then the device is
   asked whether it is there. */
enum gm_status gm_opencl_error(const struct gm_opencl_api *api, struct gm_error *err, int32_t code,
                               const char *call);

/* The same as GM_TRY for a call of OpenCL. */
#define GM_CL_TRY(err, api, call, ...)                                                             \
    GM_TRY(gm_opencl_error((api), (err), (api)->call(__VA_ARGS__), #call))

#endif
