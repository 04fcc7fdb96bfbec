/* Tests which deadlines are extended when the broker's machine is suspended, and which are not.
   tests/roles/market/test_pool.c tests the same with real workers. */
#include "gm_test.h"

#include "roles/broker/clock.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { HOUR_MS = 3600000, RETURN_S = 60 };

static struct market market;
static struct gm_desk *const desk = &market.story.desk;
static struct run run;

static void market_begin(void)
{
    struct gm_lab_options options = market_options(100);
    options.replay_ppm = GM_PPM;
    market_waiting = SECOND;
    market_open(&market, &options, 0);
    cr_assert(run_begin(&market, FIRST, &run));
}

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(absence, .init = market_begin, .fini = market_close);

static void system_suspend_simulate(uint64_t ms)
{
    desk->unix_ms += ms;
    desk->suspended_ms += ms;
    gm_desk_tick(desk, 0);
}

static bool is_lease_void(void)
{
    return market_job(&market)->segments.count == 0;
}

Test(absence, the_clock_leaves_out_only_gaps_between_its_readings)
{
    struct gm_broker_clock clock = {0, 0};
    uint64_t now_ms = HOUR_MS;
    for (int i = 0; i < 100; i++)
        gm_broker_clock_read(&clock, now_ms += GM_BROKER_CLOCK_GAP_MS);
    cr_assert_eq(clock.suspended_ms, 0);
    gm_broker_clock_read(&clock, now_ms + GM_BROKER_CLOCK_WATCH_MS + HOUR_MS);
    cr_assert_eq(clock.suspended_ms, HOUR_MS);
}

Test(absence, a_late_tick_moves_no_deadline)
{
    gm_desk_tick(desk, 9000);
    cr_assert(is_lease_void());
}

Test(absence, a_worker_has_a_minute_to_return)
{
    run_commit(&market, &run, 2);
    system_suspend_simulate(HOUR_MS);
    market_wait(&market, RETURN_S, NULL);
    run_deliver(&market, &run);
    cr_assert_eq(market_job(&market)->step, run.plan.count);
    cr_assert_eq(market_report(&market).segment_audits, run.plan.count);
}

Test(absence, drawn_audits_stay_owed)
{
    run_commit(&market, &run, run.plan.count);
    system_suspend_simulate(HOUR_MS);
    run_attest(&market, &run, false);
    story_expect_error(run_upload(&market, &run), GM_NOT_FOUND);
    market_wait(&market, RETURN_S + 10, NULL);
    cr_assert(is_lease_void() && market_job(&market)->tally.silent == 1);
}

Test(absence, a_dispute_outlasts_a_week_of_sleep)
{
    struct run replay;
    market.forged[FIRST] = 1;
    run_deliver(&market, &run);
    cr_assert(run_begin(&market, SECOND, &replay));
    run_deliver(&market, &replay);
    market_sleep(&market, 2);
    system_suspend_simulate((uint64_t)7 * 24 * HOUR_MS);
    market_wait(&market, 5, NULL);
    cr_assert_eq(gm_desk_job(desk, market.story.job).disputes, 1);
}

Test(absence, an_outage_of_a_running_broker_is_excused_tick_by_tick)
{
    const struct gm_broker_lease *lease = market_job(&market)->segments.at[0]->lease;
    const uint64_t length_ms = lease->length_ms;
    for (int second = 0; second < 600; second++) {
        const struct gm_broker_event tick = {.now.mono_ms = desk->now_ms, .cut_off = true};
        desk->broker->event = &tick;
        cr_assert_eq(gm_broker_absence_note(desk->broker), GM_OK);
        gm_desk_tick(desk, 1000);
    }
    cr_assert(!is_lease_void() && lease->length_ms == length_ms + (599 + RETURN_S) * 1000);
    market_wait(&market, RETURN_S + 10, NULL);
    cr_assert(is_lease_void());
}
