/* Opening and closing a device. */
#include "backends/cuda/device.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/share.h"
#include "backends/cuda/api/api_nvml.h"
#include "backends/cuda/fast.h"
#include "backends/cuda/image.h"
#include "backends/cuda/inventory.h"
#include "foundations/base/mem.h"

enum { VERSION_CHARS = 80 };

static void cuda_info(const struct gm_device *device, struct gm_device_info *out)
{
    *out = gm_cuda_device_of(device)->info;
}

static bool cuda_supports(const struct gm_device *device, const struct gm_node *node)
{
    (void)device;
    return gm_op_find(node->op) != NULL;
}

static const struct gm_device_ops CUDA_DEVICE_OPS = {
    .close = gm_cuda_close,
    .info = cuda_info,
    .buffer_new = gm_cuda_buffer_new,
    .host_buffer_new = gm_cuda_host_buffer_new,
    .view_new = gm_cuda_view_new,
    .buffer_free = gm_cuda_buffer_free,
    .write = gm_cuda_buffer_write,
    .read = gm_cuda_buffer_read,
    .copy = gm_cuda_buffer_copy,
    .finite = gm_cuda_buffers_finite,
    .host = gm_cuda_buffer_host,
    .dma = &gm_cuda_dma,
    .supports = cuda_supports,
    .prepare = gm_cuda_prepare,
    .prepared_free = gm_cuda_prepared_free,
    .overhead_bytes = gm_cuda_overhead_bytes,
    .unshared_bytes = gm_cuda_unshared_bytes,
    .run = gm_cuda_run,
    .roots = gm_cuda_roots,
    .value_read = gm_cuda_value_read,
    .columns_read = gm_cuda_columns_read,
    .wait = gm_cuda_wait,
};

/* The number of the device with this id among those that the driver shows now. */
static enum gm_status find_device(struct gm_cuda_device *device, const char *id,
                                  struct gm_error *err)
{
    int count = 0;
    char version[VERSION_CHARS];
    GM_TRY(gm_cuda_device_count(&device->driver, &count, err));
    gm_cuda_driver_version(version, sizeof version);
    struct gm_error silence;
    enum gm_status status = GM_OK;
    for (int i = 0; i < count; i++) {
        /* A card that does not answer must not hide the others. It may be the one that is meant. */
        const enum gm_status said =
            gm_cuda_describe(&device->driver, i, version, &device->info, &silence);
        if (said != GM_OK) {
            status = said;
        } else if (strcmp(device->info.id, id) == 0) {
            device->ordinal = i;
            return GM_OK;
        }
    }
    if (status != GM_OK)
        return gm_error_set(err, GM_UNAVAILABLE, "%s", silence.text);
    return gm_error_set(err, GM_UNAVAILABLE, "cuda: device %.63s is not there", id);
}

static enum gm_status find_capability(struct gm_cuda_device *device, int number,
                                      struct gm_error *err)
{
    int major = 0;
    int minor = 0;
    GM_CU_TRY(err, device, cuDeviceGetAttribute, &major,
              GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR, number);
    GM_CU_TRY(err, device, cuDeviceGetAttribute, &minor,
              GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR, number);
    device->capability = 10 * major + minor;
    return GM_OK;
}

/* Without bf16 there is no fast/1, and nothing native: the kernels are empty there (mma.h). */
static void choose_profiles(struct gm_cuda_device *device)
{
    if (device->tuning.kind == GM_TUNING_GPU && device->capability >= GM_CUDA_CAPABILITY_BF16)
        device->base.native = device->capability >= GM_CUDA_CAPABILITY_TENSOR25
                                  ? GM_PROFILE_TENSOR25
                                  : GM_PROFILE_TENSOR24;
    device->base.cores = device->base.native;
    if (device->tuning.kind == GM_TUNING_GPU)
        device->base.int8 =
            device->capability >= GM_CUDA_CAPABILITY_INT8 ? GM_INT8_MMA : GM_INT8_DOTS;
    device->base.int8_most = device->base.int8;
    device->base.profiles[GM_PROFILE_EXACT] = true;
    device->base.profiles[GM_PROFILE_FAST] = device->capability >= GM_CUDA_CAPABILITY_BF16;
    device->base.fast_apart = device->base.profiles[GM_PROFILE_FAST];
    if (!device->base.profiles[GM_PROFILE_FAST])
        snprintf(device->base.reason, sizeof device->base.reason,
                 "%s: compute capability %d.%d has no bf16, 8.0 has",
                 gm_profile_name(GM_PROFILE_FAST), device->capability / 10,
                 device->capability % 10);
}

/* Threads that wait sleep, since slots of other devices want the cores. The primary context is
   shared with other users of the driver in this process; where one was first, its flags stand. */
static enum gm_status set_up(struct gm_cuda_device *device, struct gm_error *err)
{
    int number = 0;
    GM_CU_TRY(err, device, cuDeviceGet, &number, device->ordinal);
    GM_TRY(find_capability(device, number, err));
    choose_profiles(device);
    (void)device->driver.cuDevicePrimaryCtxSetFlags_v2(number, GM_CU_CTX_SCHED_BLOCKING_SYNC);
    GM_CU_TRY(err, device, cuDevicePrimaryCtxRetain, &device->context, number);
    GM_CU_TRY(err, device, cuCtxSetCurrent, device->context);
    GM_TRY(gm_cuda_modules_load(device, err));
    GM_TRY(gm_cuda_timeline_init(device, &device->compute, err));
    GM_TRY(gm_cuda_timeline_init(device, &device->copies, err));
    GM_TRY(gm_cuda_timeline_init(device, &device->offload, err));
    GM_TRY(gm_cuda_aside_init(device, err));
    GM_TRY(gm_cuda_staging_init(device, err));
    /* Not of the memory that the owner counts. */
    GM_CU_TRY(err, device, cuMemAlloc_v2, &device->word, sizeof(uint32_t));
    return GM_OK;
}

static const struct gm_tuning_gpu_row GPUS[] = {
#define GM_CUDA_GPU(name, rate_128, rate_64, rate_32, dims, dims_q, dims_kv)                       \
    {name, {{rate_128, rate_64, rate_32}, {dims, dims_q, dims_kv}}},
#include "backends/cuda/tuning.def"
#undef GM_CUDA_GPU
};

/* "gpu", the default, has the kernels that work in groups; "plain" leaves them out, for tests. */
static enum gm_status choose_tuning(struct gm_cuda_device *device,
                                    const struct gm_device_options *options, struct gm_error *err)
{
    const char *level = options->level;
    device->tuning =
        (struct gm_tuning){.kind = GM_TUNING_GPU, .compute_units = device->info.thread_count};
    device->tuning.gpu = options->tuning != NULL ? options->tuning->gpu
                                                 : gm_tuning_gpu_find(GPUS, device->info.name);
    if (options->tuning != NULL && options->tuning->compute_units != 0)
        device->tuning.compute_units = options->tuning->compute_units;
    if (level != NULL && strcmp(level, "plain") == 0)
        device->tuning.kind = GM_TUNING_PLAIN;
    else if (level != NULL && strcmp(level, "gpu") != 0)
        return gm_error_set(err, GM_UNAVAILABLE,
                            "cuda: there is no level \"%.32s\", expected \"gpu\" or \"plain\"",
                            level);
    return GM_OK;
}

static enum gm_status start(struct gm_cuda_device *device, const struct gm_device_info *info,
                            const struct gm_device_options *options, struct gm_error *err)
{
    GM_TRY(gm_cuda_driver_load(&device->driver, err));
    GM_TRY(find_device(device, info->id, err));
    GM_TRY(choose_tuning(device, options, err));
    device->host_memory.bytes_max = device->info.host_memory_bytes = options->host_memory_bytes;
    GM_TRY(set_up(device, err));
    size_t free_bytes = 0, total_bytes = 0;
    GM_CU_TRY(err, device, cuMemGetInfo_v2, &free_bytes, &total_bytes);
    /* An integrated GPU's free memory leaves out the page cache, which gives way, so its limit
       comes from the available RAM (device_choice/room.c). */
    if (options->memory_bytes_max != 0)
        device->info.memory_bytes = options->memory_bytes_max;
    else if (device->info.discrete)
        device->info.memory_bytes = gm_device_usable_bytes(free_bytes);
    device->memory_bytes_max = device->info.memory_bytes;
    gm_cuda_graph_size_init(device);
    return GM_OK;
}

enum gm_status gm_cuda_open(const struct gm_device_info *info,
                            const struct gm_device_options *options, struct gm_device **out,
                            struct gm_error *err)
{
    struct gm_cuda_device *device = gm_mem_new(1, sizeof *device);
    if (device == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for the device's record");
    device->base.ops = &CUDA_DEVICE_OPS;
    device->base.kernel_at = gm_cuda_kernel_at;
    device->base.tuning = &device->tuning;
    device->base.compiler = gm_cuda_image().toolkit;
    enum gm_status status = start(device, info, options, err);
    /* A context that is lost from the start is so for as long as the process lives. An unknown
       error may pass, unless it prevents the context: that takes a reload of the driver, which this
       process would block. */
    if (status == GM_UNAVAILABLE && device->lost_code != 0 &&
        (device->lost_code != GM_CUDA_ERROR_UNKNOWN ||
         strcmp(device->lost_call, "cuDevicePrimaryCtxRetain") == 0))
        status =
            gm_error_set(err, GM_REFUSED,
                         "cuda: device %s (%s) is lost to this process: since an earlier fault "
                         "%s says %s",
                         device->info.id, device->info.name, device->lost_call,
                         gm_cuda_code_name(&device->driver, device->lost_code));
    if (status != GM_OK) {
        gm_cuda_close(&device->base);
        return status == GM_NOT_FOUND ? GM_UNAVAILABLE : status;
    }
    *out = &device->base;
    return GM_OK;
}

static void settle(struct gm_cuda_device *device)
{
    if (gm_cuda_enter(device, NULL) != GM_OK)
        return;
    if (device->compute.stream != NULL)
        (void)device->driver.cuStreamSynchronize(device->compute.stream);
    if (device->copies.stream != NULL)
        (void)device->driver.cuStreamSynchronize(device->copies.stream);
    if (device->offload.stream != NULL)
        (void)device->driver.cuStreamSynchronize(device->offload.stream);
    if (device->aside.stream != NULL)
        (void)device->driver.cuStreamSynchronize(device->aside.stream);
}

void gm_cuda_close(struct gm_device *base)
{
    struct gm_cuda_device *device = gm_cuda_device_of(base);
    assert(device->object_count == 0);
    if (device->context != NULL) {
        int number = 0;
        settle(device);
        gm_cuda_fast_free(device);
        if (device->word != 0)
            (void)device->driver.cuMemFree_v2(device->word);
        gm_cuda_staging_fini(device);
        gm_cuda_timeline_fini(device, &device->compute);
        gm_cuda_timeline_fini(device, &device->copies);
        gm_cuda_timeline_fini(device, &device->offload);
        gm_cuda_aside_fini(device);
        for (int i = 0; i < 2 && device->timing[i] != NULL; i++)
            (void)device->driver.cuEventDestroy_v2(device->timing[i]);
        gm_cuda_modules_unload(device);
        (void)device->driver.cuCtxSetCurrent(NULL);
        if (device->driver.cuDeviceGet(&number, device->ordinal) == GM_CUDA_SUCCESS)
            (void)device->driver.cuDevicePrimaryCtxRelease_v2(number);
    }
    gm_mem_free(device);
}
