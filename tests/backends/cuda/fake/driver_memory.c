/* The calls of libcuda.so.1: memory and copies. */
#include "driver.h"

#include <string.h>

static uint64_t free_bytes(int device)
{
    uint64_t used_bytes = fake.occupied_bytes;
    (void)fake_card_file("occupied", device, &used_bytes);
    used_bytes += fake_memory_used(device);
    return used_bytes < fake.memory_bytes ? fake.memory_bytes - used_bytes : 0;
}

unsigned cuMemGetInfo_v2(size_t *left, size_t *total)
{
    BEGIN
    *total = (size_t)fake.memory_bytes;
    *left = (size_t)free_bytes(device);
    END
}

unsigned cuMemAlloc_v2(unsigned long long *address, size_t size_bytes)
{
    BEGIN
    fake_not_capturing("cuMemAlloc");
    if (size_bytes == 0)
        fake_fail("cuMemAlloc of 0 bytes");
    fake.allocations++;
    if (fake.spills && size_bytes > free_bytes(device))
        fake_fail("%zu bytes spill into the host's memory", size_bytes);
    if (size_bytes > free_bytes(device) || fake_memory_new(device, size_bytes, address) == NULL)
        code = GM_CUDA_ERROR_OUT_OF_MEMORY;
    END
}

/* Handles of a lost context can still be given back. */
unsigned cuMemFree_v2(unsigned long long address)
{
    pthread_mutex_lock(&fake_mutex);
    const int device = fake_device_now();
    fake_not_capturing("cuMemFree");
    if (fake.sticky[device] == 0 && fake_in_use(address))
        fake_fail("memory is freed while what was enqueued uses it");
    if (!fake_memory_free(device, address))
        fake_fail("%llx is freed, which is no allocation", address);
    unsigned code = fake.sticky[device];
    pthread_mutex_unlock(&fake_mutex);
    return code;
}

unsigned cuMemAllocHost_v2(void **host, size_t size_bytes)
{
    BEGIN
    fake_not_capturing("cuMemAllocHost");
    *host = fake_host_used() + size_bytes > fake.pinnable_bytes ? NULL
                                                                : fake_host_new(device, size_bytes);
    if (*host == NULL)
        code = GM_CUDA_ERROR_OUT_OF_MEMORY;
    END
}

unsigned cuMemFreeHost(void *host)
{
    pthread_mutex_lock(&fake_mutex);
    fake_not_capturing("cuMemFreeHost");
    if (fake.sticky[fake_device_now()] == 0 && fake_in_use((uintptr_t)host))
        fake_fail("host memory is freed while what was enqueued uses it");
    if (!fake_host_free(host))
        fake_fail("%p is freed, which is no host memory of ours", host);
    pthread_mutex_unlock(&fake_mutex);
    return 0;
}

/* ---- copies ---- */

static void *at(int device, unsigned long long address, size_t size_bytes, const char *call)
{
    void *found = fake_memory_at(device, address, size_bytes);
    if (found == NULL || size_bytes == 0)
        fake_fail("%s: %zu bytes at %llx are not in one allocation of device %d", call, size_bytes,
                  address, device);
    return found;
}

struct fill {
    void *target;
    unsigned value;
    unsigned width;
    size_t count;
};

static void fill_run(int device, void *data)
{
    (void)device;
    const struct fill *fill = data;
    for (size_t i = 0; fill->width == 4 && i < fill->count; i++)
        memcpy((unsigned char *)fill->target + 4 * i, &fill->value, 4);
    if (fill->width == 1)
        memset(fill->target, (int)fill->value, fill->count);
}

static void fill_enqueue(struct CUstream_st *stream, unsigned long long address,
                         const struct fill *fill)
{
    struct fake_op op = {.kind = FAKE_CALL, .call = fill_run, .pointer_count = 1};
    op.pointers[0] = address;
    memcpy(op.data, fill, sizeof *fill);
    fake_submit(stream, &op);
}

unsigned cuMemsetD8Async(unsigned long long address, unsigned char value, size_t count,
                         struct CUstream_st *stream)
{
    BEGIN
    struct fill fill = {at(device, address, count, "cuMemsetD8Async"), value, 1, count};
    fill_enqueue(fake_stream_check(stream, device), address, &fill);
    END
}

unsigned cuMemsetD32Async(unsigned long long address, unsigned value, size_t count,
                          struct CUstream_st *stream)
{
    BEGIN
    if (address % 4 != 0)
        fake_fail("cuMemsetD32Async at %llx", address);
    struct fill fill = {at(device, address, 4 * count, "cuMemsetD32Async"), value, 4, count};
    fill_enqueue(fake_stream_check(stream, device), address, &fill);
    END
}

unsigned cuMemcpyHtoDAsync_v2(unsigned long long target, const void *source, size_t size_bytes,
                              struct CUstream_st *stream)
{
    BEGIN
    if (!fake_host_pinned(source, size_bytes))
        fake_fail("cuMemcpyHtoDAsync from memory that is not page-locked");
    struct fake_op op = {.kind = FAKE_COPY,
                         .target = at(device, target, size_bytes, "cuMemcpyHtoDAsync"),
                         .source = source,
                         .size_bytes = size_bytes,
                         .pointer_count = 1,
                         .pointers = {target}};
    fake_submit(fake_stream_check(stream, device), &op);
    END
}

unsigned cuMemcpyDtoHAsync_v2(void *target, unsigned long long source, size_t size_bytes,
                              struct CUstream_st *stream)
{
    BEGIN
    if (!fake_host_pinned(target, size_bytes))
        fake_fail("cuMemcpyDtoHAsync to memory that is not page-locked");
    struct fake_op op = {.kind = FAKE_COPY,
                         .target = target,
                         .source = at(device, source, size_bytes, "cuMemcpyDtoHAsync"),
                         .size_bytes = size_bytes,
                         .pointer_count = 1,
                         .pointers = {source}};
    fake_submit(fake_stream_check(stream, device), &op);
    END
}

static void rows_run(int device, void *data)
{
    (void)device;
    const struct gm_cuda_rows *rows = data;
    for (size_t r = 0; r < rows->row_count; r++)
        memcpy((unsigned char *)rows->target.host + r * rows->target.pitch_bytes,
               (unsigned char *)rows->source.host + r * rows->source.pitch_bytes,
               rows->width_bytes);
}

/* From the device to page-locked memory: nobody here asks for another direction. */
unsigned cuMemcpy2DAsync_v2(const struct CUDA_MEMCPY2D_st *copy, struct CUstream_st *stream)
{
    BEGIN
    struct gm_cuda_rows rows;
    memcpy(&rows, copy, sizeof rows);
    const size_t before_last = rows.row_count - 1;
    const size_t source_bytes = before_last * rows.source.pitch_bytes + rows.width_bytes;
    const size_t target_bytes = before_last * rows.target.pitch_bytes + rows.width_bytes;
    if (rows.source.memory_type != GM_CU_MEMORYTYPE_DEVICE ||
        rows.target.memory_type != GM_CU_MEMORYTYPE_HOST || rows.row_count == 0 ||
        rows.width_bytes > rows.source.pitch_bytes || rows.width_bytes > rows.target.pitch_bytes)
        fake_fail("cuMemcpy2DAsync of no rows, or of rows that overlap");
    if (!fake_host_pinned(rows.target.host, target_bytes))
        fake_fail("cuMemcpy2DAsync to memory that is not page-locked");
    rows.source.host = at(device, rows.source.device, source_bytes, "cuMemcpy2DAsync");
    struct fake_op op = {
        .kind = FAKE_CALL, .call = rows_run, .pointer_count = 1, .pointers = {rows.source.device}};
    _Static_assert(sizeof rows <= sizeof op.data, "room for a copy of rows");
    memcpy(op.data, &rows, sizeof rows);
    fake_submit(fake_stream_check(stream, device), &op);
    END
}

unsigned cuMemcpyAsync(unsigned long long target, unsigned long long source, size_t size_bytes,
                       struct CUstream_st *stream)
{
    BEGIN
    struct fake_op op = {.kind = FAKE_COPY,
                         .target = at(device, target, size_bytes, "cuMemcpyAsync"),
                         .source = at(device, source, size_bytes, "cuMemcpyAsync"),
                         .size_bytes = size_bytes,
                         .pointer_count = 2,
                         .pointers = {target, source}};
    fake_submit(fake_stream_check(stream, device), &op);
    END
}
