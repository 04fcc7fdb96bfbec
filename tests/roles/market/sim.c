#include <stdlib.h>
#include <string.h>

#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "sim_state.h"
#include "step.h"

enum { TICK_MS = 100, SEGMENT_TASKS = 8, DISPUTE_MS = 600000 /* stands for seven days */ };

uint64_t gm_sim_random(struct gm_sim *sim)
{
    return gm_simulate_random_draw(&sim->market);
}

bool gm_sim_chance(struct gm_sim *sim, uint32_t ppm)
{
    return gm_simulate_random_chance(&sim->market, ppm);
}

void gm_sim_random_bytes(struct gm_sim *sim, uint8_t *out, size_t size_bytes)
{
    gm_simulate_random_bytes(&sim->market, out, size_bytes);
}

size_t gm_sim_key_of(const struct gm_sim *sim, const struct gm_machine *machine)
{
    return (size_t)(machine - sim->market.machines) / sim->market.options.slot_count;
}

const struct gm_machine *gm_sim_last(const struct gm_sim *sim)
{
    return &sim->market.machines[sim->market.machine_count - 1];
}

bool *gm_sim_blobs_missing(struct gm_sim *sim)
{
    return &sim->blobs_missing[sim->at - sim->market.brokers];
}

void gm_sim_blobs_add(struct gm_blob_table *to, const struct gm_blob_table *from)
{
    for (size_t i = 0; i < from->bucket_count; i++) {
        for (const struct gm_blob_entry *at = from->buckets[i]; at != NULL; at = at->next)
            cr_assert_eq(gm_simulate_blob_add(to, &at->root), GM_OK);
    }
}

/* ---- the requester ---- */

const struct gm_message *gm_sim_ask(struct gm_sim *sim, const struct gm_key *sender,
                                    const struct gm_message *message)
{
    const struct gm_message *reply;
    GM_SIM_MUST(sim, gm_simulate_request(sim->at, &sender->public_key, message, &reply, &err));
    return reply;
}

/* It says everything twice, which makes one job. */
void gm_sim_submit(struct gm_sim *sim, size_t lab)
{
    struct gm_sim_job *job = &sim->market.jobs[lab];
    struct gm_message message = {.type = GM_MESSAGE_SUBMIT, .submit = {.redo_ppm = GM_REDO_PPM}};
    memcpy(message.submit.recipe, job->name.bytes, GM_ROOT_BYTES);
    message.submit.request[0] = (uint8_t)(lab + 1);
    message.submit.twins = gm_recipe_has_twins(&job->recipe) && !sim->options.stored_terms;
    GM_SIM_MUST(sim, gm_simulate_stage(sim->at, &sim->market.requester.public_key, job, &err));
    for (int i = 0; i < 2; i++) {
        const struct gm_message *reply = gm_sim_ask(sim, &sim->market.requester, &message);
        cr_assert_eq(reply->type, GM_MESSAGE_SUBMITTED, "%.*s", (int)reply->error.text.size_bytes,
                     (const char *)reply->error.text.data);
        if (i > 0)
            cr_assert_arr_eq(job->id.bytes, reply->submitted.job, GM_ID_BYTES);
        job->id = gm_broker_id_of(reply->submitted.job);
    }
}

/* ---- the simulator's hooks ---- */

static void broker_start(void *ctx, struct gm_sim_broker *at)
{
    struct gm_sim *sim = ctx;
    sim->at = at;
    sim->options.hooks->start(sim);
}

static void decision_stored(void *ctx, struct gm_sim_broker *at,
                            const struct gm_broker_event *event)
{
    struct gm_sim *sim = ctx;
    sim->at = at;
    sim->check_count += event->kind == GM_BROKER_CHECKED;
    sim->caught_count +=
        event->kind == GM_BROKER_CHECKED && event->checked->outcome == GM_BROKER_OUTCOME_WRONG;
    sim->proof_count += at->decided.proof_count;
    if (sim->options.hooks != NULL)
        sim->options.hooks->stored(sim, event);
    else
        gm_sim_paid_note(sim);
}

static void decision_survived(void *ctx, struct gm_sim_broker *at)
{
    struct gm_sim *sim = ctx;
    const uint32_t every = sim->options.check_every;
    cr_assert(sim->at == at);
    gm_sim_decision_check(sim);
    if (every == 0 || sim->figures.decisions % every == 0)
        gm_sim_check(sim);
}

/* ---- life ---- */

static void config_set(const struct gm_sim_options *options, struct gm_broker_config *config)
{
    struct gm_broker_config usual;
    gm_broker_config_init(&usual);
    config->quotas = usual.quotas;
    config->leases_kept = 64;
    config->dispute_ms = DISPUTE_MS;
    config->prove_every_ms = options->prove_every_ms;
    config->fee_ppm = 15000;
    config->price_moves = options->seed % 2 == 0;
    config->draws_evenly = options->seed % 3 == 0;
    config->replica_ppm_min = options->alone ? 0 : usual.replica_ppm_min;
    if (!options->economy)
        return;
    config->burn_ppm = 400000;
    config->stake_ppm = config->demand_ppm = 300000;
    config->contract_count = 2;
    config->contracts[0] = (struct gm_chain_contract){.chain = 10, .decimals = 6, .address = {1}};
    config->contracts[1] = (struct gm_chain_contract){.chain = 20, .decimals = 18, .address = {2}};
}

/* Links are so fast that only latency counts. */
static struct gm_simulate_options market_options(const struct gm_sim_options *options)
{
    const uint64_t plenty = UINT64_C(1) << 30;
    return (struct gm_simulate_options){
        .seed = options->seed,
        .worker_count = (uint32_t)options->worker_count,
        .house_count = (uint32_t)options->house_count,
        .slot_count = options->slot_count,
        .groups = options->groups,
        .partition_count = options->partition_count,
        .up_bytes_per_s = plenty,
        .down_bytes_per_s = plenty,
        .broker_bytes_per_s = plenty,
        .identical = true,
        .memory_bytes = plenty,
        .trusted_memory_bytes = plenty,
        .segment_bytes = options->segments ? plenty : 0,
        .copy_count = 1,
        .segments = options->segments ? GM_SEGMENTS_ALWAYS : GM_SEGMENTS_AUTO,
        .segment_ms = SEGMENT_TASKS * options->work_ms,
        .loss_ppm = options->loss_from_ms == 0 ? options->loss_ppm : 0,
        .price = options->price,
        .faults = {.duplicate_ppm = options->twice_ppm,
                   .crash_ppm = options->crash_ppm,
                   .check_failure_ppm = options->fail_ppm,
                   .device_loss_ppm = options->gone_ppm,
                   .jitter_ms = options->work_ms}};
}

static void market_make(struct gm_sim *sim)
{
    const struct gm_sim_options *options = &sim->options;
    const struct gm_simulate_options chosen = market_options(options);
    struct gm_market_sim *market = &sim->market;
    for (size_t i = 0; i < options->lab_count; i++)
        sim->jobs[i] = gm_lab_job(&options->labs[i], sim->files[i]);
    GM_SIM_MUST(
        sim, gm_simulate_init(market, &chosen, sim->jobs, options->lab_count, &sim->figures, &err));
    cr_assert(market->machine_count <= GM_SIM_MACHINES_MAX &&
              market->broker_count <= GM_SIM_PARTITIONS_MAX);
    market->start_unix_ms = 1700000000000;
    market->tick_ms = TICK_MS;
    market->catch_ppm = options->catch_ppm;
    market->losses_vary = true;
    market->hooks = (struct gm_sim_hooks){.ctx = sim,
                                          .start = options->hooks != NULL ? broker_start : NULL,
                                          .step = gm_test_broker_step,
                                          .stored = decision_stored,
                                          .decided = decision_survived,
                                          .task = gm_sim_task_conduct};
    for (size_t i = 0; i < options->lab_count; i++)
        market->jobs[i].diverges = options->labs[i].options.diverge_step + 1;
    for (size_t i = 0; i < market->broker_count; i++)
        config_set(options, &market->brokers[i].config);
    gm_sim_machines_cast(sim);
    if (options->pool)
        gm_sim_pool_make(sim);
}

struct gm_sim *gm_sim_new(const struct gm_sim_options *options)
{
    struct gm_sim *sim = calloc(1, sizeof *sim);
    cr_assert_not_null(sim);
    sim->options = *options;
    market_make(sim);
    for (size_t i = 0; i < sim->market.broker_count; i++)
        GM_SIM_MUST(sim, gm_simulate_broker_start(&sim->market.brokers[i], &err));
    sim->at = sim->market.brokers;
    gm_sim_admit(sim, &sim->market.requester, GM_ROLE_BUYER);
    if (options->hooks == NULL && options->price != 0)
        gm_sim_credit(sim);
    for (size_t i = 0; options->hooks == NULL && !options->unsubmitted && i < options->lab_count;
         i++)
        gm_sim_submit(sim, i);
    GM_SIM_MUST(sim, gm_simulate_begin(&sim->market, &err));
    if (options->pool)
        gm_sim_pool_begin(sim);
    return sim;
}

void gm_sim_free(struct gm_sim *sim)
{
    gm_simulate_fini(&sim->market);
    gm_simulated_fini(&sim->figures);
    gm_blob_set_fini(&sim->paid);
    free(sim);
}

/* ---- running ---- */

static void second_pass(struct gm_sim *sim)
{
    struct gm_market_sim *market = &sim->market;
    if (gm_sim_broker_is_away(sim))
        return;
    if (sim->options.pool)
        gm_sim_pool_disturb(sim);
    if (gm_sim_chance(sim, sim->options.clock_ppm)) {
        market->unix_shift_ms -= sim->clock_error_ms;
        sim->clock_error_ms = (int64_t)(gm_sim_random(sim) % 20000000) - 10000000;
        market->unix_shift_ms += sim->clock_error_ms;
    }
    if (market->now_ms >= sim->options.loss_from_ms)
        market->options.loss_ppm = sim->options.loss_ppm;
    if (sim->options.hooks != NULL)
        sim->options.hooks->second(sim);
    for (size_t i = 0; sim->options.hooks == NULL && i < sim->options.lab_count; i++)
        gm_sim_top_up(sim, i);
    if (sim->options.hooks == NULL && !sim->options.unfed)
        GM_SIM_MUST(sim, gm_simulate_jobs_feed(market, &err));
    if (sim->options.economy)
        gm_sim_treasure(sim);
    gm_sim_workers_disturb(sim);
}

bool gm_sim_run_until(struct gm_sim *sim, uint64_t limit_ms, bool (*over)(const struct gm_sim *))
{
    while (!over(sim)) {
        enum gm_simulate_event_kind kind;
        if (sim->market.now_ms > limit_ms)
            return false;
        GM_SIM_MUST(sim, gm_simulate_advance(&sim->market, &kind, &err));
        if (kind == GM_SIMULATE_EVENT_SECOND)
            second_pass(sim);
    }
    gm_sim_tokens_check(sim);
    return true;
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
    for (size_t i = 0; i < sim->at->broker->lease_count; i++) {
        if (gm_broker_unanswered(sim->at->broker->leases[i]))
            return false;
    }
    return true;
}

const struct gm_broker_job *gm_sim_job(const struct gm_sim *sim, size_t lab)
{
    const struct gm_broker_job *job = gm_simulate_broker_job(&sim->market, lab);
    cr_assert_not_null(job, "a job is gone");
    return job;
}

bool gm_sim_run(struct gm_sim *sim, uint64_t limit_ms)
{
    return gm_sim_run_until(sim, limit_ms, all_ended);
}

bool gm_sim_settle(struct gm_sim *sim, uint64_t limit_ms)
{
    return gm_sim_run_until(sim, limit_ms, all_compared);
}

/* ---- what has happened ---- */

static const struct gm_key_public *key_numbered(const struct gm_sim *sim, size_t worker)
{
    return &sim->market.machines[worker * sim->market.options.slot_count].key.public_key;
}

static struct gm_broker_standing standing_of(const struct gm_sim *sim, size_t worker)
{
    struct gm_broker_standing standing = {.banned = false};
    (void)gm_broker_standing(sim->at->broker, key_numbered(sim, worker), &standing);
    return standing;
}

bool gm_sim_log_says(const struct gm_sim *sim, const char *words)
{
    for (size_t i = 0; i < sim->at->decided.line_count; i++) {
        if (strstr(sim->at->decided.lines[i].text, words) != NULL)
            return true;
    }
    return false;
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
    const struct gm_broker_worker *known =
        gm_broker_worker_find(sim->at->broker, key_numbered(sim, worker));
    uint64_t most = 0;
    for (uint32_t i = 0; known != NULL && i < known->proven_count; i++)
        most = known->proven[i].flops_per_s > most ? known->proven[i].flops_per_s : most;
    return most;
}

uint64_t gm_sim_chains(const struct gm_sim *sim)
{
    return sim->chain_count;
}

const struct gm_broker *gm_sim_broker(const struct gm_sim *sim)
{
    return sim->at->broker;
}

uint64_t gm_sim_now_ms(const struct gm_sim *sim)
{
    return sim->market.now_ms;
}

uint64_t gm_sim_events(const struct gm_sim *sim)
{
    return sim->figures.decisions;
}

uint64_t gm_sim_crashes(const struct gm_sim *sim)
{
    return sim->figures.crashes;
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
    return sim->market.device_losses;
}

uint64_t gm_sim_tasks_beside(const struct gm_sim *sim)
{
    uint64_t count = 0;
    for (size_t i = 0; i < sim->market.machine_count; i++)
        count += sim->market.machines[i].slot > 0 ? sim->task_counts[i] : 0;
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
    return sim->market.evasions;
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
    return sim->at->blobs.entry_count;
}
