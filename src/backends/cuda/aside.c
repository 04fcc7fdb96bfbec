/* A third stream, beside the one that computes. A root of a small value is a chain of a thousand
   steps for a handful of threads: in the stream that computes, everything would wait for it. It
   takes roots of bytes that stay, while the operations that follow go on. */
#include "backends/cuda/device.h"

enum gm_status gm_cuda_aside_init(struct gm_cuda_device *device, struct gm_error *err)
{
    struct gm_cuda_aside *aside = &device->aside;
    GM_CU_TRY(err, device, cuStreamCreate, &aside->stream, GM_CU_STREAM_NON_BLOCKING);
    GM_CU_TRY(err, device, cuEventCreate, &aside->fork, GM_CU_EVENT_DISABLE_TIMING);
    GM_CU_TRY(err, device, cuEventCreate, &aside->join, GM_CU_EVENT_DISABLE_TIMING);
    return GM_OK;
}

void gm_cuda_aside_fini(struct gm_cuda_device *device)
{
    struct gm_cuda_aside *aside = &device->aside;
    if (aside->fork != NULL)
        (void)device->driver.cuEventDestroy_v2(aside->fork);
    if (aside->join != NULL)
        (void)device->driver.cuEventDestroy_v2(aside->join);
    if (aside->stream != NULL)
        (void)device->driver.cuStreamDestroy_v2(aside->stream);
    *aside = (struct gm_cuda_aside){0};
}

/* An event may be recorded again as soon as it is waited for: a wait is for what was recorded then.
   In a capture the same calls make the branches of the graph. */
enum gm_status gm_cuda_fork(struct gm_cuda_device *device, struct CUstream_st *stream,
                            struct gm_error *err)
{
    struct gm_cuda_aside *aside = &device->aside;
    GM_CU_TRY(err, device, cuEventRecord, aside->fork, device->compute.stream);
    GM_CU_TRY(err, device, cuStreamWaitEvent, stream, aside->fork, 0);
    return GM_OK;
}

enum gm_status gm_cuda_join(struct gm_cuda_device *device, struct CUstream_st *stream,
                            struct gm_error *err)
{
    struct gm_cuda_aside *aside = &device->aside;
    GM_CU_TRY(err, device, cuEventRecord, aside->join, stream);
    GM_CU_TRY(err, device, cuStreamWaitEvent, device->compute.stream, aside->join, 0);
    return GM_OK;
}
