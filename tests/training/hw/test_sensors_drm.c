/* Tests reading the sensors of AMD and Intel GPUs, from fake sysfs files with the kernel's names
   and units. */
#include <sys/inotify.h>

#include "made_machine.h"

#define HWMON CARD "hwmon/hwmon3/"

static void amd_sensor_files_write(const struct machine *m)
{
    file_printf(m, HWMON "name", "amdgpu\n");
    file_printf(m, HWMON "temp1_input", "67000\n");
    file_printf(m, HWMON "temp2_input", "91000\n");
    file_printf(m, HWMON "power1_average", "287000000\n");
    file_printf(m, HWMON "freq1_input", "2482000000\n");
    file_printf(m, CARD "gpu_busy_percent", "98\n");
    file_printf(m, CARD "mem_info_vram_used", "9000000000\n");
    file_printf(m, CARD "mem_info_vram_total", "25753026560\n");
}

Test(sensors_drm, an_amd_card_is_read_and_a_sensor_that_fails_is_missing)
{
    struct machine m = machine_new("amdgpu");
    amd_sensor_files_write(&m);
    const struct gm_sensors_reading *r = sensors_tick(&m);
    cr_assert_str_eq(gm_sensors_source(m.sensors), "amdgpu");
    cr_assert(r->has_temperature && r->temperature_mc == 67000);
    cr_assert(r->has_power && r->power_mw == 287000);
    cr_assert(r->has_clock && r->clock_khz == 2482000);
    cr_assert(r->has_utilization && r->utilization_percent == 98);
    cr_assert(r->memory_used_bytes == 9000000000 && r->memory_total_bytes == 25753026560);
    file_printf(&m, HWMON "temp1_input", "%s", "");
    file_printf(&m, HWMON "power1_average", "%s", "");
    sensors_tick(&m);
    cr_assert(!r->has_temperature && !r->has_power && r->has_clock);
    file_printf(&m, HWMON "temp1_input", "68000\n");
    file_printf(&m, HWMON "power1_input", "31000000\n");
    sensors_tick(&m);
    cr_assert(r->has_temperature && r->temperature_mc == 68000 && r->power_mw == 31000);
    machine_free(&m);
}

Test(sensors_drm, intels_counters_become_power_and_load)
{
    static const struct {
        const char *driver, *temperature, *energy, *clock, *idle;
    } cards[] = {
        {"i915", HWMON "temp1_input", HWMON "energy1_input", CARD "drm/card1/gt_act_freq_mhz",
         CARD "drm/card1/power/rc6_residency_ms"},
        {"xe", HWMON "temp2_input", HWMON "energy2_input", CARD "tile0/gt0/freq0/act_freq",
         CARD "tile0/gt0/gtidle/idle_residency_ms"},
    };
    for (size_t i = 0; i < 2; i++) {
        struct machine m = machine_new(cards[i].driver);
        file_printf(&m, HWMON "name", "%s\n", cards[i].driver);
        file_printf(&m, CARD "hwmon/hwmon4/name", "i915_gt0\n");
        file_printf(&m, CARD "hwmon/hwmon4/energy1_input", "5\n");
        file_printf(&m, cards[i].temperature, "58000\n");
        file_printf(&m, cards[i].energy, "7000000\n");
        file_printf(&m, cards[i].clock, "2400\n");
        file_printf(&m, cards[i].idle, "5000\n");
        const struct gm_sensors_reading *r = sensors_tick(&m);
        cr_assert(r->temperature_mc == 58000 && r->clock_khz == 2400000);
        cr_assert(!r->has_power && !r->has_utilization);
        file_printf(&m, cards[i].energy, "197000000\n");
        file_printf(&m, cards[i].idle, "5250\n");
        sensors_tick(&m);
        cr_assert(r->has_power && r->power_mw == 190000);
        cr_assert(r->has_utilization && r->utilization_percent == 75);
        file_printf(&m, cards[i].energy, "12\n");
        cr_assert(!sensors_tick(&m)->has_power, "the counter began anew");
        machine_free(&m);
    }
}

Test(sensors_drm, a_suspended_card_is_not_woken_and_keeps_the_sensors_that_it_has)
{
    static const char *const waking[] = {HWMON "temp1_input", HWMON "power1_average",
                                         HWMON "freq1_input", CARD "gpu_busy_percent"};
    struct machine m = machine_new("amdgpu");
    char events[4096];
    amd_sensor_files_write(&m);
    file_printf(&m, CARD "power/runtime_status", "suspended\n");
    const int watch = inotify_init1(IN_NONBLOCK);
    for (size_t i = 0; i < sizeof waking / sizeof *waking; i++)
        cr_assert_geq(inotify_add_watch(watch, gm_folder_path(&m.root, waking[i]), IN_OPEN), 0);
    for (int i = 0; i < 10; i++)
        cr_assert(sensors_tick(&m)->suspended && m.reading.has_temperature && m.reading.has_power);
    cr_assert_lt(read(watch, events, sizeof events), 0, "a sensor was opened");
    file_printf(&m, CARD "power/runtime_status", "active\n");
    cr_assert(!sensors_tick(&m)->suspended && m.reading.temperature_mc == 67000);
    cr_assert_gt(read(watch, events, sizeof events), 0);
    close(watch);
    file_printf(&m, CARD "power/runtime_status", "suspended\n");
    path_prepare(&m, HWMON "power1_average");
    cr_assert(!sensors_tick(&m)->has_power, "sleep does not give a card a sensor that it lacks");
    machine_free(&m);
}

Test(sensors_drm, a_driver_that_is_loaded_later_is_found)
{
    struct machine m = machine_new(NULL);
    cr_assert(!sensors_tick(&m)->has_temperature);
    symlink_put(&m, CARD "driver", "../../../bus/pci/drivers/amdgpu");
    amd_sensor_files_write(&m);
    for (int i = 0; i < 5; i++)
        sensors_tick(&m);
    cr_assert(m.reading.has_temperature && m.reading.temperature_mc == 67000);
    machine_free(&m);
}
