/* Tests the guarantees of the private pool of `gradmill up` on random jobs, without cheaters or
   crashes. test_faults.c also runs such pools, with all other faults but looser checks.
   GM_MARKETS=1 GM_MARKETS_FROM=SEED repeats one seed, and GM_MARKETS_LOG=1 prints its log. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "foundations/base/draw.h"
#include "gm_trials.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"
#include "training/job/cost.h"

enum { LIMIT_MS = 12 * 3600000, HANDOVER_S = 6 };
enum kind { PLAIN, IN_SHARDS, TWINS, DILOCO, FED, KIND_COUNT };

static struct gm_lab lab;
static uint64_t draws;

static uint32_t random_below(uint32_t bound)
{
    return (uint32_t)(gm_draw_next(&draws) % bound);
}

static void random_job_init(enum kind kind, uint64_t seed)
{
    struct gm_lab_options job = {
        .name = "pool", .seed = seed, .update_fanin = 8, .diverge_step = UINT32_MAX};
    draws = seed;
    job.step_count = 8 + random_below(kind == IN_SHARDS ? 4 : 40);
    job.shard_count = 2 + random_below(4);
    job.evaluate_every = 4 * random_below(2);
    job.checkpoint_every = 4;
    job.replay_ppm = 50000;
    job.replicate_ppm = kind == TWINS ? GM_PPM : 0;
    if (kind == DILOCO)
        gm_lab_rounds_init(&lab,
                           &(struct gm_lab_rounds){.replicas = 2, .inner_steps = 4, .steps = 12});
    else if (kind == FED)
        gm_lab_fed_init(&lab, &(struct gm_lab_fed){.steps = 12, .shards = 2});
    else
        gm_lab_init(&lab, &job);
}

static void line_print(uint64_t now_ms, size_t who, const char *text)
{
    (void)fprintf(stderr, "%9.3f %zu: %s\n", (double)now_ms / 1000, who, text);
}

static struct gm_sim *pool_open(enum kind kind, uint64_t seed, uint64_t price)
{
    random_job_init(kind, seed);
    struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
    gm_sim_pool_choose(&options);
    options.worker_count = (kind == TWINS ? 2 : 1) + random_below(2);
    options.unsubmitted = true;
    options.check_every = 64;
    options.rebuild_every = 512;
    struct gm_sim *sim = gm_sim_new(&options);
    sim->market.options.tell = getenv("GM_MARKETS_LOG") != NULL ? line_print : NULL;
    sim->at->config.price = sim->market.options.price = price;
    sim->at->config.segments = kind == IN_SHARDS ? GM_SEGMENTS_NEVER : GM_SEGMENTS_AUTO;
    GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
    GM_SIM_MUST(sim, gm_simulate_job_submit(&sim->market, 0, &err));
    return sim;
}

static void pool_close(struct gm_sim *sim, enum gm_job_state state)
{
    const uint32_t step = state == GM_JOB_DONE ? lab.recipe.step_count : gm_sim_job(sim, 0)->step;
    gm_sim_expect_alone(sim, 0, &lab, state, step, sim->options.seed);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

/* Simulates one second. Returns false once the job has ended. */
static bool one_second_run(struct gm_sim *sim)
{
    GM_SIM_CHECK(sim, sim->market.now_ms < LIMIT_MS, "the job does not end");
    return !gm_sim_run(sim, sim->market.now_ms + 1000);
}

/* Runs a scenario for many seeds. The scenario returns whether its seed reached the situation that
   it tests. */
static void seeds_try(bool (*story)(uint64_t seed))
{
    const uint64_t first = gm_sim_number("GM_MARKETS_FROM", 1);
    const uint64_t count = gm_sim_number("GM_MARKETS", gm_trials(50, 10, 5));
    uint64_t met = 0;
    for (uint64_t seed = first; seed < first + count; seed++)
        met += story(seed);
    cr_assert_geq(met, count / KIND_COUNT);
}

/* ---- cancelling ---- */

/* Cancels a job, and checks that it keeps every step that was ever committed, which is the most
   that any broker could keep. Returns whether some of those steps were only on a worker's GPU. */
static bool cancel_try(uint64_t seed, uint64_t price)
{
    struct gm_sim *sim = pool_open((enum kind)(seed % KIND_COUNT), seed, price);
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    const uint32_t wanted = 1 + random_below(lab.recipe.step_count / 2);
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    while (gm_broker_job_progress(job) < wanted)
        cr_assert(one_second_run(sim));
    uint32_t shown = gm_broker_job_progress(job);
    const bool unstored = shown > job->step;
    memcpy(cancel.cancel.job, job->id.bytes, GM_ID_BYTES);
    cr_assert_neq(gm_sim_ask(sim, &sim->market.requester, &cancel)->type, GM_MESSAGE_ERROR);
    while (one_second_run(sim))
        shown = gm_broker_job_progress(job) > shown ? gm_broker_job_progress(job) : shown;
    GM_SIM_CHECK(sim, job->step >= shown, "a cancelled job has lost steps that its buyer had seen");
    cr_assert_eq(job->budget.spent_nano != 0, price != 0);
    pool_close(sim, GM_JOB_CANCELLED);
    return unstored;
}

static bool cancel_scenario_run(uint64_t seed)
{
    (void)cancel_try(seed, GM_COST_UNIT);
    return cancel_try(seed, 0);
}

Test(pool, a_free_broker_keeps_every_step_that_a_paid_one_keeps)
{
    seeds_try(cancel_scenario_run);
}

/* ---- a suspended or unreachable broker ---- */

static bool card_is_at_work(const struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        if (gm_broker_lease_open(broker->leases[i]) &&
            !gm_broker_is_house(broker, &broker->leases[i]->key))
            return true;
    }
    return false;
}

static bool broker_absence_scenario_run(uint64_t seed, uint64_t (*leave)(struct gm_sim *sim))
{
    struct gm_sim *sim = pool_open((enum kind)(seed % KIND_COUNT), seed, 0);
    const struct gm_broker *broker = gm_sim_broker(sim);
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    uint64_t sleeps = 0, trust = 0, progress = 0;
    sim->options.pause_ppm = 0; /* Turn pauses off, since a worker that pauses returns its lease. */
    while (one_second_run(sim)) {
        uint64_t verified = 0;
        for (size_t i = 0; i < broker->worker_count; i++) {
            verified += broker->workers[i]->verified_flops;
            GM_SIM_CHECK(sim, broker->workers[i]->dropped == 0, "a worker has lost a lease");
        }
        GM_SIM_CHECK(sim, verified >= trust && job->tally.silent == 0, "a worker has lost trust");
        GM_SIM_CHECK(sim, gm_broker_job_progress(job) >= progress, "a committed step is lost");
        trust = verified;
        progress = gm_broker_job_progress(job);
        if (sleeps < 3 && !gm_sim_broker_is_away(sim) && card_is_at_work(broker) &&
            random_below(4) == 0)
            sleeps += leave(sim) > 0;
    }
    pool_close(sim, GM_JOB_DONE);
    return sleeps > 0;
}

static bool broker_sleep_scenario_run(uint64_t seed)
{
    return broker_absence_scenario_run(seed, gm_sim_broker_suspend);
}

static bool tunnel_cut_scenario_run(uint64_t seed)
{
    return broker_absence_scenario_run(seed, gm_sim_tunnel_cut);
}

Test(pool, no_worker_loses_anything_because_the_broker_was_suspended)
{
    seeds_try(broker_sleep_scenario_run);
}

Test(pool, no_worker_loses_anything_because_its_tunnel_was_cut)
{
    seeds_try(tunnel_cut_scenario_run);
}

/* ---- the pool's slow trusted CPU ---- */

/* Returns whether a GPU is waiting for work and could take over the job. In shards, a new key must
   first wait for its results to be replayed. No GPU counts during a step that checks a second
   worker's run. */
static bool card_is_ready(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    for (size_t i = 0; i < broker->parked_count && gm_broker_twin_at(job, job->step) == NULL; i++) {
        if (!broker->parked[i].house &&
            (job->segments.chosen || !gm_broker_key_is_new(broker, job, &broker->parked[i].key,
                                                           job->sizes.flops[GM_TASK_GRADIENT])))
            return true;
    }
    return false;
}

static bool cpu_has_shard(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (lease->state == GM_BROKER_LEASE_LIVE && gm_broker_is_house(broker, &lease->key) &&
            lease->task.kind == GM_TASK_GRADIENT && lease->task.step == job->step &&
            (lease->role == GM_BROKER_RESULT || job->segments.chosen))
            return true;
    }
    return false;
}

static bool late_gpu_scenario_run(uint64_t seed)
{
    struct gm_sim *sim = pool_open((enum kind)(seed % DILOCO), seed, 0);
    const struct gm_broker *broker = gm_sim_broker(sim);
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    bool cpu_began = false;
    for (uint32_t waited_s = 0; one_second_run(sim);) {
        cpu_began |= cpu_has_shard(broker, job);
        waited_s = cpu_has_shard(broker, job) && card_is_ready(broker, job) ? waited_s + 1 : 0;
        GM_SIM_CHECK(sim, waited_s <= HANDOVER_S, "a card waits for a shard on the CPU");
    }
    pool_close(sim, GM_JOB_DONE);
    return cpu_began;
}

Test(pool, no_ready_card_waits_for_the_slow_cpu)
{
    seeds_try(late_gpu_scenario_run);
}

/* ---- the quote ---- */

/* Returns a random memory size: either plenty, or just about what one kind of task needs. */
static uint64_t random_memory_bytes(const struct gm_job_sizes *sizes)
{
    const uint64_t bytes = sizes->memory[random_below(GM_TASK_PACK + 1)].least_bytes;
    return bytes == 0 ? UINT64_C(1) << 30 : bytes - random_below(2);
}

static enum gm_status first_step_watch(void *started, struct gm_market_sim *market,
                                       struct gm_error *err)
{
    (void)err;
    *(bool *)started = gm_broker_job_progress(gm_simulate_broker_job(market, 0)) > 0;
    if (*(bool *)started)
        market->options.limit_ms = 0;
    return GM_OK;
}

static bool quote_scenario_run(uint64_t seed)
{
    static struct gm_estimate_market market;
    struct gm_hash files[GM_LAB_FILES_MAX];
    struct gm_estimate_job sized;
    struct gm_simulated ran;
    bool started = false;
    random_job_init((enum kind)(seed % KIND_COUNT), seed);
    const struct gm_simulate_job job = gm_lab_job(&lab, files);
    cr_assert_eq(gm_estimate_job_make(job.recipe, job.programs, 0, 1, &sized, NULL), GM_OK);
    for (int i = 0; i < 8; i++) {
        struct gm_simulate_options options = {.seed = seed,
                                              .house_count = 1,
                                              .worker_count = 1 + random_below(2),
                                              .copy_count = 1,
                                              .flops_per_s = 100000000000,
                                              .trusted_flops_per_s = 1000000000,
                                              .up_bytes_per_s = 1 << 24,
                                              .down_bytes_per_s = 1 << 24,
                                              .broker_bytes_per_s = 1 << 24,
                                              .segment_ms = 60000,
                                              .limit_ms = 600000,
                                              .watch = first_step_watch,
                                              .watch_ctx = &started};
        options.segments = (enum gm_segments_policy)random_below(3);
        options.trusted_memory_bytes = random_memory_bytes(&sized.sizes);
        options.memory_bytes = random_below(2) == 0 ? 1 << 30 : random_memory_bytes(&sized.sizes);
        options.segment_bytes = random_below(4) == 0 ? 1 : 1 << 30;
        cr_assert_eq(gm_simulate_market(&options, &market, NULL), GM_OK);
        if (gm_estimate_make(&sized, &market, 0).seconds == 0)
            continue;
        cr_assert_eq(gm_simulate(&options, &job, 1, &ran, NULL), GM_OK);
        cr_assert(started, "seed %llu: %.*s", (unsigned long long)seed,
                  (int)ran.jobs->explanation.size_bytes, ran.jobs->explanation.data);
        gm_simulated_fini(&ran);
    }
    gm_lab_fini(&lab);
    return started;
}

Test(pool, a_quote_that_gives_a_time_belongs_to_a_job_that_starts)
{
    seeds_try(quote_scenario_run);
}
