#include "sim.h"

#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "base/draw.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "broker/verify/unanswered.h"
#include "sim_state.h"

/* ---- chance and time ---- */

uint64_t gm_sim_random(struct gm_sim *sim)
{
    return gm_draw_next(&sim->random);
}

bool gm_sim_chance(struct gm_sim *sim, uint32_t ppm)
{
    return gm_sim_random(sim) % 1000000 < ppm;
}

bool gm_sim_message_lost(struct gm_sim *sim)
{
    return sim->now_ms >= sim->options.loss_from_ms && gm_sim_chance(sim, sim->options.loss_ppm);
}

void gm_sim_random_bytes(struct gm_sim *sim, uint8_t *out, size_t size_bytes)
{
    for (size_t i = 0; i < size_bytes; i++)
        out[i] = (uint8_t)gm_sim_random(sim);
}

struct gm_broker_time gm_sim_broker_time(const struct gm_sim *sim)
{
    uint64_t start = 1700000000000;
    return (struct gm_broker_time){
        .mono_ms = sim->now_ms + sim->mono_shift_ms,
        .unix_ms = (uint64_t)((int64_t)(start + sim->now_ms + sim->days_ms) + sim->unix_shift_ms),
    };
}

void gm_sim_schedule(struct gm_sim *sim, uint64_t after_ms, const struct gm_sim_event *event)
{
    cr_assert_eq(gm_event_queue_put(&sim->agenda, sim->now_ms + after_ms, event), GM_OK);
}

bool gm_sim_next(struct gm_sim *sim, struct gm_sim_event *out)
{
    const bool there = gm_event_queue_next(&sim->agenda, out);
    if (there)
        sim->now_ms = out->date.at_ms;
    return there;
}

/* ---- life ---- */

static void key_make(struct gm_sim *sim, struct gm_key *key)
{
    uint8_t seed[GM_KEY_SIZE];
    gm_sim_random_bytes(sim, seed, sizeof seed);
    gm_key_from_seed(key, seed);
}

static uint64_t profiles_of(const struct gm_sim *sim, const struct gm_sim_agent *agent)
{
    static const uint64_t sets[] = {1 << GM_PROFILE_EXACT, 1 << GM_PROFILE_FAST, GM_PROFILES_ALL};
    if (!sim->options.mixed || (agent->house && agent->slot == 1))
        return GM_PROFILES_ALL;
    return sets[agent->slot % 3];
}

static void agents_make(struct gm_sim *sim)
{
    const struct gm_sim_options *options = &sim->options;
    uint32_t slots = options->slot_count != 0 ? options->slot_count : 1;
    size_t processes = options->house_count + options->worker_count;
    cr_assert(processes * slots * 2 <= GM_SIM_AGENTS_MAX);
    for (size_t i = 0; i < processes; i++) {
        struct gm_key key;
        key_make(sim, &key);
        if (i < options->house_count)
            sim->house[i] = key.public_key;
        for (uint32_t hand = 0; hand < slots * 2; hand++) {
            struct gm_sim_agent *agent = &sim->agents[sim->agent_count++];
            agent->key = key;
            agent->process = i;
            agent->slot = hand / 2;
            agent->house = i < options->house_count;
            agent->liar = i >= processes - options->liar_count;
            agent->profiles = profiles_of(sim, agent);
        }
    }
}

static void market_open(struct gm_sim *sim)
{
    cr_assert_eq(gm_store_mem_open(&sim->store), GM_OK);
    gm_sim_broker_start(sim);
    if (sim->options.price != 0)
        gm_sim_credit(sim);
    for (size_t i = 0; i < sim->options.lab_count; i++)
        gm_sim_submit(sim, i);
}

struct gm_sim *gm_sim_new(const struct gm_sim_options *options)
{
    struct gm_sim *sim = calloc(1, sizeof *sim);
    sim->options = *options;
    sim->random = options->seed;
    sim->now_ms = 1;
    sim->agenda.thing_bytes = sizeof(struct gm_sim_event);
    gm_broker_config_init(&sim->config);
    sim->config.leases_kept = 64;
    sim->config.prove_every_ms = options->prove_every_ms;
    sim->config.price = options->price;
    sim->config.fee_ppm = 15000;
    sim->config.price_moves = options->seed % 2 == 0;
    if (options->economy) {
        sim->config.burn_ppm = 400000;
        sim->config.bond_ppm = 300000;
        sim->config.demand_ppm = 300000;
        sim->config.purse_count = 2;
        sim->config.purses[0] =
            (struct gm_chain_purse){.chain = 10, .decimals = 6, .contract = {1}};
        sim->config.purses[1] =
            (struct gm_chain_purse){.chain = 20, .decimals = 18, .contract = {2}};
    }
    if (options->alone)
        sim->config.replica_ppm_min = 0;
    gm_broker_out_init(&sim->out);
    key_make(sim, &sim->key);
    key_make(sim, &sim->requester);
    agents_make(sim);
    sim->waiter_count = sim->waiter_capacity = 1;
    sim->waiters = calloc(1, sizeof *sim->waiters);
    if (options->hooks != NULL)
        options->hooks->start(sim);
    else
        market_open(sim);
    for (size_t i = 0; i < sim->agent_count; i += 2)
        gm_sim_agents_start(sim, i);
    struct gm_sim_event second = {.kind = GM_SIM_SECOND};
    gm_sim_schedule(sim, 1000, &second);
    return sim;
}

void gm_sim_free(struct gm_sim *sim)
{
    struct gm_sim_event event;
    while (gm_sim_next(sim, &event))
        free(event.bytes);
    for (size_t i = 0; i < sim->agent_count; i++) {
        gm_worker_free(sim->agents[i].worker);
        free(sim->agents[i].roots);
        gm_program_free(sim->agents[i].chain);
    }
    gm_broker_free(sim->broker);
    gm_broker_out_fini(&sim->out);
    gm_store_close(sim->store);
    gm_blob_set_fini(&sim->blobs);
    gm_blob_set_fini(&sim->paid);
    gm_event_queue_fini(&sim->agenda);
    free(sim->waiters);
    free(sim);
}

/* ---- events ---- */

static void broker_receive(struct gm_sim *sim, const struct gm_sim_event *event)
{
    struct gm_message message;
    struct gm_error err;
    if (sim->waiter_count == sim->waiter_capacity) {
        sim->waiter_capacity *= 2;
        sim->waiters = realloc(sim->waiters, sim->waiter_capacity * sizeof *sim->waiters);
    }
    sim->waiters[sim->waiter_count++] =
        (struct gm_sim_waiter){event->agent, event->incarnation, event->number, event->beat};
    cr_assert_eq(
        gm_message_decode((struct gm_bytes){event->bytes, event->size_bytes}, &message, &err),
        GM_OK, "%s", err.text);
    struct gm_broker_event request = {.kind = GM_BROKER_REQUEST,
                                      .handle = sim->waiter_count,
                                      .peer = sim->agents[event->agent].key.public_key,
                                      .features = GM_FEATURES_ALL,
                                      .message = &message};
    gm_sim_broker_event(sim, &request);
}

/* An honest worker is disturbed just when it is challenged. */
static void lid_close(struct gm_sim *sim, size_t index)
{
    const struct gm_sim_agent *agent = &sim->agents[index];
    if (agent->worker == NULL || agent->house || agent->liar ||
        gm_worker_phase(agent->worker) != GM_WORKER_ANSWERING || sim->now_ms < agent->wakes_ms ||
        !gm_sim_chance(sim, sim->options.lid_ppm))
        return;
    gm_sim_agent_disturb(sim, index);
    sim->lid_count++;
}

/* Once a second the broker looks at its clock, and fate at everybody. */
static void second_pass(struct gm_sim *sim, const struct gm_sim_event *event)
{
    struct gm_broker_event tick = {.kind = GM_BROKER_TICK};
    gm_sim_schedule(sim, 1000, event);
    if (gm_sim_chance(sim, sim->options.clock_ppm))
        sim->unix_shift_ms = (int64_t)(gm_sim_random(sim) % 20000000) - 10000000;
    gm_sim_broker_event(sim, &tick);
    if (sim->options.hooks != NULL)
        sim->options.hooks->second(sim);
    for (size_t i = 0; sim->options.hooks == NULL && i < sim->options.lab_count; i++)
        gm_sim_top_up(sim, i);
    if (sim->options.economy)
        gm_sim_treasure(sim);
    for (size_t i = 0; i < sim->agent_count; i++)
        lid_close(sim, i);
    for (size_t i = 0; i < sim->agent_count; i += 2) {
        struct gm_sim_agent *agent = &sim->agents[i];
        bool banned = agent->liar && agent->worker == NULL && gm_sim_banned(sim, agent->process);
        if (agent->worker != NULL && gm_sim_chance(sim, sim->options.kill_ppm))
            gm_sim_agent_kill(sim, i);
        else if (agent->worker == NULL && !banned && gm_sim_chance(sim, 200000))
            gm_sim_agents_start(sim, i);
    }
}

static bool all_ended(const struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->options.lab_count; i++) {
        if (gm_sim_job(sim, i)->state == GM_JOB_RUNNING)
            return false;
    }
    return true;
}

static bool all_compared(const struct gm_sim *sim)
{
    for (size_t i = 0; i < sim->broker->lease_count; i++) {
        if (gm_broker_unanswered(sim->broker->leases[i]))
            return false;
    }
    return true;
}

bool gm_sim_run_until(struct gm_sim *sim, uint64_t limit_ms, bool (*over)(const struct gm_sim *))
{
    struct gm_sim_event event;
    while (!over(sim)) {
        if (sim->now_ms > limit_ms || !gm_sim_next(sim, &event))
            return false;
        switch (event.kind) {
        case GM_SIM_TO_BROKER:
            broker_receive(sim, &event);
            break;
        case GM_SIM_SECOND:
            second_pass(sim, &event);
            break;
        case GM_SIM_CHECKED:
            gm_sim_broker_check(sim, &event);
            break;
        default:
            gm_sim_agent_event(sim, &event);
            break;
        }
        free(event.bytes);
    }
    gm_sim_tokens_check(sim);
    return true;
}

const struct gm_broker_job *gm_sim_job(const struct gm_sim *sim, size_t lab)
{
    for (size_t i = 0; i < sim->broker->job_count; i++) {
        const struct gm_broker_job *job = sim->broker->jobs[i];
        if (memcmp(job->id.bytes, sim->jobs[lab].bytes, GM_ID_BYTES) == 0)
            return job;
    }
    cr_assert(false, "a job is gone");
    return NULL;
}

bool gm_sim_run(struct gm_sim *sim, uint64_t limit_ms)
{
    return gm_sim_run_until(sim, limit_ms, all_ended);
}

bool gm_sim_settle(struct gm_sim *sim, uint64_t limit_ms)
{
    return gm_sim_run_until(sim, limit_ms, all_compared);
}

static struct gm_broker_standing standing_of(const struct gm_sim *sim, size_t worker)
{
    struct gm_broker_standing standing = {.banned = false};
    size_t i = 0;
    while (sim->agents[i].process != worker)
        i++;
    (void)gm_broker_standing(sim->broker, &sim->agents[i].key.public_key, &standing);
    return standing;
}

bool gm_sim_banned(const struct gm_sim *sim, size_t worker)
{
    return standing_of(sim, worker).banned;
}

uint64_t gm_sim_earned(const struct gm_sim *sim, size_t worker)
{
    const struct gm_broker_standing standing = standing_of(sim, worker);
    return standing.held_flops + standing.released_flops;
}

uint64_t gm_sim_proven(const struct gm_sim *sim, size_t worker)
{
    uint64_t most = 0;
    for (size_t i = 0; i < sim->agent_count; i++) {
        const struct gm_broker_worker *known =
            gm_broker_worker_find(sim->broker, &sim->agents[i].key.public_key);
        for (uint32_t j = 0;
             sim->agents[i].process == worker && known != NULL && j < known->proven_count; j++)
            most = known->proven[j].flops_per_s > most ? known->proven[j].flops_per_s : most;
    }
    return most;
}

uint64_t gm_sim_chains(const struct gm_sim *sim)
{
    return sim->chain_count;
}

const struct gm_broker *gm_sim_broker(const struct gm_sim *sim)
{
    return sim->broker;
}

uint64_t gm_sim_now_ms(const struct gm_sim *sim)
{
    return sim->now_ms;
}

uint64_t gm_sim_events(const struct gm_sim *sim)
{
    return sim->event_count;
}

uint64_t gm_sim_crashes(const struct gm_sim *sim)
{
    return sim->crash_count;
}

uint64_t gm_sim_kills(const struct gm_sim *sim)
{
    return sim->kill_count;
}

uint64_t gm_sim_lids(const struct gm_sim *sim)
{
    return sim->lid_count;
}

uint64_t gm_sim_losses(const struct gm_sim *sim)
{
    return sim->loss_count;
}

uint64_t gm_sim_tasks_beside(const struct gm_sim *sim)
{
    uint64_t count = 0;
    for (size_t i = 0; i < sim->agent_count; i++)
        count += sim->agents[i].slot > 0 ? sim->agents[i].task_count : 0;
    return count;
}

uint64_t gm_sim_checks(const struct gm_sim *sim)
{
    return sim->check_count;
}

uint64_t gm_sim_caught(const struct gm_sim *sim)
{
    return sim->caught_count;
}

uint64_t gm_sim_proofs(const struct gm_sim *sim)
{
    return sim->proof_count;
}

uint64_t gm_sim_evaded(const struct gm_sim *sim)
{
    return sim->evaded_count;
}

uint64_t gm_sim_early(const struct gm_sim *sim)
{
    return sim->early_count;
}

uint64_t gm_sim_back(const struct gm_sim *sim)
{
    return sim->back_count;
}

size_t gm_sim_blob_count(const struct gm_sim *sim)
{
    return sim->blobs.count;
}
