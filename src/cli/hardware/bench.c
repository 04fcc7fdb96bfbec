/* gradmill bench: measures devices, prints what it found, and writes it down signed. */
#include "cli/hardware/bench.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "api/version.h"
#include "backend/select.h"
#include "base/clock.h"
#include "base/file.h"
#include "base/mem.h"
#include "cli/hardware/bench_network.h"
#include "cli/hardware/bench_prove.h"
#include "cli/hardware/device_notes.h"
#include "cli/json_print.h"
#include "cli/market_options.h"
#include "cli/progress.h"
#include "cli/stop.h"
#include "cli/verb.h"
#include "hw/bench.h"
#include "hw/busy.h"
#include "hw/place.h"
#include "hw/plot.h"

#define BUSY_SHARE    0.05
#define SCATTER_SHARE 0.3

enum { SUSTAIN_MS = 10000, SUSTAIN_QUICK_MS = 2000, SUSTAIN_MS_MAX = 3600000 };

struct bench {
    const struct gm_args *args;
    bool json, terminal;
    const char *out, *svg, *compare;
    struct gm_bench_options options;
    struct gm_key key;
    bool has_key;
    struct gm_report *report, *old;
    struct gm_devices devices;
    struct gm_stop stop;
    char measuring[GM_REPORT_LABEL_SIZE]; /* the device at hand */
    double others;                        /* what they had of the processors meanwhile */
};

/* ---- what is asked ---- */

/* Looked at before anything is measured: nobody wants to hear it minutes later. */
static enum gm_status place_check(const char *path, struct gm_error *err)
{
    struct stat info;
    if (path == NULL)
        return GM_OK;
    if (lstat(path, &info) == 0)
        return gm_error_set(err, GM_EXISTS, "%s: exists already; nothing is overwritten", path);
    char *folder = gm_path_folder(path);
    if (folder == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    enum gm_status status = GM_OK;
    if (access(folder, W_OK | X_OK) != 0)
        status = gm_error_errno(err, errno, folder, "cannot write a file in it");
    gm_mem_free(folder);
    return status;
}

static enum gm_status sustain_read(struct bench *bench, struct gm_error *err)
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

/* What would end in no proof is told before minutes of measuring. */
static enum gm_status prove_check(const struct gm_args *args, struct gm_error *err)
{
    if (!gm_market_named(args))
        return gm_error_set(err, GM_USAGE,
                            "--prove needs --broker ADDRESS, --broker-key KEY and --key FILE");
    if (gm_args_has(args, "--show"))
        return gm_error_set(err, GM_USAGE, "--show measures nothing: there is nothing to prove");
    struct gm_market keys;
    GM_TRY(gm_market_keys(args, &keys, err));
    bool own = gm_key_public_equal(&keys.key.public_key, &keys.broker);
    gm_key_wipe(&keys.key);
    return own ? gm_error_set(err, GM_USAGE,
                              "--broker-key and --key are the same: a key cannot challenge itself")
               : GM_OK;
}

static enum gm_status options_read(struct bench *bench, struct gm_error *err)
{
    const struct gm_args *args = bench->args;
    const char *key = gm_args_value(args, "--key");
    bench->json = gm_args_has(args, "--json");
    bench->terminal = isatty(STDERR_FILENO) != 0;
    bench->out = gm_args_value(args, "--out");
    bench->svg = gm_args_value(args, "--svg");
    bench->compare = gm_args_value(args, "--compare");
    bench->options.quick = gm_args_has(args, "--quick");
    bench->options.sys = "/sys";
    GM_TRY(sustain_read(bench, err));
    if (gm_args_has(args, "--show") && bench->out != NULL)
        return gm_error_set(err, GM_USAGE, "--show measures nothing: there is nothing for --out");
    if (gm_args_has(args, "--prove"))
        GM_TRY(prove_check(args, err));
    if (bench->out != NULL && key == NULL)
        return gm_error_set(err, GM_USAGE,
                            "--out needs --key FILE, which signs the report (gradmill key new FILE "
                            "makes one)");
    if (bench->out != NULL)
        GM_TRY(gm_key_load(&bench->key, key, err));
    bench->has_key = bench->out != NULL;
    GM_TRY(place_check(bench->out, err));
    GM_TRY(place_check(bench->svg, err));
    return bench->compare != NULL ? gm_bench_load(bench->compare, &bench->old, err) : GM_OK;
}

/* ---- measuring ---- */

static bool on_stop(void *ctx)
{
    struct bench *bench = ctx;
    return atomic_load(&bench->stop.asked);
}

static void on_next(void *ctx, const char *what)
{
    const struct bench *bench = ctx;
    if (bench->terminal)
        gm_screen_line("%s: %s", bench->measuring, what);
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
    enum gm_status status = gm_bench_device(device, &bench->options, calls, out, err);
    return status == GM_OK || status == GM_CANCELLED ? status
                                                     : gm_error_at(err, status, "%s", label);
}

static enum gm_status devices_measure(struct bench *bench, const struct gm_bench_calls *calls,
                                      struct gm_error *err)
{
    struct gm_device_list *list = gm_mem_new(1, sizeof *list);
    enum gm_status status =
        list == NULL ? gm_error_set(err, GM_NO_MEMORY, "not enough memory") : GM_OK;
    if (status == GM_OK)
        status = gm_backend_probe_all(list, NULL, err);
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
    return gm_bench_network(bench->args, calls, &bench->report->figures, err);
}

static enum gm_status devices_prove(struct bench *bench, struct gm_error *err)
{
    (void)snprintf(bench->measuring, sizeof bench->measuring, "every device");
    on_next(bench, "a broker's challenge");
    return gm_bench_prove(bench->args, &bench->devices, &bench->stop.asked, bench->report, err);
}

static enum gm_status all_measure(struct bench *bench, const struct gm_bench_calls *calls,
                                  struct gm_error *err)
{
    struct gm_hw_busy from, to;
    const enum gm_status said = gm_hw_busy_read("/proc", &from);
    GM_TRY(machine_measure(bench, calls, err));
    GM_TRY(devices_measure(bench, calls, err));
    if (said == GM_OK && gm_hw_busy_read("/proc", &to) == GM_OK)
        bench->others = gm_hw_busy_share(&from, &to);
    return GM_OK;
}

static enum gm_status measure(struct bench *bench, struct gm_error *err)
{
    const struct gm_bench_calls calls = {on_stop, on_next, bench};
    uint64_t start_ns = gm_clock_monotonic_ns();
    bench->report = gm_report_new();
    if (bench->report == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for a report");
    bench->report->quick = bench->options.quick;
    (void)snprintf(bench->report->software, sizeof bench->report->software, "gradmill");
    (void)snprintf(bench->report->version, sizeof bench->report->version, "%s", GM_VERSION);
    gm_report_system(bench->report->system);
    GM_TRY(all_measure(bench, &calls, err));
    if (gm_args_has(bench->args, "--prove"))
        GM_TRY(devices_prove(bench, err));
    bench->report->issued_s = gm_clock_unix_s();
    bench->report->duration_ms = (gm_clock_monotonic_ns() - start_ns) / 1000000;
    if (bench->has_key)
        bench->report->worker = bench->key.public_key;
    return GM_OK;
}

/* Signals are blocked before a device starts threads, which inherit that. */
static enum gm_status opened_measure(struct bench *bench, struct gm_error *err)
{
    GM_TRY(gm_stop_start(&bench->stop, (struct gm_stop_calls){.ctx = NULL}, err));
    enum gm_status status =
        gm_devices_from_args(bench->args, gm_cli_device_notes(bench->args), &bench->devices, err);
    if (status == GM_OK)
        status = measure(bench, err);
    if (bench->terminal)
        gm_screen_clear();
    gm_devices_close(&bench->devices);
    gm_stop_end(&bench->stop);
    return status;
}

/* ---- what comes of it ---- */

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

/* Figures whose samples lie further apart than a quiet machine's do. */
static uint32_t scattered_count(const struct gm_report *report, uint32_t *all)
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

static void doubts_tell(const struct bench *bench)
{
    uint32_t all = 0;
    const uint32_t scattered = scattered_count(bench->report, &all);
    if (bench->others > BUSY_SHARE)
        (void)fprintf(stderr,
                      "gradmill bench: other programs used %.0f %% of the CPUs during the run, so "
                      "the results are too low\n",
                      100 * bench->others);
    if (scattered > all / 4)
        (void)fprintf(stderr,
                      "gradmill bench: %u of %u measurements vary by more than %.0f %%: measure "
                      "again when the machine is idle\n",
                      scattered, all, 100 * SCATTER_SHARE);
}

static enum gm_status result_tell(const struct bench *bench, struct gm_error *err)
{
    if (bench->json)
        GM_TRY(gm_json_print(gm_bench_json(bench->report, bench->old), err));
    else
        gm_bench_print(bench->report, bench->old, bench->compare);
    if (bench->out != NULL)
        GM_TRY(report_write(bench, err));
    if (bench->svg != NULL)
        GM_TRY(plot_write(bench, err));
    if (!gm_args_has(bench->args, "--show"))
        doubts_tell(bench);
    if (bench->json)
        return GM_OK;
    if (bench->out != NULL)
        (void)fprintf(stderr, "gradmill bench: signed report in %s\n", bench->out);
    if (bench->svg != NULL)
        (void)fprintf(stderr, "gradmill bench: roofline in %s\n", bench->svg);
    return GM_OK;
}

static enum gm_status bench_run(const struct gm_args *args, struct gm_error *err)
{
    struct bench *bench = gm_mem_new(1, sizeof *bench);
    const char *show = gm_args_value(args, "--show");
    if (bench == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    bench->args = args;
    enum gm_status status = options_read(bench, err);
    if (status == GM_OK)
        status =
            show != NULL ? gm_bench_load(show, &bench->report, err) : opened_measure(bench, err);
    if (status == GM_OK)
        status = result_tell(bench, err);
    gm_report_free(bench->old);
    gm_report_free(bench->report);
    gm_key_wipe(&bench->key);
    gm_mem_free(bench);
    return status;
}

static const struct gm_option bench_options[] = {
    {"--quick", NULL, "small sizes and short samples: a few seconds on a CPU", NULL},
    {"--out", "FILE", "write a signed report; needs --key", NULL},
    {"--key", "FILE", "the worker's secret key, which signs the report", NULL},
    {"--svg", "FILE", "draw a roofline plot", NULL},
    {"--compare", "FILE", "compare with an older report, and print the speedups", NULL},
    {"--show", "FILE", "measure nothing: show this report", NULL},
    {"--json", NULL, "print one JSON object", NULL},
    {"--sustain", "DURATION",
     "the duration of the sustained-load run on each device; 0: none (default: 10s, or 2s with "
     "--quick)",
     NULL},
    {"--dir", "DIR", "the folder whose disk is measured", "."},
    {"--broker", "ADDRESS",
     "also measure latency and bandwidth to this broker, such as tcp://host:7700", NULL},
    {"--broker-key", "KEY", "the broker's public key, pinned: a file or 64 hex digits", NULL},
    {"--proxy", "URL", "connect to the broker through this HTTP proxy, or none", NULL},
    {"--prove", NULL,
     "have the broker challenge each device's throughput and memory, and put the proofs in the "
     "report; needs --broker, --broker-key and --key",
     NULL},
    {"--device", "ID,...",
     "the devices to measure: ids, PCI addresses or backends as gradmill devices shows them, or "
     "cuda:1; may be given several times",
     "all"},
    GM_DEVICE_LIMIT_OPTIONS,
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_bench = {
    .text = {.name = "bench",
             .usage = "[--quick] [--out FILE --key FILE] [options]",
             .summary = "benchmark devices, and write a signed report",
             .details =
                 "Measures matmul throughput, bandwidth, latency, hashing and training steps on "
                 "one device after another. It then records clock, temperature and power under "
                 "sustained load, and measures the disk of --dir. Every result is the median of "
                 "its samples, and the report holds all samples. Run it on an idle machine; it "
                 "takes minutes, or seconds with --quick. Ctrl-C stops it without writing "
                 "anything. docs/reference/bench.md explains each measurement.",
             .options = bench_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = bench_run,
};
