/* A fake /sys and /proc tree with one GPU, whose sensors are read on a simulated clock. */
#ifndef GM_TEST_MADE_MACHINE_H
#define GM_TEST_MADE_MACHINE_H

#include <stdarg.h>

#include "foundations/base/mem.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "training/hw/sensors.h"

/* The sysfs folder of the fake NVML's only GPU. */
#define CARD "sys/bus/pci/devices/0000:6a:00.0/"

struct machine {
    struct gm_folder root;
    struct gm_sensors *sensors;
    struct gm_sensors_reading reading;
    uint64_t now_ms;
};

/* Returns the path of `name` in the fake tree, after creating its folder and removing any old
   file. */
static inline const char *path_prepare(const struct machine *machine, const char *name)
{
    const char *path = gm_folder_path(&machine->root, name);
    char *folder = gm_path_folder(path);
    cr_assert_eq(gm_dir_make(folder, 0700, NULL), GM_OK);
    gm_mem_free(folder);
    gm_path_discard(path);
    return path;
}

GM_PRINTF(3, 4)
static inline void file_printf(const struct machine *machine, const char *name, const char *format,
                               ...)
{
    va_list args;
    FILE *file = fopen(path_prepare(machine, name), "w");
    cr_assert_not_null(file);
    va_start(args, format);
    vfprintf(file, format, args);
    va_end(args);
    cr_assert_eq(fclose(file), 0);
}

static inline void symlink_put(const struct machine *machine, const char *name, const char *target)
{
    cr_assert_eq(symlink(target, path_prepare(machine, name)), 0);
}

/* Creates a fake machine whose GPU is bound to this kernel driver, or to none if `driver` is
   NULL. */
static inline struct machine machine_new(const char *driver)
{
    struct machine machine = {.root = gm_folder_new()};
    char text[64];
    snprintf(text, sizeof text, "%d", (int)getpid());
    symlink_put(&machine, "proc/self", text);
    file_printf(&machine, CARD "power/runtime_status", "active\n");
    file_printf(&machine, CARD "drm/renderD128/dev", "226:128\n");
    snprintf(text, sizeof text, "../../../bus/pci/drivers/%s", driver != NULL ? driver : "");
    if (driver != NULL)
        symlink_put(&machine, CARD "driver", text);
    return machine;
}

/* Advances the simulated clock by a second, and reads the GPU's sensors. */
static inline const struct gm_sensors_reading *sensors_tick(struct machine *machine)
{
    const struct gm_device_info gpu = {.backend = "opencl", .pci = "0000:6A:00.0"};
    if (machine->sensors == NULL)
        cr_assert_eq(
            gm_sensors_open(&gpu, gm_folder_path(&machine->root, "sys"), &machine->sensors, NULL),
            GM_OK);
    machine->now_ms += 1000;
    gm_sensors_read(machine->sensors, machine->now_ms * 1000000, &machine->reading);
    return &machine->reading;
}

static inline void machine_free(struct machine *machine)
{
    gm_sensors_close(machine->sensors);
    gm_folder_free(&machine->root);
}

#endif
