/* Tests the diagnosis of GPUs that exist but that no backend can use, with a fake /dev and /sys. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "features/device_choice/gpu_detection.h"
#include "gm_test.h"

enum { PATHS_MAX = 16, PATH_CHARS = 128 };

static char root[] = "/tmp/gradmill-detection-XXXXXX";
static char made[PATHS_MAX][PATH_CHARS];
static int made_count;

/* Creates a file under the fake root, or a folder if `text` is NULL. */
static void fake_path_create(const char *name, const char *text)
{
    cr_assert_lt(made_count, PATHS_MAX);
    char *path = made[made_count++];
    (void)snprintf(path, PATH_CHARS, "%s/%s", root, name);
    if (text == NULL) {
        cr_assert_eq(mkdir(path, 0700), 0);
        return;
    }
    FILE *file = fopen(path, "w");
    cr_assert(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static void machine_make(void)
{
    static const char *const folders[] = {"dev",
                                          "sys",
                                          "sys/bus",
                                          "sys/bus/pci",
                                          "sys/bus/pci/devices",
                                          "sys/bus/pci/devices/0000:01:00.0"};
    cr_assert_not_null(mkdtemp(root));
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++)
        fake_path_create(folders[i], NULL);
    /* No GPU has this number, so any real one is hidden from the test. */
    cr_assert_eq(setenv("CUDA_VISIBLE_DEVICES", "99", 1), 0);
    cr_assert_eq(unsetenv("OCL_ICD_VENDORS"), 0);
}

static void machine_remove(void)
{
    while (made_count > 0)
        (void)remove(made[--made_count]);
    (void)remove(root);
}

TestSuite(detection, .init = machine_make, .fini = machine_remove);

static void fake_pci_device_create(const char *kind, const char *vendor)
{
    fake_path_create("sys/bus/pci/devices/0000:01:00.0/class", kind);
    fake_path_create("sys/bus/pci/devices/0000:01:00.0/vendor", vendor);
}

/* Returns whether a GPU is reported as missing, with `text` in the reason. `backend` names a
   backend that has found a GPU, or is NULL. */
static bool missing_reason_has(const char *backend, const char *text)
{
    struct gm_device_list list = {.count = backend != NULL};
    struct gm_error why;
    (void)snprintf(list.devices[0].backend, sizeof list.devices[0].backend, "%s",
                   backend != NULL ? backend : "");
    return gm_gpu_is_missing(root, &list, &why) && strstr(why.text, text) != NULL;
}

Test(detection, a_container_may_have_only_the_second_card)
{
    fake_path_create("dev/nvidiactl", "");
    cr_assert(!gm_gpu_node_exists(root));
    fake_path_create("dev/nvidia1", "");
    cr_assert(gm_gpu_node_exists(root));
    cr_assert(missing_reason_has(NULL, "--gpus all"));
}

Test(detection, a_card_without_its_driver_is_named_unless_the_user_hides_it)
{
    fake_pci_device_create("0x030200\n", "0x10de\n");
    cr_assert(missing_reason_has(NULL, "NVIDIA's driver") &&
              missing_reason_has("opencl", "NVIDIA's driver"));
    cr_assert(!missing_reason_has("cuda", ""));
    cr_assert_eq(setenv("CUDA_VISIBLE_DEVICES", "", 1), 0);
    cr_assert(!missing_reason_has(NULL, ""));
    fake_pci_device_create("0x030000\n", "0x1002\n");
    cr_assert(missing_reason_has(NULL, "an AMD GPU") && !missing_reason_has("opencl", ""));
    cr_assert_eq(setenv("OCL_ICD_VENDORS", "/dev/null", 1), 0);
    cr_assert(!missing_reason_has(NULL, ""));
}

Test(detection, a_bridge_or_the_display_adapter_of_a_server_is_no_gpu)
{
    fake_pci_device_create("0x060400\n", "0x8086\n");
    cr_assert(!missing_reason_has(NULL, ""));
    fake_pci_device_create("0x030000\n", "0x1a03\n");
    cr_assert(!missing_reason_has(NULL, ""));
}
