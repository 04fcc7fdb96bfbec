/* Chooses the devices for the GPU report, and writes the report's file. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/share.h"
#include "features/buying/job_json.h"
#include "features/call/version.h"
#include "features/device_choice/groups.h"
#include "features/diagnostics/gpu_report_state.h"
#include "foundations/base/file.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/own/own.h"

enum { FORMAT = 1, CASES_PERCENT = 80 /* The rest of a device's time is for benchmarks. */ };

static enum gm_status file_write(const struct gm_gpu_report *report, struct gm_error *err)
{
    char *text = json_dumps(report->root, JSON_INDENT(1) | JSON_REAL_PRECISION(4));
    if (text == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the report");
    const enum gm_status status = gm_file_write(
        report->options->path, 0644, (struct gm_bytes){(const uint8_t *)text, strlen(text)}, err);
    free(text);
    return status;
}

enum gm_status gm_gpu_report_stage_begin(struct gm_gpu_report *report, const char *stage,
                                         struct gm_error *err)
{
    char line[GM_ERROR_TEXT_SIZE];
    if (atomic_load(report->options->stop))
        return gm_error_set(err, GM_CANCELLED, "stopped");
    (void)snprintf(line, sizeof line, "%s: %s", report->label, stage);
    report->options->notes.tell(report->options->notes.ctx, line);
    (void)json_object_set_new(report->root, "unfinished", gm_text_json(line));
    return file_write(report, err);
}

void gm_gpu_report_fail(struct gm_gpu_report *report, const char *format, ...)
{
    char line[2 * GM_CONFORMANCE_TEXT_CHARS];
    va_list arguments;
    const size_t at = (size_t)snprintf(line, sizeof line, "FAILED: %s%s", report->label,
                                       report->label[0] != '\0' ? ": " : "");
    va_start(arguments, format);
    (void)vsnprintf(line + at, sizeof line - at, format, arguments);
    va_end(arguments);
    report->options->notes.tell(report->options->notes.ctx, line);
    (void)json_array_append_new(report->failures, gm_text_json(line + strlen("FAILED: ")));
}

/* ---- one device ---- */

/* Re-enables the features that the start-up test has disabled, so that the report can find which
   kernels are at fault. */
static void disabled_features_enable(struct gm_device *device)
{
    device->profiles[GM_PROFILE_EXACT] = true;
    device->profiles[GM_PROFILE_FAST] |= device->fast_apart;
    device->native = device->cores;
    device->int8 = device->int8_most;
    if (device->tuning != NULL)
        device->tuning->failed = (struct gm_kernel_set){};
}

static enum gm_status open_device_test(struct gm_gpu_report *report, struct gm_device *device,
                                       struct gm_error *err)
{
    if (!device->profiles[GM_PROFILE_EXACT] || device->native != device->cores ||
        strstr(device->reason, gm_profile_name(GM_PROFILE_INT8)) != NULL ||
        (device->fast_apart && !device->profiles[GM_PROFILE_FAST]) ||
        (device->tuning != NULL &&
         memchr(&device->tuning->failed, true, sizeof device->tuning->failed) != NULL))
        gm_gpu_report_fail(report, "%s", device->reason);
    (void)json_object_update_new(
        report->entry,
        json_pack("{s:o, s:s?, s:s?}", "notes", gm_text_json(device->reason), "tensor_cores",
                  gm_profile_is_tensor(device->cores) ? gm_profile_name(device->cores) : NULL,
                  "compiler", device->compiler));
    disabled_features_enable(device);
    GM_TRY(gm_gpu_report_cases_run(report, device, err));
    return report->options->suite.only == NULL ? gm_gpu_report_times_measure(report, device, err)
                                               : GM_OK;
}

static enum gm_status device_report(struct gm_gpu_report *report, bool *opened,
                                    struct gm_error *err)
{
    const struct gm_device_info *info = report->info;
    struct gm_device *device;
    struct gm_error fault;
    gm_device_label(report->label, report->options->list, info);
    report->entry =
        json_pack("{s:s, s:o, s:o, s:I, s:i}", "device", report->label, "name",
                  gm_text_json(info->name), "driver", gm_text_json(info->driver), "memory_bytes",
                  (json_int_t)info->memory_bytes, "compute_units", (int)info->thread_count);
    if (json_array_append_new(json_object_get(report->root, "devices"), report->entry) != 0)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the report");
    GM_TRY(gm_gpu_report_stage_begin(report, "the start-up test", err));
    *opened = gm_device_open_info(info, &report->options->device, &device, &fault) == GM_OK;
    if (!*opened) {
        gm_gpu_report_fail(report, "it cannot be used: %s", fault.text);
        return GM_OK;
    }
    const enum gm_status status = open_device_test(report, device, err);
    device->ops->close(device);
    return status;
}

/* ---- all devices ---- */

static bool is_alike(const struct gm_device_info *a, const struct gm_device_info *b)
{
    return gm_device_same(a, b) || strcmp(a->name, b->name) == 0;
}

/* Counts the devices from `first` up to `end` that still need a test, because no tested device and
   no earlier one in that range is of the same model. */
static uint32_t untested_models_count(const struct gm_device_info *const *infos, const bool *tested,
                                      uint32_t first, uint32_t end)
{
    uint32_t count = 0;
    for (uint32_t i = first; i < end; i++) {
        bool due = true;
        for (uint32_t j = 0; j < i; j++)
            due = due && !((tested[j] || j >= first) && is_alike(infos[i], infos[j]));
        count += due;
    }
    return count;
}

/* Returns whether the device's driver has ruled it out. The report then only names it. */
static bool ruled_out_list(struct gm_gpu_report *report, const struct gm_device_info *info)
{
    if (!gm_device_ruled_out_tell(report->options->list, info, report->options->notes))
        return false;
    (void)json_array_append_new(json_object_get(report->root, "ruled_out"),
                                json_pack("{s:o, s:o}", "name", gm_text_json(info->name), "driver",
                                          gm_text_json(info->driver)));
    return true;
}

/* Tests each GPU within its share of the time limit. A GPU that CUDA cannot open is tried again
   through OpenCL. */
static enum gm_status devices_report(struct gm_gpu_report *report, struct gm_error *err)
{
    const struct gm_gpu_report_options *options = report->options;
    const uint64_t end_ns = gm_clock_monotonic_ns() + options->limit_ms * 1000000;
    const struct gm_device_info *infos[GM_DEVICES_MAX];
    bool tested[GM_DEVICES_MAX] = {false};
    const bool named = options->named_count > 0;
    uint32_t count = 0;
    for (uint32_t i = 0; i < (named ? options->named_count : options->list->count); i++) {
        infos[count] = named ? options->named[i] : &options->list->devices[i];
        count += named ||
                 !(gm_device_is_processor(infos[count]) || ruled_out_list(report, infos[count]));
    }
    if (count == 0)
        gm_gpu_report_fail(report, "no GPU was found; --device names another device\n%s",
                           options->probe_notes);
    for (uint32_t i = 0; i < count; i++) {
        if (!named && untested_models_count(infos, tested, i, i + 1) == 0)
            continue;
        const uint64_t now_ns = gm_clock_monotonic_ns();
        const uint64_t share_ns =
            (end_ns > now_ns ? end_ns - now_ns : 0) /
            (named ? count - i : untested_models_count(infos, tested, i, count));
        report->info = infos[i];
        report->until_ns = options->limit_ms == 0 ? 0 : now_ns + share_ns / 100 * CASES_PERCENT;
        GM_TRY(device_report(report, &tested[i], err));
    }
    return GM_OK;
}

static json_t *root_new(const struct gm_gpu_report_options *options)
{
    struct gm_machine_names system;
    char text[sizeof system];
    gm_machine_names_read(&system);
    (void)snprintf(text, sizeof text, "%s %s %s", system.system, system.release,
                   system.architecture);
    return json_pack(
        "{s:i, s:b, s:[], s:s, s:s, s:o, s:o, s:I, s:s?, s:[], s:[]}", "gradmill_report", FORMAT,
        "passed", 0, "failures", "version", GM_VERSION, "compiler", __VERSION__, "system",
        gm_text_json(text), "backends_without_devices", gm_text_json(options->probe_notes), "seed",
        (json_int_t)options->suite.seed, "only", options->suite.only, "ruled_out", "devices");
}

static enum gm_status report_make(struct gm_gpu_report *report, struct gm_error *err)
{
    report->failures = json_object_get(report->root, "failures");
    GM_TRY(devices_report(report, err));
    const size_t count = json_array_size(report->failures);
    (void)json_object_del(report->root, "unfinished");
    (void)json_object_set_new(report->root, "passed", json_boolean(count == 0));
    GM_TRY(file_write(report, err));
    if (count > 0)
        return gm_error_set(err, GM_UNAVAILABLE, "%zu %s failed; please open an issue with %.200s",
                            count, count == 1 ? "check has" : "checks have", report->options->path);
    return GM_OK;
}

enum gm_status gm_gpu_report(const struct gm_gpu_report_options *options, struct gm_error *err)
{
    GM_TRY(gm_own_file_check(options->path, "{*\"gradmill_report\"*", err));
    struct gm_gpu_report report = {.options = options, .root = root_new(options)};
    if (report.root == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the report");
    const enum gm_status status = report_make(&report, err);
    json_decref(report.root);
    return status == GM_CANCELLED
               ? gm_error_set(err, status, "stopped; %.200s has what was found so far",
                              options->path)
               : status;
}
