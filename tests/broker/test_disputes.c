/* Replays of segments, and what happens when two keys differ. */
#include "gm_test.h"

#include <string.h>

#include "broker/server/store/ledger_replica.h"
#include "broker/verify/audit.h"
#include "segment_story.h"

enum { STEPS = 4, FORGED = 1 }; /* a segment of three steps, and the last step */

static struct market market;
static struct run first, replay, sides[2];

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(disputes, .fini = market_close);

static struct gm_msg_job_info info(void)
{
    return gm_desk_job(&market.story.desk, market.story.job);
}

static uint64_t pay(uint32_t steps)
{
    return market_flops(&market, 0, steps);
}

/* The first key has delivered its segment, and the second one is there. */
static void first_run(uint32_t replay_ppm, uint32_t replicate_ppm, int liar)
{
    struct gm_lab_options options = market_options(STEPS);
    options.replay_ppm = replay_ppm;
    options.replicate_ppm = replicate_ppm;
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

static void side_begin(int who, struct run *run)
{
    cr_assert(run_begin(&market, who, run));
    cr_assert_eq(run->plan.purpose, GM_SEGMENT_DISPUTE);
    cr_assert_eq(run->plan.count, FORGED + 1, "up to the first step that differs");
    run_commit(&market, run, STEPS);
    cr_assert(run->said.more);
}

/* Both sides answer the query of this kind. */
static void round_answer(enum gm_query_kind kind)
{
    for (int i = 0; i < 2; i++) {
        run_commit(&market, &sides[i], 0);
        cr_assert_eq(sides[i].query_count, 1);
        cr_assert_eq(sides[i].queries[0].kind, kind);
        cr_assert_eq(sides[i].queries[0].challenge_count, kind == GM_QUERY_TILE);
        run_answer(&market, &sides[i]);
    }
}

static void descend(int liar, bool restarts)
{
    first_run(GM_PPM, 0, liar);
    replay_run(SECOND, &replay);
    market.restarts = restarts;
    side_begin(FIRST, &sides[0]);
    side_begin(SECOND, &sides[1]);
    round_answer(GM_QUERY_TRACE);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    round_answer(GM_QUERY_CHUNKS);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    round_answer(GM_QUERY_TILE);
    cr_assert_eq(market.check_count, 2);
    market.restarts = false;
}

static void tile_decide(const struct run *liar)
{
    const size_t at = memcmp(market.checks[0].lease, liar->lease.lease, GM_ID_BYTES) == 0 ? 0 : 1;
    market_checked(&market, at, (struct gm_broker_checked){.outcome = GM_BROKER_OUTCOME_WRONG});
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
}

static void side_end(struct run *side)
{
    run_commit(&market, side, 0);
    cr_assert_not(side->said.more);
    run_answer(&market, side);
    run_attest(&market, side, false);
    run_upload(&market, side);
}

static void expect_right_end(int who)
{
    for (int i = 0; i < 4; i++) {
        run_all(&market, who);
        market_wait(&market, 200, NULL);
    }
    cr_assert(info().state == GM_JOB_DONE && market_is_right(&market));
    cr_assert_eq(info().doubtful_steps, 0);
    cr_assert_leq(market_report(&market).segment_steps, info().step, "each counts once");
}

Test(disputes, two_keys_that_agree_are_both_paid)
{
    first_run(GM_PPM, 0, 0);
    replay_run(SECOND, &replay);
    cr_assert_eq(market_earned(&market, FIRST), pay(STEPS - 1));
    cr_assert_eq(market_earned(&market, SECOND), pay(STEPS - 1));
    cr_assert_eq(market_report(&market).segment_replayed, STEPS - 1);
}

Test(disputes, without_a_second_key_the_segment_is_paid_and_reported)
{
    first_run(GM_PPM, 0, 0);
    market_wait(&market, 200, NULL);
    cr_assert_eq(market_earned(&market, FIRST), pay(STEPS - 1));
    cr_assert_eq(market_report(&market).segment_unreplayed, STEPS - 1);
}

Test(disputes, replicate_1_waits_for_a_second_key)
{
    first_run(0, GM_PPM, 0);
    run_all(&market, FIRST);
    market_wait(&market, 10000, NULL);
    cr_assert_eq(info().state, GM_JOB_RUNNING);
    cr_assert(market_explains(&market, "2 waiting for another key"));
    cr_assert(market_explains_key(&market, FIRST, "segment from step 0: 3 of 3 steps"));
    cr_assert(market_explains_key(&market, FIRST, "the pay for 2 segments waits for a replay"));
    cr_assert(market_explains_key(&market, FIRST, "for 2 of them, and no other connected worker"));
    cr_assert(market_explains_key(&market, FIRST, "every shard of that size"));
    cr_assert_eq(run_all(&market, SECOND), 2);
    cr_assert_eq(info().state, GM_JOB_DONE);
    cr_assert_eq(market_report(&market).segment_replayed, STEPS);
}

Test(disputes, a_forged_step_is_proven_and_recomputed)
{
    descend(FIRST, true);
    tile_decide(&sides[0]);
    side_end(&sides[1]);
    cr_assert(story_standing(&market.story, FIRST).banned);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_eq(market_earned(&market, SECOND), pay(STEPS - 1) + pay(FORGED + 1), "its rerun too");
    expect_right_end(SECOND);
}

Test(disputes, a_false_replay_is_proven)
{
    descend(SECOND, false);
    tile_decide(&sides[1]);
    side_end(&sides[0]);
    cr_assert(story_standing(&market.story, SECOND).banned);
    cr_assert_eq(market_earned(&market, SECOND), 0);
    expect_right_end(FIRST);
    cr_assert_eq(market_earned(&market, FIRST), pay(STEPS) + pay(FORGED + 1));
    cr_assert_eq(info().rewinds, 0);
}

Test(disputes, a_silent_replayer_loses_its_pay_and_is_not_banned)
{
    first_run(GM_PPM, 0, SECOND);
    replay_run(SECOND, &replay);
    market_wait(&market, 700, NULL);
    cr_assert_eq(market_earned(&market, SECOND), 0);
    cr_assert_not(story_standing(&market.story, SECOND).banned);
    cr_assert_eq(market_earned(&market, FIRST), pay(STEPS - 1));
}

Test(disputes, an_answer_that_comes_after_the_other_side_has_left_is_taken)
{
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_FAULT}};
    first_run(GM_PPM, 0, SECOND);
    replay_run(SECOND, &replay);
    side_begin(FIRST, &sides[0]);
    side_begin(SECOND, &sides[1]);
    memcpy(release.release.lease, sides[1].lease.lease, GM_ID_BYTES);
    market_ask(&market, SECOND, &release);
    run_answer(&market, &sides[0]);
    side_end(&sides[0]);
    expect_right_end(FIRST);
    cr_assert_eq(market_earned(&market, FIRST), pay(STEPS) + pay(FORGED + 1));
}

/* The first worker has left, and a third key is there when that is noticed. */
static void first_stays_away(int liar, bool third)
{
    struct run other;
    first_run(GM_PPM, 0, liar);
    replay_run(SECOND, &replay);
    side_begin(SECOND, &sides[1]);
    run_answer(&market, &sides[1]);
    if (third)
        cr_assert(run_begin(&market, THIRD, &other) && other.plan.first == STEPS - 1);
    for (int i = 0; i < 11; i++) {
        market_wait(&market, 55,
                    (const struct run *const[]){&sides[1], third ? &other : NULL, NULL});
        run_commit(&market, &sides[1], 0);
    }
    side_end(&sides[1]);
    if (third)
        replay_run(THIRD, &other);
}

Test(disputes, a_worker_that_has_left_is_not_robbed_by_one_replayer)
{
    first_stays_away(SECOND, true);
    cr_assert_eq(market_earned(&market, FIRST), pay(STEPS - 1));
    cr_assert_eq(market_earned(&market, SECOND), 0);
    cr_assert_eq(info().doubtful_steps, 0);
}

Test(disputes, silence_does_not_save_a_liar_from_two_replayers)
{
    first_stays_away(FIRST, true);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_not(story_standing(&market.story, FIRST).banned);
    cr_assert_eq(market_earned(&market, SECOND), pay(STEPS - 1));
    cr_assert_eq(market_earned(&market, THIRD), pay(STEPS - 1));
    expect_right_end(THIRD);
}

Test(disputes, without_a_third_key_the_silent_one_loses_pay_and_result)
{
    first_stays_away(FIRST, false);
    market_wait(&market, 5, NULL);
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_gt(info().doubtful_steps, 0);
    expect_right_end(SECOND);
}

Test(disputes, what_no_tile_decides_accuses_nobody_and_is_recomputed)
{
    descend(FIRST, false);
    market_check(&market, GM_BROKER_OUTCOME_FAILED);
    side_end(&sides[0]);
    side_end(&sides[1]);
    market_wait(&market, 200, NULL);
    cr_assert_not(story_standing(&market.story, FIRST).banned);
    cr_assert_gt(info().doubtful_steps, 0);
    expect_right_end(SECOND);
}

/* The first key's second segment computes zeros, and so does its replay. */
static void zeros_follow(int liar, struct run *zeros)
{
    const struct gm_lab_options options = market_options(10);
    market_open(&market, &options, 0);
    market.restarts = true;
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
    cr_assert_eq(info().doubtful_steps, 4);
    expect_right_end(SECOND);
}

Test(disputes, zeros_that_follow_from_a_forged_state_are_not_paid)
{
    struct run zeros;
    zeros_follow(FIRST, &zeros);
    cr_assert_eq(market_earned(&market, FIRST), pay(4));
}

Test(disputes, zeros_that_follow_from_the_job_are_paid_after_a_recheck)
{
    struct run zeros;
    zeros_follow(0, &zeros);
    cr_assert_eq(market_earned(&market, FIRST), pay(9));
}

static void restore(void)
{
    cr_assert_eq(gm_broker_restored_mark(market.story.desk.store, NULL), GM_OK);
    gm_desk_restart(&market.story.desk);
    market_wait(&market, 5, NULL);
}

Test(disputes, a_restore_summons_both_sides_again)
{
    first_run(GM_PPM, 0, FIRST);
    replay_run(SECOND, &replay);
    side_begin(FIRST, &sides[0]);
    side_begin(SECOND, &sides[1]);
    restore();
    cr_assert_eq(market_earned(&market, FIRST), 0);
    cr_assert_eq(run_verdict(&market, &replay), GM_VERDICT_PENDING);
    side_begin(FIRST, &sides[0]);
    side_begin(SECOND, &sides[1]);
}

Test(disputes, a_restore_does_not_spare_a_segment_its_replay)
{
    first_run(GM_PPM, 0, 0);
    cr_assert(run_begin(&market, SECOND, &replay));
    restore();
    replay_run(SECOND, &replay);
    cr_assert_eq(market_report(&market).segment_replayed, STEPS - 1);
}

Test(disputes, a_replay_that_diverges_does_not_agree)
{
    first_run(GM_PPM, 0, FIRST);
    cr_assert(run_begin(&market, SECOND, &replay));
    run_commit(&market, &replay, FORGED);
    run_answer(&market, &replay);
    market_check(&market, GM_BROKER_OUTCOME_RIGHT);
    run_attest(&market, &replay, true);
    run_upload(&market, &replay);
    market_wait(&market, 200, NULL);
    cr_assert_gt(info().doubtful_steps, 0);
    expect_right_end(SECOND);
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
