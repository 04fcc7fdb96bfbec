/* Compiled, never run: our declarations of OpenCL against those of Khronos. */
#define CL_TARGET_OPENCL_VERSION 120
#define CL_USE_DEPRECATED_OPENCL_1_2_APIS
#include <CL/cl.h>
#include <CL/cl_ext.h>

/* Our names for the handles, so that pointers to them are the same types. */
#define gm_cl_platform _cl_platform_id
#define gm_cl_device   _cl_device_id
#define gm_cl_context  _cl_context
#define gm_cl_queue    _cl_command_queue
#define gm_cl_mem      _cl_mem
#define gm_cl_program  _cl_program
#define gm_cl_kernel   _cl_kernel
#define gm_cl_event    _cl_event
#include "backends/opencl/api.h"

#define GM_CL(result, name, parameters)                                                            \
    _Static_assert(_Generic(&name, result(*) parameters : 1, default : 0), #name);
#include "backends/opencl/api.def"
#undef GM_CL

#define SAME(name) _Static_assert((long long)GM_##name == (long long)(name), #name)

SAME(CL_DEVICE_NOT_FOUND);
SAME(CL_DEVICE_NOT_AVAILABLE);
SAME(CL_MEM_OBJECT_ALLOCATION_FAILURE);
SAME(CL_OUT_OF_RESOURCES);
SAME(CL_OUT_OF_HOST_MEMORY);
SAME(CL_BUILD_PROGRAM_FAILURE);
SAME(CL_EXEC_STATUS_ERROR_FOR_EVENTS_IN_WAIT_LIST);
SAME(CL_INVALID_VALUE);
SAME(CL_INVALID_DEVICE);
SAME(CL_INVALID_CONTEXT);
SAME(CL_INVALID_COMMAND_QUEUE);
SAME(CL_INVALID_BUFFER_SIZE);
SAME(CL_PLATFORM_VERSION);
SAME(CL_PLATFORM_NAME);
SAME(CL_DEVICE_TYPE_CPU);
SAME(CL_DEVICE_TYPE_GPU);
SAME(CL_DEVICE_TYPE_ACCELERATOR);
SAME(CL_DEVICE_TYPE);
SAME(CL_DEVICE_MAX_COMPUTE_UNITS);
SAME(CL_DEVICE_MAX_WORK_GROUP_SIZE);
SAME(CL_DEVICE_MAX_MEM_ALLOC_SIZE);
SAME(CL_DEVICE_MEM_BASE_ADDR_ALIGN);
SAME(CL_DEVICE_SINGLE_FP_CONFIG);
SAME(CL_DEVICE_GLOBAL_MEM_SIZE);
SAME(CL_DEVICE_ENDIAN_LITTLE);
SAME(CL_DEVICE_AVAILABLE);
SAME(CL_DEVICE_COMPILER_AVAILABLE);
SAME(CL_DEVICE_NAME);
SAME(CL_DRIVER_VERSION);
SAME(CL_DEVICE_EXTENSIONS);
SAME(CL_DEVICE_DOUBLE_FP_CONFIG);
SAME(CL_DEVICE_NATIVE_VECTOR_WIDTH_FLOAT);
SAME(CL_DEVICE_OPENCL_C_VERSION);
SAME(CL_DEVICE_PARTITION_PROPERTIES);
SAME(CL_DEVICE_PARTITION_BY_COUNTS);
SAME(CL_DEVICE_UUID_KHR);
SAME(CL_DEVICE_PCI_BUS_INFO_KHR);
SAME(CL_DEVICE_TOPOLOGY_AMD);
SAME(CL_FP_DENORM);
SAME(CL_FP_INF_NAN);
SAME(CL_FP_ROUND_TO_NEAREST);
SAME(CL_FP_FMA);
SAME(CL_FP_CORRECTLY_ROUNDED_DIVIDE_SQRT);
SAME(CL_MEM_READ_WRITE);
SAME(CL_MEM_ALLOC_HOST_PTR);
SAME(CL_MEM_FORCE_HOST_MEMORY_INTEL);
SAME(CL_MAP_READ);
SAME(CL_MAP_WRITE);
SAME(CL_BUFFER_CREATE_TYPE_REGION);
SAME(CL_PROGRAM_BINARY_SIZES);
SAME(CL_PROGRAM_BINARIES);
SAME(CL_PROGRAM_BUILD_LOG);
SAME(CL_KERNEL_WORK_GROUP_SIZE);
SAME(CL_KERNEL_LOCAL_MEM_SIZE);
SAME(CL_DEVICE_LOCAL_MEM_SIZE);

_Static_assert(sizeof(struct gm_cl_region) == sizeof(cl_buffer_region), "region");
_Static_assert(offsetof(struct gm_cl_region, size) == offsetof(cl_buffer_region, size), "region");
