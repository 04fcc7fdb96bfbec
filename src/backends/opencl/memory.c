/* Device memory and buffers, counted against what the owner allowed. */
#include <inttypes.h>

#include "backends/opencl/device.h"
#include "foundations/base/mem.h"

enum { SIZE_BYTES_MIN = 4 }; /* OpenCL has no empty memory */

/* Also makes the driver take the memory now: most wait until it is first touched. */
static enum gm_status clear(struct gm_opencl_device *device, struct gm_cl_mem *mem,
                            uint64_t size_bytes, struct gm_error *err)
{
    static const uint32_t zero = 0;
    size_t pattern_bytes = size_bytes % sizeof zero == 0 ? sizeof zero : 1;
    GM_TRY(gm_opencl_transfer_begin(device, 0, err));
    GM_CL_TRY(err, &device->api, clEnqueueFillBuffer, device->copies, mem, &zero, pattern_bytes, 0,
              (size_t)size_bytes, 0, NULL, NULL);
    return GM_OK;
}

static enum gm_status take(struct gm_opencl_device *device, uint64_t size_bytes, uint64_t flags,
                           const char *what, struct gm_cl_mem **out, struct gm_error *err)
{
    size_bytes = size_bytes < SIZE_BYTES_MIN ? SIZE_BYTES_MIN : size_bytes;
    flags |= GM_CL_MEM_READ_WRITE |
             (device->found.asked_for_more ? GM_CL_MEM_ALLOW_UNRESTRICTED_SIZE_INTEL : 0);
    int32_t code = GM_CL_INVALID_BUFFER_SIZE;
    struct gm_cl_mem *mem = NULL;
    if (size_bytes <= SIZE_MAX)
        mem = device->api.clCreateBuffer(device->context, flags, (size_t)size_bytes, NULL, &code);
    if (code == GM_CL_INVALID_BUFFER_SIZE)
        return gm_error_set(err, GM_LIMIT,
                            "opencl: a %s of %" PRIu64 " bytes is more than the %" PRIu64
                            " bytes that this device gives at once",
                            what, size_bytes, device->found.memory_bytes_max_once);
    enum gm_status status = gm_opencl_error(&device->api, err, code, "clCreateBuffer");
    if (status == GM_OK)
        status = clear(device, mem, size_bytes, err);
    if (status == GM_OK) {
        *out = mem;
        return GM_OK;
    }
    if (mem != NULL)
        (void)device->api.clReleaseMemObject(mem);
    /* Some drivers give more at once than they say, others say something else when they do not. */
    if (size_bytes > device->found.memory_bytes_max_once)
        return gm_error_at(err, status,
                           "a %s of %" PRIu64 " bytes, where this device gives %" PRIu64 " at once",
                           what, size_bytes, device->found.memory_bytes_max_once);
    return gm_error_at(err, status, "a %s of %" PRIu64 " bytes", what, size_bytes);
}

enum gm_status gm_opencl_memory_new(struct gm_opencl_device *device, uint64_t size_bytes,
                                    const char *what, struct gm_opencl_memory *out,
                                    struct gm_error *err)
{
    *out = (struct gm_opencl_memory){0};
    uint64_t left = device->memory_bytes_max - device->memory_bytes_used;
    if (size_bytes > left)
        return gm_error_set(err, GM_LIMIT,
                            "opencl: a %s of %" PRIu64 " bytes is more than the %" PRIu64
                            " left of the %" PRIu64 " bytes allowed",
                            what, size_bytes, left, device->memory_bytes_max);
    GM_TRY(take(device, size_bytes, 0, what, &out->mem, err));
    out->counted_bytes = size_bytes;
    device->memory_bytes_used += size_bytes;
    return GM_OK;
}

void gm_opencl_memory_free(struct gm_opencl_device *device, struct gm_opencl_memory *memory)
{
    if (memory->mem != NULL)
        (void)device->api.clReleaseMemObject(memory->mem);
    device->memory_bytes_used -= memory->counted_bytes;
    *memory = (struct gm_opencl_memory){0};
}

enum gm_status gm_opencl_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                    struct gm_buffer **out, struct gm_error *err)
{
    struct gm_opencl_device *opencl = gm_opencl_device_of(device);
    struct gm_opencl_buffer *buffer = gm_mem_new(1, sizeof *buffer);
    if (buffer == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory for a buffer's record");
    enum gm_status status =
        gm_opencl_memory_new(opencl, size_bytes, "buffer", &buffer->memory, err);
    if (status != GM_OK) {
        gm_mem_free(buffer);
        return status;
    }
    buffer->base = (struct gm_buffer){device, size_bytes, false};
    opencl->object_count++;
    *out = &buffer->base;
    return GM_OK;
}

enum gm_status gm_opencl_host_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                         struct gm_buffer **out, struct gm_error *err)
{
    struct gm_opencl_device *opencl = gm_opencl_device_of(device);
    GM_TRY(gm_host_memory_take(&opencl->host_memory, size_bytes, err));
    struct gm_opencl_buffer *buffer = gm_mem_new(1, sizeof *buffer);
    if (buffer == NULL) {
        opencl->host_memory.bytes_used -= size_bytes;
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory for a buffer's record");
    }
    buffer->base = (struct gm_buffer){device, size_bytes, true};
    opencl->object_count++;
    enum gm_status status =
        take(opencl, size_bytes, opencl->found.host_flags, "host buffer", &buffer->memory.mem, err);
    if (status == GM_OK)
        *out = &buffer->base;
    else
        gm_opencl_buffer_free(&buffer->base);
    return status;
}

enum gm_status gm_opencl_part_new(struct gm_opencl_device *device, struct gm_cl_mem *whole,
                                  uint64_t offset_bytes, uint64_t size_bytes,
                                  struct gm_cl_mem **out, struct gm_error *err)
{
    struct gm_cl_region region = {(size_t)offset_bytes, (size_t)size_bytes};
    int32_t code;
    *out = device->api.clCreateSubBuffer(whole, GM_CL_MEM_READ_WRITE,
                                         GM_CL_BUFFER_CREATE_TYPE_REGION, &region, &code);
    return gm_opencl_error(&device->api, err, code, "clCreateSubBuffer");
}

enum gm_status gm_opencl_view_new(struct gm_buffer *whole, uint64_t offset_bytes,
                                  uint64_t size_bytes, struct gm_buffer **out, struct gm_error *err)
{
    struct gm_opencl_device *opencl = gm_opencl_device_of(whole->device);
    struct gm_opencl_buffer *view = gm_mem_new(1, sizeof *view);
    if (view == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory for a buffer's record");
    view->base = (struct gm_buffer){whole->device, size_bytes, false};
    opencl->object_count++;
    const enum gm_status status = gm_opencl_part_new(opencl, gm_opencl_mem_of(whole), offset_bytes,
                                                     size_bytes, &view->memory.mem, err);
    if (status == GM_OK)
        *out = &view->base;
    else
        gm_opencl_buffer_free(&view->base);
    return status;
}

void gm_opencl_buffer_free(struct gm_buffer *buffer)
{
    if (buffer == NULL)
        return;
    struct gm_opencl_device *opencl = gm_opencl_device_of(buffer->device);
    gm_opencl_memory_free(opencl, &((struct gm_opencl_buffer *)buffer)->memory);
    opencl->host_memory.bytes_used -= buffer->host ? buffer->size_bytes : 0;
    opencl->object_count--;
    gm_mem_free(buffer);
}
