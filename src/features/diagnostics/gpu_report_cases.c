/* Gives each kernel a verdict for the GPU report, by running the conformance suite in as many
   configurations as it takes to launch every kernel. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "backends/common/kernel.h"
#include "backends/common/selftest/selftest.h"
#include "features/diagnostics/gpu_report_state.h"
#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "training/conformance/kernel_verdicts.h"

enum {
    /* The backend chooses tile sizes by the number of compute units. The test cases are small, so a
       device must pretend to have one unit to use large tiles, and to have many to split them. */
    ONE_UNIT = 1,
    MANY_UNITS = 1024,
    NATIVE = GM_PROFILE_END, /* stands for the profile of the device's tensor cores */
    GOLDEN = 1 << GM_CONFORMANCE_GOLDEN,
    ROOTS = 1 << GM_CONFORMANCE_ROOTS,
    DECODING = 1 << GM_CONFORMANCE_DECODING,
    OPERATIONS = 1 << GM_CONFORMANCE_OPERATIONS,
    PRODUCTS = OPERATIONS | 1 << GM_CONFORMANCE_FUSIONS,
};

struct pass {
    const char *name;
    int profile;
    uint32_t part_set;
    uint32_t compute_units; /* The count to pretend, or 0 for the device's real one. */
    const char *level;
    enum gm_kernel preferred;
};

/* The configurations that real jobs use come first, in case the time runs out. */
static const struct pass PASSES[] = {
    {.name = "", .profile = GM_PROFILE_EXACT},
    {.name = "", .profile = NATIVE},
    {.name = "", .profile = GM_PROFILE_INT8},
    {", large tiles", GM_PROFILE_INT8, PRODUCTS, ONE_UNIT, NULL, 0},
    {.name = "", .profile = GM_PROFILE_INT8_2, .part_set = GOLDEN | OPERATIONS},
    {", large tiles", GM_PROFILE_INT8_2, OPERATIONS, ONE_UNIT, NULL, 0},
    {", large tiles", GM_PROFILE_EXACT, PRODUCTS, ONE_UNIT, NULL, 0},
    {", small tiles", GM_PROFILE_EXACT, PRODUCTS, MANY_UNITS, NULL, 0},
    {.name = NULL}, /* stands for the passes of rivals_run */
    {.name = "", .profile = GM_PROFILE_FAST},
    {", --level plain", GM_PROFILE_EXACT, GOLDEN | ROOTS | DECODING, 0, "plain", 0},
    {", --level plain", GM_PROFILE_INT8, GOLDEN, 0, "plain", 0},
    {", --level plain", GM_PROFILE_INT8_2, GOLDEN, 0, "plain", 0},
    {", --level plain", GM_PROFILE_TENSOR24, GOLDEN | DECODING, 0, "plain", 0},
    {", --level plain", GM_PROFILE_TENSOR25, GOLDEN | DECODING, 0, "plain", 0},
};

struct run {
    struct gm_gpu_report *report;
    struct gm_device *reference;
    struct gm_kernel_verdicts verdicts;
    char setting[80]; /* Describes the current pass. */
    uint64_t case_count, failed_count;
    char failure[GM_CONFORMANCE_TEXT_CHARS]; /* Describes the first case that failed. */
    bool lost;
};

static void kernel_launch_record(void *ctx, const char *name, uint64_t start_ns, uint64_t end_ns)
{
    struct run *run = ctx;
    (void)start_ns, (void)end_ns;
    gm_kernel_verdicts_get(&run->verdicts, name)->running = true;
}

static void case_result_record(void *ctx, uint32_t subject,
                               const struct gm_conformance_result *result)
{
    struct run *run = ctx;
    (void)subject;
    char setting[sizeof run->setting + 32];
    (void)snprintf(setting, sizeof setting, "%s, --seed %" PRIu64, run->setting,
                   run->report->options->suite.seed);
    gm_kernel_verdicts_result_add(&run->verdicts, setting, result);
    run->case_count++;
    if (!result->passed && run->failed_count++ == 0)
        gm_conformance_result_text(run->failure, result);
}

static bool should_stop(void *ctx)
{
    const struct gm_gpu_report *report = ((const struct run *)ctx)->report;
    return atomic_load(report->options->stop) ||
           (report->until_ns != 0 && gm_clock_monotonic_ns() > report->until_ns);
}

static enum gm_profile profile_of(const struct pass *pass, const struct gm_device *device)
{
    return pass->profile == NATIVE ? device->cores : (enum gm_profile)pass->profile;
}

static bool pass_applies(const struct pass *pass, const struct gm_device *device)
{
    if (pass->profile == NATIVE)
        return gm_profile_is_tensor(device->cores);
    return device->profiles[gm_profile_offer(profile_of(pass, device))] &&
           (pass->part_set == 0 || device->kernel_at != NULL);
}

static enum gm_status suite_run(struct run *run, const struct pass *pass, struct gm_device *device,
                                struct gm_error *err)
{
    const struct gm_device_watch watch = {.ctx = run, .kernel = kernel_launch_record};
    struct gm_conformance_subject subject = {.device = device};
    struct gm_conformance_options options = run->report->options->suite;
    options.profile = profile_of(pass, device);
    options.part_set = pass->part_set;
    options.products_only = pass->part_set == PRODUCTS;
    device->watch = device->kernel_at != NULL ? &watch : NULL;
    const enum gm_status status = gm_conformance_run(
        run->reference, &subject, 1, &options,
        &(struct gm_conformance_calls){case_result_record, should_stop, run}, err);
    device->watch = NULL;
    run->lost = subject.lost;
    return status;
}

static enum gm_status test_pass_run(struct run *run, const struct pass *pass, struct gm_device *own,
                                    struct gm_error *err)
{
    struct gm_gpu_report *report = run->report;
    const struct gm_tuning tuning = {.compute_units = pass->compute_units};
    struct gm_device_options options = report->options->device;
    struct gm_device *device;
    struct gm_error fault;
    (void)snprintf(run->setting, sizeof run->setting, "%s%s",
                   gm_profile_name(profile_of(pass, own)), pass->name);
    GM_TRY(gm_gpu_report_stage_begin(report, run->setting, err));
    if (pass->part_set == 0)
        return suite_run(run, pass, own, err);
    options.level = pass->level != NULL ? pass->level : options.level;
    options.tuning = &tuning;
    if (gm_device_open_untested(report->info, &options, &device, &fault) != GM_OK) {
        gm_gpu_report_fail(report, "%s: %s", run->setting, fault.text);
        return GM_OK;
    }
    device->profiles[GM_PROFILE_EXACT] = true;
    device->tuning->preferred = pass->preferred;
    const enum gm_status status = suite_run(run, pass, device, err);
    device->ops->close(device);
    return status;
}

/* Gives all products to each bf16 kernel that competes with others for them. */
static enum gm_status rivals_run(struct run *run, struct gm_device *device, struct gm_error *err)
{
    for (enum gm_kernel kernel = GM_KERNEL_TENSOR_FIRST;
         kernel < GM_KERNEL_TENSOR_END && device->tuning != NULL && !run->lost; kernel++) {
        const struct gm_tuning tuning = gm_device_tuning(device);
        char name[64];
        (void)snprintf(name, sizeof name, ", %s", gm_kernel_name(kernel));
        if (gm_kernel_row(kernel)->profiles == GM_FOR_BF16 && gm_kernel_has_rival(kernel, &tuning))
            GM_TRY(test_pass_run(
                run, &(struct pass){name, NATIVE, PRODUCTS, ONE_UNIT, NULL, kernel}, device, err));
    }
    return GM_OK;
}

/* Runs the start-up test, which has the only test case for some kernels. */
static void startup_selftest_run(struct run *run, struct gm_device *device)
{
    const struct gm_device_watch watch = {.ctx = run, .kernel = kernel_launch_record};
    struct gm_selftest_report found = {0};
    struct gm_error fault = {0};
    struct gm_conformance_result result = {.name = "start-up", .text = "known answers"};
    device->watch = device->kernel_at != NULL ? &watch : NULL;
    result.status = gm_selftest_run(device, &found, &fault);
    device->watch = NULL;
    if (result.status == GM_OK && found.failed_count > 0)
        result.status =
            gm_error_set(&fault, GM_UNTRUSTED, "%s gave different bits", found.failed[0]);
    result.error = fault.text;
    result.passed = result.status == GM_OK;
    (void)snprintf(run->setting, sizeof run->setting, "%s", gm_profile_name(GM_PROFILE_EXACT));
    case_result_record(run, 0, &result);
}

static enum gm_status passes_run(struct run *run, struct gm_device *device, struct gm_error *err)
{
    if (run->report->options->suite.only == NULL)
        startup_selftest_run(run, device);
    for (size_t i = 0; i < sizeof PASSES / sizeof *PASSES && !run->lost; i++) {
        const struct pass *pass = &PASSES[i];
        const enum gm_status status = pass->name == NULL ? rivals_run(run, device, err)
                                      : pass_applies(pass, device)
                                          ? test_pass_run(run, pass, device, err)
                                          : GM_OK;
        if (status == GM_CANCELLED && !atomic_load(run->report->options->stop)) {
            gm_gpu_report_fail(run->report, "the time ran out in %s; --full has no limit",
                               run->setting);
            break;
        }
        GM_TRY(status);
    }
    return GM_OK;
}

/* Adds each kernel's verdict to the report. A kernel that never ran is a failure, unless the user
   asked for only some cases. */
static void verdicts_report(struct run *run, const struct gm_device *device)
{
    struct gm_gpu_report *report = run->report;
    json_t *kernels = json_object();
    const char *name;
    uint32_t missed_count = 0, failed_count = 0;
    for (uint32_t i = 0; report->options->suite.only == NULL && device->kernel_at != NULL &&
                         (name = device->kernel_at(device, i)) != NULL;
         i++)
        (void)gm_kernel_verdicts_get(&run->verdicts, name);
    for (uint32_t i = 0; i < run->verdicts.count; i++) {
        const struct gm_kernel_record *kernel = &run->verdicts.kernels[i];
        const enum gm_kernel_verdict verdict = gm_kernel_verdict_of(&run->verdicts, i);
        json_t *failure = kernel->failed_count == 0
                              ? NULL
                              : gm_json_text(kernel->failure, strlen(kernel->failure));
        (void)json_object_set_new(kernels, kernel->name,
                                  json_pack("{s:s, s:i, s:i, s:o*}", "verdict",
                                            gm_kernel_verdict_name(verdict), "cases",
                                            (int)kernel->case_count, "failed",
                                            (int)kernel->failed_count, "failure", failure));
        missed_count += verdict == GM_VERDICT_KERNEL_NOT_RUN;
        failed_count += verdict == GM_VERDICT_KERNEL_FAILED;
        if (verdict == GM_VERDICT_KERNEL_FAILED)
            gm_gpu_report_fail(report, "kernel %s: %s", kernel->name, kernel->failure);
    }
    if (run->failed_count > 0 && failed_count == 0)
        gm_gpu_report_fail(report, "%s", run->failure);
    if (run->lost)
        gm_gpu_report_fail(report, "the device was lost in %s", run->setting);
    if (missed_count > 0)
        gm_gpu_report_fail(report, "%u of %u kernels did not run", missed_count,
                           run->verdicts.count);
    else if (run->case_count == 0)
        gm_gpu_report_fail(report, "no case ran");
    (void)json_object_update_new(report->entry,
                                 json_pack("{s:I, s:I, s:o}", "cases", (json_int_t)run->case_count,
                                           "cases_failed", (json_int_t)run->failed_count, "kernels",
                                           kernels));
}

enum gm_status gm_gpu_report_cases_run(struct gm_gpu_report *report, struct gm_device *device,
                                       struct gm_error *err)
{
    /* The reference CPU keeps its SIMD, since emulating tensor cores without it would take most of
       the report's ten minutes. */
    const struct gm_device_options reference = {.thread_count = 1};
    struct run *run = gm_mem_new(1, sizeof *run);
    if (run == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory for the report");
    run->report = report;
    enum gm_status status = gm_device_open("cpu", &reference, &run->reference, err);
    if (status == GM_OK) {
        status = passes_run(run, device, err);
        run->reference->ops->close(run->reference);
    }
    if (status == GM_OK)
        verdicts_report(run, device);
    gm_mem_free(run);
    return status;
}
