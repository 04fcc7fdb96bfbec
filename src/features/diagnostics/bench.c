/* Measures devices, and writes the signed report. */
#include "features/diagnostics/bench.h"

#include <stdio.h>
#include <string.h>

#include "backends/common/select.h"
#include "features/call/version.h"
#include "features/diagnostics/bench_network.h"
#include "features/diagnostics/bench_prove.h"
#include "features/diagnostics/calls.h"
#include "foundations/base/file.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/hw/bench/bench.h"
#include "training/hw/busy.h"
#include "training/hw/conditions.h"
#include "training/hw/place.h"
#include "training/hw/plot.h"
#include "training/hw/price.h"
#include "verification/pricing/cautions.h"

#define SCATTER_SHARE 0.3

enum { SUSTAIN_MS = 10000, SUSTAIN_QUICK_MS = 2000, SUSTAIN_MS_MAX = 3600000 };
enum { LOOK_NS = 250000000 };

struct bench {
    struct gm_report *report, *old; /* `old` is the report given with --compare, or NULL. */
    struct gm_call *call;
    const struct gm_args *args; /* The arguments of `call`. */
    const char *out, *svg, *compare;
    struct gm_bench_options options;
    struct gm_key key;
    bool has_key;
    struct gm_devices devices;
    char measuring[GM_REPORT_LABEL_SIZE]; /* The label of the device being measured. */
    struct gm_sensors *sensors; /* The current device's sensors, or NULL between devices. */
    struct gm_conditions_watch watch;
};

/* ---- options ---- */

/* Checks that an output file can be created, so that a bad path fails before minutes of
   measuring. */
static enum gm_status output_path_check(const char *path, struct gm_error *err)
{
    if (path == NULL)
        return GM_OK;
    if (gm_path_is_taken(path))
        return gm_error_set(err, GM_EXISTS, "%s: exists already; nothing is overwritten", path);
    char *folder = gm_path_folder(path);
    if (folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    const enum gm_status status =
        gm_error_reword(err, gm_dir_write_check(folder, err), folder, "cannot write a file in it");
    gm_mem_free(folder);
    return status;
}

static enum gm_status sustain_option_read(struct bench *bench, struct gm_error *err)
{
    bench->options.sustain_ms = bench->options.quick ? SUSTAIN_QUICK_MS : SUSTAIN_MS;
    if (!gm_args_has(bench->args, "--sustain"))
        return GM_OK;
    GM_TRY(gm_args_duration(bench->args, "--sustain", &bench->options.sustain_ms, err));
    if (bench->options.sustain_ms > SUSTAIN_MS_MAX)
        return gm_error_set(err, GM_USAGE, "--sustain %s: expected an hour at most",
                            gm_args_value(bench->args, "--sustain"));
    return GM_OK;
}

/* Checks the options that --prove needs, so that a mistake fails before minutes of measuring. */
static enum gm_status prove_options_check(const struct gm_args *args, struct gm_error *err)
{
    if (!gm_market_named(args))
        return gm_error_set(err, GM_USAGE,
                            "--prove needs --broker ADDRESS, --broker-key KEY and --key FILE");
    if (gm_args_has(args, "--show"))
        return gm_error_set(err, GM_USAGE, "--show measures nothing: there is nothing to prove");
    struct gm_market_settings keys;
    GM_TRY(gm_market_settings_read(args, NULL, &keys, err));
    bool own = gm_key_public_equal(&keys.key.public_key, &keys.line.broker);
    gm_key_wipe(&keys.key);
    return own ? gm_error_set(err, GM_USAGE,
                              "--broker-key and --key are the same: a key cannot challenge itself")
               : GM_OK;
}

static enum gm_status options_read(struct bench *bench, struct gm_error *err)
{
    const struct gm_args *args = bench->args;
    const char *key = gm_args_value(args, "--key");
    bench->out = gm_args_value(args, "--out");
    bench->svg = gm_args_value(args, "--svg");
    bench->compare = gm_args_value(args, "--compare");
    bench->options.quick = gm_args_has(args, "--quick");
    bench->options.sys = "/sys";
    GM_TRY(sustain_option_read(bench, err));
    if (gm_args_has(args, "--show") && bench->out != NULL)
        return gm_error_set(err, GM_USAGE, "--show measures nothing: there is nothing for --out");
    if (gm_args_has(args, "--prove"))
        GM_TRY(prove_options_check(args, err));
    if (bench->out != NULL && key == NULL)
        return gm_error_set(err, GM_USAGE,
                            "--out needs --key FILE, which signs the report (gradmill key new FILE "
                            "makes one)");
    if (bench->out != NULL)
        GM_TRY(gm_key_load(&bench->key, key, err));
    bench->has_key = bench->out != NULL;
    GM_TRY(output_path_check(bench->out, err));
    GM_TRY(output_path_check(bench->svg, err));
    return bench->compare != NULL ? gm_bench_load(bench->compare, &bench->old, err) : GM_OK;
}

/* ---- measuring ---- */

static bool is_cancelled(void *ctx)
{
    struct bench *bench = ctx;
    return atomic_load(bench->call->cancelled);
}

static void other_programs_poll(struct bench *bench)
{
    struct gm_sensors_reading reading;
    struct gm_sensors_programs programs;
    const uint64_t now_ns = gm_clock_monotonic_ns();
    gm_sensors_read(bench->sensors, now_ns, &reading);
    gm_sensors_programs_read(&reading, now_ns, &programs);
    gm_conditions_watch_add(&bench->watch, &reading, &programs, now_ns);
}

/* Reports progress. It runs between timed samples, so polling the GPU for other programs here does
   not disturb a measurement. */
static void progress_report(void *ctx, const char *what)
{
    struct bench *bench = ctx;
    if (bench->sensors != NULL && gm_clock_monotonic_ns() - bench->watch.last_ns >= LOOK_NS)
        other_programs_poll(bench);
    gm_call_event_emit(bench->call, json_pack("{s:s, s:s, s:s}", "event", "measuring", "device",
                                              bench->measuring, "what", what));
}

static void label_find(char out[GM_DEVICE_LABEL_CHARS], const struct gm_device_list *list,
                       const struct gm_device_info *info)
{
    (void)snprintf(out, GM_DEVICE_LABEL_CHARS, "%s", info->backend);
    for (uint32_t i = 0; i < list->count; i++) {
        if (strcmp(list->devices[i].id, info->id) == 0 &&
            strcmp(list->devices[i].backend, info->backend) == 0)
            (void)gm_device_label(out, list, &list->devices[i]);
    }
}

static enum gm_status device_measure(struct bench *bench, const struct gm_bench_calls *calls,
                                     const struct gm_device_list *list, uint32_t index,
                                     struct gm_error *err)
{
    struct gm_device *device = bench->devices.devices[index];
    struct gm_report_device *out = &bench->report->devices[index];
    struct gm_device_info info;
    char label[GM_DEVICE_LABEL_CHARS];
    device->ops->info(device, &info);
    label_find(label, list, &bench->devices.infos[index]);
    gm_report_device_set(out, label, &info, device->profiles, device->reason);
    (void)snprintf(bench->measuring, sizeof bench->measuring, "%s", out->label);
    bench->report->device_count = index + 1;
    GM_TRY(gm_sensors_open(&info, bench->options.sys, &bench->sensors, err));
    bench->watch = (struct gm_conditions_watch){.last_ns = gm_clock_monotonic_ns()};
    enum gm_status status = gm_bench_device(device, &bench->options, calls, out, err);
    other_programs_poll(bench);
    gm_sensors_close(bench->sensors);
    bench->sensors = NULL;
    if (bench->watch.known_ns > 0)
        gm_conditions_share_figure_add(
            bench->report, index, (double)bench->watch.shared_ns / (double)bench->watch.known_ns);
    return status == GM_OK || status == GM_CANCELLED ? status
                                                     : gm_error_at(err, status, "%s", label);
}

static enum gm_status devices_measure(struct bench *bench, const struct gm_bench_calls *calls,
                                      struct gm_error *err)
{
    struct gm_device_list *list = gm_mem_new(1, sizeof *list);
    if (list == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = gm_backend_probe_all(list, NULL, err);
    for (uint32_t i = 0; status == GM_OK && i < bench->devices.count; i++)
        status = device_measure(bench, calls, list, i, err);
    gm_mem_free(list);
    return status;
}

static enum gm_status machine_measure(struct bench *bench, const struct gm_bench_calls *calls,
                                      struct gm_error *err)
{
    struct gm_hw_machine *machine = NULL;
    struct gm_buf xml;
    gm_buf_init(&xml, GM_REPORT_TOPOLOGY_MAX);
    GM_TRY(gm_hw_machine_new(&machine, err));
    enum gm_status status = gm_hw_machine_xml(machine, &xml, err);
    if (status == GM_OK)
        status = gm_report_topology_set(bench->report, gm_buf_view(&xml), err);
    gm_buf_fini(&xml);
    gm_hw_machine_free(machine);
    GM_TRY(status);
    (void)snprintf(bench->measuring, sizeof bench->measuring, "this machine");
    GM_TRY(gm_bench_disk(gm_args_value(bench->args, "--dir"), &bench->options, calls,
                         &bench->report->figures, err));
    return gm_bench_network(bench->call, calls, &bench->report->figures, err);
}

static enum gm_status devices_capacity_prove(struct bench *bench, struct gm_error *err)
{
    (void)snprintf(bench->measuring, sizeof bench->measuring, "every device");
    progress_report(bench, "a broker's challenge");
    return gm_bench_prove(bench->call, &bench->devices, bench->report, err);
}

static enum gm_status machine_and_devices_measure(struct bench *bench,
                                                  const struct gm_bench_calls *calls,
                                                  struct gm_error *err)
{
    struct gm_hw_busy from, to;
    const enum gm_status said = gm_hw_busy_read("/proc", &from);
    GM_TRY(machine_measure(bench, calls, err));
    GM_TRY(devices_measure(bench, calls, err));
    if (said == GM_OK && gm_hw_busy_read("/proc", &to) == GM_OK)
        gm_conditions_share_figure_add(bench->report, GM_CONDITIONS_CPUS,
                                       gm_hw_busy_share(&from, &to));
    return GM_OK;
}

static enum gm_status bench_report_make(struct bench *bench, struct gm_error *err)
{
    const struct gm_bench_calls calls = {is_cancelled, progress_report, bench};
    uint64_t start_ns = gm_clock_monotonic_ns();
    bench->report = gm_report_new();
    if (bench->report == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a report");
    bench->report->quick = bench->options.quick;
    (void)snprintf(bench->report->software, sizeof bench->report->software, "gradmill");
    (void)snprintf(bench->report->version, sizeof bench->report->version, "%s", GM_VERSION);
    gm_report_system(bench->report->system);
    GM_TRY(machine_and_devices_measure(bench, &calls, err));
    if (gm_args_has(bench->args, "--prove"))
        GM_TRY(devices_capacity_prove(bench, err));
    bench->report->issued_s = gm_clock_unix_s();
    bench->report->duration_ms = (gm_clock_monotonic_ns() - start_ns) / 1000000;
    if (bench->has_key)
        bench->report->worker = bench->key.public_key;
    return GM_OK;
}

static enum gm_status devices_open_and_measure(struct bench *bench, struct gm_error *err)
{
    GM_TRY(
        gm_devices_from_args(bench->args, gm_call_device_notes(bench->call), &bench->devices, err));
    enum gm_status status = bench_report_make(bench, err);
    gm_devices_close(&bench->devices);
    return status;
}

/* ---- output ---- */

static enum gm_status report_write(const struct bench *bench, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_REPORT_BYTES_MAX);
    enum gm_status status = gm_report_sign(bench->report, &bench->key, &bytes, err);
    if (status == GM_OK)
        status = gm_file_write(bench->out, 0644, gm_buf_view(&bytes), err);
    gm_buf_fini(&bytes);
    return status;
}

static enum gm_status plot_write(const struct bench *bench, struct gm_error *err)
{
    struct gm_buf bytes;
    gm_buf_init(&bytes, GM_PLOT_BYTES_MAX);
    enum gm_status status = gm_plot_roofline(bench->report, &bytes, err);
    if (status == GM_OK)
        status = gm_file_write(bench->svg, 0644, gm_buf_view(&bytes), err);
    gm_buf_fini(&bytes);
    return status;
}

/* Counts the measurements whose samples vary more than they would on an idle machine. */
static uint32_t noisy_measurement_count(const struct gm_report *report, uint32_t *all)
{
    uint32_t scattered = 0;
    for (uint32_t i = 0; i < report->device_count; i++) {
        const struct gm_report_figures *figures = &report->devices[i].figures;
        for (uint32_t j = 0; j < figures->count; j++) {
            const struct gm_figure_spread spread = gm_figure_spread(&figures->list[j]);
            scattered += spread.high - spread.low > SCATTER_SHARE * spread.median;
        }
        *all += figures->count;
    }
    return scattered;
}

static json_t *warnings_json(const struct bench *bench)
{
    json_t *list = json_array();
    uint32_t all = 0;
    const uint32_t scattered = noisy_measurement_count(bench->report, &all);
    (void)gm_caution_disturbed(bench->report, list);
    if (scattered > all / 4 && !gm_args_has(bench->args, "--show"))
        (void)json_array_append_new(list,
                                    json_sprintf("%u of %u measurements vary by more than %.0f %%: "
                                                 "measure again when the machine is idle",
                                                 scattered, all, 100 * SCATTER_SHARE));
    for (uint32_t i = 0; i < bench->report->device_count; i++) {
        const struct gm_report_device *device = &bench->report->devices[i];
        if (gm_price_outside(device) != NULL)
            (void)json_array_append_new(
                list, json_sprintf("%s has no price without a proof, as its figures disagree: "
                                   "measure again when the machine is idle",
                                   device->label));
    }
    return list;
}

/* The result is handed to the caller before any file is written, so that a full disk does not lose
   minutes of measuring. */
static enum gm_status bench_run_and_report(struct bench *bench, struct gm_error *err)
{
    const char *show = gm_args_value(bench->args, "--show");
    GM_TRY(options_read(bench, err));
    GM_TRY(show != NULL ? gm_bench_load(show, &bench->report, err)
                        : devices_open_and_measure(bench, err));
    json_t *result = gm_bench_json(bench->report, bench->old);
    (void)json_object_set_new(result, "warnings", warnings_json(bench));
    GM_TRY(gm_call_result(bench->call, result, err));
    if (bench->out != NULL)
        GM_TRY(report_write(bench, err));
    return bench->svg != NULL ? plot_write(bench, err) : GM_OK;
}

enum gm_status gm_bench_run(struct gm_call *call, void *ctx, struct gm_error *err)
{
    (void)ctx;
    struct bench bench = {.call = call, .args = &call->args};
    const enum gm_status status = bench_run_and_report(&bench, err);
    gm_key_wipe(&bench.key);
    gm_report_free(bench.old);
    gm_report_free(bench.report);
    return status;
}
