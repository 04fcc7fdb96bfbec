#include "roles/limits/traffic.h"

#include <stddef.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "foundations/base/text.h"

enum {
    OVERHEAD_PART = 20,             /* TCP/IP adds about 5 % */
    UPLOAD_BYTES_PER_S_MIN = 32000, /* the slowest upload that brokers wait for */
    DECLINES_MAX = 3,
    /* After this pause, the worker asks again, since the broker may have smaller jobs by then. */
    DECLINED_REST_MS = 3600000,
};

static const double BYTES_MAX = 1e18;

/* ---- units ---- */

/* Parses a number with an optional unit prefix, such as "2.5 Mi", and points *rest at what follows.
   Returns a negative value if the text is not of that form. */
static double amount_read(const char *text, const char **rest)
{
    static const char prefixes[] = "kKmMgGtT";
    const char *at = text;
    double amount = 0, divisor = 1;
    for (; *at >= '0' && *at <= '9'; at++)
        amount = amount * 10 + (*at - '0');
    if (at != text && *at == '.') {
        for (at++; *at >= '0' && *at <= '9'; at++) {
            amount = amount * 10 + (*at - '0');
            divisor *= 10;
        }
    }
    const bool has_digits = at != text;
    at += *at == ' ';
    const char *prefix = *at != '\0' ? strchr(prefixes, *at) : NULL;
    const bool binary = prefix != NULL && at[1] == 'i';
    for (ptrdiff_t i = 0; prefix != NULL && i <= (prefix - prefixes) / 2; i++)
        amount *= binary ? 1024 : 1000;
    *rest = at + (prefix != NULL) + binary;
    return has_digits && amount / divisor <= BYTES_MAX ? amount / divisor : -1;
}

/* A bare "M" or "Mb" is refused: people mean bits by it as often as bytes. */
enum gm_status gm_traffic_rate_parse(const char *what, const char *text, uint64_t *out_bytes_per_s,
                                     struct gm_error *err)
{
    const char *unit;
    const double amount = amount_read(text, &unit);
    const bool bytes =
        strcmp(unit, "B") == 0 || strcmp(unit, "B/s") == 0 || strcmp(unit, "Bps") == 0;
    const bool bits = strcasecmp(unit, "bit") == 0 || strcasecmp(unit, "bit/s") == 0 ||
                      strcmp(unit, "bps") == 0 || strcmp(unit, "b/s") == 0;
    if (amount < 0 || (amount > 0 && !bytes && !bits))
        return gm_error_set(err, GM_USAGE, "%s: \"%s\" is not a rate such as 20Mbit, 2.5MB or 2MiB",
                            what, text);
    *out_bytes_per_s = (uint64_t)(bits ? amount / 8 : amount);
    if (amount > 0 && *out_bytes_per_s < UPLOAD_BYTES_PER_S_MIN)
        return gm_error_set(err, GM_USAGE, "%s: %s is too slow for any task; the least is 256kbit",
                            what, text);
    return GM_OK;
}

enum gm_status gm_traffic_size_parse(const char *what, const char *text, uint64_t *out_bytes,
                                     struct gm_error *err)
{
    const char *unit;
    const double amount = amount_read(text, &unit);
    if (amount < 0 || (amount > 0 && (amount < 1 || strcmp(unit, "B") != 0)))
        return gm_error_set(err, GM_USAGE,
                            "%s: \"%s\" is not a size such as 500GB, 1.2TB or 100GiB", what, text);
    *out_bytes = (uint64_t)amount;
    return GM_OK;
}

static char *decimal_text(char out[static GM_TRAFFIC_CHARS], double amount, const char *unit)
{
    static const char *const prefixes[] = {"", "k", "M", "G", "T", "P", "E"};
    size_t i = 0;
    for (; amount >= 999.5 && i + 1 < sizeof prefixes / sizeof *prefixes; i++)
        amount /= 1000;
    const int decimals = i == 0 || amount >= 99.95 ? 0 : amount >= 9.995 ? 1 : 2;
    (void)snprintf(out, GM_TRAFFIC_CHARS, "%.*f %s%s", decimals, amount, prefixes[i], unit);
    return out;
}

char *gm_traffic_size_text(char out[static GM_TRAFFIC_CHARS], uint64_t bytes)
{
    return decimal_text(out, (double)bytes, "B");
}

char *gm_traffic_rate_text(char out[static GM_TRAFFIC_CHARS], uint64_t bytes_per_s)
{
    return decimal_text(out, (double)bytes_per_s * 8, "bit/s");
}

/* ---- the billing month ---- */

enum { CLOCK_SET_S = 1798761600 }; /* 2027-01-01; no working clock shows an earlier time */
enum { DAY_S = 86400, MONTH_S = 31 * DAY_S, DATE_CHARS = sizeof "2027-01-01" - 1 };

char *gm_traffic_day_text(char out[static GM_TRAFFIC_CHARS], uint64_t unix_s)
{
    char time[GM_TEXT_TIME_CHARS];
    (void)snprintf(out, GM_TRAFFIC_CHARS, "%.*s", DATE_CHARS, gm_text_from_time(time, unix_s));
    return out;
}

static uint32_t day_of_month(uint64_t unix_s)
{
    char date[GM_TRAFFIC_CHARS] = "";
    const char *day = gm_traffic_day_text(date, unix_s) + DATE_CHARS - 2;
    return (uint32_t)(10 * (day[0] - '0') + day[1] - '0');
}

uint64_t gm_traffic_reset_s(uint32_t reset_day, uint64_t unix_s)
{
    uint64_t midnight_s = unix_s - unix_s % DAY_S + DAY_S;
    for (int days = 1; days < 31; days++, midnight_s += DAY_S) {
        const uint32_t day = day_of_month(midnight_s);
        if (day == reset_day || (day < reset_day && day_of_month(midnight_s + DAY_S) == 1))
            break;
    }
    return midnight_s;
}

void gm_traffic_count(struct gm_traffic_month *month, uint32_t reset_day, uint64_t unix_s,
                      uint64_t up_bytes, uint64_t down_bytes)
{
    /* A stored date more than a month in the future came from a wrong clock and is replaced, unless
       the current clock is itself unset. */
    if (unix_s >= CLOCK_SET_S && month->counted_s > unix_s + MONTH_S)
        month->counted_s = unix_s;
    if (unix_s > month->counted_s) {
        if (unix_s >= gm_traffic_reset_s(reset_day, month->counted_s))
            month->up_bytes = month->down_bytes = 0;
        month->counted_s = unix_s;
    }
    month->up_bytes += up_bytes;
    month->down_bytes += down_bytes;
}

uint64_t gm_traffic_billed_bytes(uint64_t bytes)
{
    return bytes + bytes / OVERHEAD_PART;
}

uint64_t gm_traffic_left_bytes(const struct gm_traffic_caps *caps,
                               const struct gm_traffic_month *month)
{
    const uint64_t used_bytes = month->up_bytes + month->down_bytes;
    if (caps->month_bytes == 0)
        return UINT64_MAX;
    return used_bytes < caps->month_bytes
               ? (caps->month_bytes - used_bytes) / (OVERHEAD_PART + 1) * OVERHEAD_PART
               : 0;
}

bool gm_traffic_has_recent_decline(const struct gm_traffic_demand *demand)
{
    return demand->declined_count > 0 && demand->declined_ms < DECLINED_REST_MS;
}

bool gm_traffic_keeps_declining(const struct gm_traffic_demand *demand)
{
    return demand->declined_count >= DECLINES_MAX && gm_traffic_has_recent_decline(demand);
}

uint32_t gm_traffic_next_declined_count(const struct gm_traffic_demand *demand)
{
    return demand->declined_ms < DECLINED_REST_MS ? demand->declined_count + 1 : 1;
}

bool gm_traffic_forbids_lease(const struct gm_traffic_caps *caps,
                              const struct gm_traffic_month *month,
                              const struct gm_traffic_demand *demand,
                              char why[static GM_LIMITS_WHY_SIZE])
{
    char size[GM_TRAFFIC_CHARS], day[GM_TRAFFIC_CHARS];
    const uint64_t left_bytes = gm_traffic_left_bytes(caps, month);
    const bool spent = left_bytes < demand->least_bytes;
    const bool declines = gm_traffic_keeps_declining(demand) && left_bytes < demand->declined_bytes;
    why[0] = '\0';
    if (!spent && !declines)
        return false;
    (void)gm_traffic_day_text(day, gm_traffic_reset_s(caps->reset_day, month->counted_s));
    if (spent)
        (void)snprintf(why, GM_LIMITS_WHY_SIZE,
                       "too little is left of the monthly traffic cap of %s; resumes on %s",
                       gm_traffic_size_text(size, caps->month_bytes), day);
    else
        (void)snprintf(why, GM_LIMITS_WHY_SIZE,
                       "the broker's tasks need %.10s of traffic, more than the monthly cap leaves "
                       "until %.10s; looks for smaller ones every hour",
                       gm_traffic_size_text(size, gm_traffic_billed_bytes(demand->declined_bytes)),
                       day);
    return true;
}
