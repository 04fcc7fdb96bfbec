/* The house's devices may be sick, too: nobody is banned on one replay's word. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "story.h"
#include "training/job/cost.h"

enum { OPERATOR = 1, THIRD = 6 };

/* Makes the work another one than it is: a trace of its own for every `how` but 0. */
static void spoil(struct story *story, int who, uint8_t how)
{
    story->work.said.work.trace_root.bytes[1] ^= how;
    gm_handwork_sign(&story->work, &story->desk.keys[who]);
}

/* The house replays, by its device or by the processor in its place, and gives what `how` makes of
   it. */
static void replay(struct story *story, bool by_processor, uint8_t request, uint8_t how)
{
    struct gm_hash task = story->work.said.work.task;
    const struct gm_message *reply = gm_desk_lease(&story->desk, GM_DESK_HOUSE, request);
    cr_assert_eq(reply->type, GM_MESSAGE_LEASE, "request %u", request);
    cr_assert_eq(reply->lease.by_processor, by_processor);
    gm_handwork_fini(&story->work);
    gm_handwork_do(&story->work, &story->lab, &reply->lease);
    cr_assert(gm_hash_equal(&task, &story->work.said.work.task), "the replay is not the next");
    spoil(story, GM_DESK_HOUSE, how);
    story_attest(story, GM_DESK_HOUSE);
}

static bool said(const struct story *story, const char *words)
{
    const struct gm_broker_out *out = &story->desk.out;
    for (size_t i = 0; i < out->line_count; i++) {
        if (strstr(out->lines[i].text, words) != NULL)
            return true;
    }
    return false;
}

/* The worker says one thing, the house's device another, and then its processor up to twice, each
   right or wrong in one of two ways. Who is confirmed first, by the worker's word or by the replay
   before, is believed. */
static void story_tell(const uint8_t words[4])
{
    struct story story;
    bool over = false;
    story_init(&story, 10);
    story_begin(&story, GM_DESK_WORKER, 1);
    spoil(&story, GM_DESK_WORKER, words[0]);
    story_attest(&story, GM_DESK_WORKER);
    struct gm_handwork work = story.work;
    cr_assert_eq(gm_desk_upload(&story.desk, GM_DESK_WORKER, &work)->verdict.state,
                 GM_VERDICT_PENDING);
    story.work = (struct gm_handwork){.said = work.said};
    for (uint8_t i = 1; i < 4 && !over; i++) {
        replay(&story, i > 1, i, words[i]);
        bool agrees = words[i] == words[0];
        bool repeats = i > 1 && words[i] == words[i - 1];
        over = agrees || repeats;
        cr_assert_eq(said(&story, "faulty"), i > 1 && !repeats, "%u %u %u %u", words[0], words[1],
                     words[2], words[3]);
        cr_assert_eq(story_standing(&story, GM_DESK_WORKER).banned, repeats, "%u %u %u %u",
                     words[0], words[1], words[2], words[3]);
        gm_desk_restart(&story.desk);
        cr_assert_eq(gm_desk_verdict(&story.desk, GM_DESK_WORKER, &work)->verdict.state,
                     repeats  ? GM_VERDICT_REJECTED
                     : agrees ? GM_VERDICT_ACCEPTED
                              : GM_VERDICT_PENDING);
    }
    gm_handwork_fini(&work);
    story_fini(&story);
}

Test(house, no_replay_is_believed_that_stands_alone)
{
    for (uint8_t code = 0; code < 81; code++) {
        const uint8_t words[4] = {code % 3, code / 3 % 3, code / 9 % 3, code / 27};
        story_tell(words);
    }
}

static void house_greets(struct story *story)
{
    struct gm_message hello = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.memory_bytes = 1 << 30, .profiles = 1 << GM_PROFILE_EXACT},
    };
    cr_assert_eq(gm_desk_ask(&story->desk, GM_DESK_HOUSE, &hello)->type, GM_MESSAGE_HELLO_OK);
}

/* It is the house's only one. */
Test(house, a_device_that_is_always_wrong_in_the_same_way_bans_nobody)
{
    struct story story;
    story_init(&story, 10);
    house_greets(&story);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 1), GM_VERDICT_PENDING);
    replay(&story, false, 1, 1);
    replay(&story, true, 2, 0);
    cr_assert(said(&story, "its device is faulty"));
    cr_assert(!story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).verified_flops, story_flops(&story));
    /* Nothing more is asked of it, until its worker has tested it anew. */
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 2), GM_VERDICT_PENDING);
    replay(&story, true, 3, 0);
    house_greets(&story);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 3), GM_VERDICT_PENDING);
    replay(&story, false, 4, 0);
    cr_assert_eq(story_standing(&story, GM_DESK_WORKER).verified_flops, 3 * story_flops(&story));
    story_fini(&story);
}

/* Two workers differ, the second of them lies or is sick; and what the device that is to decide
   makes of it. */
static void dispute(uint8_t lie, uint8_t device)
{
    struct story story;
    struct gm_handwork first;
    uint8_t request = 1;
    story_init(&story, 1);
    struct gm_desk *desk = &story.desk;
    for (int who = GM_DESK_WORKER; who <= GM_DESK_OTHER; who++) {
        (void)story_deliver(&story, who, request++);
        (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++);
    }
    desk->config.replica_ppm_min = GM_PPM;
    gm_desk_restart(desk);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, request++), GM_VERDICT_ACCEPTED);
    first = story.work;
    story.work = (struct gm_handwork){.count = 0};
    story_begin(&story, GM_DESK_OTHER, request++);
    cr_assert(gm_hash_equal(&first.said.work.task, &story.work.said.work.task), "no replica");
    spoil(&story, GM_DESK_OTHER, lie);
    story_attest(&story, GM_DESK_OTHER);
    (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++); /* the reduction */
    (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request++); /* the update */
    replay(&story, false, request++, device);
    cr_assert(!story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert(!story_standing(&story, GM_DESK_OTHER).banned);
    replay(&story, true, request++, 0);
    cr_assert(!story_standing(&story, GM_DESK_WORKER).banned);
    cr_assert(story_standing(&story, GM_DESK_OTHER).banned);
    gm_handwork_fini(&first);
    story_fini(&story);
}

Test(house, a_sick_device_decides_no_dispute)
{
    dispute(2, 1);
}

Test(house, two_devices_that_are_wrong_in_the_same_way_do_not_outvote_one_that_is_right)
{
    dispute(1, 1);
}

/* A job with a price, whose only shard goes to a second key. */
static void paid_story_init(struct story *story)
{
    struct gm_desk *desk = &story->desk;
    struct gm_message credit = {.type = GM_MESSAGE_CREDIT,
                                .credit = {.request = {1}, .nano = UINT64_C(1) << 40}};
    memset(story, 0, sizeof *story);
    struct gm_lab_options options = story_usual;
    options.step_count = options.shard_count = 1;
    gm_lab_init(&story->lab, &options);
    gm_desk_init(desk);
    desk->config.price = GM_COST_UNIT;
    desk->config.replay_first = 0;
    desk->config.replica_ppm_min = GM_PPM;
    gm_desk_restart(desk);
    memcpy(credit.credit.key, desk->keys[GM_DESK_REQUESTER].public_key.bytes, GM_KEY_BYTES);
    cr_assert_eq(gm_desk_ask(desk, OPERATOR, &credit)->type, GM_MESSAGE_OK);
    desk->budget_nano = credit.credit.nano;
    story_submit(story);
}

static void key_establish(struct story *story, int who)
{
    struct gm_broker_worker *worker;
    cr_assert_eq(
        gm_broker_worker_get(story->desk.broker, &story->desk.keys[who].public_key, &worker),
        GM_OK);
    gm_broker_trust_add(worker, story_flops(story));
}

Test(house, a_second_key_that_contradicts_a_replayed_result_costs_no_second_replay)
{
    struct story story;
    struct gm_desk *desk = &story.desk;
    paid_story_init(&story);
    key_establish(&story, THIRD);
    key_establish(&story, GM_DESK_OTHER);
    /* A third key leaves its audit unanswered, so the next result of that shard is replayed. */
    story_begin(&story, THIRD, 1);
    story_attest(&story, THIRD);
    for (int s = 0; s < 120; s++)
        gm_desk_tick(desk, 1000);
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 1), GM_VERDICT_ACCEPTED);
    story_begin(&story, GM_DESK_OTHER, 2);
    spoil(&story, GM_DESK_OTHER, 1);
    struct gm_handwork lie = story.work;
    story.work = (struct gm_handwork){.said = lie.said};
    (void)gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, 2); /* the update */
    const uint64_t before_nano = gm_desk_job(desk, story.job).cost_nano;
    replay(&story, false, 3, 0);
    (void)gm_desk_attest(desk, GM_DESK_OTHER, &lie);
    gm_desk_restart(desk);
    replay(&story, false, 4, 0);
    replay(&story, true, 5, 0);
    cr_assert(story_standing(&story, GM_DESK_OTHER).banned);
    const struct gm_program *gradient = gm_graph_program(
        &story.lab.recipe, &story.lab.programs, (struct gm_task_id){.kind = GM_TASK_GRADIENT});
    cr_assert_eq(gm_desk_job(desk, story.job).cost_nano - before_nano,
                 gm_cost_trusted_flops(gradient));
    gm_handwork_fini(&lie);
    story_fini(&story);
}

/* The operator names another house worker while the one before has a lease. */
Test(house, who_is_the_houses_no_more_ends_none_of_its_work)
{
    struct story story;
    story_init(&story, 10);
    struct gm_desk *desk = &story.desk;
    for (uint8_t request = 1; request <= 3; request++)
        cr_assert_eq(gm_desk_work(desk, GM_DESK_HOUSE, &story.lab, request), GM_VERDICT_ACCEPTED);
    story_begin(&story, GM_DESK_HOUSE, 4); /* the sum of the gradients */
    desk->config.house = &desk->keys[GM_DESK_OTHER].public_key;
    gm_desk_restart(desk);
    story_expect_error(gm_desk_attest(desk, GM_DESK_HOUSE, &story.work), GM_STALE);
    for (uint8_t request = 1; request <= 2; request++)
        cr_assert_eq(gm_desk_work(desk, GM_DESK_OTHER, &story.lab, request), GM_VERDICT_ACCEPTED);
    cr_assert_eq(gm_desk_job(desk, story.job).step, 1);
    story_fini(&story);
}
