/* Whether a buffer is finite throughout, looked at on the device. */
#include "backends/opencl/device.h"
#include "foundations/base/os/clock.h"

static enum gm_status finite_init(struct gm_opencl_device *device, struct gm_error *err)
{
    int32_t code = 0;
    if (device->finite_kernel == NULL)
        GM_TRY(gm_opencl_kernel_new(device, GM_KERNEL_check_finite, &device->finite_kernel, err));
    if (device->finite_word == NULL)
        device->finite_word = device->api.clCreateBuffer(device->context, GM_CL_MEM_READ_WRITE,
                                                         sizeof(uint32_t), NULL, &code);
    return gm_opencl_error(&device->api, err, code, "clCreateBuffer");
}

/* Leaves the device's word as it is, or a smaller position that is not finite. */
static enum gm_status check(struct gm_opencl_device *device, struct gm_buffer *buffer,
                            struct gm_error *err)
{
    static const uint64_t slot = 0;
    const struct gm_opencl_api *api = &device->api;
    struct gm_cl_kernel *kernel = device->finite_kernel;
    struct gm_cl_mem *mem = gm_opencl_mem_of(buffer);
    uint64_t count = buffer->size_bytes / sizeof(float);
    struct gm_opencl_range range;
    if (count == 0)
        return GM_OK;
    GM_TRY(gm_opencl_range(device, kernel, GM_KERNEL_check_finite, count, 1, &range, err));
    GM_CL_TRY(err, api, clSetKernelArg, kernel, 0, sizeof count, &count);
    GM_CL_TRY(err, api, clSetKernelArg, kernel, 1, sizeof mem, &mem);
    GM_CL_TRY(err, api, clSetKernelArg, kernel, 2, sizeof mem, &device->finite_word);
    GM_CL_TRY(err, api, clSetKernelArg, kernel, 3, sizeof slot, &slot);
    const uint64_t start_ns = gm_clock_monotonic_ns();
    GM_CL_TRY(err, api, clEnqueueNDRangeKernel, device->queue, kernel, 2, NULL, range.global,
              range.local, 0, NULL, NULL);
    return gm_opencl_launch_tell(device, gm_kernel_name(GM_KERNEL_check_finite), start_ns, err);
}

enum gm_status gm_opencl_finite(struct gm_buffer *const *buffers, uint32_t count, bool *finite,
                                struct gm_error *err)
{
    static const uint32_t none = UINT32_MAX;
    struct gm_opencl_device *device = gm_opencl_device_of(buffers[0]->device);
    const struct gm_opencl_api *api = &device->api;
    uint32_t word = none;
    GM_TRY(finite_init(device, err));
    GM_TRY(gm_opencl_work_begin(device, err));
    GM_CL_TRY(err, api, clEnqueueFillBuffer, device->queue, device->finite_word, &none, sizeof none,
              0, sizeof none, 0, NULL, NULL);
    for (uint32_t i = 0; i < count; i++)
        GM_TRY(check(device, buffers[i], err));
    GM_CL_TRY(err, api, clEnqueueReadBuffer, device->queue, device->finite_word, true, 0,
              sizeof word, &word, 0, NULL, NULL);
    *finite = word == none;
    return GM_OK;
}
