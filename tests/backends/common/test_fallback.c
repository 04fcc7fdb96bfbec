/* A GPU that its preferred backend cannot open is served by another that offers it. The GPU is made
   up: an address that CUDA has no device at, and OpenCL's first device said to be there. */
#include <stdio.h>
#include <string.h>

#include "backends/registry.h"
#include "gm_test.h"

static const struct gm_device_info REFUSED = {
    .backend = "cuda", .id = "GPU-0000", .pci = "0000:65:00.0", .memory_bytes = 1 << 30};

static void list_make(struct gm_device_list *list, const char *pci)
{
    struct gm_device_list found = {0};
    if (gm_backend_probe("opencl", &found, NULL) != GM_OK)
        cr_skip_test("no OpenCL device to play the GPU");
    list->count = 2;
    list->devices[0] = REFUSED;
    list->devices[1] = found.devices[0];
    list->devices[1].cpu_again = false;
    (void)snprintf(list->devices[1].pci, sizeof list->devices[1].pci, "%s", pci);
}

Test(fallback, another_backend_serves_the_gpu_and_the_reason_is_told)
{
    static struct gm_device_list list;
    const struct gm_device_info *info = &list.devices[0];
    struct gm_device *device = NULL;
    struct gm_error passed, err = {.text = ""};
    list_make(&list, REFUSED.pci);
    cr_assert_eq(gm_device_open_hardware(&list, &info, NULL, &device, &passed, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(info, &list.devices[1]);
    cr_assert_not_null(strstr(passed.text, "cuda"), "%s", passed.text);
    device->ops->close(device);

    info = &list.devices[1]; /* nothing to pass over */
    cr_assert_eq(gm_device_open_hardware(&list, &info, NULL, &device, &passed, &err), GM_OK);
    cr_assert_str_eq(passed.text, "");
    device->ops->close(device);
}

Test(fallback, another_gpu_is_no_replacement)
{
    static struct gm_device_list list;
    const struct gm_device_info *info = &list.devices[0];
    struct gm_device *device = NULL;
    struct gm_error passed, err = {.text = ""};
    list_make(&list, "0000:66:00.0");
    cr_assert_neq(gm_device_open_hardware(&list, &info, NULL, &device, &passed, &err), GM_OK);
    cr_assert_null(device);
    cr_assert_eq(info, &list.devices[0]);
    cr_assert_not_null(strstr(err.text, "cuda"), "%s", err.text);
}
