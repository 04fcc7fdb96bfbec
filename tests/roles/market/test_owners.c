/* Who computes and who confirms, in random markets: an owner's keys never confirm each other, and
   a trusted worker leaves the work to providers. */
#include "foundations/base/draw.h"
#include "gm_trials.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"
#include "training/job/cost.h"

enum { LIMIT_MS = 12 * 3600000, LOOK_MS = 50, HONEST_OWNERS = 2 };
enum mode { SEGMENTS, DILOCO, SHARDS };

static struct gm_lab lab;

static uint64_t seed_count(void)
{
    return gm_trials(60, 12, 4);
}

static void lab_init(uint64_t seed, uint32_t steps, uint32_t shards)
{
    gm_lab_init(&lab, &(struct gm_lab_options){.name = "owners",
                                               .seed = seed,
                                               .step_count = steps,
                                               .shard_count = shards,
                                               .update_fanin = 8,
                                               .checkpoint_every = 4,
                                               .replicate_ppm = GM_PPM,
                                               .diverge_step = UINT32_MAX});
}

static void market_close(struct gm_sim *sim)
{
    gm_sim_expect_alone(sim, 0, &lab, GM_JOB_DONE, lab.recipe.step_count, sim->options.seed);
    gm_sim_free(sim);
    gm_lab_fini(&lab);
}

/* ---- owners ---- */

/* The first providers have an invitation each, and all later ones share one. */
static uint8_t owner_of(const struct gm_sim *sim, const struct gm_key_public *key)
{
    size_t at = 0;
    while (!gm_key_public_equal(&sim->market.machines[at].key.public_key, key))
        at++;
    return (uint8_t)gm_u64_min(at, HONEST_OWNERS + 1);
}

static void providers_invite(struct gm_sim *sim)
{
    for (size_t i = 1; i < sim->market.machine_count; i++) {
        const struct gm_key *key = &sim->market.machines[i].key;
        const uint8_t code = owner_of(sim, &key->public_key);
        const struct gm_message invite = {
            .type = GM_MESSAGE_INVITE,
            .invite = {.code = {code}, .roles = GM_ROLE_WORKER, .uses = 100, .valid_ms = LIMIT_MS}};
        const struct gm_message redeem = {.type = GM_MESSAGE_REDEEM, .redeem.code = {code}};
        (void)gm_sim_ask(sim, &sim->market.key, &invite);
        cr_assert_neq(gm_sim_ask(sim, key, &redeem)->type, GM_MESSAGE_ERROR);
    }
}

/* The trusted worker is too slow to repeat anything that a provider could. */
static struct gm_sim *market_open(enum mode mode, uint64_t seed)
{
    const size_t siblings = 2 + gm_draw_next(&(uint64_t){seed}) % 5;
    if (mode == DILOCO)
        gm_lab_rounds_init(
            &lab, &(struct gm_lab_rounds){
                      .replicas = 2, .inner_steps = 4, .steps = 12, .verify = "\"replicate\": 1"});
    else
        lab_init(seed, 20, 1 + seed % 4);
    struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
    options.worker_count = HONEST_OWNERS + siblings;
    options.segments = mode != SHARDS;
    options.house_slow = 100;
    options.liar_count = mode == SHARDS ? 0 : siblings;
    options.misconduct = mode == DILOCO ? GM_FORGES_UPDATES : GM_FORGES_STEPS;
    options.forged_ppm = GM_PPM;
    options.colludes = options.unsubmitted = true;
    options.check_every = 64;
    options.rebuild_every = 512;
    struct gm_sim *sim = gm_sim_new(&options);
    sim->market.machines[0].segment_bytes = 0;
    sim->at->config.draws_evenly = seed % 2 == 0;
    sim->at->config.replay_first = 1;
    GM_SIM_MUST(sim, gm_simulate_broker_start(sim->at, &err));
    providers_invite(sim);
    gm_sim_submit(sim, 0);
    return sim;
}

/* Returns in how many markets one of the forgers was convicted. */
static uint64_t forgers_try(enum mode mode)
{
    uint64_t convicted = 0;
    for (uint64_t seed = 1; seed <= seed_count(); seed++) {
        struct gm_sim *sim = market_open(mode, seed);
        bool banned = false;
        GM_SIM_CHECK(sim, gm_sim_run(sim, LIMIT_MS), "the job does not end");
        for (size_t i = HONEST_OWNERS + 1; i < sim->market.machine_count; i++)
            banned |= gm_sim_banned(sim, i);
        convicted += banned;
        market_close(sim);
    }
    return convicted;
}

Test(owners, many_keys_of_one_invitation_forge_no_segment)
{
    cr_assert_gt(forgers_try(SEGMENTS), seed_count() / 4);
}

Test(owners, many_keys_of_one_invitation_forge_no_replica)
{
    cr_assert_gt(forgers_try(DILOCO), seed_count() / 4);
}

/* Returns how many second runs of the owner with many keys are under way. */
static uint64_t second_runs_check(struct gm_sim *sim)
{
    const struct gm_broker_job *job = gm_sim_job(sim, 0);
    uint64_t count = 0;
    for (size_t i = 0; i < job->task_count; i++) {
        const struct gm_broker_task *task = job->tasks[i];
        if (task->replica != GM_BROKER_REPLICA_RUNNING)
            continue;
        const struct gm_broker_lease *second =
            gm_broker_lease_find(gm_sim_broker(sim), &task->replica_lease);
        GM_SIM_CHECK(sim, owner_of(sim, &second->key) != owner_of(sim, &task->key),
                     "an owner repeats its own shard");
        count += owner_of(sim, &task->key) > HONEST_OWNERS;
    }
    return count;
}

Test(owners, no_shard_is_repeated_by_its_own_owner)
{
    uint64_t seen = 0;
    for (uint64_t seed = 1; seed <= seed_count(); seed++) {
        struct gm_sim *sim = market_open(SHARDS, seed);
        while (!gm_sim_run(sim, sim->market.now_ms + LOOK_MS)) {
            GM_SIM_CHECK(sim, sim->market.now_ms < LIMIT_MS, "the job does not end");
            seen += second_runs_check(sim);
        }
        market_close(sim);
    }
    cr_assert_gt(seen, seed_count());
}

/* ---- the trusted worker ---- */

Test(owners, new_providers_get_the_gradients_of_a_trusted_worker_that_is_no_faster)
{
    enum { STEPS = 60 };
    for (uint64_t seed = 1; seed <= seed_count(); seed++) {
        lab_init(seed, STEPS, 1);
        struct gm_sim_options options = gm_sim_calm(&lab, 1, seed);
        options.worker_count = 2 + seed % 3;
        options.house_slow = seed % 2 == 0 ? 1 : 4;
        options.work_ms = 100;
        options.price = GM_COST_UNIT;
        options.check_every = 64;
        struct gm_sim *sim = gm_sim_run_to_end(&options);
        const struct gm_broker_job *job = gm_sim_job(sim, 0);
        const struct gm_broker_worker *trusted =
            gm_broker_worker_find(gm_sim_broker(sim), &sim->market.machines[0].key.public_key);
        cr_assert_geq(job->tally.accepted, STEPS * 9 / 10, "seed %llu: providers got %llu",
                      (unsigned long long)seed, (unsigned long long)job->tally.accepted);
        cr_assert(trusted->as_trusted.tasks > STEPS && trusted->as_trusted.nano > 0 &&
                  trusted->as_trusted.nano < job->budget.spent_nano);
        market_close(sim);
    }
}
