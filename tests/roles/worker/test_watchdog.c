#include "gm_test.h"

#include "roles/worker/watchdog.h"

/* Returns whether the watchdog reports a hang after seeing the same readings for this many
   seconds. */
static bool hangs_after(struct gm_watchdog *watchdog, struct gm_watchdog_sight *sight, int seconds)
{
    bool hung = gm_watchdog_hang_check(watchdog, sight);
    for (int i = 0; i < seconds; i++) {
        sight->now_ms += 1000;
        hung = gm_watchdog_hang_check(watchdog, sight);
    }
    return hung;
}

Test(watchdog, a_program_has_a_minute_and_ten_times_its_usual_time)
{
    struct gm_watchdog watchdog = {0};
    struct gm_watchdog_sight sight = {.job = 1, .run = 1, .usual_ms = 30000};
    for (; sight.run < 5; sight.run++)
        cr_assert_not(hangs_after(&watchdog, &sight, 360));
    cr_assert(hangs_after(&watchdog, &sight, 361));
    sight.run++;
    cr_assert(hangs_after(&watchdog, &sight, 1), "its lease has gone back");
    sight.job++;
    cr_assert_not(hangs_after(&watchdog, &sight, 1));
}

Test(watchdog, a_first_run_hangs_only_if_it_does_not_stop_when_told)
{
    struct gm_watchdog watchdog = {0};
    struct gm_watchdog_sight sight = {.job = 1, .run = 1};
    cr_assert_not(hangs_after(&watchdog, &sight, 7200));
    sight.stopped = true;
    cr_assert_not(hangs_after(&watchdog, &sight, 60));
    cr_assert(hangs_after(&watchdog, &sight, 1));
}

Test(watchdog, a_pause_or_a_suspend_is_no_hang)
{
    struct gm_watchdog watchdog = {0};
    struct gm_watchdog_sight sight = {.job = 1, .run = 1, .usual_ms = 10, .held = true};
    cr_assert_not(hangs_after(&watchdog, &sight, 3600));
    sight.held = false;
    sight.now_ms += 8 * 3600 * 1000;
    cr_assert_not(hangs_after(&watchdog, &sight, 10));
}
