/* Tests groups: a worker's identical devices that compute one segment of steps together
   (docs/internals/segments.md#groups). */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "roles/broker/devices/attendance.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/groups.h"
#include "roles/broker/report/segments.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "roles/worker/group.h"
#include "sim_state.h"
#include "verification/rules/fit.h"
#include "verification/rules/group.h"

enum { CARDS = 4, STEPS = 60, LIMIT_MS = 3600 * 1000, NONE = GM_GROUP_NO_LEAD };

/* ---- the rules for a group's size ---- */

Test(groups, a_job_takes_only_the_devices_that_shorten_its_steps)
{
    const struct gm_group_step large = {.shard_count = 16, .shard_ms = 700, .copy_ms = 17};
    const struct gm_group_step small = {.shard_count = 4, .shard_ms = 20, .copy_ms = 50};
    char advice[GM_WIRE_TEXT_MAX] = "";
    cr_assert_eq(gm_group_size(&large, 8, INFINITY), 8);
    /* For 16 shards, five devices need four rounds, just as four do. */
    cr_assert_eq(gm_group_size(&large, 5, INFINITY), 4);
    cr_assert_eq(gm_group_size(&large, 8, gm_group_speedup_max_with_twin(1, 2)), 2);
    cr_assert_eq(gm_group_size(&large, 8, gm_group_speedup_max_with_twin(1, 0)), 1);
    const struct gm_group_use use =
        gm_group_device_usage_estimate(&(struct gm_recipe){0}, &small, 4, INFINITY);
    gm_group_advice_append(&use, advice);
    cr_assert_eq(use.used, 1);
    cr_assert_not_null(strstr(advice, "a larger \"batch\" would"));
}

static void group_leaders_expect(struct gm_group_slot *slots, const uint32_t leads[static 5])
{
    gm_group_assign(slots, 5);
    for (int i = 0; i < 5; i++)
        cr_assert_eq(slots[i].lead, leads[i], "slot %d", i);
}

Test(groups, idle_devices_are_divided_evenly_among_the_segments_of_their_group)
{
    struct gm_group_slot slots[] = {{1, 8, false, NONE},
                                    {1, 0, true, NONE},
                                    {1, 0, true, NONE},
                                    {1, 0, true, NONE},
                                    {2, 0, true, NONE}};
    group_leaders_expect(slots, (uint32_t[]){NONE, 0, 0, 0, NONE});
    slots[1] = (struct gm_group_slot){1, 8, false, 0};
    group_leaders_expect(slots, (uint32_t[]){NONE, NONE, 1, 0, NONE});
    slots[3].idle = false;
    group_leaders_expect(slots, (uint32_t[]){NONE, NONE, 1, NONE, NONE});
    slots[0].devices_max = slots[1].devices_max = 1;
    group_leaders_expect(slots, (uint32_t[]){NONE, NONE, NONE, NONE, NONE});
}

Test(groups, a_hot_device_is_awaited_briefly_and_then_stays_out)
{
    struct gm_group_breaks breaks = {0};
    cr_assert(!gm_group_exclusion_update(&breaks, true, 1000) &&
              !gm_group_exclusion_update(&breaks, false, 3000));
    cr_assert(!gm_group_exclusion_update(&breaks, true, 5000) &&
              gm_group_exclusion_update(&breaks, true, 8000));
    cr_assert(gm_group_exclusion_update(&breaks, false, 300000) &&
              !gm_group_exclusion_update(&breaks, false, 308000));
}

/* ---- groups in simulated markets ---- */

struct story {
    uint32_t shards;
    uint32_t cards[2]; /* The GPU counts of two established workers. A worker with 0 is offline. */
    bool twins;
    uint32_t claimed_devices;
};

static struct gm_lab jobs[2];
static struct seen {
    uint32_t devices_max;
    double pace_max;
    char text[GM_WIRE_TEXT_MAX]; /* The status text of the first job's last running segment. */
    uint64_t ms, earned;
    double weight;
} seen;

static void sim_advance(struct gm_sim *sim)
{
    enum gm_simulate_event_kind kind;
    GM_SIM_MUST(sim, gm_simulate_advance(&sim->market, &kind, &err));
    cr_assert_lt(sim->market.now_ms, LIMIT_MS);
}

static void device_configure(struct gm_sim *sim, const struct story *story, size_t index)
{
    struct gm_machine *machine = &sim->market.machines[index];
    struct gm_broker_worker *worker;
    gm_simulate_workers_stop(&sim->market, index);
    if (machine->slot >= (machine->trusted ? 1 : story->cards[index / CARDS - 1]))
        return;
    machine->segment_bytes *= !machine->trusted;
    machine->claimed_devices = story->claimed_devices;
    GM_SIM_MUST(sim, gm_simulate_workers_start(&sim->market, index, &err));
    cr_assert_eq(gm_broker_worker_get(sim->at->broker, &machine->key.public_key, &worker), GM_OK);
    gm_broker_trust_add(worker, 100 * sim->market.jobs->cost.step_flops);
}

static struct gm_sim *market_open(struct story story)
{
    for (int i = 0; i < 2; i++)
        gm_lab_init(&jobs[i], &(struct gm_lab_options){.name = i == 0 ? "first" : "second",
                                                       .step_count = STEPS,
                                                       .shard_count = story.shards,
                                                       .shard_samples = 32,
                                                       .checkpoint_every = 10,
                                                       .replicate_ppm = story.twins ? GM_PPM : 0,
                                                       .given = true,
                                                       .diverge_step = UINT32_MAX});
    struct gm_sim_options options = gm_sim_calm(jobs, 2, 1);
    options.segments = options.groups = options.unsubmitted = true;
    options.stored_terms = story.cards[1] == 0;
    options.worker_count = 2;
    options.slot_count = CARDS;
    options.check_every = 256;
    options.rebuild_every = 0;
    struct gm_sim *sim = gm_sim_new(&options);
    /* Allow long segments, since a worker's speed is measured over 32 steps. */
    sim->at->broker->config.segment_ms = LIMIT_MS;
    for (size_t i = 0; i < sim->market.machine_count; i++)
        device_configure(sim, &story, i);
    while (sim->market.now_ms < 2000)
        sim_advance(sim);
    gm_sim_submit(sim, 0);
    seen = (struct seen){0};
    return sim;
}

static void run_to(struct gm_sim *sim, uint32_t step)
{
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    for (; !gm_broker_job_over(job) && gm_broker_job_progress(job) < step; sim_advance(sim)) {
        const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
        if (tip == NULL || tip->lease->state != GM_BROKER_LEASE_LIVE ||
            gm_broker_segment_done(tip) < 2)
            continue;
        const struct gm_broker *broker = gm_sim_broker(sim);
        seen.devices_max = (uint32_t)fmax(seen.devices_max, tip->device_count);
        if (gm_broker_has_measured_speed(broker, job, &tip->lease->key, tip->lease->slot))
            seen.pace_max = fmax(seen.pace_max, gm_broker_slot_rate(broker, job, &tip->lease->key,
                                                                    tip->lease->slot));
        gm_broker_segment_text(broker, job, tip, tip->lease->heard_mono_ms, seen.text);
    }
}

static struct seen market_finish(struct gm_sim *sim)
{
    const struct gm_key_public *key = &sim->market.machines[CARDS].key.public_key;
    run_to(sim, UINT32_MAX);
    gm_sim_expect_alone(sim, 0, jobs, GM_JOB_DONE, STEPS, 1);
    seen.ms = gm_sim_now_ms(sim);
    seen.weight = gm_broker_weight(gm_broker_worker_find(gm_sim_broker(sim), key),
                                   gm_simulate_broker_now(sim->at).unix_ms);
    seen.earned = gm_sim_earned(sim, 1);
    cr_assert(seen.devices_max > 1 || sim->market.group_steps == 0 || jobs->options.replicate_ppm);
    gm_sim_free(sim);
    for (int i = 0; i < 2; i++)
        gm_lab_fini(&jobs[i]);
    return seen;
}

#define TOLD(...) market_finish(market_open((struct story){__VA_ARGS__}))

Test(groups, cards_make_a_job_faster_and_give_a_key_no_more_pay_weight_or_pace)
{
    const struct seen one = TOLD(.shards = 8, .cards = {1});
    const struct seen four = TOLD(.shards = 8, .cards = {CARDS});
    const struct seen boaster = TOLD(.shards = 8, .cards = {1}, .claimed_devices = 8);
    cr_assert_eq(four.devices_max, CARDS);
    cr_assert_lt(2 * four.ms, one.ms);
    cr_assert(one.earned > 0 && four.earned == one.earned);
    cr_assert(one.weight > 0 && four.weight == one.weight && boaster.weight == one.weight);
    cr_assert(four.pace_max > one.pace_max / 2 && four.pace_max < 1.1 * one.pace_max);
    cr_assert_lt(boaster.pace_max, one.pace_max);
}

Test(groups, a_job_goes_to_a_group_and_takes_what_its_shards_and_its_twin_can_use)
{
    cr_assert_eq(TOLD(.shards = 2, .cards = {1, CARDS}).devices_max, 2);
    cr_assert_not_null(strstr(seen.text, "2 of its worker's 4 equal devices; \"shards\": 4 in"));
    cr_assert_eq(TOLD(.shards = 4, .cards = {CARDS, CARDS}, .twins = true).devices_max, CARDS);
    struct gm_sim *sim = market_open((struct story){.shards = 4, .cards = {CARDS}, .twins = true});
    run_to(sim, 2);
    cr_assert_eq(sim->market.group_steps, 0);
    for (size_t i = (size_t)2 * CARDS; i < 2 * CARDS + 2; i++) {
        /* Most of this job's time goes into hashing, which the second worker that repeats the steps
           skips. */
        sim->market.machines[i].flops_per_s = sim->market.machines[i].claimed_flops_per_s;
        device_configure(sim, &(struct story){.cards = {CARDS, 2}}, i);
    }
    run_to(sim, 20);
    cr_assert_eq(seen.devices_max, 2);
    cr_assert_not_null(strstr(seen.text, "with a faster second key it would use 4"));
    (void)market_finish(sim);
}

Test(groups, a_new_job_does_not_wait_for_a_lent_device)
{
    struct gm_sim *sim = market_open((struct story){.shards = 8, .cards = {CARDS}});
    run_to(sim, 10);
    cr_assert_eq(seen.devices_max, CARDS);
    gm_sim_submit(sim, 1);
    run_to(sim, 20);
    for (size_t i = 0; i < 2; i++)
        cr_assert_eq(gm_broker_segment_tip(gm_sim_job(sim, i))->device_count, 2);
    (void)market_finish(sim);
}

Test(groups, devices_that_a_key_claims_and_does_not_use_are_not_planned_with)
{
    for (uint32_t used = 1; used <= CARDS; used += CARDS - 1) {
        struct gm_sim *sim =
            market_open((struct story){.shards = 8, .cards = {CARDS}, .claimed_devices = used});
        run_to(sim, 10);
        const struct gm_broker_job *job = gm_sim_job(sim, 0);
        const struct gm_broker_lease *lease = gm_broker_segment_tip(job)->lease;
        const struct gm_broker_parked request = {.key = lease->key, .slot = lease->slot};
        cr_assert_eq(gm_broker_group_speedup(gm_sim_broker(sim), job, &request) > 1, used > 1);
        seen.devices_max = CARDS;
        (void)market_finish(sim);
    }
}

Test(groups, lent_devices_count_as_computing_and_a_slow_checker_still_qualifies)
{
    struct gm_sim *sim = market_open((struct story){.shards = 8, .cards = {CARDS}});
    run_to(sim, STEPS - 10);
    const struct gm_broker *broker = gm_sim_broker(sim);
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    const struct gm_broker_segment *tip = gm_broker_segment_tip(job);
    const struct gm_broker_attendance *attendance =
        gm_broker_attendance_of(broker, &tip->lease->key);
    cr_assert_gt(2 * attendance->computing_ms, attendance->connected_ms);
    const double alone_rate = 1000 * (double)gm_broker_segment_flops(job, tip) /
                              (double)gm_fit_replay_time_max_ms(LIMIT_MS);
    cr_assert(gm_broker_replay_fits(broker, job, tip, alone_rate / 2));
    cr_assert(!gm_broker_replay_fits(broker, job, tip, alone_rate / (CARDS + 1)));
    (void)market_finish(sim);
}
