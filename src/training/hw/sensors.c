#include "training/hw/sensors.h"

#include <ctype.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/file.h"
#include "foundations/base/os/link.h"

/* ---- for the files that read ---- */

bool gm_sensors_text_read(const char *path, char out[static GM_SENSORS_TEXT_SIZE])
{
    struct gm_file *file;
    size_t got = 0;
    const bool done = gm_file_open(path, GM_FILE_READ, &file, NULL) == GM_OK &&
                      gm_file_read_some(file, out, GM_SENSORS_TEXT_SIZE - 1, &got, NULL) == GM_OK;
    gm_file_close(&file);
    if (!done || got == 0)
        return false;
    out[got] = '\0';
    out[strcspn(out, "\n")] = '\0';
    return true;
}

bool gm_sensors_number_read(const char *path, int64_t *out)
{
    char text[GM_SENSORS_TEXT_SIZE], *end;
    if (!gm_sensors_text_read(path, text))
        return false;
    errno = 0;
    long long value = strtoll(text, &end, 10);
    if (errno != 0 || end == text || *end != '\0')
        return false;
    *out = value;
    return true;
}

struct gm_sensors_program *gm_sensors_program_of(struct gm_sensors_programs *programs, uint32_t pid)
{
    for (uint32_t i = 0; i < programs->count; i++) {
        if (programs->list[i].pid == pid)
            return &programs->list[i];
    }
    if (programs->count == GM_SENSORS_PROGRAMS_MAX)
        return NULL;
    programs->list[programs->count] = (struct gm_sensors_program){.pid = pid};
    return &programs->list[programs->count++];
}

/* ---- a GPU, whose driver may come and go ---- */

struct gpu_sensors {
    struct gm_sensors base;
    struct gm_device_info device;
    char folder[GM_SENSORS_PATH_SIZE], proc[GM_SENSORS_PATH_SIZE];
    struct gm_sensors *driver; /* This is NULL while no driver knows the GPU. */
    uint64_t heard_ns;         /* The driver last answered, or was last sought, at this time. */
};

static enum gm_status driver_seek(struct gpu_sensors *gpu, struct gm_error *err)
{
    gm_sensors_close(gpu->driver);
    gpu->driver = NULL;
    GM_TRY(gm_sensors_wddm_open(&gpu->device, &gpu->driver, err));
    if (gpu->driver == NULL)
        GM_TRY(gm_sensors_drm_open(gpu->folder, &gpu->driver, err));
    if (gpu->driver == NULL)
        GM_TRY(gm_sensors_nvml_open(&gpu->device, &gpu->driver, err));
    if (gpu->driver == NULL)
        return GM_OK;
    memcpy(gpu->base.source, gpu->driver->source, sizeof gpu->base.source);
    gpu->driver->own_pid = gpu->base.own_pid;
    gpu->driver->proc = gpu->proc;
    return GM_OK;
}

/* The kernel answers this without waking the GPU, which a reading of any sensor might do. */
static bool is_suspended(const struct gpu_sensors *gpu)
{
    char path[2 * GM_SENSORS_PATH_SIZE], status[GM_SENSORS_TEXT_SIZE];
    (void)snprintf(path, sizeof path, "%s/power/runtime_status", gpu->folder);
    return gm_sensors_text_read(path, status) &&
           (strcmp(status, "suspended") == 0 || strcmp(status, "suspending") == 0 ||
            strcmp(status, "resuming") == 0);
}

static bool driver_read(struct gpu_sensors *gpu, uint64_t now_ns, struct gm_sensors_reading *out)
{
    if (gpu->driver == NULL)
        return false;
    gpu->driver->closed = gpu->base.closed;
    out->suspended = is_suspended(gpu);
    gpu->driver->ops->read(gpu->driver, now_ns, out);
    return out->suspended || out->has_clock || out->has_temperature || out->has_power ||
           out->has_others || out->has_utilization || out->memory_total_bytes != 0;
}

static void gpu_read(struct gm_sensors *base, uint64_t now_ns, struct gm_sensors_reading *out)
{
    struct gpu_sensors *gpu = (struct gpu_sensors *)base;
    out->sensors = base;
    if (driver_read(gpu, now_ns, out) || gpu->heard_ns == 0) {
        gpu->heard_ns = now_ns;
    } else if (now_ns - gpu->heard_ns >= GM_SENSORS_RETRY_NS) {
        /* Starting NVML is slow, above all when it fails, so it is not tried at every reading. */
        gpu->heard_ns = now_ns;
        if (driver_seek(gpu, NULL) == GM_OK)
            (void)driver_read(gpu, now_ns, out);
    }
}

static void gpu_close(struct gm_sensors *base)
{
    gm_sensors_close(((struct gpu_sensors *)base)->driver);
    gm_mem_free(base);
}

static enum gm_status gpu_open(const struct gm_device_info *device, const char *sys,
                               struct gm_sensors **out, struct gm_error *err)
{
    static const struct gm_sensors_ops ops = {gpu_read, gpu_close, NULL};
    char pci[sizeof device->pci], self[2 * GM_SENSORS_PATH_SIZE], pid[GM_SENSORS_TEXT_SIZE];
    struct gpu_sensors *gpu = gm_mem_new(1, sizeof *gpu);
    if (gpu == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to read sensors");
    gpu->base.ops = &ops;
    gpu->device = *device;
    for (size_t i = 0; i < sizeof pci; i++)
        pci[i] = (char)tolower((unsigned char)device->pci[i]);
    (void)snprintf(gpu->folder, sizeof gpu->folder, "%s/bus/pci/devices/%s", sys, pci);
    (void)snprintf(gpu->proc, sizeof gpu->proc, "%s/../proc", sys);
    (void)snprintf(self, sizeof self, "%s/self", gpu->proc);
    if (gm_link_read(self, pid, sizeof pid))
        gpu->base.own_pid = (uint32_t)strtoul(pid, NULL, 10);
    const enum gm_status status = driver_seek(gpu, err);
    if (status != GM_OK)
        gpu_close(&gpu->base);
    else
        *out = &gpu->base;
    return status;
}

void gm_sensors_programs_read(const struct gm_sensors_reading *reading, uint64_t now_ns,
                              struct gm_sensors_programs *out)
{
    struct gpu_sensors *gpu = (struct gpu_sensors *)reading->sensors;
    *out = (struct gm_sensors_programs){.known = reading->suspended};
    if (gpu == NULL || gpu->driver == NULL || reading->suspended)
        return;
    out->proc = gpu->proc;
    const bool exact = gpu->driver->ops->programs(gpu->driver, now_ns, out);
    if (out->known)
        gpu->heard_ns = now_ns;
    if (out->complete)
        return;
    uint64_t memory_bytes = reading->memory_used_bytes;
    uint32_t percent = reading->has_utilization ? reading->utilization_percent : 0;
    bool own_memory = false;
    for (uint32_t i = 0; i < out->count; i++) {
        const struct gm_sensors_program *program = &out->list[i];
        memory_bytes -= gm_u64_min(memory_bytes, program->memory_bytes);
        percent -= (uint32_t)gm_u64_min(percent, program->percent);
        own_memory = own_memory || (program->own && program->memory_bytes > 0);
    }
    out->known = out->known || reading->has_utilization || reading->memory_total_bytes != 0;
    out->unseen_memory_bytes = gpu->base.closed || own_memory ? memory_bytes : 0;
    out->unseen_percent = exact ? percent : 0;
}

/* ---- every device ---- */

enum gm_status gm_sensors_open(const struct gm_device_info *device, const char *sys,
                               struct gm_sensors **out, struct gm_error *err)
{
    *out = NULL;
    if (strcmp(device->backend, "cpu") == 0 || device->cpu_again)
        return gm_sensors_cpu_open(sys, out, err);
    return gpu_open(device, sys, out, err);
}

void gm_sensors_closed_set(struct gm_sensors *sensors, bool closed)
{
    sensors->closed = closed;
}

void gm_sensors_close(struct gm_sensors *sensors)
{
    if (sensors != NULL)
        sensors->ops->close(sensors);
}

const char *gm_sensors_source(const struct gm_sensors *sensors)
{
    return sensors->source;
}

void gm_sensors_read(struct gm_sensors *sensors, uint64_t now_ns, struct gm_sensors_reading *out)
{
    *out = (struct gm_sensors_reading){.at_ms = 0};
    sensors->ops->read(sensors, now_ns, out);
}

char *gm_throttle_text(char out[GM_THROTTLE_TEXT_SIZE], uint64_t throttle)
{
    static const char *const names[] = {"power limit", "too hot", "hardware", "set clocks"};
    size_t at = 0;
    out[0] = '\0';
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if ((throttle >> i & 1) != 0)
            at += (size_t)snprintf(out + at, GM_THROTTLE_TEXT_SIZE - at, "%s%s", at > 0 ? ", " : "",
                                   names[i]);
    }
    return out;
}
