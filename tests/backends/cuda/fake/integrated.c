/* A stand-in for the OpenCL loader of a laptop, whose card comes from the CUDA driver beside it.

   Its first platform has a GPU that answers as Intel's integrated ones of the 11th to 14th
   generation do: it has neither double precision nor exact division. With GM_FAKE_INTEGRATED_EXACT
   it has both. The second platform is Microsoft's compatibility pack, which lists a GPU once more
   without saying where it is. Neither device can be opened. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "fake.h"

enum { OUT_OF_HOST_MEMORY = -6, INVALID_VALUE = -30 };

/* A platform and its only device share one handle. */
static const struct gpu {
    const char *platform, *name, *extensions;
} gpus[] = {{"Intel(R) OpenCL Graphics", "Intel(R) Iris(R) Xe Graphics", "cl_khr_pci_bus_info"},
            {"OpenCLOn12", "Fake 0 through Direct3D", ""}};

struct answer {
    size_t room_bytes;
    void *out;
    size_t *size_bytes;
};

static int answer_give(struct answer answer, const void *value, size_t size_bytes)
{
    if (answer.size_bytes != NULL)
        *answer.size_bytes = size_bytes;
    if (answer.out != NULL && size_bytes > answer.room_bytes)
        return INVALID_VALUE;
    if (answer.out != NULL)
        memcpy(answer.out, value, size_bytes);
    return 0;
}

static int text_give(struct answer answer, const char *text)
{
    return answer_give(answer, text, strlen(text) + 1);
}

FAKE_EXPORT int clGetPlatformIDs(unsigned room, const struct gpu **out, unsigned *count);
FAKE_EXPORT int clGetDeviceIDs(const struct gpu *platform, uint64_t types, unsigned room,
                               const struct gpu **out, unsigned *count);
FAKE_EXPORT int clGetPlatformInfo(const struct gpu *platform, unsigned name, size_t room_bytes,
                                  void *out, size_t *size_bytes);
FAKE_EXPORT int clGetDeviceInfo(const struct gpu *gpu, unsigned name, size_t room_bytes, void *out,
                                size_t *size_bytes);
FAKE_EXPORT void *clCreateContext(const void *properties, unsigned count, const void *devices,
                                  const void *notify, const void *user, int *code);

int clGetPlatformIDs(unsigned room, const struct gpu **out, unsigned *count)
{
    *count = sizeof gpus / sizeof *gpus;
    for (unsigned i = 0; i < *count && i < room; i++)
        out[i] = &gpus[i];
    return 0;
}

int clGetDeviceIDs(const struct gpu *platform, uint64_t types, unsigned room,
                   const struct gpu **out, unsigned *count)
{
    (void)types;
    *count = 1;
    if (room > 0)
        *out = platform;
    return 0;
}

int clGetPlatformInfo(const struct gpu *platform, unsigned name, size_t room_bytes, void *out,
                      size_t *size_bytes)
{
    (void)name;
    return text_give((struct answer){room_bytes, out, size_bytes}, platform->platform);
}

/* The numbers are those of Khronos' cl.h. */
int clGetDeviceInfo(const struct gpu *gpu, unsigned name, size_t room_bytes, void *out,
                    size_t *size_bytes)
{
    const uint64_t exact = getenv("GM_FAKE_INTEGRATED_EXACT") != NULL ? 0xbf : 0;
    const struct {
        unsigned name;
        uint64_t value;
        size_t size_bytes;
    } numbers[] = {
        {0x1000, 4, 8},                 /* CL_DEVICE_TYPE */
        {0x1002, 96, 4},                /* CL_DEVICE_MAX_COMPUTE_UNITS */
        {0x1019, 1024, 4},              /* CL_DEVICE_MEM_BASE_ADDR_ALIGN */
        {0x101b, exact | 0x3f, 8},      /* CL_DEVICE_SINGLE_FP_CONFIG */
        {0x101f, UINT64_C(6) << 30, 8}, /* CL_DEVICE_GLOBAL_MEM_SIZE */
        {0x1026, 1, 4},                 /* CL_DEVICE_ENDIAN_LITTLE */
        {0x1027, 1, 4},                 /* CL_DEVICE_AVAILABLE */
        {0x1028, 1, 4},                 /* CL_DEVICE_COMPILER_AVAILABLE */
        {0x1032, exact, 8},             /* CL_DEVICE_DOUBLE_FP_CONFIG */
        {0x1035, 1, 4},                 /* CL_DEVICE_HOST_UNIFIED_MEMORY */
    };
    struct answer answer = {room_bytes, out, NULL};
    answer.size_bytes = size_bytes;
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++) {
        if (numbers[i].name == name)
            return answer_give(answer, &numbers[i].value, numbers[i].size_bytes);
    }
    switch (name) {
    case 0x102b: /* CL_DEVICE_NAME */
        return text_give(answer, gpu->name);
    case 0x1030: /* CL_DEVICE_EXTENSIONS */
        return text_give(answer, gpu->extensions);
    case 0x103d: /* CL_DEVICE_OPENCL_C_VERSION */
        return text_give(answer, "OpenCL C 1.2 ");
    case 0x410f: /* CL_DEVICE_PCI_BUS_INFO_KHR */
        return answer_give(answer, (uint32_t[]){0, 0, 2, 0}, 4 * sizeof(uint32_t));
    default:
        return INVALID_VALUE;
    }
}

void *clCreateContext(const void *properties, unsigned count, const void *devices,
                      const void *notify, const void *user, int *code)
{
    (void)properties, (void)count, (void)devices, (void)notify, (void)user;
    *code = OUT_OF_HOST_MEMORY;
    return NULL;
}
