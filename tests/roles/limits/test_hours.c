/* Tests the weekly schedule (--schedule) of the hours in which a worker may run. */
#include "gm_test.h"
#include "roles/limits/hours.h"

static uint32_t week_minute(uint32_t day, uint32_t hour, uint32_t minute)
{
    return (day * 24 + hour) * 60 + minute;
}

/* Returns for how many minutes from `minute` on the schedule allows work, or, negated, for how many
   it forbids work. */
static int32_t signed_minutes_left(const char *text, uint32_t minute)
{
    struct gm_hours hours;
    struct gm_error err;
    bool open;
    cr_assert_eq(gm_hours_parse("--schedule", text, &hours, &err), GM_OK, "%s", err.text);
    const int32_t minutes = (int32_t)gm_hours_minutes_until_change(&hours, minute, &open);
    return open ? minutes : -minutes;
}

Test(hours, nights_reach_into_the_next_day_and_whole_days_join_them)
{
    const char *text = "Mon-Fri 22:00-07:00, Sat, Sun";
    cr_assert_eq(signed_minutes_left(text, week_minute(0, 21, 59)), -1);
    cr_assert_eq(signed_minutes_left(text, week_minute(0, 22, 0)), 9 * 60);
    cr_assert_eq(signed_minutes_left(text, week_minute(1, 6, 59)), 1);
    cr_assert_eq(signed_minutes_left(text, week_minute(1, 7, 0)), -15 * 60);
    cr_assert_eq(signed_minutes_left(text, week_minute(4, 22, 0)), 50 * 60,
                 "Friday's night, Saturday and Sunday");
    cr_assert_eq(signed_minutes_left(text, week_minute(0, 0, 0)), -22 * 60,
                 "Sunday's is over at midnight");
    cr_assert_eq(signed_minutes_left("Sun 23:00-01:00", week_minute(0, 0, 30)), 30,
                 "the week is a ring");
}

Test(hours, hours_alone_are_those_of_every_day_and_days_may_wrap)
{
    cr_assert_eq(signed_minutes_left("12:00-13:30", week_minute(3, 12, 15)), 75);
    cr_assert_eq(signed_minutes_left("Sat-Mon", week_minute(5, 0, 0)), 3 * 24 * 60);
    cr_assert_eq(signed_minutes_left("Sat-Mon", week_minute(1, 0, 0)), -4 * 24 * 60);
    cr_assert_eq(signed_minutes_left("00:00-24:00", week_minute(6, 5, 0)), GM_WEEK_MINUTES);
    cr_assert_eq(signed_minutes_left("Mon-Sun", week_minute(6, 5, 0)), GM_WEEK_MINUTES);
}

Test(hours, a_time_of_day_is_two_pairs_of_digits)
{
    uint32_t time_s;
    cr_assert_eq(gm_hours_time_parse("--until", "07:05", &time_s, NULL), GM_OK);
    cr_assert_eq(time_s, 7 * 3600 + 5 * 60);
    cr_assert_eq(gm_hours_time_parse("--until", "7:05", &time_s, NULL), GM_USAGE);
    cr_assert_eq(gm_hours_time_parse("--until", "07:05h", &time_s, NULL), GM_USAGE);
}

Test(hours, what_is_no_schedule_is_refused)
{
    static const char *const texts[] = {"",           ",",           "Mon,",        "Mon-",
                                        "Monday",     "22:00",       "22:00-",      "22-07",
                                        "25:00-1:00", "24:01-01:00", "10:00-10:00", "Mon 10:00",
                                        "Mon Tue",    "10:60-11:00", "mon",         "Mon-Fri;Sat"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        struct gm_hours hours;
        struct gm_error err;
        cr_assert_eq(gm_hours_parse("--schedule", texts[i], &hours, &err), GM_USAGE, "%s",
                     texts[i]);
        cr_assert_not_null(strstr(err.text, "--schedule: "));
    }
}

/* ---- the wait until the local clock next shows a given time ---- */

enum { HOUR_S = 3600 };

/* These fake local clocks show 0:00 at Unix time 0, and have a daylight-saving change: in spring
   from 2:00 to 3:00, and in autumn from 3:00 back to 2:00. */
static uint32_t spring_clock_s(uint64_t unix_s)
{
    return (uint32_t)(unix_s < 2 * HOUR_S ? unix_s : unix_s + HOUR_S);
}

static uint32_t autumn_clock_s(uint64_t unix_s)
{
    return (uint32_t)(unix_s < 3 * HOUR_S ? unix_s : unix_s - HOUR_S);
}

Test(hours, until_follows_the_local_clock_through_its_changes)
{
    cr_assert_eq(gm_hours_until_s(HOUR_S, 10, spring_clock_s), HOUR_S - 10);
    cr_assert_eq(gm_hours_until_s(13 * HOUR_S, 10, spring_clock_s), 12 * HOUR_S - 10);
    cr_assert_eq(gm_hours_until_s(13 * HOUR_S, 10, autumn_clock_s), 14 * HOUR_S - 10);
    /* 2:30 never comes in spring, and comes twice in autumn. */
    cr_assert_eq(gm_hours_until_s(5 * HOUR_S / 2, 0, spring_clock_s), 2 * HOUR_S);
    cr_assert_eq(gm_hours_until_s(5 * HOUR_S / 2, 0, autumn_clock_s), 5 * HOUR_S / 2);
    /* The time that the clock shows now is next shown tomorrow. */
    cr_assert_eq(gm_hours_until_s(0, 0, spring_clock_s), 23 * HOUR_S);
    cr_assert_eq(gm_hours_until_s(0, 59, autumn_clock_s), 25 * HOUR_S - 59);
}
