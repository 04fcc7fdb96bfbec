/* Measuring for real, as briefly as it can be: that everything is there, never how fast it is. */
#include "backends/registry.h"
#include "foundations/base/os/clock.h"
#include "gm_folder.h"
#include "gm_test.h"
#include "training/hw/bench/bench.h"
#include "training/hw/bench/bench_impl.h"

struct watcher {
    uint32_t asked, stop_at; /* stops when asked this often; 0: never */
};

static bool on_stop(void *ctx)
{
    struct watcher *watcher = ctx;
    watcher->asked++;
    return watcher->stop_at != 0 && watcher->asked >= watcher->stop_at;
}

static const struct gm_bench_options QUICK = {.quick = true, .sustain_ms = 50, .sys = "/sys"};

/* A /sys with one clock, so that there is something to read while it runs. */
static void clock_put(const struct gm_folder *sys)
{
    const char *cpu = gm_folder_path(sys, "devices/system/cpu/cpu0/cpufreq");
    cr_assert_eq(gm_dir_make(cpu, 0700, NULL), GM_OK);
    gm_folder_write(sys, "devices/system/cpu/cpu0/cpufreq/scaling_cur_freq", "2500000\n", 8);
}

static struct gm_device *cpu_open(void)
{
    const struct gm_device_options options = {.thread_count = 2};
    struct gm_device *device = NULL;
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_device_open("cpu", &options, &device, &err), GM_OK, "%s", err.text);
    return device;
}

static uint32_t count_of(const struct gm_report_figures *figures, enum gm_figure_kind kind)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < figures->count; i++)
        count += figures->list[i].kind == kind;
    return count;
}

static bool has(const struct gm_report_figures *figures, enum gm_figure_kind kind, const char *name)
{
    for (uint32_t i = 0; i < figures->count; i++) {
        if (figures->list[i].kind == kind &&
            strncmp(figures->list[i].name, name, strlen(name)) == 0)
            return true;
    }
    return false;
}

Test(bench, measures_every_kind_on_the_processor)
{
    static const enum gm_figure_kind once[] = {
        GM_FIGURE_COPY, GM_FIGURE_UPLOAD,     GM_FIGURE_DOWNLOAD,
        GM_FIGURE_HASH, GM_FIGURE_ROUND_TRIP, GM_FIGURE_LAUNCH,
    };
    static const char *const streams[] = {"add",           "gelu_tanh_grad",     "layernorm_grad_x",
                                          "cross_entropy", "cross_entropy_grad", "adamw"};
    struct gm_folder sys = gm_folder_new();
    const struct gm_bench_options options = {.quick = true, .sustain_ms = 50, .sys = sys.path};
    struct gm_device *device = cpu_open();
    struct gm_report *report = gm_report_new();
    struct watcher watcher = {0};
    clock_put(&sys);
    const struct gm_bench_calls calls = {.stop = on_stop, .ctx = &watcher};
    struct gm_report_device *out = &report->devices[0];
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_bench_device(device, &options, &calls, out, &err), GM_OK, "%s", err.text);
    for (size_t i = 0; i < sizeof once / sizeof *once; i++)
        cr_assert_eq(count_of(&out->figures, once[i]), 1, "kind %d", (int)once[i]);
    cr_assert_ge(count_of(&out->figures, GM_FIGURE_MATMUL), 2);
    cr_assert(has(&out->figures, GM_FIGURE_TOKENS, "small gpt"));
    cr_assert(has(&out->figures, GM_FIGURE_TOKENS, "small llama"));
    for (size_t i = 0; i < sizeof streams / sizeof *streams; i++)
        cr_assert(has(&out->figures, GM_FIGURE_STREAM, streams[i]), "%s", streams[i]);
    cr_assert_ge(count_of(&out->figures, GM_FIGURE_SAMPLES), 2);
    for (uint32_t i = 0; i < out->figures.count; i++) {
        struct gm_figure_spread spread = gm_figure_spread(&out->figures.list[i]);
        cr_assert(spread.low > 0 && spread.low <= spread.median && spread.median <= spread.high);
    }
    /* int8/2 has the matmuls of int8/1. */
    for (int p = 0; p < GM_PROFILE_INT8_2; p++)
        cr_assert_not_null(gm_bench_best(&out->figures, GM_FIGURE_MATMUL, (enum gm_profile)p));
    /* A GPU fills the report, and what comes last is left out: it must not be what jobs use. */
    bool replaced = false;
    for (uint32_t i = 0; i < out->figures.count; i++) {
        const enum gm_profile profile = out->figures.list[i].profile;
        cr_assert(!replaced || gm_profile_latest(profile) != profile, "figure %u", i);
        replaced = gm_profile_latest(profile) != profile;
    }
    cr_assert_ge(out->sustained.run_count, 1);
    cr_assert_str_eq(out->sustained.source, "cpufreq");
    cr_assert_ge(out->sustained.reading_count, 1);
    cr_assert_eq(out->sustained.readings[0].clock_khz, 2500000);
    cr_assert_gt(watcher.asked, 20);
    gm_report_free(report);
    device->ops->close(device);
    gm_folder_free(&sys);
}

enum { SLOW_COPIES = 5, SLOW_COPY_MS = 1000 }; /* two that warm up, and three samples */

static const struct gm_device_ops *real_ops;
static int copies;

static enum gm_status copy_slow_at_first(struct gm_buffer *target, uint64_t offset_bytes,
                                         struct gm_buffer *source, uint64_t size_bytes,
                                         struct gm_error *err)
{
    if (copies++ < SLOW_COPIES)
        gm_clock_wait_ms(SLOW_COPY_MS);
    return real_ops->copy(target, offset_bytes, source, size_bytes, err);
}

Test(bench, a_device_is_measured_again_after_a_burst_of_load)
{
    const struct gm_device_options options = {.thread_count = 1, .memory_bytes_max = 64 << 20};
    const struct gm_bench_calls calls = {.stop = NULL};
    struct gm_report *report = gm_report_new();
    struct gm_device *device;
    cr_assert_eq(gm_device_open("cpu", &options, &device, NULL), GM_OK);
    real_ops = device->ops;
    struct gm_device_ops ops = *real_ops;
    ops.copy = copy_slow_at_first;
    device->ops = &ops;
    device->profiles[GM_PROFILE_EXACT] = false; /* one profile is enough */
    cr_assert_eq(gm_bench_device(device, &QUICK, &calls, &report->devices[0], NULL), GM_OK);
    cr_assert_eq(count_of(&report->devices[0].figures, GM_FIGURE_COPY), 1);
    cr_assert_gt(copies, SLOW_COPIES, "the report keeps the slow copies as its roofline");
    gm_report_free(report);
    device->ops->close(device);
}

static bool has_a_figure(void *ctx)
{
    const struct gm_report_device *out = ctx;
    return out->figures.count > 0;
}

Test(bench, a_model_far_slower_than_the_matmuls_gets_a_smaller_batch)
{
    struct gm_report *report = gm_report_new();
    struct gm_report_device *out = &report->devices[0];
    const struct gm_bench_calls calls = {.stop = has_a_figure, .ctx = out};
    struct gm_bench_state state = {.device = cpu_open(),
                                   .options = &QUICK,
                                   .calls = &calls,
                                   .out = out,
                                   .flops_per_s[GM_PROFILE_EXACT] = 1e15};
    cr_assert_eq(gm_bench_training(&state, GM_PROFILE_EXACT, NULL), GM_CANCELLED);
    cr_assert(has(&out->figures, GM_FIGURE_TOKENS, "small gpt"));
    cr_assert(!has(&out->figures, GM_FIGURE_TOKENS, "small gpt, 256 x 256"));
    gm_report_free(report);
    state.device->ops->close(state.device);
}

Test(bench, stops_between_samples_when_asked)
{
    struct gm_device *device = cpu_open();
    struct gm_report *report = gm_report_new();
    struct watcher watcher = {.stop_at = 3};
    const struct gm_bench_calls calls = {.stop = on_stop, .ctx = &watcher};
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_bench_device(device, &QUICK, &calls, &report->devices[0], &err), GM_CANCELLED);
    cr_assert_eq(watcher.asked, 3);
    gm_report_free(report);
    device->ops->close(device);
}

Test(bench, a_disk_is_written_and_read_and_left_as_it_was)
{
    struct gm_report *report = gm_report_new();
    const struct gm_bench_calls calls = {.stop = NULL};
    struct gm_error err = {.text = ""};
    cr_assert_eq(gm_bench_disk("/tmp", &QUICK, &calls, &report->figures, &err), GM_OK, "%s",
                 err.text);
    cr_assert_eq(report->figures.count, 2);
    cr_assert_eq(gm_bench_disk("/nowhere/at/all", &QUICK, &calls, &report->figures, &err),
                 GM_NOT_FOUND);
    cr_assert_eq(report->figures.count, 2);
    gm_report_free(report);
}
