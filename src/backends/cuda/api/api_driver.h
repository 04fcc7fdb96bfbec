/* The CUDA driver as it is found at run time: its numbers, and the entry points of a library that
   may not be there. Numbers keep their names behind GM_. */
#ifndef GM_CUDA_API_DRIVER_H
#define GM_CUDA_API_DRIVER_H

#include <stddef.h>
#include <stdint.h>

#include "foundations/base/status.h"

struct CUDA_MEMCPY2D_st; /* struct gm_cuda_rows */
struct CUctx_st;
struct CUevent_st;
struct CUfunc_st;
struct CUgraphExec_st;
struct CUgraph_st;
struct CUmod_st;
struct CUstream_st;
struct CUuuid_st; /* GM_CU_UUID_BYTES bytes */

enum {
    GM_CUDA_SUCCESS = 0,
    GM_CUDA_ERROR_OUT_OF_MEMORY = 2,
    GM_CUDA_ERROR_DEINITIALIZED = 4,
    GM_CUDA_ERROR_DEVICE_UNAVAILABLE = 46,
    GM_CUDA_ERROR_NO_DEVICE = 100,
    GM_CUDA_ERROR_INVALID_IMAGE = 200,
    GM_CUDA_ERROR_NO_BINARY_FOR_GPU = 209,
    GM_CUDA_ERROR_ECC_UNCORRECTABLE = 214,
    GM_CUDA_ERROR_INVALID_PTX = 218,
    GM_CUDA_ERROR_NVLINK_UNCORRECTABLE = 220,
    GM_CUDA_ERROR_JIT_COMPILER_NOT_FOUND = 221,
    GM_CUDA_ERROR_UNSUPPORTED_PTX_VERSION = 222,
    GM_CUDA_ERROR_JIT_COMPILATION_DISABLED = 223,
    GM_CUDA_ERROR_CONTAINED = 226,
    GM_CUDA_ERROR_INSUFFICIENT_LOADER_VERSION = 227,
    GM_CUDA_ERROR_NOT_FOUND = 500,
    GM_CUDA_ERROR_ILLEGAL_ADDRESS = 700,
    GM_CUDA_ERROR_LAUNCH_OUT_OF_RESOURCES = 701,
    GM_CUDA_ERROR_LAUNCH_TIMEOUT = 702,
    GM_CUDA_ERROR_CONTEXT_IS_DESTROYED = 709,
    GM_CUDA_ERROR_ASSERT = 710,
    GM_CUDA_ERROR_HARDWARE_STACK_ERROR = 714,
    GM_CUDA_ERROR_ILLEGAL_INSTRUCTION = 715,
    GM_CUDA_ERROR_MISALIGNED_ADDRESS = 716,
    GM_CUDA_ERROR_INVALID_ADDRESS_SPACE = 717,
    GM_CUDA_ERROR_INVALID_PC = 718,
    GM_CUDA_ERROR_LAUNCH_FAILED = 719,
    GM_CUDA_ERROR_TENSOR_MEMORY_LEAK = 721,
    GM_CUDA_ERROR_NOT_SUPPORTED = 801,
    GM_CUDA_ERROR_SYSTEM_NOT_READY = 802,
    GM_CUDA_ERROR_SYSTEM_DRIVER_MISMATCH = 803,
    GM_CUDA_ERROR_COMPAT_NOT_SUPPORTED_ON_DEVICE = 804,
    GM_CUDA_ERROR_MPS_CONNECTION_FAILED = 805,
    GM_CUDA_ERROR_MPS_RPC_FAILURE = 806,
    GM_CUDA_ERROR_MPS_SERVER_NOT_READY = 807,
    GM_CUDA_ERROR_MPS_MAX_CLIENTS_REACHED = 808,
    GM_CUDA_ERROR_MPS_MAX_CONNECTIONS_REACHED = 809,
    GM_CUDA_ERROR_MPS_CLIENT_TERMINATED = 810,
    GM_CUDA_ERROR_EXTERNAL_DEVICE = 911,
    GM_CUDA_ERROR_UNKNOWN = 999,

    GM_CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT = 16,
    GM_CU_DEVICE_ATTRIBUTE_INTEGRATED = 18,
    GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR = 75,
    GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR = 76,
    GM_CU_FUNC_ATTRIBUTE_MAX_DYNAMIC_SHARED_SIZE_BYTES = 8,

    GM_CU_CTX_SCHED_BLOCKING_SYNC = 4,
    GM_CU_STREAM_NON_BLOCKING = 1,
    GM_CU_EVENT_BLOCKING_SYNC = 1,
    GM_CU_EVENT_DISABLE_TIMING = 2,
    GM_CU_STREAM_CAPTURE_MODE_THREAD_LOCAL = 1,
    GM_CU_MEMORYTYPE_HOST = 1,
    GM_CU_MEMORYTYPE_DEVICE = 2,
};

/* One side of a copy of pieces of rows, and the copy. */
struct gm_cuda_rows_side {
    size_t first_byte, first_row;
    unsigned memory_type;
    void *host;
    unsigned long long device;
    void *array;
    size_t pitch_bytes;
};
struct gm_cuda_rows {
    struct gm_cuda_rows_side source, target;
    size_t width_bytes, row_count;
};

enum {
    GM_CU_UUID_BYTES = 16,
    /* The first with every call of driver.def: CUDA 11.4, driver 470. */
    GM_CUDA_VERSION_MIN = 11040,
    /* Of a launch; the other directions allow more than any tensor has. */
    GM_CUDA_GRID_ROWS_MAX = 65535,
    GM_CUDA_GRID_COLUMNS_MAX = 2147483647,
};

struct gm_cuda_driver {
#define GM_CU(name, parameters) unsigned(*name) parameters;
#include "backends/cuda/api/driver.def"
#undef GM_CU
};

/* Finds the driver and starts it. GM_NOT_FOUND: there is none. GM_UNSUPPORTED: it is too old.
   GM_UNAVAILABLE: it is there and does not work, and the text says what it said. */
enum gm_status gm_cuda_driver_load(struct gm_cuda_driver *driver, struct gm_error *err) GM_MUST_USE;

/* "CUDA_ERROR_OUT_OF_MEMORY", with the remedy where the name tells nothing; never NULL. */
const char *gm_cuda_code_name(const struct gm_cuda_driver *driver, unsigned code);

#endif
