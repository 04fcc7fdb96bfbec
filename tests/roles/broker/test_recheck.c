/* When a worker is banned, its steps are recomputed ("rechecked"). Only results that prove wrong
   may be discarded, and weights that may be wrong must be marked. */
#include "gm_test.h"

#include <string.h>

#include "foundations/trust/cbor/cbor.h"
#include "recheck_story.h"
#include "roles/broker/jobs/checkpoints.h"
#include "roles/broker/state/records/codec.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"
#include "upgrade.h"

/* ---- running jobs ---- */

Test(recheck, honest_results_of_a_banned_key_cost_only_their_own_steps)
{
    struct story story;
    market_open(&story, PRICE);
    shards_contribute(&story, LIAR, 2, 3, false);
    shards_contribute(&story, LIAR, 67, 1, false);
    run_to(&story, 120);
    get_caught(&story, LIAR);
    cr_assert(info(&story).doubtful_steps == 4 && info(&story).rechecking);
    cr_assert_eq(job_of(&story)->step, 0);
    cr_assert(info(&story).step == 120 && weights_are_right(&story, 120));
    /* The honest worker recomputes steps 0 to 4 and 64 to 67, and then finishes the job. */
    cr_assert_eq(run(&story, true), (5 + 4 + STEPS - 120) * SHARDS);
    expect_clean_end(&story);
    cr_assert_eq(info(&story).rewinds, 0);
    story_fini(&story);
}

Test(recheck, a_wrong_step_is_proven_by_replays_and_then_all_after_it_is_replaced)
{
    struct story story;
    market_open(&story, PRICE);
    shards_contribute(&story, LIAR, 99, 1, true);
    run_to(&story, 120);
    get_caught(&story, LIAR);
    run_to(&story, 119);
    cr_assert(info(&story).step == 120 && !weights_are_right(&story, 120));
    cr_assert(info(&story).doubtful_steps > 0 && status_says(&story, "gave other weights"));
    cr_assert_eq(job_of(&story)->tally.replays, SHARDS);
    run_to(&story, 120);
    cr_assert(info(&story).doubtful_steps == 0 && weights_are_right(&story, 120));
    run(&story, true);
    expect_clean_end(&story);
    cr_assert_eq(info(&story).rewinds, 1);
    story_fini(&story);
}

Test(recheck, a_lie_within_a_recheck_discards_nothing)
{
    struct story story;
    market_open(&story, PRICE);
    shards_contribute(&story, LIAR, 9, 1, false);
    run_to(&story, 120);
    get_caught(&story, LIAR);
    cr_assert(task_do(&story, SECOND_LIAR, true));
    cr_assert_eq(job_of(&story)->step, 8);
    cr_assert_leq(run(&story, true), (2 + STEPS - 120) * SHARDS);
    cr_assert(story_standing(&story, SECOND_LIAR).banned);
    expect_clean_end(&story);
    cr_assert_eq(info(&story).rewinds, 0);
    story_fini(&story);
}

Test(recheck, a_second_ban_does_not_skip_the_steps_that_the_first_has_made_stale)
{
    struct story story;
    market_open(&story, 0);
    shards_contribute(&story, SECOND_LIAR, 3, 1, false);
    shards_contribute(&story, LIAR, 60, 1, true);
    run_to(&story, 120);
    get_caught(&story, LIAR);
    run_to(&story, 85);
    get_caught(&story, SECOND_LIAR);
    cr_assert_eq(run(&story, true), (4 + STEPS - 85) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

/* A cheat at step 10 is found at step 120, when redoing all later steps would cost more than --redo
   allows. */
static void costly_lie_catch(struct story *story)
{
    market_open(story, PRICE);
    shards_contribute(story, LIAR, 10, 1, true);
    run_to(story, 120);
    get_caught(story, LIAR);
    cr_assert_eq(run(story, false), 3 * SHARDS);
    gm_desk_tick(&story->desk, 1000);
    cr_assert(status_says(story, "waits for its owner") && status_says(story, "at most"));
    cr_assert(info(story).step == 120 && !weights_are_right(story, 120));
}

Test(recheck, beyond_redo_the_buyer_can_pay)
{
    struct story story;
    costly_lie_catch(&story);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 11) * SHARDS);
    expect_clean_end(&story);
    story_expect_error(recheck_choice_send(&story, GM_RECHECK_PAY, 0), GM_REFUSED);
    story_fini(&story);
}

Test(recheck, beyond_redo_the_buyer_can_keep_the_weights_marked_and_still_pay_later)
{
    struct story story;
    costly_lie_catch(&story);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_KEEP, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 120) * SHARDS);
    cr_assert(info(&story).state == GM_JOB_DONE && info(&story).doubtful_steps > 0);
    cr_assert(status_says(&story, "DOUBTFUL") && !weights_are_right(&story, STEPS));
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 11) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

Test(recheck, keeping_weights_covers_only_the_doubt_that_was_known)
{
    struct story story;
    market_open(&story, 0);
    shards_contribute(&story, SECOND_LIAR, 3, 1, false);
    shards_contribute(&story, LIAR, 10, 1, false);
    run_to(&story, 20);
    cr_assert_eq(info(&story).sound_steps, 20);
    get_caught(&story, LIAR);
    cr_assert(info(&story).sound_steps == 10 && !info(&story).doubt_kept);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_KEEP, 0)->type, GM_MESSAGE_OK);
    gm_desk_restart(&story.desk);
    run_to(&story, 30);
    cr_assert(info(&story).doubt_kept);
    get_caught(&story, SECOND_LIAR);
    cr_assert(info(&story).sound_steps == 3 && !info(&story).doubt_kept);
    story_fini(&story);
}

Test(recheck, a_cancel_leaves_the_newest_weights_marked)
{
    struct story story;
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    costly_lie_catch(&story);
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story.desk, BUYER, &cancel)->type, GM_MESSAGE_OK);
    cr_assert(info(&story).doubtful_steps > 0 && !weights_are_right(&story, 120));
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    run(&story, true);
    cr_assert(info(&story).state == GM_JOB_CANCELLED && info(&story).doubtful_steps == 0);
    cr_assert(weights_are_right(&story, 120) && info(&story).left_nano == 0);
    story_fini(&story);
}

Test(recheck, a_wrong_result_behind_an_unanswered_challenge_puts_the_keys_others_in_doubt)
{
    struct story story;
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_SUSPEND}};
    market_open(&story, PRICE);
    shards_contribute(&story, LIAR, 112, 1, true);
    run_to(&story, 120);
    cr_assert(task_take(&story, LIAR, true));
    story_attest(&story, LIAR);
    memcpy(release.release.lease, story.work.lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story.desk, LIAR, &release)->type, GM_MESSAGE_OK);
    while (job_of(&story)->step >= 120)
        cr_assert(task_do(&story, HOUSE, false));
    cr_assert_not(story_standing(&story, LIAR).banned);
    cr_assert_eq(job_of(&story)->step, 112);
    cr_assert_not(task_take(&story, LIAR, true), "it would confirm its own lie");
    run(&story, true);
    expect_clean_end(&story);
    story_fini(&story);
}

/* ---- finished jobs ---- */

Test(recheck, the_forfeit_pays_for_the_recheck_of_a_finished_job)
{
    struct story story;
    /* The cheater's first 20 results are right and confirmed by replays, which fills its escrow. */
    replay_first = 20;
    market_open(&story, PRICE);
    replay_first = 0;
    shards_contribute(&story, LIAR, 0, 20, false);
    shards_contribute(&story, LIAR, STEPS - 3, 1, true);
    run(&story, false);
    cr_assert(info(&story).doubtful_steps == 0 && !weights_are_right(&story, STEPS));
    const uint64_t before_nano = balance(&story, BUYER);
    const uint64_t spent_nano = job_of(&story)->budget.spent_nano;
    get_caught_elsewhere(&story, LIAR);
    cr_assert(info(&story).state == GM_JOB_DONE && info(&story).step == STEPS);
    cr_assert_eq(info(&story).doubtful_steps, 1);
    cr_assert(info(&story).rechecking);
    run(&story, true);
    expect_clean_end(&story);
    cr_assert(status_says(&story, "fetch them again"));
    cr_assert(job_of(&story)->budget.spent_nano > spent_nano &&
              balance(&story, BUYER) > before_nano);
    story_fini(&story);
}

static void job_finish_with_lie(struct story *story, uint64_t price)
{
    market_open(story, price);
    shards_contribute(story, LIAR, 30, 1, true);
    run(story, false);
    get_caught_elsewhere(story, LIAR);
    gm_desk_restart(&story->desk);
    cr_assert_eq(run(story, false), 0);
    cr_assert(info(story).state == GM_JOB_DONE && info(story).doubtful_steps == 1);
    cr_assert(status_says(story, "DOUBTFUL") && !weights_are_right(story, STEPS));
}

Test(recheck, a_finished_job_stays_marked_until_its_buyer_has_paid_for_all_of_the_recheck)
{
    struct story story;
    job_finish_with_lie(&story, PRICE);
    story_expect_error(recheck_choice_send(&story, GM_RECHECK_PAY, 1), GM_REFUSED);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, story.desk.budget_nano / 8)->type,
                 GM_MESSAGE_OK);
    const uint32_t first = run(&story, true);
    gm_desk_tick(&story.desk, 1000);
    cr_assert(info(&story).doubtful_steps > 0 && !info(&story).rechecking);
    cr_assert(info(&story).left_nano == 0 && !weights_are_right(&story, STEPS));
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_leq(first + run(&story, true), (STEPS - 24 + 1) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

Test(recheck, without_a_price_a_finished_job_is_rechecked_when_its_buyer_asks)
{
    struct story story;
    job_finish_with_lie(&story, 0);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 24) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

/* ---- checkpoints ---- */

Test(recheck, checkpoints_are_kept_only_before_unverified_results_and_within_the_limit)
{
    struct story story;
    market_open(&story, 0);
    while (task_do(&story, HOUSE, false))
        cr_assert_leq(job_of(&story)->kept_count, 5 + 1); /* The extra one is the best state. */
    cr_assert_leq(job_of(&story)->kept_count, 2 + 1);
    story_fini(&story);

    market_open(&story, 0);
    story.desk.config.recheck_checkpoints = 5;
    gm_desk_restart(&story.desk);
    run(&story, false);
    const bool best_apart = gm_broker_checkpoints_best(job_of(&story), STEPS) != STEPS;
    cr_assert_eq(job_of(&story)->kept_count, 5 + 2 + (size_t)best_apart);
    story_fini(&story);
}

Test(recheck, a_full_disk_takes_the_checkpoints_but_not_the_mark)
{
    struct story story;
    job_finish_with_lie(&story, 0);
    disk_used_bytes = 80;
    gm_desk_tick(&story.desk, 1000);
    disk_used_bytes = 0;
    cr_assert_eq(job_of(&story)->kept_count, 2);
    cr_assert(info(&story).doubtful_steps == 1 && status_says(&story, "no longer kept"));
    story_expect_error(recheck_choice_send(&story, GM_RECHECK_PAY, 0), GM_REFUSED);
    story_fini(&story);
}

/* Released brokers did not record who computed each step, but only each key's first step with an
   unverified result. */
Test(recheck, a_job_of_an_earlier_release_is_rechecked_from_that_step_on)
{
    struct story story;
    struct gm_buf value;
    market_open(&story, 0);
    shards_contribute(&story, LIAR, 20, 1, true);
    run_to(&story, 40);
    const struct gm_broker_job *job = job_of(&story);
    gm_buf_init(&value, 64);
    gm_cbor_put_map(&value, 1);
    gm_cbor_put_u64(&value, 0);
    gm_cbor_put_u64(&value, 20);
    struct gm_entry_key trusted = {GM_ENTRY_TRUSTED, GM_ID_BYTES + GM_KEY_SIZE, {0}};
    memcpy(trusted.bytes, job->id.bytes, GM_ID_BYTES);
    memcpy(trusted.bytes + GM_ID_BYTES, story.desk.keys[LIAR].public_key.bytes, GM_KEY_SIZE);
    const struct gm_entry entries[] = {
        {trusted, false, gm_buf_view(&value)},
        {gm_broker_provenance_key(job, job->provenance[0]), true, {NULL, 0}},
    };
    cr_assert_eq(gm_store_apply(story.desk.store, entries, 2, NULL), GM_OK);
    gm_buf_fini(&value);
    gm_desk_upgrade(&story.desk);
    gm_desk_restart(&story.desk);
    get_caught(&story, LIAR);
    cr_assert_eq(info(&story).doubtful_steps, 20);
    run(&story, true);
    expect_clean_end(&story);
    story_fini(&story);
}
