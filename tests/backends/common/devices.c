#include "devices.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/cpu.h"
#include "gm_test.h"
#include "gm_trials.h"

static void add(struct test_devices *out, const struct gm_device_info *info, const char *level,
                uint32_t thread_count)
{
    cr_assert_lt(out->count, sizeof out->devices / sizeof *out->devices);
    out->devices[out->count++] = (struct test_device){*info, level, thread_count};
}

static struct gm_device_info cpu_info(void)
{
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    cr_assert_eq(gm_backend_probe("cpu", &list, &err), GM_OK, "%s", err.text);
    return list.devices[0];
}

void test_devices_cpu(struct test_devices *out)
{
    struct gm_device_info info = cpu_info();
    out->count = 0;
    for (int level = 0; level < GM_CPU_LEVEL_COUNT; level++) {
        for (uint32_t threads = 1; threads <= 3; threads++) {
            if (gm_cpu_level_available((enum gm_cpu_level)level))
                add(out, &info, gm_cpu_level_name((enum gm_cpu_level)level), threads);
        }
    }
}

void test_devices_of(const char *backend, bool all_kinds, struct test_devices *out)
{
    static const char *const kinds[] = {"plain", "gpu", "vector"};
    struct gm_device_list list = {0};
    struct gm_error err = {0};
    out->count = 0;
    if (gm_backend_probe(backend, &list, &err) != GM_OK) {
        (void)fprintf(stderr, "skipped: %s\n", err.text);
        cr_skip_test("%s", err.text);
    }
    for (uint32_t i = 0; i < list.count; i++) {
        if (!all_kinds || strcmp(backend, "opencl") != 0) {
            add(out, &list.devices[i], NULL, 0);
            continue;
        }
        for (int kind = 0; kind < 3; kind++)
            add(out, &list.devices[i], kinds[kind], 0);
    }
}

void test_devices_each(struct test_devices *out)
{
    struct gm_device_list list = {0};
    cr_assert_eq(gm_backend_probe_all(&list, NULL, NULL), GM_OK);
    out->count = 0;
    for (uint32_t i = 0; i < list.count; i++) {
        bool cpu = strcmp(list.devices[i].backend, "cpu") == 0;
        if (!cpu || !gm_trials_least())
            add(out, &list.devices[i], NULL, cpu ? 1 : 0);
        if (cpu)
            add(out, &list.devices[i], NULL, 2);
    }
}

struct gm_device *test_device_open_limited(const struct test_device *device, uint64_t memory_bytes)
{
    struct gm_device_options options = {.level = device->level,
                                        .thread_count = device->thread_count,
                                        .memory_bytes_max = memory_bytes};
    struct gm_device *opened = NULL;
    struct gm_error err = {0};
    cr_assert_eq(gm_device_open_info(&device->info, &options, &opened, &err), GM_OK, "%s: %s",
                 test_device_text(device), err.text);
    return opened;
}

struct gm_device *test_device_open(const struct test_device *device)
{
    return test_device_open_limited(device, 0);
}

void test_on_each_device(void (*check)(struct gm_device *device))
{
    struct test_devices devices;
    test_devices_each(&devices);
    for (uint32_t i = 0; i < devices.count; i++) {
        (void)fprintf(stderr, "on %s\n", test_device_text(&devices.devices[i]));
        struct gm_device *device = test_device_open(&devices.devices[i]);
        check(device);
        device->ops->close(device);
    }
}

const char *test_device_text(const struct test_device *device)
{
    static char text[192];
    (void)snprintf(text, sizeof text, "%s %s (%s), %u threads", device->info.backend,
                   device->info.id, device->level == NULL ? "best" : device->level,
                   device->thread_count);
    return text;
}

struct gm_device *test_cpu_open(const char *level, uint32_t thread_count)
{
    return test_device_open(&(struct test_device){cpu_info(), level, thread_count});
}

struct gm_device *test_reference_open(void)
{
    return test_cpu_open("reference", 1);
}
