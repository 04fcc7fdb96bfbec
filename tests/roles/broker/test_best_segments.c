/* The best state and early stopping of a job that runs in segments. */
#include "gm_test.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

static struct market market;

static void job_open(uint32_t save_every, uint32_t patience)
{
    struct gm_lab_options options = market_options(400);
    options.save_every = save_every;
    options.patience = patience;
    market_open(&market, &options, 0);
    market.best_step = 75;
}

static void job_end_expect(uint32_t last)
{
    for (struct run run; run_await(&market, FIRST, &run);)
        run_deliver(&market, &run);
    const struct gm_msg_job_info said = gm_desk_job(&market.story.desk, market.story.job);
    cr_assert(said.state == GM_JOB_DONE && said.step == last && said.left_nano == 0);
    cr_assert(market_is_right(&market));
    cr_assert_not_null(gm_broker_kept_find(market_job(&market), market.best_step));
    cr_assert_not_null(gm_broker_kept_find(market_job(&market), last - 1));
}

Test(best_segments, a_job_stops_early_and_pays_for_no_step_beyond)
{
    job_open(0, 2);
    market.restarts = true;
    job_end_expect(125);
    cr_assert_eq(market_report(&market).segment_steps, 125);
    story_fini(&market.story);
}

Test(best_segments, a_worker_that_still_uploads_the_last_state_gets_no_further_segment)
{
    struct run run, next;
    job_open(0, 2);
    while (run_await(&market, FIRST, &run) && run.plan.first + run.plan.count < 125)
        run_deliver(&market, &run);
    cr_assert_eq(run_commit(&market, &run, run.plan.count)->type, GM_MESSAGE_COMMITTED);
    run_answer(&market, &run);
    cr_assert_eq(run_attest(&market, &run, false)->type, GM_MESSAGE_RECEIPT);
    cr_assert(!run_begin(&market, FIRST, &next));
    (void)run_upload(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    job_end_expect(125);
    story_fini(&market.story);
}

/* A worker reports validation losses that are lowest at step `lied` instead of `honest`, until it
   is caught at step `caught`. It also forges the state at step `forged`, unless that is NO_STEP. */
static void best_step_recovery_check(uint32_t forged, uint32_t lied, uint32_t caught,
                                     uint32_t honest)
{
    struct run run;
    job_open(0, 2);
    market.forged[SECOND] = forged;
    market.best_step = lied;
    while (run_await(&market, SECOND, &run) && run.plan.first < caught)
        run_deliver(&market, &run);
    cr_assert_geq(run.plan.first, caught);
    (void)run_commit(&market, &run, 1);
    run_answer(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_WRONG);
    cr_assert(story_standing(&market.story, SECOND).banned);
    market.best_step = honest;
    (void)run_all(&market, FIRST);
    market_wait(&market, 200, NULL);
    job_end_expect(honest + 50);
    cr_assert_eq(market_job(&market)->doubtful_steps, 0);
    story_fini(&market.story);
}

Test(best_segments, after_a_ban_the_losses_of_the_recheck_decide)
{
    best_step_recovery_check(20, 200, 150, 50);
    best_step_recovery_check(NO_STEP, 200, 150, 50);
    best_step_recovery_check(20, 50, 75, 150);
}

/* Lets two workers take segments in turn until none is left or a dispute begins, and returns the
   number of steps that they replayed. */
static uint32_t workers_alternate(void)
{
    uint32_t replayed = 0;
    for (int idle = 0, who = FIRST; idle < 4; who = FIRST + SECOND - who) {
        struct run run;
        idle = run_begin(&market, who, &run) ? 0 : idle + 1;
        if (idle > 0)
            continue;
        if (run.plan.purpose == GM_SEGMENT_DISPUTE)
            return replayed;
        replayed += run.plan.purpose == GM_SEGMENT_REPLAY ? run.plan.count : 0;
        run_deliver(&market, &run);
    }
    return replayed;
}

Test(best_segments, a_second_key_replays_each_evaluating_step_and_no_other)
{
    job_open(0, 2);
    cr_assert_eq(workers_alternate(), 125 / 25);
    job_end_expect(125);
    story_fini(&market.story);
}

Test(best_segments, a_forged_validation_loss_is_disputed_and_does_not_end_the_job)
{
    job_open(0, 2);
    market.forged_loss[FIRST] = 500;
    (void)workers_alternate();
    const struct gm_msg_job_info said = gm_desk_job(&market.story.desk, market.story.job);
    cr_assert(said.state == GM_JOB_RUNNING && said.disputes == 1 && said.doubtful_steps == 1);
    story_fini(&market.story);
}

Test(best_segments, segments_end_where_the_job_saves)
{
    job_open(111, 0);
    market.story.desk.roomy = true;
    job_end_expect(400);
    for (uint32_t step = 111; step < 400; step += 111)
        cr_assert_not_null(gm_broker_kept_find(market_job(&market), step));
    story_fini(&market.story);
}
