/* Tests which condition `gradmill top` shows for a device and for the worker, given real decisions
   of gm_limits_evaluate(), and how it sums up a day. */
#include <stdio.h>
#include <string.h>

#include "features/lending/condition.h"
#include "features/lending/day.h"
#include "foundations/base/json/json_get.h"
#include "gm_test.h"

static struct gm_runner_look look;

static struct gm_condition condition_after_step(struct gm_limits limits,
                                                struct gm_limits_readings readings)
{
    struct gm_limits_state state = {.limits = limits};
    struct gm_limits_order order;
    readings.now_ms = 1000;
    gm_limits_evaluate(&state, &(struct gm_limits_event){.kind = GM_LIMITS_LOOK}, &readings,
                       &order);
    return gm_device_condition_find(&order, &look, 0);
}

Test(condition_after_step, every_unreadable_sensor_of_a_device_is_one)
{
    const struct gm_limits limits[] = {
        {.temperature_mc = 80000}, {.power_mw = 200000}, {.gpu_alone = true}, {.yields = true}};
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++)
        cr_assert_str_eq(condition_after_step(limits[i], (struct gm_limits_readings){0}).word,
                         "unreadable");
}

Test(condition_after_step, heat_is_one_and_a_limit_of_the_whole_machine_is_not)
{
    const struct gm_limits_readings hot = {.has_temperature = true, .temperature_mc = 91000};
    cr_assert_str_eq(condition_after_step((struct gm_limits){.temperature_mc = 80000}, hot).word,
                     "hot");
    cr_assert_str_eq(condition_after_step((struct gm_limits){.temperature_mc = 95000}, hot).word,
                     "");
    cr_assert_str_eq(condition_after_step((struct gm_limits){.idle_ms = 1}, hot).word, "");
}

Test(condition_after_step, a_yield_says_that_an_audit_comes_first)
{
    const struct gm_limits_readings game = {.rival = GM_LIMITS_YES, .rival_name = "game"};
    const struct gm_limits limits = {.yields = true};
    cr_assert_str_eq(condition_after_step(limits, game).why, "yields to game");
    look.yields_after_audit[0] = true;
    cr_assert_str_eq(condition_after_step(limits, game).word, "yields");
    cr_assert_str_eq(condition_after_step(limits, game).why,
                     "yields to game, but first answers an open audit");
    look.yields_after_audit[0] = false;
    look.yields_after_broker[0] = true;
    cr_assert_not_null(strstr(condition_after_step(limits, game).why, "for the broker"));
}

Test(condition_after_step, a_device_that_cannot_be_opened_gives_the_reason)
{
    memcpy(look.unopened[0], "it is busy", sizeof "it is busy");
    const struct gm_condition found = condition_after_step(
        (struct gm_limits){0}, (struct gm_limits_readings){.failure = "it is busy"});
    cr_assert_str_eq(found.word, "unopened");
    cr_assert_str_eq(found.why, "cannot be opened: it is busy");
}

/* ---- the whole worker ---- */

static struct gm_state_facts facts;

static struct gm_owner_state state_after_step(struct gm_limits_state state,
                                              struct gm_limits_readings readings)
{
    readings.now_ms = 1000;
    gm_limits_evaluate(&state, &(struct gm_limits_event){.kind = GM_LIMITS_LOOK}, &readings,
                       &facts.order);
    return gm_owner_state_find(&facts);
}

Test(worker_state, each_limit_has_its_reason)
{
    const struct {
        const char *reason;
        struct gm_limits_state state;
        struct gm_limits_readings readings;
    } cases[] = {
        {"paused", {.paused = true}, {0}},
        {"paused", {.given_back = true}, {0}},
        {"in-use", {.limits.idle_ms = 1}, {.untouched = GM_LIMITS_NO}},
        {"in-use", {.limits.idle_ms = 1}, {.untouched = GM_LIMITS_YES}},
        {"unreadable", {.limits.idle_ms = 1}, {0}},
        {"unreadable", {.limits.idle_ms = 1}, {.in_wsl = true}},
        {"off-hours", {.limits.scheduled = true}, {0}},
        {"battery", {.limits.mains = true}, {.battery = GM_LIMITS_YES}},
        {"yielding", {.limits.yields = true}, {.rival = GM_LIMITS_YES}},
        {"yielding", {.limits.gpu_alone = true}, {.others = GM_LIMITS_YES}},
        {"cooling", {.limits.temperature_mc = 1}, {.has_temperature = true, .temperature_mc = 2}},
        {"cooling", {.limits.power_mw = 1}, {.has_power = true, .power_mw = 2}},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct gm_owner_state state = state_after_step(cases[i].state, cases[i].readings);
        cr_assert_str_eq(state.reason, cases[i].reason);
        cr_assert(!state.may_work);
    }
}

Test(worker_state, a_worker_that_may_work_is_in_the_best_state_of_its_devices)
{
    cr_assert_str_eq(gm_owner_state_find(&facts).word, "starting");
    facts.device_count = 2;
    facts.look.activities[0] = facts.look.activities[1] = GM_ACTIVITY_IDLE;
    memcpy(facts.underpaid[0], "too little", sizeof "too little");
    cr_assert_str_eq(gm_owner_state_find(&facts).word, "idle");
    facts.look.activities[1] = GM_ACTIVITY_RESTING;
    cr_assert_str_eq(gm_owner_state_find(&facts).word, "declining");
    cr_assert_str_eq(gm_owner_state_find(&facts).why, "too little");
    facts.look.activities[1] = GM_ACTIVITY_COMPUTING;
    cr_assert_str_eq(gm_owner_state_find(&facts).word, "computing");
    memcpy(facts.unreachable, "refused", sizeof "refused");
    cr_assert_str_eq(gm_owner_state_find(&facts).word, "unreachable");
}

static uint64_t time_spend(json_t *day, uint64_t now_s, const char *reason, uint64_t hours)
{
    for (uint64_t i = 0; i < hours * 360; i++, now_s += 10)
        gm_day_time_add(day, reason, 10000, now_s);
    return now_s;
}

static void row_copy(void *out, const char *name, const char *text)
{
    (void)snprintf(out, GM_ERROR_TEXT_SIZE, "%s: %s", name, text);
}

Test(day, a_night_is_summed_by_reason_and_sleep_is_not_counted_as_work)
{
    char row[GM_ERROR_TEXT_SIZE];
    json_t *day = json_object();
    uint64_t now_s = time_spend(day, UINT64_C(500000) * 3600, "declining", 30);
    now_s = time_spend(day, now_s, "in-use", 13);
    now_s = time_spend(day, now_s, "computing", 6) + 4 * 3600;
    gm_day_time_add(day, "computing", 4 * 3600 * 1000, now_s);
    json_t *list = gm_day_json(day, now_s);
    gm_day_row_emit(list, row_copy, row);
    cr_assert_str_eq(row, "24 h: 6 h computing, 13 h waiting for you to leave, 4 h asleep or off");
    json_decref(list);
    json_decref(day);
}

Test(day, a_stored_day_is_read)
{
    json_t *tally = json_load_file(GM_STORED "/tally1-day.json", 0, NULL);
    json_t *list = gm_day_json(json_object_get(tally, "day"), 1799216160);
    cr_assert_str_eq(gm_json_text_get(json_array_get(list, 0), "text"), "1 s computing");
    json_decref(list);
    json_decref(tally);
}
