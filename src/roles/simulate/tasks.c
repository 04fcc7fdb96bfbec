/* Simulates a machine running a single task. Computing, answering an audit challenge and uploading
   all take simulated time, and yield fake hashes. */
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/blake3/blake3.h"
#include "roles/simulate/fake_results.h"
#include "roles/simulate/state.h"

enum { ANSWER_MS = 200, COPY_MS = 200 };

/* Returns the bytes that a task must download apart from the base model. All shards of a step use
   the same weights, which are fetched only once. */
static uint64_t input_download_bytes(struct gm_machine *machine,
                                     const struct gm_simulate_worker *hand, uint32_t step)
{
    const struct gm_program *program = hand->program;
    const bool has_weights = machine->weights_job == hand->job && machine->weights_step == step;
    uint64_t bytes = 0;
    machine->weights_job = hand->job;
    machine->weights_step = step;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        if (input->source == GM_SOURCE_DATA ||
            (input->source == GM_SOURCE_TENSOR && !input->frozen && !has_weights))
            bytes += gm_tensor_size_bytes(&input->desc);
    }
    return bytes;
}

/* ---- computing ---- */

const struct gm_program *gm_simulate_program_of(const struct gm_simulate_job *job,
                                                const struct gm_task *task)
{
    const struct gm_hash *name = &task->program;
    static const enum gm_task_kind kinds[] = {GM_TASK_INIT, GM_TASK_GRADIENT, GM_TASK_UPDATE,
                                              GM_TASK_EVALUATE};
    if (task->sum.part != GM_SECAGG_NONE)
        return job->programs->sum[task->sum.part];
    if (job->programs->second != NULL && gm_hash_equal(&job->recipe->second_program, name))
        return job->programs->second;
    for (size_t i = 0; i < sizeof kinds / sizeof *kinds; i++) {
        const struct gm_task_id id = {.kind = kinds[i]};
        if (gm_hash_equal(gm_graph_program_name(job->recipe, id), name))
            return gm_graph_program(job->recipe, job->programs, id);
    }
    for (uint32_t i = 0; i <= GM_RECIPE_FANIN; i++) {
        if (job->programs->reduce[i] != NULL &&
            gm_hash_equal(&job->recipe->reduce_programs[i], name))
            return job->programs->reduce[i];
    }
    return NULL;
}

/* In federated learning, a site runs the gradient program once per person in each local step. */
uint64_t gm_simulate_task_flops(const struct gm_simulate_job *job, const struct gm_program *program,
                                const struct gm_task *task)
{
    if (task->profile != GM_PROFILE_PRIVATE || task->sum.part > GM_SECAGG_MASK)
        return gm_program_flops(program);
    const uint64_t steps = task->local.count > 0 ? task->local.count : 1;
    return gm_program_flops(job->programs->gradient) * task->iterations * steps;
}

/* Sets hand->program to the task's program: one of a job's programs, or a chain of matmuls if the
   task is a proof of capacity. */
static enum gm_status program_find(struct gm_market_sim *sim, struct gm_simulate_worker *hand,
                                   const struct gm_task *task,
                                   const struct gm_capacity_shape *chain, struct gm_error *err)
{
    gm_program_free(hand->chain);
    hand->chain = NULL;
    if (chain->size != 0)
        GM_TRY(gm_capacity_program(chain, &hand->chain, err));
    hand->program = hand->chain;
    for (size_t i = 0; hand->chain == NULL && hand->job == NULL && i < sim->job_count; i++)
        hand->job = gm_simulate_program_of(sim->jobs[i].given, task) != NULL ? &sim->jobs[i] : NULL;
    if (hand->job != NULL)
        hand->program = gm_simulate_program_of(hand->job->given, task);
    return hand->program != NULL ? GM_OK : gm_error_set(err, GM_INTERNAL, "a task of no job");
}

static bool is_outer_step(const struct gm_simulate_worker *hand)
{
    return hand->job != NULL && gm_diloco_is_outer(&hand->job->recipe) &&
           hand->program->output_count > hand->job->recipe.state_count;
}

/* Returns whether this task reports a divergence. In the step at which the job is set to diverge,
   only the first shard's gradient task does. */
static bool task_diverges(const struct gm_sim_job *job, const struct gm_task *task)
{
    if (job == NULL || task->step + 1 != job->diverges || gm_diloco_is_outer(&job->recipe) ||
        !gm_hash_equal(&task->program, &job->recipe.gradient_program))
        return false;
    for (uint32_t i = 0; i < task->input_count; i++) {
        if (task->inputs[i].kind == GM_TASK_INPUT_SLICE)
            return task->inputs[i].slice.position ==
                   (uint64_t)task->step * job->recipe.samples_per_step;
    }
    return false;
}

static void task_behavior_choose(struct gm_market_sim *sim, uint32_t index,
                                 const struct gm_task *task, bool by_cpu)
{
    const struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = &sim->machines[index / 2].hands[index % 2];
    hand->conduct = (struct gm_sim_conduct){
        .taint = machine->liar ? index + 1 : 0,
        .diverges = task_diverges(hand->job, task),
        .caught = machine->liar && gm_simulate_random_chance(sim, sim->catch_ppm),
        .compute_ms = is_outer_step(hand)
                          ? gm_machine_outer_step_ms(machine, hand->program)
                          : gm_machine_task_ms(machine, hand->program, hand->done.flops,
                                               hand->done.has_trace)};
    if (sim->hooks.task != NULL)
        sim->hooks.task(sim->hooks.ctx, index, task, by_cpu);
}

/* Makes the task's fake result. If the numeric profile is not bit-exact, every device gets
   different hashes, even an honest one. */
static enum gm_status result_make(struct gm_simulate_worker *hand, uint32_t index,
                                  const struct gm_task *task, const struct gm_hash *name)
{
    const struct gm_program *program = hand->program;
    const uint32_t taint = hand->conduct.taint;
    const struct gm_hash seed = hand->done.has_trace ? *name : gm_fake_output(name, index, 0);
    struct gm_hash *roots = gm_mem_resize(hand->roots, program->output_count, sizeof *roots);
    if (roots == NULL)
        return GM_NO_MEMORY;
    hand->roots = roots;
    if (hand->job != NULL)
        gm_fake_result_roots_make(&hand->job->recipe, &hand->job->name, task, &seed, taint, roots,
                                  program->output_count);
    else
        gm_fake_roots_make(&seed, taint, roots, program->output_count);
    hand->done.diverged = hand->conduct.diverges;
    hand->done.busy_ns = (uint64_t)(hand->conduct.compute_ms * 1e6);
    hand->done.roots = (struct gm_bytes){roots->bytes, program->output_count * sizeof *roots};
    if (hand->done.has_trace) {
        hand->done.trace_root = gm_fake_trace(name, taint);
        hand->done.record_count = gm_fake_records(program);
    }
    GM_TRY(gm_task_inputs_root(task, program, &hand->done.inputs_root));
    return gm_program_outputs_root(program, roots, &hand->done.outputs_root, NULL);
}

static enum gm_status task_compute(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_task *task,
                                   const struct gm_worker_actions *actions, struct gm_error *err)
{
    struct gm_simulate_worker *hand = &sim->machines[index / 2].hands[index % 2];
    const struct gm_hash name = gm_blake3(actions->task.data, actions->task.size_bytes);
    GM_TRY(program_find(sim, hand, task, &actions->chain, err));
    hand->copied = false;
    hand->answer = (struct gm_worker_answer){.size_bytes = 0};
    hand->done = (struct gm_worker_done){
        .flops = hand->job != NULL ? gm_simulate_task_flops(hand->job->given, hand->program, task)
                                   : gm_program_flops(hand->program),
        .has_trace = gm_profile_is_exact(task->profile)};
    task_behavior_choose(sim, index, task, actions->by_processor);
    return result_make(hand, index, task, &name);
}

static enum gm_status task_begin(struct gm_market_sim *sim, uint32_t index,
                                 const struct gm_worker_actions *actions, struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = &machine->hands[index % 2];
    struct gm_task task;
    GM_TRY(gm_task_decode(actions->task, &task, err));
    const enum gm_status status = task_compute(sim, index, &task, actions, err);
    const uint32_t step = task.step;
    gm_task_fini(&task);
    GM_TRY(status);
    if (machine->busy_since_ms == 0)
        machine->busy_since_ms = sim->now_ms;
    gm_simulate_machine_job_set(sim, machine, hand->job);
    const uint64_t inputs_ms =
        gm_machine_download(sim, machine, input_download_bytes(machine, hand, step));
    const uint64_t base_ms =
        hand->job != NULL ? gm_machine_base_fetch(sim, machine, hand->job, hand->program) : 0;
    const uint64_t fetch_ms = base_ms > inputs_ms ? base_ms : inputs_ms;
    return gm_simulate_worker_event_put(
        sim, index, GM_SIMULATE_EVENT_TASK_DONE, actions->number,
        gm_machine_compute_reserve(sim, machine, fetch_ms, hand->conduct.compute_ms));
}

static enum gm_status task_end(struct gm_market_sim *sim, struct gm_machine *machine,
                               const struct gm_simulate_worker *hand)
{
    gm_simulate_work_end(sim, machine);
    if (gm_simulate_random_fault(sim, sim->options.faults.device_loss_ppm)) {
        sim->device_losses++;
        machine->lost = true;
        return GM_UNAVAILABLE;
    }
    sim->out->tasks++;
    machine->honest_flops += hand->conduct.taint != 0 ? 0 : hand->done.flops;
    return hand->conduct.status;
}

/* ---- answers to audit challenges ---- */

static enum gm_evasion evasion_of(const struct gm_simulate_worker *hand)
{
    return hand->conduct.caught ? hand->conduct.evasion : GM_EVADES_NOT;
}

static enum gm_status answer_begin(struct gm_market_sim *sim, uint32_t index, uint64_t number)
{
    const struct gm_machine *machine = &sim->machines[index / 2];
    const enum gm_evasion evasion = evasion_of(&machine->hands[index % 2]);
    struct gm_message release = {.type = GM_MESSAGE_RELEASE, .release.reason = GM_RELEASE_SUSPEND};
    const uint64_t jitter_ms = sim->options.faults.jitter_ms;
    const uint64_t after_ms =
        1 + gm_simulate_random_draw(sim) % (jitter_ms != 0 ? jitter_ms : ANSWER_MS) +
        (evasion == GM_EVADES_BY_DELAY ? 2 * machine->at->config.upload_ms : 0);
    memcpy(release.release.lease, machine->hands[index % 2].lease, GM_ID_BYTES);
    sim->evasions += evasion != GM_EVADES_NOT;
    if (evasion == GM_EVADES_BY_SUSPENSION)
        return gm_simulate_message_post(sim, index, &release);
    return evasion == GM_EVADES_BY_SILENCE
               ? GM_OK
               : gm_simulate_worker_event_put(sim, index, GM_SIMULATE_EVENT_ANSWERED, number,
                                              after_ms);
}

/* Makes the fake answer to an audit challenge. Its size is the one that the broker expects. */
static enum gm_worker_event_kind answer_end(const struct gm_machine *machine,
                                            struct gm_simulate_worker *hand)
{
    const struct gm_broker_lease *lease = gm_simulate_lease_find(machine->at, hand->lease);
    const enum gm_broker_outcome found = evasion_of(hand) == GM_EVADES_BY_GARBAGE
                                             ? GM_BROKER_OUTCOME_UNANSWERED
                                         : hand->conduct.caught ? GM_BROKER_OUTCOME_WRONG
                                                                : GM_BROKER_OUTCOME_RIGHT;
    if (evasion_of(hand) == GM_EVADES_BY_FAULT)
        return GM_WORKER_ANSWER_SICK;
    hand->answer =
        (struct gm_worker_answer){gm_fake_audit_answer_hash(hand->lease, found),
                                  lease != NULL ? gm_u64_max(lease->answer_bytes, 1) : 1};
    return GM_WORKER_ANSWER_READY;
}

/* ---- uploads ---- */

/* Returns the time that a trusted worker spends storing data in DiLoCo's outer step: every
   replica's update, three copies of the weights, and its own update. Other tasks take 0. */
static uint64_t store_ms(const struct gm_simulate_worker *hand)
{
    const struct gm_sim_job *job = hand->job;
    return is_outer_step(hand)
               ? (uint64_t)gm_speed_store_ms((job->recipe.shard_count + 1) * job->update_bytes +
                                             3 * job->weights_bytes)
               : 0;
}

/* Starts uploading a result. Usually the result is first copied off the device, which frees the
   device for the other worker that shares it. */
static enum gm_status upload_begin(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_worker_actions *actions)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = &machine->hands[index % 2];
    const struct gm_program *program = hand->program;
    const uint64_t pause_ms = gm_simulate_random_jitter(sim, COPY_MS);
    hand->late = actions->late;
    if (!hand->copied && (actions->from_ram || gm_simulate_random_jitter(sim, 4) != 1))
        return gm_simulate_worker_event_put(sim, index, GM_SIMULATE_EVENT_UPLOAD_FREE,
                                            actions->number, 1 + pause_ms);
    const uint64_t bytes =
        hand->answer.size_bytes + gm_program_outputs_bytes(program, 0, program->output_count);
    uint64_t after_ms = pause_ms + store_ms(hand) + gm_machine_upload(sim, machine, bytes);
    if (hand->late.count > 0 && sim->options.faults.jitter_ms != 0) {
        GM_TRY(gm_simulate_worker_event_put(sim, index, GM_SIMULATE_EVENT_EARLY, actions->number,
                                            after_ms));
        after_ms += gm_simulate_random_jitter(sim, 6 * sim->options.faults.jitter_ms);
    }
    return gm_simulate_worker_event_put(sim, index, GM_SIMULATE_EVENT_UPLOADED, actions->number,
                                        after_ms);
}

static enum gm_status outputs_upload(const struct gm_machine *machine,
                                     const struct gm_simulate_worker *hand, bool late_too)
{
    for (uint32_t i = 0; hand->chain == NULL && i < hand->program->output_count; i++) {
        if (late_too || i < hand->late.first || i - hand->late.first >= hand->late.count)
            GM_TRY(gm_simulate_output_upload(machine, hand, hand->program, hand->roots, i));
    }
    return GM_OK;
}

static enum gm_status early_outputs_announce(struct gm_market_sim *sim, uint32_t index)
{
    const struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_message message = {.type = GM_MESSAGE_EARLY};
    memcpy(message.early.lease, machine->hands[index % 2].lease, GM_ID_BYTES);
    return outputs_upload(machine, &machine->hands[index % 2], false) == GM_OK
               ? gm_simulate_message_post(sim, index, &message)
               : GM_OK;
}

static enum gm_status upload_end(const struct gm_machine *machine,
                                 const struct gm_simulate_worker *hand)
{
    GM_TRY(outputs_upload(machine, hand, true));
    gm_simulate_task_time_record(machine, hand);
    return hand->answer.size_bytes == 0 ? GM_OK
                                        : gm_simulate_blob_upload(machine, hand, &hand->answer.root,
                                                                  hand->answer.size_bytes);
}

/* ---- actions and their outcomes ---- */

enum gm_status gm_simulate_task_actions_run(struct gm_market_sim *sim, uint32_t index,
                                            const struct gm_worker_actions *actions,
                                            struct gm_error *err)
{
    if (actions->segment.active)
        return GM_OK;
    if (actions->run)
        GM_TRY(task_begin(sim, index, actions, err));
    if (actions->answer)
        GM_TRY(answer_begin(sim, index, actions->number));
    return actions->upload ? upload_begin(sim, index, actions) : GM_OK;
}

enum gm_status gm_simulate_task_event_handle(struct gm_market_sim *sim,
                                             const struct gm_simulate_event *moment,
                                             struct gm_worker_event *event)
{
    struct gm_machine *machine = &sim->machines[moment->hand / 2];
    struct gm_simulate_worker *hand = &machine->hands[moment->hand % 2];
    switch (moment->kind) {
    case GM_SIMULATE_EVENT_TASK_DONE:
        event->done = &hand->done;
        event->status = task_end(sim, machine, hand);
        event->kind = event->status == GM_OK ? GM_WORKER_TASK_DONE : GM_WORKER_TASK_FAILED;
        return GM_OK;
    case GM_SIMULATE_EVENT_ANSWERED:
        event->kind = answer_end(machine, hand);
        event->answer = &hand->answer;
        return GM_OK;
    case GM_SIMULATE_EVENT_UPLOAD_FREE:
        hand->copied = true;
        event->kind = GM_WORKER_UPLOAD_FREE;
        return GM_OK;
    case GM_SIMULATE_EVENT_EARLY:
        event->kind = GM_WORKER_TICK;
        return early_outputs_announce(sim, moment->hand);
    default:
        event->status = upload_end(machine, hand);
        event->kind = event->status == GM_OK ? GM_WORKER_UPLOAD_DONE : GM_WORKER_UPLOAD_FAILED;
        return GM_OK;
    }
}
