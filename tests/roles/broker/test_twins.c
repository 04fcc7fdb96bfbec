/* Tests jobs with "replicate": 1, where a second worker (the "twin") runs every segment alongside
   the first. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/broker/verify/audit.h"
#include "segment_story.h"

enum { STEPS = 21, LONG = STEPS - 1, FORGED = 7 }; /* one long segment, and the last step */

static struct market market;
static struct run first, twin, other;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(twins, .fini = market_close);

static struct gm_msg_job_info job_info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static uint64_t pay_flops(uint32_t steps)
{
    return market_flops(&market, 0, steps);
}

static bool is_twin_worker(int who)
{
    return gm_key_public_equal(&market_job(&market)->segments.second.key,
                               &market.story.desk.keys[who].public_key);
}

/* Opens the job, gives worker FIRST its lease, and makes SECOND eligible to be drawn as the
   twin. */
static void first_worker_begin(void)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = GM_PPM;
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
    cr_assert(run_begin(&market, FIRST, &first) && first.plan.count == LONG);
}

static void twin_begin(int who, struct run *run)
{
    cr_assert(run_begin(&market, who, run));
    cr_assert(run->plan.purpose == GM_SEGMENT_REPLAY && run->plan.untraced);
    cr_assert_eq(run->plan.audit_ppm, 0);
}

static void first_and_twin_begin(void)
{
    market_waiting = SECOND;
    first_worker_begin();
    twin_begin(SECOND, &twin);
}

static void expect_job_ends_correctly(int a, int b)
{
    for (int i = 0; i < 8; i++) {
        run_all(&market, a);
        run_all(&market, b);
        market_wait(&market, 5, NULL);
    }
    cr_assert(job_info().state == GM_JOB_DONE && market_is_right(&market));
    cr_assert(job_info().single_steps == 0 && job_info().doubtful_steps == 0);
}

Test(twins, both_run_at_once_and_the_second_uploads_nothing)
{
    first_and_twin_begin();
    run_commit(&market, &twin, LONG);
    cr_assert_eq(twin.query_count, 0);
    cr_assert_eq(job_info().step, 0, "a twin's steps are no progress");
    run_attest(&market, &twin, false);
    run_upload(&market, &twin);
    cr_assert_eq(market_earned(&market, SECOND), 0, "not before they are compared");
    run_deliver(&market, &first);
    cr_assert_eq(market_earned(&market, FIRST), pay_flops(LONG));
    cr_assert_eq(market_earned(&market, SECOND), pay_flops(LONG));
    expect_job_ends_correctly(FIRST, SECOND);
    cr_assert_eq(market_earned(&market, FIRST) + market_earned(&market, SECOND),
                 2 * pay_flops(STEPS));
    cr_assert(job_info().second == GM_SECOND_WEIGHTED && job_info().left_nano == 0);
}

Test(twins, a_restart_before_every_request_keeps_the_second_key)
{
    first_and_twin_begin();
    market.restarts = true;
    run_deliver(&market, &first);
    cr_assert_eq(job_info().single_steps, LONG);
    run_deliver(&market, &twin);
    cr_assert(is_twin_worker(SECOND) && job_info().single_steps == 0);
    expect_job_ends_correctly(FIRST, SECOND);
}

Test(twins, a_difference_stops_both_and_is_decided_while_they_are_there)
{
    first_and_twin_begin();
    market.forged[FIRST] = FORGED;
    run_commit(&market, &first, FORGED + 2);
    run_answer(&market, &first);
    run_commit(&market, &twin, FORGED + 1);
    market_wait(&market, 1, NULL);
    run_commit(&market, &first, 0);
    run_commit(&market, &twin, 0);
    cr_assert(first.said.finish && twin.said.finish);
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    side_begin(&market, FIRST, &first);
    side_begin(&market, SECOND, &twin);
    cr_assert(twin.plan.untraced && gm_segment_step_is_traced(&twin.plan, FORGED) &&
              !gm_segment_step_is_traced(&twin.plan, FORGED - 1));
    sides_decide(&market, &first, &twin, GM_QUERY_TRACE);
    cr_assert(story_standing(&market.story, FIRST).banned);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    expect_job_ends_correctly(THIRD, SECOND);
}

Test(twins, an_idle_accomplice_gets_nothing_while_the_drawn_key_is_busy)
{
    first_and_twin_begin();
    run_deliver(&market, &first);
    cr_assert(run_begin(&market, FIRST, &first));
    run_deliver(&market, &first);
    for (uint32_t i = 0; i < LONG; i++) {
        cr_assert_not(run_begin(&market, THIRD, &other));
        market_wait(&market, 100, (const struct run *const[]){&twin, NULL});
        run_commit(&market, &twin, 1);
    }
    cr_assert(is_twin_worker(SECOND) && job_info().state == GM_JOB_RUNNING);
    cr_assert_eq(market_earned(&market, FIRST), 0);
}

Test(twins, a_key_that_has_just_left_is_not_drawn)
{
    const struct gm_message farewell = {
        .type = GM_MESSAGE_TROUBLE,
        .trouble = {gm_message_text("it was stopped"), .leaves = 1, .machine = 1}};
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = GM_PPM;
    market_waiting = SECOND;
    market_open(&market, &options, 0);
    market_establish(&market, FIRST, 0);
    market_establish(&market, SECOND, 1);
    market_ask(&market, SECOND, &farewell);
    cr_assert(run_begin(&market, FIRST, &first));
    run_deliver(&market, &first);
    market_wait(&market, 2, NULL);
    cr_assert_not(is_twin_worker(SECOND));
}

Test(twins, a_twin_that_dies_is_replaced_after_the_deadline)
{
    uint64_t seconds = 0;
    first_and_twin_begin();
    run_commit(&market, &twin, 5);
    run_deliver(&market, &first);
    for (; !run_begin(&market, THIRD, &other) || other.plan.purpose == GM_SEGMENT_TRAIN;
         seconds += 5) {
        if (other.who == THIRD && other.head.count == 0)
            run_deliver(&market, &other);
        market_wait(&market, 5, NULL);
        cr_assert_lt(seconds, 700);
    }
    cr_assert_geq(seconds, 600);
    cr_assert(other.plan.first == 0 && other.plan.count == LONG);
    cr_assert_eq(job_info().second, GM_SECOND_EVEN, "the report says that it had no weight");
    run_deliver(&market, &other);
    cr_assert_eq(market_earned(&market, SECOND), 0);
    expect_job_ends_correctly(FIRST, THIRD);
}

static void twin_stop(uint32_t steps)
{
    run_commit(&market, &twin, steps);
    run_attest(&market, &twin, false);
    cr_assert_eq(run_upload(&market, &twin)->type, GM_MESSAGE_VERDICT);
}

Test(twins, a_twin_that_stops_is_paid_and_the_next_run_begins_from_its_state)
{
    first_and_twin_begin();
    twin_stop(6);
    cr_assert_eq(market_earned(&market, SECOND), 0, "not before its state is compared");
    run_deliver(&market, &first);
    cr_assert(market_earned(&market, SECOND) == pay_flops(6) && job_info().confirmed_steps == 6);
    gm_desk_restart(&market.story.desk);
    twin_begin(SECOND, &twin);
    cr_assert(twin.plan.first == 6 && twin.plan.count == LONG - 6);
    twin_stop(5);
    expect_job_ends_correctly(FIRST, SECOND);
    cr_assert_eq(market_earned(&market, FIRST) + market_earned(&market, SECOND),
                 2 * pay_flops(STEPS));
}

Test(twins, a_twin_that_stops_without_uploading_is_not_paid)
{
    first_and_twin_begin();
    run_deliver(&market, &first);
    run_commit(&market, &twin, 6);
    run_attest(&market, &twin, false);
    twin.wants_state = false;
    story_expect_error(run_upload(&market, &twin), GM_NOT_FOUND);
    market_wait(&market, 2000, NULL);
    cr_assert_eq(market_earned(&market, SECOND), 0);
}

Test(twins, a_forgery_after_a_twins_state_is_disputed_from_there)
{
    first_and_twin_begin();
    market.forged[FIRST] = FORGED;
    run_deliver(&market, &first);
    twin_stop(FORGED - 1);
    twin_begin(SECOND, &twin);
    run_deliver(&market, &twin);
    side_begin(&market, FIRST, &first);
    side_begin(&market, SECOND, &twin);
    cr_assert(first.plan.first == FORGED - 1 && first.plan.count == 2);
    sides_decide(&market, &first, &twin, GM_QUERY_TRACE);
    expect_job_ends_correctly(THIRD, SECOND);
}

Test(twins, a_second_key_that_the_operator_bans_is_replaced_at_once)
{
    first_and_twin_begin();
    run_deliver(&market, &first);
    market_ban(&market, SECOND);
    expect_job_ends_correctly(FIRST, THIRD);
}

Test(twins, the_twin_of_a_worker_that_dies_is_compared_with_the_next_one)
{
    first_and_twin_begin();
    run_commit(&market, &first, 5);
    run_deliver(&market, &twin);
    market_wait(&market, 2000, NULL);
    cr_assert_eq(run_verdict(&market, &first), GM_VERDICT_VOID);
    cr_assert_not(run_begin(&market, SECOND, &other), "a key is not its own twin");
    expect_job_ends_correctly(THIRD, SECOND);
    cr_assert_eq(market_earned(&market, SECOND), pay_flops(STEPS), "no step twice");
}

/* The first worker happens to be the key drawn to check this job, so the next key in the draw
   becomes the twin. */
Test(twins, a_twin_serves_the_segments_that_follow_one_which_ended_early)
{
    first_worker_begin();
    market_wait(&market, 40, (const struct run *const[]){&first, NULL});
    twin_begin(SECOND, &twin);
    run_deliver(&market, &twin);
    run_commit(&market, &first, 5);
    first.said.finish = 1;
    first.plan.count = 5;
    run_deliver(&market, &first);
    expect_job_ends_correctly(FIRST, SECOND);
    cr_assert(is_twin_worker(FIRST));
    cr_assert_eq(market_earned(&market, SECOND), pay_flops(STEPS));
}

/* This twin was drawn only because the key chosen to check the job was itself the first worker. */
Test(twins, a_lost_first_worker_costs_the_buyer_at_most_its_twin)
{
    first_worker_begin();
    const uint64_t before_nano = job_info().cost_nano;
    market_wait(&market, 40, (const struct run *const[]){&first, NULL});
    twin_begin(SECOND, &twin);
    run_deliver(&market, &twin);
    market_restore(&market);
    market_establish(&market, THIRD, 0);
    expect_job_ends_correctly(THIRD, FIRST);
    cr_assert_eq(market_earned(&market, SECOND), pay_flops(LONG));
    cr_assert_eq(job_info().cost_nano - before_nano, 2 * pay_flops(STEPS) + pay_flops(LONG));
}

Test(twins, a_twin_that_lies_in_its_first_step_costs_the_buyer_one_segment_and_a_rerun)
{
    first_and_twin_begin();
    const uint64_t before_nano = job_info().cost_nano;
    market.forged[SECOND] = 0;
    run_deliver(&market, &first);
    twin_stop(1);
    side_begin(&market, FIRST, &first);
    side_begin(&market, SECOND, &twin);
    sides_decide(&market, &twin, &first, GM_QUERY_TRACE);
    expect_job_ends_correctly(FIRST, THIRD);
    cr_assert_leq(job_info().cost_nano - before_nano,
                  2 * pay_flops(STEPS) + pay_flops(LONG) + pay_flops(1));
}

Test(twins, a_job_that_ends_early_pays_one_twin_on_its_word)
{
    first_and_twin_begin();
    const uint64_t before_nano = job_info().cost_nano;
    market.forged[SECOND] = 0;
    run_deliver(&market, &twin);
    market_wait(&market, 2000, NULL);
    cr_assert_not(run_begin(&market, SECOND, &other));
    market_cancel(&market);
    cr_assert_eq(job_info().cost_nano - before_nano, pay_flops(LONG));
}

Test(twins, a_fast_twin_that_waits_for_work_does_not_hold_up_its_first_worker)
{
    struct gm_message hello = {.type = GM_MESSAGE_HELLO,
                               .hello = {.flops_per_s = 100000, .profiles = GM_PROFILES_ALL}};
    const struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                                   .lease_ask = {.request = {0xee},
                                                 .memory_bytes = 1 << 30,
                                                 .segment_bytes = 1 << 30,
                                                 .profiles = GM_PROFILES_ALL,
                                                 .wait_ms = 20000}};
    first_and_twin_begin();
    cr_assert_eq(market_ask(&market, FIRST, &hello)->type, GM_MESSAGE_HELLO_OK);
    run_deliver(&market, &twin);
    hello.hello.flops_per_s = 1000000000;
    cr_assert_eq(market_ask(&market, SECOND, &hello)->type, GM_MESSAGE_HELLO_OK);
    cr_assert_null(gm_desk_ask(&market.story.desk, SECOND, &ask));
    for (int i = 0; i < 5; i++) {
        market_wait(&market, 2, (const struct run *const[]){&first, NULL});
        run_commit(&market, &first, 1);
        cr_assert_not(first.said.finish);
    }
}

Test(twins, steps_that_a_cancelled_twin_has_confirmed_are_not_reported_as_single)
{
    first_and_twin_begin();
    run_commit(&market, &twin, 6);
    run_commit(&market, &first, 9);
    market_cancel(&market);
    run_commit(&market, &twin, 0);
    run_deliver(&market, &twin);
    market_wait(&market, 1, NULL);
    run_commit(&market, &first, 0);
    run_deliver(&market, &first);
    cr_assert(job_info().step == 9 && job_info().single_steps == 3);
    const struct gm_msg_job_audit report = market_report(&market);
    cr_assert(report.segment_replayed == 6 && report.segment_unreplayed == 3);
}

Test(twins, a_twin_that_has_lost_a_dispute_gets_no_other_run_of_the_job)
{
    first_and_twin_begin();
    market.forged[SECOND] = FORGED;
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    market.forged[SECOND] = NO_STEP;
    cr_assert(run_begin(&market, SECOND, &twin));
    run_commit(&market, &twin, LONG);
    cr_assert_eq(job_info().disputes, 0);
    market_establish(&market, THIRD, 0);
    run_all(&market, THIRD);
    cr_assert_gt(job_info().single_steps, 0);
    cr_assert_not(run_begin(&market, SECOND, &twin));
    expect_job_ends_correctly(FIRST, THIRD);
}

Test(twins, a_first_worker_that_differs_and_vanishes_does_not_unseat_the_second_key)
{
    first_and_twin_begin();
    market_establish(&market, THIRD, 1);
    market.forged[FIRST] = 1;
    run_commit(&market, &first, 2);
    run_commit(&market, &twin, 2);
    cr_assert(twin.said.finish);
    gm_desk_restart(&market.story.desk);
    first.state[1].bytes[0] ^= 1;
    run_attest(&market, &first, false);
    cr_assert(run_begin(&market, THIRD, &other) && other.plan.count == LONG);
    run_deliver(&market, &twin);
    run_deliver(&market, &other);
    market_wait(&market, 2, NULL);
    cr_assert(is_twin_worker(SECOND));
    expect_job_ends_correctly(THIRD, SECOND);
}

Test(twins, the_winner_is_paid_although_an_accomplice_has_repeated_the_forgery)
{
    first_and_twin_begin();
    market_establish(&market, THIRD, 0);
    market.collude = true;
    market.forged[FIRST] = market.forged[THIRD] = FORGED;
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    side_begin(&market, SECOND, &twin);
    run_answer(&market, &twin);
    cr_assert(run_begin(&market, THIRD, &other));
    run_deliver(&market, &other);
    market_cancel(&market);
    market_wait(&market, 130, (const struct run *const[]){&twin, NULL});
    side_end(&market, &twin);
    market_sleep(&market, 8);
    cr_assert(job_info().disputes == 0 && job_info().doubtful_steps == LONG);
    cr_assert_geq(market_earned(&market, SECOND), pay_flops(LONG));
}

Test(twins, a_twin_that_invents_steps_beyond_a_divergence_is_not_paid)
{
    first_and_twin_begin();
    run_deliver(&market, &twin);
    run_commit(&market, &first, 3);
    run_answer(&market, &first);
    run_attest(&market, &first, true);
    run_upload(&market, &first);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    market_wait(&market, 60, NULL);
    market_establish(&market, THIRD, 1e-9);
    cr_assert(run_begin(&market, THIRD, &other));
    run_attest(&market, &other, true);
    run_upload(&market, &other);
    market_wait(&market, 5, NULL);
    cr_assert_eq(job_info().state, GM_JOB_DIVERGED, "the twin has left");
    cr_assert_eq(market_earned(&market, SECOND), 0);
}

Test(twins, a_twin_that_invents_its_roots_earns_nothing_when_the_first_worker_leaves)
{
    first_and_twin_begin();
    market.forged[SECOND] = 0;
    run_deliver(&market, &twin);
    market_wait(&market, 2000, NULL);
    cr_assert(run_begin(&market, THIRD, &other));
    run_deliver(&market, &other);
    cr_assert_eq(job_info().disputes, 1);
    cr_assert_eq(market_earned(&market, SECOND), 0);
}

Test(twins, a_cancelled_job_pays_both_for_the_steps_that_they_share)
{
    first_and_twin_begin();
    run_commit(&market, &twin, 9);
    run_commit(&market, &first, 3);
    market_cancel(&market);
    run_commit(&market, &twin, 0);
    cr_assert(twin.said.finish);
    run_deliver(&market, &twin);
    run_commit(&market, &first, 6);
    cr_assert_not(first.said.finish, "it was behind its twin");
    market_wait(&market, 1, NULL);
    run_commit(&market, &first, 0);
    run_deliver(&market, &first);
    cr_assert(job_info().state == GM_JOB_CANCELLED && job_info().step == 9 &&
              job_info().single_steps == 0);
    cr_assert_eq(market_earned(&market, FIRST), pay_flops(9));
    cr_assert_eq(market_earned(&market, SECOND), pay_flops(9));
}

Test(twins, a_restore_does_not_spare_a_segment_its_second_key)
{
    first_and_twin_begin();
    run_deliver(&market, &first);
    market_restore(&market);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    expect_job_ends_correctly(FIRST, SECOND);
}

Test(twins, without_a_second_key_the_job_waits_and_says_so)
{
    first_worker_begin();
    run_deliver(&market, &first);
    run_all(&market, FIRST);
    market_wait(&market, 10000, NULL);
    cr_assert(job_info().state == GM_JOB_RUNNING && job_info().single_steps == STEPS);
    cr_assert(market_explains(&market, "2 waiting for another key; no other owner is connected"));
    cr_assert(job_info().reasons & gm_reason_bit(GM_REASON_WAITS));
    cr_assert(market_explains_key(&market, FIRST, "segment from step 0: 20 of 20 steps"));
    cr_assert(market_explains_key(&market, FIRST, "the pay for 2 segments waits for a replay"));
    cr_assert(market_explains_key(&market, FIRST, "for 2 of them, and no other connected worker"));
    expect_job_ends_correctly(FIRST, SECOND);
    cr_assert_eq(market_report(&market).segment_replayed, STEPS);
}

/* Returns how many workers this partition asks the others for. It makes two notices, since one
   reports only demand that the previous one saw too. */
static uint64_t workers_wanted(void)
{
    struct gm_broker_notice notice;
    market_wait(&market, 5, NULL);
    for (int i = 0; i < 2; i++)
        gm_broker_notice_make(market.story.desk.broker, market.story.desk.now_ms, &notice);
    return notice.waiting;
}

Test(twins, other_partitions_are_asked_for_a_worker_until_a_second_key_comes)
{
    const struct gm_message ask = {
        .type = GM_MESSAGE_LEASE_ASK,
        .lease_ask = {.request = {0xff}, .wait_ms = 60000, .profiles = GM_PROFILES_ALL}};
    first_worker_begin();
    run_deliver(&market, &first);
    run_all(&market, FIRST);
    cr_assert_null(gm_desk_ask(&market.story.desk, FIRST, &ask));
    cr_assert_eq(workers_wanted(), 1, "the first key is idle, but cannot be its own twin");
    cr_assert(run_await(&market, SECOND, &twin));
    cr_assert_eq(workers_wanted(), 0);
}

Test(twins, the_absence_of_a_named_key_delays_no_pay)
{
    market_second = THIRD;
    first_worker_begin();
    run_deliver(&market, &first);
    cr_assert_eq(market_earned(&market, FIRST), pay_flops(LONG));
    run_all(&market, FIRST);
    market_sleep(&market, 1);
    cr_assert_not(run_begin(&market, SECOND, &other), "nobody takes its place");
    cr_assert(job_info().state == GM_JOB_RUNNING && job_info().second == GM_SECOND_NAMED);
    cr_assert(market_explains(&market, "is not connected, or cannot run it"));
    cr_assert_eq(workers_wanted(), 0, "no other worker would help");
    expect_job_ends_correctly(FIRST, THIRD);
    cr_assert_eq(market_earned(&market, FIRST), pay_flops(STEPS));
}

Test(twins, a_named_key_still_convicts_a_worker_that_was_paid)
{
    market_second = THIRD;
    first_worker_begin();
    market.forged[FIRST] = FORGED;
    run_deliver(&market, &first);
    twin_begin(THIRD, &twin);
    run_deliver(&market, &twin);
    side_begin(&market, FIRST, &first);
    side_begin(&market, THIRD, &twin);
    sides_decide(&market, &first, &twin, GM_QUERY_TRACE);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    expect_job_ends_correctly(SECOND, THIRD);
}

Test(twins, a_trusted_worker_stands_in_for_a_named_key_only_after_a_wait)
{
    market_second = THIRD;
    first_worker_begin();
    cr_assert_not(run_begin(&market, HOUSE, &other));
    run_deliver(&market, &first);
    run_all(&market, FIRST);
    cr_assert_not(run_begin(&market, HOUSE, &other));
    market_wait(&market, 600, NULL);
    expect_job_ends_correctly(FIRST, HOUSE);
}

Test(twins, a_buyer_is_told_that_its_named_key_is_banned)
{
    market_second = THIRD;
    first_worker_begin();
    market.forged[THIRD] = FORGED;
    twin_begin(THIRD, &twin);
    run_deliver(&market, &first);
    run_deliver(&market, &twin);
    side_begin(&market, FIRST, &first);
    side_begin(&market, THIRD, &twin);
    sides_decide(&market, &twin, &first, GM_QUERY_TRACE);
    cr_assert(market_explains(&market, "the key of --second is banned"));
}

Test(twins, a_trusted_worker_traces_nothing_and_needs_no_twin)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replicate_ppm = GM_PPM;
    market_open(&market, &options, 0);
    cr_assert(run_begin(&market, HOUSE, &first) && first.plan.untraced);
    cr_assert_not(run_begin(&market, SECOND, &other));
    run_deliver(&market, &first);
    cr_assert_eq(job_info().single_steps, 0);
}
