/* What the driver reports, as a status and a text; a lost device stays lost. */
#include "backends/cuda/device.h"

enum gm_status gm_cuda_status(unsigned code)
{
    switch (code) {
    case GM_CUDA_SUCCESS:
        return GM_OK;
    case GM_CUDA_ERROR_OUT_OF_MEMORY:
        return GM_NO_MEMORY;
    case GM_CUDA_ERROR_INVALID_IMAGE:
    case GM_CUDA_ERROR_NO_BINARY_FOR_GPU:
    case GM_CUDA_ERROR_INVALID_PTX:
    case GM_CUDA_ERROR_JIT_COMPILER_NOT_FOUND:
    case GM_CUDA_ERROR_UNSUPPORTED_PTX_VERSION:
    case GM_CUDA_ERROR_JIT_COMPILATION_DISABLED:
    case GM_CUDA_ERROR_INSUFFICIENT_LOADER_VERSION:
    case GM_CUDA_ERROR_NOT_SUPPORTED:
        return GM_UNSUPPORTED;
    case GM_CUDA_ERROR_DEVICE_UNAVAILABLE:
    case GM_CUDA_ERROR_NO_DEVICE:
    case GM_CUDA_ERROR_SYSTEM_NOT_READY:
    case GM_CUDA_ERROR_SYSTEM_DRIVER_MISMATCH:
    case GM_CUDA_ERROR_COMPAT_NOT_SUPPORTED_ON_DEVICE:
    case GM_CUDA_ERROR_MPS_CONNECTION_FAILED:
    case GM_CUDA_ERROR_MPS_RPC_FAILURE:
    case GM_CUDA_ERROR_MPS_SERVER_NOT_READY:
    case GM_CUDA_ERROR_MPS_MAX_CLIENTS_REACHED:
    case GM_CUDA_ERROR_MPS_MAX_CONNECTIONS_REACHED:
        return GM_UNAVAILABLE;
    default:
        return GM_INTERNAL;
    }
}

/* After these the context answers every call with the same error until it is gone, after most of
   them until the process is. */
static bool loses_device(unsigned code)
{
    switch (code) {
    case GM_CUDA_ERROR_DEINITIALIZED:
    case GM_CUDA_ERROR_ECC_UNCORRECTABLE:
    case GM_CUDA_ERROR_NVLINK_UNCORRECTABLE:
    case GM_CUDA_ERROR_CONTAINED:
    case GM_CUDA_ERROR_ILLEGAL_ADDRESS:
    case GM_CUDA_ERROR_LAUNCH_TIMEOUT:
    case GM_CUDA_ERROR_CONTEXT_IS_DESTROYED:
    case GM_CUDA_ERROR_ASSERT:
    case GM_CUDA_ERROR_HARDWARE_STACK_ERROR:
    case GM_CUDA_ERROR_ILLEGAL_INSTRUCTION:
    case GM_CUDA_ERROR_MISALIGNED_ADDRESS:
    case GM_CUDA_ERROR_INVALID_ADDRESS_SPACE:
    case GM_CUDA_ERROR_INVALID_PC:
    case GM_CUDA_ERROR_LAUNCH_FAILED:
    case GM_CUDA_ERROR_TENSOR_MEMORY_LEAK:
    case GM_CUDA_ERROR_MPS_RPC_FAILURE:
    case GM_CUDA_ERROR_MPS_CLIENT_TERMINATED:
    case GM_CUDA_ERROR_EXTERNAL_DEVICE:
    case GM_CUDA_ERROR_UNKNOWN:
        return true;
    default:
        return false;
    }
}

static enum gm_status lost(const struct gm_cuda_device *device, struct gm_error *err)
{
    return gm_error_set(err, GM_UNAVAILABLE, "cuda: device %s (%s) is lost: %s said %s",
                        device->info.id, device->info.name, device->lost_call,
                        gm_cuda_code_name(&device->driver, device->lost_code));
}

enum gm_status gm_cuda_check(struct gm_cuda_device *device, unsigned code, const char *call,
                             struct gm_error *err)
{
    if (code == GM_CUDA_SUCCESS)
        return GM_OK;
    if (loses_device(code)) {
        device->lost_code = code;
        device->lost_call = call;
        return lost(device, err);
    }
    return gm_error_set(err, gm_cuda_status(code), "cuda: device %s (%s): %s said %s",
                        device->info.id, device->info.name, call,
                        gm_cuda_code_name(&device->driver, code));
}

enum gm_status gm_cuda_enter(struct gm_cuda_device *device, struct gm_error *err)
{
    if (device->lost_code != 0) {
        (void)device->driver.cuCtxSetCurrent(device->context); /* what is freed belongs to it */
        return lost(device, err);
    }
    GM_CU_TRY(err, device, cuCtxSetCurrent, device->context);
    return GM_OK;
}
