/* A ban discards only what proves wrong, and weights that may be wrong are marked. */
#include "gm_test.h"

#include <stdio.h>
#include <string.h>

#include "broker/state/codec.h"
#include "broker/state/doubt.h"
#include "broker/state/provenance.h"
#include "broker/state/table.h"
#include "job/cost.h"
#include "story.h"
#include "trust/cbor.h"

enum { OPERATOR = 1, LIAR = GM_DESK_OTHER, HONEST = GM_DESK_WORKER, HOUSE = GM_DESK_HOUSE };
enum { BUYER = GM_DESK_REQUESTER, SECOND_LIAR = 6 };
enum { STEPS = 140, SHARDS = 2, EVERY = 8 };

static const uint64_t PRICE = 2 * GM_COST_UNIT;
static const uint64_t ALL_NANO = UINT64_C(1) << 50;

static uint32_t next_request;
static uint32_t replay_first;
static uint64_t disk_used_bytes;

static void usage(void *ctx, uint64_t *used_bytes, uint64_t *limit_bytes)
{
    (void)ctx;
    *used_bytes = disk_used_bytes;
    *limit_bytes = 100;
}

/* The budget is twice what the job costs, so that the default --redo covers 56 steps. */
static void market_open(struct story *story, uint64_t price)
{
    struct gm_lab_options options = story_usual;
    struct gm_desk *desk = &story->desk;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {1}, .nano = ALL_NANO}};
    options.step_count = STEPS;
    options.shard_count = SHARDS;
    options.update_fanin = SHARDS;
    options.checkpoint_every = EVERY;
    options.evaluate_every = 50;
    options.shard_samples = 1024; /* so that gradients are most of the cost */
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &options);
    gm_desk_init(desk);
    desk->config.blobs.usage = usage;
    desk->config.replay_first = replay_first;
    desk->config.replica_ppm_min = 0;
    desk->config.price = price;
    gm_desk_restart(desk);
    memcpy(credit.credit.key, desk->keys[BUYER].public_key.bytes, GM_KEY_BYTES);
    if (price != 0) {
        cr_assert_eq(gm_desk_ask(desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
        desk->budget_nano =
            4 * (uint64_t)gm_cost_job_flops(&story->lab.recipe, &story->lab.programs);
    }
    story_submit(story);
    if (price == 0)
        return;
    struct gm_message redo = {.type = GM_MESSAGE_BUDGET,
                              .budget = {.request = {2}, .redo_ppm = GM_REDO_PPM}};
    memcpy(redo.budget.job, story->job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(desk, BUYER, &redo)->type, GM_MESSAGE_OK);
}

static const struct gm_broker_job *job_of(const struct story *story)
{
    return story->desk.broker->jobs[0];
}

static struct gm_msg_job_info info(struct story *story)
{
    return gm_desk_job(&story->desk, story->job);
}

static bool status_says(struct story *story, const char *words)
{
    char text[GM_WIRE_TEXT_MAX + 1];
    const struct gm_bytes said = info(story).text;
    (void)snprintf(text, sizeof text, "%.*s", (int)said.size_bytes, (const char *)said.data);
    return strstr(text, words) != NULL;
}

static uint64_t balance(struct story *story, int who)
{
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK};
    return gm_desk_ask(&story->desk, who, &ask)->account.free_nano;
}

/* ---- work ---- */

/* False: there is no task for this key. */
static bool task_take(struct story *story, int who, bool wrong)
{
    struct gm_message ask = {.type = GM_MESSAGE_LEASE_ASK,
                             .lease_ask = {.memory_bytes = 1 << 30, .profiles = GM_PROFILES_ALL}};
    next_request++;
    memcpy(ask.lease_ask.request + 1, &next_request, sizeof next_request);
    const struct gm_message *reply = gm_desk_ask(&story->desk, who, &ask);
    if (reply->type != GM_MESSAGE_LEASE)
        return false;
    gm_handwork_fini(&story->work);
    gm_handwork_do(&story->work, &story->lab, &reply->lease);
    if (wrong)
        gm_handwork_lie(&story->work, &story->lab, &reply->lease);
    gm_handwork_sign(&story->work, &story->desk.keys[who]);
    return true;
}

static bool task_do(struct story *story, int who, bool wrong)
{
    if (!task_take(story, who, wrong))
        return false;
    story_attest(story, who);
    (void)gm_desk_upload(&story->desk, who, &story->work);
    return true;
}

/* The trusted worker does only what nobody else may. */
static bool honest_task(struct story *story)
{
    const struct gm_broker_job *job = job_of(story);
    const struct gm_task_id evaluation = {GM_TASK_EVALUATE, job->step, 0, 0};
    if (gm_broker_task_find(job, evaluation) != NULL && task_do(story, HOUSE, false))
        return true;
    return task_do(story, HONEST, false) || task_do(story, HOUSE, false);
}

static void run_to(struct story *story, uint32_t step)
{
    while (job_of(story)->step < step)
        cr_assert(honest_task(story));
}

/* Until nobody gets a task; the number of gradients that the honest worker computed. */
static uint32_t run(struct story *story, bool restarts)
{
    const uint64_t before = job_of(story)->tally.accepted;
    while (honest_task(story)) {
        if (restarts && next_request % 7 == 0)
            gm_desk_restart(&story->desk);
    }
    return (uint32_t)(job_of(story)->tally.accepted - before);
}

/* The key computes a shard of each of these steps, and is not found out. */
static void take_part(struct story *story, int who, uint32_t first, uint32_t count, bool wrong)
{
    for (uint32_t step = first; step < first + count; step++) {
        run_to(story, step);
        cr_assert(task_do(story, who, wrong));
    }
}

static void get_caught(struct story *story, int who)
{
    story->desk.outcome = GM_BROKER_OUTCOME_WRONG;
    cr_assert(task_do(story, who, true));
    story->desk.outcome = GM_BROKER_OUTCOME_RIGHT;
    cr_assert(story_standing(story, who).banned);
}

/* In another job, which is cancelled afterwards. */
static void get_caught_elsewhere(struct story *story, int who)
{
    struct gm_message submit = {
        .type = GM_MESSAGE_SUBMIT,
        .submit = {.request = {9, 9}, .budget_nano = story->desk.budget_nano}};
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(submit.submit.recipe, story->lab.recipe_root.bytes, GM_ROOT_BYTES);
    const struct gm_message *reply = gm_desk_ask(&story->desk, BUYER, &submit);
    cr_assert_eq(reply->type, GM_MESSAGE_SUBMITTED);
    memcpy(cancel.cancel.job, reply->submitted.job, GM_ID_BYTES);
    cr_assert(task_do(story, HOUSE, false));
    get_caught(story, who);
    cr_assert_eq(gm_desk_ask(&story->desk, BUYER, &cancel)->type, GM_MESSAGE_OK);
}

static const struct gm_message *choose(struct story *story, uint64_t choice, uint64_t nano)
{
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET,
                             .budget = {.nano = nano, .recheck = choice}};
    next_request++;
    memcpy(ask.budget.request + 1, &next_request, sizeof next_request);
    memcpy(ask.budget.job, story->job, GM_ID_BYTES);
    return gm_desk_ask(&story->desk, BUYER, &ask);
}

/* The root of what the buyer fetches, which has to be the state after `step` steps. */
static struct gm_hash fetched(struct story *story, uint32_t step)
{
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = UINT64_MAX}};
    memcpy(ask.state_ask.job, story->job, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(&story->desk, BUYER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_STATE_INFO);
    cr_assert_eq(reply->state_info.step, step);
    return gm_broker_state_root((const struct gm_hash *)reply->state_info.roots.data,
                                story->lab.recipe.state_count);
}

/* Beside the same job, computed by the trusted worker alone. */
static bool weights_are_right(struct story *story, uint32_t step)
{
    static struct gm_hash right[STEPS + 1];
    static bool known;
    if (!known) {
        struct story alone;
        market_open(&alone, 0);
        while (task_do(&alone, HOUSE, false))
            right[job_of(&alone)->step] = fetched(&alone, job_of(&alone)->step);
        story_fini(&alone);
        known = true;
    }
    const struct gm_hash root = fetched(story, step);
    return gm_hash_equal(&root, &right[step]);
}

static void expect_clean_end(struct story *story)
{
    const struct gm_msg_job_info said = info(story);
    cr_assert(said.state == GM_JOB_DONE && said.doubtful_steps == 0 && !said.rechecking);
    cr_assert_eq(said.left_nano, 0);
    cr_assert(weights_are_right(story, STEPS));
}

/* ---- running jobs ---- */

Test(recheck, honest_results_of_a_banned_key_cost_only_their_own_steps)
{
    struct story story;
    market_open(&story, PRICE);
    take_part(&story, LIAR, 2, 3, false);
    take_part(&story, LIAR, 67, 1, false);
    run_to(&story, 120);
    get_caught(&story, LIAR);
    cr_assert(info(&story).doubtful_steps == 4 && info(&story).rechecking);
    cr_assert_eq(job_of(&story)->step, 0);
    cr_assert(info(&story).step == 120 && weights_are_right(&story, 120));
    /* Steps 0 to 4, steps 64 to 67, and the rest of the job. */
    cr_assert_eq(run(&story, true), (5 + 4 + STEPS - 120) * SHARDS);
    expect_clean_end(&story);
    cr_assert_eq(info(&story).rewinds, 0);
    story_fini(&story);
}

Test(recheck, a_wrong_step_is_proven_by_replays_and_then_all_after_it_is_replaced)
{
    struct story story;
    market_open(&story, PRICE);
    take_part(&story, LIAR, 99, 1, true);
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
    take_part(&story, LIAR, 9, 1, false);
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
    take_part(&story, SECOND_LIAR, 3, 1, false);
    take_part(&story, LIAR, 60, 1, true);
    run_to(&story, 120);
    get_caught(&story, LIAR);
    run_to(&story, 85);
    get_caught(&story, SECOND_LIAR);
    cr_assert_eq(run(&story, true), (4 + STEPS - 85) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

/* A lie at step 10 of 120 is found, and redoing all that follows would pass --redo. */
static void dear_lie(struct story *story)
{
    market_open(story, PRICE);
    take_part(story, LIAR, 10, 1, true);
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
    dear_lie(&story);
    cr_assert_eq(choose(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 11) * SHARDS);
    expect_clean_end(&story);
    story_expect_error(choose(&story, GM_RECHECK_PAY, 0), GM_REFUSED);
    story_fini(&story);
}

Test(recheck, beyond_redo_the_buyer_can_keep_the_weights_marked_and_still_pay_later)
{
    struct story story;
    dear_lie(&story);
    cr_assert_eq(choose(&story, GM_RECHECK_KEEP, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 120) * SHARDS);
    cr_assert(info(&story).state == GM_JOB_DONE && info(&story).doubtful_steps > 0);
    cr_assert(status_says(&story, "DOUBTFUL") && !weights_are_right(&story, STEPS));
    cr_assert_eq(choose(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_eq(run(&story, true), (STEPS - 11) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

Test(recheck, a_cancel_leaves_the_newest_weights_marked)
{
    struct story story;
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    dear_lie(&story);
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story.desk, BUYER, &cancel)->type, GM_MESSAGE_OK);
    cr_assert(info(&story).doubtful_steps > 0 && !weights_are_right(&story, 120));
    cr_assert_eq(choose(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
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
    take_part(&story, LIAR, 112, 1, true);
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
    /* Replays confirm the results that fill the liar's escrow. */
    replay_first = 20;
    market_open(&story, PRICE);
    replay_first = 0;
    take_part(&story, LIAR, 0, 20, false);
    take_part(&story, LIAR, STEPS - 3, 1, true);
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

static void finished_on_a_lie(struct story *story, uint64_t price)
{
    market_open(story, price);
    take_part(story, LIAR, 30, 1, true);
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
    finished_on_a_lie(&story, PRICE);
    story_expect_error(choose(&story, GM_RECHECK_PAY, 1), GM_REFUSED);
    cr_assert_eq(choose(&story, GM_RECHECK_PAY, story.desk.budget_nano / 8)->type, GM_MESSAGE_OK);
    const uint32_t first = run(&story, true);
    gm_desk_tick(&story.desk, 1000);
    cr_assert(info(&story).doubtful_steps > 0 && !info(&story).rechecking);
    cr_assert(info(&story).left_nano == 0 && !weights_are_right(&story, STEPS));
    cr_assert_eq(choose(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert_leq(first + run(&story, true), (STEPS - 24 + 1) * SHARDS);
    expect_clean_end(&story);
    story_fini(&story);
}

Test(recheck, without_a_price_a_finished_job_is_rechecked_when_its_buyer_asks)
{
    struct story story;
    finished_on_a_lie(&story, 0);
    cr_assert_eq(choose(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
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
        cr_assert_leq(job_of(&story)->kept_count, 5);
    cr_assert_leq(job_of(&story)->kept_count, 2);
    story_fini(&story);

    market_open(&story, 0);
    story.desk.config.recheck_checkpoints = 5;
    gm_desk_restart(&story.desk);
    run(&story, false);
    cr_assert_eq(job_of(&story)->kept_count, 5 + 2);
    story_fini(&story);
}

Test(recheck, a_full_disk_takes_the_checkpoints_but_not_the_mark)
{
    struct story story;
    finished_on_a_lie(&story, 0);
    disk_used_bytes = 80;
    gm_desk_tick(&story.desk, 1000);
    disk_used_bytes = 0;
    cr_assert_eq(job_of(&story)->kept_count, 2);
    cr_assert(info(&story).doubtful_steps == 1 && status_says(&story, "no longer kept"));
    story_expect_error(choose(&story, GM_RECHECK_PAY, 0), GM_REFUSED);
    story_fini(&story);
}

/* Released brokers stored no provenance, only the first step with an unverified result of each key.
 */
Test(recheck, a_job_of_an_earlier_release_is_rechecked_from_that_step_on)
{
    struct story story;
    struct gm_buf value;
    market_open(&story, 0);
    take_part(&story, LIAR, 20, 1, true);
    run_to(&story, 40);
    const struct gm_broker_job *job = job_of(&story);
    gm_buf_init(&value, 64);
    gm_cbor_put_map(&value, 1);
    gm_cbor_put_u64(&value, 0);
    gm_cbor_put_u64(&value, 20);
    const struct gm_entry entries[] = {
        {gm_broker_trusted_key(&job->id, &story.desk.keys[LIAR].public_key), false,
         gm_buf_view(&value)},
        {gm_broker_provenance_key(job, job->provenance[0]), true, {NULL, 0}},
    };
    cr_assert_eq(gm_store_apply(story.desk.store, entries, 2, NULL), GM_OK);
    gm_buf_fini(&value);
    gm_desk_restart(&story.desk);
    gm_desk_tick(&story.desk, 1);
    gm_desk_restart(&story.desk);
    cr_assert_not(job_of(&story)->migrating);
    get_caught(&story, LIAR);
    cr_assert_eq(info(&story).doubtful_steps, 20);
    run(&story, true);
    expect_clean_end(&story);
    story_fini(&story);
}
