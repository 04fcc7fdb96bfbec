/* What a device holds for fast/1. */
#ifndef GM_CUDA_FAST_DEVICE_H
#define GM_CUDA_FAST_DEVICE_H

#include "backends/cuda/api/api_lt.h"

struct gm_cuda_fast {
    struct gm_cuda_lt lt;
    struct cublasLtContext *handle; /* NULL: cuBLASLt is not there */
    unsigned long long workspace;
    double terms_timed_min; /* products of fewer terms go the way that the library thinks best */
};

/* The same as GM_TRY for a call of cuBLASLt. */
#define GM_LT_TRY(err, device, call, ...)                                                          \
    GM_TRY(gm_cuda_lt_check((device), (device)->fast->lt.call(__VA_ARGS__), #call, (err)))

#endif
