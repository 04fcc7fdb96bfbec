#include "features/lending/day.h"

#include <stdio.h>

#include "foundations/base/json/json_get.h"
#include "foundations/base/mem.h"
#include "foundations/base/text.h"

enum { HOUR_S = 3600, DAY_HOURS = 24, GAP_MS = 10000, OFF_MIN_S = 60, ROW_SIZE = 512 };

static const char *const phrases[][2] = {
    {"computing", "computing"},
    {"idle", "without a task"},
    {"declining", "declining work"},
    {"unreachable", "without its broker"},
    {"outdated", "outdated"},
    {"in-use", "waiting for you to leave"},
    {"paused", "paused"},
    {"off-hours", "outside its hours"},
    {"battery", "on battery"},
    {"yielding", "yielding to programs"},
    {"cooling", "cooling down"},
    {"traffic", "at its traffic cap"},
    {"unreadable", "unable to check a limit"},
    {"resting", "resting"},
    {"waiting", "waiting"},
    {"suspended", "suspended"},
    {"starting", "starting"},
    {"finishing", "finishing"},
};

static uint64_t first_hour(uint64_t now_s)
{
    return gm_u64_max(now_s / HOUR_S, DAY_HOURS) - DAY_HOURS + 1;
}

static json_t *member_ensure(json_t *object, const char *name)
{
    if (!json_is_object(json_object_get(object, name)))
        (void)json_object_set_new(object, name, json_object());
    return json_object_get(object, name);
}

void gm_day_time_add(json_t *day, const char *reason, uint64_t passed_ms, uint64_t now_s)
{
    char now[GM_TEXT_SIZE_CHARS];
    json_t *hours = member_ensure(day, "hours"), *hour;
    const char *name;
    void *next;
    json_object_foreach_safe(hours, next, name, hour)
    {
        uint64_t number;
        if (gm_text_u64("hour", name, first_hour(now_s), now_s / HOUR_S, &number, NULL) != GM_OK)
            (void)json_object_del(hours, name);
    }
    const uint64_t since_s = gm_json_count_get(day, "since");
    if (since_s == 0 || since_s > now_s)
        (void)json_object_set_new(day, "since", json_integer((json_int_t)now_s));
    if (passed_ms > GAP_MS)
        return;
    (void)snprintf(now, sizeof now, "%llu", (unsigned long long)(now_s / HOUR_S));
    hour = member_ensure(hours, now);
    (void)json_object_set_new(hour, reason,
                              json_integer((json_int_t)gm_u64_saturating_add(
                                  gm_json_count_get(hour, reason), passed_ms)));
}

static void share_add(json_t *list, const char *reason, const char *phrase, uint64_t seconds)
{
    char time[GM_TEXT_SIZE_CHARS];
    (void)json_array_append_new(
        list, json_pack("{s:s, s:I, s:s++}", "reason", reason, "seconds", (json_int_t)seconds,
                        "text", gm_text_from_seconds(time, (double)seconds), " ", phrase));
}

json_t *gm_day_json(const json_t *day, uint64_t now_s)
{
    json_t *list = json_array(), *hours = json_object_get(day, "hours"), *hour;
    uint64_t counted_until_s =
        gm_u64_max(gm_json_count_get(day, "since"), first_hour(now_s) * HOUR_S);
    const char *name;
    for (size_t i = 0; i < sizeof phrases / sizeof *phrases; i++) {
        uint64_t sum_ms = 0;
        json_object_foreach(hours, name, hour)
        {
            sum_ms += gm_json_count_get(hour, phrases[i][0]);
        }
        if (sum_ms >= 1000)
            share_add(list, phrases[i][0], phrases[i][1], sum_ms / 1000);
        counted_until_s += sum_ms / 1000;
    }
    if (hours != NULL && counted_until_s + OFF_MIN_S <= now_s)
        share_add(list, "off", "asleep or off", now_s - counted_until_s);
    return list;
}

void gm_day_row_emit(const json_t *list, void (*row)(void *ctx, const char *name, const char *text),
                     void *ctx)
{
    char text[ROW_SIZE] = "";
    for (size_t i = 0; i < json_array_size(list); i++)
        gm_text_append(text, sizeof text, "%s%s", i > 0 ? ", " : "",
                       gm_json_text_get(json_array_get(list, i), "text"));
    if (text[0] != '\0')
        row(ctx, "24 h", text);
}
