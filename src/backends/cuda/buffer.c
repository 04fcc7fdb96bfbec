/* Buffers: made zeroed, written and read through pinned pieces, copied, looked through for NaN. */
#include <assert.h>
#include <string.h>

#include "backends/cuda/device.h"
#include "backends/cuda/fuse/batch.h"
#include "backends/cuda/launch.h"
#include "foundations/base/mem.h"

static enum gm_status clear(struct gm_cuda_device *device, struct gm_cuda_buffer *buffer,
                            struct gm_error *err)
{
    if (buffer->base.size_bytes == 0)
        return GM_OK;
    GM_CU_TRY(err, device, cuMemsetD8Async, buffer->address, 0, (size_t)buffer->base.size_bytes,
              device->copies.stream);
    GM_TRY(gm_cuda_mark(device, &device->copies, err));
    buffer->written = device->copies.last;
    return GM_OK;
}

enum gm_status gm_cuda_buffer_new(struct gm_device *base, uint64_t size_bytes,
                                  struct gm_buffer **out, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(base);
    GM_TRY(gm_cuda_enter(device, err));
    struct gm_cuda_buffer *buffer = gm_mem_new(1, sizeof *buffer);
    if (buffer == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for a buffer's record");
    buffer->base = (struct gm_buffer){base, size_bytes, false};
    device->object_count++;
    enum gm_status status;
    GM_TRY_GOTO(status, gm_cuda_memory_new(device, size_bytes, "buffer", &buffer->address, err),
                fail);
    GM_TRY_GOTO(status, clear(device, buffer, err), fail);
    *out = &buffer->base;
    return GM_OK;
fail:
    gm_cuda_buffer_free(&buffer->base);
    return status;
}

/* What is enqueued may still read or write it. A device that is lost does neither. */
static enum gm_status settle(struct gm_cuda_device *device, const struct gm_cuda_buffer *buffer,
                             struct gm_error *err)
{
    GM_TRY(gm_cuda_enter(device, err));
    GM_TRY(gm_cuda_reach(device, &device->compute, buffer->used, err));
    return gm_cuda_reach(device, &device->copies, buffer->written, err);
}

/* A 64-bit process has unified addressing: kernels and copies reach page-locked memory at the
   address that the host uses. */
static enum gm_status pin(struct gm_cuda_device *device, struct gm_cuda_buffer *buffer,
                          struct gm_error *err)
{
    const size_t size_bytes = (size_t)buffer->base.size_bytes;
    GM_TRY(gm_cuda_enter(device, err));
    if (size_bytes == 0)
        return GM_OK;
    void *pinned = NULL;
    unsigned code = device->driver.cuMemAllocHost_v2(&pinned, size_bytes);
    enum gm_status status = gm_cuda_check(device, code, "cuMemAllocHost", err);
    if (status != GM_OK)
        return gm_error_at(err, status, "a host buffer of %zu bytes", size_bytes);
    buffer->pinned = memset(pinned, 0, size_bytes);
    buffer->address = (uintptr_t)pinned;
    return GM_OK;
}

enum gm_status gm_cuda_host_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                       struct gm_buffer **out, struct gm_error *err)
{
    struct gm_cuda_device *cuda = gm_cuda_device_of(device);
    GM_TRY(gm_host_memory_take(&cuda->host_memory, size_bytes, err));
    struct gm_cuda_buffer *buffer = gm_mem_new(1, sizeof *buffer);
    if (buffer == NULL) {
        cuda->host_memory.bytes_used -= size_bytes;
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for a buffer's record");
    }
    buffer->base = (struct gm_buffer){device, size_bytes, true};
    cuda->object_count++;
    enum gm_status status = pin(cuda, buffer, err);
    if (status == GM_OK)
        *out = &buffer->base;
    else
        gm_cuda_buffer_free(&buffer->base);
    return status;
}

void gm_cuda_buffer_free(struct gm_buffer *base)
{
    if (base == NULL)
        return;
    struct gm_cuda_device *device = gm_cuda_device_of(base->device);
    struct gm_cuda_buffer *buffer = gm_cuda_buffer_of(base);
    (void)settle(device, buffer, NULL);
    if (buffer->pinned != NULL)
        (void)device->driver.cuMemFreeHost(buffer->pinned);
    if (base->host)
        device->host_memory.bytes_used -= base->size_bytes;
    else if (!buffer->is_view)
        gm_cuda_memory_free(device, buffer->address, base->size_bytes);
    device->object_count--;
    gm_mem_free(buffer);
}

/* Sizes come from checked descriptions; a range outside its buffer is a bug of the caller. */
static void check_range(const struct gm_buffer *buffer, uint64_t offset_bytes, uint64_t size_bytes)
{
    assert(offset_bytes <= buffer->size_bytes && size_bytes <= buffer->size_bytes - offset_bytes);
    (void)buffer, (void)offset_bytes, (void)size_bytes;
}

enum gm_status gm_cuda_view_new(struct gm_buffer *whole, uint64_t offset_bytes, uint64_t size_bytes,
                                struct gm_buffer **out, struct gm_error *err)
{
    struct gm_cuda_buffer *view = gm_mem_new(1, sizeof *view);
    assert(!whole->host);
    check_range(whole, offset_bytes, size_bytes);
    if (view == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cuda: no memory for a buffer's record");
    *view = *gm_cuda_buffer_of(whole);
    view->base.size_bytes = size_bytes;
    view->address += offset_bytes;
    view->is_view = true;
    gm_cuda_device_of(whole->device)->object_count++;
    *out = &view->base;
    return GM_OK;
}

enum gm_status gm_cuda_buffer_write(struct gm_buffer *target, uint64_t offset_bytes,
                                    const void *source, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(target->device);
    struct gm_cuda_buffer *buffer = gm_cuda_buffer_of(target);
    check_range(target, offset_bytes, size_bytes);
    if (buffer->pinned != NULL && size_bytes > 0) {
        GM_TRY(settle(device, buffer, err));
        memcpy(buffer->pinned + offset_bytes, source, (size_t)size_bytes);
        return GM_OK;
    }
    GM_TRY(gm_cuda_enter(device, err));
    GM_TRY(gm_cuda_await(device, &device->copies, &device->compute, buffer->used, err));
    enum gm_status status =
        gm_cuda_upload(device, buffer->address + offset_bytes, source, size_bytes, err);
    buffer->written = device->copies.last; /* after a failure, too: a part may be on its way */
    return status;
}

enum gm_status gm_cuda_buffer_read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                                   uint64_t size_bytes, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(source->device);
    struct gm_cuda_buffer *buffer = gm_cuda_buffer_of(source);
    check_range(source, offset_bytes, size_bytes);
    if (buffer->pinned != NULL && size_bytes > 0) {
        GM_TRY(settle(device, buffer, err));
        memcpy(target, buffer->pinned + offset_bytes, (size_t)size_bytes);
        return GM_OK;
    }
    GM_TRY(gm_cuda_enter(device, err));
    GM_TRY(gm_cuda_await(device, &device->copies, &device->compute, buffer->changed, err));
    return gm_cuda_download(device, buffer->address + offset_bytes, target, size_bytes, err);
}

enum gm_status gm_cuda_buffer_copy(struct gm_buffer *target, uint64_t offset_bytes,
                                   struct gm_buffer *source, uint64_t size_bytes,
                                   struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(target->device);
    struct gm_cuda_buffer *to = gm_cuda_buffer_of(target);
    struct gm_cuda_buffer *from = gm_cuda_buffer_of(source);
    check_range(target, offset_bytes, size_bytes);
    check_range(source, 0, size_bytes);
    GM_TRY(gm_cuda_enter(device, err));
    if (to == from || size_bytes == 0)
        return GM_OK;
    GM_TRY(gm_cuda_await(device, &device->compute, &device->copies, to->written, err));
    GM_TRY(gm_cuda_await(device, &device->compute, &device->copies, from->written, err));
    GM_CU_TRY(err, device, cuMemcpyAsync, to->address + offset_bytes, from->address,
              (size_t)size_bytes, device->compute.stream);
    GM_TRY(gm_cuda_mark(device, &device->compute, err));
    to->changed = to->used = from->used = device->compute.last;
    return GM_OK;
}

/* One buffer needs no batch, whose parameter has 4 KiB. */
static enum gm_status finite_launch_one(struct gm_cuda_device *device, uint64_t params[static 4],
                                        struct gm_error *err)
{
    const struct gm_step step = {
        .kernel = GM_KERNEL_check_finite, .count = params[0], .rows = 1, .arg_count = 3};
    const struct gm_cuda_launch launch = gm_cuda_launch_of(&device->tuning, &step, params);
    return gm_cuda_launch(device, device->compute.stream, &launch, err);
}

/* Leaves the device's word as it is, or a smaller position that is not finite. */
static enum gm_status finite_launch(struct gm_cuda_device *device, struct gm_buffer *const *buffers,
                                    uint32_t count, struct gm_error *err)
{
    struct gm_batch batch = {};
    for (uint32_t i = 0; i < count; i++) {
        const struct gm_cuda_buffer *buffer = gm_cuda_buffer_of(buffers[i]);
        uint64_t params[] = {buffer->base.size_bytes / sizeof(float), buffer->address, device->word,
                             0};
        if (params[0] == 0)
            continue;
        if (!gm_cuda_batch_has_room(batch.member_count, 4))
            GM_TRY(gm_cuda_batch_launch(device, &batch, err));
        GM_TRY(gm_cuda_await(device, &device->compute, &device->copies, buffer->written, err));
        if (count == 1)
            return finite_launch_one(device, params, err);
        gm_cuda_batch_add(&batch, GM_KERNEL_check_finite, params[0], params, 4);
    }
    return gm_cuda_batch_launch(device, &batch, err);
}

enum gm_status gm_cuda_buffers_finite(struct gm_buffer *const *buffers, uint32_t count,
                                      bool *finite, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(buffers[0]->device);
    uint32_t first = 0;
    GM_TRY(gm_cuda_enter(device, err));
    GM_CU_TRY(err, device, cuMemsetD32Async, device->word, UINT32_MAX, 1, device->compute.stream);
    GM_TRY(finite_launch(device, buffers, count, err));
    GM_TRY(gm_cuda_mark(device, &device->compute, err));
    for (uint32_t i = 0; i < count; i++)
        gm_cuda_buffer_of(buffers[i])->used = device->compute.last;
    GM_TRY(gm_cuda_await(device, &device->copies, &device->compute, device->compute.last, err));
    GM_TRY(gm_cuda_download(device, device->word, &first, sizeof first, err));
    *finite = first == UINT32_MAX;
    return GM_OK;
}

const void *gm_cuda_buffer_host(struct gm_buffer *buffer)
{
    (void)buffer;
    return NULL;
}

/* ---- between devices: with unified addressing, memory is pinned for every context ---- */

static void *dma_bytes(struct gm_buffer *host_buffer)
{
    return gm_cuda_buffer_of(host_buffer)->pinned;
}

static enum gm_status dma_start(struct gm_cuda_device *device, struct gm_cuda_buffer *buffer,
                                void *bytes, bool to_host, struct gm_error *err)
{
    const size_t size_bytes = (size_t)buffer->base.size_bytes;
    struct CUstream_st *stream = device->copies.stream;
    /* A tensor shares the host buffer of an offloaded weight that happens to have its bytes. */
    if (buffer->base.host || size_bytes == 0)
        return to_host ? gm_cuda_buffer_read(&buffer->base, 0, bytes, size_bytes, err)
                       : gm_cuda_buffer_write(&buffer->base, 0, bytes, size_bytes, err);
    GM_TRY(gm_cuda_await(device, &device->copies, &device->compute,
                         to_host ? buffer->changed : buffer->used, err));
    if (to_host)
        GM_CU_TRY(err, device, cuMemcpyDtoHAsync_v2, bytes, buffer->address, size_bytes, stream);
    else
        GM_CU_TRY(err, device, cuMemcpyHtoDAsync_v2, buffer->address, bytes, size_bytes, stream);
    return GM_OK;
}

/* It waits for the copies, also after a failure, so the buffers need no mark. */
static enum gm_status dma_copy(struct gm_buffer *const *buffers, uint32_t count, void *bytes,
                               bool to_host, struct gm_error *err)
{
    struct gm_cuda_device *device = gm_cuda_device_of(buffers[0]->device);
    enum gm_status status = GM_OK;
    unsigned char *at = bytes;
    GM_TRY(gm_cuda_enter(device, err));
    for (uint32_t i = 0; status == GM_OK && i < count; i++) {
        status = dma_start(device, gm_cuda_buffer_of(buffers[i]), at, to_host, err);
        at += gm_plan_aligned_bytes(buffers[i]->size_bytes);
    }
    GM_CU_TRY(err, device, cuStreamSynchronize, device->copies.stream);
    return status;
}

const struct gm_dma_ops gm_cuda_dma = {dma_bytes, dma_copy};
