#include "backends/cuda/fast.h"
#include "backends/cuda/library.h"

#include <stdio.h>

#include "backends/cuda/fast_device.h"
#include "foundations/base/mem.h"

static const double TERMS_TIMED_MIN = 0x1p33; /* some 20 us of a large GPU */

/* The library says little; whether the device is lost the driver tells. */
enum gm_status gm_cuda_lt_check(struct gm_cuda_device *device, unsigned code, const char *call,
                                struct gm_error *err)
{
    if (code == GM_CUBLAS_STATUS_SUCCESS)
        return GM_OK;
    size_t left, total;
    GM_CU_TRY(err, device, cuMemGetInfo_v2, &left, &total);
    enum gm_status status = code == GM_CUBLAS_STATUS_ALLOC_FAILED ? GM_NO_MEMORY : GM_INTERNAL;
    return gm_error_set(err, status, "cuda: device %s (%s): %s returned %u", device->info.id,
                        device->info.name, call, code);
}

/* A library that is missing, or does not start, is done without once and for all, and said. */
static enum gm_status fast_open(struct gm_cuda_device *device, struct gm_error *err)
{
    struct gm_cuda_fast *fast = device->fast;
    fast->terms_timed_min = TERMS_TIMED_MIN;
    if (gm_cuda_lt_load(&fast->lt, &fast->handle, NULL) != GM_OK) {
        if (device->base.reason[0] == '\0') /* else it is said already, or worse is */
            snprintf(device->base.reason, sizeof device->base.reason,
                     "%s: no " GM_CUDA_LT_NAMES " starts, so it multiplies as %s does",
                     gm_profile_name(GM_PROFILE_FAST), gm_profile_name(device->base.cores));
        return GM_OK;
    }
    return gm_cuda_memory_new(device, GM_CUDA_WORKSPACE_BYTES, "workspace", &fast->workspace, err);
}

enum gm_status gm_cuda_fast_need(struct gm_cuda_device *device, struct gm_error *err)
{
    if (device->fast == NULL) {
        device->fast = gm_mem_new(1, sizeof *device->fast);
        if (device->fast == NULL)
            return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for a library's record");
        enum gm_status status = fast_open(device, err);
        if (status != GM_OK) {
            gm_cuda_fast_free(device);
            return status;
        }
    }
    if (device->fast->handle == NULL)
        return gm_error_set(err, GM_UNAVAILABLE, "cuda: there is no cuBLASLt");
    return GM_OK;
}

bool gm_cuda_fast_absent(const struct gm_cuda_device *device)
{
    return device->fast != NULL && device->fast->handle == NULL;
}

void gm_cuda_fast_free(struct gm_cuda_device *device)
{
    struct gm_cuda_fast *fast = device->fast;
    if (fast == NULL)
        return;
    if (fast->handle != NULL)
        (void)fast->lt.cublasLtDestroy(fast->handle);
    gm_cuda_memory_free(device, fast->workspace, GM_CUDA_WORKSPACE_BYTES);
    gm_mem_free(fast);
    device->fast = NULL;
}
