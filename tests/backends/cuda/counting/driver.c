#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "backends/cuda/api/api_driver.h"
#include "counting.h"

enum {
    PAGE_BYTES = 2 << 20,
    /* An address has the offset in these low bits, and the allocation's number above them. */
    ADDRESS_BITS = 38,
    ALLOCATIONS_MAX = 1 << 22,
    SMALL_BYTES = 4096,
};

static const double COPY_S = 3e-6; /* the fixed latency of each copy */

static struct context {
    struct counting_card card;
    uint64_t fault_words; /* the address that was last filled with ones */
} contexts[COUNTING_CARDS_MAX];
static thread_local struct context *context = contexts;
/* The graph being captured, which is represented only by its number of nodes. */
static thread_local uint64_t *capture;
static uint64_t sizes[ALLOCATIONS_MAX];
/* Starting here keeps device addresses above the host's. */
static _Atomic uint64_t allocation_count = 1024;

struct counting_card *counting_card(int ordinal)
{
    return &contexts[ordinal].card;
}

struct counting_card *counting_current(void)
{
    return &context->card;
}

/* ---- calls without an effect; they declare only the arguments that they use ---- */

#define IGNORED(name)                                                                              \
    unsigned name(void)                                                                            \
    {                                                                                              \
        return GM_CUDA_SUCCESS;                                                                    \
    }
#define GIVES(name, type, value)                                                                   \
    unsigned name(type out)                                                                        \
    {                                                                                              \
        *out = (value);                                                                            \
        return GM_CUDA_SUCCESS;                                                                    \
    }

IGNORED(cuInit)
IGNORED(cuDevicePrimaryCtxSetFlags_v2)
IGNORED(cuDevicePrimaryCtxRelease_v2)
IGNORED(cuModuleUnload)
IGNORED(cuFuncSetAttribute)
IGNORED(cuMemsetD8Async)
IGNORED(cuMemcpyAsync)
IGNORED(cuMemcpy2DAsync_v2)
GIVES(cuDriverGetVersion, int *, 13000)
GIVES(cuDeviceGetName, char *, '\0')
GIVES(cuDeviceGetPCIBusId, char *, '\0')
GIVES(cuDeviceTotalMem_v2, size_t *, context->card.memory_bytes)
GIVES(cuModuleLoadData, void **, contexts)

unsigned cuGetErrorName(unsigned code, const char **name)
{
    *name = code == GM_CUDA_ERROR_OUT_OF_MEMORY ? "CUDA_ERROR_OUT_OF_MEMORY" : "CUDA_ERROR_UNKNOWN";
    return GM_CUDA_SUCCESS;
}

unsigned cuDeviceGetUuid_v2(void *uuid, int ordinal)
{
    memset(uuid, 1 + ordinal, 16);
    return GM_CUDA_SUCCESS;
}

unsigned cuDeviceGetAttribute(int *value, unsigned attribute)
{
    *value = 0;
    if (attribute == GM_CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT)
        *value = 128;
    if (attribute == GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR)
        *value = 8;
    if (attribute == GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR)
        *value = 9;
    return GM_CUDA_SUCCESS;
}

unsigned cuModuleGetFunction(void **function, void *module, const char *name)
{
    (void)name;
    *function = module;
    return GM_CUDA_SUCCESS;
}

/* ---- cards ---- */

unsigned cuDeviceGetCount(int *count)
{
    for (*count = 0; *count < COUNTING_CARDS_MAX && contexts[*count].card.memory_bytes > 0;)
        ++*count;
    return GM_CUDA_SUCCESS;
}

unsigned cuDeviceGet(int *device, int ordinal)
{
    *device = ordinal;
    return GM_CUDA_SUCCESS;
}

unsigned cuDevicePrimaryCtxRetain(struct context **out, int ordinal)
{
    *out = &contexts[ordinal];
    return GM_CUDA_SUCCESS;
}

unsigned cuCtxSetCurrent(struct context *current)
{
    context = current != NULL ? current : contexts;
    return GM_CUDA_SUCCESS;
}

/* ---- time: a stream or an event is represented by the time at which its work ends ---- */

static double now_s(void)
{
    struct timespec now;
    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void stream_busy_time_add(double *stream, double seconds)
{
    const double begin_s = seconds > 0 ? now_s() : 0;
    *stream = (*stream > begin_s ? *stream : begin_s) + seconds;
}

static void stream_copy_time_add(double *stream, size_t size_bytes)
{
    context->card.calls.copied_bytes += size_bytes;
    if (context->card.bus_bytes_per_s > 0)
        stream_busy_time_add(stream, COPY_S + (double)size_bytes / context->card.bus_bytes_per_s);
}

static void stream_launch_time_add(double *stream)
{
    stream_busy_time_add(stream, context->card.launch_s);
    context->card.launch_s = 0;
}

unsigned cuEventCreate(double **event)
{
    *event = calloc(1, sizeof **event);
    return *event != NULL ? GM_CUDA_SUCCESS : GM_CUDA_ERROR_OUT_OF_MEMORY;
}

unsigned cuEventDestroy_v2(double *event)
{
    free(event);
    return GM_CUDA_SUCCESS;
}

unsigned cuEventRecord(double *event, const double *stream)
{
    *event = *stream;
    return GM_CUDA_SUCCESS;
}

unsigned cuEventElapsedTime(float *ms, const double *start, const double *end)
{
    *ms = (float)(1e3 * (*end - *start));
    return GM_CUDA_SUCCESS;
}

unsigned cuEventSynchronize(const double *event)
{
    const time_t seconds = (time_t)*event;
    const struct timespec until = {seconds, (long)((*event - (double)seconds) * 1e9)};
    context->card.calls.waits++;
    if (*event > 0 && *event > now_s())
        (void)clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &until, NULL);
    return GM_CUDA_SUCCESS;
}

unsigned cuStreamCreate(double **stream)
{
    return cuEventCreate(stream);
}

unsigned cuStreamDestroy_v2(double *stream)
{
    return cuEventDestroy_v2(stream);
}

unsigned cuStreamSynchronize(const double *stream)
{
    return cuEventSynchronize(stream);
}

unsigned cuStreamWaitEvent(double *stream, const double *event)
{
    *stream = *stream > *event ? *stream : *event;
    return GM_CUDA_SUCCESS;
}

/* ---- memory ---- */

static uint64_t page_rounded_bytes(uint64_t size_bytes)
{
    return size_bytes <= PAGE_BYTES / 2 ? size_bytes
                                        : (size_bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

static bool gpu_memory_reserve(uint64_t size_bytes)
{
    if (context->card.used_bytes + page_rounded_bytes(size_bytes) > context->card.memory_bytes)
        return false;
    context->card.used_bytes += page_rounded_bytes(size_bytes);
    context->card.asked_bytes += size_bytes;
    return true;
}

static void gpu_memory_release(uint64_t size_bytes)
{
    context->card.used_bytes -= page_rounded_bytes(size_bytes);
    context->card.asked_bytes -= size_bytes;
}

unsigned cuMemGetInfo_v2(size_t *free_bytes, size_t *total_bytes)
{
    *free_bytes = context->card.memory_bytes - context->card.used_bytes;
    *total_bytes = context->card.memory_bytes;
    return GM_CUDA_SUCCESS;
}

/* Addresses are never reused, so the backend can replay a graph only if it has really kept its
   buffers. */
unsigned cuMemAlloc_v2(uint64_t *address, size_t size_bytes)
{
    context->card.calls.allocations++;
    const uint64_t number = allocation_count++;
    if (number >= ALLOCATIONS_MAX || !gpu_memory_reserve(size_bytes))
        return GM_CUDA_ERROR_OUT_OF_MEMORY;
    sizes[number] = size_bytes;
    *address = number << ADDRESS_BITS;
    return GM_CUDA_SUCCESS;
}

unsigned cuMemFree_v2(uint64_t address)
{
    gpu_memory_release(sizes[address >> ADDRESS_BITS]);
    return GM_CUDA_SUCCESS;
}

unsigned cuMemAllocHost_v2(void **pinned, size_t size_bytes)
{
    context->card.calls.allocations++;
    context->card.untouched = *pinned = calloc(size_bytes, 1);
    return *pinned != NULL ? GM_CUDA_SUCCESS : GM_CUDA_ERROR_OUT_OF_MEMORY;
}

unsigned cuMemFreeHost(void *pinned)
{
    free(pinned);
    return GM_CUDA_SUCCESS;
}

unsigned cuMemsetD32Async(uint64_t address)
{
    context->fault_words = address;
    return GM_CUDA_SUCCESS;
}

unsigned cuMemcpyHtoDAsync_v2(uint64_t target, const void *source, size_t size_bytes,
                              double *stream)
{
    (void)target, (void)source;
    stream_copy_time_add(stream, size_bytes);
    return GM_CUDA_SUCCESS;
}

/* Small reads return zeros for losses and tokens, and all ones for the kernels' fault words, which
   means that there was no fault. */
unsigned cuMemcpyDtoHAsync_v2(void *target, uint64_t source, size_t size_bytes, double *stream)
{
    stream_copy_time_add(stream, size_bytes);
    if (size_bytes <= SMALL_BYTES)
        memset(target, source == context->fault_words ? 0xff : 0, size_bytes);
    return GM_CUDA_SUCCESS;
}

/* ---- launches and graphs ---- */

unsigned cuLaunchKernel(void *function, unsigned gx, unsigned gy, unsigned gz, unsigned bx,
                        unsigned by, unsigned bz, unsigned shared_bytes, double *stream)
{
    (void)function, (void)gx, (void)gy, (void)gz, (void)bx, (void)by, (void)bz, (void)shared_bytes;
    if (capture == NULL)
        stream_launch_time_add(stream);
    *(capture != NULL ? capture : &context->card.calls.launched) += 1;
    return GM_CUDA_SUCCESS;
}

unsigned cuStreamBeginCapture_v2(void)
{
    capture = calloc(1, sizeof *capture);
    return capture != NULL ? GM_CUDA_SUCCESS : GM_CUDA_ERROR_OUT_OF_MEMORY;
}

unsigned cuStreamEndCapture(void *stream, uint64_t **graph)
{
    (void)stream;
    context->card.calls.captured += *capture;
    *graph = capture;
    capture = NULL;
    return GM_CUDA_SUCCESS;
}

unsigned cuGraphDestroy(uint64_t *graph)
{
    free(graph);
    return GM_CUDA_SUCCESS;
}

unsigned cuGraphInstantiateWithFlags(uint64_t *executable, const uint64_t *graph)
{
    if (!gpu_memory_reserve(*graph * context->card.node_bytes))
        return GM_CUDA_ERROR_OUT_OF_MEMORY;
    context->card.graph_bytes += *graph * context->card.node_bytes;
    *executable = *graph;
    return GM_CUDA_SUCCESS;
}

unsigned cuGraphExecDestroy(uint64_t executable)
{
    gpu_memory_release(executable * context->card.node_bytes);
    context->card.graph_bytes -= executable * context->card.node_bytes;
    return GM_CUDA_SUCCESS;
}

unsigned cuGraphLaunch(uint64_t executable, double *stream)
{
    stream_launch_time_add(stream);
    context->card.calls.replayed += executable;
    return GM_CUDA_SUCCESS;
}
