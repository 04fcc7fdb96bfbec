/* These tests simulate jobs with work that is too expensive to audit, and audits that take too long
   to plan. */
#include "gm_test.h"

#include <math.h>
#include <string.h>

#include "roles/broker/devices/second_key.h"
#include "roles/broker/report/standing.h"
#include "roles/broker/state/segment/assurance.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "rounds.h"
#include "sim_state.h"
#include "training/job/cost.h"
#include "verification/rules/audit.h"

enum {
    HOUR_MS = 3600 * 1000,
    /* A weight's gradient sums over all rows. With MANY_ROWS it can be audited only stage by stage,
       and with TOO_MANY_ROWS not at all. */
    MANY_ROWS = 1 << 20,
    TOO_MANY_ROWS = 1 << 24,
};

static struct gm_lab lab;

static void lab_make(uint32_t rows, uint32_t step_count)
{
    gm_lab_init(&lab, &(struct gm_lab_options){.name = "wide",
                                               .step_count = step_count,
                                               .shard_count = 1,
                                               .shard_samples = rows,
                                               .checkpoint_every = 10,
                                               .update_fanin = 8,
                                               .given = true,
                                               .diverge_step = UINT32_MAX});
}

/* Returns the options of a market whose cheaters pass every audit and take no part in disputes. */
static struct gm_sim_options market_options_make(uint64_t seed, bool segments, size_t honest,
                                                 size_t liars)
{
    struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
    options.segments = segments;
    options.unsubmitted = options.shuns_disputes = options.alone = true;
    options.worker_count = honest + liars;
    options.liar_count = liars;
    options.lie = GM_SIM_LIE_WIDE;
    options.catch_ppm = 0;
    options.forged_ppm = GM_PPM;
    options.boast = 8;
    options.house_slow = 8;
    options.check_every = 64;
    options.rebuild_every = 0;
    return options;
}

static void segment_memory_set(struct gm_sim *sim, size_t machine, uint64_t segment_bytes)
{
    sim->market.machines[machine].segment_bytes = segment_bytes;
    gm_simulate_workers_stop(&sim->market, machine);
    GM_SIM_MUST(sim, gm_simulate_workers_start(&sim->market, machine, &err));
}

/* Submits the job once all workers have connected. The trusted worker gets no room for segments. */
static void job_submit(struct gm_sim *sim)
{
    segment_memory_set(sim, 0, 0);
    for (enum gm_simulate_event_kind kind; sim->market.now_ms < 2000;)
        GM_SIM_MUST(sim, gm_simulate_advance(&sim->market, &kind, &err));
    gm_sim_submit(sim, 0);
}

/* Starts a market and submits the job. Every worker already has a long record of verified work, and
   has no pay in escrow. */
static struct gm_sim *market_open(const struct gm_sim_options *options)
{
    struct gm_sim *sim = gm_sim_new(options);
    for (size_t i = 1; i < sim->market.machine_count; i++) {
        struct gm_machine *machine = &sim->market.machines[i];
        struct gm_broker_worker *worker;
        cr_assert_eq(gm_broker_worker_get(sim->at->broker, &machine->key.public_key, &worker),
                     GM_OK);
        gm_broker_trust_add(worker, 1000 * sim->market.jobs->cost.step_flops);
    }
    job_submit(sim);
    return sim;
}

static void run_for(struct gm_sim *sim, uint64_t ms)
{
    (void)gm_sim_run(sim, gm_sim_now_ms(sim) + ms);
}

/* ---- what a liar earns ---- */

/* Returns the last worker's earliest lease that has a signed result, or NULL. */
static const struct gm_broker_lease *first_signed_lease(const struct gm_sim *sim)
{
    const struct gm_broker *broker = gm_sim_broker(sim);
    const struct gm_key_public *key =
        &sim->market.machines[sim->market.machine_count - 1].key.public_key;
    const struct gm_broker_lease *first = NULL;
    for (size_t i = 0; i < broker->lease_count; i++) {
        const struct gm_broker_lease *lease = broker->leases[i];
        if (gm_key_public_equal(&lease->key, key) && lease->receipt.size_bytes > 0 &&
            (first == NULL || lease->granted_unix_ms < first->granted_unix_ms))
            first = lease;
    }
    return first;
}

static bool has_verdict_or_dispute(const struct gm_sim *sim)
{
    const struct gm_broker_lease *lease = first_signed_lease(sim);
    return gm_sim_job(sim, 0)->segments.disputes > 0 ||
           (lease != NULL && lease->verdict != 0 && lease->verdict != GM_VERDICT_PENDING);
}

/* Simulates a cheater that uses each of `keys` identities for one lie, and returns the share of
   lies that are paid. *saved gets the share of the work that a lie saves. With `blind`, the broker
   takes all work to be auditable. */
static double lies_paid_share(bool segments, bool blind, int keys, double *saved)
{
    int paid = 0;
    for (int seed = 1; seed <= keys; seed++) {
        const struct gm_sim_options options =
            market_options_make((uint64_t)seed, segments, segments, 1);
        struct gm_sim *sim = market_open(&options);
        struct gm_broker_job *job = sim->at->broker->jobs[0];
        *saved = (double)job->unreached.ppm / GM_PPM;
        if (blind)
            job->unreached.ppm = 0;
        cr_assert(gm_sim_run_until(sim, HOUR_MS, has_verdict_or_dispute), "seed %d", seed);
        paid += first_signed_lease(sim)->verdict == GM_VERDICT_ACCEPTED;
        gm_sim_free(sim);
    }
    return (double)paid / keys;
}

/* Work costs at most what it pays, so cheating gains nothing if the share of pay that it loses is
   at least the share of work that it saves. A broker that ignored the unauditable work would pay
   for every lie. */
Test(unreached, lying_only_where_audits_cannot_reach_does_not_pay)
{
    enum { KEYS = 400 };
    lab_make(TOO_MANY_ROWS, 40);
    for (int segments = 0; segments <= 1; segments++) {
        double saved;
        cr_expect_eq(lies_paid_share(segments, true, 10, &saved), 1);
        const double paid = lies_paid_share(segments, false, KEYS, &saved);
        cr_assert(saved > 0.25 && saved < 0.6, "%.3f", saved);
        cr_expect_lt(paid, 1 - saved, "%.3f are paid, and %.3f saved", paid, saved);
        cr_expect_lt(fabs(paid - (1 - 1.25 * saved)), 4 * sqrt(0.25 / KEYS), "%.3f are paid", paid);
    }
    gm_lab_fini(&lab);
}

Test(unreached, nothing_is_owed_up_to_the_threshold)
{
    cr_assert_eq(gm_audit_owed_ppm(GM_AUDIT_UNREACHED_PPM_MAX), 0);
    cr_assert_gt(gm_audit_owed_ppm(GM_AUDIT_UNREACHED_PPM_MAX + 1), GM_AUDIT_UNREACHED_PPM_MAX);
    cr_assert_eq(gm_audit_owed_ppm(GM_PPM), GM_PPM);
}

/* With no devices listed, a quote assumes that two workers with a good record run the job in
   shards. */
Test(unreached, the_quote_prices_the_replays_that_the_broker_draws)
{
    const struct gm_estimate_market market = {.price = GM_COST_UNIT};
    struct gm_estimate_job job;
    lab_make(TOO_MANY_ROWS, 40);
    cr_assert_eq(gm_estimate_job_make(&lab.recipe, &lab.programs, 0, 8, &job, NULL), GM_OK);
    const struct gm_sim_options options = market_options_make(1, false, 1, 0);
    struct gm_sim *sim = market_open(&options);
    const double replays = 40.0 * gm_broker_owed_ppm(sim->at->broker, gm_sim_job(sim, 0)) / GM_PPM;
    const double nano = replays * (double)job.sizes.trusted_flops[GM_TASK_GRADIENT];
    cr_assert_gt(replays, 10);
    cr_assert_lt(fabs(gm_estimate_make(&job, &market, 0).checks_nano / nano - 1), 0.01);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

/* ---- no worker is available for a replay ---- */

static uint32_t owed_pending_segment_count(const struct gm_sim *sim)
{
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    uint32_t count = 0;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *segment = job->segments.at[i];
        count += segment->owed && segment->adopted && segment->lease->verdict == GM_VERDICT_PENDING;
    }
    return count;
}

static const char *job_status_text(const struct gm_sim *sim)
{
    static char text[GM_WIRE_TEXT_MAX];
    (void)gm_broker_job_text(sim->at->broker, gm_sim_job(sim, 0),
                             gm_simulate_broker_now(sim->at).mono_ms, text);
    return text;
}

/* Checks that the job waits for a replay, even across a broker restart, while the first of its two
   workers has no room for segments, and that it finishes once that worker has room. */
static void expect_waiting(struct gm_sim *sim)
{
    run_for(sim, HOUR_MS / 2);
    const uint32_t count = owed_pending_segment_count(sim);
    cr_assert_gt(count, 0);
    GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
    run_for(sim, 2 * HOUR_MS);
    cr_assert_eq(owed_pending_segment_count(sim), count);
    cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_RUNNING);
    cr_assert_not_null(
        strstr(job_status_text(sim), "no other owner is connected that could repeat it"), "%s",
        job_status_text(sim));
    segment_memory_set(sim, 1, sim->market.machines[2].segment_bytes);
    run_for(sim, HOUR_MS);
    cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_DONE, "%s", job_status_text(sim));
    cr_assert(gm_sim_job(sim, 0)->segments.replayed > 0 &&
              gm_sim_job(sim, 0)->segments.unreplayed == 0);
    cr_assert_gt(gm_sim_earned(sim, 2), 0);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

static struct gm_sim *lone_market_open(uint64_t price)
{
    struct gm_sim_options options = market_options_make(1, true, 2, 0);
    options.price = price;
    struct gm_sim *sim = gm_sim_new(&options);
    segment_memory_set(sim, 1, 0);
    job_submit(sim);
    return sim;
}

static void unauditable_share_set(struct gm_sim *sim, uint32_t ppm)
{
    struct gm_broker_job *job = sim->at->broker->jobs[0];
    job->unreached = (struct gm_audit_unreached){ppm};
    job->dirty = true;
}

Test(unreached, pay_and_job_wait_for_a_replay_that_is_owed)
{
    lab_make(2, 8);
    struct gm_sim *sim = lone_market_open(GM_COST_UNIT);
    unauditable_share_set(sim, GM_PPM);
    expect_waiting(sim);
}

Test(unreached, a_free_job_ends_without_that_replay_and_says_so)
{
    lab_make(2, 8);
    struct gm_sim *sim = lone_market_open(0);
    unauditable_share_set(sim, GM_PPM);
    cr_assert(gm_sim_run(sim, HOUR_MS));
    cr_assert_eq(gm_sim_job(sim, 0)->segments.unreplayed, 8);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

Test(unreached, replicas_of_diloco_wait_too)
{
    gm_lab_rounds_init(&lab, &(struct gm_lab_rounds){.replicas = 2, .inner_steps = 2, .steps = 4});
    struct gm_sim *sim = lone_market_open(GM_COST_UNIT);
    unauditable_share_set(sim, GM_PPM);
    expect_waiting(sim);
}

/* ---- a worker that is drawn for a replay but never begins it ---- */

/* Runs the market for `ms` while this key's worker sends heartbeats but never asks for work. */
static void idle_for(struct gm_sim *sim, const struct gm_key_public *key, uint64_t ms)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(sim->at->broker, key);
    peer->machine_count = 0;
    for (const uint64_t end_ms = gm_sim_now_ms(sim) + ms;
         gm_sim_now_ms(sim) < end_ms && gm_sim_job(sim, 0)->state == GM_JOB_RUNNING;) {
        peer->heard_mono_ms = peer->slots[0].heard_mono_ms =
            gm_simulate_broker_now(sim->at).mono_ms;
        run_for(sim, 1000);
    }
}

/* The idle worker is the only one with a record of verified work, so it is drawn for the replay
   every time until the broker penalizes it. */
Test(unreached, a_drawn_key_that_never_begins_its_replay_is_replaced)
{
    enum { IDLER = 3 };
    lab_make(2, 1);
    struct gm_sim_options options = market_options_make(1, true, 3, 0);
    options.price = GM_COST_UNIT;
    struct gm_sim *sim = gm_sim_new(&options);
    const struct gm_key_public *key = &sim->market.machines[IDLER].key.public_key;
    const uint64_t wait_ms = gm_broker_checker_start_wait_ms(sim->at->broker);
    struct gm_broker_worker *worker;
    cr_assert_eq(gm_broker_worker_get(sim->at->broker, key, &worker), GM_OK);
    gm_broker_trust_add(worker, 1000 * sim->market.jobs->cost.step_flops);
    segment_memory_set(sim, 0, 0);
    for (enum gm_simulate_event_kind kind; sim->market.now_ms < 60000;) {
        GM_SIM_MUST(sim, gm_simulate_advance(&sim->market, &kind, &err));
        /* The idle worker stops waking, so its last request for work expires. */
        if (sim->market.now_ms > 2000)
            sim->market.machines[IDLER].wakes_ms = HOUR_MS;
    }
    gm_sim_submit(sim, 0);
    unauditable_share_set(sim, GM_PPM);

    idle_for(sim, key, wait_ms * 9 / 10);
    cr_assert_eq(owed_pending_segment_count(sim), 1, "%s", job_status_text(sim));
    cr_assert(gm_key_public_equal(&gm_sim_job(sim, 0)->segments.at[0]->checker, key));
    idle_for(sim, key, wait_ms / 2);
    const struct gm_broker_strike *strike = gm_sim_job(sim, 0)->segments.second.strikes;
    cr_assert(gm_key_public_equal(&strike->key, key) && strike->count == GM_BROKER_STRIKES_MAX);
    cr_assert_eq(gm_sim_job(sim, 0)->state, GM_JOB_DONE, "%s", job_status_text(sim));
    cr_assert_eq(gm_sim_job(sim, 0)->segments.replayed, 1);
    for (size_t i = 1; i <= IDLER; i++)
        cr_assert(!gm_sim_banned(sim, i) && (gm_sim_earned(sim, i) == 0) == (i == IDLER));
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

/* ---- DiLoCo ---- */

static const struct gm_rounds_story wide_rounds = {.seed = 1,
                                                   .replicas = 2,
                                                   .inner_steps = 2,
                                                   .steps = 8,
                                                   .worker_count = 3,
                                                   .wide = true,
                                                   .verify = "\"replay\": 0"};

Test(unreached, diloco_pays_for_its_replays_as_quoted)
{
    struct gm_rounds_story story = wide_rounds;
    story.steps = 80;
    const struct gm_rounds_end end = gm_rounds_run_to_done(&story);
    const double runs = 80, chance = (double)end.owed_ppm / GM_PPM,
                 replays = (double)end.replayed / story.inner_steps,
                 deviation = sqrt(runs * chance * (1 - chance));
    cr_assert(chance > 0.25 && chance < 0.75, "%.3f", chance);
    cr_assert_lt(fabs(replays - runs * chance), 4 * deviation);
    cr_assert_eq(end.unreplayed, 0);
    uint64_t earned_flops = 0;
    for (size_t i = 0; i < story.worker_count; i++)
        earned_flops += end.workers[i].earned_flops;
    cr_assert_eq(earned_flops, (uint64_t)(runs + replays) * end.replica_flops);
    /* After correcting for the random number of replays, the quote is within one replica's cost. */
    const double luck_nano = (replays - runs * chance) * (double)end.replica_flops;
    cr_assert_lt(fabs((double)end.spent_nano - luck_nano - end.quote.cost_nano),
                 (double)end.replica_flops);
    cr_assert_leq(end.spent_nano, end.quote.budget_nano);
}

Test(unreached, diloco_ends_after_any_blow_on_a_budget_that_keeps_running_out)
{
    struct gm_rounds_story story = wide_rounds;
    const struct gm_rounds_end calm = gm_rounds_run_to_done(&story);
    story.blow_event = calm.events / 2;
    story.budget_nano = story.refill_nano = calm.spent_nano / 5;
    for (story.blow = GM_ROUNDS_KILL; story.blow <= GM_ROUNDS_RESTORE; story.blow++) {
        story.seed++;
        const struct gm_rounds_end end = gm_rounds_run_to_done(&story);
        cr_assert(end.refills > 0 && end.spent_nano <= end.given_nano);
        cr_assert_eq(end.unreplayed, 0, "blow %d", (int)story.blow);
    }
}

/* ---- audits that exceed the limit on planning ---- */

/* Makes a job whose audits exceed the planning limit. Each large sum is within its own limit, but
   an audit samples too many of them. */
static void slow_audit_job_make(void)
{
    gm_lab_init(&lab, &(struct gm_lab_options){.name = "slow",
                                               .step_count = 1,
                                               .shard_count = 1,
                                               .shard_samples = MANY_ROWS,
                                               .audit_samples = 1024,
                                               .checkpoint_every = 10,
                                               .update_fanin = 8,
                                               .given = true,
                                               .diverge_step = UINT32_MAX});
}

Test(unreached, a_segment_whose_audit_passes_the_bound_waits_for_a_replay)
{
    slow_audit_job_make();
    struct gm_sim *sim = lone_market_open(0);
    cr_assert_eq(gm_broker_owed_ppm(sim->at->broker, gm_sim_job(sim, 0)), 0);
    expect_waiting(sim);
}

static bool has_result(const struct gm_sim *sim)
{
    return first_signed_lease(sim) != NULL;
}

Test(unreached, a_shard_whose_audit_passes_the_bound_is_replayed_before_it_is_paid)
{
    slow_audit_job_make();
    for (uint64_t seed = 1;; seed++) { /* Seeds are tried until the cheater gets the shard. */
        struct gm_sim_options options = market_options_make(seed, false, 0, 1);
        struct gm_sim *sim = market_open(&options);
        const bool attested = gm_sim_run_until(sim, HOUR_MS / 60, has_result);
        if (attested) {
            cr_assert_eq(first_signed_lease(sim)->audit, GM_BROKER_AUDIT_FAILED);
            cr_assert(gm_sim_run(sim, HOUR_MS));
            cr_assert(gm_sim_banned(sim, 1) && gm_sim_earned(sim, 1) == 0);
            gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, 1, seed);
        }
        gm_sim_free(sim);
        if (attested)
            break;
        cr_assert_lt(seed, 20);
    }
    gm_lab_fini(&lab);
}
