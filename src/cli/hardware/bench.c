/* gradmill bench: prints what gradmill_bench measures. */
#include <stdio.h>
#include <string.h>

#include "api/hardware_options.h"
#include "cli/fields.h"
#include "cli/hardware/bench_print.h"
#include "cli/local/stoppable.h"
#include "cli/progress.h"
#include "cli/verb.h"
#include "features/diagnostics/bench.h"
#include "foundations/base/os/machine.h"

static bool event_show(struct gm_cli_call *call, const gradmill_record *event)
{
    (void)call;
    if (strcmp(gradmill_record_text(event, "event"), "measuring") != 0)
        return false;
    if (gm_terminal_is(stderr))
        gm_screen_line("%s: %s", gradmill_record_text(event, "device"),
                       gradmill_record_text(event, "what"));
    return true;
}

/* Signals are blocked before a device starts threads, which inherit that. */
static enum gm_status measure(struct gm_cli_call *call)
{
    struct gm_stop stop;
    GM_TRY(gm_cli_stop_start(call, &stop));
    const gradmill_status status = gradmill_bench(call->context, call->options);
    gm_stop_end(&stop);
    if (gm_terminal_is(stderr) && !gm_args_has(call->args, "--show"))
        gm_screen_clear();
    return gm_cli_status(call, status);
}

static enum gm_status bench_show(struct gm_cli_call *call)
{
    const char *out = gm_args_value(call->args, "--out"), *svg = gm_args_value(call->args, "--svg");
    const enum gm_status status = measure(call);
    const gradmill_record *result = gradmill_context_result(call->context);
    if (result->object != NULL && gm_args_has(call->args, "--json"))
        gm_record_print_without(result, "warnings");
    else if (result->object != NULL)
        gm_bench_print(result, gm_args_value(call->args, "--compare"));
    GM_TRY(status);
    const json_t *warnings = json_object_get(result->object, "warnings");
    for (size_t i = 0; i < json_array_size(warnings); i++)
        (void)fprintf(stderr, "gradmill bench: %s\n",
                      json_string_value(json_array_get(warnings, i)));
    if (gm_args_has(call->args, "--json"))
        return GM_OK;
    if (out != NULL)
        (void)fprintf(stderr, "gradmill bench: signed report in %s\n", out);
    if (svg != NULL)
        (void)fprintf(stderr, "gradmill bench: roofline in %s\n", svg);
    return GM_OK;
}

static enum gm_status bench_run(const struct gm_args *args, struct gm_error *err)
{
    struct gm_cli_call call = {.args = args, .show = event_show};
    return gm_cli_call_run(&call, gm_bench_options, bench_show, err);
}

static const struct gm_option bench_options[] = {
    GM_BENCH_REPORT_OPTIONS,
    {"--json", NULL, "print one JSON object", NULL},
    GM_BENCH_MEASURE_OPTIONS,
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
