#include "roles/simulate/simulate.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/report/overview.h"
#include "roles/simulate/state.h"

enum { SECOND_MS = 1000, FULL_MS = 60000, AWAY_PART = 10, EXPLANATION_BYTES_MAX = 8 << 10 };

/* ---- setup and teardown ---- */

static void key_make(struct gm_market_sim *sim, struct gm_key *key)
{
    uint8_t seed[GM_KEY_SIZE];
    gm_simulate_random_bytes(sim, seed, sizeof seed);
    gm_key_from_seed(key, seed);
}

static uint64_t random_rate_near(struct gm_market_sim *sim, uint64_t mean)
{
    return sim->options.identical ? mean : gm_simulate_random_near(sim, mean);
}

static void machine_make(struct gm_market_sim *sim, struct gm_machine *machine, size_t key)
{
    const struct gm_simulate_options *options = &sim->options;
    key_make(sim, &machine->key);
    machine->trusted = key < options->house_count;
    machine->liar = !machine->trusted && gm_simulate_random_chance(sim, options->liar_ppm);
    machine->forged_ppm = options->forged_ppm;
    machine->profiles = GM_PROFILES_ALL;
    machine->segment_bytes = options->segment_bytes;
    machine->flops_per_s = machine->claimed_flops_per_s =
        machine->trusted ? options->trusted_flops_per_s
                         : random_rate_near(sim, options->flops_per_s);
    machine->up_bytes_per_s = random_rate_near(sim, options->up_bytes_per_s);
    machine->down_bytes_per_s =
        (uint64_t)((double)machine->up_bytes_per_s / (double)options->up_bytes_per_s *
                   (double)options->down_bytes_per_s);
    machine->at = &sim->brokers[key % sim->broker_count];
    if (machine->trusted)
        sim->trusted[key] = machine->key.public_key;
}

static enum gm_status market_make(struct gm_market_sim *sim, struct gm_error *err)
{
    const struct gm_simulate_options *options = &sim->options;
    const size_t brokers = options->partition_count != 0 ? options->partition_count : 1;
    const size_t machines =
        (options->house_count + (size_t)options->worker_count) * options->slot_count;
    key_make(sim, &sim->key);
    key_make(sim, &sim->requester);
    sim->brokers = gm_mem_new(brokers, sizeof *sim->brokers);
    sim->machines = gm_mem_new(machines, sizeof *sim->machines);
    sim->trusted = gm_mem_new(options->house_count, sizeof *sim->trusted);
    if (sim->brokers == NULL || sim->machines == NULL || sim->trusted == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for so many workers");
    sim->broker_count = brokers;
    sim->machine_count = machines;
    for (size_t i = 0; i < brokers; i++)
        gm_simulate_broker_init(&sim->brokers[i], sim);
    for (size_t i = 0; i < machines; i++) {
        const uint32_t slot = (uint32_t)(i % options->slot_count);
        if (slot == 0)
            machine_make(sim, &sim->machines[i], i / options->slot_count);
        else
            sim->machines[i] = sim->machines[i - 1];
        sim->machines[i].slot = slot;
    }
    return GM_OK;
}

enum gm_status gm_simulate_init(struct gm_market_sim *sim,
                                const struct gm_simulate_options *options,
                                const struct gm_simulate_job *jobs, size_t job_count,
                                struct gm_simulated *out, struct gm_error *err)
{
    *sim = (struct gm_market_sim){.options = *options,
                                  .out = out,
                                  .random = options->seed,
                                  .now_ms = 1,
                                  .start_unix_ms = 1800000000000,
                                  .tick_ms = SECOND_MS,
                                  .catch_ppm = GM_PPM / 2,
                                  .agenda.thing_bytes = sizeof(struct gm_simulate_event)};
    *out = (struct gm_simulated){.jobs = NULL};
    sim->options.slot_count += options->slot_count == 0;
    gm_buf_init(&sim->looked_up, GM_PROGRAM_ENCODED_MAX);
    gm_buf_init(&sim->draws, SIZE_MAX);
    GM_TRY(market_make(sim, err));
    return job_count > 0 ? gm_simulate_jobs_make(sim, jobs, job_count, err) : GM_OK;
}

void gm_simulate_fini(struct gm_market_sim *sim)
{
    struct gm_simulate_event moment;
    while (gm_simulate_event_next(sim, &moment))
        gm_mem_free(moment.bytes);
    for (size_t i = 0; i < 2 * sim->machine_count; i++) {
        gm_simulate_workers_stop(sim, i / 2);
        gm_mem_free(sim->machines[i / 2].hands[i % 2].roots);
        gm_program_free(sim->machines[i / 2].hands[i % 2].chain);
    }
    for (size_t i = 0; i < sim->broker_count; i++)
        gm_simulate_broker_fini(&sim->brokers[i]);
    gm_buf_fini(&sim->looked_up);
    gm_buf_fini(&sim->draws);
    gm_event_queue_fini(&sim->agenda);
    gm_mem_free(sim->brokers);
    gm_mem_free(sim->machines);
    gm_mem_free(sim->trusted);
    gm_simulate_jobs_fini(sim);
    gm_mem_free(sim->waiters);
}

enum gm_status gm_simulate_begin(struct gm_market_sim *sim, struct gm_error *err)
{
    const struct gm_simulate_event second = {.kind = GM_SIMULATE_EVENT_SECOND};
    for (size_t i = 0; i < sim->machine_count; i++)
        GM_TRY(gm_simulate_workers_start(sim, i, err));
    return gm_simulate_event_put(sim, SECOND_MS, &second);
}

/* ---- handling events ---- */

static enum gm_status broker_faults_inject(struct gm_sim_broker *at, struct gm_error *err)
{
    struct gm_market_sim *sim = at->sim;
    if (gm_simulate_random_event_occurs(sim, sim->options.trouble_ms, SECOND_MS)) {
        if (gm_simulate_random_chance(sim, 500000))
            return gm_simulate_broker_start(at, err);
        at->full_until_ms = sim->now_ms + FULL_MS;
    }
    const bool full = sim->now_ms < at->full_until_ms;
    if (full == at->paused)
        return GM_OK;
    struct gm_broker_event pause = {.kind = GM_BROKER_PAUSE,
                                    .reason = full ? "the disk is full" : NULL};
    at->paused = full;
    return gm_simulate_broker_event_handle(at, &pause, err);
}

static bool is_banned(const struct gm_machine *machine)
{
    struct gm_broker_standing standing = {.banned = false};
    (void)gm_broker_standing(machine->at->broker, &machine->key.public_key, &standing);
    return standing.banned;
}

static enum gm_status worker_churn_simulate(struct gm_market_sim *sim, struct gm_error *err)
{
    const uint64_t away_ms =
        sim->options.away_ms != 0 ? sim->options.away_ms : sim->options.stay_ms / AWAY_PART + 1;
    for (size_t i = sim->options.house_count; i < sim->machine_count && sim->options.stay_ms != 0;
         i++) {
        const bool here = sim->machines[i].hands[0].worker != NULL;
        if (here && gm_simulate_random_event_occurs(sim, sim->options.stay_ms, SECOND_MS)) {
            GM_TRY(gm_simulate_connections_close(sim, i, err));
            gm_simulate_workers_stop(sim, i);
            sim->out->left++;
            if (sim->options.tell != NULL)
                sim->options.tell(sim->now_ms, i + 1, "dropped out");
        } else if (!here && gm_simulate_random_event_occurs(sim, away_ms, SECOND_MS) &&
                   !is_banned(&sim->machines[i])) {
            GM_TRY(gm_simulate_workers_start(sim, i, err));
        }
    }
    return GM_OK;
}

static enum gm_status second_tick_handle(struct gm_market_sim *sim,
                                         const struct gm_simulate_event *moment,
                                         struct gm_error *err)
{
    GM_TRY(gm_simulate_event_put(sim, SECOND_MS, moment));
    for (struct gm_sim_broker *at = sim->brokers; at < sim->brokers + sim->broker_count; at++) {
        if (sim->now_ms < at->wakes_ms)
            continue;
        GM_TRY(broker_faults_inject(at, err));
        struct gm_broker_event tick = {.kind = GM_BROKER_TICK,
                                       .cut_off = at->cut_ms != 0 && sim->now_ms >= at->cut_ms &&
                                                  sim->now_ms < at->online_ms};
        GM_TRY(gm_simulate_broker_event_handle(at, &tick, err));
        if (at->config.partition_count != 0)
            GM_TRY(gm_simulate_broker_peers_sync(at, err));
    }
    return worker_churn_simulate(sim, err);
}

static enum gm_status event_dispatch(struct gm_market_sim *sim,
                                     const struct gm_simulate_event *moment, struct gm_error *err)
{
    if (moment->kind == GM_SIMULATE_EVENT_TO_BROKER && sim->now_ms < moment->at->online_ms)
        return GM_OK;
    if (moment->at != NULL && sim->now_ms < moment->at->wakes_ms)
        return gm_simulate_event_postpone(sim, *moment, moment->at->wakes_ms);
    switch (moment->kind) {
    case GM_SIMULATE_EVENT_TO_BROKER:
        return gm_simulate_broker_receive(moment, err);
    case GM_SIMULATE_EVENT_CHECKED:
        return gm_simulate_broker_check_end(moment, err);
    case GM_SIMULATE_EVENT_SECOND:
        return second_tick_handle(sim, moment, err);
    default:
        return gm_simulate_worker_event_handle(sim, moment, err);
    }
}

enum gm_status gm_simulate_advance(struct gm_market_sim *sim, enum gm_simulate_event_kind *kind,
                                   struct gm_error *err)
{
    struct gm_simulate_event moment;
    if (!gm_simulate_event_next(sim, &moment))
        return gm_error_set(err, GM_INTERNAL, "the simulation has not begun");
    const enum gm_status status = event_dispatch(sim, &moment, err);
    gm_mem_free(moment.bytes);
    *kind = moment.kind;
    return status;
}

/* ---- a whole run ---- */

static enum gm_status watch_hook_call(struct gm_market_sim *sim, struct gm_error *err)
{
    return sim->options.watch == NULL ? GM_OK
                                      : sim->options.watch(sim->options.watch_ctx, sim, err);
}

static void job_explain(struct gm_market_sim *sim, const struct gm_broker_job *job,
                        struct gm_buf *out)
{
    char text[GM_WIRE_TEXT_MAX];
    gm_buf_init(out, EXPLANATION_BYTES_MAX);
    if (job->state == GM_JOB_RUNNING) {
        (void)gm_broker_explanation_write(sim->brokers->broker,
                                          gm_simulate_broker_now(sim->brokers),
                                          (struct gm_bytes){job->id.bytes, GM_ID_BYTES}, out);
        return;
    }
    gm_broker_choice_text(job, text);
    gm_buf_append(out, text, strlen(text));
    gm_buf_append(out, "\n", 1);
}

static bool job_ends_poll(struct gm_market_sim *sim)
{
    bool ended = true;
    for (size_t i = 0; i < sim->job_count; i++) {
        const struct gm_broker_job *job = gm_simulate_broker_job(sim, i);
        struct gm_simulated_job *out = &sim->out->jobs[i];
        if (job == NULL || out->ended_ms != 0)
            continue;
        out->state = job->state;
        out->step = job->step;
        out->spent_nano = job->budget.spent_nano;
        out->reissued = job->reissued;
        out->rewinds = job->rewinds;
        if (job->state == GM_JOB_RUNNING) {
            ended = false;
            continue;
        }
        out->ended_ms = sim->now_ms;
        job_explain(sim, job, &out->explanation);
    }
    return ended;
}

static enum gm_status simulation_run(struct gm_market_sim *sim, struct gm_error *err)
{
    enum gm_simulate_event_kind kind;
    uint64_t looked_ms = 0;
    for (size_t i = 0; i < sim->broker_count; i++)
        GM_TRY(gm_simulate_broker_start(&sim->brokers[i], err));
    for (size_t i = 0; i < sim->job_count; i++)
        GM_TRY(gm_simulate_job_submit(sim, i, err));
    GM_TRY(watch_hook_call(sim, err));
    GM_TRY(gm_simulate_begin(sim, err));
    while (sim->now_ms < sim->options.limit_ms) {
        GM_TRY(gm_simulate_advance(sim, &kind, err));
        GM_TRY(watch_hook_call(sim, err));
        if (sim->now_ms < looked_ms + SECOND_MS)
            continue;
        looked_ms = sim->now_ms;
        if (job_ends_poll(sim))
            return GM_OK;
        GM_TRY(gm_simulate_jobs_feed(sim, err));
        if (sim->options.stop != NULL && atomic_load(sim->options.stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
    return GM_OK;
}

/* Computes the utilization of the broker's link and audit threads. Transfers and checks are counted
   in full when they are queued, so whatever is still queued at the end is subtracted. */
static void broker_load_sum(struct gm_market_sim *sim)
{
    const double passed_ms = (double)sim->now_ms;
    uint64_t checked_ms = sim->checking_ms;
    gm_line_reservations_cancel(&sim->line_sending, sim->now_ms);
    gm_line_reservations_cancel(&sim->line_in, sim->now_ms);
    for (size_t i = 0; i < sim->broker_count; i++) {
        for (size_t j = 0; j < GM_SIM_CHECKERS; j++)
            checked_ms -=
                gm_u64_max(sim->brokers[i].checkers_free_ms[j], sim->now_ms) - sim->now_ms;
    }
    sim->out->line_out = (double)sim->line_sending.used_ms / passed_ms;
    sim->out->line_in = (double)sim->line_in.used_ms / passed_ms;
    sim->out->checking =
        (double)checked_ms / passed_ms / (GM_SIM_CHECKERS * (double)sim->broker_count);
}

static void results_summarize(struct gm_market_sim *sim)
{
    struct gm_simulated *out = sim->out;
    const double passed_ms = (double)sim->now_ms;
    out->now_ms = sim->now_ms;
    out->wait_ms = sim->waits == 0 ? 0 : sim->waited_ms / sim->waits;
    broker_load_sum(sim);
    for (size_t i = sim->options.house_count; i < sim->machine_count; i++) {
        struct gm_machine *machine = &sim->machines[i];
        gm_line_reservations_cancel(&machine->device, sim->now_ms);
        gm_line_reservations_cancel(&machine->link, sim->now_ms);
        gm_simulate_machine_job_set(sim, machine, NULL);
        out->computing += (double)machine->device.used_ms / passed_ms / sim->options.worker_count;
        out->transferring += (double)machine->link.used_ms / passed_ms / sim->options.worker_count;
        if (machine->busy_since_ms != 0)
            sim->busy_ms += sim->now_ms - machine->busy_since_ms;
        out->liars += machine->liar;
        out->banned += is_banned(machine);
        out->banned_honest += is_banned(machine) && !machine->liar;
    }
    out->at_work = (double)sim->busy_ms / passed_ms / sim->options.worker_count;
    gm_simulate_jobs_summarize(sim);
    for (size_t i = 0; i < sim->job_count; i++) {
        const struct gm_broker_job *job = gm_simulate_broker_job(sim, i);
        if (job != NULL && out->jobs[i].ended_ms == 0)
            job_explain(sim, job, &out->jobs[i].explanation);
    }
}

enum gm_status gm_simulate(const struct gm_simulate_options *options,
                           const struct gm_simulate_job *jobs, size_t job_count,
                           struct gm_simulated *out, struct gm_error *err)
{
    struct gm_market_sim sim;
    enum gm_status status = gm_simulate_init(&sim, options, jobs, job_count, out, err);
    if (status == GM_OK)
        status = simulation_run(&sim, err);
    if (status == GM_OK || status == GM_CANCELLED)
        results_summarize(&sim);
    if (status == GM_OK)
        status = sim.starved == 0 ? gm_simulate_broker_ledger_check(sim.brokers, err)
                                  : gm_error_set(err, GM_INTERNAL,
                                                 "a segment names a blob that it cannot fetch");
    gm_simulate_fini(&sim);
    return status;
}

static struct gm_estimate_device device_describe(const struct gm_market_sim *sim, size_t index)
{
    const struct gm_machine *machine = &sim->machines[index];
    struct gm_estimate_device device = {
        .owner = index - machine->slot,
        .group_devices = sim->options.groups ? sim->options.slot_count : 1,
        .trusted = machine->trusted,
        .profiles = GM_PROFILES_ALL,
        .memory_bytes =
            machine->trusted ? sim->options.trusted_memory_bytes : sim->options.memory_bytes,
        .segment_bytes = machine->segment_bytes,
        .flops_per_s = machine->flops_per_s,
        .up_bytes_per_s = machine->trusted ? UINT64_MAX : machine->up_bytes_per_s};
    gm_op_set_add_known(&device.operations);
    return device;
}

enum gm_status gm_simulate_market(const struct gm_simulate_options *options,
                                  struct gm_estimate_market *out, struct gm_error *err)
{
    struct gm_market_sim sim;
    struct gm_simulated unused;
    struct gm_broker_config config;
    const enum gm_status status = gm_simulate_init(&sim, options, NULL, 0, &unused, err);
    gm_broker_config_init(&config);
    *out = (struct gm_estimate_market){.price = options->price,
                                       .replay_first = config.replay_first,
                                       .audit_full_every = config.audit_full_every,
                                       .replica_ppm = config.replica_ppm_min,
                                       .segments = options->segments,
                                       .segment_ms = options->segment_ms};
    for (size_t i = 0; status == GM_OK && i < sim.machine_count && i < GM_SUPPLY_ROWS; i++)
        out->devices[out->device_count++] = device_describe(&sim, i);
    gm_simulate_fini(&sim);
    return status;
}

void gm_simulated_fini(struct gm_simulated *out)
{
    for (size_t i = 0; i < out->job_count; i++)
        gm_buf_fini(&out->jobs[i].explanation);
    gm_mem_free(out->jobs);
    *out = (struct gm_simulated){.jobs = NULL};
}
