/* Runs the conformance suite on the PTX of one architecture, and prints for each kernel its name,
   its launches, the instructions that were reached, and its total instructions.

       cuda_ptx_cases [ONLY]     ONLY is an operation or a family, as for `selftest --only`

   The whole suite would take hours. So each case first runs on the "scout", a device that only
   records which kernels are launched. The case is interpreted if one of those has some of its time
   budget left, and is then charged to all of them. A new kernel thus needs a case in the suite, but
   no change here. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "backends/common/kernel.h"
#include "backends/common/selftest/selftest.h"
#include "backends/common/tuning.h"
#include "backends/registry.h"
#include "training/conformance/conformance.h"
#include "usage.h"

enum {
    BUDGET = 2000000,        /* each kernel's time budget, in the units of gm_fake_ptx_cost */
    NATIVE = GM_PROFILE_END, /* stands for the profile of the device's tensor cores */
    GOLDEN = 1 << GM_CONFORMANCE_GOLDEN,
    OPERATIONS = 1 << GM_CONFORMANCE_OPERATIONS,
    ROOTS = 1 << GM_CONFORMANCE_ROOTS,
    FUSIONS = 1 << GM_CONFORMANCE_FUSIONS,
    DECODING = 1 << GM_CONFORMANCE_DECODING,
};

/* Each pass has settings that make the backend choose different kernels; one compute unit gives
   large tiles. Fused kernels are compared with the device's unfused ones. They come last, so that
   the unfused ones spend their budgets on comparisons with the CPU. */
static const struct pass {
    int profile;
    uint32_t part_set, skip;
    const char *only, *level;
    bool products_only, one_unit;
    bool rivals;     /* runs once for each kernel that has a rival, and prefers that */
    bool every_case; /* interprets all cases, regardless of the budgets */
} PASSES[] = {
    {GM_PROFILE_INT8_2, OPERATIONS, .skip = 2},
    {NATIVE, OPERATIONS, .only = "matmul", .one_unit = true, .rivals = true},
    {GM_PROFILE_TENSOR24, OPERATIONS | DECODING, .skip = 99, .level = "plain"},
    {NATIVE, OPERATIONS, .skip = 2},
    {NATIVE, DECODING, .every_case = true},
    {GM_PROFILE_EXACT, DECODING, .every_case = true},
    {GM_PROFILE_EXACT, .part_set = OPERATIONS | ROOTS},
    {GM_PROFILE_EXACT, OPERATIONS, .only = "matmul", .products_only = true, .one_unit = true},
    {GM_PROFILE_EXACT, GOLDEN | ROOTS | DECODING, .level = "plain"},
    {GM_PROFILE_INT8, GOLDEN, .level = "plain"},
    {GM_PROFILE_INT8_2, GOLDEN, .level = "plain"},
    {GM_PROFILE_FAST, OPERATIONS, .skip = 2, .products_only = true},
    {GM_PROFILE_INT8, FUSIONS, .one_unit = true, .every_case = true},
    {NATIVE, FUSIONS, .one_unit = true, .every_case = true},
    {NATIVE, FUSIONS, .one_unit = true, .rivals = true},
};

struct run {
    const char *only;
    const struct pass *pass;
    struct gm_device *cpu;
    struct gm_device_list list;
    struct gm_conformance_subject subjects[PTX_DEVICE_COUNT];
    uint64_t charged, case_count;
};

[[noreturn]] static GM_PRINTF(1, 2) void fail(const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vfprintf(stderr, format, args);
    va_end(args);
    (void)fputc('\n', stderr);
    exit(EXIT_FAILURE);
}

/* ---- the choice of cases ---- */

static bool case_is_wanted(void)
{
    for (const struct ptx_usage *k = gm_fake_ptx_usage(); k != NULL; k = k->next) {
        if (k->scouted && (k->run_count == 0 || k->spent < BUDGET))
            return true;
    }
    return false;
}

/* Charges the last case's cost to the kernels that it launched. The suite calls this before each
   case, as its callback for cancellation. */
static bool case_cost_charge_kernels(void *ctx)
{
    struct run *run = ctx;
    for (struct ptx_usage *k = gm_fake_ptx_usage(); k != NULL; k = k->next) {
        k->spent += k->scouted ? gm_fake_ptx_cost() - run->charged : 0;
        k->scouted = false;
    }
    run->charged = gm_fake_ptx_cost();
    return false;
}

static void case_result_record(void *ctx, uint32_t subject,
                               const struct gm_conformance_result *result)
{
    struct run *run = ctx;
    char text[GM_CONFORMANCE_TEXT_CHARS];
    /* Marking the interpreter as lost makes the suite skip it for this case. */
    if (subject == PTX_SCOUT)
        run->subjects[PTX_INTERPRETER].lost = !run->pass->every_case && !case_is_wanted();
    else if (result->passed)
        run->case_count++;
    else
        fail("a case failed in pass %td: %s", run->pass - PASSES,
             gm_conformance_result_text(text, result));
}

/* ---- the passes ---- */

static struct gm_device *device_open(const struct run *run, int index, const struct pass *pass,
                                     enum gm_kernel preferred)
{
    const struct gm_tuning tuning = {.compute_units = pass->one_unit ? 1 : 0};
    const struct gm_device_options options = {.level = pass->level, .tuning = &tuning};
    struct gm_device *device;
    struct gm_error err = {0};
    /* Devices are listed by PCI address, and the fake driver's first device has the last one. */
    const struct gm_device_info *info = &run->list.devices[PTX_DEVICE_COUNT - 1 - index];
    if (gm_device_open_untested(info, &options, &device, &err) != GM_OK)
        fail("%s", err.text);
    device->tuning->preferred = preferred;
    return device;
}

static bool pass_applies(const struct pass *pass, const struct gm_device *device)
{
    if (pass->profile == NATIVE)
        return gm_profile_is_tensor(device->cores);
    return pass->profile != GM_PROFILE_FAST || device->fast_apart;
}

static void pass_run(struct run *run, const struct pass *pass, const struct gm_device *device,
                     enum gm_kernel preferred)
{
    const struct gm_conformance_options options = {
        .profile = pass->profile == NATIVE ? device->cores : (enum gm_profile)pass->profile,
        .seed = 1,
        .only = run->only != NULL ? run->only : pass->only,
        .skip = pass->skip,
        .part_set = pass->part_set,
        .products_only = pass->products_only};
    const struct gm_conformance_calls calls = {
        .report = case_result_record, .stop = case_cost_charge_kernels, .ctx = run};
    struct gm_error err = {0};
    run->pass = pass;
    for (int i = 0; i < PTX_DEVICE_COUNT; i++)
        run->subjects[i].device = device_open(run, i, pass, preferred);
    if (gm_conformance_run(run->cpu, run->subjects, PTX_DEVICE_COUNT, &options, &calls, &err) !=
        GM_OK)
        fail("%s", err.text);
    for (int i = 0; i < PTX_DEVICE_COUNT; i++)
        run->subjects[i].device->ops->close(run->subjects[i].device);
}

/* Runs the device's start-up test, except for the fused kernels, which the suite's part "fusions"
   covers. */
static void start_up_check(struct gm_device *device)
{
    struct gm_selftest_report report;
    struct gm_error err = {0};
    const bool had_fast = device->profiles[GM_PROFILE_FAST];
    if (gm_selftest_run(device, &report, &err) != GM_OK ||
        gm_selftest_fast_apply(device, &err) != GM_OK)
        fail("%s", err.text);
    if (had_fast && !device->profiles[GM_PROFILE_FAST])
        fail("%s", device->reason);
    if (report.failed_count > 0)
        fail("the start-up test of %s gave different bits", report.failed[0]);
}

/* ---- the result ---- */

static bool may_launch(const struct gm_device *device, const char *kernel)
{
    const char *name;
    for (uint32_t i = 0; (name = device->kernel_at(device, i)) != NULL; i++) {
        if (strcmp(name, kernel) == 0)
            return true;
    }
    return false;
}

/* Prints each kernel's counts, and returns whether all kernels ran that should have. */
static bool usage_print(const struct run *run, const struct gm_device *device)
{
    bool complete = true;
    for (const struct ptx_usage *k = gm_fake_ptx_usage(); k != NULL; k = k->next) {
        (void)printf("%s %" PRIu64 " %u %u\n", k->name, k->run_count, k->reached_count,
                     k->instruction_count);
        if (run->only == NULL && k->run_count == 0 && may_launch(device, k->name)) {
            (void)fprintf(stderr, "no case launched %s\n", k->name);
            complete = false;
        }
    }
    return complete;
}

int main(int argc, char **argv)
{
    struct run run = {.only = argc > 1 ? argv[1] : NULL};
    const struct gm_device_options cpu = {.thread_count = 1};
    struct gm_error err = {0};
    setenv("GM_FAKE_CUDA_DEVICES", "2", 1);
    /* In eager mode, a kernel runs at once, while its own device is still current. */
    setenv("GM_FAKE_CUDA_ORDER", "eager", 1);
    if (gm_device_open("cpu", &cpu, &run.cpu, &err) != GM_OK ||
        gm_backend_probe("cuda", &run.list, &err) != GM_OK)
        fail("%s", err.text);
    struct gm_device *device = device_open(&run, PTX_INTERPRETER, &PASSES[0], 0);
    const struct gm_tuning tuning = gm_device_tuning(device);
    for (size_t i = 0; i < sizeof PASSES / sizeof *PASSES; i++) {
        if (!pass_applies(&PASSES[i], device))
            continue;
        if (!PASSES[i].rivals)
            pass_run(&run, &PASSES[i], device, 0);
        for (enum gm_kernel kernel = 0; PASSES[i].rivals && kernel < GM_KERNEL_TENSOR_END;
             kernel++) {
            if (gm_kernel_row(kernel)->profiles == GM_FOR_BF16 &&
                gm_kernel_has_rival(kernel, &tuning))
                pass_run(&run, &PASSES[i], device, kernel);
        }
    }
    if (run.only == NULL)
        start_up_check(device);
    (void)fprintf(stderr, "%" PRIu64 " cases passed\n", run.case_count);
    const bool complete = usage_print(&run, device);
    device->ops->close(device);
    run.cpu->ops->close(run.cpu);
    return complete && run.case_count > 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
