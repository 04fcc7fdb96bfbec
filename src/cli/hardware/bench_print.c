#include "cli/hardware/bench_print.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/text.h"
#include "cli/progress.h"

enum {
    LABEL_COLUMNS = 51,
    VALUE_COLUMNS = 15,
    NUMBER_COLUMNS = 7,
    TABLE_COLUMNS = VALUE_COLUMNS + 2 * NUMBER_COLUMNS + 3, /* with a blank before each */
    COMPARED_COLUMNS = TABLE_COLUMNS + (int)sizeof " faster" - 1,
    FIRST_S = 1
};

/* ---- at the width of the terminal ---- */

/* Figures of so many columns follow, below a label that leaves them no room. */
static void label_print(const char *label, size_t figures_columns)
{
    size_t taken = 2 + figures_columns + 1; /* the last column stays free */
    size_t columns = gm_screen_columns(stdout);
    size_t room = columns > taken ? columns - taken : 0;
    room = room < LABEL_COLUMNS ? room : LABEL_COLUMNS;
    if (strlen(label) > room)
        (void)printf("  %s\n  %*s", label, (int)room, "");
    else
        (void)printf("  %-*s", (int)room, label);
}

/* ---- figures ---- */

static void figures_print(const struct gm_report_figures *figures)
{
    if (figures->count > 0) {
        label_print("", TABLE_COLUMNS);
        (void)printf(" %*s %*s %*s\n", VALUE_COLUMNS, "median", NUMBER_COLUMNS, "lowest",
                     NUMBER_COLUMNS, "highest");
    }
    for (uint32_t i = 0; i < figures->count; i++) {
        const struct gm_figure *figure = &figures->list[i];
        struct gm_figure_spread spread = gm_figure_spread(figure);
        char label[GM_FIGURE_LABEL_SIZE], texts[3][GM_FIGURE_TEXT_SIZE];
        label_print(gm_figure_label(label, figure), TABLE_COLUMNS);
        (void)printf(
            " %*s %*s %*s\n", VALUE_COLUMNS, gm_figure_text(texts[0], figure->kind, spread.median),
            NUMBER_COLUMNS, gm_figure_number(texts[1], figure->kind, spread.low, spread.median),
            NUMBER_COLUMNS, gm_figure_number(texts[2], figure->kind, spread.high, spread.median));
    }
}

static void figures_compare(const struct gm_report_figures *figures,
                            const struct gm_report_figures *old)
{
    if (figures->count > 0) {
        label_print("", COMPARED_COLUMNS);
        (void)printf(" %*s %*s %*s\n", NUMBER_COLUMNS, "before", VALUE_COLUMNS, "now",
                     NUMBER_COLUMNS, "as fast");
    }
    for (uint32_t i = 0; i < figures->count; i++) {
        const struct gm_figure *figure = &figures->list[i];
        const struct gm_figure *before = old != NULL ? gm_bench_match_figure(old, figure) : NULL;
        const double now = gm_figure_spread(figure).median;
        char label[GM_FIGURE_LABEL_SIZE], texts[2][GM_FIGURE_TEXT_SIZE] = {"-", ""},
                                          factor[24] = "";
        struct gm_figure_change change = {.factor = 1};
        if (before != NULL) {
            change = gm_figure_compare(before, figure);
            (void)gm_figure_number(texts[0], figure->kind, gm_figure_spread(before).median, now);
            (void)snprintf(factor, sizeof factor, "%.2f x", change.factor);
        }
        label_print(gm_figure_label(label, figure), COMPARED_COLUMNS);
        (void)printf(" %*s %*s %*s%s\n", NUMBER_COLUMNS, texts[0], VALUE_COLUMNS,
                     gm_figure_text(texts[1], figure->kind, now), NUMBER_COLUMNS, factor,
                     !change.beyond        ? ""
                     : change.factor > 1.0 ? " faster"
                                           : " slower");
    }
}

/* ---- the sustained run ---- */

/* Mean operations per second of the runs of one second at the beginning, or at the end. */
static double sustained_rate(const struct gm_report_sustained *run, bool end)
{
    uint64_t ns = 0, count = 0;
    for (uint32_t i = 0; i < run->run_count && ns < FIRST_S * UINT64_C(1000000000); i++) {
        ns += run->runs_ns[end ? run->run_count - 1 - i : i];
        count++;
    }
    return (double)run->flops * (double)count * 1e9 / (double)ns;
}

struct range {
    bool any;
    double low, high;
};

static void range_add(struct range *range, bool has, double value)
{
    if (!has)
        return;
    range->low = !range->any || value < range->low ? value : range->low;
    range->high = !range->any || value > range->high ? value : range->high;
    range->any = true;
}

static void readings_print(const struct gm_report_sustained *run)
{
    struct range clock = {0}, heat = {0}, power = {0};
    uint32_t held = 0, known = 0;
    uint64_t reasons = 0;
    char text[GM_THROTTLE_TEXT_SIZE];
    for (uint32_t i = 0; i < run->reading_count; i++) {
        const struct gm_sensors_reading *at = &run->readings[i];
        range_add(&clock, at->has_clock, (double)at->clock_khz * 1e-6);
        range_add(&heat, at->has_temperature, (double)at->temperature_mc * 1e-3);
        range_add(&power, at->has_power, (double)at->power_mw * 1e-3);
        reasons |= at->has_throttle ? at->throttle : 0;
        held += at->has_throttle && at->throttle != 0;
        known += at->has_throttle;
    }
    if (run->source[0] == '\0') {
        gm_screen_say(stdout, 4, "clock, temperature and power: this machine shows none of them");
        return;
    }
    if (clock.any)
        gm_screen_say(stdout, 4, "clock %.2f to %.2f GHz", clock.low, clock.high);
    if (heat.any)
        gm_screen_say(stdout, 4, "temperature %.0f to %.0f degrees Celsius", heat.low, heat.high);
    if (power.any)
        gm_screen_say(stdout, 4, "power %.1f to %.1f W", power.low, power.high);
    if (known > 0 && held == 0)
        gm_screen_say(stdout, 4, "never throttled");
    else if (known > 0)
        gm_screen_say(stdout, 4, "throttled in %" PRIu32 " of %" PRIu32 " reading%s: %s", held,
                      known, gm_text_s(known), gm_throttle_text(text, reasons));
    gm_screen_say(stdout, 4, "read %" PRIu32 " time%s (%s)", run->reading_count,
                  gm_text_s(run->reading_count), run->source);
}

static void sustained_print(const struct gm_report_sustained *run)
{
    char label[GM_FIGURE_LABEL_SIZE], text[GM_FIGURE_TEXT_SIZE];
    double seconds = 0;
    if (run->run_count == 0)
        return;
    for (uint32_t i = 0; i < run->run_count; i++)
        seconds += (double)run->runs_ns[i] * 1e-9;
    (void)snprintf(label, sizeof label, "%s sustained %s", gm_profile_name(run->profile),
                   run->name);
    label_print(label, TABLE_COLUMNS);
    (void)printf(" %*s\n", VALUE_COLUMNS,
                 gm_figure_text(text, GM_FIGURE_MATMUL, sustained_rate(run, false)));
    gm_screen_say(stdout, 4, "in the first second; %s in the last of %.1f s",
                  gm_figure_text(text, GM_FIGURE_MATMUL, sustained_rate(run, true)), seconds);
    readings_print(run);
}

/* ---- all ---- */

static void device_head_print(const struct gm_report_device *device)
{
    char size[GM_TEXT_SIZE_CHARS];
    const uint32_t count = device->info.thread_count;
    (void)putchar('\n');
    gm_screen_say(stdout, 0, "%s: %s, %s, %" PRIu32 " %s%s", device->label, device->info.name,
                  gm_text_from_size(size, device->info.memory_bytes), count,
                  strcmp(device->info.backend, "cpu") == 0 ? "thread" : "compute unit",
                  gm_text_s(count));
    if (device->reason[0] != '\0')
        gm_screen_say(stdout, 2, "lacks %s", device->reason);
}

void gm_fine_tuning_print(const struct gm_fine_tuning *tuning, const char *prefix)
{
    char text[GM_FINE_TUNING_TEXT_SIZE];
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT; kind++) {
        const int width = printf("  %s%s: ", prefix, gm_lora_jobs[kind].method);
        gm_screen_words(stdout, width > 0 ? (size_t)width : 0,
                        gm_fine_tuning_text(text, tuning, kind));
        (void)putchar('\n');
    }
}

static void time_text(char *out, size_t size, uint64_t unix_s)
{
    time_t when = (time_t)unix_s;
    struct tm parts;
    if (unix_s > UINT64_C(253402300799) || gmtime_r(&when, &parts) == NULL ||
        strftime(out, size, "%Y-%m-%d %H:%M:%S UTC", &parts) == 0)
        (void)snprintf(out, size, "%" PRIu64 " s", unix_s);
}

static void head_print(const struct gm_report *report)
{
    char when[40];
    time_text(when, sizeof when, report->issued_s);
    gm_screen_say(stdout, 0, "measured %s, %s %s on %s%s", when, report->software, report->version,
                  report->system, report->quick ? ", --quick" : "");
}

static void old_print(const struct gm_report *report, const struct gm_report *old,
                      const char *old_name)
{
    char when[40];
    time_text(when, sizeof when, old->issued_s);
    gm_screen_say(stdout, 0, "compared with %s, measured %s", old_name, when);
    if (strcmp(old->system, report->system) != 0 ||
        !gm_bytes_equal(old->topology, report->topology))
        gm_screen_say(stdout, 2, "of another machine, or of this one changed: %s", old->system);
    if (old->quick != report->quick)
        gm_screen_say(stdout, 2, "one of the two is --quick: sizes and times differ");
    gm_screen_say(stdout, 2, "faster, slower: by more than the samples of the two spread");
}

void gm_bench_print(const struct gm_report *report, const struct gm_report *old,
                    const char *old_name)
{
    head_print(report);
    if (old != NULL)
        old_print(report, old, old_name);
    for (uint32_t i = 0; i < report->device_count; i++) {
        const struct gm_report_device *device = &report->devices[i];
        const struct gm_report_device *before = old != NULL ? gm_bench_match(old, device) : NULL;
        device_head_print(device);
        if (before != NULL && strcmp(before->info.name, device->info.name) != 0)
            gm_screen_say(stdout, 2, "before: another device, %s", before->info.name);
        if (old != NULL)
            figures_compare(&device->figures, before != NULL ? &before->figures : NULL);
        else
            figures_print(&device->figures);
        sustained_print(&device->sustained);
        const struct gm_fine_tuning tuning = gm_fine_tuning_reported(device);
        gm_fine_tuning_print(&tuning, "");
    }
    if (report->figures.count > 0)
        (void)printf("\nthis machine\n");
    if (old != NULL)
        figures_compare(&report->figures, &old->figures);
    else
        figures_print(&report->figures);
}
