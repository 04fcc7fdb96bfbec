/* A job with twins delivers a step only if two keys agree on it, or if somebody vouches for the key
   that computed it. These tests run in segments. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { STEPS = 40, PART = 5 };

static struct market market;
static struct run first, twin;
static uint32_t save_every;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(withheld, .fini = market_close);

static struct gm_msg_job_info job_info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static int64_t fetched(uint64_t step)
{
    return gm_desk_state_step(&market.story.desk, market.story.job, step);
}

static void vouch(int who, bool vouched)
{
    gm_desk_vouch(&market.story.desk, who, vouched);
}

/* The recipe names no replicas, as that of a job file without "verify" does not. */
static void job_open(int waiting)
{
    struct gm_lab_options options = market_options(STEPS);
    options.evaluate_every = PART;
    options.save_every = save_every;
    gm_desk_twins = true;
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
    cr_assert(waiting == 0 || !run_begin(&market, waiting, &twin), "it is alone");
}

static void part_deliver(struct run *run)
{
    run_commit(&market, run, PART);
    run_answer(&market, run);
    run_attest(&market, run, false);
    run_upload(&market, run);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
}

/* Two keys compute the first part of the job, and one alone the second. */
static void two_parts_run(void)
{
    job_open(SECOND);
    cr_assert(run_begin(&market, FIRST, &first));
    part_deliver(&first);
    cr_assert_eq(fetched(UINT64_MAX), -1, "untrained weights are no result");
    cr_assert(run_begin(&market, SECOND, &twin));
    run_deliver(&market, &twin);
    cr_assert(run_begin(&market, FIRST, &first));
    part_deliver(&first);
    cr_assert(job_info().stored_steps == 2 * PART && job_info().withheld_steps == PART);
}

static void first_part_expect(void)
{
    cr_assert_eq(fetched(UINT64_MAX), PART);
    cr_assert_eq(fetched(GM_STATE_BEST), PART);
    cr_assert_eq(fetched(2 * PART), -1);
}

Test(withheld, a_running_job_gives_its_last_confirmed_state)
{
    two_parts_run();
    first_part_expect();
    gm_desk_restart(&market.story.desk);
    first_part_expect();
    market_wait(&market, 60, NULL);
    for (int i = 0; i < 8; i++) {
        run_all(&market, SECOND);
        run_all(&market, FIRST);
        market_wait(&market, 5, NULL);
    }
    cr_assert(job_info().state == GM_JOB_DONE && job_info().confirmed_steps == STEPS);
    cr_assert_eq(fetched(UINT64_MAX), STEPS);
}

Test(withheld, a_cancelled_job_keeps_its_last_confirmed_state)
{
    two_parts_run();
    market_cancel(&market);
    cr_assert_eq(job_info().state, GM_JOB_CANCELLED);
    market_sleep(&market, 2);
    gm_desk_restart(&market.story.desk);
    first_part_expect();
}

Test(withheld, a_recheck_confirms_what_a_cancelled_job_withholds)
{
    two_parts_run();
    market_cancel(&market);
    struct gm_message poor = {.type = GM_MESSAGE_BUDGET,
                              .budget = {.request = {9}, .nano = 1, .recheck = GM_RECHECK_PAY}};
    memcpy(poor.budget.job, market.story.job, GM_ID_BYTES);
    cr_assert_eq(market_ask(&market, BUYER, &poor)->type, GM_MESSAGE_ERROR);
    cr_assert_eq(job_info().doubtful_steps, 0);
    first_part_expect();
    cr_assert_eq(market_recheck(&market), GM_MESSAGE_OK);
    for (int i = 0; i < 40 && job_info().rechecking; i++) {
        run_all(&market, SECOND);
        run_all(&market, FIRST);
        market_wait(&market, 5, NULL);
    }
    cr_assert(job_info().state == GM_JOB_CANCELLED && job_info().confirmed_steps == 2 * PART);
    cr_assert_eq(fetched(UINT64_MAX), 2 * PART);
}

Test(withheld, a_lone_key_gets_no_work_until_the_operator_vouches_for_it)
{
    job_open(0);
    cr_assert_not(run_begin(&market, FIRST, &first));
    cr_assert(market_explains(&market, "--vouch") &&
              market_explains(&market, "verify.replicate=0"));
    cr_assert_neq(job_info().reasons & gm_reason_bit(GM_REASON_WAITS), 0);
    vouch(FIRST, true);
    market.restarts = true;
    run_all(&market, FIRST);
    const struct gm_msg_job_info end = job_info();
    cr_assert(end.state == GM_JOB_DONE && end.vouched_steps == STEPS && market_is_right(&market));
    cr_assert(end.single_steps + end.confirmed_steps + end.trusted_steps + end.unrecorded_steps ==
              0);
    cr_assert_eq(market_earned(&market, FIRST), market_flops(&market, 0, STEPS));
}

Test(withheld, vouching_frees_the_steps_that_wait)
{
    two_parts_run();
    vouch(FIRST, true);
    market_wait(&market, 2, NULL);
    cr_assert_eq(fetched(UINT64_MAX), 2 * PART);
    cr_assert(job_info().confirmed_steps == PART && job_info().vouched_steps == PART);
}

Test(withheld, a_twin_that_is_ahead_finishes_the_job_once_it_is_vouched_for)
{
    job_open(SECOND);
    cr_assert(run_begin(&market, FIRST, &first) && run_begin(&market, SECOND, &twin));
    run_deliver(&market, &twin);
    market_wait(&market, 600, NULL);
    cr_assert_not(run_begin(&market, SECOND, &first));
    vouch(SECOND, true);
    for (int i = 0; i < 8; i++) {
        run_all(&market, SECOND);
        market_wait(&market, 5, NULL);
    }
    cr_assert(job_info().state == GM_JOB_DONE && market_is_right(&market));
}

Test(withheld, unconfirmed_checkpoints_do_not_evict_confirmed_ones)
{
    save_every = 1;
    job_open(SECOND);
    for (int step = 0; step < GM_SAVES_KEPT + 2; step++) {
        cr_assert(run_begin(&market, FIRST, &first));
        run_deliver(&market, &first);
        if (step >= GM_SAVES_KEPT)
            continue;
        cr_assert(run_begin(&market, SECOND, &twin));
        run_deliver(&market, &twin);
    }
    cr_assert_eq(job_info().withheld_steps, 2);
    cr_assert_eq(fetched(UINT64_MAX), GM_SAVES_KEPT);
    for (int step = 1; step <= GM_SAVES_KEPT; step++)
        cr_assert_eq(fetched((uint64_t)step), step);
}

/* The first key leaves the recheck of its disputed steps to others, and new keys leave a stalled
   job to established ones. */
Test(withheld, an_accused_key_and_a_new_one_do_not_wait_for_each_other)
{
    struct run next;
    job_open(SECOND);
    market.forged[SECOND] = 1;
    cr_assert(run_begin(&market, FIRST, &first) && run_begin(&market, SECOND, &twin));
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    market_wait(&market, 2, NULL);
    cr_assert_gt(job_info().doubtful_steps, 0);
    side_begin(&market, FIRST, &first);
    run_answer(&market, &first);
    side_begin(&market, SECOND, &twin);
    run_answer(&market, &twin);
    sides_decide(&market, &twin, &first, GM_QUERY_CHUNKS);
    cr_assert(story_standing(&market.story, SECOND).banned);
    bool begun = false;
    for (int i = 0; i < 30 && !begun; i++) {
        market_wait(&market, 2, NULL);
        begun = run_begin(&market, THIRD, &next) || run_begin(&market, FIRST, &next);
    }
    cr_assert(begun && next.plan.purpose == GM_SEGMENT_TRAIN && next.plan.first == 0);
}

Test(withheld, a_key_that_loses_the_operators_word_during_a_segment_gets_a_twin)
{
    job_open(SECOND);
    vouch(FIRST, true);
    cr_assert(run_begin(&market, FIRST, &first));
    cr_assert_not(run_begin(&market, SECOND, &twin));
    vouch(FIRST, false);
    part_deliver(&first);
    cr_assert_eq(job_info().withheld_steps, PART);
    cr_assert(run_begin(&market, SECOND, &twin) && twin.plan.purpose == GM_SEGMENT_REPLAY);
}

Test(withheld, a_vouched_key_skips_probation_but_is_audited_and_can_be_banned)
{
    job_open(0);
    vouch(THIRD, true);
    cr_assert(run_begin(&market, THIRD, &first));
    cr_assert(first.plan.count == STEPS - 1 && first.plan.audit_ppm > 0);
    part_deliver(&first);
    market_convict(&market, THIRD);
    cr_assert(job_info().doubtful_steps == PART && job_info().vouched_steps == 0);
}

Test(withheld, the_operators_word_does_not_replace_the_buyers_own_second_key)
{
    market_second = SECOND;
    job_open(0);
    vouch(FIRST, true);
    cr_assert(run_begin(&market, FIRST, &first));
    part_deliver(&first);
    cr_assert_eq(job_info().withheld_steps, PART);
}

Test(withheld, a_job_that_was_submitted_without_twins_keeps_its_terms)
{
    const struct gm_lab_options options = market_options(STEPS);
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    cr_assert(run_begin(&market, FIRST, &first));
    part_deliver(&first);
    gm_desk_twins = true;
    market.story.desk.lab_count--; /* The request is repeated under its first id. */
    gm_desk_submit(&market.story.desk, &market.story.lab, market.story.job);
    cr_assert_eq(job_info().twins, 0);
    cr_assert_eq(fetched(UINT64_MAX), PART);
}
