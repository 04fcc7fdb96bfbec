/* One of two twins is banned after their job has ended. The other's run still counts. */
#include "gm_test.h"

#include "roles/broker/billing/budget.h"
#include "roles/broker/jobs/loss_curve.h"
#include "segment_story.h"

enum { STEPS = 21, FORGED = 7 };

static struct market market;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(witness, .fini = market_close);

static struct gm_msg_job_info job_info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static void all_run(int a, int b, int c)
{
    for (int i = 0; i < 12; i++) {
        run_all(&market, a);
        run_all(&market, b);
        run_all(&market, c);
        market_wait(&market, 5, NULL);
    }
}

/* FIRST and SECOND finish the job, and then `banned` is caught elsewhere. */
static void job_run_and_convict(int banned, uint32_t forged_step)
{
    struct gm_lab_options options = market_options(STEPS);
    struct run first;
    options.replicate_ppm = GM_PPM;
    gm_desk_twins = true;
    market_open(&market, &options, 0);
    market.story.desk.roomy = market.collude = true;
    market.forged[FIRST] = market.forged[SECOND] = forged_step;
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
    market_establish(&market, THIRD, 0);
    market_establish(&market, FOURTH, 0);
    cr_assert_not(run_begin(&market, SECOND, &first), "it is alone");
    cr_assert(run_begin(&market, FIRST, &first));
    run_deliver(&market, &first);
    all_run(FIRST, SECOND, SECOND);
    cr_assert(job_info().state == GM_JOB_DONE && job_info().confirmed_steps == STEPS);
    market_convict(&market, banned);
    cr_assert_eq(job_info().doubtful_steps, STEPS);
}

static void one_run_expect(int banned, int witness)
{
    job_run_and_convict(banned, NO_STEP);
    const uint64_t run_nano = market_flops(&market, 0, STEPS);
    const uint64_t before = market_earned(&market, witness);
    const uint32_t loss = gm_broker_loss_curve_at(market_job(&market), 3);
    const struct gm_broker_recheck_cost cost =
        gm_broker_recheck_cost(market.story.desk.broker, market_job(&market));
    cr_assert_float_eq((double)(cost.most_nano - cost.least_nano), 3.0 * (double)run_nano, 4,
                       "the quote is for one run, and the worst case for four");
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    all_run(THIRD, witness, FOURTH);
    cr_assert(job_info().doubtful_steps == 0 && job_info().confirmed_steps == STEPS);
    cr_assert(!job_info().rechecking && market_is_right(&market));
    cr_assert_eq(market_earned(&market, THIRD) + market_earned(&market, FOURTH), run_nano);
    cr_assert_eq(market_earned(&market, witness), before);
    cr_assert_eq(gm_broker_loss_curve_at(market_job(&market), 3), loss);

    /* The witness is still one of the two keys of each step. */
    market_convict(&market, witness);
    cr_assert_eq(job_info().doubtful_steps, STEPS);
}

Test(witness, the_first_workers_run_counts_after_its_twin_is_banned)
{
    one_run_expect(SECOND, FIRST);
}

Test(witness, the_twins_run_counts_after_its_first_worker_is_banned)
{
    one_run_expect(FIRST, SECOND);
}

Test(witness, a_witness_cannot_confirm_itself)
{
    job_run_and_convict(SECOND, NO_STEP);
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    all_run(FIRST, FIRST, FIRST);
    cr_assert(job_info().doubtful_steps == STEPS && job_info().confirmed_steps == 0);
}

Test(witness, a_run_that_contradicts_the_witness_gets_a_twin_and_replaces_the_forgery)
{
    job_run_and_convict(SECOND, FORGED);
    cr_assert_not(market_is_right(&market));
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    all_run(THIRD, THIRD, THIRD);
    cr_assert_gt(job_info().doubtful_steps + job_info().single_steps, 0);
    for (int i = 0; i < 20 && job_info().rechecking; i++)
        all_run(THIRD, FOURTH, FOURTH);
    cr_assert(market_is_right(&market) && job_info().confirmed_steps == STEPS);
    cr_assert_gt(market_earned(&market, FOURTH), 0);
}
