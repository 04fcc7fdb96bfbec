/* The processor's readings, from a /sys of the test's own. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "training/hw/sensors.h"

static const struct gm_device_info CPU = {.backend = "cpu", .id = "cpu"};

static void put(const char *root, const char *folder, const char *name, const char *text)
{
    char *path = gm_path_join(root, folder);
    cr_assert_eq(gm_dir_make(path, 0700, NULL), GM_OK);
    char *file = gm_path_join(path, name);
    cr_assert_eq(
        gm_file_write(file, 0600, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, NULL),
        GM_OK);
    gm_mem_free(path);
    gm_mem_free(file);
}

static struct gm_sensors *sensors_open(const char *root)
{
    struct gm_sensors *sensors = NULL;
    cr_assert_eq(gm_sensors_open(&CPU, root, &sensors, NULL), GM_OK);
    cr_assert_not_null(sensors);
    return sensors;
}

Test(sensors, a_machine_that_shows_nothing_gives_empty_readings)
{
    struct gm_folder folder = gm_folder_new();
    const char *root = folder.path;
    struct gm_sensors_reading reading;
    struct gm_sensors *sensors = sensors_open(root);
    gm_sensors_read(sensors, 1000, &reading);
    cr_assert_str_eq(gm_sensors_source(sensors), "");
    cr_assert(!reading.has_clock && !reading.has_temperature && !reading.has_power &&
              !reading.has_throttle);
    gm_sensors_close(sensors);
    gm_folder_free(&folder);
}

Test(sensors, clocks_are_averaged_the_hottest_counts_and_energy_becomes_power)
{
    struct gm_folder folder = gm_folder_new();
    const char *root = folder.path;
    struct gm_sensors_reading reading;
    put(root, "devices/system/cpu/cpu0/cpufreq", "scaling_cur_freq", "3000000\n");
    put(root, "devices/system/cpu/cpu1/cpufreq", "scaling_cur_freq", "2000000\n");
    put(root, "devices/system/cpu/cpu0/thermal_throttle", "package_throttle_count", "7\n");
    put(root, "class/hwmon/hwmon0", "name", "nvme\n");
    put(root, "class/hwmon/hwmon0", "temp1_input", "99000\n");
    put(root, "class/hwmon/hwmon1", "name", "k10temp\n");
    put(root, "class/hwmon/hwmon1", "temp1_input", "61000\n");
    put(root, "class/hwmon/hwmon1", "temp3_input", "64500\n");
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "1000000\n");
    struct gm_sensors *sensors = sensors_open(root);
    cr_assert_str_eq(gm_sensors_source(sensors), "cpufreq, k10temp, powercap, thermal_throttle",
                     "%s", gm_sensors_source(sensors));
    gm_sensors_read(sensors, 1000000000, &reading);
    cr_assert_eq(reading.clock_khz, 2500000);
    cr_assert_eq(reading.temperature_mc, 64500);
    cr_assert(!reading.has_power, "power needs two readings");
    cr_assert(reading.has_throttle && reading.throttle == 0);
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "21000000\n");
    put(root, "devices/system/cpu/cpu0/thermal_throttle", "package_throttle_count", "8\n");
    put(root, "class/hwmon/hwmon1", "temp3_input", "garbage\n");
    gm_sensors_read(sensors, 1500000000, &reading);
    cr_assert(reading.has_power);
    cr_assert_eq(reading.power_mw, 40000);
    cr_assert_eq(reading.throttle, GM_THROTTLE_THERMAL);
    cr_assert_eq(reading.temperature_mc, 61000);
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "5\n");
    gm_sensors_read(sensors, 2000000000, &reading);
    cr_assert(!reading.has_power, "the counter began anew");
    gm_sensors_close(sensors);
    gm_folder_free(&folder);
}

Test(sensors, a_thermal_zone_serves_where_there_is_no_hwmon)
{
    struct gm_folder folder = gm_folder_new();
    const char *root = folder.path;
    struct gm_sensors_reading reading;
    put(root, "class/thermal/thermal_zone0", "type", "battery\n");
    put(root, "class/thermal/thermal_zone0", "temp", "30000\n");
    put(root, "class/thermal/thermal_zone1", "type", "x86_pkg_temp\n");
    put(root, "class/thermal/thermal_zone1", "temp", "47000\n");
    struct gm_sensors *sensors = sensors_open(root);
    gm_sensors_read(sensors, 1, &reading);
    cr_assert(reading.has_temperature);
    cr_assert_eq(reading.temperature_mc, 47000);
    gm_sensors_close(sensors);
    gm_folder_free(&folder);
}

Test(sensors, a_lost_sensor_is_missing_and_one_that_appears_is_read)
{
    struct gm_folder folder = gm_folder_new();
    const char *root = folder.path;
    const uint64_t second_ns = 1000000000;
    struct gm_sensors_reading reading;
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "1000000\n");
    struct gm_sensors *sensors = sensors_open(root);
    gm_sensors_read(sensors, second_ns, &reading);
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "");
    for (uint64_t s = 2; s < 5; s++) {
        gm_sensors_read(sensors, s * second_ns, &reading);
        cr_assert(!reading.has_power && !reading.has_temperature);
    }
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "900000000\n");
    put(root, "class/hwmon/hwmon4", "name", "k10temp\n");
    put(root, "class/hwmon/hwmon4", "temp1_input", "61000\n");
    gm_sensors_read(sensors, 9 * second_ns, &reading);
    cr_assert(!reading.has_power, "the counter's whole value is not one interval's energy");
    cr_assert(reading.has_temperature && reading.temperature_mc == 61000);
    put(root, "class/powercap/intel-rapl:0", "energy_uj", "930000000\n");
    gm_sensors_read(sensors, 10 * second_ns, &reading);
    cr_assert(reading.has_power && reading.power_mw == 30000);
    gm_sensors_close(sensors);
    gm_folder_free(&folder);
}

Test(sensors, a_device_that_nobody_reads_gives_empty_readings)
{
    const struct gm_device_info device = {.backend = "opencl", .id = "opencl:0.0"};
    struct gm_sensors *sensors = NULL;
    struct gm_sensors_reading reading;
    cr_assert_eq(gm_sensors_open(&device, "/sys", &sensors, NULL), GM_OK);
    gm_sensors_read(sensors, 1, &reading);
    cr_assert(!reading.has_clock && !reading.has_power);
    gm_sensors_close(sensors);
}

Test(sensors, reasons_are_named)
{
    char text[GM_THROTTLE_TEXT_SIZE];
    cr_assert_str_eq(gm_throttle_text(text, GM_THROTTLE_ALL),
                     "power limit, too hot, hardware, set clocks", "%s", text);
    cr_assert_str_eq(gm_throttle_text(text, 0), "");
}
