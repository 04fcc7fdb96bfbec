/* Measures how much an adversary with many keys can delay jobs, corrupt them and earn
   (docs/internals/segments.md). */
#include "gm_test.h"

#include <stdio.h>

#include "gm_trials.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/second_runs.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "sim_state.h"
#include "training/job/cost.h"

enum { LIMIT_MS = 3 * 3600 * 1000 };

static void lab_make(struct gm_lab *lab, uint32_t step_count, uint32_t replicate_ppm)
{
    gm_lab_init(lab, &(struct gm_lab_options){.name = "target",
                                              .step_count = step_count,
                                              .shard_count = 2,
                                              .checkpoint_every = 10,
                                              .update_fanin = 8,
                                              .replicate_ppm = replicate_ppm,
                                              .given = true,
                                              .diverge_step = UINT32_MAX});
}

static struct gm_sim_options market_options_make(struct gm_lab *lab, uint64_t seed, size_t honest,
                                                 size_t liars)
{
    struct gm_sim_options options = gm_sim_calm(lab, 1, seed);
    options.segments = options.unsubmitted = options.colludes = true;
    options.worker_count = honest + liars;
    options.liar_count = liars;
    options.forged_ppm = GM_PPM;
    options.check_every = 256;
    options.rebuild_every = 0;
    return options;
}

/* Opens a simulated market in which all workers are connected when the job arrives, and no trusted
   worker can run it. Keys with a nonzero weight of verified work start out as established. */
static struct gm_sim *market_open(const struct gm_sim_options *options, double honest_weight,
                                  double liars_weight)
{
    struct gm_sim *sim = gm_sim_new(options);
    struct gm_broker *broker = sim->at->broker;
    /* The tested bounds hold only if second keys are drawn by their verified work. */
    broker->config.draws_evenly = false;
    sim->market.machines->segment_bytes = 0;
    gm_simulate_workers_stop(&sim->market, 0);
    GM_SIM_MUST(sim, gm_simulate_workers_start(&sim->market, 0, &err));
    for (size_t i = 1; i < sim->market.machine_count; i++) {
        const struct gm_machine *machine = &sim->market.machines[i];
        const double weight =
            machine->liar ? liars_weight / (double)options->liar_count
                          : honest_weight / (double)(options->worker_count - options->liar_count);
        struct gm_broker_worker *worker;
        if (weight == 0)
            continue;
        cr_assert_eq(gm_broker_worker_get(broker, &machine->key.public_key, &worker), GM_OK);
        gm_broker_trust_add(worker, 100 * sim->market.jobs->cost.step_flops);
        gm_broker_weight_set(worker, weight, gm_simulate_broker_now(sim->at).unix_ms);
    }
    for (enum gm_simulate_event_kind kind; sim->market.now_ms < 2000;)
        GM_SIM_MUST(sim, gm_simulate_advance(&sim->market, &kind, &err));
    gm_sim_workers_disturb(sim);
    gm_sim_submit(sim, 0);
    return sim;
}

static bool is_job_over(const struct gm_sim *sim)
{
    return gm_broker_job_over(gm_sim_job(sim, 0));
}

static bool is_forged(const struct gm_sim *sim)
{
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    return gm_fake_root_taint_read(job->kept[job->kept_count - 1]->roots) != 0;
}

/* ---- delay ---- */

static uint64_t job_duration_ms(enum gm_misconduct how, size_t liars, uint32_t replicate_ppm)
{
    struct gm_lab lab;
    lab_make(&lab, 24, replicate_ppm);
    struct gm_sim_options options = market_options_make(&lab, 1 + liars, 2, liars);
    options.misconduct = how;
    options.boast = 8; /* The cheaters overstate their speed, so that they get the work first. */
    options.catch_ppm = GM_PPM;
    options.shuns_disputes = true;
    struct gm_sim *sim = market_open(&options, 1, 0);
    cr_assert(gm_sim_run_until(sim, LIMIT_MS, is_job_over));
    cr_assert(gm_broker_job_shown_state(gm_sim_job(sim, 0)) == GM_JOB_DONE && !is_forged(sim),
              "misconduct %d of %zu keys", (int)how, liars);
    const uint64_t ms = gm_sim_now_ms(sim);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
    return ms;
}

/* The bound on the delay is that of docs/internals/segments.md, with transfers taking no time. */
Test(adversary, new_keys_delay_a_job_by_a_bound_whatever_their_number)
{
    static const enum gm_misconduct hows[] = {GM_FORGES_STEPS, GM_CLAIMS_DIVERGENCE, GM_STALLS,
                                              GM_WITHHOLDS_RESULTS, GM_WITHHOLDS_EVIDENCE};
    for (uint32_t replicate_ppm = 0; replicate_ppm <= GM_PPM; replicate_ppm += GM_PPM) {
        const uint64_t alone_ms = job_duration_ms(GM_STALLS, 0, replicate_ppm);
        for (size_t i = 0; i < sizeof hows / sizeof *hows; i++) {
            for (size_t liars = 2; liars <= 32; liars *= 16) {
                const uint64_t ms = job_duration_ms(hows[i], liars, replicate_ppm);
                cr_expect_leq(ms, alone_ms + 180000, "misconduct %d of %zu keys: %llu ms",
                              (int)hows[i], liars, (unsigned long long)ms);
            }
        }
    }
}

/* ---- corruption ---- */

/* Returns whether the adversary corrupts a job. It overstates its speed to get the job, and forges
   every step in a way that audits miss. Its keys disconnect whenever an honest key is drawn to
   repeat their steps, and then return. */
static bool is_job_corrupted(uint64_t seed, size_t liars)
{
    struct gm_lab lab;
    lab_make(&lab, 2, GM_PPM);
    struct gm_sim_options options = market_options_make(&lab, seed, 3, liars);
    options.boast = 3;
    options.catch_ppm = 0;
    struct gm_sim *sim = market_open(&options, 0.9, 0.1);
    for (int leaves = 0; !gm_sim_run_until(sim, gm_sim_now_ms(sim) + 500, is_job_over);) {
        const struct gm_broker_job *job = gm_sim_job(sim, 0);
        bool watched = false;
        for (size_t i = 1; i <= 3; i++)
            watched |= gm_key_public_equal(&job->segments.second.key,
                                           &sim->market.machines[i].key.public_key);
        for (size_t i = 4; watched && leaves < 8 && i < sim->market.machine_count; i++) {
            GM_SIM_MUST(sim, gm_simulate_connections_close(&sim->market, i, &err));
            gm_simulate_workers_stop(&sim->market, i);
        }
        leaves += watched;
        cr_assert_lt(gm_sim_now_ms(sim), LIMIT_MS);
    }
    const bool corrupt = is_forged(sim);
    cr_assert_eq(gm_broker_assurance(sim->at->broker, gm_sim_job(sim, 0)).single, 0);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
    return corrupt;
}

Test(adversary, a_tenth_of_the_weight_corrupts_at_most_5_percent_of_the_jobs)
{
    const uint64_t jobs = 300;
    for (size_t liars = 4; liars <= (gm_trials_few() ? 4 : 16); liars *= 4) {
        uint64_t corrupt = 0;
        for (uint64_t seed = 1; seed <= jobs; seed++)
            corrupt += is_job_corrupted(seed, liars);
        (void)fprintf(stderr, "%zu keys corrupt %llu of %llu jobs\n", liars,
                      (unsigned long long)corrupt, (unsigned long long)jobs);
        cr_assert(corrupt > 0 && corrupt * 100 <= jobs * 5);
    }
}

/* ---- what cheating earns ---- */

/* The guarantee is about a cheater's mean earnings, and a cheater can be lucky in one job. So each
   strategy runs a fixed number of seeds, whatever their outcome. Any change to the broker redraws
   all jobs, and by Chernoff's bound on measured jobs a correct broker then fails a strategy with a
   chance of at most about 1 in 10,000. In 40 measured jobs, a cheater that skips steps earned at
   most 0.74 of the value of its work. */
enum { SKIPPING_SEEDS = 24 };

/* Returns how many seeds a cheating strategy on a fed job needs, given its margin and variance. In
   1,500 measured jobs of either test, strategy 0 earned 0.95 of the value of its work, with a
   standard deviation of up to 0.37 per job, and strategy 1 at most 0.81, with 0.75. In 100 jobs,
   strategy 2 earned at most 0.80, with 0.67. The others earn less or vary less. */
static uint64_t strategy_seeds_needed(uint32_t strategy)
{
    return strategy == 0 ? 900 : strategy <= 2 ? 300 : 100;
}

/* Runs one job, and adds the cheaters' earnings to sums[0] and their real work to sums[1]. A forged
   step costs a cheater nothing, and is caught if it is audited. */
static void earnings_add(uint64_t seed, struct gm_sim_options options, uint64_t sums[static 2])
{
    options.seed = seed;
    struct gm_sim *sim = market_open(&options, 1, 1);
    cr_assert(gm_sim_run(sim, LIMIT_MS));
    for (size_t i = 1; i < sim->market.machine_count; i++) {
        const struct gm_machine *machine = &sim->market.machines[i];
        sums[0] += machine->liar ? gm_sim_earned(sim, i) : 0;
        sums[1] += machine->liar ? machine->honest_flops : 0;
    }
    gm_sim_free(sim);
}

/* This cheater makes up tokens, which no audit detects, and so is paid for decoding that it
   skips. */
Test(adversary, false_tokens_earn_no_more_than_the_work_that_is_done)
{
    for (uint32_t strategy = 0; strategy < (gm_trials_few() ? 2 : 8); strategy++) {
        struct gm_lab lab;
        uint64_t sums[2] = {0, 0};
        gm_lab_fed_init(&lab,
                        &(struct gm_lab_fed){.steps = 24, .shards = 1, .generates = strategy & 1});
        struct gm_sim_options options = market_options_make(&lab, 0, 2, 1);
        options.misconduct = GM_FORGES_TOKENS;
        options.shuns_disputes = !(strategy & 2);
        options.forged_ppm = strategy & 4 ? GM_PPM / 4 : GM_PPM;
        options.boast = 3;
        for (uint64_t seed = 1; seed <= strategy_seeds_needed(strategy); seed++)
            earnings_add(seed, options, sums);
        (void)fprintf(stderr, "false tokens, strategy %u: it earns %.2f\n", strategy,
                      (double)sums[0] / (double)sums[1]);
        cr_expect(sums[1] > 0 && sums[0] <= sums[1], "strategy %u", strategy);
        gm_lab_fini(&lab);
    }
}

/* This cheater is paid by answer lengths that it makes up, and computes only the checks and
   updates. */
Test(adversary, lengthened_and_shortened_answers_earn_no_more_than_the_work_that_is_done)
{
    for (uint32_t strategy = 0; strategy < (gm_trials_few() ? 2 : 8); strategy++) {
        struct gm_lab lab;
        uint64_t sums[2] = {0, 0};
        gm_lab_fed_init(&lab, &(struct gm_lab_fed){.steps = 24,
                                                   .shards = 1,
                                                   .generates = (strategy + strategy / 2) & 1,
                                                   .version_3 = true});
        struct gm_sim_options options = market_options_make(&lab, 0, 2, 1);
        options.misconduct = strategy & 1 ? GM_SHORTENS_ANSWERS : GM_LENGTHENS_ANSWERS;
        options.shuns_disputes = !(strategy & 4);
        options.forged_ppm = strategy & 4 ? GM_PPM / 4 : GM_PPM;
        options.boast = 3;
        for (uint64_t seed = 1; seed <= strategy_seeds_needed(strategy); seed++)
            earnings_add(seed, options, sums);
        (void)fprintf(stderr, "false lengths, strategy %u: it earns %.2f\n", strategy,
                      (double)sums[0] / (double)sums[1]);
        cr_expect(sums[1] > 0 && sums[0] <= sums[1], "strategy %u", strategy);
        gm_lab_fini(&lab);
    }
}

Test(adversary, established_keys_that_skip_steps_earn_no_more_than_they_compute)
{
    for (uint32_t strategy = 0; strategy < 16; strategy++) {
        struct gm_lab lab;
        uint64_t sums[2] = {0, 0}; /* What the cheaters earned, and what they really computed. */
        lab_make(&lab, 24, strategy & 1 ? GM_PPM : 0);
        struct gm_sim_options options = market_options_make(&lab, 0, 2, 3);
        options.colludes = strategy & 2;
        options.shuns_disputes = strategy & 4;
        options.forged_ppm = strategy & 8 ? GM_PPM / 2 : GM_PPM / 8;
        options.catch_ppm = GM_PPM;
        options.boast = 3;
        for (uint64_t seed = 1; seed <= SKIPPING_SEEDS; seed++)
            earnings_add(seed, options, sums);
        cr_expect(sums[1] > 0 && sums[0] <= sums[1], "strategy %u earns %llu for %llu", strategy,
                  (unsigned long long)sums[0], (unsigned long long)sums[1]);
        gm_lab_fini(&lab);
    }
}
