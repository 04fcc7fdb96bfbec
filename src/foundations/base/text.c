#include "foundations/base/text.h"

#include <stdarg.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"

struct unit {
    const char *name;
    uint64_t factor;
};

/* The digits at the start; the rest of the text in *rest. */
static bool digits_read(const char *text, uint64_t *value, const char **rest)
{
    const char *at = text;
    *value = 0;
    while (*at >= '0' && *at <= '9') {
        if (!gm_u64_mul(*value, 10, value) || !gm_u64_add(*value, (uint64_t)(*at - '0'), value))
            return false;
        at++;
    }
    *rest = at;
    return at != text;
}

enum gm_status gm_text_u64(const char *what, const char *text, uint64_t min, uint64_t max,
                           uint64_t *out, struct gm_error *err)
{
    uint64_t value;
    const char *rest;
    if (!digits_read(text, &value, &rest) || *rest != '\0' || value < min || value > max)
        return gm_error_set(err, GM_USAGE, "%s: \"%s\" is not an integer from %llu to %llu", what,
                            text, (unsigned long long)min, (unsigned long long)max);
    *out = value;
    return GM_OK;
}

static bool unit_read(const char *text, const struct unit *units, size_t unit_count, uint64_t *out)
{
    uint64_t value;
    const char *rest;
    if (!digits_read(text, &value, &rest))
        return false;
    for (size_t i = 0; i < unit_count; i++) {
        if (strcmp(rest, units[i].name) == 0)
            return gm_u64_mul(value, units[i].factor, out);
    }
    return false;
}

enum gm_status gm_text_size(const char *what, const char *text, uint64_t *out_bytes,
                            struct gm_error *err)
{
    static const struct unit units[] = {
        {"", 1},
        {"B", 1},
        {"KiB", 1ull << 10},
        {"MiB", 1ull << 20},
        {"GiB", 1ull << 30},
        {"TiB", 1ull << 40},
        {"kB", 1000},
        {"MB", 1000000},
        {"GB", 1000000000},
        {"TB", 1000000000000},
    };
    if (!unit_read(text, units, sizeof units / sizeof *units, out_bytes))
        return gm_error_set(err, GM_USAGE,
                            "%s: \"%s\" is not a size such as 512MiB or 8GiB "
                            "(B, KiB, MiB, GiB, TiB, or kB, MB, GB, TB)",
                            what, text);
    return GM_OK;
}

enum gm_status gm_text_bandwidth(const char *what, const char *text, uint64_t *out_bytes,
                                 struct gm_error *err)
{
    static const struct unit units[] = {{"kbit", 125}, {"Mbit", 125000}, {"Gbit", 125000000}};
    if (unit_read(text, units, sizeof units / sizeof *units, out_bytes) ||
        gm_text_size(what, text, out_bytes, NULL) == GM_OK)
        return GM_OK;
    return gm_error_set(err, GM_USAGE,
                        "%s: \"%s\" is not a bandwidth per second such as 5MiB or 20Mbit", what,
                        text);
}

enum gm_status gm_text_duration(const char *what, const char *text, uint64_t *out_ms,
                                struct gm_error *err)
{
    static const struct unit units[] = {
        {"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000},
    };
    if (strcmp(text, "0") == 0) {
        *out_ms = 0;
        return GM_OK;
    }
    if (!unit_read(text, units, sizeof units / sizeof *units, out_ms))
        return gm_error_set(err, GM_USAGE,
                            "%s: \"%s\" is not a duration such as 90s or 5m (ms, s, m, h, d)", what,
                            text);
    return GM_OK;
}

enum { CREDIT_DECIMALS = 9 };
static const uint64_t CREDIT_NANO = 1000000000;

enum gm_status gm_text_credits(const char *what, const char *text, uint64_t *out_nano,
                               struct gm_error *err)
{
    uint64_t part = 0;
    int decimals = 0;
    const char *at;
    bool valid = digits_read(text, out_nano, &at) && gm_u64_mul(*out_nano, CREDIT_NANO, out_nano);
    if (valid && *at == '.') {
        for (at++; *at >= '0' && *at <= '9' && decimals < CREDIT_DECIMALS; at++, decimals++)
            part = part * 10 + (uint64_t)(*at - '0');
        valid = decimals > 0;
        for (int i = decimals; i < CREDIT_DECIMALS; i++)
            part *= 10;
    }
    if (!valid || *at != '\0' || !gm_u64_add(*out_nano, part, out_nano) || *out_nano > INT64_MAX)
        return gm_error_set(
            err, GM_USAGE,
            "%s: \"%s\" is not a number of credits such as 40 or 0.02 (with up to %d decimals)",
            what, text, CREDIT_DECIMALS);
    return GM_OK;
}

/* The largest of the units, each `step` times the one before, in which the value is not below one:
   three digits. The bounds are where the printed number would round up to a digit more. */
static char *scaled(char out[GM_TEXT_SIZE_CHARS], double value, double step,
                    const char *const *names, size_t name_count)
{
    size_t unit = 0;
    while (value >= (unit == 0 ? step : step - 0.5) && unit + 1 < name_count) {
        value /= step;
        unit++;
    }
    int decimals = unit == 0 || value >= 99.95 ? 0 : value >= 9.995 ? 1 : 2;
    (void)snprintf(out, GM_TEXT_SIZE_CHARS, "%.*f%s", decimals, value, names[unit]);
    return out;
}

char *gm_text_from_size(char out[GM_TEXT_SIZE_CHARS], uint64_t size_bytes)
{
    static const char *const names[] = {" B", " KiB", " MiB", " GiB", " TiB", " PiB", " EiB"};
    return scaled(out, (double)size_bytes, 1024, names, sizeof names / sizeof *names);
}

char *gm_text_from_count(char out[GM_TEXT_SIZE_CHARS], uint64_t count)
{
    static const char *const names[] = {"",          " thousand",    " million",    " billion",
                                        " trillion", " quadrillion", " quintillion"};
    return scaled(out, (double)count, 1000, names, sizeof names / sizeof *names);
}

char *gm_text_from_seconds(char out[GM_TEXT_SIZE_CHARS], double seconds)
{
    static const struct unit units[] = {{"s", 1}, {"min", 60}, {"h", 3600}, {"d", 86400}};
    size_t unit = 0;
    /* From two of a unit on: a whole number of it says enough. */
    while (unit + 1 < sizeof units / sizeof *units && seconds >= 2 * (double)units[unit + 1].factor)
        unit++;
    (void)snprintf(out, GM_TEXT_SIZE_CHARS, "%.0f %s", seconds / (double)units[unit].factor,
                   units[unit].name);
    return out;
}

char *gm_text_from_nano(char out[GM_TEXT_SIZE_CHARS], int64_t nano)
{
    uint64_t size = nano < 0 ? 0 - (uint64_t)nano : (uint64_t)nano;
    (void)snprintf(out, GM_TEXT_SIZE_CHARS, "%s%llu.%09llu", nano < 0 ? "-" : "",
                   (unsigned long long)(size / 1000000000),
                   (unsigned long long)(size % 1000000000));
    return out;
}

char *gm_text_from_day(char out[GM_TEXT_SIZE_CHARS], uint64_t day)
{
    struct tm calendar;
    time_t when = (time_t)day * 86400;
    if (!gm_calendar_utc(when, &calendar) ||
        strftime(out, GM_TEXT_SIZE_CHARS, "%Y-%m-%d", &calendar) == 0)
        (void)snprintf(out, GM_TEXT_SIZE_CHARS, "day %llu", (unsigned long long)day);
    return out;
}

char *gm_text_from_time(char out[GM_TEXT_TIME_CHARS], uint64_t unix_s)
{
    struct tm calendar;
    time_t when = (time_t)unix_s;
    if (unix_s > INT64_MAX || !gm_calendar_utc(when, &calendar) ||
        strftime(out, GM_TEXT_TIME_CHARS, "%Y-%m-%dT%H:%M:%SZ", &calendar) == 0)
        (void)snprintf(out, GM_TEXT_TIME_CHARS, "%llu", (unsigned long long)unix_s);
    return out;
}

char *gm_text_from_credits(char out[GM_TEXT_CREDITS_CHARS], uint64_t nano)
{
    size_t length = strlen(gm_text_from_nano(out, (int64_t)nano));
    while (out[length - 1] == '0')
        out[--length] = '\0';
    if (out[length - 1] == '.')
        out[length - 1] = '\0';
    return out;
}

const char *gm_text_s(uint64_t count)
{
    return count == 1 ? "" : "s";
}

const char *gm_text_word_find(const char *list, const char *word)
{
    for (size_t length; *list != '\0'; list += length + (list[length] == ' ')) {
        length = strcspn(list, " ");
        if (length == strlen(word) && memcmp(list, word, length) == 0)
            return list;
    }
    return NULL;
}

void gm_text_append(char *out, size_t size_bytes, const char *format, ...)
{
    const size_t length = strlen(out);
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(out + length, size_bytes - length, format, arguments);
    va_end(arguments);
}

char *gm_text_cut(char **rest, char separator)
{
    char *part = *rest;
    *rest = part != NULL ? strchr(part, separator) : NULL;
    if (*rest != NULL)
        *(*rest)++ = '\0';
    return part;
}
