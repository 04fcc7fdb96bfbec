#include "rounds.h"

#include "gm_test.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "roles/broker/defaults.h"
#include "roles/broker/server/store/ledger_mirror.h"
#include "roles/broker/state/segment/disputes.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/segment/phase.h"
#include "roles/broker/state/table.h"
#include "roles/broker/state/trust.h"
#include "sim_state.h"
#include "training/job/best.h"
#include "training/job/cost.h"

enum { ROOTS_MAX = 128, COMPARE_EVERY = 53, LIMIT_MS = 4 * 3600000 };
enum { ROUNDS_WATCHED = 32 };

struct telling {
    struct gm_rounds_story story;
    const struct gm_lab *lab;
    struct gm_rounds_end end;
    uint64_t decisions;
    struct gm_store *backup;
    struct gm_blob_table backup_blobs;
    /* Each round's state hash as last seen, or zeros if the round has not been seen yet. */
    struct gm_hash states[ROUNDS_WATCHED];
    bool begun, struck, replaced, reopened;
};

/* ---- the broker's store ---- */

static enum gm_status entry_copy(void *ctx, const struct gm_entry *entry, struct gm_error *err)
{
    return gm_store_apply(ctx, entry, 1, err);
}

static enum gm_status backup_make(struct telling *telling, const struct gm_market_sim *sim,
                                  struct gm_error *err)
{
    const struct gm_entry_key from = {.kind = GM_ENTRY_JOB}, to = {.kind = GM_ENTRY_REVISION + 1};
    GM_TRY(gm_store_mem_open(&telling->backup));
    gm_sim_blobs_add(&telling->backup_blobs, &sim->brokers->blobs);
    return gm_store_range(sim->brokers->store, &from, &to, entry_copy, telling->backup, err);
}

/* Restores the backup, but keeps the complete ledger, as a real restore gets it from the ledger's
   replica. */
static enum gm_status backup_restore(struct telling *telling, struct gm_market_sim *sim,
                                     struct gm_error *err)
{
    bool copied;
    GM_TRY(gm_broker_restore_marker_write(telling->backup, err));
    GM_TRY(gm_broker_ledger_copy(sim->brokers->store, telling->backup, true, &copied, err));
    gm_store_close(sim->brokers->store);
    sim->brokers->store = telling->backup;
    telling->backup = NULL;
    gm_blob_table_clear(&sim->brokers->blobs);
    gm_sim_blobs_add(&sim->brokers->blobs, &telling->backup_blobs);
    return gm_simulate_broker_start(sim->brokers, err);
}

/* ---- injecting faults and recording the outcome ---- */

static enum gm_status buyer_send(struct gm_market_sim *sim, const struct gm_message *message,
                                 struct gm_error *err)
{
    const struct gm_message *reply;
    return gm_simulate_request(sim->brokers, &sim->requester.public_key, message, &reply, err);
}

static enum gm_status fault_inject(struct telling *telling, struct gm_market_sim *sim,
                                   struct gm_error *err)
{
    const enum gm_rounds_blow blow = telling->story.blow;
    const size_t machine = blow != GM_ROUNDS_KILL_HOUSE;
    struct gm_message cancel = {.type = GM_MESSAGE_CANCEL};
    memcpy(cancel.cancel.job, sim->jobs->id.bytes, GM_ID_BYTES);
    telling->struck = true;
    if (blow == GM_ROUNDS_CRASH)
        return gm_simulate_broker_start(sim->brokers, err);
    if (blow == GM_ROUNDS_RESTORE)
        return backup_restore(telling, sim, err);
    if (blow == GM_ROUNDS_CANCEL || blow == GM_ROUNDS_INTERRUPT)
        return buyer_send(sim, &cancel, err);
    GM_TRY(gm_simulate_connections_close(sim, machine, err));
    gm_simulate_workers_stop(sim, machine);
    return blow == GM_ROUNDS_SILENCE || blow == GM_ROUNDS_ABSCOND
               ? GM_OK
               : gm_simulate_workers_start(sim, machine, err);
}

static bool is_fault_due(const struct telling *telling, const struct gm_market_sim *sim,
                         const struct gm_broker_job *job)
{
    if (telling->story.moment == GM_ROUNDS_AT_CLAIM)
        return job->segments.count > 0 && job->segments.at[job->segments.count - 1]->is_claim;
    if (telling->story.moment != GM_ROUNDS_IN_CONTEST)
        return telling->story.moment == GM_ROUNDS_AT_ONCE || telling->replaced;
    for (size_t i = 0; i < job->segments.count; i++) {
        const struct gm_broker_segment *run = job->segments.at[i];
        if (run->lease->task.kind == GM_TASK_EVALUATE && gm_broker_is_challenger(run) &&
            gm_key_public_equal(&run->lease->key, &sim->machines[1].key.public_key))
            return true;
    }
    return false;
}

static enum gm_status recheck_ask(struct telling *telling, struct gm_market_sim *sim,
                                  struct gm_error *err)
{
    struct gm_message ask = {.type = GM_MESSAGE_BUDGET,
                             .budget = {.request = {99},
                                        .price_max = GM_AS_IT_IS,
                                        .redo_ppm = GM_AS_IT_IS,
                                        .recheck = GM_RECHECK_PAY}};
    memcpy(ask.budget.job, sim->jobs->id.bytes, GM_ID_BYTES);
    telling->reopened = true;
    return buyer_send(sim, &ask, err);
}

static enum gm_status budget_refill(struct telling *telling, struct gm_market_sim *sim,
                                    struct gm_error *err)
{
    struct gm_message more = {.type = GM_MESSAGE_BUDGET,
                              .budget = {.nano = telling->story.refill_nano,
                                         .price_max = GM_AS_IT_IS,
                                         .redo_ppm = GM_AS_IT_IS}};
    memcpy(more.budget.job, sim->jobs->id.bytes, GM_ID_BYTES);
    gm_store_u64(more.budget.request, 100 + telling->end.refills++);
    return buyer_send(sim, &more, err);
}

static void machines_configure(const struct gm_rounds_story *story, struct gm_market_sim *sim)
{
    const uint64_t claimed = sim->jobs->cost.step_flops * 1000 / GM_ROUNDS_STEP_MS;
    sim->machines->claimed_flops_per_s = claimed;
    if (!story->able_house)
        sim->machines->segment_bytes = 0;
    sim->jobs->diverges = story->diverges;
    for (uint32_t i = 0; i < story->worker_count; i++) {
        const struct gm_rounds_worker *role = &story->workers[i];
        struct gm_machine *machine = &sim->machines[1 + i];
        machine->liar = role->liar;
        machine->misconduct = role->misconduct;
        const uint32_t times = role->slow_times == 0 ? 1 : role->slow_times;
        machine->flops_per_s /= times;
        machine->claimed_flops_per_s = claimed / (role->boasts ? 1 : times);
        machine->segment_bytes *= !role->unwilling;
    }
}

/* Counts the job's missing, forged and stale validation losses. Every honest simulated evaluation
   gives a loss of 1. */
static void validation_losses_tally(struct telling *telling, const struct gm_broker_job *job)
{
    struct gm_rounds_end *end = &telling->end;
    const struct gm_broker_kept *kept = gm_broker_kept_find(job, job->step);
    if (!telling->story.evaluates || kept == NULL || job->step >= ROUNDS_WATCHED)
        return;
    const struct gm_hash state = gm_state_root(kept->roots, kept->root_count);
    struct gm_hash *seen = &telling->states[job->step];
    const bool first = gm_hash_equal(seen, &(struct gm_hash){{0}});
    const bool replaced = !first && !gm_hash_equal(seen, &state);
    *seen = state;
    telling->replaced |= replaced;
    end->losses_missing = end->losses_forged = 0;
    for (uint32_t round = 0; round <= job->step; round++) {
        const float loss = gm_best_loss(gm_buf_view(&job->losses.curve), round);
        const bool known = !isnan(loss);
        end->losses_missing += !known;
        end->losses_forged += known && loss != 1;
        end->losses_stale += known && replaced && round == job->step;
        end->overtook |= !known && first && round < job->step;
    }
}

static void outcome_record(struct telling *telling, const struct gm_market_sim *sim,
                           const struct gm_broker_job *job)
{
    struct gm_rounds_end *end = &telling->end;
    const struct gm_sim_job *own = sim->jobs;
    if (end->trained_ms == 0 && job->step == own->recipe.step_count)
        end->trained_ms = sim->now_ms;
    validation_losses_tally(telling, job);
    end->given_nano = job->budget.given_nano;
    end->replica_flops = own->cost.step_flops * telling->story.inner_steps;
    end->owed_ppm = gm_broker_owed_ppm(sim->brokers->broker, job);
    end->replayed = job->segments.replayed;
    end->unreplayed = job->segments.unreplayed;
    end->update_bytes = own->update_bytes;
    end->weights_bytes = own->weights_bytes;
    end->stall_alarms = sim->brokers->broker->alarms.count[GM_ALARM_STALL];
    for (size_t i = 0; i < sim->job_count; i++)
        end->progress[i] = (double)gm_simulate_broker_job(sim, i)->step *
                           (double)sim->jobs[i].cost.step_flops *
                           (gm_diloco_is_outer(&sim->jobs[i].recipe)
                                ? telling->story.replicas * telling->story.inner_steps
                                : 1);
    for (uint32_t i = 0; i < telling->story.worker_count; i++) {
        const struct gm_machine *machine = &sim->machines[1 + i];
        const struct gm_broker_worker *worker =
            gm_broker_worker_find(sim->brokers->broker, &machine->key.public_key);
        end->workers[i] = (struct gm_rounds_pay){.honest_flops = machine->honest_flops};
        if (worker == NULL)
            continue;
        end->workers[i].banned = worker->banned;
        end->workers[i].earned_flops = worker->pay.escrow.released;
        for (size_t day = 0; day < GM_BROKER_HELD_DAYS; day++)
            end->workers[i].earned_flops += worker->pay.escrow.held[day];
    }
    if (job->state == GM_JOB_RUNNING || job->kept_count == 0)
        return;
    const struct gm_broker_kept *kept = job->kept[job->kept_count - 1];
    const struct gm_hash hash = gm_state_root(kept->roots, kept->root_count);
    if (gm_hash_equal(&hash, &end->hash))
        return;
    struct gm_hash alone[ROOTS_MAX];
    cr_assert_leq(kept->root_count, ROOTS_MAX);
    gm_lab_alone(telling->lab, kept->step, alone);
    const struct gm_hash wanted = gm_state_root(alone, kept->root_count);
    end->hash = hash;
    end->right = gm_hash_equal(&hash, &wanted);
}

static enum gm_status scenario_watch(void *ctx, struct gm_market_sim *sim, struct gm_error *err)
{
    struct telling *telling = ctx;
    const struct gm_rounds_story *story = &telling->story;
    if (!telling->begun)
        machines_configure(story, sim);
    telling->begun = true;
    if (sim->out->decisions == telling->decisions)
        return GM_OK;
    const bool changed = sim->brokers->decided.entry_count > 0;
    const uint64_t event = telling->end.events += changed;
    const struct gm_broker_job *job = gm_simulate_broker_job(sim, 0);
    outcome_record(telling, sim, job);
    if (changed && (event + story->seed) % COMPARE_EVERY == 0)
        cr_assert(gm_sim_is_stored(sim->brokers, sim->brokers->broker), "seed %llu",
                  (unsigned long long)story->seed);
    if (story->refill_nano != 0 && job->state == GM_JOB_RUNNING && job->budget.stopped_unix_ms != 0)
        GM_TRY(budget_refill(telling, sim, err));
    if (story->blow == GM_ROUNDS_RESTORE && !telling->struck && telling->backup == NULL &&
        event >= story->blow_event * 2 / 3)
        GM_TRY(backup_make(telling, sim, err));
    if (story->blow != GM_ROUNDS_CALM && !telling->struck && event >= story->blow_event &&
        is_fault_due(telling, sim, job))
        GM_TRY(fault_inject(telling, sim, err));
    if (story->blow == GM_ROUNDS_INTERRUPT && !telling->reopened && job->state == GM_JOB_CANCELLED)
        GM_TRY(recheck_ask(telling, sim, err));
    if (story->blow == GM_ROUNDS_ABSCOND && gm_broker_job_over(job)) {
        *(telling->reopened ? &telling->end.disputed_after : &telling->end.disputed_before) =
            gm_broker_disputed(sim->brokers->broker, job).steps;
        if (!telling->reopened)
            GM_TRY(recheck_ask(telling, sim, err));
    }
    outcome_record(telling, sim, gm_simulate_broker_job(sim, 0));
    telling->decisions = sim->out->decisions;
    return GM_OK;
}

static void line_print(uint64_t at_ms, size_t machine, const char *text)
{
    (void)fprintf(stderr, "%9.3f %2zu: %s\n", (double)at_ms / 1000, machine, text);
}

/* ---- setting up and running a scenario ---- */

static struct gm_simulate_options options_make(struct telling *telling, const struct gm_lab *lab)
{
    const struct gm_rounds_story *story = &telling->story;
    const struct gm_recipe inner = gm_diloco_inner(&lab->recipe);
    const struct gm_recipe_programs programs = gm_diloco_inner_programs(&lab->programs);
    /* In so small a model, hashing takes most of a step's time. */
    const struct gm_machine unit = {.flops_per_s = 1000000};
    const double unit_ms =
        2 * gm_machine_task_ms(&unit, programs.gradient, gm_program_flops(programs.gradient),
                               true) +
        gm_machine_task_ms(&unit, programs.update, gm_program_flops(programs.update), true);
    const uint64_t rate = (uint64_t)(unit_ms / GM_ROUNDS_STEP_MS * (double)unit.flops_per_s);
    cr_assert_eq(inner.shard_count, 2);
    return (struct gm_simulate_options){
        .seed = story->seed,
        .worker_count = story->worker_count,
        .house_count = 1,
        .flops_per_s = rate,
        .trusted_flops_per_s = story->able_house ? rate : 10 * rate,
        .up_bytes_per_s = 1 << 20,
        .down_bytes_per_s = 1 << 22,
        .broker_bytes_per_s = 1 << 27,
        .identical = true,
        .memory_bytes = 1 << 30,
        .trusted_memory_bytes = 1 << 30,
        .segment_bytes = 1 << 30,
        .copy_count = 1,
        .segments = story->neighbour != 0 ? GM_SEGMENTS_ALWAYS : GM_SEGMENTS_AUTO,
        .segment_ms = 60000,
        .forged_ppm = story->forged_ppm == 0 ? GM_PPM : story->forged_ppm,
        .loss_ppm = story->stormy ? 20000 : 0,
        .stay_ms = story->stormy ? 240000 : 0,
        .trouble_ms = story->stormy ? 120000 : 0,
        .price = GM_COST_UNIT, /* At this price, one operation costs one nano-credit. */
        .limit_ms = story->limit_ms == 0 ? LIMIT_MS : story->limit_ms,
        .tell = getenv("GM_MARKETS_LOG") != NULL ? line_print : NULL,
        .watch = scenario_watch,
        .watch_ctx = telling};
}

static struct gm_rounds_story defaults_fill(struct gm_rounds_story story)
{
    story.replicas = story.replicas == 0 ? 4 : story.replicas;
    story.inner_steps = story.inner_steps == 0 ? 6 : story.inner_steps;
    story.steps = story.steps == 0 ? 22 : story.steps;
    story.worker_count = story.worker_count == 0 ? 5 : story.worker_count;
    return story;
}

static struct gm_estimate quote_make(const struct gm_simulate_options *options,
                                     const struct gm_lab *lab, bool able_house)
{
    static struct gm_estimate_market market;
    struct gm_estimate_job job;
    cr_assert_eq(gm_simulate_market(options, &market, NULL), GM_OK);
    cr_assert_eq(
        gm_estimate_job_make(&lab->recipe, &lab->programs, 0, GM_AUDIT_SAMPLES_DEFAULT, &job, NULL),
        GM_OK);
    for (size_t i = 0; i < market.device_count; i++) {
        if (market.devices[i].trusted && !able_house)
            market.devices[i].segment_bytes = 0;
    }
    return gm_estimate_make(&job, &market, 0);
}

struct gm_rounds_end gm_rounds_story_run(const struct gm_rounds_story *story)
{
    struct telling telling = {.story = defaults_fill(*story)};
    const size_t count = story->neighbour != 0 ? 2 : 1;
    struct gm_error err = {.text = ""};
    struct gm_lab labs[2];
    struct gm_hash files[2][GM_LAB_FILES_MAX];
    struct gm_simulate_job jobs[2];
    struct gm_simulated out;
    for (size_t i = 0; i < count; i++) {
        const struct gm_lab_rounds rounds = {.seed = i,
                                             .replicas = telling.story.replicas,
                                             .inner_steps = telling.story.inner_steps,
                                             .steps = telling.story.steps,
                                             .ordinary = i > 0 && story->neighbour != 2,
                                             .evaluates = story->evaluates,
                                             .version_3 = story->version_3,
                                             .wide = story->wide,
                                             .train = story->train,
                                             .verify = story->verify};
        gm_lab_rounds_init(&labs[i], &rounds);
        jobs[i] = gm_lab_job(&labs[i], files[i]);
        jobs[i].buyer = (uint8_t)i;
        jobs[i].budget_nano = i == 0 ? story->budget_nano : 0;
    }
    telling.lab = labs;
    const struct gm_simulate_options options = options_make(&telling, labs);
    const enum gm_status status = gm_simulate(&options, jobs, count, &out, &err);
    struct gm_rounds_end end = telling.end;
    if (story->wide)
        end.quote = quote_make(&options, labs, story->able_house);
    end.state = (enum gm_job_state)out.jobs->state;
    end.round = out.jobs->step;
    end.doubtful_rounds = out.jobs->doubtful_steps;
    end.ms = out.jobs->ended_ms;
    end.spent_nano = out.jobs->spent_nano;
    end.rewinds = out.jobs->rewinds;
    end.up_bytes = out.jobs->up_bytes;
    end.down_bytes = out.jobs->down_bytes;
    if (options.tell != NULL && out.jobs->explanation.size_bytes > 0)
        (void)fwrite(out.jobs->explanation.data, 1, out.jobs->explanation.size_bytes, stderr);
    gm_simulated_fini(&out);
    for (size_t i = 0; i < count; i++)
        gm_lab_fini(&labs[i]);
    gm_store_close(telling.backup);
    gm_blob_table_clear(&telling.backup_blobs);
    cr_assert_eq(status, GM_OK, "seed %llu, blow %d at %llu: %s", (unsigned long long)story->seed,
                 (int)story->blow, (unsigned long long)story->blow_event, err.text);
    return end;
}

void gm_rounds_expect_done(const struct gm_rounds_story *story, const struct gm_rounds_end *end)
{
    char name[64];
    (void)snprintf(name, sizeof name, "seed %llu, blow %d at %llu", (unsigned long long)story->seed,
                   (int)story->blow, (unsigned long long)story->blow_event);
    cr_assert_eq(end->state, GM_JOB_DONE, "%s: state %d in round %u", name, (int)end->state,
                 end->round);
    cr_assert(end->right, "%s: other weights than alone", name);
    for (size_t i = 0; i < GM_ROUNDS_WORKERS_MAX; i++) {
        const struct gm_rounds_pay *pay = &end->workers[i];
        cr_assert(story->workers[i].liar || !pay->banned, "%s: worker %zu is banned", name, i);
        cr_assert_leq(pay->earned_flops, pay->honest_flops, "%s: worker %zu earned %llu for %llu",
                      name, i, (unsigned long long)pay->earned_flops,
                      (unsigned long long)pay->honest_flops);
    }
}

struct gm_rounds_end gm_rounds_run_to_done(const struct gm_rounds_story *story)
{
    const struct gm_rounds_end end = gm_rounds_story_run(story);
    gm_rounds_expect_done(story, &end);
    return end;
}
