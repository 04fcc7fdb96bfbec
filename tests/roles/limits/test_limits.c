/* Tests the state machine that decides when a worker may compute, given its owner's limits and
   commands. */
#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "roles/limits/limits.h"

enum { MINUTE_MS = 60000 };

/* The test fixture, which starts as an idle machine on AC power on Monday at noon. */
struct day {
    struct gm_limits_state state;
    struct gm_limits_readings readings;
    struct gm_limits_order order;
};

static struct day fixture_new(struct gm_limits limits)
{
    return (struct day){
        .state = {.limits = limits},
        .readings = {.now_ms = 1000000,
                     .week_s = 12 * 3600,
                     .untouched = GM_LIMITS_YES,
                     .quiet_ms = 10 * MINUTE_MS,
                     .battery = GM_LIMITS_NO,
                     .others = GM_LIMITS_NO,
                     .rival = GM_LIMITS_NO,
                     .has_temperature = true,
                     .has_power = true,
                     .temperature_mc = 40000,
                     .power_mw = 50000},
    };
}

static void event_send(struct day *day, enum gm_limits_event_kind kind, uint64_t for_ms)
{
    const struct gm_limits_event event = {.kind = kind, .for_ms = for_ms};
    gm_limits_evaluate(&day->state, &event, &day->readings, &day->order);
}

static void time_advance(struct day *day, uint64_t ms)
{
    day->readings.now_ms += ms;
    day->readings.week_s += (uint32_t)(ms / 1000);
    event_send(day, GM_LIMITS_LOOK, 0);
}

static void working_expect(const struct day *day)
{
    cr_assert(!day->order.still && day->order.word == GM_LIMITS_WORK && !day->order.end, "%s",
              day->order.why);
    cr_assert_str_eq(day->order.why, "");
}

static void waiting_expect(const struct day *day, enum gm_limits_word word, const char *why)
{
    cr_assert(day->order.still);
    cr_assert_eq(day->order.word, word);
    cr_assert_not_null(strstr(day->order.why, why), "%s", day->order.why);
}

Test(limits, without_limits_nothing_that_is_seen_or_unknown_keeps_it_from_work)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 0});
    day.readings = (struct gm_limits_readings){.now_ms = 5, .lease_ms = 3600000};
    time_advance(&day, 1);
    working_expect(&day);
}

Test(limits, the_kind_of_a_halt_is_that_of_the_reason_given)
{
    struct day day = fixture_new((struct gm_limits){.scheduled = true, .temperature_mc = 30000});
    cr_assert_eq(gm_hours_parse("", "Mon 11:00-13:00", &day.state.limits.hours, NULL), GM_OK);
    time_advance(&day, 1);
    cr_assert(day.order.cause == GM_LIMITS_FOR_BREAK && strstr(day.order.why, "cooling"));
    time_advance(&day, 90 * MINUTE_MS);
    cr_assert(day.order.cause == GM_LIMITS_FOR_HOURS && strstr(day.order.why, "its hours"));
    event_send(&day, GM_LIMITS_PAUSE, 0);
    cr_assert(day.order.cause == GM_LIMITS_FOR_OWNER && strstr(day.order.why, "paused"));
}

Test(limits, a_key_stops_it_at_once_and_the_task_is_kept_for_a_minute)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 5 * MINUTE_MS});
    time_advance(&day, 0);
    working_expect(&day);
    day.readings.quiet_ms = 0;
    time_advance(&day, 200);
    waiting_expect(&day, GM_LIMITS_LAST, "5 min without input");
    time_advance(&day, MINUTE_MS - 1);
    waiting_expect(&day, GM_LIMITS_LAST, "without input");
    time_advance(&day, 1);
    waiting_expect(&day, GM_LIMITS_GONE, "without input");
    day.readings.quiet_ms = 5 * MINUTE_MS;
    time_advance(&day, 4 * MINUTE_MS);
    working_expect(&day);
}

Test(limits, the_audits_of_a_segment_are_answered_before_the_memory_goes_back)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 0});
    day.readings.has_steps = true;
    event_send(&day, GM_LIMITS_PAUSE, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "paused");
    time_advance(&day, MINUTE_MS);
    cr_assert(day.order.word == GM_LIMITS_GONE && !day.order.still);
    day.readings.has_steps = false;
    time_advance(&day, 200);
    waiting_expect(&day, GM_LIMITS_GONE, "paused");
}

Test(limits, what_cannot_be_read_is_not_guessed)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 1});
    day.readings.untouched = GM_LIMITS_UNKNOWN;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "cannot tell whether somebody is");
    day.readings.untouched = GM_LIMITS_NO;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "its desktop never says");
    day = fixture_new((struct gm_limits){.mains = true});
    day.readings.battery = GM_LIMITS_UNKNOWN;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "cannot tell whether this machine runs on battery");
    day = fixture_new((struct gm_limits){.gpu_alone = true});
    day.readings.others = GM_LIMITS_UNKNOWN;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "cannot tell whether another program");
    day = fixture_new((struct gm_limits){.temperature_mc = 80000});
    day.readings.has_temperature = false;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "cannot read the temperature");
    day = fixture_new((struct gm_limits){.power_mw = 80000});
    day.readings.has_power = false;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "cannot read the power draw");
}

Test(limits, battery_and_other_programs_stop_it)
{
    struct day day = fixture_new((struct gm_limits){.mains = true, .gpu_alone = true});
    time_advance(&day, 0);
    working_expect(&day);
    day.readings.battery = GM_LIMITS_YES;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "on battery");
    day.readings.battery = GM_LIMITS_NO;
    day.readings.others = GM_LIMITS_YES;
    time_advance(&day, 0);
    waiting_expect(&day, GM_LIMITS_LAST, "another program uses the GPU");
}

Test(limits, no_lease_is_asked_for_that_its_hours_would_break)
{
    struct gm_limits limits = {.scheduled = true};
    cr_assert_eq(gm_hours_parse("", "Mon 10:00-13:00", &limits.hours, NULL), GM_OK);
    struct day day = fixture_new(limits);
    day.readings.lease_ms = 10 * MINUTE_MS;
    time_advance(&day, 44 * MINUTE_MS);
    working_expect(&day);
    time_advance(&day, MINUTE_MS);
    cr_assert(day.order.word == GM_LIMITS_LAST && !day.order.still && !day.order.end);
    day.readings.lease_ms = 1000;
    time_advance(&day, 14 * MINUTE_MS);
    working_expect(&day);
    time_advance(&day, MINUTE_MS);
    waiting_expect(&day, GM_LIMITS_LAST, "outside its hours, for 7 d");
}

Test(limits, heat_and_power_make_breaks_in_which_the_task_and_the_turn_are_kept)
{
    struct day day = fixture_new((struct gm_limits){.temperature_mc = 80000});
    day.readings.temperature_mc = 80000;
    time_advance(&day, 1000);
    working_expect(&day);
    day.readings.temperature_mc = 81000;
    time_advance(&day, 1000);
    waiting_expect(&day, GM_LIMITS_WORK, "81 degrees");
    day.readings.temperature_mc = 78000;
    time_advance(&day, 1000);
    waiting_expect(&day, GM_LIMITS_WORK, "78 degrees");
    day.readings.temperature_mc = 77000;
    time_advance(&day, 1000);
    working_expect(&day);
}

/* The simulated device draws 300 W when it computes, and 20 W when it is paused. */
Test(limits, power_is_held_on_average)
{
    struct day day = fixture_new((struct gm_limits){.power_mw = 160000});
    uint64_t taken_mws = 0;
    for (int second = 0; second < 1000; second++) {
        day.readings.power_mw = day.order.still ? 20000 : 300000;
        taken_mws += day.readings.power_mw;
        time_advance(&day, 1000);
        cr_assert_eq(day.order.word, GM_LIMITS_WORK);
    }
    cr_assert(taken_mws / 1000 > 140000 && taken_mws / 1000 < 170000, "%llu mW",
              (unsigned long long)(taken_mws / 1000));
}

/* A power limit forces pauses, and their share of the time is reported. The estimate changes only
   while the worker has work, and returns to 0 once the device stays below the limit. */
Test(limits, how_much_slower_breaks_make_it_is_told)
{
    struct day day = fixture_new((struct gm_limits){.power_mw = 160000});
    uint32_t told = 0, changes = 0;
    day.readings.leased_ms = 1;
    for (int second = 0; second < 3600; second++) {
        day.readings.power_mw = day.order.still ? 20000 : 300000;
        time_advance(&day, 1000);
        changes += day.order.rests_percent != told;
        told = day.order.rests_percent;
    }
    cr_assert(told >= 35 && told <= 60, "it rests for half of its time: %u %%", told);
    cr_assert_le(changes, 10);
    day.readings.power_mw = 20000;
    day.readings.leased_ms = 0;
    time_advance(&day, 60 * MINUTE_MS);
    cr_assert_eq(day.order.rests_percent, told);
    day.readings.leased_ms = 1;
    time_advance(&day, 60 * MINUTE_MS);
    cr_assert_eq(day.order.rests_percent, 0);
}

Test(limits, a_pause_ends_when_it_was_to_end_and_otherwise_never_by_itself)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 0});
    event_send(&day, GM_LIMITS_PAUSE, 2 * 60 * MINUTE_MS);
    waiting_expect(&day, GM_LIMITS_LAST, "paused");
    time_advance(&day, 119 * MINUTE_MS);
    waiting_expect(&day, GM_LIMITS_GONE, "paused");
    time_advance(&day, MINUTE_MS);
    working_expect(&day);
    event_send(&day, GM_LIMITS_PAUSE, 0);
    time_advance(&day, (uint64_t)30 * 24 * 60 * MINUTE_MS);
    waiting_expect(&day, GM_LIMITS_GONE, "paused");
    event_send(&day, GM_LIMITS_RESUME, 0);
    working_expect(&day);
}

Test(limits, the_machine_is_given_back_at_once_when_that_is_said)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 0});
    event_send(&day, GM_LIMITS_GIVE_BACK, 0);
    cr_assert(!day.order.still && day.order.word == GM_LIMITS_REST,
              "what was just computed is answered for");
    event_send(&day, GM_LIMITS_RESUME, 0);
    working_expect(&day);
    event_send(&day, GM_LIMITS_PAUSE, 0);
    event_send(&day, GM_LIMITS_GIVE_BACK, 0);
    waiting_expect(&day, GM_LIMITS_GONE, "paused");
}

Test(limits, who_is_to_end_finishes_its_task_but_for_one_that_stands_still)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 0});
    event_send(&day, GM_LIMITS_FINISH, 0);
    cr_assert(day.order.end && day.order.word == GM_LIMITS_WORK && !day.order.preempted);
    day = fixture_new((struct gm_limits){.idle_ms = 0});
    event_send(&day, GM_LIMITS_PAUSE, 0);
    event_send(&day, GM_LIMITS_LEAVE, 0);
    cr_assert(day.order.end && day.order.word == GM_LIMITS_GONE && !day.order.preempted);
}

/* ---- shutting down as a batch job ---- */

Test(limits, a_task_that_would_outlast_the_grace_goes_back_at_once)
{
    const struct gm_limits limits = {.grace_ms = 30000};
    struct day day = fixture_new(limits);
    day.readings.lease_ms = 50000;
    day.readings.leased_ms = 10000;
    event_send(&day, GM_LIMITS_LEAVE, 0);
    cr_assert(day.order.end && day.order.preempted && day.order.word == GM_LIMITS_REST);
    day = fixture_new(limits);
    day.readings.lease_ms = 50000;
    day.readings.leased_ms = 25000;
    event_send(&day, GM_LIMITS_LEAVE, 0);
    cr_assert(day.order.end && day.order.preempted && day.order.word == GM_LIMITS_WORK);
    day.readings.leased_ms = 60000; /* This lease has already run longer than any earlier one. */
    time_advance(&day, 26000);
    cr_assert_eq(day.order.word, GM_LIMITS_WORK);
    event_send(&day, GM_LIMITS_LEAVE, 0);
    time_advance(&day, 1000);
    cr_assert_eq(day.order.word, GM_LIMITS_REST, "a second word does not lengthen the grace");
}

Test(limits, it_ends_by_the_time_that_was_set_without_a_task_that_would_not)
{
    struct day day = fixture_new((struct gm_limits){.end_ms = 1000000 + 55 * MINUTE_MS});
    day.readings.lease_ms = 4 * MINUTE_MS;
    time_advance(&day, 48 * MINUTE_MS);
    working_expect(&day);
    day.readings.leased_ms = MINUTE_MS;
    time_advance(&day, MINUTE_MS);
    cr_assert(day.order.end && !day.order.preempted && day.order.word == GM_LIMITS_WORK);
    day.readings.leased_ms = 7 * MINUTE_MS;
    time_advance(&day, 6 * MINUTE_MS - 2000);
    cr_assert_eq(day.order.word, GM_LIMITS_REST);
}

Test(limits, the_end_waits_for_a_replica_that_will_be_whole_in_time_but_the_traffic_cap_does_not)
{
    struct day day = fixture_new((struct gm_limits){.end_ms = 1000000 + 55 * MINUTE_MS});
    day.readings.lease_ms = 4 * MINUTE_MS;
    day.readings.leased_ms = MINUTE_MS;
    day.readings.in_replica = true;
    time_advance(&day, 50 * MINUTE_MS);
    cr_assert(!day.order.end && day.order.word == GM_LIMITS_LAST);
    (void)snprintf(day.readings.traffic, sizeof day.readings.traffic, "the cap is reached");
    time_advance(&day, 0);
    cr_assert_eq(day.order.word, GM_LIMITS_REST);
    day.readings.in_replica = false;
    time_advance(&day, 0);
    cr_assert(day.order.end);
}

Test(limits, it_ends_when_there_has_been_no_task_for_as_long_as_was_set)
{
    struct day day = fixture_new((struct gm_limits){.workless_ms = 10 * MINUTE_MS});
    day.readings.workless_ms = 10 * MINUTE_MS - 1;
    time_advance(&day, 0);
    working_expect(&day);
    day.readings.workless_ms++;
    time_advance(&day, 0);
    cr_assert(day.order.end && !day.order.preempted);
}

Test(limits, a_replica_is_due_shortly_before_the_end)
{
    struct day day = fixture_new((struct gm_limits){.end_ms = 1000000 + 55 * MINUTE_MS});
    time_advance(&day, MINUTE_MS);
    cr_assert_eq(day.order.due_ms, 1000000 + 55 * MINUTE_MS - 3000);
    day = fixture_new((struct gm_limits){.end_ms = 0});
    time_advance(&day, MINUTE_MS);
    cr_assert_eq(day.order.due_ms, 0);
}

/* ---- yielding the GPU to the owner's programs ---- */

Test(limits, a_rival_gets_the_device_at_once_and_is_named)
{
    struct day day = fixture_new((struct gm_limits){.yields = true, .idle_ms = MINUTE_MS});
    time_advance(&day, 1);
    working_expect(&day);
    day.readings.rival = GM_LIMITS_YES;
    /* User input alone would let the worker keep its memory for a minute. */
    day.readings.quiet_ms = 0;
    (void)snprintf(day.readings.rival_name, GM_LIMITS_NAME_SIZE, "game");
    time_advance(&day, 1);
    waiting_expect(&day, GM_LIMITS_YIELD, "yields to game");
    day.readings.rival = GM_LIMITS_NO;
    day.readings.quiet_ms = MINUTE_MS;
    time_advance(&day, 1);
    working_expect(&day);
    day.readings.rival = GM_LIMITS_UNKNOWN;
    time_advance(&day, 1);
    waiting_expect(&day, GM_LIMITS_LAST, "--yield");
}

Test(limits, a_yielding_device_may_answer_an_audit_for_a_minute_unless_it_is_hot)
{
    struct day day = fixture_new((struct gm_limits){.yields = true, .temperature_mc = 80000});
    day.readings.leased_ms = 1000;
    day.readings.rival = GM_LIMITS_YES;
    time_advance(&day, 1);
    cr_assert(day.order.word == GM_LIMITS_YIELD && !day.order.still);
    day.readings.temperature_mc = 90000;
    time_advance(&day, 1000);
    waiting_expect(&day, GM_LIMITS_YIELD, "yields to another program");
    day.readings.temperature_mc = 40000;
    time_advance(&day, MINUTE_MS - 1001);
    cr_assert(day.order.word == GM_LIMITS_YIELD && !day.order.still);
    time_advance(&day, 1);
    waiting_expect(&day, GM_LIMITS_YIELD, "yields");
    /* To finish, the worker must run again, since a suspended thread could not exit. */
    event_send(&day, GM_LIMITS_FINISH, 0);
    cr_assert(day.order.word == GM_LIMITS_YIELD && day.order.end && !day.order.still);
}

Test(limits, a_device_that_cannot_be_opened_is_named_and_tried_again)
{
    struct day day = fixture_new((struct gm_limits){.mains = true});
    (void)snprintf(day.readings.failure, GM_LIMITS_WHY_SIZE, "it is busy");
    time_advance(&day, 1);
    cr_assert(day.order.failed && day.order.word == GM_LIMITS_WORK && !day.order.still);
    cr_assert_str_eq(day.order.why, "it is busy");
    cr_assert(
        !gm_limits_stops_without_sensors(&day.state, &(struct gm_limits_event){0}, &day.readings));
    day.readings.battery = GM_LIMITS_YES;
    time_advance(&day, 1);
    waiting_expect(&day, GM_LIMITS_LAST, "on battery");
    cr_assert(!day.order.failed && gm_limits_stops_without_sensors(
                                       &day.state, &(struct gm_limits_event){0}, &day.readings));
}

Test(limits, the_sensors_are_needed_in_the_very_step_that_ends_a_pause)
{
    const struct gm_limits_event look = {GM_LIMITS_LOOK, 0}, resume = {GM_LIMITS_RESUME, 0};
    struct day day = fixture_new((struct gm_limits){.temperature_mc = 80000});
    event_send(&day, GM_LIMITS_PAUSE, MINUTE_MS);
    cr_assert(gm_limits_stops_without_sensors(&day.state, &look, &day.readings));
    cr_assert(!gm_limits_stops_without_sensors(&day.state, &resume, &day.readings));
    day.readings.now_ms += MINUTE_MS;
    cr_assert(!gm_limits_stops_without_sensors(&day.state, &look, &day.readings));
}

/* ---- system suspend ---- */

static bool is_awake_after(struct day *day, uint64_t ms)
{
    time_advance(day, ms);
    return day->order.awake;
}

Test(limits, the_machine_stays_awake_on_mains_until_an_hour_has_passed_without_a_lease)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 0});
    cr_assert(is_awake_after(&day, 1));
    cr_assert(!is_awake_after(&day, 60 * MINUTE_MS));
    day.readings.leased_ms = 1;
    cr_assert(is_awake_after(&day, 1));
    day.readings.battery = GM_LIMITS_YES;
    cr_assert(!is_awake_after(&day, 1));
    day.readings.battery = GM_LIMITS_NO;
    day.readings.leased_ms = 0;
    cr_assert(is_awake_after(&day, 60 * MINUTE_MS - 1));
    cr_assert(!is_awake_after(&day, 1));

    day = fixture_new((struct gm_limits){.temperature_mc = 30000});
    cr_assert(is_awake_after(&day, 1) && is_awake_after(&day, 5 * MINUTE_MS));
    cr_assert(!is_awake_after(&day, 55 * MINUTE_MS));

    day = fixture_new((struct gm_limits){.allows_sleep = true});
    day.readings.leased_ms = 1;
    cr_assert(!is_awake_after(&day, 1));
}

Test(limits, no_sleep_timer_runs_out_while_the_worker_waits_for_idleness)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = 90 * MINUTE_MS});
    day.readings.quiet_ms = 10000;
    cr_assert(!is_awake_after(&day, 1));
    for (int minutes = 1; minutes <= 200; minutes++) {
        day.readings.quiet_ms = minutes * MINUTE_MS;
        cr_assert_eq(is_awake_after(&day, MINUTE_MS), minutes < 89 + 60, "at %d", minutes);
    }
}

Test(limits, the_machine_stays_awake_only_for_work_that_can_come)
{
    struct gm_limits limits = {.scheduled = true, .yields = true};
    cr_assert_eq(gm_hours_parse("", "16:00-18:00", &limits.hours, NULL), GM_OK);
    struct day day = fixture_new(limits);
    cr_assert(!is_awake_after(&day, 59 * MINUTE_MS));
    cr_assert(is_awake_after(&day, MINUTE_MS));
    day.readings.rival = GM_LIMITS_YES;
    cr_assert(!is_awake_after(&day, 1));
    day.readings.rival = GM_LIMITS_NO;
    event_send(&day, GM_LIMITS_PAUSE, MINUTE_MS);
    cr_assert(!day.order.awake);
    cr_assert(is_awake_after(&day, 179 * MINUTE_MS));
    cr_assert(is_awake_after(&day, 2 * MINUTE_MS));
    cr_assert(!is_awake_after(&day, 120 * MINUTE_MS));
}

Test(limits, a_forced_sleep_hands_the_steps_in_and_the_work_goes_on_after_it)
{
    struct day day = fixture_new((struct gm_limits){.idle_ms = MINUTE_MS});
    day.readings.leased_ms = 1;
    day.readings.has_steps = day.readings.sleeps = true;
    time_advance(&day, 1);
    cr_assert(day.order.word == GM_LIMITS_REST && !day.order.still && !day.order.awake);
    cr_assert_str_eq(day.order.why, "the machine goes to sleep");
    day.readings.quiet_ms = 0; /* The owner has pressed the sleep button, which counts as input. */
    time_advance(&day, 1);
    cr_assert(day.order.word == GM_LIMITS_GONE && !day.order.still);
    day.readings.sleeps = false;
    day.readings.quiet_ms = MINUTE_MS;
    time_advance(&day, 8 * 60 * MINUTE_MS);
    working_expect(&day);
}
