#include "roles/limits/hours.h"

#include <string.h>

enum { DAY_MINUTES = 24 * 60, DAYS = 7 };

struct span {
    uint32_t first_day, last_day;
    uint32_t from, to; /* minutes since midnight */
};

static void blanks_skip(const char **at)
{
    while (**at == ' ')
        (*at)++;
}

static bool day_read(const char **at, uint32_t *out)
{
    static const char names[DAYS][4] = {"Mon", "Tue", "Wed", "Thu", "Fri", "Sat", "Sun"};
    for (uint32_t i = 0; i < DAYS; i++) {
        if (strncmp(*at, names[i], 3) == 0) {
            *out = i;
            *at += 3;
            return true;
        }
    }
    return false;
}

/* Reads two decimal digits, and fails unless their value is below `end`. */
static bool two_digits_read(const char **at, uint32_t end, uint32_t *out)
{
    for (int i = 0; i < 2; i++) {
        if ((*at)[i] < '0' || (*at)[i] > '9')
            return false;
    }
    *out = (uint32_t)((*at)[0] - '0') * 10 + (uint32_t)((*at)[1] - '0');
    *at += 2;
    return *out < end;
}

static bool time_read(const char **at, uint32_t *out)
{
    uint32_t hour, minute;
    if (!two_digits_read(at, 25, &hour) || *(*at)++ != ':' || !two_digits_read(at, 60, &minute))
        return false;
    *out = hour * 60 + minute;
    return *out <= DAY_MINUTES;
}

/* Reads one span of a schedule: days ("Mon-Fri"), hours ("22:00-07:00"), or both. */
static bool span_read(const char **at, struct span *out)
{
    *out = (struct span){.last_day = DAYS - 1, .to = DAY_MINUTES};
    const bool days = day_read(at, &out->first_day);
    if (days) {
        out->last_day = out->first_day;
        if (**at == '-' && (++*at, !day_read(at, &out->last_day)))
            return false;
        blanks_skip(at);
        if (**at == '\0' || **at == ',')
            return true;
    }
    return time_read(at, &out->from) && *(*at)++ == '-' && time_read(at, &out->to) &&
           out->from != out->to;
}

static void span_add(const struct span *span, struct gm_hours *out)
{
    const uint32_t length =
        span->to > span->from ? span->to - span->from : span->to + DAY_MINUTES - span->from;
    const uint32_t days = (span->last_day + DAYS - span->first_day) % DAYS + 1;
    for (uint32_t day = 0; day < days; day++) {
        const uint32_t first = (span->first_day + day) * DAY_MINUTES + span->from;
        for (uint32_t i = first; i < first + length; i++)
            out->minutes[i % GM_WEEK_MINUTES / 8] |= (uint8_t)(1 << i % 8);
    }
}

enum gm_status gm_hours_parse(const char *what, const char *text, struct gm_hours *out,
                              struct gm_error *err)
{
    const char *at = text;
    struct span span;
    *out = (struct gm_hours){{0}};
    for (;;) {
        blanks_skip(&at);
        if (!span_read(&at, &span))
            break;
        span_add(&span, out);
        blanks_skip(&at);
        if (*at == '\0')
            return GM_OK;
        if (*at++ != ',')
            break;
    }
    return gm_error_set(err, GM_USAGE,
                        "%s: \"%s\" is not a schedule such as \"Mon-Fri 22:00-07:00, Sat, Sun\"",
                        what, text);
}

enum gm_status gm_hours_time_parse(const char *what, const char *text, uint32_t *out_s,
                                   struct gm_error *err)
{
    const char *at = text;
    uint32_t minute;
    if (!time_read(&at, &minute) || *at != '\0')
        return gm_error_set(err, GM_USAGE, "%s: \"%s\" is not a time of day such as 07:00", what,
                            text);
    *out_s = minute * 60;
    return GM_OK;
}

static bool minute_allows_work(const struct gm_hours *hours, uint32_t minute)
{
    minute %= GM_WEEK_MINUTES;
    return (hours->minutes[minute / 8] >> minute % 8 & 1) != 0;
}

uint32_t gm_hours_minutes_until_change(const struct gm_hours *hours, uint32_t minute, bool *open)
{
    uint32_t count = 1;
    *open = minute_allows_work(hours, minute);
    while (count < GM_WEEK_MINUTES && minute_allows_work(hours, minute + count) == *open)
        count++;
    return count;
}

/* Searches minute by minute for up to two days, since clocks change only at whole minutes and no
   day has more than 26 hours. */
uint64_t gm_hours_until_s(uint32_t day_s, uint64_t unix_s, uint32_t (*week_s)(uint64_t unix_s))
{
    enum { DAY_S = 24 * 3600 };
    uint32_t before_s = week_s(unix_s) % DAY_S;
    uint64_t wait_s = 60 - before_s % 60;
    for (; wait_s < 2 * DAY_S; wait_s += 60) {
        const uint32_t shown_s = week_s(unix_s + wait_s) % DAY_S;
        const uint32_t passed_s = (shown_s + DAY_S - before_s) % DAY_S;
        const uint32_t ahead_s = (day_s + DAY_S - before_s) % DAY_S;
        const bool set_back = passed_s > DAY_S / 2;
        if (shown_s == day_s || (!set_back && ahead_s != 0 && ahead_s <= passed_s))
            break;
        before_s = shown_s;
    }
    return wait_s;
}
