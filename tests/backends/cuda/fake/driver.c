/* The calls of libcuda.so.1: devices, contexts, modules. */
#include "driver.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { UNITS = 3, OBJECTS_MAX = 1 << 12, PATH_CHARS = 4096 };

struct fake_state fake;

/* Contexts are known by the number of their device. */
struct CUctx_st {
    int device;
    unsigned users;
};
static struct CUctx_st contexts[FAKE_DEVICES_MAX];
static _Thread_local struct CUctx_st *current;

struct CUmod_st {
    int device;
    bool is_first; /* of the fatbins that lie one after the other */
};

static const char *const KIND_NAMES[FAKE_OBJECT_KINDS] = {"module", "event", "graph",
                                                          "executable graph"};
static struct {
    enum fake_object kind;
    int device;
    void *object;
} objects[OBJECTS_MAX];
static unsigned object_count;

pthread_mutex_t fake_mutex = PTHREAD_MUTEX_INITIALIZER;

void fake_fail(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    fprintf(stderr, "fake cuda: ");
    vfprintf(stderr, format, args);
    fprintf(stderr, "\n");
    va_end(args);
    abort();
}

/* ---- handles ---- */

void fake_object_add(enum fake_object kind, int device, void *object)
{
    if (object_count == OBJECTS_MAX)
        fake_fail("more than %d objects", OBJECTS_MAX);
    objects[object_count].kind = kind;
    objects[object_count].device = device;
    objects[object_count++].object = object;
}

static unsigned object_find(enum fake_object kind, const void *object)
{
    for (unsigned i = 0; i < object_count; i++) {
        if (objects[i].kind == kind && objects[i].object == object)
            return i;
    }
    fake_fail("%p is no %s", object, KIND_NAMES[kind]);
}

void fake_object_check(enum fake_object kind, const void *object)
{
    (void)object_find(kind, object);
}

void fake_object_remove(enum fake_object kind, const void *object)
{
    objects[object_find(kind, object)] = objects[object_count - 1];
    object_count--;
}

static unsigned objects_of(int device)
{
    unsigned count = 0;
    for (unsigned i = 0; i < object_count; i++)
        count += objects[i].device == device;
    return count;
}

static unsigned live(int device)
{
    return objects_of(device) + fake_stream_count(device) + fake_memory_count(device) +
           fake_host_count(device);
}

/* ---- the folder of the cards ---- */

bool fake_card_file(const char *name, int device, uint64_t *number)
{
    char path[PATH_CHARS], text[32];
    if (fake.cards == NULL)
        return false;
    snprintf(path, sizeof path, "%s/%s.%d", fake.cards, name, device);
    FILE *file = fopen(path, "r");
    if (file == NULL)
        return false;
    if (number != NULL && fgets(text, sizeof text, file) != NULL)
        *number = strtoull(text, NULL, 10);
    fclose(file);
    return true;
}

static void context_show(int device)
{
    char path[PATH_CHARS];
    if (fake.cards == NULL)
        return;
    snprintf(path, sizeof path, "%s/context.%d.%ld", fake.cards, device, (long)getpid());
    if (contexts[device].users == 0) {
        unlink(path);
        return;
    }
    FILE *file = fopen(path, "w");
    if (file == NULL)
        fake_fail("cannot write %s", path);
    fclose(file);
}

/* ---- beginning and end of a call ---- */

static uint64_t number_of(const char *name, uint64_t otherwise)
{
    const char *text = getenv(name);
    return text == NULL ? otherwise : strtoull(text, NULL, 10);
}

int fake_device_now(void)
{
    if (current == NULL || current->users == 0)
        fake_fail("no context is current");
    return current->device;
}

static _Thread_local unsigned captures; /* by this thread, under way */

void fake_capture_count(int change)
{
    captures += (unsigned)change;
}

void fake_not_capturing(const char *call)
{
    if (captures != 0)
        fake_fail("%s by a thread that captures: the driver refuses it, and the capture is lost",
                  call);
}

struct CUstream_st *fake_stream_check(struct CUstream_st *stream, int device)
{
    if (stream == NULL || !stream->live)
        fake_fail("%p is no stream", (void *)stream);
    if (stream->device != device)
        fake_fail("a stream of device %d while the context of device %d is current", stream->device,
                  device);
    return stream;
}

void fake_submit(struct CUstream_st *stream, const struct fake_op *op)
{
    if (stream->capture == NULL) {
        fake_enqueue(stream, op);
        return;
    }
    struct fake_op captured = *op;
    captured.lane = stream->lane;
    fake_graph_append(stream->capture, &captured);
    if (op->kind != FAKE_RECORD) {
        stream->capture->lanes[stream->lane].ops++;
        stream->capture->lanes[stream->lane].open = stream->lane != 0;
    }
}

/* ---- start ---- */

unsigned cuDriverGetVersion(int *version)
{
    *version = (int)number_of("GM_FAKE_CUDA_VERSION", 13000);
    return 0;
}

unsigned cuInit(unsigned flags)
{
    if (flags != 0)
        fake_fail("cuInit(%u)", flags);
    const char *order = getenv("GM_FAKE_CUDA_ORDER");
    pthread_mutex_lock(&fake_mutex);
    bool idle = true;
    for (int d = 0; d < FAKE_DEVICES_MAX; d++)
        idle = idle && contexts[d].users == 0;
    if (idle) {
        fake.order = order == NULL || strcmp(order, "lazy") == 0 ? FAKE_LAZY : FAKE_RANDOM;
        if (order != NULL && strcmp(order, "eager") == 0)
            fake.order = FAKE_EAGER;
        if (order != NULL && strcmp(order, "copies") == 0)
            fake.order = FAKE_COPIES_FIRST;
        fake.random = number_of("GM_FAKE_CUDA_ORDER", 1) * 2 + 0x9e3779b97f4a7c15u;
        fake.device_count = (int)number_of("GM_FAKE_CUDA_DEVICES", 1);
        fake.memory_bytes = number_of("GM_FAKE_CUDA_MEMORY", UINT64_C(4) << 30);
        fake.capability = (int)number_of("GM_FAKE_CUDA_CAPABILITY", 90);
        fake.tensor_bits_off = (unsigned)number_of("GM_FAKE_CUDA_TENSOR_BITS_OFF", 0);
        fake.wgmma_bits_off = (unsigned)number_of("GM_FAKE_CUDA_WGMMA_BITS_OFF", 0);
        fake.fail_launch = number_of("GM_FAKE_CUDA_FAIL_LAUNCH", 0);
        fake.deaf = (unsigned)number_of("GM_FAKE_CUDA_DEAF", 0);
        fake.fail_code = (unsigned)number_of("GM_FAKE_CUDA_FAIL_CODE", 700);
        fake.fail_file = getenv("GM_FAKE_CUDA_FAIL_FILE");
        fake.cards = getenv("GM_FAKE_CUDA_CARDS");
        fake.integrated = number_of("GM_FAKE_CUDA_INTEGRATED", 0) != 0;
        fake.wrong = getenv("GM_FAKE_CUDA_WRONG");
        fake.occupied_bytes = number_of("GM_FAKE_CUDA_OCCUPIED", 0);
        fake.idle = number_of("GM_FAKE_CUDA_IDLE", 0) != 0;
        fake.spills = number_of("GM_FAKE_CUDA_SPILLS", 0) != 0;
        fake.pinnable_bytes = number_of("GM_FAKE_CUDA_PINNABLE", UINT64_MAX);
        fake.watchdog_blocks = number_of("GM_FAKE_CUDA_WATCHDOG", 0);
        fake.kernels = 0;
        fake.started = true;
    }
    pthread_mutex_unlock(&fake_mutex);
    return fake.device_count == 0 ? GM_CUDA_ERROR_NO_DEVICE
                                  : (unsigned)number_of("GM_FAKE_CUDA_INIT_CODE", 0);
}

unsigned cuGetErrorName(unsigned code, const char **name)
{
    static const struct {
        unsigned code;
        const char *name;
    } names[] = {
        {1, "CUDA_ERROR_INVALID_VALUE"},
        {2, "CUDA_ERROR_OUT_OF_MEMORY"},
        {46, "CUDA_ERROR_DEVICE_UNAVAILABLE"},
        {100, "CUDA_ERROR_NO_DEVICE"},
        {200, "CUDA_ERROR_INVALID_IMAGE"},
        {214, "CUDA_ERROR_ECC_UNCORRECTABLE"},
        {226, "CUDA_ERROR_CONTAINED"},
        {500, "CUDA_ERROR_NOT_FOUND"},
        {700, "CUDA_ERROR_ILLEGAL_ADDRESS"},
        {702, "CUDA_ERROR_LAUNCH_TIMEOUT"},
        {719, "CUDA_ERROR_LAUNCH_FAILED"},
        {803, "CUDA_ERROR_SYSTEM_DRIVER_MISMATCH"},
        {810, "CUDA_ERROR_MPS_CLIENT_TERMINATED"},
        {999, "CUDA_ERROR_UNKNOWN"},
    };
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (names[i].code == code) {
            *name = names[i].name;
            return 0;
        }
    }
    *name = NULL;
    return FAKE_INVALID_VALUE;
}

/* ---- devices ---- */

static void check_device(int device)
{
    if (!fake.started || device < 0 || device >= fake.device_count)
        fake_fail("%d is no device", device);
}

unsigned cuDeviceGetCount(int *count)
{
    *count = fake.device_count;
    return 0;
}

unsigned cuDeviceGet(int *device, int ordinal)
{
    check_device(ordinal);
    *device = ordinal;
    return 0;
}

unsigned cuDeviceGetName(char *name, int size, int device)
{
    check_device(device);
    const char *part = getenv("GM_FAKE_CUDA_PART");
    snprintf(name, (size_t)size, "Fake %d%s%s", getenv("GM_FAKE_CUDA_ALIKE") != NULL ? 0 : device,
             part != NULL ? " MIG " : "", part != NULL ? part : "");
    return 0;
}

unsigned cuDeviceGetUuid_v2(struct CUuuid_st *uuid, int device)
{
    check_device(device);
    if (fake_card_file("mute", device, NULL))
        return GM_CUDA_ERROR_UNKNOWN;
    unsigned char *bytes = (unsigned char *)uuid;
    for (int i = 0; i < GM_CU_UUID_BYTES; i++)
        bytes[i] = (unsigned char)(16 * device + 0x10 + i);
    return 0;
}

unsigned cuDeviceGetPCIBusId(char *text, int size, int device)
{
    check_device(device);
    /* The fastest, which is the first, sits in the last place. */
    snprintf(text, (size_t)size, "0000:%02X:00.0", 0x6a + fake.device_count - 1 - device);
    return 0;
}

unsigned cuDeviceTotalMem_v2(size_t *size_bytes, int device)
{
    check_device(device);
    *size_bytes = (size_t)fake.memory_bytes;
    return 0;
}

unsigned cuDeviceGetAttribute(int *value, unsigned attribute, int device)
{
    check_device(device);
    switch (attribute) {
    case GM_CU_DEVICE_ATTRIBUTE_MULTIPROCESSOR_COUNT:
        *value = (int)number_of("GM_FAKE_CUDA_UNITS", UNITS);
        return 0;
    case GM_CU_DEVICE_ATTRIBUTE_INTEGRATED:
        *value = fake.integrated;
        return 0;
    case GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MAJOR:
        *value = fake.capability / 10;
        return 0;
    case GM_CU_DEVICE_ATTRIBUTE_COMPUTE_CAPABILITY_MINOR:
        *value = fake.capability % 10;
        return 0;
    default:
        fake_fail("attribute %u", attribute);
    }
}

/* ---- contexts ---- */

unsigned cuDevicePrimaryCtxSetFlags_v2(int device, unsigned flags)
{
    check_device(device);
    return flags == GM_CU_CTX_SCHED_BLOCKING_SYNC ? 0 : FAKE_INVALID_VALUE;
}

unsigned cuDevicePrimaryCtxRetain(struct CUctx_st **context, int device)
{
    check_device(device);
    pthread_mutex_lock(&fake_mutex);
    unsigned code = fake.sticky[device];
    if (code == 0 && contexts[device].users == 0 && fake_card_file("busy", device, NULL))
        code = GM_CUDA_ERROR_DEVICE_UNAVAILABLE;
    if (code == 0 && fake_card_file("stale", device, NULL))
        code = GM_CUDA_ERROR_UNKNOWN;
    if (code == 0) {
        contexts[device].device = device;
        contexts[device].users++;
        *context = &contexts[device];
        context_show(device);
    }
    pthread_mutex_unlock(&fake_mutex);
    return code;
}

/* "To continue using CUDA, the process must be terminated and relaunched." */
static bool ends_process(unsigned code)
{
    return code == 226 || code == 700 || code == 702 || code == 710 ||
           (code >= 714 && code <= 721) || code == 810 || code == 911;
}

unsigned cuDevicePrimaryCtxRelease_v2(int device)
{
    check_device(device);
    pthread_mutex_lock(&fake_mutex);
    if (contexts[device].users == 0)
        fake_fail("a context is released more often than it was retained");
    contexts[device].users--;
    if (contexts[device].users == 0) {
        if (live(device) != 0)
            fake_fail("the context of device %d is released with %u streams, %u allocations, %u of "
                      "host memory and %u other objects",
                      device, fake_stream_count(device), fake_memory_count(device),
                      fake_host_count(device), objects_of(device));
        if (!ends_process(fake.sticky[device]))
            fake.sticky[device] = 0;
        context_show(device);
    }
    pthread_mutex_unlock(&fake_mutex);
    return 0;
}

unsigned cuCtxSetCurrent(struct CUctx_st *context)
{
    if (context != NULL && context->users == 0)
        fake_fail("a context that was released is made current");
    current = context;
    return 0;
}

/* ---- modules ---- */

unsigned cuModuleLoadData(struct CUmod_st **module, const void *image)
{
    static _Thread_local const char *end_before;
    const uint64_t *header = image;
    BEGIN
    if ((uintptr_t)image % 8 != 0 || (uint32_t)header[0] != 0xba55ed50) {
        code = GM_CUDA_ERROR_INVALID_IMAGE;
        goto end;
    }
    *module = malloc(sizeof **module);
    **module = (struct CUmod_st){device, image != end_before};
    end_before = (const char *)image + (header[0] >> 48) + header[1];
    fake_object_add(FAKE_MODULE, device, *module);
    END
}

unsigned cuModuleUnload(struct CUmod_st *module)
{
    pthread_mutex_lock(&fake_mutex);
    fake_object_remove(FAKE_MODULE, module);
    pthread_mutex_unlock(&fake_mutex);
    free(module);
    return 0;
}

/* Functions live as long as the process: what a module leaves behind is not looked at again. The
   first module has the portable kernels alone. GM_FAKE_CUDA_WITHOUT names one that none has. */
unsigned cuModuleGetFunction(struct CUfunc_st **function, struct CUmod_st *module, const char *name)
{
    static struct CUfunc_st functions[FAKE_DEVICES_MAX][512];
    static unsigned counts[FAKE_DEVICES_MAX];
    BEGIN
    const struct fake_kernel *kernel = fake_kernel_find(name);
    fake_object_check(FAKE_MODULE, module);
    const char *without = getenv("GM_FAKE_CUDA_WITHOUT");
    if (kernel == NULL || module->is_first == (strstr(name, "_tensor_") != NULL) ||
        (without != NULL && strcmp(name, without) == 0)) {
        code = GM_CUDA_ERROR_NOT_FOUND;
        goto end;
    }
    unsigned i = 0;
    while (i < counts[device] && functions[device][i].kernel != kernel)
        i++;
    if (i == 512)
        fake_fail("more than 512 kernels");
    counts[device] += i == counts[device];
    functions[device][i] = (struct CUfunc_st){device, kernel, 48 << 10};
    *function = &functions[device][i];
    END
}

/* Of a block, by the CUDA C++ Programming Guide's table of compute capabilities. */
static unsigned shared_bytes_max(void)
{
    if (fake.capability == 90 || fake.capability == 100)
        return FAKE_SHARED_BYTES_MAX;
    return (fake.capability < 80 ? 64u : fake.capability == 80 ? 163u : 99u) << 10;
}

unsigned cuFuncSetAttribute(struct CUfunc_st *function, unsigned attribute, int value)
{
    BEGIN
    if (attribute != GM_CU_FUNC_ATTRIBUTE_MAX_DYNAMIC_SHARED_SIZE_BYTES)
        fake_fail("cuFuncSetAttribute of %u", attribute);
    if ((unsigned)value > shared_bytes_max())
        code = FAKE_INVALID_VALUE;
    else
        function->shared_bytes_max = (unsigned)value;
    END
}

/* ---- for the other fakes and for tests ---- */

void gm_fake_cuda_call(struct CUstream_st *stream, void (*call)(int device, void *data),
                       const void *data, size_t size_bytes, const unsigned long long *pointers,
                       unsigned pointer_count)
{
    if (fake.idle)
        return;
    pthread_mutex_lock(&fake_mutex);
    struct fake_op op = {.kind = FAKE_CALL, .call = call, .pointer_count = pointer_count};
    if (size_bytes > sizeof op.data || pointer_count > FAKE_POINTERS_MAX)
        fake_fail("a call with too much");
    memcpy(op.data, data, size_bytes);
    memcpy(op.pointers, pointers, pointer_count * sizeof *pointers);
    fake_submit(fake_stream_check(stream, fake_device_now()), &op);
    pthread_mutex_unlock(&fake_mutex);
}

void *gm_fake_cuda_at(int device, unsigned long long address, size_t size_bytes)
{
    return fake_memory_at(device, address, size_bytes);
}

void gm_fake_cuda_product(void)
{
    fake.products++;
}

uint64_t gm_fake_cuda_counter(const char *name)
{
    const struct {
        const char *name;
        uint64_t value;
    } counters[] = {
        {"kernels", fake.kernels},   {"launches", fake.launches},       {"graphs", fake.graphs},
        {"captures", fake.captures}, {"allocations", fake.allocations}, {"products", fake.products},
        {"bytes", fake.bytes},
    };
    for (size_t i = 0; i < sizeof counters / sizeof *counters; i++) {
        if (strcmp(counters[i].name, name) == 0)
            return counters[i].value;
    }
    const struct fake_kernel *kernel = fake_kernel_find(name);
    if (kernel == NULL)
        fake_fail("there is no counter %s", name);
    return *kernel->runs;
}
