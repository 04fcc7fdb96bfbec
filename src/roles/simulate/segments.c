/* Simulates a machine running a segment (a lease of consecutive steps). Steps, audit evidence and
   uploads take time and yield fake hashes. worker/worker_segment.h defines the actions. */
#include <string.h>

#include "foundations/base/mem.h"
#include "kernels/dialect.h"
#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"
#include "verification/rules/audit.h"

enum {
    PIECE_BYTES = 8 << 20, /* Concurrent uploads share the link in pieces of this size. */
    LOSS_ONE = 0x3f800000,
    LOSS_HALF = 0x3f000000,
};

static struct gm_machine *machine_of(struct gm_market_sim *sim, uint32_t index)
{
    return &sim->machines[index / 2];
}

static struct gm_simulate_worker *worker_at(struct gm_market_sim *sim, uint32_t index)
{
    return &machine_of(sim, index)->hands[index % 2];
}

static struct gm_simulated_job *metrics_of(const struct gm_market_sim *sim,
                                           const struct gm_sim_segment *segment)
{
    return &sim->out->jobs[segment->job - sim->jobs];
}

static uint32_t cheater_id(const struct gm_machine *machine, uint32_t index)
{
    return machine->colludes ? 1 : index / 2 + 1;
}

/* Returns whether this worker cheats in this step. The choice is deterministic, so a cheater
   repeats the same commits when it reruns the step in a dispute. */
static bool misbehaves(struct gm_market_sim *sim, uint32_t index, uint32_t step,
                       enum gm_misconduct how)
{
    const struct gm_machine *machine = machine_of(sim, index);
    if (!machine->liar || machine->misconduct != how)
        return false;
    const struct gm_hash seed = gm_fake_output(&worker_at(sim, index)->segment.job->name, step, 0);
    const struct gm_hash draw = gm_fake_output(&seed, 0, cheater_id(machine, index));
    return gm_load_u64(draw.bytes) % GM_PPM < machine->forged_ppm;
}

static enum gm_status segment_event_put(struct gm_market_sim *sim, uint32_t index,
                                        enum gm_simulate_event_kind kind, uint64_t after_ms)
{
    return gm_simulate_worker_event_put(sim, index, kind, worker_at(sim, index)->segment.number,
                                        after_ms);
}

void gm_simulate_segment_fini(struct gm_sim_segment *segment)
{
    gm_mem_free(segment->state);
    gm_mem_free(segment->attestations);
    gm_buf_fini(&segment->evidence);
    gm_buf_fini(&segment->results);
    gm_buf_fini(&segment->answers);
    *segment = (struct gm_sim_segment){.job = NULL};
}

/* ---- steps ---- */

static double task_ms(const struct gm_machine *machine, const struct gm_sim_job *job,
                      struct gm_task_id id, bool traced)
{
    const struct gm_program *program = gm_graph_program(&job->inner, &job->inner_programs, id);
    return program == NULL
               ? 0
               : gm_machine_task_ms(machine, program, gm_program_flops(program), traced);
}

static double rollout_step_ms(const struct gm_sim_segment *segment,
                              const struct gm_sim_times *times, const struct gm_feed *feed)
{
    const struct gm_feed_cost *cost = &segment->job->cost.fed;
    const uint32_t idle = segment->job->inner.shard_count - feed->shard_count;
    const double decodes = segment->terms.purpose == GM_SEGMENT_TRAIN
                               ? (double)cost->decode_flops / (double)cost->rollout_flops
                               : 0;
    return (feed->shard_count > 0
                ? times->step_ms - idle * times->shard_ms -
                      gm_simulate_group_saved_ms(segment, times, feed->shard_count)
                : 0) +
           feed->rollout_count * (times->evaluate_ms + decodes * segment->times[false].evaluate_ms);
}

static double step_ms(const struct gm_market_sim *sim, const struct gm_sim_segment *segment,
                      uint32_t step)
{
    const struct gm_recipe *recipe = &segment->job->inner;
    const struct gm_sim_times *times =
        &segment->times[gm_segment_step_is_traced(&segment->terms, step)];
    const struct gm_feed feed = gm_simulate_feed_make(sim, segment->job, step, 0);
    const double evaluation_ms = gm_evaluation_task_count(recipe) * times->evaluate_ms;
    if (recipe->fed)
        return rollout_step_ms(segment, times, &feed);
    if (!gm_segment_step_trains(recipe, step))
        return evaluation_ms;
    const int evaluations =
        (step == 0 && gm_graph_evaluates(recipe, 0)) + gm_graph_evaluates(recipe, step + 1);
    return times->step_ms - gm_simulate_group_saved_ms(segment, times, recipe->shard_count) +
           evaluations * evaluation_ms +
           (gm_segment_step_ends_replica(recipe, step) ? times->pack_ms : 0);
}

static struct gm_sim_times task_times_estimate(const struct gm_machine *machine,
                                               const struct gm_sim_job *job, bool traced)
{
    struct gm_sim_times times = {
        .shard_ms = task_ms(machine, job, (struct gm_task_id){.kind = GM_TASK_GRADIENT}, traced),
        .evaluate_ms = task_ms(machine, job, (struct gm_task_id){.kind = GM_TASK_EVALUATE}, traced),
        .pack_ms = task_ms(machine, job, (struct gm_task_id){.kind = GM_TASK_PACK}, traced) +
                   gm_speed_copy_ms(job->weights_bytes)};
    times.step_ms = job->inner.shard_count * times.shard_ms;
    for (uint32_t i = 0; i < gm_segment_task_count(&job->inner, 0); i++) {
        const struct gm_task_id id = gm_segment_task(&job->inner, 0, i);
        if (id.kind == GM_TASK_REDUCE || id.kind == GM_TASK_UPDATE)
            times.step_ms += task_ms(machine, job, id, traced);
    }
    return times;
}

static bool can_fetch(const struct gm_machine *machine, const struct gm_hash *roots, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        if (gm_blob_table_find(&machine->at->blobs, &roots[i]) == NULL ||
            !gm_broker_may_read(machine->at->broker, &machine->key.public_key, &roots[i]))
            return false;
    }
    return true;
}

static bool lease_is_live(const struct gm_machine *machine, const struct gm_simulate_worker *hand)
{
    const struct gm_broker_lease *lease = gm_simulate_lease_find(machine->at, hand->lease);
    return lease != NULL && lease->state == GM_BROKER_LEASE_LIVE;
}

/* Returns whether the worker cannot fetch an input of its live lease. The broker must provide them
   all, unless the state is already on the device (`held`). */
static bool inputs_are_missing(const struct gm_machine *machine,
                               const struct gm_simulate_worker *hand,
                               const struct gm_segment *terms, bool held)
{
    return lease_is_live(machine, hand) && !held &&
           !(can_fetch(machine, terms->state, terms->state_count) &&
             can_fetch(machine, terms->updates, terms->update_count));
}

/* Returns whether the broker still records the step's data (feed) that it gave this worker. After a
   failover it may not. */
static bool broker_knows_feed(const struct gm_machine *machine,
                              const struct gm_simulate_worker *hand)
{
    return lease_is_live(machine, hand) &&
           gm_feed_equal(&gm_simulate_lease_find(machine->at, hand->lease)->segment->next.fed.feed,
                         &hand->segment.input.feed);
}

static bool has_input(const struct gm_machine *machine, const struct gm_sim_segment *segment)
{
    const struct gm_step_input *input = &segment->input;
    const bool answers = input->feed.rollout_count > 0;
    return can_fetch(machine, &input->feed.rows, input->feed.shard_count > 0) &&
           can_fetch(machine, &input->feed.prompts, answers) &&
           can_fetch(machine, &input->answers_blob,
                     answers && segment->terms.purpose != GM_SEGMENT_TRAIN);
}

static enum gm_status segment_open(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_worker_actions *actions, struct gm_error *err)
{
    struct gm_machine *machine = machine_of(sim, index);
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    struct gm_segment terms;
    gm_simulate_segment_fini(segment);
    GM_TRY(gm_segment_decode(actions->task, &terms, err));
    segment->job = gm_simulate_job_named(sim, &terms.recipe);
    if (segment->job == NULL)
        return gm_error_set(err, GM_INTERNAL, "a segment of no job");
    const struct gm_recipe *recipe = &segment->job->inner;
    segment->number = actions->segment.number;
    segment->first = segment->step = terms.first;
    segment->terms = terms;
    segment->terms.state = segment->terms.updates = NULL;
    segment->state = gm_mem_new(recipe->state_count, sizeof *segment->state);
    segment->attestations = gm_mem_new((size_t)3 * recipe->shard_count + 1 +
                                           (size_t)2 * gm_evaluation_task_count(recipe),
                                       GM_HASH_SIZE);
    if (segment->state == NULL || segment->attestations == NULL)
        return gm_error_set(err, GM_NO_MEMORY, "not enough memory");
    segment->root_count = terms.state_count;
    for (uint32_t i = 0; i < terms.state_count; i++) {
        segment->state[i] = terms.state[i];
        const uint64_t taint = gm_fake_root_taint_read(&terms.state[i]);
        segment->taint = taint > segment->taint ? taint : segment->taint;
    }
    segment->opened = (struct gm_worker_opened){recipe, segment->job->cost};
    gm_buf_init(&segment->evidence, SIZE_MAX);
    gm_buf_init(&segment->results, SIZE_MAX);
    gm_buf_init(&segment->answers, SIZE_MAX);
    for (int traced = 0; traced <= 1; traced++)
        segment->times[traced] = task_times_estimate(machine, segment->job, traced);
    const struct gm_hash start = gm_state_root(terms.state, terms.state_count);
    uint64_t ready_ms;
    segment->starved = inputs_are_missing(machine, worker_at(sim, index), &terms,
                                          gm_hash_equal(&start, &machine->state));
    sim->starved += segment->starved;
    segment->origin = segment->job->name;
    if (gm_diloco_is_inner(recipe)) {
        segment->origin = start;
        ready_ms = gm_simulate_round_open(sim, machine, segment->job, &terms);
    } else {
        const uint64_t bytes =
            gm_hash_equal(&start, &machine->state) ? 0 : segment->job->state_bytes;
        metrics_of(sim, segment)->down_bytes += machine->trusted ? 0 : bytes;
        ready_ms = gm_machine_download(sim, machine, bytes);
    }
    gm_simulate_machine_job_set(sim, machine, segment->job);
    if (machine->busy_since_ms == 0)
        machine->busy_since_ms = sim->now_ms;
    return segment_event_put(sim, index, GM_SIMULATE_EVENT_OPENED, ready_ms + GM_MACHINE_OPEN_MS);
}

/* Returns the number of steps between copies of the state to the host, for an auditable step. */
static uint32_t state_copy_interval_steps(const struct gm_sim_segment *segment, uint32_t step)
{
    const double chance = gm_audit_chance(step - segment->first, segment->terms.audit_ppm);
    return gm_diloco_is_inner(&segment->job->inner) || segment->job->inner.fed ||
                   segment->terms.audit_ppm == 0
               ? 1
               : gm_audit_state_copy_interval(chance, segment->times[true].step_ms,
                                              gm_speed_copy_ms(segment->job->state_bytes));
}

static enum gm_status step_begin(struct gm_market_sim *sim, uint32_t index,
                                 const struct gm_step_input *input)
{
    struct gm_machine *machine = machine_of(sim, index);
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    const struct gm_sim_job *job = segment->job;
    segment->input = *input;
    segment->starved = !has_input(machine, segment);
    sim->starved += segment->starved && broker_knows_feed(machine, worker_at(sim, index));
    if (misbehaves(sim, index, segment->step, GM_STALLS))
        return GM_OK;
    uint64_t fetch_ms = gm_machine_download(sim, machine, job->data_bytes) - 1;
    if (segment->step == segment->first)
        fetch_ms += gm_machine_base_fetch(sim, machine, job, job->inner_programs.gradient);
    const bool held = segment->terms.audit_ppm != 0 ||
                      gm_segment_step_is_disputed(&segment->terms, segment->step);
    const double hold_ms = gm_speed_state_copy_stall_ms(
        job->state_bytes, segment->times[true].step_ms, job->inner.shard_count);
    fetch_ms += gm_simulate_group_devices_borrow(sim, machine, segment);
    const double ms = step_ms(sim, segment, segment->step) +
                      (held ? hold_ms / state_copy_interval_steps(segment, segment->step) : 0);
    metrics_of(sim, segment)->device_s += ms / 1000;
    return segment_event_put(sim, index, GM_SIMULATE_EVENT_STEPPED,
                             gm_machine_compute_reserve(sim, machine, fetch_ms, ms));
}

static uint64_t step_forgery_taint(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_recipe *recipe, uint32_t step)
{
    const bool lies = misbehaves(sim, index, step, GM_FORGES_STEPS) ||
                      (gm_segment_step_ends_replica(recipe, step) &&
                       misbehaves(sim, index, step, GM_FORGES_UPDATES)) ||
                      (!gm_segment_step_trains(recipe, step) &&
                       misbehaves(sim, index, step, GM_FORGES_EVALUATIONS));
    return lies ? cheater_id(machine_of(sim, index), index) : 0;
}

/* Makes fake attestations for the first step's gradients. Any bytes will do, since the broker only
   compares them with their hashes. */
static void results_make(struct gm_sim_segment *segment)
{
    const struct gm_recipe *recipe = &segment->job->inner;
    struct gm_hash *hash =
        segment->attestations + gm_segment_first_gradient(recipe, segment->first);
    for (uint32_t i = 0; i < recipe->shard_count && i < GM_COMMIT_RESULTS_MAX; i++, hash++) {
        gm_cbor_put_bytes(&segment->results, hash->bytes, GM_HASH_SIZE);
        *hash = gm_token_hash((struct gm_bytes){hash->bytes, GM_HASH_SIZE});
    }
}

/* Updates the fake state roots after a step. A DiLoCo replica's last step leaves the replica's
   result, and an evaluation leaves the weights unchanged. */
static void state_advance(struct gm_sim_segment *segment, const struct gm_recipe *recipe,
                          uint32_t step)
{
    const struct gm_hash seed = gm_fake_state_seed(&segment->origin, step);
    if (!gm_segment_step_trains(recipe, step))
        return;
    segment->root_count =
        gm_segment_step_ends_replica(recipe, step) ? GM_REPLICA_OUTPUTS : recipe->state_count;
    gm_fake_roots_make(&seed, segment->taint, segment->state, segment->root_count);
}

/* Returns the bits of the fake validation loss of the state before `step`. */
static uint32_t validation_loss_bits(const struct gm_market_sim *sim,
                                     const struct gm_sim_segment *segment, uint32_t step)
{
    const float loss = sim->losses_vary ? gm_fake_loss(&segment->job->inner, &segment->origin, step,
                                                       step == 0 ? 0 : segment->taint)
                                        : 1;
    return gm_graph_evaluates(&segment->job->inner, step) ? gm_f32_bits(loss) : GM_STEP_NO_LOSS;
}

static uint64_t step_flops(const struct gm_sim_segment *segment,
                           const struct gm_step_commit *commit, uint32_t step, bool decodes)
{
    const struct gm_sim_job *job = segment->job;
    return job->inner.fed ? gm_feed_flops(&job->cost.fed, &commit->fed.feed,
                                          decodes && segment->terms.purpose == GM_SEGMENT_TRAIN)
                          : gm_segment_flops(&job->inner, job->cost, step, 1);
}

static void step_end(struct gm_market_sim *sim, uint32_t index)
{
    struct gm_machine *machine = machine_of(sim, index);
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    const struct gm_recipe own = gm_feed_recipe(&segment->job->inner, &segment->input.feed),
                           *recipe = &own;
    const uint32_t step = segment->step;
    segment->stepped =
        (struct gm_worker_stepped){.diverged = step + 1 == segment->job->diverges ||
                                               misbehaves(sim, index, step, GM_CLAIMS_DIVERGENCE)};
    if (segment->stepped.diverged)
        return;
    const bool trains = gm_segment_step_trains(recipe, step);
    const uint64_t forged = step_forgery_taint(sim, index, recipe, step);
    const enum gm_misconduct misconduct = machine->misconduct;
    const uint64_t tokens = own.feed.rollout_count > 0 && misconduct >= GM_FORGES_TOKENS &&
                                    misbehaves(sim, index, step, misconduct)
                                ? cheater_id(machine, index)
                                : 0;
    const uint64_t lie = tokens != 0 ? GM_FAKE_TOKEN_LIE : forged;
    const uint64_t taint =
        gm_u64_max(segment->taint, gm_fake_root_taint_read(&own.feed.rows)) + forged;
    segment->step++;
    segment->taint = trains ? taint : segment->taint;
    state_advance(segment, recipe, step);
    struct gm_step_commit commit = {
        .state = gm_state_root(segment->state, segment->root_count),
        .loss = trains ? LOSS_ONE : 0,
        .validation = {step == 0 ? validation_loss_bits(sim, segment, 0) : GM_STEP_NO_LOSS,
                       validation_loss_bits(sim, segment, step + 1)},
        .task_count = gm_segment_task_count(recipe, step),
        .attestations = segment->attestations};
    if (!trains)
        commit.validation[0] = lie != 0 ? LOSS_HALF : LOSS_ONE;
    if (recipe->fed)
        gm_simulate_rollouts_commit(
            sim, segment, step,
            tokens != 0
                ? gm_simulate_forged_answers_hash(segment->job, step, taint + tokens, misconduct)
                : gm_simulate_answers_hash(segment->job, step, taint),
            &commit);
    /* The trace's taint marks a forgery in this step alone, and tells an audit what it can find. */
    if (gm_segment_step_is_traced(&segment->terms, step))
        gm_fake_roots_make(&commit.state, lie, &commit.trace, 1);
    gm_fake_roots_make(&commit.trace, index, segment->attestations, commit.task_count);
    if (step == segment->first && trains && !recipe->fed)
        results_make(segment);
    segment->stepped = (struct gm_worker_stepped){
        .commit = commit,
        .roots = {segment->state->bytes, segment->root_count * sizeof *segment->state},
        .results = gm_buf_view(&segment->results),
        .device_count =
            machine->claimed_devices != 0 ? machine->claimed_devices : segment->device_count,
        .held_bytes = trains ? segment->job->state_bytes : 0,
        .busy_ns = (uint64_t)(step_ms(sim, segment, step) * 1e6)};
    machine->state = commit.state;
    machine->honest_flops += forged != 0 ? 0 : step_flops(segment, &commit, step, tokens == 0);
    sim->out->tasks += commit.task_count;
}

/* ---- evidence ---- */

static struct gm_worker_answer evidence_of(const struct gm_sim_segment *segment, uint32_t query)
{
    struct gm_worker_answer blob;
    memcpy(&blob, segment->evidence.data + query * sizeof blob, sizeof blob);
    return blob;
}

static enum gm_status evidence_blob_record(struct gm_market_sim *sim, uint32_t index,
                                           struct gm_worker_answer blob, double ms)
{
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    gm_buf_append(&segment->evidence, &blob, sizeof blob);
    GM_TRY(segment->evidence.status);
    segment->made = blob;
    metrics_of(sim, segment)->device_s += ms / 1000;
    metrics_of(sim, segment)->evidence_bytes += blob.size_bytes;
    return segment_event_put(sim, index, GM_SIMULATE_EVENT_EVIDENCE_MADE,
                             gm_machine_compute_reserve(sim, machine_of(sim, index), 0, ms));
}

static enum gm_status answers_begin(struct gm_market_sim *sim, uint32_t index, uint32_t step)
{
    const struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    const struct gm_recipe recipe = gm_simulate_step_recipe(sim, segment->job, step);
    struct gm_worker_answer blob = {.size_bytes = gm_feed_answers_bytes(&recipe)};
    GM_TRY(segment->answers.status);
    memcpy(&blob.root, segment->answers.data + (step - segment->first) * sizeof blob.root,
           sizeof blob.root);
    return evidence_blob_record(sim, index, blob, 0);
}

/* Simulates making audit evidence. The step, or its one challenged gradient, is rerun from the
   saved input, skipping unchallenged evaluations. Each challenged task then runs once more. */
static enum gm_status evidence_begin(struct gm_market_sim *sim, uint32_t index,
                                     const struct gm_query *query, struct gm_error *err)
{
    struct gm_machine *machine = machine_of(sim, index);
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    struct gm_sim_job *job = segment->job;
    struct gm_evidence_cost cost;
    struct gm_worker_answer blob;
    const struct gm_recipe recipe = gm_simulate_step_recipe(sim, job, query->step);
    if (query->kind == GM_QUERY_ANSWERS)
        return answers_begin(sim, index, query->step);
    GM_TRY(gm_simulate_evidence_cost(sim, job, query, &cost, err));
    struct gm_task_id alone;
    /* With several devices, the challenged gradient runs once more on the first device. */
    const double saved_ms =
        gm_simulate_group_saved_ms(segment, &segment->times[true], recipe.shard_count);
    const double whole_ms = segment->times[true].step_ms - saved_ms;
    const double again_ms = saved_ms > 0 ? segment->times[true].shard_ms : 0;
    double ms =
        2 * gm_speed_copy_ms(job->state_bytes) + gm_speed_audit_answer_ms(&cost) +
        (query->step % state_copy_interval_steps(segment, query->step)) * whole_ms +
        (gm_query_is_single_gradient(query, &recipe, &alone) ? task_ms(machine, job, alone, true)
         : gm_segment_step_trains(&recipe, query->step)      ? whole_ms + again_ms
                                                             : 0);
    for (uint32_t i = 0; i < query->challenge_count; i++) {
        const struct gm_task_id id =
            gm_segment_task(&recipe, query->step, query->challenges[i].task);
        ms += (id.kind == GM_TASK_EVALUATE ? 2 : 1) * task_ms(machine, job, id, true);
    }
    gm_simulate_random_bytes(sim, blob.root.bytes, GM_HASH_SIZE);
    blob.size_bytes = cost.size_bytes;
    sim->out->audits += query->kind == GM_QUERY_AUDIT;
    return evidence_blob_record(sim, index, blob, ms);
}

/* ---- uploads ---- */

static enum gm_status piece_send(struct gm_market_sim *sim, uint32_t index,
                                 enum gm_simulate_event_kind kind, uint64_t *left_bytes)
{
    const uint64_t bytes = *left_bytes < PIECE_BYTES ? *left_bytes : PIECE_BYTES;
    if (misbehaves(sim, index, worker_at(sim, index)->segment.first,
                   kind == GM_SIMULATE_EVENT_STATE_PIECE ? GM_WITHHOLDS_RESULTS
                                                         : GM_WITHHOLDS_EVIDENCE))
        return GM_OK;
    *left_bytes -= bytes;
    return segment_event_put(sim, index, kind,
                             gm_machine_upload(sim, machine_of(sim, index), bytes));
}

static uint64_t result_bytes(const struct gm_sim_job *job)
{
    return gm_diloco_is_inner(&job->inner) ? job->update_bytes : job->state_bytes;
}

static enum gm_status upload_begin(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_worker_actions *actions)
{
    struct gm_machine *machine = machine_of(sim, index);
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    const bool first = segment->upload_number == 0;
    segment->upload_number = actions->number;
    segment->sends_state = actions->segment.state;
    segment->state_left_bytes = segment->sends_state ? result_bytes(segment->job) : 0;
    if (!first)
        return piece_send(sim, index, GM_SIMULATE_EVENT_STATE_PIECE, &segment->state_left_bytes);
    gm_simulate_work_end(sim, machine);
    if (!segment->sends_state) /* After a replay, the device is free for any job. */
        gm_simulate_machine_job_set(sim, machine, NULL);
    return segment_event_put(sim, index, GM_SIMULATE_EVENT_STATE_COPIED,
                             1 + (uint64_t)gm_speed_copy_ms(segment->state_left_bytes));
}

static enum gm_status state_upload_finish(struct gm_market_sim *sim, uint32_t index)
{
    const struct gm_machine *machine = machine_of(sim, index);
    const struct gm_simulate_worker *hand = worker_at(sim, index);
    const struct gm_sim_segment *segment = &hand->segment;
    struct gm_sim_job *job = segment->job;
    if (!segment->sends_state)
        return GM_OK;
    const struct gm_program *program = gm_diloco_is_inner(&job->inner)
                                           ? job->inner_programs.diloco[GM_DILOCO_PACK]
                                           : job->inner_programs.update;
    for (uint32_t i = 0; i < segment->root_count; i++)
        GM_TRY(gm_simulate_output_upload(machine, hand, program, segment->state, i));
    metrics_of(sim, segment)->up_bytes += machine->trusted ? 0 : result_bytes(job);
    for (uint32_t step = segment->first; step < segment->step; step++)
        job->step_ms[step] = machine->trusted ? 0 : (float)step_ms(sim, segment, step);
    sim->out->segments++;
    return GM_OK;
}

/* ---- actions and their outcomes ---- */

enum gm_status gm_simulate_segment_actions_run(struct gm_market_sim *sim, uint32_t index,
                                               const struct gm_worker_actions *actions,
                                               struct gm_error *err)
{
    struct gm_sim_segment *segment = &worker_at(sim, index)->segment;
    if (!actions->segment.active) {
        if (segment->job != NULL && segment->upload_number == 0)
            gm_simulate_work_end(sim, machine_of(sim, index));
        gm_simulate_segment_fini(segment);
        return GM_OK;
    }
    if (actions->run)
        GM_TRY(segment_open(sim, index, actions, err));
    if (actions->segment.step)
        GM_TRY(step_begin(sim, index, &actions->segment.input));
    if (actions->segment.query != NULL)
        GM_TRY(evidence_begin(sim, index, actions->segment.query, err));
    if (actions->segment.upload) {
        segment->sent = evidence_of(segment, actions->segment.upload_query);
        segment->evidence_left_bytes = segment->sent.size_bytes;
        GM_TRY(piece_send(sim, index, GM_SIMULATE_EVENT_EVIDENCE_PIECE,
                          &segment->evidence_left_bytes));
    }
    return actions->upload ? upload_begin(sim, index, actions) : GM_OK;
}

enum gm_status gm_simulate_segment_event_handle(struct gm_market_sim *sim,
                                                const struct gm_simulate_event *moment,
                                                struct gm_worker_event *event)
{
    struct gm_simulate_worker *hand = worker_at(sim, moment->hand);
    struct gm_sim_segment *segment = &hand->segment;
    bool repeats;
    event->kind = GM_WORKER_TICK;
    if (segment->job == NULL || segment->number != moment->number)
        return GM_OK;
    switch (moment->kind) {
    case GM_SIMULATE_EVENT_OPENED:
        event->status = segment->starved ? GM_NOT_FOUND
                        : segment->terms.purpose == GM_SEGMENT_DISPUTE &&
                                machine_of(sim, moment->hand)->shuns_disputes
                            ? GM_REFUSED
                            : GM_OK;
        event->kind = event->status != GM_OK ? GM_WORKER_TASK_FAILED : GM_WORKER_SEGMENT_OPENED;
        event->opened = &segment->opened;
        return GM_OK;
    case GM_SIMULATE_EVENT_STEPPED:
        if (segment->starved) {
            event->kind = GM_WORKER_TASK_FAILED;
            event->status = GM_NOT_FOUND;
            return GM_OK;
        }
        GM_TRY(gm_simulate_group_step_end(sim, machine_of(sim, moment->hand), &repeats));
        if (repeats)
            return step_begin(sim, moment->hand, &segment->input);
        step_end(sim, moment->hand);
        event->kind = GM_WORKER_STEP_DONE;
        event->stepped = &segment->stepped;
        return GM_OK;
    case GM_SIMULATE_EVENT_EVIDENCE_MADE:
        event->kind = GM_WORKER_EVIDENCE_MADE;
        event->answer = &segment->made;
        return GM_OK;
    case GM_SIMULATE_EVENT_EVIDENCE_PIECE:
        if (segment->evidence_left_bytes > 0)
            return piece_send(sim, moment->hand, moment->kind, &segment->evidence_left_bytes);
        event->kind = GM_WORKER_EVIDENCE_SENT;
        event->status = gm_simulate_blob_upload(machine_of(sim, moment->hand), hand,
                                                &segment->sent.root, segment->sent.size_bytes);
        return GM_OK;
    case GM_SIMULATE_EVENT_STATE_COPIED:
        event->kind = GM_WORKER_UPLOAD_FREE;
        event->number = segment->upload_number;
        return GM_OK;
    default:
        if (segment->state_left_bytes > 0)
            return piece_send(sim, moment->hand, moment->kind, &segment->state_left_bytes);
        event->status = state_upload_finish(sim, moment->hand);
        event->kind = event->status == GM_OK ? GM_WORKER_UPLOAD_DONE : GM_WORKER_UPLOAD_FAILED;
        event->number = segment->upload_number;
        return GM_OK;
    }
}
