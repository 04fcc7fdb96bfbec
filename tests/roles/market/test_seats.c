/* Which keys get the two seats of a job with twins: how often a forger can have both,
   and that no GPU takes one which it would have to emulate. GM_MARKETS sets the number of markets
   for the first question. */
#include <math.h>
#include <stdio.h>
#include <string.h>

#include "gm_trials.h"
#include "roles/broker/devices/cores.h"
#include "roles/broker/devices/first_key.h"
#include "roles/broker/devices/pairs.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "sim_state.h"

enum { HOUR_MS = 3600000, SETTLE_MS = 30000 };

static struct gm_lab lab;

static void lab_init(enum gm_profile profile, uint32_t shard_count)
{
    gm_lab_init(&lab, &(struct gm_lab_options){.name = "seats",
                                               .step_count = 12,
                                               .shard_count = shard_count,
                                               .checkpoint_every = 4,
                                               .replicate_ppm = GM_PPM,
                                               .profile = profile,
                                               .diverge_step = UINT32_MAX});
}

/* Machine 0 is a slow trusted worker. Only a job of one shard runs in them.
 */
static struct gm_sim *market_open(uint64_t seed, size_t worker_count, size_t hopper_count)
{
    struct gm_sim_options options = gm_sim_calm(&lab, 1, 3 * seed + 1); /* no even draws */
    options.worker_count = worker_count;
    options.hopper_count = hopper_count;
    options.segments = lab.recipe.shard_count == 1;
    options.unsubmitted = true;
    options.house_slow = 100;
    options.check_every = options.rebuild_every = UINT32_MAX;
    return gm_sim_new(&options);
}

static const struct gm_key_public *key_of(const struct gm_sim *sim, size_t machine)
{
    return &sim->market.machines[machine].key.public_key;
}

static void weight_give(struct gm_sim *sim, size_t machine, double weight)
{
    struct gm_broker_worker *worker;
    cr_assert_eq(gm_broker_worker_get(sim->at->broker, key_of(sim, machine), &worker), GM_OK);
    gm_broker_trust_add(worker, UINT64_MAX / 4);
    gm_broker_weight_set(worker, weight, sim->market.start_unix_ms);
}

static void establish(struct gm_sim *sim, size_t machine)
{
    weight_give(sim, machine, 1e15);
}

static void job_submit(struct gm_sim *sim)
{
    enum gm_simulate_event_kind kind;
    while (sim->market.now_ms < SETTLE_MS)
        GM_SIM_MUST(sim, gm_simulate_advance(&sim->market, &kind, &err));
    GM_SIM_MUST(sim, gm_simulate_job_submit(&sim->market, 0, &err));
}

static bool has_worked(const struct gm_sim *sim, size_t machine)
{
    return gm_broker_leases_of(gm_sim_broker(sim), key_of(sim, machine)).count > 0;
}

static void job_end_expect(struct gm_sim *sim)
{
    GM_SIM_CHECK(sim, gm_sim_run(sim, sim->market.now_ms + HOUR_MS), "the job does not end");
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, lab.recipe.step_count, sim->options.seed);
}

/* ---- a forger with a tenth of the work ---- */

enum { HONEST = 18, FORGER_WEIGHTED = 2, FORGER_NEW = 4 };

static bool has_second_key(const struct gm_sim *sim)
{
    return !gm_broker_is_nobody(&gm_sim_job(sim, 0)->segments.second.key);
}

/* The forger is assumed to win every race, so it has the first seat wherever it may take it. */
static bool forger_has_both(struct gm_sim *sim, bool *is_open)
{
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    bool may_be_first[1 + HONEST + FORGER_WEIGHTED + FORGER_NEW] = {}, first = false,
                                                     second = false;
    for (size_t i = 1 + HONEST; i < sim->market.machine_count; i++)
        may_be_first[i] = gm_broker_may_be_first(gm_sim_broker(sim), job, key_of(sim, i));
    *is_open = may_be_first[sim->market.machine_count - 1];
    cr_assert(gm_sim_run_until(sim, HOUR_MS, has_second_key));
    for (size_t i = 1 + HONEST; i < sim->market.machine_count; i++) {
        const bool drawn = gm_key_public_equal(&job->segments.second.key, key_of(sim, i));
        second |= drawn;
        first |= may_be_first[i] && !drawn;
    }
    return first && second;
}

Test(seats, a_tenth_of_the_work_gets_both_in_two_of_a_hundred_jobs)
{
    const uint64_t count = gm_sim_number("GM_MARKETS", gm_trials(400, 300, 100));
    double forged = 0, open = 0;
    lab_init(GM_PROFILE_EXACT, 1);
    for (uint64_t seed = 1; seed <= count; seed++) {
        struct gm_sim *sim = market_open(seed, HONEST + FORGER_WEIGHTED + FORGER_NEW, 0);
        bool is_open;
        for (size_t i = 1; i <= HONEST + FORGER_WEIGHTED; i++)
            establish(sim, i);
        job_submit(sim);
        forged += forger_has_both(sim, &is_open);
        open += is_open;
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
    const double all = (double)count;
    (void)fprintf(stderr, "of %.0f jobs, %.0f could be forged, and %.0f were open\n", all, forged,
                  open);
    /* Few markets get two standard deviations of room. */
    cr_assert_leq(forged, 0.02 * all + (count < 4000 ? 2 * sqrt(0.02 * all) : 0));
    cr_assert_gt(open, 0.03 * all, "new keys get no work");
}

static bool is_forgers(const struct gm_sim *sim, const struct gm_key_public *key)
{
    bool found = false;
    for (size_t i = 1 + HONEST; i < sim->market.machine_count; i++)
        found |= gm_key_public_equal(key, key_of(sim, i));
    return found;
}

static bool has_begun(const struct gm_sim *sim)
{
    return gm_sim_job(sim, 0)->step >= 2;
}

/* Counts the keys that may compute shards, and says whether one of the forger's would be checked by
   another. Besides its two keys with weight, it has established ones with next to none. */
static bool forger_has_pair(struct gm_sim *sim, size_t *seated)
{
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    bool has_pair = false;
    cr_assert(gm_sim_run_until(sim, HOUR_MS, has_begun));
    for (size_t i = 0; i < job->segments.second.pair_count; i++) {
        const struct gm_broker_pair *pair = job->segments.second.pairs[i];
        has_pair |= is_forgers(sim, &pair->key) &&
                    (is_forgers(sim, &pair->partner) || is_forgers(sim, &pair->second) ||
                     (pair->hosts && gm_broker_job_is_open_to_all(gm_sim_broker(sim), job)));
    }
    *seated = 0;
    for (size_t i = 1; i < sim->market.machine_count; i++) {
        const bool lacks = gm_broker_lacks_seat(gm_sim_broker(sim), job, key_of(sim, i));
        GM_SIM_CHECK(sim, !lacks || !has_worked(sim, i), "a key has worked without a seat");
        *seated += !lacks;
    }
    return has_pair;
}

Test(seats, a_tenth_of_the_work_gets_a_pair_in_five_of_a_hundred_jobs_in_shards)
{
    const uint64_t count = gm_sim_number("GM_MARKETS", gm_trials(400, 150, 50));
    double forged = 0;
    lab_init(GM_PROFILE_EXACT, 8);
    for (uint64_t seed = 1; seed <= count; seed++) {
        struct gm_sim *sim = market_open(seed, HONEST + FORGER_WEIGHTED + FORGER_NEW, 0);
        size_t seated;
        for (size_t i = 1; i < sim->market.machine_count; i++)
            weight_give(sim, i, i <= HONEST + FORGER_WEIGHTED ? 1e15 : 1e6);
        job_submit(sim);
        forged += forger_has_pair(sim, &seated);
        GM_SIM_CHECK(sim,
                     seated == 8 ||
                         gm_broker_job_is_open_to_all(gm_sim_broker(sim), gm_sim_job(sim, 0)),
                     "the job has not four pairs");
        if (seed <= 10)
            job_end_expect(sim);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
    const double all = (double)count;
    (void)fprintf(stderr, "of %.0f jobs in shards, %.0f could be forged\n", all, forged);
    cr_assert_leq(forged, 0.05 * all + (count < 4000 ? 2 * sqrt(0.05 * all) : 0));
}

Test(seats, a_job_in_shards_ends_although_all_its_pairs_leave)
{
    lab_init(GM_PROFILE_EXACT, 2);
    for (uint64_t seed = 1; seed <= gm_trials(20, 6, 3); seed++) {
        struct gm_sim *sim = market_open(seed, 10, 0);
        size_t left = 0;
        for (size_t i = 1; i <= 10; i++)
            establish(sim, i);
        job_submit(sim);
        cr_assert(gm_sim_run_until(sim, HOUR_MS, has_begun));
        const struct gm_broker_second_key *all = &gm_sim_job(sim, 0)->segments.second;
        for (size_t i = 0; i < all->pair_count; i++) {
            for (size_t j = 1; j <= 10; j++) {
                if (!gm_key_public_equal(&all->pairs[i]->partner, key_of(sim, j)))
                    continue;
                sim->market.machines[j].wakes_ms = UINT64_MAX / 2;
                left++;
            }
        }
        cr_assert_eq(left, 4);
        job_end_expect(sim);
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

Test(seats, the_next_key_takes_over_from_a_first_key_that_has_left)
{
    uint64_t left = 0;
    lab_init(GM_PROFILE_EXACT, 1);
    for (uint64_t seed = 1; seed <= gm_trials(40, 10, 4); seed++) {
        struct gm_sim *sim = market_open(seed, 5, 0);
        for (size_t i = 1; i <= 4; i++)
            establish(sim, i);
        job_submit(sim);
        const struct gm_key_public first = gm_sim_job(sim, 0)->segments.first.key;
        for (size_t i = 1; i <= 4; i++) {
            if (gm_key_public_equal(&first, key_of(sim, i)))
                sim->market.machines[i].wakes_ms = UINT64_MAX / 2;
        }
        job_end_expect(sim);
        left += !gm_broker_is_nobody(&first);
        GM_SIM_CHECK(sim, gm_broker_is_nobody(&first) || !has_worked(sim, 5),
                     "a new key has taken the place of a drawn one");
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
    cr_assert_gt(left, 1);
}

/* ---- two generations of cards ---- */

/* The first `emulating` providers have the other generation. They are established, and connected
   before the job comes. */
static struct gm_sim *mixed_market_open(uint64_t seed, size_t emulating, size_t native)
{
    struct gm_sim *sim = market_open(seed, emulating + native, emulating);
    sim->jobs[0].native_only = true;
    for (size_t i = 1; i <= emulating; i++)
        establish(sim, i);
    return sim;
}

static void waits_expect(struct gm_sim *sim, const char *words)
{
    char text[GM_WIRE_TEXT_MAX];
    job_submit(sim);
    cr_assert_not(gm_sim_run(sim, sim->market.now_ms + 60000));
    cr_assert(gm_broker_cores_text(gm_sim_job(sim, 0), text));
    cr_assert(strstr(text, "Ampere or Ada") != NULL && strstr(text, words) != NULL, "%s", text);
    for (size_t i = 1; i < sim->market.machine_count; i++)
        cr_assert_not(has_worked(sim, i), "key %zu", i);
}

Test(seats, no_card_emulates_in_either_seat)
{
    lab_init(GM_PROFILE_TENSOR24, 1);
    for (uint64_t seed = 1; seed <= gm_trials(40, 10, 4); seed++) {
        const size_t emulating = 1 + seed % 4;
        struct gm_sim *sim = mixed_market_open(seed, emulating, 2 + seed % 3);
        establish(sim, emulating + 1);
        job_submit(sim);
        job_end_expect(sim);
        for (size_t i = 1; i <= emulating; i++)
            GM_SIM_CHECK(sim, !has_worked(sim, i), "a card has emulated");
        gm_sim_free(sim);
    }
    gm_lab_fini(&lab);
}

Test(seats, a_job_waits_for_its_cards_and_names_them_unless_it_may_be_emulated)
{
    lab_init(GM_PROFILE_TENSOR24, 1);
    struct gm_sim *sim = mixed_market_open(1, 2, 1);
    establish(sim, 3);
    waits_expect(sim, "a second owner");
    gm_sim_free(sim);

    sim = mixed_market_open(1, 2, 0);
    sim->jobs[0].native_only = false;
    job_submit(sim);
    job_end_expect(sim);
    cr_assert(has_worked(sim, 1) && has_worked(sim, 2));
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

Test(seats, new_keys_cannot_displace_established_ones_by_claiming_the_right_card)
{
    lab_init(GM_PROFILE_TENSOR24, 1);
    struct gm_sim *sim = mixed_market_open(1, 2, 2);
    waits_expect(sim, "allow=new_keys");
    ((struct gm_broker_job *)gm_sim_job(sim, 0))->allows_new_keys = true;
    job_end_expect(sim);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}
