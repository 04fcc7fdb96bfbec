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
