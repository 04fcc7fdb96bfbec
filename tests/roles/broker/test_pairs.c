/* A job with twins in shards: who repeats a key's results, and what the buyer gets meanwhile. */
#include "gm_test.h"

#include <string.h>

#include "recheck_story.h"
#include "roles/broker/devices/pairs.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"

static struct story story;

static void story_close(void)
{
    story_fini(&story);
}

TestSuite(pairs, .fini = story_close);

static int64_t fetched(uint64_t step)
{
    return gm_desk_state_step(&story.desk, story.job, step);
}

static void job_open(void)
{
    gm_desk_twins = true;
    market_open(&story, 0);
}

/* Has the key compute all shards of the running step, and the trusted worker its update. */
static void step_run(int who, bool wrong)
{
    const uint32_t step = job_of(&story)->step;
    for (int i = 0; i < SHARDS; i++)
        cr_assert(task_do(&story, who, wrong));
    while (job_of(&story)->step == step)
        cr_assert(task_do(&story, HOUSE, false));
}

/* The broker's terms ask for no replicas at all, which must not switch a job's twins off. */
Test(pairs, a_forged_shard_is_never_delivered_and_a_cancelled_job_keeps_the_state_before)
{
    job_open();
    for (int i = 0; i < 3; i++)
        step_run(HOUSE, false);
    step_run(LIAR, true);
    cr_assert(info(&story).withheld_steps == 1 && fetched(4) == -1 && fetched(UINT64_MAX) == 3);
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(cancel.cancel.job, story.job, GM_ID_BYTES);
    cr_assert_eq(gm_desk_ask(&story.desk, BUYER, &cancel)->type, GM_MESSAGE_OK);
    gm_desk_tick(&story.desk, 1000);
    gm_desk_restart(&story.desk);
    cr_assert(info(&story).state == GM_JOB_CANCELLED && fetched(4) == -1);
    cr_assert(weights_are_right(&story, 3));
}

Test(pairs, a_vouched_key_needs_no_probation_replay_or_second_key)
{
    replay_first = 10;
    job_open();
    gm_desk_vouch(&story.desk, HONEST, true);
    cr_assert_eq(run(&story, true), STEPS * SHARDS);
    cr_assert(info(&story).state == GM_JOB_DONE && info(&story).vouched_steps == STEPS);
    cr_assert_eq(job_of(&story)->tally.replays + job_of(&story)->tally.replicas, 0);
}

Test(pairs, the_trusted_worker_repeats_what_no_second_key_is_there_for)
{
    job_open();
    (void)run(&story, true);
    cr_assert(info(&story).state == GM_JOB_DONE && info(&story).trusted_steps == STEPS);
    cr_assert(weights_are_right(&story, STEPS));
}

static void weight_give(int who, double weight)
{
    struct gm_broker_worker *worker;
    cr_assert_eq(gm_broker_worker_get(story.desk.broker, &story.desk.keys[who].public_key, &worker),
                 GM_OK);
    gm_broker_trust_add(worker, UINT64_MAX / 2);
    gm_broker_weight_set(worker, weight, story.desk.unix_ms);
}

/* An owner of many keys would otherwise get a draw for each of them. */
Test(pairs, keys_with_little_weight_add_no_draws)
{
    static const int light[] = {LIAR, SECOND_LIAR, SECOND_LIAR + 1};
    job_open();
    weight_give(HONEST, 1e18);
    for (size_t i = 0; i < 3; i++)
        weight_give(light[i], 1);
    cr_assert(task_do(&story, HONEST, false));
    for (int round = 0; round < 40; round++) {
        for (size_t i = 0; i < 3; i++)
            (void)task_do(&story, light[i], false);
        (void)task_do(&story, HOUSE, false);
        (void)task_do(&story, HONEST, false);
    }
    for (size_t i = 0; i < 3; i++) {
        const struct gm_key_public second =
            gm_broker_pair_second(job_of(&story), &story.desk.keys[light[i]].public_key);
        cr_assert(gm_key_public_equal(&second, &story.desk.keys[HONEST].public_key), "key %zu", i);
    }
}
