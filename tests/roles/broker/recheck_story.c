#include "recheck_story.h"

#include <stdio.h>
#include <string.h>

#include "gm_test.h"
#include "roles/broker/state/segment/provenance.h"
#include "roles/broker/state/table.h"

static const uint64_t ALL_NANO = UINT64_C(1) << 50;

static uint32_t next_request;
uint32_t replay_first;
uint32_t evaluate_every = 50, evaluate_tasks, save_every, patience;
uint64_t disk_used_bytes;

static void disk_usage_fake(void *ctx, uint64_t *used_bytes, uint64_t *limit_bytes)
{
    (void)ctx;
    *used_bytes = disk_used_bytes;
    *limit_bytes = 100;
}

void market_open(struct story *story, uint64_t price)
{
    struct gm_lab_options options = story_usual;
    struct gm_desk *desk = &story->desk;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {1}, .nano = ALL_NANO}};
    options.step_count = STEPS;
    options.shard_count = SHARDS;
    options.update_fanin = SHARDS;
    options.checkpoint_every = EVERY;
    options.evaluate_every = evaluate_every;
    options.evaluate_tasks = evaluate_tasks;
    options.save_every = save_every;
    options.patience = patience;
    options.shard_samples = 1024; /* Large shards make the gradients most of the job's cost. */
    memset(story, 0, sizeof *story);
    gm_lab_init(&story->lab, &options);
    gm_desk_init(desk);
    desk->config.blobs.usage = disk_usage_fake;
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

const struct gm_broker_job *job_of(const struct story *story)
{
    const struct gm_broker_id id = gm_broker_id_of(story->job);
    return gm_broker_job_find(story->desk.broker, &id);
}

struct gm_msg_job_info info(struct story *story)
{
    return gm_desk_job(&story->desk, story->job);
}

bool status_says(struct story *story, const char *words)
{
    char text[GM_WIRE_TEXT_MAX + 1];
    const struct gm_bytes said = info(story).text;
    (void)snprintf(text, sizeof text, "%.*s", (int)said.size_bytes, (const char *)said.data);
    return strstr(text, words) != NULL;
}

uint64_t balance(struct story *story, int who)
{
    const struct gm_message ask = {.type = GM_MESSAGE_ACCOUNT_ASK};
    return gm_desk_ask(&story->desk, who, &ask)->account.free_nano;
}

/* ---- work ---- */

bool task_take(struct story *story, int who, bool wrong)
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

bool task_do(struct story *story, int who, bool wrong)
{
    if (!task_take(story, who, wrong))
        return false;
    story_attest(story, who);
    (void)gm_desk_upload(&story->desk, who, &story->work);
    return true;
}

bool honest_task_do(struct story *story)
{
    const struct gm_broker_job *job = job_of(story);
    const struct gm_task_id evaluation = {GM_TASK_EVALUATE, job->step, 0, 0};
    if (gm_broker_task_find(job, evaluation) != NULL && task_do(story, HOUSE, false))
        return true;
    return task_do(story, HONEST, false) || task_do(story, HOUSE, false);
}

void run_to(struct story *story, uint32_t step)
{
    while (job_of(story)->step < step)
        cr_assert(honest_task_do(story));
}

uint32_t run(struct story *story, bool restarts)
{
    const uint64_t before = job_of(story)->tally.accepted;
    while (honest_task_do(story)) {
        if (restarts && next_request % 7 == 0)
            gm_desk_restart(&story->desk);
    }
    return (uint32_t)(job_of(story)->tally.accepted - before);
}

void shards_contribute(struct story *story, int who, uint32_t first, uint32_t count, bool wrong)
{
    for (uint32_t step = first; step < first + count; step++) {
        run_to(story, step);
        cr_assert(task_do(story, who, wrong));
    }
}

void get_caught(struct story *story, int who)
{
    story->desk.outcome = GM_BROKER_OUTCOME_WRONG;
    cr_assert(task_do(story, who, true));
    story->desk.outcome = GM_BROKER_OUTCOME_RIGHT;
    cr_assert(story_standing(story, who).banned);
}

void get_caught_elsewhere(struct story *story, int who)
{
    struct gm_message submit = {
        .type = GM_MESSAGE_SUBMIT,
        .submit = {.request = {9, (uint8_t)who}, .budget_nano = story->desk.budget_nano}};
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(submit.submit.recipe, story->lab.recipe_root.bytes, GM_ROOT_BYTES);
    const struct gm_message *reply = gm_desk_ask(&story->desk, BUYER, &submit);
    cr_assert_eq(reply->type, GM_MESSAGE_SUBMITTED);
    memcpy(cancel.cancel.job, reply->submitted.job, GM_ID_BYTES);
    cr_assert(task_do(story, HOUSE, false));
    get_caught(story, who);
    cr_assert_eq(gm_desk_ask(&story->desk, BUYER, &cancel)->type, GM_MESSAGE_OK);
}

const struct gm_message *recheck_choice_send(struct story *story, uint64_t choice, uint64_t nano)
{
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET,
                             .budget = {.nano = nano, .recheck = choice}};
    next_request++;
    memcpy(ask.budget.request + 1, &next_request, sizeof next_request);
    memcpy(ask.budget.job, story->job, GM_ID_BYTES);
    return gm_desk_ask(&story->desk, BUYER, &ask);
}

struct gm_hash fetched_state_root(struct story *story, uint32_t step)
{
    struct gm_message ask = {.type = GM_MESSAGE_STATE_ASK, .state_ask = {.step = UINT64_MAX}};
    memcpy(ask.state_ask.job, story->job, GM_ID_BYTES);
    const struct gm_message *reply = gm_desk_ask(&story->desk, BUYER, &ask);
    cr_assert_eq(reply->type, GM_MESSAGE_STATE_INFO);
    cr_assert_eq(reply->state_info.step, step);
    return gm_state_root((const struct gm_hash *)reply->state_info.roots.data,
                         story->lab.recipe.state_count);
}

bool weights_are_right(struct story *story, uint32_t step)
{
    static struct gm_hash right[STEPS + 1];
    static bool known;
    if (!known) {
        struct story alone;
        market_open(&alone, 0);
        while (task_do(&alone, HOUSE, false))
            right[job_of(&alone)->step] = fetched_state_root(&alone, job_of(&alone)->step);
        story_fini(&alone);
        known = true;
    }
    const struct gm_hash root = fetched_state_root(story, step);
    return gm_hash_equal(&root, &right[step]);
}

void expect_clean_end(struct story *story)
{
    const struct gm_msg_job_info said = info(story);
    cr_assert(said.state == GM_JOB_DONE && said.doubtful_steps == 0 && !said.rechecking);
    cr_assert_eq(said.left_nano, 0);
    cr_assert(weights_are_right(story, STEPS));
}
