#include "training/hw/figure.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct row {
    const char *name, *unit;
} ROWS[GM_FIGURE_KIND_LIMIT] = {
#define GM_FIGURE(NAME, number, name, unit, what) [number] = {name, unit},
#include "training/hw/figure.def"
#undef GM_FIGURE
};

bool gm_figure_kind_valid(uint64_t number)
{
    return number < GM_FIGURE_KIND_LIMIT && ROWS[number].name != NULL;
}

static const struct row *row_of(enum gm_figure_kind kind)
{
    static const struct row none = {"?", "?"};
    return gm_figure_kind_valid(kind) ? &ROWS[kind] : &none;
}

const char *gm_figure_kind_name(enum gm_figure_kind kind)
{
    return row_of(kind)->name;
}

const char *gm_figure_unit(enum gm_figure_kind kind)
{
    return row_of(kind)->unit;
}

bool gm_figure_is_time(enum gm_figure_kind kind)
{
    return strcmp(gm_figure_unit(kind), "s") == 0;
}

static double value_of(const struct gm_figure *figure, uint64_t ns)
{
    double seconds = (double)ns * 1e-9;
    return gm_figure_is_time(figure->kind) ? seconds / (double)figure->work
                                           : (double)figure->work / seconds;
}

static int compare_u64(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x > y) - (x < y);
}

static void samples_sort(uint64_t out[GM_FIGURE_SAMPLES_MAX], const struct gm_figure *figure)
{
    memcpy(out, figure->samples_ns, sizeof figure->samples_ns);
    qsort(out, figure->sample_count, sizeof *out, compare_u64);
}

struct gm_figure_spread gm_figure_spread(const struct gm_figure *figure)
{
    uint64_t sorted[GM_FIGURE_SAMPLES_MAX];
    samples_sort(sorted, figure);
    double shortest = value_of(figure, sorted[0]);
    double longest = value_of(figure, sorted[figure->sample_count - 1]);
    bool time = gm_figure_is_time(figure->kind);
    return (struct gm_figure_spread){.low = time ? shortest : longest,
                                     .median = value_of(figure, sorted[figure->sample_count / 2]),
                                     .high = time ? longest : shortest};
}

double gm_figure_flops_per_s(const struct gm_figure *figure)
{
    uint64_t sorted[GM_FIGURE_SAMPLES_MAX];
    samples_sort(sorted, figure);
    return (double)figure->flops * 1e9 / (double)sorted[figure->sample_count / 2];
}

char *gm_figure_label(char out[GM_FIGURE_LABEL_SIZE], const struct gm_figure *figure)
{
    bool profiled = figure->profile < GM_PROFILE_END;
    (void)snprintf(out, GM_FIGURE_LABEL_SIZE, "%s%s%s%s%s",
                   profiled ? gm_profile_name(figure->profile) : "", profiled ? " " : "",
                   gm_figure_kind_name(figure->kind), figure->name[0] != '\0' ? " " : "",
                   figure->name);
    return out;
}

/* The factor of a unit's prefix for a value: 1e-9 with "G", 1e6 with "u". */
static double prefix_of(enum gm_figure_kind kind, double value, const char **prefix)
{
    static const char *const larger[] = {"", "k", "M", "G", "T", "P", "E"};
    static const char *const smaller[] = {"", "m", "u", "n"};
    bool time = gm_figure_is_time(kind);
    double factor = 1;
    size_t step = 0;
    if (time) {
        for (; value * factor < 0.9995 && step + 1 < sizeof smaller / sizeof *smaller; step++)
            factor *= 1e3;
    } else {
        for (; value * factor >= 999.5 && step + 1 < sizeof larger / sizeof *larger; step++)
            factor *= 1e-3;
    }
    *prefix = time ? smaller[step] : larger[step];
    return factor;
}

static int decimals_of(double value)
{
    return value < 9.995 ? 2 : value < 99.95 ? 1 : 0;
}

char *gm_figure_text(char out[GM_FIGURE_TEXT_SIZE], enum gm_figure_kind kind, double value)
{
    const char *prefix;
    double shown = value * prefix_of(kind, value, &prefix);
    (void)snprintf(out, GM_FIGURE_TEXT_SIZE, "%.*f %s%s", decimals_of(shown), shown, prefix,
                   gm_figure_unit(kind));
    return out;
}

char *gm_figure_number(char out[GM_FIGURE_TEXT_SIZE], enum gm_figure_kind kind, double value,
                       double beside)
{
    const char *prefix;
    double factor = prefix_of(kind, beside, &prefix);
    (void)snprintf(out, GM_FIGURE_TEXT_SIZE, "%.*f", decimals_of(beside * factor), value * factor);
    return out;
}

bool gm_figure_same(const struct gm_figure *a, const struct gm_figure *b)
{
    return a->kind == b->kind && a->profile == b->profile && strcmp(a->name, b->name) == 0;
}

struct gm_figure_change gm_figure_compare(const struct gm_figure *before,
                                          const struct gm_figure *now)
{
    struct gm_figure_spread old = gm_figure_spread(before), fresh = gm_figure_spread(now);
    bool time = gm_figure_is_time(now->kind);
    return (struct gm_figure_change){
        .factor = time ? old.median / fresh.median : fresh.median / old.median,
        .beyond = fresh.low > old.high || fresh.high < old.low,
    };
}
