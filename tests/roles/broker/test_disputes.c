/* Tests replays of segments, and the disputes that follow when two workers' results differ. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/broker/verify/audit.h"
#include "segment_story.h"

enum { STEPS = 4, FORGED = 1 }; /* a segment of three steps, and the last step */

static struct market market;
static struct run first, replay, sides[2];

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(disputes, .fini = market_close);

static struct gm_msg_job_info job_info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static uint64_t steps_pay_nano(uint32_t steps)
{
    return market_flops(&market, 0, steps);
}

/* Has worker FIRST deliver its segment, while SECOND is connected. Worker `liar` forges a step. */
static void first_segment_deliver(int liar)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replay_ppm = GM_PPM;
    market_open(&market, &options, 0);
    market.forged[liar] = FORGED;
    cr_assert(run_begin(&market, FIRST, &first));
    cr_assert_not(run_begin(&market, SECOND, &replay));
    run_deliver(&market, &first);
    cr_assert_eq(run_verdict(&market, &first), GM_VERDICT_PENDING);
    cr_assert_eq(market_job(&market)->step, STEPS - 1, "the job goes on meanwhile");
}

static void replay_run(int who, struct run *run)
{
    cr_assert(run_begin(&market, who, run));
    cr_assert_eq(run->plan.purpose, GM_SEGMENT_REPLAY);
    run_deliver(&market, run);
}

/* Opens a dispute: the first run and its replay are both delivered, and differ. */
static void dispute_open(int liar)
{
    first_segment_deliver(liar);
    replay_run(SECOND, &replay);
    cr_assert(job_info().disputes == 1 && job_info().disputed_steps == STEPS - 1);
}

static void dispute_sides_begin(void)
{
    side_begin(&market, FIRST, &sides[0]);
    side_begin(&market, SECOND, &sides[1]);
    cr_assert_eq(sides[0].plan.count, FORGED + 1, "up to the first step that differs");
}

/* Has one side of the dispute answer a query, wait for the other side for as long as the broker
   asks it to, and leave. */
static void side_answer_and_leave(int who, enum gm_query_kind kind)
{
    struct run side;
    side_begin(&market, who, &side);
    side_answer(&market, &side, kind);
    while (run_commit(&market, &side, 0)->committed.more && side.query_count == 0)
        market_wait(&market, 20, (const struct run *const[]){&side, NULL});
    side_end(&market, &side);
}

static bool is_banned(int who)
{
    return story_standing(&market.story, who).banned;
}

static const struct gm_broker_worker *worker_of(int who)
{
    const struct gm_desk *desk = &market.story.desk;
    return gm_broker_worker_find(desk->broker, &desk->keys[who].public_key);
}

static void correct_finish_expect(int who)
{
    for (int i = 0; i < 4; i++) {
        run_all(&market, who);
        market_wait(&market, 200, NULL);
    }
    cr_assert(job_info().state == GM_JOB_DONE && market_is_right(&market));
    cr_assert_eq(job_info().doubtful_steps, 0);
    cr_assert_leq(market_report(&market).segment_steps, job_info().step, "each counts once");
}

Test(disputes, two_keys_that_agree_are_both_paid)
{
    first_segment_deliver(0);
    replay_run(SECOND, &replay);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(STEPS - 1));
    cr_assert_eq(market_earned(&market, SECOND), steps_pay_nano(STEPS - 1));
    cr_assert_eq(market_report(&market).segment_replayed, STEPS - 1);
}

Test(disputes, without_a_second_key_the_segment_is_paid_and_reported)
{
    first_segment_deliver(0);
    market_wait(&market, 200, NULL);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(STEPS - 1));
    cr_assert_eq(market_report(&market).segment_unreplayed, STEPS - 1);
}

Test(disputes, a_forged_step_is_proven_and_recomputed)
{
    dispute_open(FIRST);
    dispute_sides_begin();
    sides_decide(&market, &sides[0], &sides[1], GM_QUERY_TRACE);
    cr_assert(is_banned(FIRST));
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_eq(market_earned(&market, SECOND),
                 steps_pay_nano(STEPS - 1) + steps_pay_nano(FORGED + 1), "its rerun too");
    correct_finish_expect(SECOND);
}

Test(disputes, both_sides_are_told_the_held_pay_and_its_deadline)
{
    const struct gm_message ask = {.type = GM_MESSAGE_EARNINGS_ASK};
    dispute_open(FIRST);
    const uint64_t deadline_s = market.story.desk.unix_ms / 1000 + (uint64_t)7 * 86400;
    market_sleep(&market, 1);
    for (int i = 0; i < 2; i++) {
        const struct gm_msg_earnings *told =
            &market_ask(&market, i == 0 ? FIRST : SECOND, &ask)->earnings;
        cr_assert(told->disputed_nano == steps_pay_nano(STEPS - 1) &&
                  told->deadline_unix_s == deadline_s);
    }
    cr_assert_eq(market_ask(&market, THIRD, &ask)->earnings.disputes, 0);
    dispute_sides_begin();
    sides_decide(&market, &sides[0], &sides[1], GM_QUERY_TRACE);
    cr_assert_eq(market_ask(&market, SECOND, &ask)->earnings.disputes, 0);
}

Test(disputes, a_restart_in_every_round_changes_nothing)
{
    dispute_open(FIRST);
    market.restarts = true;
    dispute_sides_begin();
    for (enum gm_query_kind kind = GM_QUERY_TRACE; kind <= GM_QUERY_TILE; kind++) {
        market_check(&market, GM_BROKER_OUTCOME_RIGHT);
        side_answer(&market, &sides[0], kind);
        side_answer(&market, &sides[1], kind);
    }
    cr_assert_eq(market.check_count, 2, "both tiles");
}

Test(disputes, a_false_replay_is_proven)
{
    dispute_open(SECOND);
    dispute_sides_begin();
    sides_decide(&market, &sides[1], &sides[0], GM_QUERY_TRACE);
    cr_assert(is_banned(SECOND));
    cr_assert_eq(market_earned(&market, SECOND), 0);
    cr_assert_eq(market_earned(&market, FIRST),
                 steps_pay_nano(STEPS - 1) + steps_pay_nano(FORGED + 1));
    correct_finish_expect(FIRST);
    cr_assert_eq(job_info().rewinds, 0);
}

Test(disputes, the_job_ends_while_the_disputed_pay_is_held)
{
    dispute_open(FIRST);
    correct_finish_expect(THIRD);
    cr_assert(job_info().disputes == 1 && job_info().disputed_steps == 0);
    cr_assert_eq(market_earned(&market, FIRST) + market_earned(&market, SECOND), 0);
    cr_assert_geq(job_info().left_nano, 2 * steps_pay_nano(STEPS - 1));
    dispute_sides_begin();
    sides_decide(&market, &sides[0], &sides[1], GM_QUERY_TRACE);
    market_wait(&market, 5, NULL);
    cr_assert(is_banned(FIRST) && job_info().disputes == 0 && job_info().left_nano == 0);
    cr_assert_geq(market_earned(&market, SECOND), steps_pay_nano(STEPS - 1));
}

Test(disputes, a_false_replay_has_the_steps_computed_again_only_once)
{
    dispute_open(SECOND);
    correct_finish_expect(THIRD);
    cr_assert_eq(market_earned(&market, THIRD), steps_pay_nano(STEPS));
}

/* Two colluding workers give the same forged result while the honest first worker is away. */
Test(disputes, a_worker_that_returns_within_a_week_has_lost_nothing)
{
    dispute_open(SECOND);
    const uint64_t trust = worker_of(FIRST)->verified_flops;
    market.collude = true;
    market.forged[THIRD] = FORGED;
    side_answer_and_leave(SECOND, GM_QUERY_TRACE);
    run_all(&market, THIRD);
    market_sleep(&market, 6);
    cr_assert(job_info().disputes == 1 && !is_banned(FIRST));
    cr_assert_eq(worker_of(FIRST)->verified_flops, trust);
    side_begin(&market, FIRST, &sides[0]);
    side_answer(&market, &sides[0], GM_QUERY_TRACE);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    side_answer(&market, &sides[0], GM_QUERY_CHUNKS);
    market_wait(&market, 200, (const struct run *const[]){&sides[0], NULL});
    side_end(&market, &sides[0]);
    market_sleep(&market, 8);
    cr_assert_eq(market_earned(&market, FIRST),
                 steps_pay_nano(STEPS - 1) + steps_pay_nano(FORGED + 1));
    cr_assert_eq(market_earned(&market, SECOND), 0);
}

Test(disputes, the_sides_never_have_to_be_there_together)
{
    dispute_open(FIRST);
    side_answer_and_leave(SECOND, GM_QUERY_TRACE);
    market_sleep(&market, 6);
    gm_desk_restart(&market.story.desk);
    side_answer_and_leave(FIRST, GM_QUERY_TRACE);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    market_sleep(&market, 6);
    side_answer_and_leave(FIRST, GM_QUERY_CHUNKS);
    side_answer_and_leave(SECOND, GM_QUERY_CHUNKS);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    market_sleep(&market, 6);
    side_begin(&market, FIRST, &sides[0]);
    side_answer(&market, &sides[0], GM_QUERY_TILE);
    market_check(&market, GM_BROKER_OUTCOME_WRONG);
    cr_assert(is_banned(FIRST));
    cr_assert_eq(market_earned(&market, SECOND),
                 steps_pay_nano(STEPS - 1) + steps_pay_nano(FORGED + 1), "one rerun");
}

static void absent_side_loss_expect(int absent, int present)
{
    dispute_open(absent);
    market_establish(&market, absent, 1e12);
    const uint64_t trust = worker_of(absent)->verified_flops;
    side_answer_and_leave(present, GM_QUERY_TRACE);
    market_sleep(&market, 6);
    cr_assert_eq(market_earned(&market, present), 0);
    market_sleep(&market, 1);
    cr_assert(job_info().disputes == 0 && !is_banned(absent));
    cr_assert_eq(market_earned(&market, absent), 0);
    cr_assert_eq(gm_broker_weight(worker_of(absent), market.story.desk.unix_ms), 0);
    cr_assert_eq(worker_of(absent)->verified_flops, trust);
    cr_assert_eq(market_earned(&market, present),
                 steps_pay_nano(STEPS - 1) + steps_pay_nano(FORGED + 1));
    correct_finish_expect(present);
}

Test(disputes, a_first_worker_that_stays_away_loses_that_pay_and_its_weight)
{
    absent_side_loss_expect(FIRST, SECOND);
}

Test(disputes, so_does_a_replayer)
{
    absent_side_loss_expect(SECOND, FIRST);
}

Test(disputes, a_side_that_contradicts_its_run_loses_at_once)
{
    dispute_open(SECOND);
    market.forged[SECOND] = NO_STEP;
    cr_assert(run_begin(&market, SECOND, &sides[1]));
    run_commit(&market, &sides[1], STEPS);
    market_wait(&market, 5, NULL);
    cr_assert(job_info().disputes == 0 && !is_banned(SECOND));
    cr_assert_eq(market_earned(&market, SECOND), 0);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(STEPS - 1));
}

Test(disputes, cancelling_neither_pays_the_liar_nor_ends_the_dispute)
{
    dispute_open(FIRST);
    market_cancel(&market);
    gm_desk_restart(&market.story.desk);
    cr_assert(job_info().state == GM_JOB_CANCELLED && job_info().disputed_steps == STEPS - 1);
    cr_assert(market_explains(&market, "dispute"));
    cr_assert_eq(market_earned(&market, FIRST), 0);
    dispute_sides_begin();
    sides_decide(&market, &sides[0], &sides[1], GM_QUERY_TRACE);
    market_wait(&market, 5, NULL);
    cr_assert(is_banned(FIRST) && job_info().disputes == 0 && job_info().left_nano == 0);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_geq(market_earned(&market, SECOND), steps_pay_nano(STEPS - 1));
    cr_assert_gt(job_info().doubtful_steps, 0);
}

Test(disputes, a_cancelled_job_is_clean_again_when_its_worker_wins)
{
    dispute_open(SECOND);
    market_cancel(&market);
    cr_assert_gt(job_info().doubtful_steps, 0);
    dispute_sides_begin();
    sides_decide(&market, &sides[1], &sides[0], GM_QUERY_TRACE);
    market_wait(&market, 5, NULL);
    gm_desk_restart(&market.story.desk);
    cr_assert(job_info().doubtful_steps == 0 && job_info().single_steps == STEPS - 1);
}

Test(disputes, the_job_does_not_wait_for_a_side_that_the_operator_bans)
{
    dispute_open(FIRST);
    dispute_sides_begin();
    market_ban(&market, FIRST);
    side_answer(&market, &sides[1], GM_QUERY_TRACE);
    market_wait(&market, 130, (const struct run *const[]){&sides[1], NULL});
    side_end(&market, &sides[1]);
    correct_finish_expect(SECOND);
    market_sleep(&market, 7);
    cr_assert(job_info().disputes == 0 && job_info().left_nano == 0);
    cr_assert_eq(market_earned(&market, SECOND),
                 steps_pay_nano(STEPS - 1) + steps_pay_nano(FORGED + 1) + steps_pay_nano(STEPS));
}

Test(disputes, an_answer_that_comes_after_the_other_side_has_left_is_taken)
{
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_FAULT}};
    dispute_open(SECOND);
    dispute_sides_begin();
    memcpy(release.release.lease, sides[1].lease.lease, GM_ID_BYTES);
    market_ask(&market, SECOND, &release);
    side_answer(&market, &sides[0], GM_QUERY_TRACE);
    market_wait(&market, 60, (const struct run *const[]){&sides[0], NULL});
    side_begin(&market, SECOND, &sides[1]);
    side_answer(&market, &sides[1], GM_QUERY_TRACE);
    cr_assert_eq(market.check_count, 1);
}

Test(disputes, what_no_tile_decides_accuses_nobody_and_is_recomputed)
{
    dispute_open(FIRST);
    dispute_sides_begin();
    for (enum gm_query_kind kind = GM_QUERY_TRACE; kind <= GM_QUERY_TILE; kind++) {
        market_check(&market, GM_BROKER_OUTCOME_RIGHT);
        side_answer(&market, &sides[0], kind);
        side_answer(&market, &sides[1], kind);
    }
    market_check(&market, GM_BROKER_OUTCOME_FAILED);
    side_end(&market, &sides[0]);
    side_end(&market, &sides[1]);
    market_wait(&market, 200, NULL);
    cr_assert(!is_banned(FIRST) && job_info().disputes == 0);
    cr_assert_gt(job_info().doubtful_steps, 0);
    correct_finish_expect(SECOND);
}

/* Makes the first worker's second segment look like trivial work on zeros, both in its run and in
   its replay. */
static void zero_segment_deliver(int liar, struct run *zeros)
{
    const struct gm_lab_options options = market_options(10);
    market_open(&market, &options, 0);
    market.forged[liar] = 3;
    cr_assert(run_begin(&market, FIRST, &first) && first.plan.count == 4);
    run_deliver(&market, &first);
    cr_assert(run_begin(&market, FIRST, zeros) && zeros->plan.count == 5);
    cr_assert_not(run_begin(&market, SECOND, &replay));
    run_commit(&market, zeros, 5);
    run_answer(&market, zeros);
    for (int i = 0; i < 2; i++)
        market_checked(&market, 0, (struct gm_broker_checked){.idle = true});
    run_deliver(&market, zeros);
    replay_run(SECOND, &replay);
    cr_assert_eq(run_verdict(&market, zeros), GM_VERDICT_PENDING);
    cr_assert_eq(job_info().doubtful_steps, 4);
    correct_finish_expect(SECOND);
}

Test(disputes, zeros_that_follow_from_a_forged_state_are_not_paid)
{
    struct run zeros;
    zero_segment_deliver(FIRST, &zeros);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(4));
}

Test(disputes, zeros_that_follow_from_the_job_are_paid_after_a_recheck)
{
    struct run zeros;
    zero_segment_deliver(0, &zeros);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(9));
}

Test(disputes, a_restore_summons_both_sides_again)
{
    dispute_open(FIRST);
    dispute_sides_begin();
    market_restore(&market);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_eq(run_verdict(&market, &replay), GM_VERDICT_PENDING);
    dispute_sides_begin();
    sides_decide(&market, &sides[0], &sides[1], GM_QUERY_TRACE);
    cr_assert(is_banned(FIRST));
}

Test(disputes, a_restore_does_not_spare_a_segment_its_replay)
{
    first_segment_deliver(0);
    cr_assert(run_begin(&market, SECOND, &replay));
    market_restore(&market);
    replay_run(SECOND, &replay);
    cr_assert_eq(market_report(&market).segment_replayed, STEPS - 1);
}

Test(disputes, a_trusted_worker_repeats_an_interrupted_replay_for_free)
{
    first_segment_deliver(0);
    cr_assert(run_begin(&market, HOUSE, &replay));
    cr_assert(replay.plan.purpose == GM_SEGMENT_REPLAY && replay.lease.price == PRICE);
    run_commit(&market, &replay, 2);
    run_attest(&market, &replay, false);
    run_upload(&market, &replay);
    cr_assert_eq(run_verdict(&market, &replay), GM_VERDICT_ACCEPTED);
    gm_desk_restart(&market.story.desk);
    replay_run(HOUSE, &replay);
    cr_assert_eq(replay.lease.price, 0);
    cr_assert_eq(run_verdict(&market, &first), GM_VERDICT_ACCEPTED);
    cr_assert_eq(market_report(&market).segment_replayed, STEPS - 1);
}

static void nan_replay_deliver(int liar)
{
    first_segment_deliver(liar);
    cr_assert(run_begin(&market, SECOND, &replay));
    run_commit(&market, &replay, FORGED);
    run_answer(&market, &replay);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    run_attest(&market, &replay, true);
    run_upload(&market, &replay);
    cr_assert(job_info().disputes == 1 && job_info().doubtful_steps == 0,
              "a new key's word is no reason");
}

Test(disputes, a_replay_that_claims_nan_and_cannot_trace_it_voids_nothing)
{
    nan_replay_deliver(0);
    cr_assert(run_begin(&market, SECOND, &sides[1]));
    run_commit(&market, &sides[1], FORGED);
    run_attest(&market, &sides[1], true);
    run_upload(&market, &sides[1]);
    cr_assert(job_info().disputes == 0 && job_info().doubtful_steps == 0);
    market_wait(&market, 200, NULL);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(STEPS - 1));
    cr_assert_eq(market_earned(&market, SECOND), 0);
}

Test(disputes, a_claim_of_nan_that_is_never_traced_costs_neither_time_nor_a_rerun)
{
    nan_replay_deliver(0);
    cr_assert(run_begin(&market, FIRST, &first) && first.plan.purpose == GM_SEGMENT_TRAIN);
    run_deliver(&market, &first);
    correct_finish_expect(FIRST);
    market_sleep(&market, 8);
    cr_assert_eq(market_earned(&market, FIRST), steps_pay_nano(STEPS));
}

Test(disputes, a_challenger_that_becomes_established_late_does_not_use_up_the_others_week)
{
    nan_replay_deliver(0);
    market_sleep(&market, 6);
    market_establish(&market, SECOND, 1);
    market_sleep(&market, 2);
    cr_assert(job_info().disputes == 1 && job_info().doubtful_steps > 0);
    side_begin(&market, FIRST, &sides[0]);
}

Test(disputes, a_side_is_let_go_when_the_other_one_is_not_connected)
{
    dispute_open(FIRST);
    market_wait(&market, 60, NULL);
    side_begin(&market, SECOND, &sides[1]);
    run_answer(&market, &sides[1]);
    market_wait(&market, 1, NULL);
    side_end(&market, &sides[1]);
}

Test(disputes, a_true_claim_of_nan_convicts_the_first_worker)
{
    nan_replay_deliver(FIRST);
    side_begin(&market, SECOND, &sides[1]);
    run_answer(&market, &sides[1]);
    side_begin(&market, FIRST, &sides[0]);
    run_answer(&market, &sides[0]);
    sides_decide(&market, &sides[0], &sides[1], GM_QUERY_CHUNKS);
    cr_assert(is_banned(FIRST) && job_info().doubtful_steps > 0);
}

Test(disputes, states_that_wait_for_a_replay_leave_room_for_it)
{
    struct gm_lab_options options = market_options(100000);
    options.replicate_ppm = GM_PPM;
    market_open(&market, &options, 0);
    cr_assert_eq(run_all(&market, FIRST), 2, "the desk's quota is tiny");
    replay_run(SECOND, &replay);
    cr_assert_eq(run_all(&market, FIRST), 1);
}
