#include "features/billing/earnings_view.h"

#include <stdio.h>
#include <string.h>

#include "features/call/json.h"
#include "foundations/base/text.h"

enum { TEXT_SIZE = GM_ERROR_TEXT_SIZE + 256, MINUTES = 0, HOURS = 1, DAYS = 2 };

static json_t *amount_json(uint64_t nano)
{
    char text[GM_TEXT_CREDITS_CHARS];
    return json_string(gm_text_from_credits(text, nano));
}

static json_t *series_json(const struct gm_earned *earned, size_t number)
{
    const struct gm_income_series series = gm_income_series[number];
    const json_int_t newest = (json_int_t)(earned->unix_s / series.period_s % INT32_MAX);
    json_t *points = json_array();
    for (uint32_t age = series.count; age-- > 0;)
        (void)json_array_append_new(points,
                                    json_pack("[I, o]", (newest - age) * series.period_s,
                                              amount_json(earned->periods[series.first + age])));
    return points;
}

static json_t *figures_caveat_json(const struct gm_earned *earned, const char *trouble)
{
    char note[TEXT_SIZE] = "", when[GM_TEXT_TIME_CHARS];
    if (earned == NULL)
        (void)snprintf(note, sizeof note, "not known, because only the broker has the figures: %s",
                       trouble);
    else if (trouble[0] != '\0')
        (void)snprintf(note, sizeof note, "these are the broker's figures of %s: %s",
                       gm_text_from_time(when, earned->unix_s), trouble);
    return gm_json_text(note, strlen(note));
}

json_t *gm_earnings_json(const struct gm_earned *earned, const char *trouble)
{
    if (earned == NULL)
        return json_pack("{s:b, s:o}", "known", 0, "note", figures_caveat_json(NULL, trouble));
    return json_pack(
        "{s:b, s:o, s:o, s:o, s:I, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:I, s:o, s:o}",
        "known", 1, "note", figures_caveat_json(earned, trouble), "time",
        json_integer((json_int_t)earned->unix_s), "currency",
        gm_json_text(earned->currency, strlen(earned->currency)), "fee_ppm",
        (json_int_t)earned->fee_ppm, "last_hour",
        amount_json(gm_earned_series_nano(earned, MINUTES)), "last_day",
        amount_json(gm_earned_series_nano(earned, HOURS)), "total", amount_json(earned->total_nano),
        "fee", amount_json(earned->fee_nano), "escrow", amount_json(earned->held_nano), "net",
        amount_json(gm_earned_net(earned)), "minutes", series_json(earned, MINUTES), "hours",
        series_json(earned, HOURS), "days", series_json(earned, DAYS), "disputes",
        (json_int_t)earned->disputes, "disputed", amount_json(earned->disputed_nano),
        "dispute_deadline",
        earned->deadline_unix_s != 0 ? json_integer((json_int_t)earned->deadline_unix_s)
                                     : json_null());
}

/* Formats the amount in the field `name` with its currency, or returns NULL if there is none. */
static const char *amount_field_format(char out[static GM_MONEY_CHARS], const json_t *earnings,
                                       const char *name)
{
    const char *text = json_string_value(json_object_get(earnings, name));
    uint64_t nano;
    if (text == NULL || gm_text_credits(name, text, &nano, NULL) != GM_OK)
        return NULL;
    return gm_money_text(out, nano, json_string_value(json_object_get(earnings, "currency")));
}

void gm_earnings_disputed_row_emit(const json_t *earnings,
                                   void (*row)(void *ctx, const char *name, const char *text),
                                   void *ctx)
{
    char text[TEXT_SIZE], held[GM_MONEY_CHARS], when[GM_TEXT_TIME_CHARS];
    const uint64_t count = (uint64_t)json_integer_value(json_object_get(earnings, "disputes"));
    const json_t *deadline = json_object_get(earnings, "dispute_deadline");
    if (count == 0 || amount_field_format(held, earnings, "disputed") == NULL)
        return;
    (void)snprintf(text, sizeof text, "%s in %llu dispute%s", held, (unsigned long long)count,
                   gm_text_s(count));
    if (json_is_integer(deadline))
        gm_text_append(text, sizeof text,
                       "; to keep that and its standing, the worker must be there to answer by %s",
                       gm_text_from_time(when, (uint64_t)json_integer_value(deadline)));
    row(ctx, "held", text);
}

void gm_earnings_rows_emit(const json_t *earnings,
                           void (*row)(void *ctx, const char *name, const char *text), void *ctx)
{
    char text[TEXT_SIZE], total[GM_MONEY_CHARS], a[GM_MONEY_CHARS], b[GM_MONEY_CHARS];
    const char *note = json_string_value(json_object_get(earnings, "note"));
    const double percent = (double)json_integer_value(json_object_get(earnings, "fee_ppm")) / 1e4;
    const bool known = amount_field_format(total, earnings, "total") != NULL;
    if (json_is_true(json_object_get(earnings, "free")))
        return;
    if (known) {
        const int length = snprintf(text, sizeof text, "%s in all", total);
        if (amount_field_format(a, earnings, "last_hour") != NULL &&
            amount_field_format(b, earnings, "last_day") != NULL)
            (void)snprintf(text + length, sizeof text - (size_t)length,
                           ", %s in the last hour, %s in the last 24 hours", a, b);
        row(ctx, "earned", text);
    }
    if (note != NULL && note[0] != '\0')
        row(ctx, known ? "" : "earned", note);
    gm_earnings_disputed_row_emit(earnings, row, ctx);
    if (!known || strncmp(total, "0 ", 2) == 0)
        return;
    if (amount_field_format(a, earnings, "net") != NULL &&
        amount_field_format(b, earnings, "fee") != NULL)
        (void)snprintf(text, sizeof text, "%g%% of new work; fees leave you %s; taken so far: %s",
                       percent, a, b);
    else
        (void)snprintf(text, sizeof text, "%g%% of new work", percent);
    row(ctx, "fee", text);
    if (amount_field_format(a, earnings, "escrow") != NULL) {
        (void)snprintf(text, sizeof text, "%s, released less the fee after about 7 days at most",
                       a);
        row(ctx, "escrow", text);
    }
}
