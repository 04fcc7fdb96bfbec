#include "simulate/simulate.h"

#include <math.h>
#include <string.h>

#include "base/mem.h"
#include "broker/report/overview.h"
#include "broker/segment/choice.h"
#include "simulate/state.h"

enum { SECOND_MS = 1000, FULL_MS = 60000, AWAY_PART = 10, EXPLANATION_BYTES_MAX = 8 << 10 };

/* ---- life ---- */

static void key_make(struct gm_market_sim *sim, struct gm_key *key)
{
    uint8_t seed[GM_KEY_SIZE];
    gm_simulate_random_bytes(sim, seed, sizeof seed);
    gm_key_from_seed(key, seed);
}

static uint64_t rate_draw(struct gm_market_sim *sim, uint64_t mean)
{
    return sim->options.identical ? mean : gm_simulate_random_about(sim, mean);
}

static enum gm_status machines_make(struct gm_market_sim *sim, struct gm_error *err)
{
    const struct gm_simulate_options *options = &sim->options;
    key_make(sim, &sim->key);
    key_make(sim, &sim->requester);
    sim->machine_count = options->house_count + (size_t)options->worker_count;
    sim->machines = gm_mem_new(sim->machine_count, sizeof *sim->machines);
    sim->house = gm_mem_new(options->house_count, sizeof *sim->house);
    if (sim->machines == NULL || sim->house == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "no memory for so many workers");
    for (size_t i = 0; i < sim->machine_count; i++) {
        struct gm_machine *machine = &sim->machines[i];
        key_make(sim, &machine->key);
        machine->house = i < options->house_count;
        machine->liar = !machine->house && gm_simulate_random_chance(sim, options->liar_ppm);
        machine->features = GM_FEATURES_ALL;
        machine->segment_bytes = options->segment_bytes;
        machine->flops_per_s =
            machine->house ? options->house_flops_per_s : rate_draw(sim, options->flops_per_s);
        machine->up_bytes_per_s = rate_draw(sim, options->up_bytes_per_s);
        machine->down_bytes_per_s =
            (uint64_t)((double)machine->up_bytes_per_s / (double)options->up_bytes_per_s *
                       (double)options->down_bytes_per_s);
        if (machine->house)
            sim->house[i] = machine->key.public_key;
    }
    return GM_OK;
}

static void sim_fini(struct gm_market_sim *sim)
{
    struct gm_simulate_event moment;
    while (gm_simulate_event_next(sim, &moment))
        gm_mem_free(moment.bytes);
    for (size_t i = 0; sim->machines != NULL && i < sim->machine_count; i++) {
        gm_simulate_workers_stop(sim, i);
        gm_mem_free(sim->machines[i].hands[0].roots);
        gm_mem_free(sim->machines[i].hands[1].roots);
    }
    gm_broker_free(sim->broker);
    gm_broker_out_fini(&sim->decided);
    gm_store_close(sim->store);
    gm_blob_table_clear(&sim->results);
    gm_buf_fini(&sim->looked_up);
    gm_buf_fini(&sim->draws);
    gm_event_queue_fini(&sim->agenda);
    gm_mem_free(sim->machines);
    gm_mem_free(sim->house);
    gm_simulate_jobs_fini(sim);
    gm_mem_free(sim->waiters);
}

static enum gm_status watch(struct gm_market_sim *sim, struct gm_error *err)
{
    return sim->options.watch == NULL ? GM_OK
                                      : sim->options.watch(sim->options.watch_ctx, sim, err);
}

static enum gm_status sim_begin(struct gm_market_sim *sim, struct gm_error *err)
{
    const struct gm_simulate_event second = {.kind = GM_SIMULATE_EVENT_SECOND};
    gm_broker_out_init(&sim->decided);
    gm_buf_init(&sim->looked_up, 0);
    gm_buf_init(&sim->draws, SIZE_MAX);
    GM_TRY(machines_make(sim, err));
    GM_TRY(gm_simulate_broker_open(sim, err));
    for (size_t i = 0; i < sim->job_count; i++)
        GM_TRY(gm_simulate_broker_submit(sim, i, err));
    GM_TRY(watch(sim, err));
    for (size_t i = 0; i < sim->machine_count; i++)
        GM_TRY(gm_simulate_workers_start(sim, i, err));
    return gm_simulate_event_put(sim, SECOND_MS, &second);
}

/* ---- what happens ---- */

static enum gm_status broker_trouble(struct gm_market_sim *sim, struct gm_error *err)
{
    if (gm_simulate_random_strikes(sim, sim->options.trouble_ms, SECOND_MS)) {
        if (gm_simulate_random_chance(sim, 500000))
            return gm_simulate_broker_restart(sim, err);
        sim->full_until_ms = sim->now_ms + FULL_MS;
    }
    const bool full = sim->now_ms < sim->full_until_ms;
    if (full == sim->paused)
        return GM_OK;
    struct gm_broker_event pause = {.kind = GM_BROKER_PAUSE,
                                    .reason = full ? "the disk is full" : NULL};
    sim->paused = full;
    return gm_simulate_broker_event(sim, &pause, err);
}

static enum gm_status workers_change(struct gm_market_sim *sim, struct gm_error *err)
{
    const uint64_t away_ms =
        sim->options.away_ms != 0 ? sim->options.away_ms : sim->options.stay_ms / AWAY_PART + 1;
    for (size_t i = sim->options.house_count; i < sim->machine_count; i++) {
        const bool here = sim->machines[i].hands[0].worker != NULL;
        struct gm_broker_standing standing = {.banned = false};
        if (here && gm_simulate_random_strikes(sim, sim->options.stay_ms, SECOND_MS)) {
            GM_TRY(gm_simulate_broker_leave(sim, i, err));
            gm_simulate_workers_stop(sim, i);
            sim->out->left++;
            if (sim->options.tell != NULL)
                sim->options.tell(sim->now_ms, i + 1, "dropped out");
        } else if (!here && gm_simulate_random_strikes(sim, away_ms, SECOND_MS)) {
            (void)gm_broker_standing(sim->broker, &sim->machines[i].key.public_key, &standing);
            if (!standing.banned)
                GM_TRY(gm_simulate_workers_start(sim, i, err));
        }
    }
    return GM_OK;
}

static enum gm_status second_pass(struct gm_market_sim *sim, const struct gm_simulate_event *moment,
                                  struct gm_error *err)
{
    struct gm_broker_event tick = {.kind = GM_BROKER_TICK};
    GM_TRY(gm_simulate_event_put(sim, SECOND_MS, moment));
    GM_TRY(broker_trouble(sim, err));
    GM_TRY(gm_simulate_broker_event(sim, &tick, err));
    return workers_change(sim, err);
}

static enum gm_status check_end(struct gm_market_sim *sim, const struct gm_simulate_event *moment,
                                struct gm_error *err)
{
    static const uint8_t proof[] = "simulated";
    struct gm_broker_checked checked = {.outcome = moment->wrong ? GM_BROKER_OUTCOME_WRONG
                                                                 : GM_BROKER_OUTCOME_RIGHT,
                                        .tile_count = 8,
                                        .text = "simulated",
                                        .query = (uint32_t)moment->number,
                                        .difference = moment->difference};
    struct gm_broker_event event = {.kind = GM_BROKER_CHECKED, .checked = &checked};
    memcpy(checked.lease, moment->lease, GM_ID_BYTES);
    if (moment->wrong)
        checked.proof = (struct gm_bytes){proof, sizeof proof};
    return gm_simulate_broker_event(sim, &event, err);
}

static enum gm_status moment_take(struct gm_market_sim *sim, const struct gm_simulate_event *moment,
                                  struct gm_error *err)
{
    switch (moment->kind) {
    case GM_SIMULATE_EVENT_TO_BROKER:
        return gm_simulate_broker_receive(sim, moment, err);
    case GM_SIMULATE_EVENT_CHECKED:
        return check_end(sim, moment, err);
    case GM_SIMULATE_EVENT_SECOND:
        return second_pass(sim, moment, err);
    default:
        return gm_simulate_workers_moment(sim, moment, err);
    }
}

static void job_explain(struct gm_market_sim *sim, const struct gm_broker_job *job,
                        struct gm_buf *out)
{
    char text[GM_WIRE_TEXT_MAX];
    gm_buf_init(out, EXPLANATION_BYTES_MAX);
    if (job->state == GM_JOB_RUNNING) {
        (void)gm_broker_story(sim->broker, gm_simulate_broker_now(sim),
                              (struct gm_bytes){job->id.bytes, GM_ID_BYTES}, out);
        return;
    }
    gm_broker_choice_text(job, text);
    gm_buf_append(out, text, strlen(text));
    gm_buf_append(out, "\n", 1);
}

static bool all_ended(struct gm_market_sim *sim)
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

static enum gm_status run(struct gm_market_sim *sim, struct gm_error *err)
{
    struct gm_simulate_event moment;
    uint64_t looked_ms = 0;
    while (sim->now_ms < sim->options.limit_ms && gm_simulate_event_next(sim, &moment)) {
        const enum gm_status status = moment_take(sim, &moment, err);
        gm_mem_free(moment.bytes);
        GM_TRY(status);
        GM_TRY(watch(sim, err));
        if (sim->now_ms < looked_ms + SECOND_MS)
            continue;
        looked_ms = sim->now_ms;
        if (all_ended(sim))
            return GM_OK;
        if (sim->options.stop != NULL && atomic_load(sim->options.stop))
            return gm_error_set(err, GM_CANCELLED, "stopped");
    }
    return GM_OK;
}

static void sum_up(struct gm_market_sim *sim)
{
    struct gm_simulated *out = sim->out;
    const double passed_ms = (double)sim->now_ms;
    out->now_ms = sim->now_ms;
    out->wait_ms = sim->waits == 0 ? 0 : sim->waited_ms / sim->waits;
    out->line_out = fmin(1, (double)(sim->line_out.used_ms + sim->line_bases.used_ms) / passed_ms);
    out->line_in = (double)sim->line_in.used_ms / passed_ms;
    for (size_t i = sim->options.house_count; i < sim->machine_count; i++) {
        struct gm_machine *machine = &sim->machines[i];
        struct gm_broker_standing standing = {.banned = false};
        gm_line_cut(&machine->device, sim->now_ms);
        gm_line_cut(&machine->link, sim->now_ms);
        gm_simulate_job_join(sim, machine, NULL);
        out->computing += (double)machine->device.used_ms / passed_ms / sim->options.worker_count;
        out->transferring += (double)machine->link.used_ms / passed_ms / sim->options.worker_count;
        if (machine->busy_since_ms != 0)
            sim->busy_ms += sim->now_ms - machine->busy_since_ms;
        (void)gm_broker_standing(sim->broker, &machine->key.public_key, &standing);
        out->liars += machine->liar;
        out->banned += standing.banned;
        out->banned_honest += standing.banned && !machine->liar;
    }
    out->at_work = (double)sim->busy_ms / passed_ms / sim->options.worker_count;
    gm_simulate_jobs_sum(sim);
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
    struct gm_market_sim sim = {.options = *options,
                                .out = out,
                                .random = options->seed,
                                .agenda.thing_bytes = sizeof(struct gm_simulate_event),
                                .now_ms = 1};
    *out = (struct gm_simulated){.jobs = NULL};
    enum gm_status status = gm_simulate_jobs_make(&sim, jobs, job_count, err);
    if (status == GM_OK)
        status = sim_begin(&sim, err);
    if (status == GM_OK)
        status = run(&sim, err);
    if (status == GM_OK || status == GM_CANCELLED)
        sum_up(&sim);
    if (status == GM_OK)
        status = gm_simulate_broker_books_check(&sim, err);
    sim_fini(&sim);
    return status;
}

static struct gm_estimate_device device_describe(const struct gm_market_sim *sim, size_t index)
{
    const struct gm_machine *machine = &sim->machines[index];
    struct gm_estimate_device device = {
        .owner = index,
        .house = machine->house,
        .features = machine->features,
        .profiles = GM_PROFILES_ALL,
        .memory_bytes =
            machine->house ? sim->options.house_memory_bytes : sim->options.memory_bytes,
        .segment_bytes = machine->segment_bytes,
        .flops_per_s = machine->flops_per_s,
        .up_bytes_per_s = machine->house ? UINT64_MAX : machine->up_bytes_per_s};
    gm_op_set_add_known(&device.operations);
    return device;
}

enum gm_status gm_simulate_market(const struct gm_simulate_options *options,
                                  struct gm_estimate_market *out, struct gm_error *err)
{
    struct gm_market_sim sim = {.options = *options, .random = options->seed};
    const enum gm_status status = machines_make(&sim, err);
    gm_broker_config_init(&sim.config);
    *out = (struct gm_estimate_market){.price = options->price,
                                       .replay_first = sim.config.replay_first,
                                       .audit_full_every = sim.config.audit_full_every,
                                       .replica_ppm = sim.config.replica_ppm_min,
                                       .segments = (enum gm_estimate_segments)options->segments,
                                       .segment_ms = options->segment_ms,
                                       .features = GM_FEATURES_ALL};
    for (size_t i = 0; status == GM_OK && i < sim.machine_count && i < GM_SUPPLY_ROWS; i++)
        out->devices[out->device_count++] = device_describe(&sim, i);
    gm_mem_free(sim.machines);
    gm_mem_free(sim.house);
    return status;
}

void gm_simulated_fini(struct gm_simulated *out)
{
    for (size_t i = 0; i < out->job_count; i++)
        gm_buf_fini(&out->jobs[i].explanation);
    gm_mem_free(out->jobs);
    *out = (struct gm_simulated){.jobs = NULL};
}
