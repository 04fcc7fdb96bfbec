/* Tests which condition `gradmill top` shows for a device, given real decisions of
   gm_limits_evaluate(). */
#include <string.h>

#include "gm_test.h"
#include "provider/condition.h"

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
