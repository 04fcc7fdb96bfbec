/* The processor's readings, from the files of /sys: cpufreq (clock), hwmon or thermal zones
   (temperature), powercap (energy, which many systems let only root read) and thermal_throttle
   (how often it was too hot). Virtual machines mostly have none of them. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/dir.h"
#include "training/hw/sensors.h"

enum { CLOCKS_MAX = 1024, PACKAGES_MAX = 16, TEMPERATURES_MAX = 64, PATH_SIZE = 320 };

struct cpu_sensors {
    struct gm_sensors base;
    char sys[PATH_SIZE / 2];
    uint32_t clock_count; /* processors with a clock, numbered from 0 */
    uint32_t temperature_count;
    char temperatures[TEMPERATURES_MAX][PATH_SIZE];
    uint64_t sought_ns; /* Missing temperatures were last looked for at this time. */
    uint32_t energy_count;
    char energies[PACKAGES_MAX][PATH_SIZE];
    uint64_t energy_uj[PACKAGES_MAX]; /* as of the reading before */
    uint64_t energy_ns;               /* its time; 0: there was none */
    bool has_throttle;
    uint64_t throttle_count;
};

/* ---- clock and throttling ---- */

static bool clock_path_read(const struct cpu_sensors *sensors, uint32_t cpu, int64_t *khz)
{
    char path[PATH_SIZE];
    (void)snprintf(path, sizeof path, "%s/devices/system/cpu/cpu%u/cpufreq/scaling_cur_freq",
                   sensors->sys, cpu);
    return gm_sensors_number_read(path, khz) && *khz > 0;
}

/* The mean of all processors. */
static bool clock_read(const struct cpu_sensors *sensors, uint64_t *khz)
{
    uint64_t sum = 0, count = 0;
    for (uint32_t cpu = 0; cpu < sensors->clock_count; cpu++) {
        int64_t one;
        if (clock_path_read(sensors, cpu, &one) && one < INT64_C(1) << 40) {
            sum += (uint64_t)one;
            count++;
        }
    }
    *khz = count > 0 ? sum / count : 0;
    return count > 0;
}

static bool throttle_read(const struct cpu_sensors *sensors, uint64_t *count)
{
    char path[PATH_SIZE];
    int64_t value;
    (void)snprintf(path, sizeof path,
                   "%s/devices/system/cpu/cpu0/thermal_throttle/package_throttle_count",
                   sensors->sys);
    if (!gm_sensors_number_read(path, &value) || value < 0)
        return false;
    *count = (uint64_t)value;
    return true;
}

/* ---- temperature ---- */

static void temperature_add(struct cpu_sensors *sensors, const char *path)
{
    int64_t value;
    if (sensors->temperature_count < TEMPERATURES_MAX && gm_sensors_number_read(path, &value))
        (void)snprintf(sensors->temperatures[sensors->temperature_count++], PATH_SIZE, "%s", path);
}

static void source_add(struct cpu_sensors *sensors, const char *name)
{
    size_t at = strlen(sensors->base.source);
    if (strstr(sensors->base.source, name) != NULL)
        return;
    (void)snprintf(sensors->base.source + at, sizeof sensors->base.source - at, "%s%.31s",
                   at > 0 ? ", " : "", name);
}

/* Drivers of processors' sensors; others measure disks, boards and networks. */
static bool is_processor(const char *name)
{
    static const char *const names[] = {"coretemp",    "k10temp",     "zenpower",    "cpu_thermal",
                                        "cpu-thermal", "soc_thermal", "x86_pkg_temp"};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        if (strcmp(name, names[i]) == 0)
            return true;
    }
    return false;
}

/* Every folder below `folder` whose `file` names a processor: up to 32 files "temp1_input", or the
   one called `reading`. */
static void temperatures_find(struct cpu_sensors *sensors, const char *folder, const char *file,
                              const char *reading)
{
    char base[PATH_SIZE], path[PATH_SIZE], name[GM_SENSORS_TEXT_SIZE];
    (void)snprintf(base, sizeof base, "%s/%s", sensors->sys, folder);
    struct gm_names entries;
    (void)gm_dir_list(base, &entries, NULL);
    for (size_t at = 0; at < entries.count; at++) {
        const char *entry = entries.names[at];
        uint32_t before = sensors->temperature_count;
        (void)snprintf(path, sizeof path, "%.150s/%.64s/%s", base, entry, file);
        if (entry[0] == '.' || !gm_sensors_text_read(path, name) || !is_processor(name))
            continue;
        for (int i = 1; reading == NULL && i <= 32; i++) {
            (void)snprintf(path, sizeof path, "%.150s/%.64s/temp%d_input", base, entry, i);
            temperature_add(sensors, path);
        }
        (void)snprintf(path, sizeof path, "%.150s/%.64s/%s", base, entry,
                       reading != NULL ? reading : "");
        if (reading != NULL)
            temperature_add(sensors, path);
        if (sensors->temperature_count > before)
            source_add(sensors, name);
    }
    gm_names_fini(&entries);
}

static void temperatures_seek(struct cpu_sensors *sensors)
{
    sensors->temperature_count = 0;
    temperatures_find(sensors, "class/hwmon", "name", NULL);
    if (sensors->temperature_count == 0)
        temperatures_find(sensors, "class/thermal", "type", "temp");
}

/* The hottest. */
static bool temperature_read(const struct cpu_sensors *sensors, int64_t *out)
{
    bool found = false;
    for (uint32_t i = 0; i < sensors->temperature_count; i++) {
        int64_t value;
        if (!gm_sensors_number_read(sensors->temperatures[i], &value) || (found && value <= *out))
            continue;
        *out = value;
        found = true;
    }
    return found;
}

/* ---- power ---- */

static void energies_find(struct cpu_sensors *sensors)
{
    for (int package = 0; package < PACKAGES_MAX; package++) {
        char path[PATH_SIZE];
        int64_t value;
        (void)snprintf(path, sizeof path, "%s/class/powercap/intel-rapl:%d/energy_uj", sensors->sys,
                       package);
        if (gm_sensors_number_read(path, &value) && value >= 0)
            (void)snprintf(sensors->energies[sensors->energy_count++], PATH_SIZE, "%s", path);
    }
    if (sensors->energy_count > 0)
        source_add(sensors, "powercap");
}

/* Watts since the reading before. Counters that began anew give no reading. */
static bool power_read(struct cpu_sensors *sensors, uint64_t now_ns, uint64_t *out_mw)
{
    bool whole = sensors->energy_ns != 0 && now_ns > sensors->energy_ns;
    bool readable = true;
    uint64_t used_uj = 0;
    for (uint32_t i = 0; i < sensors->energy_count; i++) {
        int64_t value = -1;
        if (!gm_sensors_number_read(sensors->energies[i], &value) || value < 0)
            readable = false;
        whole = whole && readable && (uint64_t)value >= sensors->energy_uj[i];
        used_uj += whole ? (uint64_t)value - sensors->energy_uj[i] : 0;
        sensors->energy_uj[i] = (uint64_t)value;
    }
    if (whole && sensors->energy_count > 0)
        *out_mw = (uint64_t)((double)used_uj * 1e6 / (double)(now_ns - sensors->energy_ns));
    sensors->energy_ns = readable ? now_ns : 0;
    return whole && sensors->energy_count > 0;
}

/* ---- all ---- */

static void cpu_read(struct gm_sensors *base, uint64_t now_ns, struct gm_sensors_reading *out)
{
    struct cpu_sensors *sensors = (struct cpu_sensors *)base;
    uint64_t count = 0;
    out->has_clock = clock_read(sensors, &out->clock_khz);
    out->has_temperature = temperature_read(sensors, &out->temperature_mc);
    if (!out->has_temperature && now_ns - sensors->sought_ns >= GM_SENSORS_RETRY_NS) {
        /* The driver may have been loaded since, or loaded again under another number. */
        sensors->sought_ns = now_ns;
        temperatures_seek(sensors);
        out->has_temperature = temperature_read(sensors, &out->temperature_mc);
    }
    out->has_power = power_read(sensors, now_ns, &out->power_mw);
    out->has_throttle = sensors->has_throttle && throttle_read(sensors, &count);
    if (out->has_throttle && count != sensors->throttle_count)
        out->throttle = GM_THROTTLE_THERMAL;
    sensors->throttle_count = count;
}

static void cpu_close(struct gm_sensors *base)
{
    gm_mem_free(base);
}

enum gm_status gm_sensors_cpu_open(const char *sys, struct gm_sensors **out, struct gm_error *err)
{
    static const struct gm_sensors_ops ops = {cpu_read, cpu_close, NULL};
    struct cpu_sensors *sensors = gm_mem_new(1, sizeof *sensors);
    int64_t khz;
    *out = NULL;
    if (sensors == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory to read sensors");
    sensors->base.ops = &ops;
    (void)snprintf(sensors->sys, sizeof sensors->sys, "%s", sys);
    while (sensors->clock_count < CLOCKS_MAX &&
           clock_path_read(sensors, sensors->clock_count, &khz))
        sensors->clock_count++;
    if (sensors->clock_count > 0)
        source_add(sensors, "cpufreq");
    temperatures_seek(sensors);
    energies_find(sensors);
    sensors->has_throttle = throttle_read(sensors, &sensors->throttle_count);
    if (sensors->has_throttle)
        source_add(sensors, "thermal_throttle");
    *out = &sensors->base;
    return GM_OK;
}
