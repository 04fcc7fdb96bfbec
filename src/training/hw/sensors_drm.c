/* The readings of AMD's and Intel's GPUs, from their folders in /sys. The files and their units are
   those of the kernel's gpu/amdgpu/thermal.rst and sysfs-driver-intel-{i915,xe}-hwmon. They are
   looked up at every reading, since their numbers change when a driver is loaded again. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/link.h"
#include "training/hw/sensors_fdinfo.h"

enum { PATH_SIZE = 2 * GM_SENSORS_PATH_SIZE, COUNTER_MIN_NS = 100000000 };

struct counter {
    int64_t value;
    uint64_t at_ns; /* When `value` was read, or 0 if there is no value yet. */
};

struct drm_sensors {
    struct gm_sensors base; /* base.source is the name of the driver. */
    char folder[GM_SENSORS_PATH_SIZE];
    struct counter energy_uj, idle_ms;
    struct gm_fdinfo fdinfo;
};

/* Finds the first file that matches a pattern, without reading it. `out` is "" if there is none. */
static bool file_find(const char *folder, const char *pattern, char out[static PATH_SIZE])
{
    struct gm_names found = {0};
    (void)snprintf(out, PATH_SIZE, "%.400s/%s", folder, pattern);
    if (folder[0] != '\0')
        (void)gm_pattern_find(out, &found);
    (void)snprintf(out, PATH_SIZE, "%s", found.count > 0 ? found.names[0] : "");
    gm_names_fini(&found);
    return out[0] != '\0';
}

/* Reads a number that cannot be negative, and leaves `out` alone on failure. */
static bool amount_read(const char *folder, const char *pattern, uint64_t *out)
{
    char path[PATH_SIZE];
    int64_t value;
    if (!file_find(folder, pattern, path) || !gm_sensors_number_read(path, &value) || value < 0)
        return false;
    *out = (uint64_t)value;
    return true;
}

/* Finds the whole card's hwmon folder, which has the driver's name; i915 adds others for its
   parts. */
static void hwmon_find(const struct drm_sensors *sensors, char out[static PATH_SIZE])
{
    char path[PATH_SIZE], name[GM_SENSORS_TEXT_SIZE];
    struct gm_names found = {0};
    out[0] = '\0';
    (void)snprintf(path, sizeof path, "%s/hwmon/hwmon*", sensors->folder);
    (void)gm_pattern_find(path, &found);
    for (size_t i = 0; i < found.count; i++) {
        (void)snprintf(path, sizeof path, "%s/name", found.names[i]);
        if (gm_sensors_text_read(path, name) && strcmp(name, sensors->base.source) == 0)
            (void)snprintf(out, PATH_SIZE, "%s", found.names[i]);
    }
    gm_names_fini(&found);
}

/* Computes how much a counter has grown per second. Returns false if it has been reset, or if the
   interval is too short for its resolution. */
static bool rate_read(struct counter *counter, const char *folder, const char *pattern,
                      uint64_t now_ns, uint64_t *out)
{
    const struct counter last = *counter;
    uint64_t value = 0;
    if (last.at_ns != 0 && now_ns - last.at_ns < COUNTER_MIN_NS)
        return false;
    /* A counter that stays at 0 is switched off. */
    const bool counts = amount_read(folder, pattern, &value) && value > 0;
    *counter = (struct counter){(int64_t)value, counts ? now_ns : 0};
    if (!counts || last.at_ns == 0 || counter->value < last.value)
        return false;
    *out = (uint64_t)((double)(counter->value - last.value) * 1e9 / (double)(now_ns - last.at_ns));
    return true;
}

/* Reads the power draw. AMD reports microwatts, averaged or on some chips instantaneous. Intel
   counts microjoules, for the card or on some cards only for the chip. */
static void power_read(struct drm_sensors *sensors, const char *hwmon, uint64_t now_ns,
                       struct gm_sensors_reading *out)
{
    uint64_t power_uw = 0;
    out->has_power = amount_read(hwmon, "power1_average", &power_uw) ||
                     amount_read(hwmon, "power1_input", &power_uw) ||
                     rate_read(&sensors->energy_uj, hwmon, "energy[12]_input", now_ns, &power_uw);
    out->power_mw = power_uw / 1000;
}

static void clock_read(const char *folder, const char *hwmon, struct gm_sensors_reading *out)
{
    uint64_t hz = 0, mhz = 0;
    out->has_clock = amount_read(hwmon, "freq1_input", &hz) ||
                     amount_read(folder, "drm/card*/gt_act_freq_mhz", &mhz) ||
                     amount_read(folder, "tile0/gt0/freq0/act_freq", &mhz);
    out->clock_khz = hz / 1000 + mhz * 1000;
}

/* Reads the utilization and memory use. Intel reports only the GPU's idle time, and no memory
   totals. */
static void utilization_and_memory_read(struct drm_sensors *sensors, uint64_t now_ns,
                                        struct gm_sensors_reading *out)
{
    const char *folder = sensors->folder;
    const char *idle = strcmp(sensors->base.source, "xe") == 0
                           ? "tile0/gt0/gtidle/idle_residency_ms"
                           : "drm/card*/power/rc6_residency_ms";
    uint64_t percent = 0, idle_ms = 0, used_bytes = 0;
    out->has_utilization = amount_read(folder, "gpu_busy_percent", &percent);
    if (!out->has_utilization && rate_read(&sensors->idle_ms, folder, idle, now_ns, &idle_ms)) {
        out->has_utilization = true;
        percent = 100 - gm_u64_min(idle_ms / 10, 100);
    }
    out->utilization_percent = (uint32_t)gm_u64_min(percent, 100);
    if (amount_read(folder, "mem_info_vram_used", &used_bytes) &&
        amount_read(folder, "mem_info_vram_total", &out->memory_total_bytes))
        out->memory_used_bytes = used_bytes;
}

static void drm_read(struct gm_sensors *base, uint64_t now_ns, struct gm_sensors_reading *out)
{
    struct drm_sensors *sensors = (struct drm_sensors *)base;
    char hwmon[PATH_SIZE], path[PATH_SIZE];
    hwmon_find(sensors, hwmon);
    /* temp1 is the chip's temperature, which owners know from other tools; the xe driver calls it
       temp2. AMD's junction and memory sensors are ignored, since they may run 20 degrees
       hotter. */
    const bool has_thermometer = file_find(hwmon, "temp[12]_input", path);
    if (out->suspended) {
        out->has_temperature = has_thermometer;
        out->has_power = file_find(hwmon, "power1_average", path) ||
                         file_find(hwmon, "power1_input", path) ||
                         file_find(hwmon, "energy[12]_input", path);
        out->has_utilization = true;
        /* A suspended GPU uses no energy, and not every driver counts that time as idle. */
        sensors->energy_uj.at_ns = sensors->energy_uj.at_ns != 0 ? now_ns : 0;
        sensors->idle_ms.at_ns = 0;
        return;
    }
    out->has_temperature = has_thermometer && gm_sensors_number_read(path, &out->temperature_mc);
    power_read(sensors, hwmon, now_ns, out);
    clock_read(sensors->folder, hwmon, out);
    utilization_and_memory_read(sensors, now_ns, out);
}

static bool drm_gpu_processes_read(struct gm_sensors *base, uint64_t now_ns,
                                   struct gm_sensors_programs *out)
{
    struct drm_sensors *sensors = (struct drm_sensors *)base;
    return gm_fdinfo_read(&sensors->fdinfo, base, sensors->folder, now_ns, out) || base->closed;
}

static void drm_close(struct gm_sensors *base)
{
    gm_mem_free(base);
}

enum gm_status gm_sensors_drm_open(const char *folder, struct gm_sensors **out,
                                   struct gm_error *err)
{
    static const struct gm_sensors_ops ops = {drm_read, drm_close, drm_gpu_processes_read};
    char path[PATH_SIZE], target[PATH_SIZE];
    *out = NULL;
    (void)snprintf(path, sizeof path, "%s/driver", folder);
    const char *driver = gm_link_read(path, target, sizeof target) ? gm_path_name(target) : "";
    if (strcmp(driver, "amdgpu") != 0 && strcmp(driver, "i915") != 0 && strcmp(driver, "xe") != 0)
        return GM_OK;
    struct drm_sensors *sensors = gm_mem_new(1, sizeof *sensors);
    if (sensors == NULL)
        return gm_error_no_memory(err);
    sensors->base.ops = &ops;
    (void)snprintf(sensors->base.source, sizeof sensors->base.source, "%.16s", driver);
    (void)snprintf(sensors->folder, sizeof sensors->folder, "%s", folder);
    *out = &sensors->base;
    return GM_OK;
}
