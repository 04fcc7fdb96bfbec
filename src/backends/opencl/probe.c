#include "backends/opencl/probe.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/tensors/plan.h"

enum {
    PLATFORMS_MAX = 16,
    TEXT_BYTES_MAX = 256,
    CL_C_VERSION_MIN = 102,
    /* As in struct gm_device_info. */
    PCI_CHARS = 16,
    ID_CHARS = 64,
};

static const char DRIVERS[] = "; AMD's GPUs need the OpenCL driver of ROCm, and Intel's need "
                              "Intel's compute runtime (intel-opencl-icd)";

/* One device while it is asked. */
struct asking {
    const struct gm_opencl_api *api;
    struct gm_cl_platform *platform;
    struct gm_cl_device *device;
    uint32_t platform_index;
    uint32_t device_index;
    char *extensions; /* "" where they cannot be had */
};

/* ---- properties: zero where the driver does not know them ---- */

static uint64_t number_of(const struct asking *a, uint32_t name, size_t size_bytes)
{
    uint64_t value = 0; /* little-endian, as every machine that we build for */
    if (a->api->clGetDeviceInfo(a->device, name, size_bytes, &value, NULL) != 0)
        return 0;
    return value;
}

static uint32_t u32_of(const struct asking *a, uint32_t name)
{
    return (uint32_t)number_of(a, name, sizeof(uint32_t));
}

static uint64_t u64_of(const struct asking *a, uint32_t name)
{
    return number_of(a, name, sizeof(uint64_t));
}

static void trim(char *text)
{
    size_t length = strlen(text);
    while (length > 0 && (text[length - 1] == ' ' || text[length - 1] == '\n'))
        text[--length] = '\0';
}

static void text_of(const struct asking *a, uint32_t name, char out[static TEXT_BYTES_MAX])
{
    memset(out, 0, TEXT_BYTES_MAX);
    if (a->api->clGetDeviceInfo(a->device, name, TEXT_BYTES_MAX - 1, out, NULL) != 0)
        out[0] = '\0';
    trim(out);
}

static void platform_text_of(const struct asking *a, uint32_t name, char out[static TEXT_BYTES_MAX])
{
    memset(out, 0, TEXT_BYTES_MAX);
    if (a->api->clGetPlatformInfo(a->platform, name, TEXT_BYTES_MAX - 1, out, NULL) != 0)
        out[0] = '\0';
    trim(out);
}

static char *extensions_of(const struct asking *a)
{
    size_t size = 0;
    if (a->api->clGetDeviceInfo(a->device, GM_CL_DEVICE_EXTENSIONS, 0, NULL, &size) != 0)
        size = 0;
    char *text = gm_mem_new(size + 1, 1);
    if (text != NULL && size > 0 &&
        a->api->clGetDeviceInfo(a->device, GM_CL_DEVICE_EXTENSIONS, size, text, NULL) != 0)
        text[0] = '\0';
    return text;
}

static bool extends(const struct asking *a, const char *name)
{
    size_t length = strlen(name);
    for (const char *at = strstr(a->extensions, name); at != NULL; at = strstr(at + length, name)) {
        bool begins = at == a->extensions || at[-1] == ' ';
        if (begins && (at[length] == ' ' || at[length] == '\0'))
            return true;
    }
    return false;
}

/* ---- what the device is called ---- */

static void pci_find(const struct asking *a, char out[static PCI_CHARS])
{
    out[0] = '\0';
    if (extends(a, "cl_khr_pci_bus_info")) {
        uint32_t at[4] = {0}; /* domain, bus, device, function */
        if (a->api->clGetDeviceInfo(a->device, GM_CL_DEVICE_PCI_BUS_INFO_KHR, sizeof at, at,
                                    NULL) == 0)
            snprintf(out, PCI_CHARS, "%04x:%02x:%02x.%x", at[0] & 0xffff, at[1] & 0xff,
                     at[2] & 0x1f, at[3] & 7);
    } else if (extends(a, "cl_nv_device_attribute_query")) {
        uint32_t slot = u32_of(a, GM_CL_DEVICE_PCI_SLOT_ID_NV); /* device << 3 | function */
        snprintf(out, PCI_CHARS, "%04x:%02x:%02x.%x",
                 u32_of(a, GM_CL_DEVICE_PCI_DOMAIN_ID_NV) & 0xffff,
                 u32_of(a, GM_CL_DEVICE_PCI_BUS_ID_NV) & 0xff, slot >> 3 & 0x1f, slot & 7);
    } else if (extends(a, "cl_amd_device_attribute_query")) {
        uint8_t at[24] = {0}; /* u32 type, 17 unused, bus, device, function */
        if (a->api->clGetDeviceInfo(a->device, GM_CL_DEVICE_TOPOLOGY_AMD, sizeof at, at, NULL) == 0)
            snprintf(out, PCI_CHARS, "0000:%02x:%02x.%x", at[21], at[22] & 0x1f, at[23] & 7);
    }
}

/* The UUID in the words of NVIDIA's tools, so that the same device has one name under OpenCL and
   CUDA; else its place on the bus; else its place in the list, which holds while drivers do. */
static void id_find(const struct asking *a, const char *pci, char out[static ID_CHARS])
{
    uint8_t u[16] = {0};
    if (extends(a, "cl_khr_device_uuid") &&
        a->api->clGetDeviceInfo(a->device, GM_CL_DEVICE_UUID_KHR, sizeof u, u, NULL) == 0)
        snprintf(out, ID_CHARS,
                 "opencl:GPU-%02x%02x%02x%02x-%02x%02x-%02x%02x-%02x%02x-%02x%02x%02x%02x%02x%02x",
                 u[0], u[1], u[2], u[3], u[4], u[5], u[6], u[7], u[8], u[9], u[10], u[11], u[12],
                 u[13], u[14], u[15]);
    else if (pci[0] != '\0')
        snprintf(out, ID_CHARS, "opencl:%s", pci);
    else
        snprintf(out, ID_CHARS, "opencl:%" PRIu32 ".%" PRIu32, a->platform_index, a->device_index);
}

static void info_find(const struct asking *a, struct gm_opencl_found *found)
{
    struct gm_device_info *info = &found->info;
    char text[TEXT_BYTES_MAX], version[TEXT_BYTES_MAX];
    snprintf(info->backend, sizeof info->backend, "opencl");
    text_of(a, GM_CL_DEVICE_NAME, text);
    snprintf(info->name, sizeof info->name, "%.95s", text);
    platform_text_of(a, GM_CL_PLATFORM_NAME, text);
    snprintf(found->platform, sizeof found->platform, "%.95s", text);
    text_of(a, GM_CL_DRIVER_VERSION, version);
    snprintf(info->driver, sizeof info->driver, "%.60s %.30s", text, version);
    char pci[PCI_CHARS], id[ID_CHARS];
    pci_find(a, pci);
    id_find(a, pci, id);
    memcpy(info->pci, pci, sizeof info->pci);
    memcpy(info->id, id, sizeof info->id);
    info->memory_bytes = u64_of(a, GM_CL_DEVICE_GLOBAL_MEM_SIZE);
    info->thread_count = u32_of(a, GM_CL_DEVICE_MAX_COMPUTE_UNITS);
}

/* ---- what it can ---- */

/* "OpenCL C 1.2 vendor's words" as 102; 0 where it is written otherwise. */
static uint32_t language_version(const struct asking *a)
{
    static const char head[] = "OpenCL C ";
    char text[TEXT_BYTES_MAX];
    text_of(a, GM_CL_DEVICE_OPENCL_C_VERSION, text);
    const char *at = text + sizeof head - 1;
    if (strncmp(text, head, sizeof head - 1) != 0 || at[0] < '0' || at[0] > '9' || at[1] != '.' ||
        at[2] < '0' || at[2] > '9')
        return 0;
    return (uint32_t)(at[0] - '0') * 100 + (uint32_t)(at[2] - '0');
}

static const char *building_lacks(const struct asking *a)
{
    if (u32_of(a, GM_CL_DEVICE_AVAILABLE) == 0)
        return "it is not available";
    if (u32_of(a, GM_CL_DEVICE_COMPILER_AVAILABLE) == 0)
        return "its driver has no compiler";
    if (language_version(a) < CL_C_VERSION_MIN)
        return "its driver does not know OpenCL C 1.2";
    if (u32_of(a, GM_CL_DEVICE_ENDIAN_LITTLE) == 0)
        return "it is big-endian";
    if (u32_of(a, GM_CL_DEVICE_MEM_BASE_ADDR_ALIGN) > 8 * GM_PLAN_ALIGN_BYTES)
        return "its buffers cannot be cut at multiples of 512 bytes";
    return NULL;
}

/* Whether a device keeps subnormals, rounds to nearest and fuses fma is left to the start-up test,
   since drivers deny what they do: Intel's for CPUs has no CL_FP_FMA. A division that may be off by
   an ulp in rare cases could pass that test, so here the driver's word counts. */
static const char *arithmetic_lacks(const struct gm_opencl_found *found)
{
    if (!found->divides && !found->doubles)
        return "it neither rounds divisions correctly nor has double precision";
    return NULL;
}

/* A driver that cannot partition a device may have a null pointer for clCreateSubDevices. */
static bool partitions_by_counts(const struct asking *a)
{
    intptr_t ways[8] = {0};
    bool found = false;
    if (a->api->clGetDeviceInfo(a->device, GM_CL_DEVICE_PARTITION_PROPERTIES, sizeof ways, ways,
                                NULL) != 0)
        return false;
    for (size_t i = 0; i < sizeof ways / sizeof *ways; i++)
        found = found || ways[i] == GM_CL_DEVICE_PARTITION_BY_COUNTS;
    return found;
}

/* OpenCL lets a driver move any buffer to the device that uses it. AMD's leaves one that was
   allocated on the host there, and Intel's does with a flag of its own. Others promise nothing. */
static void host_memory_find(const struct asking *a, struct gm_opencl_found *found)
{
    const bool intel = extends(a, "cl_intel_mem_force_host_memory");
    found->host_flags = intel ? GM_CL_MEM_FORCE_HOST_MEMORY_INTEL : GM_CL_MEM_ALLOC_HOST_PTR;
    const bool card = !found->cpu && u32_of(a, GM_CL_DEVICE_HOST_UNIFIED_MEMORY) == 0;
    found->info.discrete = card && (intel || extends(a, "cl_amd_device_attribute_query"));
    /* OpenCL reports no speed, and each vendor counts its compute units differently. */
    found->info.speed_rank = card ? found->info.memory_bytes : 0;
}

static void abilities_find(const struct asking *a, struct gm_opencl_found *found)
{
    uint64_t single = u64_of(a, GM_CL_DEVICE_SINGLE_FP_CONFIG);
    found->cpu = (u64_of(a, GM_CL_DEVICE_TYPE) & GM_CL_DEVICE_TYPE_CPU) != 0;
    found->info.cpu_again = found->cpu;
    found->divides = (single & GM_CL_FP_CORRECTLY_ROUNDED_DIVIDE_SQRT) != 0;
    found->doubles = u64_of(a, GM_CL_DEVICE_DOUBLE_FP_CONFIG) != 0;
    found->partitions = partitions_by_counts(a);
    /* Asking it for its binaries as well makes it build every kernel a second time. */
    found->keeps_programs = strcmp(found->platform, "Portable Computing Language") == 0;
    found->memory_bytes_max_once = u64_of(a, GM_CL_DEVICE_MAX_MEM_ALLOC_SIZE);
    found->asked_for_more = !found->cpu && strstr(found->platform, "Intel(R) OpenCL") != NULL;
    found->large_registers = found->asked_for_more;
    host_memory_find(a, found);
    const char *lacks = building_lacks(a);
    found->builds = lacks == NULL;
    if (lacks == NULL)
        lacks = arithmetic_lacks(found);
    found->exact = lacks == NULL;
    found->info.ruled_out = !found->exact;
    /* No other driver helps a GPU that already has Intel's own. */
    if (lacks != NULL)
        snprintf(found->reason, sizeof found->reason, "%s%s", lacks,
                 found->cpu || found->asked_for_more ? "" : DRIVERS);
}

/* ---- the list ---- */

static bool id_taken(const struct gm_opencl_found_list *list, const char *id)
{
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->found[i].info.id, id) == 0)
            return true;
    }
    return false;
}

static enum gm_status device_add(struct asking *a, struct gm_opencl_found_list *list,
                                 struct gm_error *err)
{
    a->extensions = extensions_of(a);
    if (a->extensions == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "opencl: no memory to list devices");
    struct gm_opencl_found *found = &list->found[list->count];
    memset(found, 0, sizeof *found);
    found->device = a->device;
    info_find(a, found);
    abilities_find(a, found);
    /* Two drivers may serve one device. */
    if (id_taken(list, found->info.id)) {
        size_t used = strlen(found->info.id);
        snprintf(found->info.id + used, sizeof found->info.id - used, "@%" PRIu32,
                 a->platform_index);
    }
    gm_mem_free(a->extensions);
    list->count++;
    return GM_OK;
}

/* Microsoft's compatibility pack lists every GPU again, without exact arithmetic and without an
   address by which it could be recognised. */
static bool platform_is_direct3d(const struct asking *a)
{
    char name[TEXT_BYTES_MAX];
    platform_text_of(a, GM_CL_PLATFORM_NAME, name);
    return strcmp(name, "OpenCLOn12") == 0;
}

enum gm_status gm_opencl_probe(const struct gm_opencl_api *api, struct gm_opencl_found_list *list,
                               struct gm_error *err)
{
    static const uint64_t types =
        GM_CL_DEVICE_TYPE_CPU | GM_CL_DEVICE_TYPE_GPU | GM_CL_DEVICE_TYPE_ACCELERATOR;
    struct gm_cl_platform *platforms[PLATFORMS_MAX];
    struct gm_cl_device *devices[GM_DEVICES_MAX];
    uint32_t platform_count = 0;
    list->count = 0;
    /* A loader without drivers says so by an error. */
    if (api->clGetPlatformIDs(PLATFORMS_MAX, platforms, &platform_count) != 0)
        return GM_OK;
    for (uint32_t p = 0; p < platform_count && p < PLATFORMS_MAX; p++) {
        uint32_t count = 0;
        if (platform_is_direct3d(&(struct asking){.api = api, .platform = platforms[p]}) ||
            api->clGetDeviceIDs(platforms[p], types, GM_DEVICES_MAX, devices, &count) != 0)
            continue;
        for (uint32_t d = 0; d < count && d < GM_DEVICES_MAX; d++) {
            struct asking a = {api, platforms[p], devices[d], p, d, NULL};
            if (list->count < GM_DEVICES_MAX)
                GM_TRY(device_add(&a, list, err));
        }
    }
    return GM_OK;
}
