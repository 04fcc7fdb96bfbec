/* Tests how a broker handles "feeds", the data that a buyer supplies for each step of a running
   job, and what it does while it waits for one. test_faults.c tests such jobs with restores,
   failovers and cheaters. */
#include "gm_test.h"

#include <string.h>

#include "roles/broker/segment/feed.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/feeds.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"
#include "training/job/cost.h"

enum { LIMIT_MS = 3600 * 1000 };

static struct gm_lab lab;

/* Opens a simulated market with this job, in which only the one untrusted worker can run
   segments. */
static struct gm_sim *market_open(struct gm_lab_fed job)
{
    gm_lab_fed_init(&lab, &job);
    struct gm_sim_options options = gm_sim_calm(&lab, 1, 1);
    options.segments = options.unfed = true;
    options.worker_count = 1;
    struct gm_sim *sim = gm_sim_new(&options);
    sim->at->config.segment_ms = 600000;
    GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
    sim->market.machines->segment_bytes = 0;
    gm_simulate_workers_stop(&sim->market, 0);
    GM_SIM_MUST(sim, gm_simulate_workers_start(&sim->market, 0, &err));
    return sim;
}

static void market_close(struct gm_sim *sim)
{
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

static void run_for(struct gm_sim *sim, uint64_t ms)
{
    (void)gm_sim_run(sim, gm_sim_now_ms(sim) + ms);
}

/* Runs the market until the job is ready for its next feed, and returns that message unsent. */
static struct gm_message feed_make(struct gm_sim *sim)
{
    struct gm_message feed;
    for (;; run_for(sim, 100)) {
        cr_assert_lt(gm_sim_now_ms(sim), LIMIT_MS);
        GM_SIM_MUST(sim, gm_simulate_feed_next(sim->at, &sim->market.requester.public_key,
                                               sim->market.jobs, gm_sim_job(sim, 0)->id.bytes,
                                               &feed, &err));
        if (feed.type == GM_MESSAGE_FEED)
            return feed;
    }
}

static enum gm_status feed_send(struct gm_sim *sim, const struct gm_key *key,
                                struct gm_message feed)
{
    const struct gm_message *reply = gm_sim_ask(sim, key, &feed);
    return reply->type == GM_MESSAGE_FEEDS ? GM_OK : (enum gm_status)reply->error.status;
}

static struct gm_message feed_append(struct gm_sim *sim)
{
    const struct gm_message feed = feed_make(sim);
    cr_assert_eq(feed_send(sim, &sim->market.requester, feed), GM_OK);
    return feed;
}

static uint64_t feed_flops(const struct gm_sim *sim, const struct gm_message *message)
{
    const struct gm_feed feed = gm_feed_load(message->feed.feed);
    return gm_feed_flops(&sim->market.jobs->cost.fed, &feed, true);
}

Test(fed, a_segment_that_waits_too_long_ends_and_is_paid_for_what_was_fed)
{
    struct gm_sim *sim = market_open((struct gm_lab_fed){.steps = 8, .shards = 3});
    const struct gm_message first = feed_append(sim), second = feed_append(sim);
    const struct gm_message third = feed_make(sim);
    const uint64_t waits_ms = gm_sim_now_ms(sim);
    run_for(sim, 25000);
    cr_assert_not_null(gm_broker_segment_tip(gm_sim_job(sim, 0)));
    cr_assert_eq(gm_sim_job(sim, 0)->step, 0);
    /* The segment's computing time was less than `waits_ms`, so it has now waited too long. */
    run_for(sim, waits_ms + 15000);
    cr_assert_null(gm_broker_segment_tip(gm_sim_job(sim, 0)));
    cr_assert_eq(gm_sim_job(sim, 0)->step, 2);
    run_for(sim, LIMIT_MS / 2);
    cr_assert_eq(gm_sim_earned(sim, 1), feed_flops(sim, &first) + feed_flops(sim, &second));

    cr_assert_eq(feed_send(sim, &sim->market.requester, feed_make(sim)), GM_OK);
    cr_assert_eq(feed_send(sim, &sim->market.requester, third), GM_OK);
    sim->options.unfed = false;
    cr_assert(gm_sim_run(sim, LIMIT_MS));
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 9, 1);
    market_close(sim);
}

Test(fed, a_feed_is_taken_once_in_its_turn_and_from_the_owner)
{
    struct gm_sim *sim = market_open((struct gm_lab_fed){.steps = 8, .shards = 3});
    const struct gm_key *owner = &sim->market.requester;
    const struct gm_message first = feed_append(sim), next = feed_make(sim);
    struct gm_message wrong = next;
    cr_assert_eq(feed_send(sim, &sim->market.machines[1].key, next), GM_NOT_FOUND);
    wrong.feed.step = 0;
    cr_assert_eq(feed_send(sim, owner, wrong), GM_STALE, "a step keeps its feed");
    wrong.feed.step = 2;
    cr_assert_eq(feed_send(sim, owner, wrong), GM_STALE, "there are no gaps");
    wrong = next;
    wrong.feed.after[0] ^= 1;
    cr_assert_eq(feed_send(sim, owner, wrong), GM_STALE, "it was made from other answers");

    const struct gm_feed right = gm_feed_load(next.feed.feed);
    struct gm_feed feeds[] = {right, right, right, {.shard_count = 0}};
    const enum gm_status statuses[] = {GM_NOT_FOUND, GM_NOT_FOUND, GM_INVALID, GM_INVALID};
    feeds[0].rows.bytes[0] ^= 1;
    feeds[1].rollout_count--; /* With one rollout fewer, the feed's blob is too large. */
    feeds[2].shard_count = 4;
    for (size_t i = 0; i < sizeof feeds / sizeof *feeds; i++) {
        wrong = next;
        gm_feed_store(&feeds[i], wrong.feed.feed);
        cr_assert_eq(feed_send(sim, owner, wrong), statuses[i], "feed %zu", i);
    }
    cr_assert_eq(gm_sim_job(sim, 0)->feed_count, 1);
    for (int again = 0; again < 2; again++) {
        cr_assert_eq(feed_send(sim, owner, next), GM_OK);
        cr_assert_eq(feed_send(sim, owner, first), GM_OK);
        GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
    }
    cr_assert_eq(gm_sim_job(sim, 0)->feed_count, 2);
    market_close(sim);
}

Test(fed, prompts_are_taken_only_so_far_ahead)
{
    struct gm_sim *sim =
        market_open((struct gm_lab_fed){.steps = 40, .shards = 1, .generates = true});
    struct gm_message feed;
    for (uint32_t step = 0; step < GM_FEED_AHEAD_MAX; step++)
        feed = feed_append(sim);
    feed.feed.step++;
    cr_assert_eq(feed_send(sim, &sim->market.requester, feed), GM_STALE);
    sim->options.unfed = false;
    cr_assert(gm_sim_run(sim, LIMIT_MS));
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 40, 1);
    market_close(sim);
}

/* Returns the probability, in ppm, that a generation job's first step is replayed, and checks that
   a restart of the broker does not change it. */
static uint32_t replay_ppm_of(bool version_3, enum gm_misconduct misconduct, uint64_t *paid_flops)
{
    struct gm_sim *sim = market_open(
        (struct gm_lab_fed){.steps = 8, .shards = 2, .generates = true, .version_3 = version_3});
    sim->options.liar_count = 1;
    sim->options.misconduct = misconduct;
    sim->options.forged_ppm = GM_PPM;
    gm_sim_machines_cast(sim);
    (void)feed_append(sim);
    run_for(sim, 20000);
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    cr_assert_eq(gm_broker_segment_done(gm_broker_segment_tip(job)), 1);
    const uint32_t ppm = gm_broker_tokens_replay_ppm(job, gm_broker_segment_tip(job));
    GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
    job = gm_sim_job(sim, 0);
    cr_assert_eq(gm_broker_tokens_replay_ppm(job, gm_broker_segment_tip(job)), ppm);
    *paid_flops = gm_broker_segment_done_flops(job, gm_broker_segment_tip(job));
    cr_assert_leq(*paid_flops, job->sizes.cost.step_flops);
    market_close(sim);
    return ppm;
}

Test(fed, claimed_lengths_never_lower_the_chance_of_a_replay)
{
    uint64_t old_flops, long_flops, short_flops;
    const uint32_t old_ppm = replay_ppm_of(false, GM_FORGES_TOKENS, &old_flops);
    cr_assert_eq(replay_ppm_of(true, GM_LENGTHENS_ANSWERS, &long_flops), old_ppm);
    cr_assert_geq(replay_ppm_of(true, GM_SHORTENS_ANSWERS, &short_flops), old_ppm);
    cr_assert_lt(short_flops, long_flops / 2);
}

Test(fed, the_steps_that_follow_from_false_tokens_count_against_redo)
{
    uint32_t cuts = 0;
    for (uint64_t seed = 1; cuts == 0; seed++) {
        cr_assert_lt(seed, 30, "no job has dropped steps");
        gm_lab_fed_init(&lab, &(struct gm_lab_fed){.steps = 8, .shards = 1, .twins = true});
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.segments = true;
        options.price = GM_COST_UNIT;
        options.liar_count = 1;
        options.misconduct = GM_FORGES_TOKENS;
        options.forged_ppm = GM_PPM;
        struct gm_sim *sim = gm_sim_new(&options);
        const struct gm_broker_job *job = gm_sim_job(sim, 0);
        while (!gm_broker_job_over(job)) {
            const uint32_t head = gm_broker_job_head(job);
            const uint64_t redone_nano = job->budget.redone_nano;
            cr_assert_lt(gm_sim_now_ms(sim), LIMIT_MS);
            run_for(sim, 1);
            const uint32_t dropped =
                head > gm_broker_job_head(job) ? head - gm_broker_job_head(job) : 0;
            cr_assert_geq(job->budget.redone_nano - redone_nano,
                          dropped * job->sizes.cost.fed.shard_flops);
            cuts += dropped > 0;
        }
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 9, seed);
        market_close(sim);
    }
}

static struct gm_message halt_make(struct gm_message feed, bool ends_job)
{
    struct gm_message halt = {.type = GM_MESSAGE_FEED_HALT,
                              .feed_halt = {.step = feed.feed.step, .ends_job = ends_job}};
    memcpy(halt.feed_halt.job, feed.feed.job, GM_ID_BYTES);
    memcpy(halt.feed_halt.after, feed.feed.after, GM_ROOT_BYTES);
    return halt;
}

Test(fed, a_buyer_ends_its_job_in_a_segment_or_after_it)
{
    for (uint64_t variant = 0; variant < 4; variant++) {
        struct gm_sim *sim = market_open((struct gm_lab_fed){.steps = 8, .shards = 1});
        const struct gm_key *owner = &sim->market.requester;
        (void)feed_append(sim);
        const struct gm_message old = feed_append(sim), next = feed_make(sim);
        struct gm_message end = halt_make(next, true), wrong = end;
        wrong.feed_halt.after[0] ^= 1;
        run_for(sim, variant / 2 * 120000);
        cr_assert_eq(feed_send(sim, &sim->market.machines[1].key, end), GM_NOT_FOUND);
        cr_assert_eq(feed_send(sim, owner, wrong), GM_STALE);
        cr_assert_eq(feed_send(sim, owner, halt_make(old, true)), GM_STALE);
        cr_assert_eq(feed_send(sim, owner, end), GM_OK);
        if (variant % 2 == 1)
            GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
        cr_assert_eq(feed_send(sim, owner, next), GM_STALE);
        cr_assert(gm_sim_run(sim, variant == 0 ? gm_sim_now_ms(sim) + 20000 : LIMIT_MS));
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 2, variant);
        cr_assert_eq(feed_send(sim, owner, end), GM_OK);
        market_close(sim);
    }
}

Test(fed, a_buyer_gets_the_weights_of_a_segment_that_is_old_enough)
{
    struct gm_sim *sim = market_open((struct gm_lab_fed){.steps = 8, .shards = 3});
    (void)feed_append(sim);
    (void)feed_append(sim);
    const struct gm_message halt = halt_make(feed_make(sim), false);
    const struct gm_broker_segment *tip = gm_broker_segment_tip(gm_sim_job(sim, 0));
    for (; !tip->finish; run_for(sim, tip->finish ? 0 : 10))
        cr_assert_eq(feed_send(sim, &sim->market.requester, halt), GM_OK);
    cr_assert_gt(gm_sim_now_ms(sim), 30000);
    cr_assert_lt(tip->unfed_ms, 30000);
    sim->options.unfed = false;
    cr_assert(gm_sim_run(sim, LIMIT_MS));
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 9, 1);
    market_close(sim);
}

Test(fed, an_end_waits_for_the_twins_and_goes_with_false_answers)
{
    uint32_t withdrawn[2] = {0};
    for (uint64_t seed = 1; seed <= 24; seed++) {
        const uint32_t last = seed % 2 == 0 ? 1 : 4;
        uint32_t ends = 0;
        gm_lab_fed_init(&lab, &(struct gm_lab_fed){.steps = 8, .shards = 1, .twins = true});
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.segments = options.unfed = true;
        options.liar_count = 1;
        options.misconduct = GM_FORGES_TOKENS;
        options.forged_ppm = GM_PPM;
        struct gm_sim *sim = gm_sim_new(&options);
        const struct gm_key *owner = &sim->market.requester;
        for (const struct gm_broker_job *job = gm_sim_job(sim, 0); !gm_broker_job_over(job);
             run_for(sim, 100)) {
            struct gm_message feed;
            cr_assert_lt(gm_sim_now_ms(sim), LIMIT_MS);
            GM_SIM_MUST(sim, gm_simulate_feed_next(sim->at, &owner->public_key, sim->market.jobs,
                                                   job->id.bytes, &feed, &err));
            if (feed.type != GM_MESSAGE_FEED)
                continue;
            const bool stops = feed.feed.step == last;
            cr_assert_eq(feed_send(sim, owner, stops ? halt_make(feed, true) : feed), GM_OK);
            ends += stops;
        }
        gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, last, seed);
        withdrawn[seed % 2] += ends > 1;
        market_close(sim);
    }
    cr_assert(withdrawn[0] > 0 && withdrawn[1] > 0);
}
