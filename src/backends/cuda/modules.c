/* Loads the kernels. Each file of them is compiled by itself, and becomes a module. */
#include <assert.h>
#include <string.h>

#include "backends/cuda/device.h"
#include "backends/cuda/image.h"

/* A fatbin begins with this. */
struct header {
    uint32_t magic;
    uint16_t version, header_bytes;
    uint64_t rest_bytes;
};

/* Whether the hardware can run the kernel, whatever the start-up test says. */
static bool may_launch(const struct gm_cuda_device *device, enum gm_kernel kernel)
{
    return kernel == GM_KERNEL_batch ||
           gm_kernel_is_for(kernel,
                            &(struct gm_tuning){.kind = device->tuning.kind,
                                                .tensor = gm_profile_tc(device->base.cores),
                                                .int8 = device->base.int8_most,
                                                .architecture = device->tuning.architecture});
}

const char *gm_cuda_kernel_at(const struct gm_device *device, uint32_t index)
{
    for (enum gm_kernel kernel = 0; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        if (may_launch(gm_cuda_device_of(device), kernel) && index-- == 0)
            return gm_kernel_name(kernel);
    }
    return NULL;
}

static enum gm_status module_load(struct gm_cuda_device *device, const char *fatbin,
                                  struct gm_error *err)
{
    assert(device->module_count < GM_CUDA_MODULES_MAX);
    const unsigned code =
        device->driver.cuModuleLoadData(&device->modules[device->module_count], fatbin);
    if (gm_cuda_status(code) == GM_UNSUPPORTED)
        return gm_error_set(
            err, GM_UNSUPPORTED,
            "cuda: device %s (%s) with driver %s does not take the kernels that CUDA %s made: %s; "
            "./run build on this machine makes ones that suit it",
            device->info.id, device->info.name, device->info.driver, gm_cuda_image().toolkit,
            gm_cuda_code_name(&device->driver, code));
    GM_TRY(gm_cuda_check(device, code, "cuModuleLoadData", err));
    device->module_count++;
    return GM_OK;
}

/* A Hopper may run code that was made for older GPUs, which lacks the kernels for it alone. */
static enum gm_status kernel_find(struct gm_cuda_device *device, enum gm_kernel kernel,
                                  struct gm_error *err)
{
    const struct gm_kernel_row *row = gm_kernel_row(kernel);
    struct CUfunc_st **function = &device->kernels[kernel];
    unsigned code = GM_CUDA_ERROR_NOT_FOUND;
    for (uint32_t i = 0; i < device->module_count && code == GM_CUDA_ERROR_NOT_FOUND; i++)
        code = device->driver.cuModuleGetFunction(function, device->modules[i],
                                                  gm_kernel_name(kernel));
    if (code == GM_CUDA_ERROR_NOT_FOUND && row->only != 0) {
        device->tuning.architecture = 0;
        return GM_OK;
    }
    GM_TRY(gm_cuda_check(device, code, "cuModuleGetFunction", err));
    if (row->shared_bytes > 0)
        GM_CU_TRY(err, device, cuFuncSetAttribute, *function,
                  GM_CU_FUNC_ATTRIBUTE_MAX_DYNAMIC_SHARED_SIZE_BYTES, (int)row->shared_bytes);
    return GM_OK;
}

enum gm_status gm_cuda_modules_load(struct gm_cuda_device *device, struct gm_error *err)
{
    const struct gm_cuda_image image = gm_cuda_image();
    struct header header;
    if (image.data == NULL)
        return gm_error_set(err, GM_UNSUPPORTED,
                            "cuda: this binary was built without CUDA kernels");
    for (size_t at = 0; at < image.size_bytes; at += header.header_bytes + header.rest_bytes) {
        GM_TRY(module_load(device, (const char *)image.data + at, err));
        memcpy(&header, (const char *)image.data + at, sizeof header);
    }
    device->tuning.architecture = (uint32_t)device->capability;
    for (enum gm_kernel kernel = 0; kernel < GM_KERNEL_TENSOR_END; kernel++) {
        const enum gm_status status =
            may_launch(device, kernel) ? kernel_find(device, kernel, err) : GM_OK;
        if (status != GM_OK)
            return gm_error_at(err, status, "kernel %s", gm_kernel_name(kernel));
    }
    return GM_OK;
}

void gm_cuda_modules_unload(struct gm_cuda_device *device)
{
    while (device->module_count > 0)
        (void)device->driver.cuModuleUnload(device->modules[--device->module_count]);
}
