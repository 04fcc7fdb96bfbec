#include "backends/opencl/opencl.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "backends/opencl/cache.h"
#include "backends/opencl/device.h"
#include "backends/opencl/tuning.h"
#include "foundations/base/mem.h"

/* Frees what there is of a device that may be half made. */
static void opencl_close(struct gm_device *device)
{
    struct gm_opencl_device *d = gm_opencl_device_of(device);
    const struct gm_opencl_api *api = &d->api;
    assert(d->object_count == 0);
    if (d->finite_kernel != NULL)
        (void)api->clReleaseKernel(d->finite_kernel);
    if (d->finite_word != NULL)
        (void)api->clReleaseMemObject(d->finite_word);
    for (uint32_t i = 0; i < GM_OPENCL_TEXTS_MAX; i++) {
        if (d->programs[i] != NULL)
            (void)api->clReleaseProgram(d->programs[i]);
    }
    gm_opencl_staging_fini(d);
    if (d->blast.gemm != NULL)
        (void)d->blast.clear_cache(); /* it holds on to contexts */
    gm_opencl_order_fini(d);
    if (d->context != NULL)
        (void)api->clReleaseContext(d->context);
    if (d->part != NULL)
        (void)api->clReleaseDevice(d->part);
    gm_mem_free(d->cache_folder);
    gm_mem_free(d);
}

static void opencl_info(const struct gm_device *device, struct gm_device_info *out)
{
    *out = gm_opencl_device_of(device)->info;
}

static const void *opencl_host(struct gm_buffer *buffer)
{
    (void)buffer; /* not even a processor's memory may be looked at without mapping it first */
    return NULL;
}

static bool opencl_supports(const struct gm_device *device, const struct gm_node *node)
{
    (void)device;
    return gm_op_find(node->op) != NULL;
}

static const struct gm_device_ops OPENCL_DEVICE_OPS = {
    .close = opencl_close,
    .info = opencl_info,
    .buffer_new = gm_opencl_buffer_new,
    .host_buffer_new = gm_opencl_host_buffer_new,
    .view_new = gm_opencl_view_new,
    .buffer_free = gm_opencl_buffer_free,
    .write = gm_opencl_write,
    .read = gm_opencl_read,
    .copy = gm_opencl_copy,
    .finite = gm_opencl_finite,
    .host = opencl_host,
    .supports = opencl_supports,
    .prepare = gm_opencl_prepare,
    .prepared_free = gm_opencl_prepared_free,
    .overhead_bytes = gm_opencl_overhead_bytes,
    .unshared_bytes = gm_opencl_unshared_bytes,
    .run = gm_opencl_run,
    .roots = gm_opencl_roots,
    .value_read = gm_opencl_value_read,
    .columns_read = gm_opencl_columns_read,
    .wait = gm_opencl_wait,
};

static enum gm_status opencl_probe(struct gm_device_list *list, struct gm_error *err)
{
    struct gm_opencl_api api;
    enum gm_status status = gm_opencl_api_load(gm_opencl_library_paths, &api, err);
    if (status == GM_NOT_FOUND)
        return GM_OK;
    GM_TRY(status);
    struct gm_opencl_found_list *all = gm_mem_new(1, sizeof *all);
    if (all == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory to list devices");
    status = gm_opencl_probe(&api, all, err);
    for (uint32_t i = 0; status == GM_OK && i < all->count; i++) {
        if (list->count < GM_DEVICES_MAX)
            list->devices[list->count++] = all->found[i].info;
    }
    gm_mem_free(all);
    return status;
}

/* ---- opening ---- */

static enum gm_status find(struct gm_opencl_device *d, const char *id, struct gm_error *err)
{
    struct gm_opencl_found_list *all = gm_mem_new(1, sizeof *all);
    if (all == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory to list devices");
    enum gm_status status = gm_opencl_probe(&d->api, all, err);
    uint32_t i = 0;
    while (status == GM_OK && i < all->count && strcmp(all->found[i].info.id, id) != 0)
        i++;
    if (status == GM_OK && i == all->count)
        status = gm_error_set(err, GM_UNAVAILABLE, "opencl: device %.64s is gone", id);
    if (status == GM_OK)
        d->found = all->found[i];
    gm_mem_free(all);
    if (status == GM_OK && !d->found.builds)
        return gm_error_set(err, GM_UNAVAILABLE, "opencl: device %s cannot be used: %s", id,
                            d->found.reason);
    return status;
}

static size_t group_items_max(void)
{
    size_t most = 1;
    for (int k = 0; k < GM_KERNEL_ALL_COUNT; k++) {
        size_t items = gm_kernel_group_items((enum gm_kernel)k);
        most = items > most ? items : most;
    }
    return most;
}

static enum gm_tuning_kind kind_of(const struct gm_opencl_device *d)
{
    size_t most = 0;
    if (d->found.cpu)
        return GM_TUNING_VECTOR;
    if (d->api.clGetDeviceInfo(d->found.device, GM_CL_DEVICE_MAX_WORK_GROUP_SIZE, sizeof most,
                               &most, NULL) != 0 ||
        most < group_items_max())
        return GM_TUNING_PLAIN;
    return GM_TUNING_GPU;
}

static uint32_t lane_count(const struct gm_opencl_device *d)
{
    uint32_t native = 0;
    if (d->api.clGetDeviceInfo(d->found.device, GM_CL_DEVICE_NATIVE_VECTOR_WIDTH_FLOAT,
                               sizeof native, &native, NULL) != 0)
        return 0;
    return native;
}

static enum gm_status choose_tuning(struct gm_opencl_device *d,
                                    const struct gm_device_options *options, struct gm_error *err)
{
    const char *level = options->level;
    static const struct {
        const char *name;
        enum gm_tuning_kind kind;
    } levels[] = {{"plain", GM_TUNING_PLAIN}, {"gpu", GM_TUNING_GPU}, {"vector", GM_TUNING_VECTOR}};
    d->tuning = (struct gm_tuning){.kind = kind_of(d), .compute_units = d->info.thread_count};
    gm_opencl_tuning_find(d->info.name, lane_count(d), &d->tuning);
    if (options->tuning != NULL) {
        const struct gm_tuning *given = options->tuning;
        d->tuning.gpu = given->gpu;
        if (given->vector.width != 0)
            d->tuning.vector = given->vector;
        if (given->compute_units != 0)
            d->tuning.compute_units = given->compute_units;
    }
    for (size_t i = 0; level != NULL && i < sizeof levels / sizeof *levels; i++) {
        if (strcmp(level, levels[i].name) == 0) {
            d->tuning.kind = levels[i].kind;
            d->kind_is_forced = true;
            return GM_OK;
        }
    }
    if (level != NULL)
        return gm_error_set(err, GM_UNAVAILABLE,
                            "opencl: level \"%.32s\" does not run here, expected one of plain, "
                            "gpu, vector",
                            level);
    return GM_OK;
}

static void choose_options(struct gm_opencl_device *d)
{
    const char *division = "";
    if (d->found.divides)
        division = " -cl-fp32-correctly-rounded-divide-sqrt";
    else if (d->found.exact)
        division = " -DGM_DIVIDE_IN_F64";
    char tuning[GM_OPENCL_OPTIONS_SIZE / 2];
    gm_opencl_options(&d->tuning, tuning, sizeof tuning);
    snprintf(d->options, sizeof d->options, "-cl-std=CL1.2%s%s%s%s", division,
             d->found.doubles ? "" : " -DGM_NO_BINARY64",
             d->found.asked_for_more ? " -cl-intel-greater-than-4GB-buffer-required" : "", tuning);
}

/* A part with fewer threads, where the driver cuts one; else all of it serves. */
static void cut(struct gm_opencl_device *d, uint32_t thread_count)
{
    if (!d->found.cpu || thread_count == 0 || thread_count >= d->info.thread_count ||
        !d->found.partitions)
        return;
    const intptr_t by_counts[] = {GM_CL_DEVICE_PARTITION_BY_COUNTS, (intptr_t)thread_count, 0, 0};
    uint32_t made = 0;
    if (d->api.clCreateSubDevices(d->found.device, by_counts, 1, &d->part, &made) != 0 || made == 0)
        d->part = NULL;
    else
        d->info.thread_count = thread_count;
}

static enum gm_status start(struct gm_opencl_device *d, struct gm_error *err)
{
    struct gm_cl_device *used = d->part != NULL ? d->part : d->found.device;
    int32_t code;
    d->context = d->api.clCreateContext(NULL, 1, &used, NULL, NULL, &code);
    GM_TRY(gm_opencl_error(&d->api, err, code, "clCreateContext"));
    d->queue = d->api.clCreateCommandQueue(d->context, used, 0, &code);
    GM_TRY(gm_opencl_error(&d->api, err, code, "clCreateCommandQueue"));
    d->copies = d->api.home = d->queue;
    if (!d->found.cpu)
        d->copies = d->api.clCreateCommandQueue(d->context, used, 0, &code);
    GM_TRY(gm_opencl_error(&d->api, err, code, "clCreateCommandQueue"));
    return gm_opencl_staging_init(d, err);
}

static enum gm_status set_up(struct gm_opencl_device *d, const char *id,
                             const struct gm_device_options *options, struct gm_error *err)
{
    enum gm_status status = gm_opencl_api_load(gm_opencl_library_paths, &d->api, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "opencl");
    gm_opencl_blast_load(&d->blast);
    GM_TRY(find(d, id, err));
    d->info = d->found.info;
    if (options->memory_bytes_max != 0)
        d->info.memory_bytes = options->memory_bytes_max;
    d->memory_bytes_max = d->info.memory_bytes;
    d->host_memory.bytes_max = d->info.host_memory_bytes = options->host_memory_bytes;
    cut(d, options->thread_count);
    GM_TRY(choose_tuning(d, options, err));
    choose_options(d);
    d->base.int8 = d->base.int8_most =
        d->tuning.kind == GM_TUNING_GPU ? GM_INT8_DOTS : GM_INT8_FLOATS;
    if (!d->found.keeps_programs)
        d->cache_folder = gm_opencl_cache_open();
    d->base.profiles[GM_PROFILE_EXACT] = d->found.exact;
    d->base.profiles[GM_PROFILE_FAST] = true;
    /* NVIDIA's driver and Intel's for GPUs give larger buffers than they report. */
    if (!d->found.asked_for_more && strstr(d->found.platform, "NVIDIA") == NULL)
        d->base.buffer_bytes_max = d->found.memory_bytes_max_once;
    d->base.fast_apart = d->blast.gemm != NULL && !d->found.cpu;
    snprintf(d->base.reason, sizeof d->base.reason, "%s", d->found.reason);
    return start(d, err);
}

static const char *kernel_at(const struct gm_device *device, uint32_t index)
{
    const struct gm_opencl_device *d = (const struct gm_opencl_device *)device;
    for (enum gm_kernel kernel = 0; kernel < GM_KERNEL_ALL_COUNT; kernel++) {
        if (gm_kernel_is_for(kernel, &d->tuning) && index-- == 0)
            return gm_kernel_name(kernel);
    }
    return NULL;
}

static enum gm_status opencl_open(const struct gm_device_info *info,
                                  const struct gm_device_options *options, struct gm_device **out,
                                  struct gm_error *err)
{
    struct gm_opencl_device *d = gm_mem_new(1, sizeof *d);
    if (d == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory for the device's record");
    d->base.ops = &OPENCL_DEVICE_OPS;
    d->base.kernel_at = kernel_at;
    d->base.tuning = &d->tuning;
    enum gm_status status = set_up(d, info->id, options, err);
    if (status != GM_OK) {
        opencl_close(&d->base);
        return status;
    }
    *out = &d->base;
    return GM_OK;
}

const struct gm_backend gm_backend_opencl = {
    .abi = GM_BACKEND_ABI,
    .name = "opencl",
    .probe = opencl_probe,
    .open = opencl_open,
};
