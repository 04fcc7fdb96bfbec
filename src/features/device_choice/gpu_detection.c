#include "features/device_choice/gpu_detection.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/share.h"
#include "backends/registry.h"
#include "foundations/base/linux_only.h"
#include "foundations/base/os/dir.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/path.h"

enum { PCI_DISPLAY = 0x03, PCI_NVIDIA = 0x10de, PCI_AMD = 0x1002, PCI_INTEL = 0x8086 };

/* A container gets only the device files of its own GPUs, whose numbers need not begin at 0. */
static const char NVIDIA_NODES[] = "/dev/nvidia[0-9]*";

/* The caller frees `out` with gm_names_fini. */
static void paths_find(const char *root, const char *pattern, struct gm_names *out)
{
    char whole[GM_PATH_MAX];
    (void)snprintf(whole, sizeof whole, "%s%s", root, pattern);
    *out = (struct gm_names){0};
    (void)gm_pattern_find(whole, out);
}

static bool path_exists(const char *root, const char *pattern)
{
    struct gm_names found;
    paths_find(root, pattern, &found);
    const bool exists = found.count > 0;
    gm_names_fini(&found);
    return exists;
}

bool gm_gpu_node_exists(const char *root)
{
    return path_exists(root, NVIDIA_NODES) || path_exists(root, "/dev/dri/renderD*") ||
           path_exists(root, "/dev/dxg") || gm_machine_has_gpu(PCI_NVIDIA) ||
           gm_machine_has_gpu(PCI_AMD) || gm_machine_has_gpu(PCI_INTEL);
}

/* Returns 0 if the attribute cannot be read. */
static unsigned long pci_attribute(const char *folder, const char *name)
{
    char path[GM_PATH_MAX], text[16];
    (void)snprintf(path, sizeof path, "%s/%s", folder, name);
    struct gm_file *file;
    if (gm_file_open(path, GM_FILE_READ | GM_FILE_STDIO, &file, NULL) != GM_OK)
        return 0;
    const bool known = fgets(text, sizeof text, gm_file_stdio(file)) != NULL;
    gm_file_close(&file);
    return known ? strtoul(text, NULL, 16) : 0;
}

/* The vendor tells a GPU from the display adapter of a server or a virtual machine. */
static bool pci_has_gpu(const char *root, unsigned long vendor)
{
    struct gm_names devices;
    bool found = gm_machine_has_gpu((unsigned)vendor);
    paths_find(root, "/sys/bus/pci/devices/*", &devices);
    for (size_t i = 0; i < devices.count && !found; i++)
        found = pci_attribute(devices.names[i], "class") >> 16 == PCI_DISPLAY &&
                pci_attribute(devices.names[i], "vendor") == vendor;
    gm_names_fini(&devices);
    return found;
}

static bool nvidia_is_missing(const char *root, struct gm_error *why)
{
    struct gm_device_list none = {0};
    const char *visible = getenv("CUDA_VISIBLE_DEVICES");
    /* Unlike gm_backend_probe, the backend's own probe succeeds if there is no driver or no GPU. */
    if (gm_backend_find("cuda")->probe(&none, why) != GM_OK)
        return true;
    if (visible != NULL && (visible[0] == '\0' || visible[0] == '-'))
        return false;
    (void)gm_error_set(why, GM_UNAVAILABLE,
                       "this machine has an NVIDIA GPU, but CUDA does not find it: %sinstall "
                       "NVIDIA's driver%s",
                       visible != NULL ? "check CUDA_VISIBLE_DEVICES, " : "",
                       gm_system_is_windows() ? "" : ", or start the container with --gpus all");
    return path_exists(root, NVIDIA_NODES) || pci_has_gpu(root, PCI_NVIDIA);
}

static bool opencl_driver_is_missing(const char *root, struct gm_error *why)
{
    if (getenv("OCL_ICD_VENDORS") != NULL)
        return false;
    const bool amd = pci_has_gpu(root, PCI_AMD);
    (void)gm_error_set(why, GM_UNAVAILABLE,
                       "this machine has an %s GPU, but OpenCL does not find it: install the "
                       "vendor's OpenCL driver%s",
                       amd ? "AMD" : "Intel",
                       gm_system_is_windows() ? "" : ", and join the groups render and video");
    return amd || pci_has_gpu(root, PCI_INTEL);
}

bool gm_gpu_is_missing(const char *root, const struct gm_device_list *list, struct gm_error *why)
{
    bool has_cuda = false, has_gpu = false;
    for (uint32_t i = 0; i < list->count; i++) {
        has_cuda |= strcmp(list->devices[i].backend, "cuda") == 0;
        has_gpu |= !gm_device_is_processor(&list->devices[i]);
    }
    /* If some GPU works, an AMD or Intel GPU is not reported, since it is usually integrated. */
    return (!has_cuda && nvidia_is_missing(root, why)) ||
           (!has_gpu && opencl_driver_is_missing(root, why));
}
