/* A report with something in every field, for tests: not measured, made up. */
#ifndef GM_TEST_SAMPLE_REPORT_H
#define GM_TEST_SAMPLE_REPORT_H

#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "training/hw/report.h"

static inline void sample_figure(struct gm_report_figures *figures, enum gm_figure_kind kind,
                                 enum gm_profile profile, const char *name, uint64_t work,
                                 uint64_t middle_ns)
{
    struct gm_figure *figure = gm_report_figure_add(figures);
    cr_assert_not_null(figure);
    figure->kind = kind;
    figure->profile = profile;
    (void)snprintf(figure->name, sizeof figure->name, "%s", name);
    figure->work = work;
    figure->flops = kind == GM_FIGURE_MATMUL || kind == GM_FIGURE_STREAM ? work : 0;
    figure->bytes = figure->flops / 64;
    figure->sample_count = 3;
    figure->samples_ns[0] = middle_ns;
    figure->samples_ns[1] = middle_ns + middle_ns / 10;
    figure->samples_ns[2] = middle_ns - middle_ns / 10;
}

static inline void sample_sustained(struct gm_report_sustained *run)
{
    run->profile = GM_PROFILE_EXACT;
    (void)snprintf(run->name, sizeof run->name, "256 x 256 x 256");
    run->flops = 33554432;
    run->run_count = 2;
    run->runs_ns[0] = 300000;
    run->runs_ns[1] = 310000;
    (void)snprintf(run->source, sizeof run->source, "cpufreq, k10temp");
    run->reading_count = 3;
    run->readings[1] = (struct gm_sensors_reading){.at_ms = 200,
                                                   .has_clock = true,
                                                   .clock_khz = 3500000,
                                                   .has_temperature = true,
                                                   .temperature_mc = -5000,
                                                   .has_power = true,
                                                   .power_mw = 65000,
                                                   .has_throttle = true,
                                                   .throttle = GM_THROTTLE_THERMAL};
    run->readings[2] = (struct gm_sensors_reading){.at_ms = 400, .has_throttle = true};
}

/* One processor, and the same once more through OpenCL. */
static inline struct gm_report *sample_report(void)
{
    struct gm_report *report = gm_report_new();
    cr_assert_not_null(report);
    const struct gm_device_info info = {.backend = "cpu",
                                        .id = "cpu",
                                        .name = "A processor <64> & more",
                                        .memory_bytes = UINT64_C(8) << 30,
                                        .thread_count = 4};
    const bool profiles[GM_PROFILE_COUNT] = {true, true};
    static const char xml[] = "<topology/>";
    report->issued_s = 1790000000;
    report->duration_ms = 12345;
    report->quick = true;
    (void)snprintf(report->software, sizeof report->software, "gradmill");
    (void)snprintf(report->version, sizeof report->version, "0.1.0");
    (void)snprintf(report->system, sizeof report->system, "Linux 6.1 x86_64");
    cr_assert_eq(gm_report_topology_set(
                     report, (struct gm_bytes){(const uint8_t *)xml, sizeof xml - 1}, NULL),
                 GM_OK);
    report->device_count = 2;
    for (uint32_t i = 0; i < 2; i++) {
        struct gm_report_device *device = &report->devices[i];
        struct gm_device_info one = info;
        one.cpu_again = i == 1;
        gm_report_device_set(device, i == 0 ? "cpu" : "opencl:0", &one, profiles,
                             i == 0 ? "" : "reason \x1b[31m");
        sample_figure(&device->figures, GM_FIGURE_COPY, GM_PROFILE_END, "64 MiB", 20000000000,
                      1000000000);
        sample_figure(&device->figures, GM_FIGURE_MATMUL, GM_PROFILE_EXACT, "512 x 512 x 512",
                      100000000000, 1000000000);
        sample_figure(&device->figures, GM_FIGURE_MATMUL, GM_PROFILE_FAST,
                      "4096 x 768 x 768 (gpt2 out)", 200000000000, 1000000000);
        sample_figure(&device->figures, GM_FIGURE_STREAM, GM_PROFILE_EXACT, "add", 1000000000,
                      100000000);
        sample_figure(&device->figures, GM_FIGURE_LAUNCH, GM_PROFILE_EXACT, "relu of 16", 256,
                      256000);
        sample_figure(&device->figures, GM_FIGURE_MATMUL, GM_PROFILE_TENSOR24, "512 x 512 x 512",
                      3000000000, 1000000000);
    }
    sample_sustained(&report->devices[0].sustained);
    sample_figure(&report->figures, GM_FIGURE_DISK_WRITE, GM_PROFILE_END, "32 MiB", 33554432,
                  50000000);
    return report;
}

static inline struct gm_key sample_key(uint8_t byte)
{
    struct gm_key key;
    uint8_t seed[GM_KEY_SIZE];
    memset(seed, byte, sizeof seed);
    gm_key_from_seed(&key, seed);
    return key;
}

#endif
