#include "cli/hardware/bench_print.h"

#include <assert.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/fields.h"
#include "cli/progress.h"
#include "foundations/base/text.h"
#include "training/hw/lora.h"
#include "training/hw/sensors.h"

enum {
    LABEL_COLUMNS = 51,
    VALUE_COLUMNS = 15,
    NUMBER_COLUMNS = 7,
    TABLE_COLUMNS = VALUE_COLUMNS + 2 * NUMBER_COLUMNS + 3, /* with a blank before each */
    COMPARED_COLUMNS = TABLE_COLUMNS + (int)sizeof " faster" - 1,
    FIRST_S = 1,
    FIT_SIZE = 64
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

/* Two kinds can share a name, and then differ in their unit. */
static enum gm_figure_kind kind_of(const gradmill_record *figure)
{
    for (enum gm_figure_kind kind = 0; kind < GM_FIGURE_KIND_LIMIT; kind++) {
        if (gm_figure_kind_valid(kind) &&
            strcmp(gm_figure_kind_name(kind), gradmill_record_text(figure, "kind")) == 0 &&
            strcmp(gm_figure_unit(kind), gradmill_record_text(figure, "unit")) == 0)
            return kind;
    }
    assert(false); /* the library opens no report with another kind */
    return GM_FIGURE_MATMUL;
}

static void figure_print(const gradmill_record *figure)
{
    const enum gm_figure_kind kind = kind_of(figure);
    const double median = gradmill_record_number(figure, "median");
    char texts[3][GM_FIGURE_TEXT_SIZE];
    (void)printf(" %*s %*s %*s\n", VALUE_COLUMNS, gm_figure_text(texts[0], kind, median),
                 NUMBER_COLUMNS,
                 gm_figure_number(texts[1], kind, gradmill_record_number(figure, "low"), median),
                 NUMBER_COLUMNS,
                 gm_figure_number(texts[2], kind, gradmill_record_number(figure, "high"), median));
}

static void figure_compare(const gradmill_record *figure)
{
    const enum gm_figure_kind kind = kind_of(figure);
    const double now = gradmill_record_number(figure, "median");
    const double change = gradmill_record_number(figure, "times_as_fast");
    char texts[2][GM_FIGURE_TEXT_SIZE] = {"-", ""}, factor[24] = "";
    if (!isnan(change)) {
        (void)gm_figure_number(texts[0], kind, gradmill_record_number(figure, "before"), now);
        (void)snprintf(factor, sizeof factor, "%.2f x", change);
    }
    (void)printf(" %*s %*s %*s%s\n", NUMBER_COLUMNS, texts[0], VALUE_COLUMNS,
                 gm_figure_text(texts[1], kind, now), NUMBER_COLUMNS, factor,
                 !gm_field_is_true(figure, "beyond_spread") ? ""
                 : change > 1.0                             ? " faster"
                                                            : " slower");
}

static void figures_print(const gradmill_record *owner, bool compared)
{
    const size_t columns = compared ? COMPARED_COLUMNS : TABLE_COLUMNS;
    const size_t count = gradmill_record_count(owner, "figures");
    if (count == 0)
        return;
    label_print("", columns);
    if (compared)
        (void)printf(" %*s %*s %*s\n", NUMBER_COLUMNS, "before", VALUE_COLUMNS, "now",
                     NUMBER_COLUMNS, "as fast");
    else
        (void)printf(" %*s %*s %*s\n", VALUE_COLUMNS, "median", NUMBER_COLUMNS, "lowest",
                     NUMBER_COLUMNS, "highest");
    for (size_t i = 0; i < count; i++) {
        const gradmill_record figure = gm_field_item(owner, "figures", i);
        label_print(gradmill_record_text(&figure, "label"), columns);
        (compared ? figure_compare : figure_print)(&figure);
    }
}

/* ---- the sustained run ---- */

/* The seconds that the runs at the beginning, or at the end, take to reach `limit_s`. */
static double runs_s(const gradmill_record *run, bool end, double limit_s, size_t *count)
{
    const json_t *runs = json_object_get(run->object, "runs_ns");
    double seconds = 0;
    for (*count = 0; *count < json_array_size(runs) && seconds < limit_s; ++*count)
        seconds += 1e-9 * json_number_value(json_array_get(
                              runs, end ? json_array_size(runs) - 1 - *count : *count));
    return seconds;
}

static const char *rate_text(char out[GM_FIGURE_TEXT_SIZE], const gradmill_record *run, bool end)
{
    size_t count;
    const double seconds = runs_s(run, end, FIRST_S, &count);
    return gm_figure_text(out, GM_FIGURE_MATMUL,
                          gradmill_record_number(run, "flops") * (double)count / seconds);
}

static void range_print(const gradmill_record *run, const char *field, double scale, int digits,
                        const char *name, const char *unit)
{
    double low = NAN, high = NAN; /* fmin and fmax pass over readings that lack the field */
    for (size_t i = 0; i < gradmill_record_count(run, "readings"); i++) {
        const gradmill_record reading = gm_field_item(run, "readings", i);
        low = fmin(low, scale * gradmill_record_number(&reading, field));
        high = fmax(high, scale * gradmill_record_number(&reading, field));
    }
    if (!isnan(low))
        gm_screen_say(stdout, 4, "%s %.*f to %.*f %s", name, digits, low, digits, high, unit);
}

static void readings_print(const gradmill_record *run)
{
    const size_t count = gradmill_record_count(run, "readings");
    char none[GM_THROTTLE_TEXT_SIZE];
    size_t held = 0, known = 0;
    for (size_t i = 0; i < count; i++) {
        const gradmill_record reading = gm_field_item(run, "readings", i);
        const char *reasons = json_string_value(json_object_get(reading.object, "held_back_by"));
        held += reasons != NULL && strcmp(reasons, gm_throttle_text(none, 0)) != 0;
        known += reasons != NULL;
    }
    range_print(run, "clock_hz", 1e-9, 2, "clock", "GHz");
    range_print(run, "temperature_c", 1, 0, "temperature", "degrees Celsius");
    range_print(run, "power_w", 1, 1, "power", "W");
    if (known > 0 && held == 0)
        gm_screen_say(stdout, 4, "never throttled");
    else if (known > 0)
        gm_screen_say(stdout, 4, "throttled in %zu of %zu reading%s: %s", held, known,
                      gm_text_s(known), gradmill_record_text(run, "held_back_by"));
    gm_screen_say(stdout, 4, "read %zu time%s (%s)", count, gm_text_s(count),
                  gradmill_record_text(run, "source"));
}

static void sustained_print(const gradmill_record *run)
{
    char label[GM_FIGURE_LABEL_SIZE], text[GM_FIGURE_TEXT_SIZE];
    size_t count;
    (void)snprintf(label, sizeof label, "%s sustained %s", gradmill_record_text(run, "profile"),
                   gradmill_record_text(run, "matmul"));
    label_print(label, TABLE_COLUMNS);
    (void)printf(" %*s\n", VALUE_COLUMNS, rate_text(text, run, false));
    gm_screen_say(stdout, 4, "in the first second; %s in the last of %.1f s",
                  rate_text(text, run, true), runs_s(run, false, INFINITY, &count));
    if (gradmill_record_text(run, "source")[0] != '\0')
        readings_print(run);
    else
        gm_screen_say(stdout, 4, "clock, temperature and power: this machine shows none of them");
}

/* ---- fine-tuning ---- */

/* "Llama 3.2 3B at 8192 tokens", of the list's largest model. */
static const char *fit_text(char out[FIT_SIZE], const gradmill_record *method, const char *list)
{
    const gradmill_record fit = gm_field_item(method, list, 0);
    if (fit.object == NULL)
        return "none of the reference models";
    (void)snprintf(out, FIT_SIZE, "%s at %llu tokens", gradmill_record_text(&fit, "model"),
                   gm_field_count(&fit, "context"));
    return out;
}

void gm_fine_tuning_print(const gradmill_record *device, const char *prefix)
{
    const gradmill_record tuning = gm_field_record(device, "fine_tuning");
    for (enum gm_lora_kind kind = 0; kind < GM_LORA_KIND_COUNT && tuning.object != NULL; kind++) {
        const gradmill_record method = gm_field_record(&tuning, gm_lora_jobs[kind].key);
        const double tokens_per_s = gradmill_record_number(&method, "tokens_per_s");
        char room[2][FIT_SIZE], rate[FIT_SIZE], text[5 * FIT_SIZE] = "";
        const char *alone = fit_text(room[0], &method, "fits");
        const char *most = fit_text(room[1], &method, "fits_with_host_memory");
        const bool more = most == room[1] && strcmp(most, alone) != 0;
        gm_text_append(text, sizeof text, "fits %s%s%s. Speed on %s: ", alone,
                       more ? "; with host memory " : "", more ? most : "",
                       gradmill_record_text(&method, "reference"));
        (void)snprintf(rate, sizeof rate, "%.2g", tokens_per_s);
        if (tokens_per_s > 0)
            gm_text_append(text, sizeof text, "about %g tokens/s, estimated from a short sample.",
                           strtod(rate, NULL));
        else
            gm_text_append(text, sizeof text,
                           "not measured (too slow, too little memory, or an old report).");
        const int width = printf("  %s%s: ", prefix, gm_lora_jobs[kind].method);
        gm_screen_words(stdout, width > 0 ? (size_t)width : 0, text);
        (void)putchar('\n');
    }
}

/* ---- all ---- */

static void device_print(const gradmill_record *device, bool compared)
{
    const char *name = gradmill_record_text(device, "name"),
               *reason = gradmill_record_text(device, "reason");
    const char *before = gradmill_record_text(device, "name_before");
    const gradmill_record sustained = gm_field_record(device, "sustained");
    const unsigned long long units = gm_field_count(device, "units");
    char size[GM_TEXT_SIZE_CHARS];
    (void)putchar('\n');
    gm_screen_say(stdout, 0, "%s: %s, %s, %llu %s%s", gradmill_record_text(device, "device"), name,
                  gm_text_from_size(size, gm_field_count(device, "memory_bytes")), units,
                  strcmp(gradmill_record_text(device, "backend"), "cpu") == 0 ? "thread"
                                                                              : "compute unit",
                  gm_text_s(units));
    if (reason[0] != '\0')
        gm_screen_say(stdout, 2, "lacks %s", reason);
    if (before[0] != '\0' && strcmp(before, name) != 0)
        gm_screen_say(stdout, 2, "before: another device, %s", before);
    figures_print(device, compared);
    if (sustained.object != NULL)
        sustained_print(&sustained);
    gm_fine_tuning_print(device, "");
}

static void old_print(const gradmill_record *report, const gradmill_record *old,
                      const char *old_name)
{
    char when[GM_TEXT_TIME_CHARS];
    gm_screen_say(stdout, 0, "compared with %s, measured %s", old_name,
                  gm_text_from_time(when, gm_field_count(old, "issued_s")));
    if (!gm_field_is_true(old, "same_machine"))
        gm_screen_say(stdout, 2, "of another machine, or of this one changed: %s",
                      gradmill_record_text(old, "system"));
    if (gm_field_is_true(old, "quick") != gm_field_is_true(report, "quick"))
        gm_screen_say(stdout, 2, "one of the two is --quick: sizes and times differ");
    gm_screen_say(stdout, 2, "faster, slower: by more than the samples of the two spread");
}

void gm_bench_print(const gradmill_record *report, const char *old_name)
{
    const gradmill_record old = gm_field_record(report, "compared");
    char when[GM_TEXT_TIME_CHARS];
    gm_screen_say(stdout, 0, "measured %s, %s %s on %s%s",
                  gm_text_from_time(when, gm_field_count(report, "issued_s")),
                  gradmill_record_text(report, "software"), gradmill_record_text(report, "version"),
                  gradmill_record_text(report, "system"),
                  gm_field_is_true(report, "quick") ? ", --quick" : "");
    if (old.object != NULL)
        old_print(report, &old, old_name);
    for (size_t i = 0; i < gradmill_record_count(report, "devices"); i++) {
        const gradmill_record device = gm_field_item(report, "devices", i);
        device_print(&device, old.object != NULL);
    }
    if (gradmill_record_count(report, "figures") > 0)
        (void)printf("\nthis machine\n");
    figures_print(report, old.object != NULL);
}
