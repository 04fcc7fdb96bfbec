/* gradmill selftest: whether the devices of this machine compute what they promise. */
#include <stdio.h>
#include <string.h>

#include "backends/registry.h"
#include "cli/hardware/selftest.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "features/device_choice/gpu_choice.h"
#include "features/device_choice/gpu_detection.h"
#include "features/device_choice/groups.h"
#include "features/diagnostics/gpu_report.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "foundations/base/os/machine.h"
#include "foundations/base/os/stop.h"
#include "roles/limits/server/vigil.h"

enum { THREADS_MAX = 4096, NAME_CHARS = 80, SHOW_MS = 100, REPORT_MS = 9 * 60 * 1000 };

struct selftest {
    const struct gm_args *args;
    bool json;
    bool terminal; /* standard error is one */
    struct gm_conformance_options options;
    struct gm_device_options device_options;
    bool profile_named; /* on the command line: it must be offered */
    enum gm_profile named;
    struct gm_device_list list;
    struct gm_buf probe_notes;
    uint32_t count;
    const struct gm_device_info *infos[GM_DEVICES_MAX];
    uint32_t failed_count;
    struct gm_stop stop;
    /* The device at hand. */
    struct gm_selftest_device *device;
    enum gm_profile profile;
    enum gm_conformance_part part; /* the last one that reported */
    uint64_t shown_ns;
};

/* ---- which devices ---- */

static void note_print(void *ctx, const char *text)
{
    (void)ctx;
    (void)fprintf(stderr, "gradmill selftest: %s\n", text);
}

static enum gm_status names_add(struct selftest *test, const char *names, struct gm_error *err)
{
    for (const char *at = names; at != NULL;) {
        char name[NAME_CHARS];
        const struct gm_device_info *info = NULL;
        size_t length = strcspn(at, ",");
        if (length == 0 || length >= sizeof name || test->count == GM_DEVICES_MAX)
            return gm_error_set(err, GM_USAGE,
                                "--device \"%.200s\": expected names separated by commas", names);
        memcpy(name, at, length);
        name[length] = '\0';
        at = at[length] == ',' ? at + length + 1 : NULL;
        if (gm_gpu_group_add(&test->list, name, (struct gm_device_notes){note_print, NULL},
                             test->infos, &test->count))
            continue;
        enum gm_status status = gm_device_select(&test->list, name, &info, err);
        if (status != GM_OK)
            return gm_error_at(err, status, "--device");
        test->infos[test->count++] = info;
    }
    return test->count > 0 ? GM_OK
                           : gm_error_set(err, GM_UNAVAILABLE, "--device: no GPU can be used");
}

/* Named ones, or all that there are: also the processor once more, as a device of OpenCL. */
static enum gm_status devices_choose(struct selftest *test, struct gm_error *err)
{
    const char *backend = gm_args_value(test->args, "--backend");
    bool named = false;
    if (backend != NULL)
        GM_TRY(gm_backend_probe(backend, &test->list, err));
    else
        GM_TRY(gm_backend_probe_all(&test->list, &test->probe_notes, err));
    for (size_t i = 0; i < test->args->repeat_count; i++) {
        if (strcmp(test->args->repeats[i].name, "--device") != 0)
            continue;
        named = true;
        GM_TRY(names_add(test, test->args->repeats[i].value, err));
    }
    if (!named && gm_args_has(test->args, "--device"))
        return names_add(test, gm_args_value(test->args, "--device"), err);
    struct gm_error why;
    if (!named && backend == NULL && gm_gpu_is_missing("", &test->list, &why))
        (void)fprintf(stderr, "gradmill selftest: %s\n", why.text);
    if (gm_args_has(test->args, "--report") && !gm_args_has(test->args, "--for"))
        return GM_OK; /* The report has a choice of its own. */
    for (uint32_t i = 0; !named && i < test->list.count; i++) {
        if (!gm_device_ruled_out_tell(&test->list, &test->list.devices[i],
                                      (struct gm_device_notes){note_print, NULL}))
            test->infos[test->count++] = &test->list.devices[i];
    }
    if (test->count == 0)
        return gm_error_set(err, GM_UNAVAILABLE, "no device was found");
    return GM_OK;
}

static enum gm_status options_read(struct selftest *test, struct gm_error *err)
{
    const struct gm_args *args = test->args;
    const char *profile = gm_args_value(args, "--profile");
    const char *level = gm_args_value(args, "--level");
    enum gm_profile which = GM_PROFILE_EXACT;
    uint64_t threads;
    if (gm_args_has(args, "--quick") && gm_args_has(args, "--full"))
        return gm_error_set(err, GM_USAGE, "--quick and --full: expected one of them");
    if (gm_args_has(args, "--report") &&
        (profile != NULL || gm_args_has(args, "--bench") || test->json))
        return gm_error_set(err, GM_USAGE,
                            "--report tests and times all profiles, and writes JSON: it takes no "
                            "--profile, --bench or --json");
    if (profile != NULL && (!gm_profile_find(profile, &which) || which >= GM_PROFILE_END))
        return gm_error_set(err, GM_USAGE, "--profile \"%.40s\": expected " GM_PROFILE_NAMES,
                            profile);
    test->profile_named = profile != NULL;
    test->named = which;
    test->options.scale = gm_args_has(args, "--full") ? GM_CONFORMANCE_FULL : GM_CONFORMANCE_QUICK;
    test->options.only = gm_args_value(args, "--only");
    if (test->options.only != NULL && !gm_conformance_knows(test->options.only))
        return gm_error_set(err, GM_USAGE,
                            "--only \"%.40s\": there is no such operation or model family",
                            test->options.only);
    GM_TRY(gm_args_u64(args, "--seed", 0, 1u << 30, &test->options.seed, err));
    GM_TRY(gm_args_u64(args, "--threads", 0, THREADS_MAX, &threads, err));
    GM_TRY(gm_args_size(args, "--memory", &test->device_options.memory_bytes_max, err));
    test->device_options.thread_count = (uint32_t)threads;
    test->device_options.level = strcmp(level, "best") == 0 ? NULL : level;
    return GM_OK;
}

/* ---- while it runs ---- */

static void line_clear(const struct selftest *test)
{
    if (test->terminal && test->shown_ns != 0)
        gm_screen_clear();
}

static void progress_show(struct selftest *test, const struct gm_conformance_result *result)
{
    uint64_t now_ns = gm_clock_monotonic_ns();
    if (!test->terminal || now_ns - test->shown_ns < SHOW_MS * UINT64_C(1000000))
        return;
    test->shown_ns = now_ns;
    gm_screen_line("  %s %s: %u of %u  %s", gm_profile_name(test->profile),
                   gm_conformance_part_name(result->part), result->index + 1, result->count,
                   result->name);
}

static void part_print(const struct selftest *test, enum gm_conformance_part part)
{
    line_clear(test);
    if (!test->json)
        gm_selftest_print_part(&test->device->profiles[test->profile], test->profile, part);
}

static void on_result(void *ctx, uint32_t subject, const struct gm_conformance_result *result)
{
    (void)subject; /* one at a time */
    struct selftest *test = ctx;
    struct gm_selftest_profile *profile = &test->device->profiles[test->profile];
    if (result->part != test->part) {
        part_print(test, test->part);
        test->part = result->part;
    }
    if (!result->passed && profile->failure_count < GM_SELFTEST_FAILURES_SHOWN) {
        profile->failure_parts[profile->failure_count] = result->part;
        gm_conformance_result_text(profile->failures[profile->failure_count++], result);
    }
    progress_show(test, result);
}

static bool on_stop(void *ctx)
{
    struct selftest *test = ctx;
    return atomic_load(&test->stop.asked);
}

static void on_next(void *ctx, const char *what)
{
    (void)ctx;
    gm_screen_line("  %s", what);
}

/* ---- one device ---- */

static enum gm_status profile_run(struct selftest *test, struct gm_device *device,
                                  struct gm_device *reference, enum gm_profile which,
                                  struct gm_error *err)
{
    struct gm_selftest_profile *profile = &test->device->profiles[which];
    const struct gm_conformance_calls calls = {on_result, on_stop, test};
    profile->asked = test->profile_named
                         ? which == test->named
                         : gm_conformance_is_default(test->options.only, which, device);
    profile->offered = device->profiles[gm_profile_offer(which)];
    if (!profile->asked || !profile->offered)
        return GM_OK;
    test->profile = which;
    test->part = gm_profile_is_exact(which) ? GM_CONFORMANCE_GOLDEN : GM_CONFORMANCE_OPERATIONS;
    test->options.profile = which;
    profile->subject.device = device;
    GM_TRY(gm_conformance_run(reference, &profile->subject, 1, &test->options, &calls, err));
    profile->ran = true;
    part_print(test, test->part);
    return GM_OK;
}

static enum gm_status opened_test(struct selftest *test, struct gm_device *device,
                                  struct gm_error *err)
{
    const struct gm_device_options options = {.level = "reference", .thread_count = 1};
    struct gm_device *reference = NULL;
    enum gm_status status = gm_device_open("cpu", &options, &reference, err);
    for (int p = 0; status == GM_OK && p < GM_PROFILE_END; p++)
        status = profile_run(test, device, reference, (enum gm_profile)p, err);
    if (reference != NULL)
        reference->ops->close(reference);
    if (status == GM_OK && gm_args_has(test->args, "--bench")) {
        const struct gm_bench_options bench = {.sys = "/sys"};
        const struct gm_bench_calls calls = {on_stop, test->terminal ? on_next : NULL, test};
        status = gm_bench_device(device, &bench, &calls, &test->device->bench, err);
        if (test->terminal)
            gm_screen_clear();
        test->device->benched = status == GM_OK;
        if (status == GM_OK && !test->json)
            gm_selftest_bench_print(&test->device->bench);
    }
    return status;
}

static enum gm_status device_test(struct selftest *test, const struct gm_device_info *info,
                                  struct gm_error *err)
{
    struct gm_selftest_device *result = test->device;
    struct gm_device *device = NULL;
    struct gm_error fault = {0};
    memset(result, 0, sizeof *result);
    result->info = *info;
    gm_device_label(result->label, &test->list, info);
    result->opened = gm_device_open_info(info, &test->device_options, &device, &fault) == GM_OK;
    for (int p = 0; result->opened && p < GM_PROFILE_END; p++)
        result->profiles[p].offered = device->profiles[gm_profile_offer((enum gm_profile)p)];
    if (result->opened)
        device->ops->info(device, &result->info);
    (void)snprintf(result->reason, sizeof result->reason, "%s",
                   result->opened ? device->reason : fault.text);
    if (!test->json)
        gm_selftest_print_head(result);
    enum gm_status status = GM_OK;
    if (result->opened) {
        status = opened_test(test, device, err);
        line_clear(test);
        device->ops->close(device);
    }
    GM_TRY(status);
    test->failed_count += !gm_selftest_passed(result);
    if (test->json)
        return gm_selftest_print_json(result, err);
    gm_selftest_print_verdict(result);
    return GM_OK;
}

static enum gm_status all_test(struct selftest *test, struct gm_error *err)
{
    for (uint32_t i = 0; i < test->count; i++)
        GM_TRY(device_test(test, test->infos[i], err));
    if (test->failed_count > 0)
        return gm_error_set(err, GM_UNAVAILABLE, "%u of %u devices failed", test->failed_count,
                            test->count);
    return GM_OK;
}

/* The processor takes part only once, although OpenCL may offer it again. */
static enum gm_status load_test(struct selftest *test, struct gm_error *err)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < test->count; i++) {
        if (!test->infos[i]->cpu_again || gm_args_has(test->args, "--device") || test->count == 1)
            test->infos[count++] = test->infos[i];
    }
    const struct gm_selftest_load load = {.args = test->args,
                                          .list = &test->list,
                                          .infos = test->infos,
                                          .count = count,
                                          .options = &test->device_options,
                                          .stop = &test->stop.asked};
    return gm_selftest_load_run(&load, err);
}

static void line_print(void *ctx, const char *text)
{
    (void)ctx;
    (void)printf("%s\n", text);
    (void)fflush(stdout);
}

static enum gm_status report_write(struct selftest *test, struct gm_error *err)
{
    gm_buf_append(&test->probe_notes, "", 1);
    const struct gm_gpu_report_options options = {
        .path = gm_args_value(test->args, "--report"),
        .list = &test->list,
        .probe_notes = test->probe_notes.status == GM_OK ? (char *)test->probe_notes.data : "",
        .named = test->infos,
        .named_count = test->count,
        .device = test->device_options,
        .suite = test->options,
        .limit_ms = test->options.scale == GM_CONFORMANCE_FULL ? 0 : REPORT_MS,
        .stop = &test->stop.asked,
        .notes = {line_print, NULL}};
    GM_TRY(gm_gpu_report(&options, err));
    (void)printf("%s passed; the report is %s\n",
                 test->options.only == NULL ? "all kernels have" : "these cases have",
                 options.path);
    return GM_OK;
}

static enum gm_status selftest_run(const struct gm_args *args, struct gm_error *err)
{
    struct selftest *test = gm_mem_new(1, sizeof *test);
    struct gm_selftest_device *device = gm_mem_new(1, sizeof *device);
    enum gm_status status = GM_NO_MEMORY;
    if (test == NULL || device == NULL) {
        (void)gm_error_set(err, status, "not enough memory");
    } else {
        test->args = args;
        test->device = device;
        gm_buf_init(&test->probe_notes, 1 << 16);
        test->json = gm_args_has(args, "--json");
        test->terminal = gm_terminal_is(stderr);
        status = options_read(test, err);
    }
    /* Before any thread that a device starts: they inherit the blocked signals. */
    if (status == GM_OK)
        status = gm_stop_start(&test->stop, (struct gm_stop_calls){.ctx = NULL}, err);
    if (status == GM_OK) {
        struct gm_vigil vigil;
        gm_vigil_begin(&vigil);
        status = devices_choose(test, err);
        if (status == GM_OK && gm_args_has(args, "--for"))
            status = load_test(test, err);
        else if (status == GM_OK)
            status = (gm_args_has(args, "--report") ? report_write : all_test)(test, err);
        gm_vigil_end(&vigil);
        gm_stop_end(&test->stop);
    }
    if (test != NULL)
        gm_buf_fini(&test->probe_notes);
    gm_mem_free(device);
    gm_mem_free(test);
    return status;
}

static const struct gm_option selftest_options[] = {
    {"--device", "ID,...",
     "the devices to test: ids, PCI addresses or backends as gradmill devices shows them, or "
     "cuda:1; all and gpus leave out a card that cannot be opened; may be given several times "
     "(default: every device)",
     NULL},
    {"--for", "TIME",
     "instead, compare results for this long, such as 2m, with all devices under full load at "
     "once and their memory filled; this finds an unstable overclock",
     NULL},
    {"--report", "FILE",
     "test and time every kernel of the GPUs, in under ten minutes, and write the results to FILE",
     NULL},
    {"--backend", "NAME", "test only the devices of this backend", NULL},
    {"--profile", "NAME",
     "the profile to test: exact-f32/1, fast/1 (which must then be offered), int8/2, or a tensor "
     "profile such as tensor24/2 (default: exact-f32/1, and fast/1 where it is offered)",
     NULL},
    {"--quick", NULL, "the short test, a few seconds on a CPU; this is the default", NULL},
    {"--full", NULL, "many more cases: a few minutes", NULL},
    {"--seed", "N", "the random seed for the test cases", "1"},
    {"--only", "NAME",
     "test only one operation (matmul), one model (gpt2, resnet), fusions or decoding", NULL},
    {"--bench", NULL, "also measure and print throughput", NULL},
    {"--threads", "N",
     "the number of CPU threads, within the affinity mask and the cgroup's limits; 0: as many as "
     "these allow",
     "0"},
    {"--level", "NAME",
     "the kernel level; cpu: scalar, neon, avx2 or avx512; opencl: plain, gpu or vector; or best",
     "best"},
    {"--memory", "SIZE", "the memory limit for tensors, such as 512MiB or 8GiB; 0: no limit", "0"},
    {"--json", NULL, "print one JSON object per device", NULL},
    {NULL, NULL, NULL, NULL},
};

const struct gm_verb gm_verb_selftest = {
    .text = {.name = "selftest",
             .usage = "[options]",
             .summary = "test that devices compute bit-exact results",
             .details =
                 "Runs known answers, every operation at the sizes that kernels treat specially, "
                 "random programs and training steps on each device, and compares every bit with "
                 "the built-in reference. Profile fast/1 is compared with double precision, within "
                 "the bounds of docs/internals/numerics.md. A reported difference names its case, "
                 "so that it can be reproduced. The exit code is 0 if every device passed, and 5 "
                 "otherwise. Ctrl-C stops the test.",
             .options = selftest_options,
             .operands_min = 0,
             .operands_max = 0},
    .run = selftest_run,
};
