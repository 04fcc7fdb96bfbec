#include "training/hw/memory.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/share.h"
#include "foundations/base/os/file.h"
#include "foundations/base/os/machine.h"

enum { PATH_CHARS = 256, LINE_CHARS = 128 };

/* MemAvailable: what can be had without anybody being pushed into swap. */
static bool machine_free(const char *proc, uint64_t *out_bytes)
{
    char path[PATH_CHARS], line[LINE_CHARS];
    uint64_t kib = 0;
    bool found = false;
    (void)snprintf(path, sizeof path, "%s/meminfo", proc);
    struct gm_file *file;
    const bool opened = gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) == GM_OK;
    while (opened && !found && fgets(line, sizeof line, gm_file_stdio(file)) != NULL)
        found = sscanf(line, "MemAvailable: %" SCNu64, &kib) == 1;
    gm_file_close(&file);
    *out_bytes = kib * 1024;
    return found || gm_machine_memory_available(out_bytes);
}

static bool vram_read(const struct gm_device_info *device, const char *sys, const char *what,
                      uint64_t *out_bytes)
{
    char path[PATH_CHARS];
    (void)snprintf(path, sizeof path, "%s/bus/pci/devices/%s/mem_info_vram_%s", sys, device->pci,
                   what);
    struct gm_file *file;
    bool found = gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) == GM_OK &&
                 fscanf(gm_file_stdio(file), "%" SCNu64, out_bytes) == 1;
    gm_file_close(&file);
    return found;
}

uint64_t gm_hw_memory_free(const struct gm_device_info *device, const char *proc, const char *sys)
{
    uint64_t bytes, total;
    if (gm_device_is_processor(device))
        return machine_free(proc, &bytes) ? bytes : device->memory_bytes;
    if (gm_hw_nvml_memory_free(device, &bytes) || gm_hw_wddm_memory_free(device, &bytes))
        return bytes;
    if (device->pci[0] != '\0' && vram_read(device, sys, "total", &total) &&
        vram_read(device, sys, "used", &bytes) && bytes <= total)
        return total - bytes;
    return device->memory_bytes;
}
