/* Starting kernels. */
#ifndef GM_CUDA_LAUNCH_H
#define GM_CUDA_LAUNCH_H

#include "backends/common/steps.h"
#include "backends/cuda/device.h"

union gm_cuda_param {
    unsigned long long address;
    uint64_t u64;
    uint32_t u32;
    float f32;
};

/* One kernel over `columns` by `rows` blocks. A grid that is too tall or takes too long goes in
   parts, and the kernel's last two parameters say where its part begins. */
struct gm_cuda_launch {
    enum gm_kernel kernel;
    unsigned block_items;
    uint64_t columns, rows;
    struct gm_step_part part;
    /* The other parameters have 8 bytes each. A kernel with a role takes them as one struct. */
    void *params;
    uint32_t param_count;
};

/* Describes the launch of a step, whose arguments `params` stands for. A plain kernel's count comes
   first among them. */
struct gm_cuda_launch gm_cuda_launch_of(const struct gm_tuning *tuning, const struct gm_step *step,
                                        void *params);
/* Returns the number of its parts. */
uint64_t gm_cuda_launch_count(const struct gm_cuda_launch *launch);
/* These stand around what is enqueued. If the device's watch wants to know of kernels, the second
   waits for the stream, and tells it the time between the two on the GPU's own clock. */
enum gm_status gm_cuda_launch_begin(struct gm_cuda_device *device, struct CUstream_st *stream,
                                    struct gm_error *err) GM_MUST_USE;
enum gm_status gm_cuda_launch_tell(struct gm_cuda_device *device, struct CUstream_st *stream,
                                   const char *name, struct gm_error *err) GM_MUST_USE;
/* Enqueues it. */
enum gm_status gm_cuda_launch(struct gm_cuda_device *device, struct CUstream_st *stream,
                              const struct gm_cuda_launch *launch,
                              struct gm_error *err) GM_MUST_USE;

#endif
