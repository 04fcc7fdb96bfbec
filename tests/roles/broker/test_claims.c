/* Two established workers try to end or stall a healthy job by claiming that it diverged to NaN,
   while no trusted worker is connected. */
#include "gm_test.h"

#include <string.h>

#include "segment_story.h"

enum { STEPS = 12, CLAIMED = 2 };

static struct market market;
static struct run run, sides[2];

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(claims, .fini = market_close);

static struct gm_msg_job_info job_info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static void nan_result_deliver(uint32_t steps)
{
    run_commit(&market, &run, steps);
    run_answer(&market, &run);
    run_attest(&market, &run, true);
    run_upload(&market, &run);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
}

static void three_worker_market_open(uint32_t replicate_ppm)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = replicate_ppm;
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1e12);
    market_establish(&market, THIRD, 1);
    market_wait(&market, 60, NULL); /* After this wait, the trusted worker counts as gone. */
}

/* Workers FIRST and SECOND both claim NaN after `steps` steps. THIRD is honest, but has almost no
   weight (recent verified work). */
static void two_workers_claim_nan(uint32_t steps, bool third_is_there)
{
    cr_assert(run_begin(&market, FIRST, &run));
    if (third_is_there && run_begin(&market, THIRD, &sides[0]))
        run_deliver(&market, &sides[0]); /* THIRD repeats FIRST's segment. */
    nan_result_deliver(steps);
    cr_assert(run_begin(&market, SECOND, &run) && run.plan.count == 1);
    nan_result_deliver(0);
    market_wait(&market, 5, NULL);
}

static void nan_claim_refute(void)
{
    cr_assert_eq(job_info().state, GM_JOB_RUNNING);
    cr_assert(run_begin(&market, THIRD, &run) && run.plan.first == CLAIMED);
    run_deliver(&market, &run);
    cr_assert(job_info().step == CLAIMED + 1 && job_info().disputes == 1);
}

static void correct_finish_expect(void)
{
    while (run_await(&market, THIRD, &run))
        run_deliver(&market, &run);
    cr_assert(job_info().state == GM_JOB_DONE && market_is_right(&market));
}

Test(claims, a_finite_result_convicts_each_claimant_in_turn)
{
    three_worker_market_open(0);
    two_workers_claim_nan(CLAIMED, true);
    nan_claim_refute();
    for (int i = 0; i < 2; i++) {
        const int liar = i == 0 ? FIRST : SECOND;
        gm_desk_restart(&market.story.desk);
        market.forged[liar] = CLAIMED;
        side_begin(&market, liar, &sides[0]);
        run_answer(&market, &sides[0]);
        side_begin(&market, THIRD, &sides[1]);
        run_answer(&market, &sides[1]);
        sides_decide(&market, &sides[0], &sides[1], GM_QUERY_CHUNKS);
        cr_assert(story_standing(&market.story, liar).banned && market_earned(&market, liar) == 0);
    }
    correct_finish_expect();
}

Test(claims, claimants_that_stay_away_lose_their_trust_and_delay_no_step)
{
    three_worker_market_open(0);
    two_workers_claim_nan(CLAIMED, true);
    nan_claim_refute();
    correct_finish_expect();
    market_sleep(&market, 15);
    cr_assert_eq(story_standing(&market.story, FIRST).verified_flops, 0);
    cr_assert_eq(story_standing(&market.story, SECOND).verified_flops, 0);
    cr_assert_eq(market_earned(&market, THIRD), market_flops(&market, CLAIMED, STEPS - CLAIMED));
}

/* Finishes the job while the two workers that claimed NaN stay away, so that only THIRD vouches for
   the disputed step. */
static void job_finish_without_liars(void)
{
    three_worker_market_open(0);
    two_workers_claim_nan(CLAIMED, true);
    nan_claim_refute();
    correct_finish_expect();
    cr_assert(job_info().disputed_steps == 1 && job_info().doubtful_steps == 0);
}

static void recheck_run(int who, int beside)
{
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    gm_desk_restart(&market.story.desk);
    for (int i = 0; i < 200 && job_info().rechecking; i++) {
        run_all(&market, who);
        run_all(&market, beside);
        market_wait(&market, 5, NULL);
    }
    cr_assert(!job_info().rechecking && job_info().doubtful_steps == 0 && market_is_right(&market));
}

Test(claims, a_trusted_recheck_clears_the_step_of_absent_claimants_and_costs_nobody_their_pay)
{
    job_finish_without_liars();
    market_ban(&market, FIRST);
    recheck_run(HOUSE, HOUSE);
    cr_assert(job_info().disputed_steps == 0 && job_info().trusted_steps >= 1);
    market_sleep(&market, 15);
    cr_assert_eq(market_earned(&market, THIRD), market_flops(&market, CLAIMED, STEPS - CLAIMED));
}

Test(claims, a_recheck_by_one_key_clears_nothing_and_can_be_repeated_with_two)
{
    job_finish_without_liars();
    recheck_run(THIRD, THIRD);
    cr_assert_eq(job_info().disputed_steps, 1);
    market_establish(&market, FOURTH, 1);
    recheck_run(THIRD, FOURTH);
    cr_assert_eq(job_info().disputed_steps, 0);
}

Test(claims, two_keys_clear_it_although_a_further_claim_waits_for_its_turn)
{
    job_finish_without_liars();
    market_establish(&market, FOURTH, 1);
    recheck_run(THIRD, FOURTH);
    cr_assert_eq(job_info().disputed_steps, 0);
}

Test(claims, the_buyer_can_keep_disputed_weights)
{
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET,
                             .budget = {.request = {77}, .recheck = GM_RECHECK_KEEP}};
    job_finish_without_liars();
    cr_assert(job_info().sound_steps == CLAIMED && !job_info().doubt_kept);
    memcpy(ask.budget.job, market.story.job, GM_ID_BYTES);
    cr_assert_eq(market_ask(&market, BUYER, &ask)->type, GM_MESSAGE_OK);
    gm_desk_restart(&market.story.desk);
    cr_assert(job_info().doubt_kept && job_info().disputed_steps == 1);
}

Test(claims, a_recheck_that_is_refused_leaves_no_doubt_behind)
{
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET,
                             .budget = {.request = {77}, .nano = 1, .recheck = GM_RECHECK_PAY}};
    job_finish_without_liars();
    memcpy(ask.budget.job, market.story.job, GM_ID_BYTES);
    story_expect_error(market_ask(&market, BUYER, &ask), GM_REFUSED);
    cr_assert(job_info().disputed_steps == 1 && job_info().doubtful_steps == 0 &&
              !job_info().rechecking);
}

Test(claims, a_trusted_worker_that_arrives_refutes_them_in_shards)
{
    const struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.flops_per_s = 1000000000, .profiles = GM_PROFILES_ALL}};
    struct story *story = &market.story;
    three_worker_market_open(0);
    two_workers_claim_nan(0, true);
    market_ask(&market, HOUSE, &hello);
    if (gm_desk_lease(&story->desk, HOUSE, 99)->type != GM_MESSAGE_LEASE)
        market_wait(&market, 3, NULL);
    for (uint8_t request = 99; market_job(&market)->step == 0; request++)
        gm_desk_work(&story->desk, HOUSE, &story->lab, request);
    cr_assert_eq(story_standing(story, FIRST).verified_flops, 0);
    cr_assert_eq(story_standing(story, SECOND).verified_flops, 0);
    cr_assert_gt(story_standing(story, THIRD).verified_flops, 0);
}

Test(claims, the_twin_is_asked_too)
{
    three_worker_market_open(GM_PPM);
    two_workers_claim_nan(CLAIMED, true);
    cr_assert(sides[0].plan.untraced);
    nan_claim_refute();
}

Test(claims, a_restart_does_not_leave_the_claimants_alone_on_the_panel)
{
    three_worker_market_open(0);
    two_workers_claim_nan(CLAIMED, true);
    gm_desk_restart(&market.story.desk);
    cr_assert_not(run_begin(&market, SECOND, &run));
    market_wait(&market, 10, NULL);
    cr_assert_not(run_begin(&market, FIRST, &run));
    nan_claim_refute();
}

Test(claims, the_buyer_contests_the_end_and_the_same_keys_cannot_repeat_it)
{
    three_worker_market_open(0);
    two_workers_claim_nan(CLAIMED, false);
    cr_assert(job_info().state == GM_JOB_DIVERGED && job_info().contestable &&
              job_info().left_nano == 0);
    gm_desk_restart(&market.story.desk);
    market_wait(&market, 60, NULL);
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    two_workers_claim_nan(0, false);
    market_sleep(&market, 1);
    nan_claim_refute();
    correct_finish_expect();
}

Test(claims, established_keys_that_take_turns_at_stalling_stand_back)
{
    three_worker_market_open(0);
    for (int i = 0; i < 4; i++) {
        cr_assert(run_begin(&market, i % 2 == 0 ? FIRST : SECOND, &run));
        run_attest(&market, &run, false); /* The run ends without a single step. */
    }
    cr_assert(!run_begin(&market, FIRST, &run) && !run_begin(&market, SECOND, &run));
    cr_assert(run_begin(&market, THIRD, &run));
}
