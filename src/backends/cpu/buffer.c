#include <assert.h>
#include <inttypes.h>
#include <stdatomic.h>
#include <string.h>

#include "backends/cpu/device.h"
#include "backends/cpu/finite.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/memory.h"

enum {
    ALIGN_BYTES = 64,
    HUGE_PAGE_BYTES = 2 << 20,
    MAPPED_BYTES_MIN = 1 << 20, /* smaller blocks come from the heap */
    REST_BYTES_MIN = 3 << 19,   /* three quarters of a huge page are worth a whole one */
    FINITE_PART = 1 << 14,      /* floats that one thread looks at */
    COPY_PART_BYTES_MIN = 1 << 18,
};

/* Whole huge pages, if the system will: a matrix that spans thousands of small pages spends its
   time on their addresses, and a short run much of its time on getting them. */
static bool map_block(uint64_t size_bytes, struct gm_cpu_memory *out)
{
    uint64_t rest_bytes = size_bytes % HUGE_PAGE_BYTES;
    uint64_t more_bytes = rest_bytes >= REST_BYTES_MIN ? HUGE_PAGE_BYTES - rest_bytes : 0;
    if (!gm_u64_add(size_bytes, HUGE_PAGE_BYTES + more_bytes, &out->block_bytes))
        return false;
    out->block = gm_pages_new(out->block_bytes);
    if (out->block == NULL)
        return false;
    uintptr_t start = (uintptr_t)out->block;
    start = (start + HUGE_PAGE_BYTES - 1) & ~(uintptr_t)(HUGE_PAGE_BYTES - 1);
    out->data = (void *)start;
    gm_pages_prefer_huge(out->data, size_bytes + more_bytes);
    return true;
}

static enum gm_status take(uint64_t size_bytes, const char *what, struct gm_cpu_memory *out,
                           struct gm_error *err)
{
    bool taken;
    if (size_bytes >= MAPPED_BYTES_MIN) {
        taken = map_block(size_bytes, out);
    } else {
        out->data = out->block = gm_mem_new_aligned(ALIGN_BYTES, (size_t)size_bytes);
        taken = out->data != NULL;
    }
    if (taken)
        return GM_OK;
    *out = (struct gm_cpu_memory){0};
    return gm_error_set(err, GM_NO_MEMORY, "cpu: no memory for a %s of %" PRIu64 " bytes", what,
                        size_bytes);
}

enum gm_status gm_cpu_memory_new(struct gm_cpu_device *device, uint64_t size_bytes,
                                 const char *what, struct gm_cpu_memory *out, struct gm_error *err)
{
    *out = (struct gm_cpu_memory){0};
    uint64_t left = device->memory_bytes_max - device->memory_bytes_used;
    if (size_bytes > left)
        return gm_error_set(err, GM_LIMIT,
                            "cpu: a %s of %" PRIu64 " bytes is more than the %" PRIu64
                            " left of the %" PRIu64 " bytes allowed",
                            what, size_bytes, left, device->memory_bytes_max);
    GM_TRY(take(size_bytes, what, out, err));
    out->counted_bytes = size_bytes;
    device->memory_bytes_used += size_bytes;
    return GM_OK;
}

void gm_cpu_memory_free(struct gm_cpu_device *device, struct gm_cpu_memory *memory)
{
    device->memory_bytes_used -= memory->counted_bytes;
    if (memory->block_bytes > 0)
        gm_pages_free(memory->block, memory->block_bytes);
    else
        gm_mem_free_aligned(memory->block);
    *memory = (struct gm_cpu_memory){0};
}

static struct gm_cpu_buffer *cpu_buffer(struct gm_buffer *buffer)
{
    return (struct gm_cpu_buffer *)buffer;
}

enum gm_status gm_cpu_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                 struct gm_buffer **out, struct gm_error *err)
{
    struct gm_cpu_device *cpu = gm_cpu_device_of(device);
    struct gm_cpu_buffer *buffer = gm_mem_new(1, sizeof *buffer);
    if (buffer == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cpu: no memory for a buffer's record");
    enum gm_status status = gm_cpu_memory_new(cpu, size_bytes, "buffer", &buffer->memory, err);
    if (status != GM_OK) {
        gm_mem_free(buffer);
        return status;
    }
    buffer->base = (struct gm_buffer){device, size_bytes, false};
    cpu->object_count++;
    *out = &buffer->base;
    return GM_OK;
}

enum gm_status gm_cpu_host_buffer_new(struct gm_device *device, uint64_t size_bytes,
                                      struct gm_buffer **out, struct gm_error *err)
{
    struct gm_cpu_device *cpu = gm_cpu_device_of(device);
    GM_TRY(gm_host_memory_take(&cpu->host_memory, size_bytes, err));
    struct gm_cpu_buffer *buffer = gm_mem_new(1, sizeof *buffer);
    if (buffer == NULL) {
        cpu->host_memory.bytes_used -= size_bytes;
        return gm_error_set(err, GM_NO_MEMORY, "cpu: no memory for a buffer's record");
    }
    buffer->base = (struct gm_buffer){device, size_bytes, true};
    cpu->object_count++;
    enum gm_status status = take(size_bytes, "host buffer", &buffer->memory, err);
    if (status == GM_OK)
        *out = &buffer->base;
    else
        gm_cpu_buffer_free(&buffer->base);
    return status;
}

void gm_cpu_buffer_free(struct gm_buffer *buffer)
{
    if (buffer == NULL)
        return;
    struct gm_cpu_device *cpu = gm_cpu_device_of(buffer->device);
    gm_cpu_memory_free(cpu, &cpu_buffer(buffer)->memory);
    cpu->host_memory.bytes_used -= buffer->host ? buffer->size_bytes : 0;
    cpu->object_count--;
    gm_mem_free(buffer);
}

/* Sizes come from checked descriptions; a range outside its buffer is a bug of the caller. */
static void *range(struct gm_buffer *buffer, uint64_t offset_bytes, uint64_t size_bytes)
{
    assert(offset_bytes <= buffer->size_bytes && size_bytes <= buffer->size_bytes - offset_bytes);
    return (unsigned char *)cpu_buffer(buffer)->memory.data + offset_bytes;
}

enum gm_status gm_cpu_view_new(struct gm_buffer *whole, uint64_t offset_bytes, uint64_t size_bytes,
                               struct gm_buffer **out, struct gm_error *err)
{
    struct gm_cpu_buffer *view = gm_mem_new(1, sizeof *view);
    if (view == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "cpu: no memory for a buffer's record");
    view->base = (struct gm_buffer){whole->device, size_bytes, false};
    view->memory.data = range(whole, offset_bytes, size_bytes);
    gm_cpu_device_of(whole->device)->object_count++;
    *out = &view->base;
    return GM_OK;
}

enum gm_status gm_cpu_buffer_write(struct gm_buffer *target, uint64_t offset_bytes,
                                   const void *source, uint64_t size_bytes, struct gm_error *err)
{
    (void)err;
    cpu_buffer(target)->finite = false;
    if (size_bytes > 0)
        memcpy(range(target, offset_bytes, size_bytes), source, (size_t)size_bytes);
    return GM_OK;
}

enum gm_status gm_cpu_buffer_read(struct gm_buffer *source, uint64_t offset_bytes, void *target,
                                  uint64_t size_bytes, struct gm_error *err)
{
    (void)err;
    if (size_bytes > 0)
        memcpy(target, range(source, offset_bytes, size_bytes), (size_t)size_bytes);
    return GM_OK;
}

struct copy_job {
    struct gm_buffer *target, *source;
    uint64_t offset_bytes, size_bytes, part_bytes;
};

static void copy_part(void *ctx, size_t item_index, size_t thread_index)
{
    const struct copy_job *job = ctx;
    const uint64_t first = item_index * job->part_bytes;
    const uint64_t size = gm_u64_min(job->part_bytes, job->size_bytes - first);
    (void)thread_index;
    memcpy(range(job->target, job->offset_bytes + first, size), range(job->source, first, size),
           (size_t)size);
}

/* All threads copy, since the benchmark takes a copy's bandwidth as the bound for every kernel. */
enum gm_status gm_cpu_buffer_copy(struct gm_buffer *target, uint64_t offset_bytes,
                                  struct gm_buffer *source, uint64_t size_bytes,
                                  struct gm_error *err)
{
    struct gm_pool *pool = gm_cpu_device_of(target->device)->pool;
    const uint64_t part_bytes =
        gm_u64_max(COPY_PART_BYTES_MIN, size_bytes / gm_pool_thread_count(pool) + 1);
    struct copy_job job = {target, source, offset_bytes, size_bytes, part_bytes};
    (void)err;
    cpu_buffer(target)->finite = cpu_buffer(source)->finite && size_bytes == target->size_bytes;
    if (target != source)
        gm_pool_run(pool, (size_bytes + part_bytes - 1) / part_bytes, copy_part, &job);
    return GM_OK;
}

struct finite_job {
    const float *x;
    uint64_t count;
    _Atomic bool bad;
};

static void finite_part(void *ctx, size_t item_index, size_t thread_index)
{
    struct finite_job *job = ctx;
    uint64_t first = (uint64_t)item_index * FINITE_PART;
    uint64_t count = job->count - first < FINITE_PART ? job->count - first : FINITE_PART;
    (void)thread_index;
    if (!atomic_load_explicit(&job->bad, memory_order_relaxed) &&
        !gm_cpu_all_finite(job->x + first, count))
        atomic_store_explicit(&job->bad, true, memory_order_relaxed);
}

enum gm_status gm_cpu_buffers_finite(struct gm_buffer *const *buffers, uint32_t count, bool *finite,
                                     struct gm_error *err)
{
    (void)err;
    *finite = true;
    for (uint32_t i = 0; *finite && i < count; i++) {
        struct finite_job job = {gm_cpu_buffer_host(buffers[i]),
                                 buffers[i]->size_bytes / sizeof(float), false};
        if (cpu_buffer(buffers[i])->finite)
            continue;
        gm_pool_run(gm_cpu_device_of(buffers[i]->device)->pool,
                    (job.count + FINITE_PART - 1) / FINITE_PART, finite_part, &job);
        *finite = !atomic_load(&job.bad);
    }
    return GM_OK;
}

const void *gm_cpu_buffer_host(struct gm_buffer *buffer)
{
    return cpu_buffer(buffer)->memory.data;
}
