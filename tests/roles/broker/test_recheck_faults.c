/* Tests the recomputation of a banned worker's steps when blobs are missing, jobs are cancelled,
   limits are reached, or the buyer changes their mind. */
#include "gm_test.h"
#include "gm_trials.h"

#include <stdlib.h>
#include <string.h>

#include "recheck_story.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

static const uint64_t DAY_MS = 86400000;

/* Removes a blob, and restarts the broker without it. */
static void blob_lose(struct story *story, struct gm_hash root)
{
    struct gm_blob_set rest = {.count = 0};
    for (size_t i = 0; i < story->desk.blobs.count; i++) {
        if (!gm_hash_equal(&story->desk.blobs.roots[i], &root))
            gm_blob_set_add(&rest, &story->desk.blobs.roots[i]);
    }
    gm_blob_set_fini(&story->desk.blobs);
    story->desk.blobs = rest;
    gm_desk_restart(&story->desk);
    gm_desk_tick(&story->desk, 1);
}

static void dataset_lose(struct story *story)
{
    blob_lose(story, story->lab.recipe.train[0].root);
}

static void dataset_restore(struct story *story)
{
    gm_blob_set_add(&story->desk.blobs, &story->lab.recipe.train[0].root);
    gm_desk_tick(&story->desk, 1);
}

static void cancel(struct story *story)
{
    struct gm_message ask = {.type = GM_MESSAGE_CANCEL};
    memcpy(ask.cancel.job, story->job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story->desk, BUYER, &ask)->type, GM_MESSAGE_OK);
}

static void price_limit(struct story *story, uint64_t price_max)
{
    struct gm_message ask = {
        .type = GM_MESSAGE_BUDGET,
        .budget = {.request = {3}, .price_max = price_max, .redo_ppm = GM_AS_IT_IS}};
    memcpy(ask.budget.job, story->job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story->desk, BUYER, &ask)->type, GM_MESSAGE_OK);
}

/* Submits the same job under a new request id. The test continues with the job that the broker's
   reply names. */
static void submit_again(struct story *story)
{
    struct gm_message ask = {.type = GM_MESSAGE_SUBMIT,
                             .submit = {.request = {7, 7}, .budget_nano = story->desk.budget_nano}};
    memcpy(ask.submit.recipe, story->lab.recipe_root.bytes, GM_ROOT_BYTES);
    const struct gm_message *reply = gm_desk_ask(&story->desk, BUYER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_SUBMITTED);
    memcpy(story->job, reply->submitted.job, GM_ID_BYTES);
}

/* ---- missing blobs ---- */

Test(recheck_faults, a_ban_while_a_job_is_paused_does_not_stop_the_broker)
{
    struct story story;
    market_open(&story, PRICE);
    shards_contribute(&story, LIAR, 9, 1, true);
    run_to(&story, 20);
    const struct gm_broker_id first = job_of(&story)->id;
    const struct gm_hash newest = gm_broker_kept_find(job_of(&story), 20)->roots[0];
    submit_again(&story);
    blob_lose(&story, newest);
    cr_assert(task_do(&story, HOUSE, false));
    get_caught(&story, LIAR);
    cancel(&story);
    memcpy(story.job, first.bytes, GM_ID_BYTES);
    gm_desk_restart(&story.desk);
    price_limit(&story, 0);
    cr_assert(status_says(&story, "paused") && info(&story).doubtful_steps == 1);
    gm_blob_set_add(&story.desk.blobs, &newest);
    gm_desk_tick(&story.desk, 1);
    run(&story, true);
    expect_clean_end(&story);
    story_fini(&story);
}

Test(recheck_faults, a_cancelled_job_ends_although_its_blobs_are_missing)
{
    struct story story;
    market_open(&story, PRICE);
    run_to(&story, 5);
    cr_assert(task_take(&story, HONEST, false));
    cancel(&story);
    cr_assert_gt(info(&story).left_nano, 0);
    dataset_lose(&story);
    cr_assert(job_of(&story)->state == GM_JOB_CANCELLED && info(&story).left_nano == 0);
    story_fini(&story);
}

Test(recheck_faults, the_same_submit_after_a_cancel_is_a_new_job)
{
    struct story story;
    market_open(&story, PRICE);
    run_to(&story, 5);
    dataset_lose(&story);
    dataset_restore(&story);
    cr_assert(task_take(&story, HONEST, false));
    cancel(&story);
    submit_again(&story);
    cr_assert_eq(info(&story).state, GM_JOB_RUNNING);
    story_fini(&story);
}

/* Makes the job fail at step 20 by losing its dataset, and then submits it again. */
static void fail_and_resume(struct story *story)
{
    dataset_lose(story);
    gm_desk_tick(&story->desk, 31 * DAY_MS);
    cr_assert_eq(info(story).state, GM_JOB_FAILED);
    dataset_restore(story);
    submit_again(story);
    cr_assert_eq(info(story).step, 20);
}

Test(recheck_faults, a_job_that_resumes_a_failed_one_inherits_its_doubts)
{
    struct story story;
    market_open(&story, 0);
    shards_contribute(&story, LIAR, 9, 1, true);
    run_to(&story, 20);
    get_caught(&story, LIAR);
    fail_and_resume(&story);
    gm_desk_restart(&story.desk);
    cr_assert_eq(info(&story).doubtful_steps, 1);
    run(&story, true);
    expect_clean_end(&story);
    story_fini(&story);
}

Test(recheck_faults, a_later_ban_reaches_the_job_that_resumed_a_failed_one)
{
    struct story story;
    market_open(&story, 0);
    shards_contribute(&story, LIAR, 9, 1, true);
    run_to(&story, 20);
    fail_and_resume(&story);
    get_caught(&story, LIAR);
    cr_assert_eq(info(&story).doubtful_steps, 1);
    run(&story, true);
    expect_clean_end(&story);
    story_fini(&story);
}

/* ---- the buyer ---- */

Test(recheck_faults, the_price_limit_of_a_job_that_has_ended_does_not_prevent_its_recheck)
{
    const uint64_t limits[] = {GM_PRICE_LASTS, PRICE / 2};
    for (size_t i = 0; i < sizeof limits / sizeof *limits; i++) {
        struct story story;
        market_open(&story, PRICE);
        shards_contribute(&story, LIAR, 9, 1, true);
        run_to(&story, 12);
        price_limit(&story, limits[i]);
        cancel(&story);
        get_caught_elsewhere(&story, LIAR);
        cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
        run(&story, true);
        cr_assert(info(&story).doubtful_steps == 0 && weights_are_right(&story, 12));
        story_fini(&story);
    }
}

Test(recheck_faults, status_shows_the_loss_of_the_newest_step_during_a_recheck)
{
    struct story story;
    market_open(&story, 0);
    shards_contribute(&story, LIAR, 11, 1, false);
    run_to(&story, 20);
    const uint64_t loss = info(&story).loss_last;
    get_caught(&story, LIAR);
    run_to(&story, 10);
    cr_assert_neq(job_of(&story)->losses.last, loss);
    cr_assert(info(&story).step == 20 && info(&story).loss_last == loss);
    story_fini(&story);
}

/* Forces a replay of the step's first gradient, as if it had been drawn at random. */
static void gradient_replay_force(struct story *story, uint32_t step)
{
    const struct gm_task_id id = {GM_TASK_GRADIENT, step, 0, 0};
    gm_broker_task_find(job_of(story), id)->replay = GM_BROKER_DRAWN;
}

/* The buyer chooses to keep the weights while step 15 is recomputed. It then pays after all, while
   that step's replays hold the job at step 16, whose results from the first run are still
   stored. */
Test(recheck_faults, a_step_that_is_taken_up_late_forgets_its_earlier_results)
{
    struct story story;
    market_open(&story, 0);
    shards_contribute(&story, LIAR, 15, 2, false);
    run_to(&story, 20);
    get_caught(&story, LIAR);
    run_to(&story, 15);
    cr_assert(task_do(&story, HONEST, false) && task_do(&story, HONEST, false));
    gradient_replay_force(&story, 15);
    cr_assert(task_take(&story, HOUSE, false));
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_KEEP, 0)->type, GM_MESSAGE_OK);
    story_attest(&story, HOUSE);
    (void)gm_desk_upload(&story.desk, HOUSE, &story.work);
    cr_assert_eq(job_of(&story)->step, 16);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    run(&story, false);
    expect_clean_end(&story);
    story_fini(&story);
}

/* The cheater's result for step 19 is already in the weights and waits for a replay, which the
   cancellation drops. */
Test(recheck_faults, a_cancel_does_not_clear_a_key_that_was_found_wrong)
{
    struct story story;
    struct gm_message release = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_SUSPEND}};
    market_open(&story, 0);
    shards_contribute(&story, LIAR, 19, 1, true);
    gradient_replay_force(&story, 19);
    cr_assert(task_take(&story, HOUSE, false));
    cr_assert(task_take(&story, LIAR, true));
    story_attest(&story, LIAR);
    memcpy(release.release.lease, story.work.lease, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story.desk, LIAR, &release)->type, GM_MESSAGE_OK);
    while (gm_broker_worker_find(story.desk.broker, &story.desk.keys[LIAR].public_key)->faults == 0)
        cr_assert(task_do(&story, HOUSE, false));
    cr_assert_not(story_standing(&story, LIAR).banned);
    cancel(&story);
    cr_assert(!weights_are_right(&story, 20) && info(&story).doubtful_steps == 1);
    story_fini(&story);
}

Test(recheck_faults, the_last_doubt_of_a_range_is_the_one_that_a_search_by_steps_finds)
{
    static const uint32_t doubts[] = {0, 5, 63, 64, 127, 300, 319};
    struct story story;
    market_open(&story, 0);
    struct gm_broker_job *job = story.desk.broker->jobs[0];
    for (size_t i = 0; i < sizeof doubts / sizeof *doubts; i++)
        cr_assert_eq(gm_broker_provenance_doubt(job, doubts[i], false), GM_OK);
    uint32_t wrong = 0;
    for (uint32_t from = 0; from < 400; from++) {
        for (uint32_t end = from, after = from; end < 400; end++) {
            wrong += gm_broker_doubtful_steps_end(job, from, end) != after;
            after = gm_broker_provenance_is(job, GM_BROKER_STEPS_DOUBTFUL, end) ? end + 1 : after;
        }
    }
    cr_assert_eq(wrong, 0);
    story_fini(&story);
}

/* ---- random mixtures of all these events ---- */

enum { KEYS = 8, EVENTS = 700, SEEDS = 6 };

struct chance {
    struct story story;
    uint64_t state;
    struct gm_handwork held[KEYS]; /* each worker's task in progress */
    int stage[KEYS];               /* 0: none, 1: computed, 2: attested */
    struct gm_hash lost;
    bool lacking;
};

static uint32_t random_below(struct chance *chance, uint32_t count)
{
    chance->state = chance->state * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)(chance->state >> 33) % count;
}

static void worker_task_advance(struct chance *chance, int who, bool wrong)
{
    struct story *story = &chance->story;
    struct gm_handwork *work = &chance->held[who];
    if (chance->stage[who] == 0) {
        if (!task_take(story, who, wrong))
            return;
        gm_handwork_fini(work);
        *work = story->work;
        memset(&story->work, 0, sizeof story->work);
        chance->stage[who] = 1;
    } else if (chance->stage[who] == 1) {
        const bool taken = gm_desk_attest(&story->desk, who, work)->type != GM_MESSAGE_ERROR;
        chance->stage[who] = taken ? 2 : 0;
    } else {
        (void)gm_desk_upload(&story->desk, who, work);
        chance->stage[who] = 0;
    }
}

static void blob_lose_or_restore(struct chance *chance)
{
    struct story *story = &chance->story;
    const struct gm_broker_job *job = job_of(story);
    if (chance->lacking) {
        gm_blob_set_add(&story->desk.blobs, &chance->lost);
        gm_desk_tick(&story->desk, 1);
    } else if (job->kept_count > 0) {
        chance->lost = random_below(chance, 3) == 0
                           ? story->lab.recipe.train[0].root
                           : job->kept[random_below(chance, (uint32_t)job->kept_count)]->roots[0];
        blob_lose(story, chance->lost);
    }
    chance->lacking = !chance->lacking && job_of(story)->kept_count > 0;
}

static void random_event_run(struct chance *chance)
{
    static const int workers[] = {HOUSE, HOUSE, HONEST, 7, SECOND_LIAR, LIAR};
    struct story *story = &chance->story;
    const uint32_t lot = random_below(chance, 400);
    if (lot < 16) {
        (void)recheck_choice_send(story, lot < 10 ? GM_RECHECK_PAY : GM_RECHECK_KEEP, 0);
    } else if (lot < 22) {
        gm_desk_restart(&story->desk);
    } else if (lot < (chance->lacking ? 50 : 25)) {
        blob_lose_or_restore(chance);
    } else if (lot >= 64 && lot < 80 && job_of(story)->broken &&
               gm_broker_job_shown_state(job_of(story)) == GM_JOB_RUNNING) {
        submit_again(story);
    } else if (lot == 50) {
        cancel(story);
    } else if (lot > 50 && lot < 64) {
        gm_desk_tick(&story->desk, lot < 56 ? 700000 : 1000);
    } else {
        const int who = workers[random_below(chance, sizeof workers / sizeof *workers)];
        const bool lies = who == LIAR || who == SECOND_LIAR;
        worker_task_advance(chance, who, lies && random_below(chance, 4) == 0);
    }
}

static void random_scenario_run(uint64_t seed)
{
    struct chance *chance = calloc(1, sizeof *chance);
    struct story *story = &chance->story;
    chance->state = seed;
    market_open(story, seed % 3 == 0 ? 0 : PRICE);
    shards_contribute(story, SECOND_LIAR, 1 + random_below(chance, 4), 2,
                      random_below(chance, 2) == 0);
    shards_contribute(story, LIAR, 7, 3, random_below(chance, 2) == 0);
    run_to(story, seed % 4 == 0 ? STEPS - 1 : 18);
    story->desk.config.replica_ppm_min = 300000;
    gm_desk_restart(&story->desk);
    get_caught(story, LIAR);
    for (int i = 0; i < EVENTS; i++)
        random_event_run(chance);
    if (chance->lacking)
        blob_lose_or_restore(chance);
    gm_desk_tick(&story->desk, DAY_MS);
    for (int i = 0; i < 4; i++) {
        if (i == 2 && !story_standing(story, SECOND_LIAR).banned)
            get_caught_elsewhere(story, SECOND_LIAR);
        (void)recheck_choice_send(story, GM_RECHECK_PAY, 0);
        run(story, false);
        gm_desk_tick(&story->desk, DAY_MS);
    }
    const struct gm_msg_job_info said = info(story);
    cr_assert(job_of(story)->state != GM_JOB_RUNNING && said.left_nano == 0 &&
                  said.doubtful_steps == 0,
              "seed %llu: %.*s", (unsigned long long)seed, (int)said.text.size_bytes,
              (const char *)said.text.data);
    cr_assert(said.step == 0 || weights_are_right(story, (uint32_t)said.step), "seed %llu",
              (unsigned long long)seed);
    for (int i = 0; i < KEYS; i++)
        gm_handwork_fini(&chance->held[i]);
    story_fini(story);
    free(chance);
}

Test(recheck_faults, whatever_happens_the_job_ends_with_the_right_weights)
{
    for (uint64_t seed = 1; seed <= gm_trials(SEEDS, 3, 1); seed++)
        random_scenario_run(seed);
}
