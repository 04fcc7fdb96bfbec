/* Drivers as they are found elsewhere, played by a table: what their devices are called, and what
   they may be used for. */
#include <stdio.h>
#include <string.h>

#include "backends/opencl/probe.h"
#include "foundations/base/mem.h"
#include "gm_test.h"

enum { ALL_FP = 0xff, NO_DIVIDE = 0x7f };

/* One device; every platform has one. The platforms and devices are numbered by their address. */
struct played {
    const char *platform, *name, *extensions, *language;
    uint64_t type, single, twice;
    uint32_t has_compiler, align_bits;
    uint8_t uuid[16];
    uint32_t pci[4];
    intptr_t partitions[2];
};

#define GPU_OF(platform_, extensions_)                                                             \
    .platform = (platform_), .name = "GPU ", .extensions = (extensions_),                          \
    .language = "OpenCL C 1.2 ", .type = GM_CL_DEVICE_TYPE_GPU, .single = ALL_FP, .twice = 0x3f,   \
    .has_compiler = 1, .align_bits = 4096

static const struct played *table;
static uint32_t table_count;

static const struct played *played_of(const void *handle)
{
    return handle;
}

static int32_t platform_ids(uint32_t max, struct gm_cl_platform **out, uint32_t *count)
{
    for (uint32_t i = 0; i < table_count && i < max; i++)
        out[i] = (struct gm_cl_platform *)(uintptr_t)&table[i];
    *count = table_count;
    return table_count == 0 ? -1001 : 0; /* what the Khronos loader says without drivers */
}

static int32_t device_ids(struct gm_cl_platform *platform, uint64_t types, uint32_t max,
                          struct gm_cl_device **out, uint32_t *count)
{
    if ((played_of(platform)->type & types) == 0 || max == 0)
        return GM_CL_DEVICE_NOT_FOUND;
    out[0] = (struct gm_cl_device *)(uintptr_t)platform;
    *count = 1;
    return 0;
}

static int32_t give(const void *value, size_t value_size, size_t size, void *out, size_t *out_size)
{
    if (out_size != NULL)
        *out_size = value_size;
    if (out != NULL && size < value_size)
        return GM_CL_INVALID_VALUE;
    if (out != NULL)
        memcpy(out, value, value_size);
    return 0;
}

static int32_t give_text(const char *text, size_t size, void *out, size_t *out_size)
{
    return give(text, strlen(text) + 1, size, out, out_size);
}

static int32_t platform_info(struct gm_cl_platform *platform, uint32_t name, size_t size, void *out,
                             size_t *out_size)
{
    return name == GM_CL_PLATFORM_NAME
               ? give_text(played_of(platform)->platform, size, out, out_size)
               : GM_CL_INVALID_VALUE;
}

static int32_t device_info(struct gm_cl_device *device, uint32_t name, size_t size, void *out,
                           size_t *out_size)
{
    const struct played *d = played_of(device);
    const uint32_t one = 1, units = 7;
    const uint64_t bytes = UINT64_C(8) << 30;
    uint32_t slot = d->pci[2] << 3 | d->pci[3];
    uint8_t topology[24] = {1};
    for (int i = 0; i < 3; i++)
        topology[21 + i] = (uint8_t)d->pci[1 + i];
    switch (name) {
    case GM_CL_DEVICE_NAME:
        return give_text(d->name, size, out, out_size);
    case GM_CL_DRIVER_VERSION:
        return give_text("12.3", size, out, out_size);
    case GM_CL_DEVICE_EXTENSIONS:
        return give_text(d->extensions, size, out, out_size);
    case GM_CL_DEVICE_OPENCL_C_VERSION:
        return give_text(d->language, size, out, out_size);
    case GM_CL_DEVICE_TYPE:
        return give(&d->type, sizeof d->type, size, out, out_size);
    case GM_CL_DEVICE_SINGLE_FP_CONFIG:
        return give(&d->single, sizeof d->single, size, out, out_size);
    case GM_CL_DEVICE_DOUBLE_FP_CONFIG:
        return give(&d->twice, sizeof d->twice, size, out, out_size);
    case GM_CL_DEVICE_MAX_COMPUTE_UNITS:
        return give(&units, sizeof units, size, out, out_size);
    case GM_CL_DEVICE_GLOBAL_MEM_SIZE:
    case GM_CL_DEVICE_MAX_MEM_ALLOC_SIZE:
        return give(&bytes, sizeof bytes, size, out, out_size);
    case GM_CL_DEVICE_AVAILABLE:
    case GM_CL_DEVICE_ENDIAN_LITTLE:
        return give(&one, sizeof one, size, out, out_size);
    case GM_CL_DEVICE_COMPILER_AVAILABLE:
        return give(&d->has_compiler, sizeof d->has_compiler, size, out, out_size);
    case GM_CL_DEVICE_MEM_BASE_ADDR_ALIGN:
        return give(&d->align_bits, sizeof d->align_bits, size, out, out_size);
    case GM_CL_DEVICE_PARTITION_PROPERTIES:
        return give(d->partitions, sizeof d->partitions, size, out, out_size);
    case GM_CL_DEVICE_UUID_KHR:
        return give(d->uuid, sizeof d->uuid, size, out, out_size);
    case GM_CL_DEVICE_PCI_BUS_INFO_KHR:
        return give(d->pci, sizeof d->pci, size, out, out_size);
    case GM_CL_DEVICE_PCI_DOMAIN_ID_NV:
        return give(&d->pci[0], sizeof d->pci[0], size, out, out_size);
    case GM_CL_DEVICE_PCI_BUS_ID_NV:
        return give(&d->pci[1], sizeof d->pci[1], size, out, out_size);
    case GM_CL_DEVICE_PCI_SLOT_ID_NV:
        return give(&slot, sizeof slot, size, out, out_size);
    case GM_CL_DEVICE_TOPOLOGY_AMD:
        return give(topology, sizeof topology, size, out, out_size);
    default:
        return GM_CL_INVALID_VALUE;
    }
}

static struct gm_opencl_found_list *probe(const struct played *devices, uint32_t count)
{
    static const struct gm_opencl_api api = {.clGetPlatformIDs = platform_ids,
                                             .clGetDeviceIDs = device_ids,
                                             .clGetPlatformInfo = platform_info,
                                             .clGetDeviceInfo = device_info};
    static struct gm_opencl_found_list list;
    struct gm_error err = {0};
    table = devices;
    table_count = count;
    cr_assert_eq(gm_opencl_probe(&api, &list, &err), GM_OK, "%s", err.text);
    cr_assert_eq(list.count, count);
    return &list;
}

Test(opencl_probe, names_a_device_by_its_uuid_else_its_place)
{
    static const struct played devices[] = {
        {GPU_OF("NVIDIA CUDA", "cl_khr_fp64 cl_khr_device_uuid cl_nv_device_attribute_query"),
         .uuid = {0x8f, 0x1f, 0x0c, 0x44, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12},
         .pci = {1, 0x65, 2, 1}},
        {GPU_OF("AMD", "cl_amd_device_attribute_query"), .pci = {0, 0xc1, 0x1f, 0}},
        {GPU_OF("Intel", "cl_khr_pci_bus_info"), .pci = {0x10000, 3, 0, 7}},
        {GPU_OF("Other", "cl_khr_device_uuid_of_another_kind xcl_khr_pci_bus_info")},
        {GPU_OF("A second driver", "cl_khr_device_uuid"),
         .uuid = {0x8f, 0x1f, 0x0c, 0x44, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12}},
    };
    static const struct {
        const char *id, *pci;
    } want[] = {
        {"opencl:GPU-8f1f0c44-0102-0304-0506-0708090a0b0c", "0001:65:02.1"},
        {"opencl:0000:c1:1f.0", "0000:c1:1f.0"},
        {"opencl:0000:03:00.7", "0000:03:00.7"},
        {"opencl:3.0", ""},
        {"opencl:GPU-8f1f0c44-0102-0304-0506-0708090a0b0c@4", ""},
    };
    struct gm_opencl_found_list *list = probe(devices, 5);
    for (int i = 0; i < 5; i++) {
        cr_assert_str_eq(list->found[i].info.id, want[i].id);
        cr_assert_str_eq(list->found[i].info.pci, want[i].pci);
        cr_assert_str_eq(list->found[i].info.name, "GPU");
        cr_assert(list->found[i].exact && !list->found[i].cpu, "%s", list->found[i].reason);
    }
    cr_assert_str_eq(list->found[0].info.driver, "NVIDIA CUDA 12.3");
}

/* rusticl 22.3 names no way to partition, and its clCreateSubDevices is a null pointer. */
Test(opencl_probe, partitions_only_a_device_that_says_it_can_be)
{
    const intptr_t equally = GM_CL_DEVICE_PARTITION_BY_COUNTS - 1;
    const struct played devices[] = {
        {GPU_OF("rusticl", "")},
        {GPU_OF("a platform", ""), .partitions = {equally}},
        {GPU_OF("a platform", ""), .partitions = {equally, GM_CL_DEVICE_PARTITION_BY_COUNTS}},
    };
    struct gm_opencl_found_list *list = probe(devices, 3);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(list->found[i].partitions, i == 2, "device %d", i);
}

Test(opencl_probe, tells_what_a_device_lacks)
{
    struct played devices[10];
    for (int i = 0; i < 10; i++)
        devices[i] = (struct played){GPU_OF("a platform", "")};
    devices[1].single = NO_DIVIDE;
    devices[2].single = NO_DIVIDE;
    devices[2].twice = 0;
    devices[3].single = ALL_FP & ~GM_CL_FP_DENORM;
    devices[4].single = ALL_FP & ~GM_CL_FP_FMA;
    devices[5].has_compiler = 0;
    devices[6].language = "OpenCL C 1.1 ";
    devices[7].language = "CL 3";
    devices[8].align_bits = 8192;
    devices[9].language = "OpenCL C 3.0 with words";
    static const struct {
        bool builds, exact, divides;
        const char *reason;
    } want[] = {
        {true, true, true, ""},
        {true, true, false, ""},
        {true, false, false, "divisions"},
        {true, true, true, ""}, /* the start-up test decides */
        {true, true, true, ""},
        {false, false, true, "compiler"},
        {false, false, true, "OpenCL C 1.2"},
        {false, false, true, "OpenCL C 1.2"},
        {false, false, true, "512 bytes"},
        {true, true, true, ""},
    };
    struct gm_opencl_found_list *list = probe(devices, 10);
    for (int i = 0; i < 10; i++) {
        const struct gm_opencl_found *found = &list->found[i];
        cr_assert_eq(found->builds, want[i].builds, "device %d", i);
        cr_assert_eq(found->exact, want[i].exact, "device %d", i);
        cr_assert_eq(found->info.ruled_out, !want[i].exact, "device %d", i);
        cr_assert_eq(found->divides, want[i].divides, "device %d", i);
        cr_assert_not_null(strstr(found->reason, want[i].reason), "%s", found->reason);
        cr_assert_eq(found->exact, found->reason[0] == '\0');
        cr_assert(found->exact || (strstr(found->reason, "ROCm") != NULL &&
                                   strstr(found->reason, "(intel-opencl-icd)") != NULL),
                  "the drivers to install are not named: %s", found->reason);
    }
}

Test(opencl_probe, knows_whose_large_buffers_must_be_asked_for)
{
    struct played devices[] = {{GPU_OF("Intel(R) OpenCL Graphics", "")},
                               {GPU_OF("Intel(R) OpenCL", "")},
                               {GPU_OF("NVIDIA CUDA", "")}};
    devices[1].type = GM_CL_DEVICE_TYPE_CPU;
    struct gm_opencl_found_list *list = probe(devices, 3);
    cr_assert(list->found[0].asked_for_more);
    cr_assert(!list->found[1].asked_for_more && !list->found[2].asked_for_more);
    for (int i = 0; i < 3; i++)
        cr_assert_eq(list->found[i].large_registers, i == 0, "device %d", i);
}

Test(opencl_probe, finds_nothing_where_there_are_no_drivers)
{
    probe(NULL, 0);
}
