#include "foundations/base/os/gpu_counters.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <wchar.h>

#include <windows.h>

#include <pdh.h>
#include <pdhmsg.h>
#include <setupapi.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/library.h"

struct gm_gpu_counters {
    PDH_STATUS(WINAPI *open)(const wchar_t *, DWORD_PTR, PDH_HQUERY *);
    PDH_STATUS(WINAPI *add)(PDH_HQUERY, const wchar_t *, DWORD_PTR, PDH_HCOUNTER *);
    PDH_STATUS(WINAPI *collect)(PDH_HQUERY);
    PDH_STATUS(WINAPI *values)
    (PDH_HCOUNTER, DWORD, DWORD *, DWORD *, PDH_FMT_COUNTERVALUE_ITEM_W *);
    PDH_STATUS(WINAPI *close)(PDH_HQUERY);
    PDH_HQUERY query;
    PDH_HCOUNTER memory, load, whole;
    char pci[16];
    LUID luid;
};

bool gm_gpu_memory_is_paged(void)
{
    return true;
}

/* ---- finding the GPU's adapter id ---- */

static bool property_read(HDEVINFO set, SP_DEVINFO_DATA *device, const DEVPROPKEY *key, void *out,
                          DWORD size_bytes)
{
    DEVPROPTYPE type;
    return SetupDiGetDevicePropertyW(set, device, key, &type, out, size_bytes, NULL, 0);
}

/* Parses a PCI address such as "0000:65:00.0". Windows combines slot and function in one number. */
static bool pci_parse(const char *pci, uint32_t *bus, uint32_t *address)
{
    char *end = strchr(pci, ':');
    if (end == NULL)
        return false;
    *bus = strtoul(end + 1, &end, 16);
    *address = *end == ':' ? strtoul(end + 1, &end, 16) << 16 : 0;
    *address |= *end == '.' ? strtoul(end + 1, NULL, 16) : 0;
    return *end == '.';
}

/* Finds the LUID by which the counters name a GPU. It is valid only until the driver restarts. */
static bool luid_find(const char *pci, LUID *out)
{
    static const GUID display = {
        0x4d36e968, 0xe325, 0x11ce, {0xbf, 0xc1, 0x08, 0x00, 0x2b, 0xe1, 0x03, 0x18}};
    static const DEVPROPKEY luid_key = {
        {0x60b193cb, 0x5276, 0x4d0f, {0x96, 0xfc, 0xf1, 0x73, 0xab, 0xad, 0x3e, 0xc6}}, 2};
    static const DEVPROPKEY bus_key = {
        {0xa45c254e, 0xdf1c, 0x4efd, {0x80, 0x20, 0x67, 0xd1, 0x46, 0xa8, 0x50, 0xe0}}, 23};
    const DEVPROPKEY address_key = {bus_key.fmtid, 30};
    SP_DEVINFO_DATA device = {.cbSize = sizeof device};
    uint32_t bus, address;
    bool found = false;
    if (!pci_parse(pci, &bus, &address))
        return false;
    const HDEVINFO set = SetupDiGetClassDevsW(&display, NULL, NULL, DIGCF_PRESENT);
    if (set == INVALID_HANDLE_VALUE)
        return false;
    for (DWORD i = 0; !found && SetupDiEnumDeviceInfo(set, i, &device); i++) {
        DWORD its_bus, its_address;
        found = property_read(set, &device, &bus_key, &its_bus, sizeof its_bus) &&
                property_read(set, &device, &address_key, &its_address, sizeof its_address) &&
                its_bus == bus && its_address == address &&
                property_read(set, &device, &luid_key, out, sizeof *out);
    }
    (void)SetupDiDestroyDeviceInfoList(set);
    return found;
}

/* ---- the counters ---- */

/* The counter "Local Usage" is the memory that is resident on the GPU now. A process's "Dedicated
   Usage" is avoided, because it is known to grow spuriously. */
static bool query_open(struct gm_gpu_counters *c)
{
    void *pdh = gm_library_open("pdh.dll");
    return pdh != NULL && gm_library_entry_find(pdh, "PdhOpenQueryW", &c->open) &&
           gm_library_entry_find(pdh, "PdhAddEnglishCounterW", &c->add) &&
           gm_library_entry_find(pdh, "PdhCollectQueryData", &c->collect) &&
           gm_library_entry_find(pdh, "PdhGetFormattedCounterArrayW", &c->values) &&
           gm_library_entry_find(pdh, "PdhCloseQuery", &c->close) &&
           c->open(NULL, 0, &c->query) == ERROR_SUCCESS &&
           c->add(c->query, L"\\GPU Process Memory(*)\\Local Usage", 0, &c->memory) ==
               ERROR_SUCCESS &&
           c->add(c->query, L"\\GPU Adapter Memory(*)\\Dedicated Usage", 0, &c->whole) ==
               ERROR_SUCCESS &&
           c->add(c->query, L"\\GPU Engine(*)\\Utilization Percentage", 0, &c->load) ==
               ERROR_SUCCESS;
}

struct gm_gpu_counters *gm_gpu_counters_open(const char *pci)
{
    struct gm_gpu_counters *counters = gm_mem_new(1, sizeof *counters);
    if (counters == NULL)
        return NULL;
    (void)snprintf(counters->pci, sizeof counters->pci, "%s", pci);
    if (luid_find(pci, &counters->luid) && query_open(counters))
        return counters;
    gm_gpu_counters_close(counters);
    return NULL;
}

void gm_gpu_counters_close(struct gm_gpu_counters *counters)
{
    if (counters != NULL && counters->query != NULL)
        (void)counters->close(counters->query);
    gm_mem_free(counters);
}

/* Parses a counter instance's name, such as
   "pid_1234_luid_0x00000000_0x0000C3A1_phys_0_eng_2_engtype_3D", which for the whole GPU begins at
   "luid". Returns false for other GPUs and for video engines. */
static bool instance_read(const wchar_t *name, LUID luid, uint32_t *pid)
{
    unsigned high, low;
    return (swscanf(name, L"pid_%u_luid_%x_%x", pid, &high, &low) == 3 ||
            swscanf(name, L"luid_%x_%x", &high, &low) == 2) &&
           low == luid.LowPart && high == (unsigned)luid.HighPart &&
           wcsstr(name, L"_engtype_Video") == NULL;
}

/* Utilization is computed from two samples, so it is missing on the first read, and for a process
   that has just started. */
static bool counter_read(const struct gm_gpu_counters *counters, PDH_HCOUNTER counter,
                         void (*take)(void *ctx, const struct gm_gpu_count *count), void *ctx)
{
    DWORD size_bytes = 0, count = 0;
    if (counters->values(counter, PDH_FMT_LARGE, &size_bytes, &count, NULL) !=
        (PDH_STATUS)PDH_MORE_DATA)
        return false;
    PDH_FMT_COUNTERVALUE_ITEM_W *items = gm_mem_new(1, size_bytes);
    const bool read = items != NULL && counters->values(counter, PDH_FMT_LARGE, &size_bytes, &count,
                                                        items) == ERROR_SUCCESS;
    for (DWORD i = 0; read && i < count; i++) {
        const PDH_FMT_COUNTERVALUE *value = &items[i].FmtValue;
        struct gm_gpu_count one = {.is_whole = counter == counters->whole};
        if (value->CStatus > PDH_CSTATUS_NEW_DATA || value->largeValue <= 0 ||
            !instance_read(items[i].szName, counters->luid, &one.pid))
            continue;
        one.is_ours = one.pid == GetCurrentProcessId();
        if (counter != counters->load)
            one.memory_bytes = (uint64_t)value->largeValue;
        else
            one.percent = (uint32_t)gm_u64_min((uint64_t)value->largeValue, 100);
        take(ctx, &one);
    }
    gm_mem_free(items);
    return read;
}

bool gm_gpu_counters_read(struct gm_gpu_counters *counters,
                          void (*take)(void *ctx, const struct gm_gpu_count *count), void *ctx)
{
    if (!luid_find(counters->pci, &counters->luid) ||
        counters->collect(counters->query) != ERROR_SUCCESS ||
        !counter_read(counters, counters->memory, take, ctx))
        return false;
    (void)counter_read(counters, counters->whole, take, ctx);
    (void)counter_read(counters, counters->load, take, ctx);
    return true;
}
