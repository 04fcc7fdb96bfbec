/* A job that runs in shards must keep its best state and its checkpoints, and stop early according
   to its validation losses, even when a recheck changes those losses. */
#include <stdlib.h>
#include <string.h>

#include "gm_test.h"
#include "recheck_story.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

static struct story story;
static uint32_t lowest; /* The fake validation loss is lowest at this step. */
static float dip = 1;   /* the validation loss at the step `lowest` */
static int unreadable;  /* So many reads of results fail. */
/* This has a bit for each task of an evaluation whose result is gone. */
static uint32_t lost_parts;
static struct gm_broker_blobs desk_blobs;

static enum gm_status blob_read(void *ctx, const struct gm_hash *root, uint64_t offset_bytes,
                                void *out, size_t size_bytes)
{
    const struct gm_broker_job *job = job_of(&story);
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->id.kind != GM_TASK_EVALUATE || task->root_count == 0)
            continue;
        const float loss = dip + (float)abs((int)task->id.step - (int)lowest);
        const uint32_t count = 1;
        if (gm_hash_equal(root, &task->roots[GM_OUTPUT_LOSS]))
            memcpy(out, &loss, sizeof loss);
        else if (gm_hash_equal(root, &task->roots[GM_OUTPUT_COUNT]))
            memcpy(out, &count, sizeof count);
        else
            continue;
        return unreadable-- > 0 || (lost_parts >> task->id.index & 1) ? GM_NOT_FOUND : GM_OK;
    }
    return desk_blobs.read(ctx, root, offset_bytes, out, size_bytes);
}

static void job_open(uint32_t best_step)
{
    lowest = best_step;
    evaluate_every = 10;
    market_open(&story, PRICE);
    desk_blobs = story.desk.config.blobs;
    story.desk.config.blobs.read = blob_read;
    gm_desk_restart(&story.desk);
}

/* Asks for the state at `step`, and returns the step of the one that the buyer gets, or 0 for
   none. */
static uint64_t served_state_step(uint64_t step)
{
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = step}};
    memcpy(ask.state_ask.job, story.job, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(&story.desk, BUYER, &ask);
    return reply->type == GM_MESSAGE_STATE_INFO ? reply->state_info.step : 0;
}

static void job_end_expect(uint32_t last, uint32_t best)
{
    const struct gm_msg_job_info said = info(&story);
    cr_assert(said.state == GM_JOB_DONE && said.doubtful_steps == 0 && !said.rechecking);
    cr_assert_eq(said.step, last, "it ended at step %llu", (unsigned long long)said.step);
    cr_assert_eq(said.left_nano, 0, "what was not spent is refunded");
    cr_assert_eq(status_says(&story, "stopped early"), last < STEPS);
    gm_desk_restart(&story.desk);
    cr_assert_eq(served_state_step(GM_STATE_BEST), best);
    /* The reference run has no early stopping or checkpoints, and must give the same weights. */
    save_every = patience = 0;
    cr_assert(weights_are_right(&story, last));
    story_fini(&story);
}

Test(best, a_job_stops_early_across_restarts_and_shows_its_last_step)
{
    patience = 2;
    job_open(30);
    const uint64_t before_nano = balance(&story, BUYER);
    (void)run(&story, true);
    cr_assert_gt(balance(&story, BUYER) - before_nano, story.desk.budget_nano / 4 * 3);
    cr_assert_eq(served_state_step(49), 49, "the buyer can recompute the last step");
    job_end_expect(50, 30);
}

Test(best, no_step_begins_before_an_evaluation_that_may_end_the_job)
{
    patience = 1;
    job_open(10);
    run_to(&story, 10);
    cr_assert(!task_do(&story, HONEST, false));
    unreadable = 2;
    for (int i = 0; i < 3; i++) {
        cr_assert(!task_do(&story, HONEST, false));
        cr_assert(task_do(&story, HOUSE, false));
    }
    cr_assert(task_do(&story, HONEST, false));
    (void)run(&story, false);
    job_end_expect(20, 10);
}

Test(best, an_evaluation_keeps_its_results_across_restarts_and_repeats_lost_ones_for_free)
{
    patience = 1;
    evaluate_tasks = 3;
    job_open(10);
    run_to(&story, 10);
    const uint64_t before_nano = job_of(&story)->budget.spent_nano;
    uint64_t task_nano = 0;
    for (int i = 0; i < 3 + 2; i++) {
        /* The third task finds two results gone, and the fourth replaces the first of them. */
        lost_parts = i == 2 ? 1 | 2 : i == 3 ? 2 : 0;
        gm_desk_restart(&story.desk);
        cr_assert(!task_do(&story, HONEST, false), "the job goes on after %d tasks", i);
        cr_assert(task_do(&story, HOUSE, false));
        task_nano = i == 0 ? job_of(&story)->budget.spent_nano - before_nano : task_nano;
    }
    cr_assert_gt(task_nano, 100);
    cr_assert_eq((job_of(&story)->budget.spent_nano - before_nano + task_nano / 2) / task_nano, 3);
    cr_assert(task_do(&story, HONEST, false));
    cr_assert_eq(gm_best_loss(gm_buf_view(&job_of(&story)->losses.curve), 10), dip);
    (void)run(&story, false);
    job_end_expect(20, 10);
}

Test(best, a_late_evaluation_still_has_its_state)
{
    struct gm_handwork late;
    save_every = 100;
    job_open(10);
    run_to(&story, 10);
    cr_assert(task_take(&story, HOUSE, false));
    cr_assert_eq(
        gm_broker_task_find(job_of(&story), (struct gm_task_id){GM_TASK_EVALUATE, 10, 0, 0})->state,
        GM_BROKER_LEASED);
    late = story.work;
    memset(&story.work, 0, sizeof story.work);
    cr_assert_eq(gm_desk_attest(&story.desk, HOUSE, &late)->type, GM_MESSAGE_RECEIPT);
    run_to(&story, 35);
    cr_assert_eq(served_state_step(GM_STATE_BEST), 20);
    (void)gm_desk_upload(&story.desk, HOUSE, &late);
    gm_handwork_fini(&late);
    (void)run(&story, false);
    job_end_expect(STEPS, 10);
}

Test(best, the_newest_checkpoints_outlast_the_job_unless_the_disk_is_full)
{
    save_every = 15;
    job_open(10);
    (void)run(&story, false);
    for (uint32_t step = 75; step < STEPS; step += save_every)
        cr_assert_eq(served_state_step(step), step);
    cr_assert_eq(served_state_step(60), 0);
    disk_used_bytes = 90;
    gm_desk_tick(&story.desk, 1000);
    cr_assert_eq(served_state_step(75), 0);
    job_end_expect(STEPS, 10);
}

Test(best, any_job_keeps_its_best_state_while_there_is_room)
{
    job_open(30);
    (void)run(&story, false);
    cr_assert_eq(served_state_step(GM_STATE_BEST), 30);
    disk_used_bytes = 90;
    gm_desk_tick(&story.desk, 1000);
    job_end_expect(STEPS, STEPS);
}

/* Raises the price so far that no budget can pay for another task. */
static void price_make_unaffordable(void)
{
    story.desk.broker->config.price = (uint64_t)1 << 62;
    gm_broker_job_find(story.desk.broker, &job_of(&story)->id)->touched = true;
    (void)info(&story);
}

Test(best, a_recheck_that_cannot_finish_its_step_ends_although_a_ban_sends_it_back)
{
    patience = 1;
    job_open(10);
    shards_contribute(&story, SECOND_LIAR, 3, 1, true);
    shards_contribute(&story, LIAR, 18, 1, true);
    (void)run(&story, false);
    get_caught_elsewhere(&story, LIAR);
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    cr_assert(task_do(&story, HOUSE, false));
    /* Mark step 3 as doubtful, as a ban of a second cheater would. */
    cr_assert_eq(gm_broker_provenance_doubt(
                     gm_broker_job_find(story.desk.broker, &job_of(&story)->id), 3, false),
                 GM_OK);
    cr_assert(info(&story).rechecking);
    price_make_unaffordable();
    cr_assert(!info(&story).rechecking && info(&story).doubtful_steps > 0);
    story_fini(&story);
}

Test(best, a_recheck_that_cannot_pay_for_the_deciding_evaluation_does_not_end_the_job)
{
    patience = 1;
    job_open(10);
    shards_contribute(&story, LIAR, 18, 1, true);
    (void)run(&story, false);
    get_caught_elsewhere(&story, LIAR);
    lowest = 30;
    dip = -10;
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, 0)->type, GM_MESSAGE_OK);
    while (info(&story).doubtful_steps > 0)
        cr_assert(honest_task_do(&story));
    price_make_unaffordable();
    cr_assert(info(&story).state == GM_JOB_RUNNING && status_says(&story, "waits for"));
    story_fini(&story);
}

/* A cheat in step 25 moves the lowest validation loss from step `honest` to `lied`. The cheater is
   caught when the job reaches step `caught`, or after its end if that is 0. */
static void best_step_recovery_check(uint32_t lied, uint32_t caught, uint32_t honest)
{
    patience = 2;
    job_open(honest);
    shards_contribute(&story, LIAR, 25, 1, true);
    lowest = lied;
    dip = 0.5F;
    if (caught != 0) {
        run_to(&story, caught);
        get_caught(&story, LIAR);
    } else {
        (void)run(&story, false);
        cr_assert(info(&story).state == GM_JOB_DONE && info(&story).step == lied + 20);
        get_caught_elsewhere(&story, LIAR);
    }
    lowest = honest;
    dip = 1;
    cr_assert_eq(recheck_choice_send(&story, GM_RECHECK_PAY, story.desk.budget_nano)->type,
                 GM_MESSAGE_OK);
    (void)run(&story, true);
    job_end_expect(honest + 20, honest);
}

Test(best, a_recheck_stops_a_running_job_before_its_newest_state_and_has_the_earlier_best)
{
    best_step_recovery_check(30, 45, 20);
}

Test(best, a_recheck_shortens_a_finished_job)
{
    best_step_recovery_check(50, 0, 30);
}

Test(best, a_recheck_carries_a_finished_job_on)
{
    best_step_recovery_check(30, 0, 70);
}
