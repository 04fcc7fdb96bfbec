/* What a buyer pays when a trusted worker's replay ends early and is run again. */
#include "gm_test.h"

#include "segment_story.h"

Test(partial_replay, the_next_replay_is_free_although_the_first_is_not_paid_yet)
{
    static struct market market;
    struct run run, part, whole;
    struct gm_lab_options options = market_options(100);
    options.replay_ppm = GM_PPM;
    market_open(&market, &options, 0);
    cr_assert(run_begin(&market, FIRST, &run));
    run_deliver(&market, &run);
    const uint64_t before_nano = market_job(&market)->budget.spent_nano;

    cr_assert(run_begin(&market, HOUSE, &part));
    run_commit(&market, &part, 2);
    run_attest(&market, &part, false);
    cr_assert(run_begin(&market, HOUSE, &whole));
    cr_assert_eq(whole.plan.purpose, GM_SEGMENT_REPLAY);
    run_upload(&market, &part);
    run_deliver(&market, &whole);
    cr_assert_eq(market_job(&market)->budget.spent_nano - before_nano,
                 market_flops(&market, 0, run.plan.count) + market_flops(&market, 0, 2));
    story_fini(&market.story);
}

Test(partial_replay, a_trusted_twin_that_another_job_calls_away_is_paid_nothing)
{
    static struct market market;
    static struct gm_lab other;
    struct run run, part, whole;
    struct gm_lab_options options = market_options(21);
    uint8_t other_job[GM_ID_BYTES];
    options.replicate_ppm = GM_PPM;
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
    const uint64_t before_nano = market_job(&market)->budget.spent_nano;
    cr_assert(run_begin(&market, FIRST, &run) && run_begin(&market, HOUSE, &part));

    options.seed++;
    gm_lab_init(&other, &options);
    market.story.desk.config.segments = market.story.desk.broker->config.segments =
        GM_SEGMENTS_AUTO;
    gm_desk_submit(&market.story.desk, &other, other_job);
    market_wait(&market, 5, (const struct run *const[]){&run, &part, NULL});
    run_commit(&market, &part, 5);
    cr_assert(part.said.finish);
    run_attest(&market, &part, false);
    run_upload(&market, &part);
    run_deliver(&market, &run);

    cr_assert(run_await(&market, SECOND, &whole) && whole.plan.purpose == GM_SEGMENT_REPLAY);
    run_deliver(&market, &whole);
    cr_assert_eq(market_job(&market)->budget.spent_nano - before_nano,
                 2 * market_flops(&market, 0, run.plan.count));
    story_fini(&market.story);
    gm_lab_fini(&other);
}
