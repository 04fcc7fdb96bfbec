/* A GPU's readings, from a library of the test's own (fake_nvml.c). */
#include <stdlib.h>
#include <string.h>

#include "gm_folder.h"
#include "gm_test.h"
#include "training/hw/conditions.h"
#include "training/hw/memory.h"
#include "training/hw/sensors.h"

Test(nvml, a_gpu_is_found_by_its_address_and_read)
{
    const struct gm_device_info gpu = {.backend = "cuda", .pci = "0000:65:00.0"};
    struct gm_sensors *sensors = NULL;
    struct gm_sensors_reading reading;
    cr_assert_eq(gm_sensors_open(&gpu, "/sys", &sensors, NULL), GM_OK);
    cr_assert_str_eq(gm_sensors_source(sensors), "NVML");
    gm_sensors_read(sensors, 1, &reading);
    cr_assert(reading.has_clock && reading.has_temperature && reading.has_power);
    cr_assert_eq(reading.clock_khz, 1755000);
    cr_assert_eq(reading.temperature_mc, 83000);
    cr_assert_eq(reading.power_mw, 700123);
    cr_assert(reading.has_utilization && reading.utilization_percent == 97);
    cr_assert(reading.memory_used_bytes >> 30 == 7 && reading.memory_total_bytes >> 30 == 24);
    cr_assert_eq(reading.throttle, GM_THROTTLE_POWER | GM_THROTTLE_THERMAL);
    cr_assert(reading.has_others && reading.others == 1);
    cr_assert_eq(setenv("GM_FAKE_NVML", "/nonexistent", 1), 0);
    gm_sensors_read(sensors, 2, &reading);
    cr_assert(!reading.has_temperature, "what cannot be read is left out");
    gm_sensors_close(sensors);
}

Test(nvml, a_gpu_behind_opencl_is_found_by_its_id_and_a_strange_one_not_at_all)
{
    const struct gm_device_info known = {.backend = "opencl", .id = "GPU-0001"};
    const struct gm_device_info strange = {.backend = "opencl", .id = "GPU-0002", .pci = "1:2.3"};
    struct gm_sensors *sensors = NULL;
    cr_assert_eq(gm_sensors_open(&known, "/sys", &sensors, NULL), GM_OK);
    cr_assert_str_eq(gm_sensors_source(sensors), "NVML");
    gm_sensors_close(sensors);
    cr_assert_eq(gm_sensors_open(&strange, "/sys", &sensors, NULL), GM_OK);
    cr_assert_str_eq(gm_sensors_source(sensors), "");
    gm_sensors_close(sensors);
}

Test(nvml, the_memory_that_others_use_on_a_gpu_is_not_free)
{
    const struct gm_device_info gpu = {
        .backend = "cuda", .pci = "0000:65:00.0", .memory_bytes = UINT64_C(24) << 30};
    const struct gm_device_info strange = {
        .backend = "opencl", .id = "GPU-0002", .memory_bytes = UINT64_C(8) << 30};
    cr_assert_eq(gm_hw_memory_free(&gpu, "/proc", "/sys"), UINT64_C(17) << 30);
    cr_assert_eq(gm_hw_memory_free(&strange, "/proc", "/sys"), UINT64_C(8) << 30);
}

Test(nvml, a_part_of_a_gpu_has_its_own_memory_and_programs_and_no_power_of_its_own)
{
    const struct gm_device_info part = {.backend = "cuda",
                                        .id = "MIG-0001",
                                        .pci = "0000:65:00.0",
                                        .memory_bytes = UINT64_C(5) << 30};
    struct gm_sensors *sensors = NULL;
    struct gm_sensors_reading reading;
    cr_assert_eq(gm_hw_memory_free(&part, "/proc", "/sys"), UINT64_C(3) << 30);
    cr_assert_eq(gm_sensors_open(&part, "/sys", &sensors, NULL), GM_OK);
    gm_sensors_read(sensors, 1, &reading);
    cr_assert(reading.has_clock && reading.has_temperature && !reading.has_power);
    cr_assert(reading.has_others && reading.others == 0, "the neighbour's program is counted");
    gm_sensors_close(sensors);
}

Test(nvml, a_benchmark_is_disturbed_by_a_game_or_a_worker_and_not_by_a_desktop)
{
    static const struct {
        const char *card;
        uint64_t known_s, shared_s;
    } looks[] = {
        {"", 1, 0},
        {"graphics 4242 300 2\n", 2, 0},
        {"graphics 4242 6000 60\n", 3, 1},
        {"compute 4243 500 0\nfail samples 3\n", 4, 2},
        {"fail all 999\n", 4, 2},
    };
    const uint64_t second_ns = 1000000000;
    const struct gm_device_info gpu = {.backend = "cuda", .pci = "0000:6a:00.0"};
    const struct gm_folder folder = gm_folder_new();
    struct gm_conditions_watch watch = {.last_ns = 0};
    struct gm_sensors *sensors = NULL;
    gm_folder_write(&folder, "0", "", 0);
    cr_assert_eq(setenv("GM_FAKE_NVML", gm_folder_path(&folder, "."), 1), 0);
    cr_assert_eq(gm_sensors_open(&gpu, "/sys", &sensors, NULL), GM_OK);
    for (size_t i = 0; i < sizeof looks / sizeof *looks; i++) {
        struct gm_sensors_reading reading;
        struct gm_sensors_programs programs;
        gm_folder_write(&folder, "0", looks[i].card, strlen(looks[i].card));
        gm_sensors_read(sensors, (i + 1) * second_ns, &reading);
        gm_sensors_programs_read(&reading, (i + 1) * second_ns, &programs);
        gm_conditions_watch_add(&watch, &reading, &programs, (i + 1) * second_ns);
        cr_assert_eq(watch.known_ns, looks[i].known_s * second_ns, "%s", looks[i].card);
        cr_assert_eq(watch.shared_ns, looks[i].shared_s * second_ns, "%s", looks[i].card);
    }
    gm_sensors_close(sensors);
    gm_folder_free(&folder);
}
