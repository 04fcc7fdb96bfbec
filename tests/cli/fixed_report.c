/* Writes a signed benchmark report with fixed numbers, so that tests do not depend on the machine's
   load:

     fixed_report KEY FILE STREAM

   The reported CPU has 64 MiB, copies 10 GB/s, streams STREAM GB/s, and multiplies at 1 GFLOP/s
   under the first numerics profile, at 2 under the second, and so on. */
#include <stdio.h>
#include <stdlib.h>

#include "foundations/base/file.h"
#include "training/hw/report.h"

enum { GIGA = 1000000000 };

static void speed_figure_add(struct gm_report_device *device, enum gm_figure_kind kind,
                             enum gm_profile profile, uint64_t giga_per_s)
{
    *gm_report_figure_add(&device->figures) =
        (struct gm_figure){.kind = kind,
                           .profile = profile,
                           .name = "made up",
                           .work = giga_per_s * GIGA,
                           .flops = kind == GM_FIGURE_MATMUL ? giga_per_s * GIGA : 0,
                           .sample_count = 3,
                           .samples_ns = {GIGA, GIGA, GIGA}};
}

static void report_fill(struct gm_report *report, uint64_t stream_gb_per_s)
{
    const struct gm_device_info info = {
        .backend = "cpu", .id = "cpu", .name = "CPU", .memory_bytes = 64 << 20, .thread_count = 2};
    struct gm_report_device *device = &report->devices[report->device_count++];
    (void)snprintf(report->software, sizeof report->software, "gradmill");
    (void)snprintf(report->version, sizeof report->version, "0.1.0");
    gm_report_system(report->system);
    gm_report_device_set(device, "cpu", &info, (bool[GM_PROFILE_COUNT]){true, true}, "");
    speed_figure_add(device, GM_FIGURE_COPY, GM_PROFILE_END, 10);
    speed_figure_add(device, GM_FIGURE_STREAM, GM_PROFILE_EXACT, stream_gb_per_s);
    for (enum gm_profile profile = 0; profile < GM_PROFILE_END; profile++)
        speed_figure_add(device, GM_FIGURE_MATMUL, profile, profile + 1);
}

static enum gm_status report_write(const struct gm_report *report, const char *key_path,
                                   const char *path, struct gm_error *err)
{
    struct gm_key key;
    struct gm_buf bytes;
    GM_TRY(gm_key_load(&key, key_path, err));
    gm_buf_init(&bytes, GM_REPORT_BYTES_MAX);
    enum gm_status status = gm_report_sign(report, &key, &bytes, err);
    if (status == GM_OK)
        status = gm_file_write(path, 0644, gm_buf_view(&bytes), err);
    gm_buf_fini(&bytes);
    return status;
}

int main(int argc, char **argv)
{
    struct gm_error err = {.text = ""};
    struct gm_report *report = argc == 4 ? gm_report_new() : NULL;
    if (report == NULL)
        return 2;
    report_fill(report, strtoull(argv[3], NULL, 10));
    const enum gm_status status = report_write(report, argv[1], argv[2], &err);
    gm_report_free(report);
    if (status != GM_OK)
        (void)fprintf(stderr, "%s\n", err.text);
    return status != GM_OK;
}
