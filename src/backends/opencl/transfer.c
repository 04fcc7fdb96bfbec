/* Between host and device. Bytes go through the staging memory in pieces, so that copying one on
   the host overlaps the transfer of the other, and small writes return before the device has come
   to them. Where the device is a processor a long copy goes straight to its memory. */
#include <assert.h>
#include <string.h>

#include "backends/opencl/device.h"
#include "foundations/base/mem.h"

enum { PIECE_BYTES = 4 << 20, PIECE_BYTES_CPU = 64 << 10 };

enum gm_status gm_opencl_staging_init(struct gm_opencl_device *device, struct gm_error *err)
{
    struct gm_opencl_staging *s = &device->staging;
    const struct gm_opencl_api *api = &device->api;
    int32_t code;
    s->piece_bytes = device->found.cpu ? PIECE_BYTES_CPU : PIECE_BYTES;
    size_t size = GM_OPENCL_PIECES * s->piece_bytes;
    s->mem = api->clCreateBuffer(device->context, GM_CL_MEM_READ_WRITE | GM_CL_MEM_ALLOC_HOST_PTR,
                                 size, NULL, &code);
    GM_TRY(gm_opencl_error(api, err, code, "clCreateBuffer"));
    s->data =
        api->clEnqueueMapBuffer(device->copies, s->mem, true, GM_CL_MAP_READ | GM_CL_MAP_WRITE, 0,
                                size, 0, NULL, NULL, &code);
    return gm_opencl_error(api, err, code, "clEnqueueMapBuffer");
}

static void forget(const struct gm_opencl_device *device, struct gm_cl_event **event)
{
    if (*event != NULL)
        (void)device->api.clReleaseEvent(*event);
    *event = NULL;
}

void gm_opencl_staging_fini(struct gm_opencl_device *device)
{
    struct gm_opencl_staging *s = &device->staging;
    for (uint32_t i = 0; i < GM_OPENCL_PIECES; i++)
        forget(device, &s->pieces[i].last);
    if (s->data != NULL)
        (void)device->api.clEnqueueUnmapMemObject(device->copies, s->mem, s->data, 0, NULL, NULL);
    if (s->data != NULL)
        (void)device->api.clFinish(device->copies);
    if (s->mem != NULL)
        (void)device->api.clReleaseMemObject(s->mem);
    *s = (struct gm_opencl_staging){0};
}

static uint8_t *piece_data(const struct gm_opencl_staging *s, uint32_t piece)
{
    return s->data + piece * s->piece_bytes;
}

/* Until the piece may be written again. */
static enum gm_status piece_wait(struct gm_opencl_device *device, uint32_t piece,
                                 struct gm_error *err)
{
    struct gm_opencl_staging *s = &device->staging;
    enum gm_status status = GM_OK;
    if (s->pieces[piece].last != NULL)
        status = gm_opencl_error(&device->api, err,
                                 device->api.clWaitForEvents(1, &s->pieces[piece].last),
                                 "clWaitForEvents");
    forget(device, &s->pieces[piece].last);
    s->pieces[piece].used_bytes = 0;
    return status;
}

static void check_range(const struct gm_buffer *buffer, uint64_t offset_bytes, uint64_t size_bytes)
{
    assert(offset_bytes <= buffer->size_bytes && size_bytes <= buffer->size_bytes - offset_bytes);
    (void)buffer;
    (void)offset_bytes;
    (void)size_bytes;
}

static uint64_t work_of(const struct gm_buffer *buffer)
{
    return ((const struct gm_opencl_buffer *)buffer)->work;
}

static bool goes_straight(const struct gm_opencl_device *device, uint64_t size_bytes)
{
    return device->found.cpu && size_bytes > device->staging.piece_bytes;
}

/* Sends as much as the rest of a piece takes, at least one byte. */
static enum gm_status write_part(struct gm_opencl_device *device, struct gm_cl_mem *target,
                                 uint64_t offset_bytes, const void *source, uint64_t *size_bytes,
                                 struct gm_error *err)
{
    struct gm_opencl_staging *s = &device->staging;
    if (s->pieces[s->current].used_bytes >= s->piece_bytes) {
        s->current = (s->current + 1) % GM_OPENCL_PIECES;
        GM_TRY(piece_wait(device, s->current, err));
    }
    size_t used = s->pieces[s->current].used_bytes;
    *size_bytes = gm_u64_min(*size_bytes, s->piece_bytes - used);
    uint8_t *data = piece_data(s, s->current) + used;
    memcpy(data, source, (size_t)*size_bytes);
    struct gm_cl_event *event = NULL;
    GM_CL_TRY(err, &device->api, clEnqueueWriteBuffer, device->copies, target, false,
              (size_t)offset_bytes, (size_t)*size_bytes, data, 0, NULL, &event);
    forget(device, &s->pieces[s->current].last);
    s->pieces[s->current].last = event;
    s->pieces[s->current].used_bytes += (size_t)*size_bytes;
    return GM_OK;
}

enum gm_status gm_opencl_write(struct gm_buffer *target, uint64_t offset_bytes, const void *source,
                               uint64_t size_bytes, struct gm_error *err)
{
    struct gm_opencl_device *device = gm_opencl_device_of(target->device);
    struct gm_cl_mem *mem = gm_opencl_mem_of(target);
    check_range(target, offset_bytes, size_bytes);
    GM_TRY(gm_opencl_transfer_begin(device, work_of(target), err));
    if (goes_straight(device, size_bytes)) {
        GM_CL_TRY(err, &device->api, clEnqueueWriteBuffer, device->copies, mem, true,
                  (size_t)offset_bytes, (size_t)size_bytes, source, 0, NULL, NULL);
        return GM_OK;
    }
    for (uint64_t done = 0, part; done < size_bytes; done += part) {
        part = size_bytes - done;
        GM_TRY(write_part(device, mem, offset_bytes + done, (const uint8_t *)source + done, &part,
                          err));
        GM_CL_TRY(err, &device->api, clFlush, device->copies);
    }
    return GM_OK;
}

/* One piece of a read under way. */
struct arriving {
    struct gm_opencl_device *device;
    struct gm_cl_mem *source;
    uint64_t offset_bytes;
    uint64_t size_bytes;
    uint8_t *target;
};

static enum gm_status read_begin(const struct arriving *a, uint64_t at, struct gm_error *err)
{
    struct gm_opencl_staging *s = &a->device->staging;
    uint32_t piece = (uint32_t)(at / s->piece_bytes % GM_OPENCL_PIECES);
    if (at >= a->size_bytes)
        return GM_OK;
    forget(a->device, &s->pieces[piece].last); /* the queue is in order: that one is done before */
    s->pieces[piece].used_bytes = s->piece_bytes;
    GM_CL_TRY(err, &a->device->api, clEnqueueReadBuffer, a->device->copies, a->source, false,
              (size_t)(a->offset_bytes + at),
              (size_t)gm_u64_min(a->size_bytes - at, s->piece_bytes), piece_data(s, piece), 0, NULL,
              &s->pieces[piece].last);
    GM_CL_TRY(err, &a->device->api, clFlush, a->device->copies);
    return GM_OK;
}

static enum gm_status read_end(const struct arriving *a, uint64_t at, struct gm_error *err)
{
    struct gm_opencl_staging *s = &a->device->staging;
    uint32_t piece = (uint32_t)(at / s->piece_bytes % GM_OPENCL_PIECES);
    GM_TRY(piece_wait(a->device, piece, err));
    memcpy(a->target + at, piece_data(s, piece),
           (size_t)gm_u64_min(a->size_bytes - at, s->piece_bytes));
    return GM_OK;
}

enum gm_status gm_opencl_read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                              uint64_t size_bytes, struct gm_error *err)
{
    check_range(source, offset_bytes, size_bytes);
    return gm_opencl_mem_read(gm_opencl_device_of(source->device), gm_opencl_mem_of(source),
                              work_of(source), offset_bytes, target, size_bytes, err);
}

enum gm_status gm_opencl_mem_read(struct gm_opencl_device *device, struct gm_cl_mem *source,
                                  uint64_t work, uint64_t offset_bytes, void *target,
                                  uint64_t size_bytes, struct gm_error *err)
{
    struct arriving a = {device, source, offset_bytes, size_bytes, target};
    GM_TRY(gm_opencl_transfer_begin(device, work, err));
    if (goes_straight(device, size_bytes)) {
        GM_CL_TRY(err, &device->api, clEnqueueReadBuffer, device->copies, a.source, true,
                  (size_t)offset_bytes, (size_t)size_bytes, target, 0, NULL, NULL);
        return GM_OK;
    }
    uint64_t step = device->staging.piece_bytes;
    GM_TRY(read_begin(&a, 0, err));
    for (uint64_t at = 0; at < size_bytes; at += step) {
        GM_TRY(read_begin(&a, at + step, err));
        GM_TRY(read_end(&a, at, err));
    }
    return GM_OK;
}

enum gm_status gm_opencl_copy(struct gm_buffer *target, uint64_t offset_bytes,
                              struct gm_buffer *source, uint64_t size_bytes, struct gm_error *err)
{
    struct gm_opencl_device *device = gm_opencl_device_of(target->device);
    check_range(target, offset_bytes, size_bytes);
    check_range(source, 0, size_bytes);
    if (target == source || size_bytes == 0)
        return GM_OK;
    GM_TRY(gm_opencl_work_begin(device, err));
    ((struct gm_opencl_buffer *)target)->work = gm_opencl_work_next(device);
    ((struct gm_opencl_buffer *)source)->work = gm_opencl_work_next(device);
    GM_CL_TRY(err, &device->api, clEnqueueCopyBuffer, device->queue, gm_opencl_mem_of(source),
              gm_opencl_mem_of(target), 0, (size_t)offset_bytes, (size_t)size_bytes, 0, NULL, NULL);
    return gm_opencl_work_end(device, err);
}
