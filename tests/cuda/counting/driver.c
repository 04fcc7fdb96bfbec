#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/cuda/api/api_driver.h"
#include "counting.h"

enum {
    PAGE_BYTES = 2 << 20,
    ADDRESS_BITS = 38, /* within an allocation; its number lies above them */
    ALLOCATIONS_MAX = 1 << 22,
    SMALL_BYTES = 4096,
};

static struct counting_card card;
static uint64_t sizes[ALLOCATIONS_MAX], allocation_count = 1024; /* above the host's addresses */
static uint64_t fault_words; /* the address that was last filled with ones */
static uint64_t *capture;    /* a graph is the number of its nodes */

struct counting_card *counting_card(void)
{
    return &card;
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
IGNORED(cuCtxSetCurrent)
IGNORED(cuDevicePrimaryCtxSetFlags_v2)
IGNORED(cuDevicePrimaryCtxRelease_v2)
IGNORED(cuModuleUnload)
IGNORED(cuFuncSetAttribute)
IGNORED(cuMemsetD8Async)
IGNORED(cuMemcpyAsync)
IGNORED(cuMemcpyHtoDAsync_v2)
IGNORED(cuMemcpy2DAsync_v2)
IGNORED(cuStreamDestroy_v2)
IGNORED(cuStreamSynchronize)
IGNORED(cuStreamWaitEvent)
IGNORED(cuEventDestroy_v2)
IGNORED(cuEventRecord)
IGNORED(cuEventSynchronize)
GIVES(cuDriverGetVersion, int *, 13000)
GIVES(cuDeviceGetCount, int *, 1)
GIVES(cuDeviceGet, int *, 0)
GIVES(cuDeviceGetName, char *, '\0')
GIVES(cuDeviceGetPCIBusId, char *, '\0')
GIVES(cuDeviceTotalMem_v2, size_t *, card.memory_bytes)
GIVES(cuDevicePrimaryCtxRetain, void **, &card)
GIVES(cuModuleLoadData, void **, &card)
GIVES(cuStreamCreate, void **, &card)
GIVES(cuEventCreate, void **, &card)

unsigned cuGetErrorName(unsigned code, const char **name)
{
    *name = code == GM_CUDA_ERROR_OUT_OF_MEMORY ? "CUDA_ERROR_OUT_OF_MEMORY" : "CUDA_ERROR_UNKNOWN";
    return GM_CUDA_SUCCESS;
}

unsigned cuDeviceGetUuid_v2(void *uuid)
{
    memset(uuid, 1, 16);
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
    if (strstr(name, "warpgroups") != NULL)
        return GM_CUDA_ERROR_NOT_FOUND;
    *function = module;
    return GM_CUDA_SUCCESS;
}

/* ---- memory ---- */

static uint64_t rounded(uint64_t size_bytes)
{
    return size_bytes <= PAGE_BYTES / 2 ? size_bytes
                                        : (size_bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

static bool memory_take(uint64_t size_bytes)
{
    if (card.used_bytes + rounded(size_bytes) > card.memory_bytes)
        return false;
    card.used_bytes += rounded(size_bytes);
    card.asked_bytes += size_bytes;
    return true;
}

static void memory_return(uint64_t size_bytes)
{
    card.used_bytes -= rounded(size_bytes);
    card.asked_bytes -= size_bytes;
}

unsigned cuMemGetInfo_v2(size_t *free_bytes, size_t *total_bytes)
{
    *free_bytes = card.memory_bytes - card.used_bytes;
    *total_bytes = card.memory_bytes;
    return GM_CUDA_SUCCESS;
}

/* No address comes twice, so a graph is replayed only if its buffers have stayed. */
unsigned cuMemAlloc_v2(uint64_t *address, size_t size_bytes)
{
    card.calls.allocations++;
    if (allocation_count == ALLOCATIONS_MAX || !memory_take(size_bytes))
        return GM_CUDA_ERROR_OUT_OF_MEMORY;
    sizes[allocation_count] = size_bytes;
    *address = allocation_count++ << ADDRESS_BITS;
    return GM_CUDA_SUCCESS;
}

unsigned cuMemFree_v2(uint64_t address)
{
    memory_return(sizes[address >> ADDRESS_BITS]);
    return GM_CUDA_SUCCESS;
}

unsigned cuMemAllocHost_v2(void **pinned, size_t size_bytes)
{
    card.calls.allocations++;
    *pinned = calloc(size_bytes, 1);
    return *pinned != NULL ? GM_CUDA_SUCCESS : GM_CUDA_ERROR_OUT_OF_MEMORY;
}

unsigned cuMemFreeHost(void *pinned)
{
    free(pinned);
    return GM_CUDA_SUCCESS;
}

unsigned cuMemsetD32Async(uint64_t address)
{
    fault_words = address;
    return GM_CUDA_SUCCESS;
}

/* Kernels find no fault, and losses and tokens are zeros. */
unsigned cuMemcpyDtoHAsync_v2(void *target, uint64_t source, size_t size_bytes)
{
    if (size_bytes <= SMALL_BYTES)
        memset(target, source == fault_words ? 0xff : 0, size_bytes);
    return GM_CUDA_SUCCESS;
}

/* ---- launches and graphs ---- */

unsigned cuLaunchKernel(void)
{
    *(capture != NULL ? capture : &card.calls.launched) += 1;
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
    card.calls.captured += *capture;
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
    if (!memory_take(*graph * card.node_bytes))
        return GM_CUDA_ERROR_OUT_OF_MEMORY;
    card.graph_bytes += *graph * card.node_bytes;
    *executable = *graph;
    return GM_CUDA_SUCCESS;
}

unsigned cuGraphExecDestroy(uint64_t executable)
{
    memory_return(executable * card.node_bytes);
    card.graph_bytes -= executable * card.node_bytes;
    return GM_CUDA_SUCCESS;
}

unsigned cuGraphLaunch(uint64_t executable)
{
    card.calls.replayed += executable;
    return GM_CUDA_SUCCESS;
}
