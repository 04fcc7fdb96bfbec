/* Tests how far a worker's claimed speed lets it take work away from other workers. */
#include "gm_test.h"

#include "roles/broker/devices/choice.h"
#include "roles/broker/state/table.h"
#include "segment_story.h"

enum { SLOW = 2, FAST = 100000 }; /* operations a second */

static struct market market;
static struct gm_desk *const desk = &market.story.desk;

static void market_close(void)
{
    story_fini(&market.story);
}

TestSuite(takeover, .fini = market_close);

static void hello(int who, uint64_t flops_per_s)
{
    const struct gm_message message = {
        .type = GM_MESSAGE_HELLO,
        .hello = {.profiles = GM_PROFILES_ALL, .flops_per_s = flops_per_s}};
    cr_assert_eq(market_ask(&market, who, &message)->type, GM_MESSAGE_HELLO_OK);
}

static void job_open_with_policy(enum gm_segments_policy segments)
{
    struct gm_lab_options options = market_options(1000);
    options.shard_count = 1;
    options.evaluate_every = 0;
    market_segments = segments;
    market_open(&market, &options, 0);
}

static bool gets_shard(int who)
{
    return gm_desk_lease(desk, who, (uint8_t)(100 + ++market.requests))->type == GM_MESSAGE_LEASE;
}

Test(takeover, a_stranger_that_comes_and_goes_costs_a_job_one_step)
{
    struct run run;
    job_open_with_policy(GM_SEGMENTS_AUTO);
    for (int visit = 0; visit < 2; visit++) {
        hello(HOUSE, SLOW);
        for (int i = 0; !gets_shard(HOUSE); i++) {
            cr_assert_lt(i, 100);
            market_wait(&market, 5, NULL);
        }
        hello(FIRST, FAST);
        cr_assert_not(run_begin(&market, FIRST, &run));
        market_wait(&market, 2, NULL);
        cr_assert_eq(gm_broker_shards_begun(market_job(&market)), visit > 0);
    }
}

Test(takeover, a_recheck_that_waited_for_the_step_begins_when_the_step_is_given_up)
{
    struct run run;
    job_open_with_policy(GM_SEGMENTS_ALWAYS);
    cr_assert(run_begin(&market, SECOND, &run));
    run_deliver(&market, &run);
    hello(HOUSE, SLOW);
    for (int i = 0; !gets_shard(HOUSE); i++) {
        cr_assert_lt(i, 100);
        market_wait(&market, 5, NULL);
    }
    market_convict(&market, SECOND);
    cr_assert_eq(market_job(&market)->step, run.plan.count);
    hello(FIRST, FAST);
    cr_assert_not(run_begin(&market, FIRST, &run));
    market_wait(&market, 2, NULL);
    cr_assert(run_begin(&market, FIRST, &run) && run.plan.first == 0);
}

Test(takeover, paid_shards_outlast_a_restart_that_the_trusted_worker_returns_late_from)
{
    struct gm_lab_options options = market_options(1000);
    struct run run;
    options.evaluate_every = 0;
    market_segments = GM_SEGMENTS_NEVER;
    market_open(&market, &options, 0);
    for (uint8_t i = 0; i < (uint8_t)options.shard_count; i++)
        cr_assert_eq(gm_desk_work(desk, HOUSE, &market.story.lab, 90 + i), GM_VERDICT_ACCEPTED);
    desk->config.segments = GM_SEGMENTS_ALWAYS;
    gm_desk_restart(desk);
    cr_assert_not(run_begin(&market, FIRST, &run));
    market_wait(&market, 5, NULL);
    cr_assert(gm_broker_shards_begun(market_job(&market)), "the buyer pays for those shards again");
    market_wait(&market, desk->config.lease_ms_min / 1000, NULL);
    cr_assert(run_await(&market, FIRST, &run), "the job waits for the trusted worker for ever");
}

Test(takeover, only_a_key_whose_results_need_no_replay_takes_a_shard_over)
{
    job_open_with_policy(GM_SEGMENTS_NEVER);
    hello(HOUSE, SLOW);
    hello(FIRST, FAST);
    cr_assert(gets_shard(HOUSE));
    cr_assert_not(gets_shard(FIRST));
    desk->broker->config.replay_first = 0;
    cr_assert(gets_shard(FIRST));
    cr_assert_eq(gm_broker_worker_find(desk->broker, &desk->keys[HOUSE].public_key)->dropped, 0);
}

static void members_admit(void)
{
    for (int who = FIRST; who <= BUYER; who++) {
        char hex[GM_KEY_HEX_SIZE];
        const struct gm_message add = {.type = GM_MESSAGE_MEMBER_SET,
                                       .member_set = {.action = GM_MEMBER_ADD,
                                                      .roles = GM_ROLES_ALL,
                                                      .who = gm_message_text(gm_key_public_hex(
                                                          hex, &desk->keys[who].public_key))}};
        cr_assert_neq(market_ask(&market, OPERATOR, &add)->type, GM_MESSAGE_ERROR);
    }
}

static bool new_gpu_displaces_slow_one(enum gm_broker_access access)
{
    const struct gm_message waits = {.type = GM_MESSAGE_LEASE_ASK,
                                     .lease_ask = {.wait_ms = 60000,
                                                   .memory_bytes = 1 << 30,
                                                   .segment_bytes = 1 << 30,
                                                   .profiles = GM_PROFILES_ALL}};
    struct run slow;
    job_open_with_policy(GM_SEGMENTS_ALWAYS);
    members_admit();
    desk->config.access = access;
    gm_desk_restart(desk);
    hello(FIRST, SLOW);
    cr_assert(run_begin(&market, FIRST, &slow));
    hello(SECOND, FAST);
    cr_assert_null(market_ask(&market, SECOND, &waits));
    market_wait(&market, 2, NULL);
    run_commit(&market, &slow, 1);
    return slow.said.finish != 0;
}

Test(takeover, a_new_member_displaces_a_slow_one)
{
    cr_assert(new_gpu_displaces_slow_one(GM_ACCESS_CLOSED));
}

Test(takeover, a_new_stranger_displaces_nobody)
{
    cr_assert_not(new_gpu_displaces_slow_one(GM_ACCESS_OPEN));
}
