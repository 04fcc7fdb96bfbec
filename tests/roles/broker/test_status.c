/* Tests the status that buyers get about their own jobs, and the operator about all jobs and
   workers. */
#include "gm_test.h"

#include <string.h>

#include "story.h"

enum { OPERATOR = 1 }; /* The operator uses the broker's own key. */

static uint64_t workers_known(struct gm_desk *desk, int who)
{
    const struct gm_message ask = {.type = GM_MESSAGE_BROKER_ASK};
    return gm_desk_ask(desk, who, &ask)->broker_info.known;
}

static const struct gm_message *next_worker_ask(struct gm_desk *desk, int who, const uint8_t *key)
{
    struct gm_message ask = {.type = GM_MESSAGE_WORKER_ASK};
    memcpy(ask.worker_ask.after, key, GM_KEY_BYTES);
    return gm_desk_ask(desk, who, &ask);
}

Test(status, the_brokers_own_key_is_told_of_every_job_and_worker)
{
    struct story story;
    const struct gm_message list = {.type = GM_MESSAGE_JOB_LIST};
    uint8_t key[GM_KEY_BYTES] = {0};
    uint64_t seen = 0;
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    cr_assert_eq(story_deliver(&story, GM_DESK_WORKER, 1), GM_VERDICT_ACCEPTED);
    desk->outcome = GM_BROKER_OUTCOME_WRONG;
    (void)story_deliver(&story, GM_DESK_OTHER, 1);
    cr_assert_eq(gm_desk_ask(desk, OPERATOR, &list)->job_listed.jobs.size_bytes, GM_ID_BYTES);
    cr_assert_eq(workers_known(desk, OPERATOR), 3);
    for (int i = 0; i < 3; i++) {
        const struct gm_msg_worker_info info = next_worker_ask(desk, OPERATOR, key)->worker_info;
        cr_assert_gt(memcmp(info.key, key, GM_KEY_BYTES), 0);
        memcpy(key, info.key, GM_KEY_BYTES);
        const bool other = memcmp(key, desk->keys[GM_DESK_OTHER].public_key.bytes, 32) == 0;
        const bool worker = memcmp(key, desk->keys[GM_DESK_WORKER].public_key.bytes, 32) == 0;
        cr_assert_eq(info.held, worker ? story_flops(&story) : 0);
        cr_assert_eq(info.banned_unix_ms, other ? desk->unix_ms : 0);
        cr_assert_eq(info.why.size_bytes != 0, other);
        cr_assert_eq(info.house, !other && !worker);
        cr_assert(info.slots == 1 && info.memory_bytes == 1 << 30);
        seen += other + worker;
    }
    cr_assert_eq(seen, 2);
    static const uint8_t none[GM_KEY_BYTES];
    cr_assert_arr_eq(next_worker_ask(desk, OPERATOR, key)->worker_info.key, none, GM_KEY_BYTES);

    for (int who = GM_DESK_HOUSE; who <= GM_DESK_REQUESTER; who++) {
        cr_assert_eq(workers_known(desk, who), 0);
        story_expect_error(next_worker_ask(desk, who, none), GM_REFUSED);
    }
    story_fini(&story);
}

Test(status, an_ended_job_says_until_when_it_is_kept_and_then_goes)
{
    struct story story;
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    story_init(&story, 0);
    struct gm_desk *desk = &story.desk;
    cr_assert_eq(gm_desk_job(desk, story.job).kept_unix_ms, 0);
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    const uint64_t until_ms = desk->unix_ms + desk->config.job_kept_ms;
    cr_assert_eq(gm_desk_ask(desk, GM_DESK_REQUESTER, &cancel)->type, GM_MESSAGE_OK);
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(gm_desk_job(desk, story.job).kept_unix_ms, until_ms);
        gm_desk_tick(desk, desk->config.job_kept_ms / 3);
    }
    desk->config.job_kept_ms = 0;
    gm_desk_restart(desk);
    gm_desk_tick(desk, (uint64_t)1 << 40);
    cr_assert_eq(gm_desk_job(desk, story.job).kept_unix_ms, 0, "for good");
    desk->config.job_kept_ms = 1000;
    gm_desk_restart(desk);
    gm_desk_tick(desk, 1001);
    struct gm_message ask = {.type = GM_MESSAGE_JOB_ASK};
    memcpy(ask.job_ask.job, story.job, GM_ID_BYTES);
    story_expect_error(gm_desk_ask(desk, GM_DESK_REQUESTER, &ask), GM_NOT_FOUND);
    story_fini(&story);
}
