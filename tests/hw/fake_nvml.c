/* A libnvidia-ml.so.1 with one GPU, which is hot and at its power limit, and whose temperature can
   be read but once; a part of it is a device as well. */
#include <string.h>
#include <unistd.h>

struct process {
    unsigned pid;
    unsigned long long memory_bytes;
    unsigned gpu_instance, compute_instance;
};

#define GM_NVML(name, parameters) __attribute__((visibility("default"))) unsigned name parameters;
#include "hw/nvml.def"
GM_NVML(nvmlDeviceGetCurrentClocksThrottleReasons, (void *, unsigned long long *))
GM_NVML(nvmlDeviceGetComputeRunningProcesses_v3, (void *, unsigned *, struct process *))
#undef GM_NVML

enum { SUCCESS = 0, NOT_FOUND = 6, NOT_SUPPORTED = 3 };

static int the_device;
static int the_part;
static int temperatures_read;

unsigned nvmlInit_v2(void)
{
    return SUCCESS;
}

unsigned nvmlShutdown(void)
{
    return SUCCESS;
}

unsigned nvmlDeviceGetHandleByPciBusId_v2(const char *pci, void **out)
{
    *out = &the_device;
    return strcmp(pci, "0000:65:00.0") == 0 ? SUCCESS : NOT_FOUND;
}

unsigned nvmlDeviceGetHandleByUUID(const char *uuid, void **out)
{
    *out = strcmp(uuid, "MIG-0001") == 0 ? &the_part : &the_device;
    return *out == &the_part || strcmp(uuid, "GPU-0001") == 0 ? SUCCESS : NOT_FOUND;
}

unsigned nvmlDeviceGetClockInfo(void *device, unsigned type, unsigned *mhz)
{
    *mhz = 1755;
    return device == &the_device && type == 1 ? SUCCESS : NOT_FOUND;
}

unsigned nvmlDeviceGetTemperature(void *device, unsigned sensor, unsigned *celsius)
{
    *celsius = 83;
    if (temperatures_read++ > 0)
        return NOT_SUPPORTED;
    return device == &the_device && sensor == 0 ? SUCCESS : NOT_FOUND;
}

unsigned nvmlDeviceGetPowerUsage(void *device, unsigned *milliwatts)
{
    *milliwatts = 700123;
    return device == &the_device ? SUCCESS : NOT_FOUND;
}

__attribute__((visibility("default"))) unsigned nvmlDeviceGetUtilizationRates(void *device,
                                                                              unsigned *percent)
{
    percent[0] = 97;
    percent[1] = 41;
    return device == &the_device ? SUCCESS : NOT_FOUND;
}

unsigned nvmlDeviceGetMemoryInfo(void *device, unsigned long long *memory)
{
    memory[0] = 24ull << 30;
    memory[1] = (device == &the_part ? 3ull : 17ull) << 30;
    memory[2] = 7ull << 30;
    return device == &the_device || device == &the_part ? SUCCESS : NOT_FOUND;
}

unsigned nvmlDeviceGetCurrentClocksThrottleReasons(void *device, unsigned long long *reasons)
{
    *reasons = 0x1 | 0x4 | 0x20; /* idle, power cap, thermal slowdown by the driver */
    return device == &the_device ? SUCCESS : NOT_FOUND;
}

/* Whoever asks, under another id as in a container, and somebody else. */
unsigned nvmlDeviceGetComputeRunningProcesses_v3(void *device, unsigned *count,
                                                 struct process *list)
{
    list[0] = (struct process){.pid = (unsigned)getpid() + 1};
    list[1] = (struct process){.pid = 1};
    *count = 2;
    return device == &the_device ? SUCCESS : NOT_FOUND;
}
