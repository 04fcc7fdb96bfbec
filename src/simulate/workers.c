/* Workers: their production decisions, on machines that take time and give names of results. An
   honest name is that of the task and its place, so that a result is right exactly when all before
   it are. */
#include <string.h>

#include "base/mem.h"
#include "simulate/fake_results.h"
#include "simulate/state.h"
#include "trust/blake3.h"
#include "trust/tile.h"

enum {
    TICK_MS = 1000,
    WAY_MS = 40,
    ASK_WAIT_MS = 20000,
    BESIDE_WAIT_MS = 3000,
    ANSWER_BYTES = 200000, /* about what an audit's answer has */
    ANSWER_MS = 200,
};
static const uint64_t START_UNIX_S = 1800000000;

static uint64_t size_of(const struct gm_program *program, uint32_t output)
{
    return gm_tensor_size_bytes(&program->values[program->outputs[output].value]);
}

/* What a task reads beside the base. */
static uint64_t inputs_bytes(const struct gm_program *program)
{
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < program->input_count; i++) {
        const struct gm_input *input = &program->inputs[i];
        if (input->source <= GM_SOURCE_DATA && !input->frozen)
            bytes += gm_tensor_size_bytes(&input->desc);
    }
    return bytes;
}

/* ---- life ---- */

static enum gm_status tick_put(struct gm_market_sim *sim, uint32_t hand, uint64_t after_ms,
                               uint64_t number)
{
    struct gm_simulate_worker *own = &sim->machines[hand / 2].hands[hand % 2];
    const struct gm_simulate_event tick = {
        .kind = GM_SIMULATE_EVENT_TICK, .hand = hand, .life = own->life, .number = number};
    own->ticks = true;
    return gm_simulate_event_put(sim, after_ms, &tick);
}

/* Private data: the first worker has the first set, and so on through all jobs. */
static struct gm_bytes sites_of(const struct gm_market_sim *sim, size_t machine)
{
    size_t number = machine - sim->options.house_count;
    for (size_t i = 0; i < sim->job_count && machine >= sim->options.house_count; i++) {
        const struct gm_recipe *recipe = &sim->jobs[i].recipe;
        if (number < recipe->site_count)
            return (struct gm_bytes){recipe->sites[number].bytes, GM_HASH_SIZE};
        number -= recipe->site_count;
    }
    return (struct gm_bytes){NULL, 0};
}

enum gm_status gm_simulate_workers_start(struct gm_market_sim *sim, size_t index,
                                         struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index];
    const enum gm_profile profile = sim->jobs->recipe.profile;
    const struct gm_worker_offer offer = {
        .name = "simulated",
        .device = {(uint8_t)index, (uint8_t)(index >> 8), (uint8_t)(index >> 16), 1},
        .thread_count = 1,
        .memory_bytes =
            machine->house ? sim->options.house_memory_bytes : sim->options.memory_bytes,
        .segment_bytes = machine->segment_bytes,
        .flops_per_s =
            machine->claimed_flops_per_s != 0 ? machine->claimed_flops_per_s : machine->flops_per_s,
        .native = gm_profile_is_tensor(profile) ? profile : 0,
        .profiles = GM_PROFILES_ALL};
    machine->free = false;
    for (uint32_t i = 0; i < 2; i++) {
        const struct gm_worker_config config = {.key = &machine->key,
                                                .broker = sim->key.public_key,
                                                .software = "gradmill",
                                                .version = "simulated",
                                                .offer = offer,
                                                .wait_ms = ASK_WAIT_MS,
                                                .sites = sites_of(sim, index),
                                                .second = i != 0};
        struct gm_simulate_worker *hand = &machine->hands[i];
        hand->life++;
        hand->waiter = 0;
        memset(hand->asked, 0, sizeof hand->asked);
        hand->worker = gm_worker_new(&config);
        if (hand->worker == NULL || tick_put(sim, (uint32_t)index * 2 + i,
                                             gm_simulate_random_draw(sim) % TICK_MS, 0) != GM_OK)
            return gm_error_set(err, GM_NO_MEMORY, "no memory for so many workers");
    }
    return GM_OK;
}

void gm_simulate_work_end(struct gm_market_sim *sim, struct gm_machine *machine)
{
    if (machine->busy_since_ms != 0 && !machine->house)
        sim->busy_ms += sim->now_ms - machine->busy_since_ms;
    machine->busy_since_ms = 0;
}

void gm_simulate_workers_stop(struct gm_market_sim *sim, size_t index)
{
    struct gm_machine *machine = &sim->machines[index];
    for (uint32_t i = 0; i < 2; i++) {
        struct gm_simulate_worker *hand = &machine->hands[i];
        gm_worker_free(hand->worker);
        gm_simulate_segment_fini(&hand->segment);
        hand->worker = NULL;
        hand->life++;
    }
    gm_simulate_work_end(sim, machine);
    machine->state = (struct gm_hash){{0}};
    machine->round.job = NULL;
    gm_simulate_job_join(sim, machine, NULL);
    gm_line_cut(&machine->device, sim->now_ms);
    gm_line_cut(&machine->up, sim->now_ms);
    gm_line_cut(&machine->down, sim->now_ms);
    gm_line_cut(&machine->link, sim->now_ms);
}

/* ---- questions ---- */

static enum gm_status message_send(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_message *message, uint64_t number,
                                   enum gm_channel channel, uint64_t wait_ms)
{
    struct gm_simulate_worker *hand = &sim->machines[index / 2].hands[index % 2];
    struct gm_simulate_event moment = {.kind = GM_SIMULATE_EVENT_UNANSWERED,
                                       .hand = index,
                                       .life = hand->life,
                                       .number = channel == GM_CHANNEL_ASK ? number : ++sim->beats,
                                       .channel = channel};
    struct gm_buf bytes;
    hand->asked[channel] = moment.number;
    if (message->type == GM_MESSAGE_LEASE_ASK)
        hand->asked_ms = sim->now_ms;
    GM_TRY(gm_simulate_event_put(sim, wait_ms, &moment));
    if (gm_simulate_random_chance(sim, sim->options.loss_ppm))
        return GM_OK;
    gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
    GM_TRY(gm_message_encode(message, sim->machines[index / 2].features, &bytes));
    moment.kind = GM_SIMULATE_EVENT_TO_BROKER;
    moment.bytes = bytes.data;
    moment.size_bytes = bytes.size_bytes;
    return gm_simulate_event_put(sim, 1 + gm_simulate_random_draw(sim) % WAY_MS, &moment);
}

/* ---- tasks ---- */

static const struct gm_program *program_of(const struct gm_simulate_job *job,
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

/* A site runs the gradient program for each person, and in each of its own steps. */
static uint64_t flops_of(const struct gm_simulate_job *job, const struct gm_program *program,
                         const struct gm_task *task)
{
    if (task->profile != GM_PROFILE_PRIVATE || task->sum.part > GM_SECAGG_MASK)
        return gm_program_flops(program);
    const uint64_t steps = task->local.count > 0 ? task->local.count : 1;
    return gm_program_flops(job->programs->gradient) * task->iterations * steps;
}

static uint64_t taint_of(const struct gm_task *task)
{
    uint64_t most = 0;
    for (uint32_t i = 0; i < task->input_count; i++) {
        const uint64_t taint = gm_fake_taint(&task->inputs[i].root);
        most = taint > most ? taint : most;
    }
    return most;
}

static bool is_outer_step(const struct gm_sim_job *job, const struct gm_program *program)
{
    return gm_diloco_is_outer(&job->recipe) && program->output_count > job->recipe.state_count;
}

/* The names of all outputs, and the root over them. An update's state has the name that a segment
   would give it. */
static enum gm_status outputs_name(struct gm_simulate_worker *hand, const struct gm_sim_job *job,
                                   const struct gm_task *task, const struct gm_hash *name,
                                   uint32_t liar)
{
    const struct gm_program *program = hand->program;
    const bool updates = !gm_diloco_is_outer(&job->recipe) &&
                         gm_hash_equal(&task->program, &job->recipe.update_program);
    const struct gm_hash seed = updates ? gm_fake_output(&job->name, task->step, 0) : *name;
    struct gm_hash *roots = gm_mem_resize(hand->roots, program->output_count, sizeof *roots);
    if (roots == NULL)
        return GM_NO_MEMORY;
    hand->roots = roots;
    gm_fake_roots(&seed, taint_of(task) + liar, roots, program->output_count);
    if (is_outer_step(job, program))
        gm_simulate_updates_shift(&job->recipe, task, roots);
    return gm_fake_outputs_root(program, roots, &hand->done.outputs_root);
}

static enum gm_status task_begin(struct gm_market_sim *sim, uint32_t index,
                                 const struct gm_worker_actions *actions, struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = &machine->hands[index % 2];
    const struct gm_hash name = gm_blake3(actions->task.data, actions->task.size_bytes);
    struct gm_task task;
    size_t job = 0;
    GM_TRY(gm_task_decode(actions->task, &task, err));
    const struct gm_program *program = NULL;
    for (; job < sim->job_count && program == NULL; job++)
        program = program_of(sim->jobs[job].given, &task);
    if (program == NULL)
        return gm_error_set(err, GM_INTERNAL, "a task of no job");
    hand->program = program;
    const uint64_t flops = flops_of(sim->jobs[job - 1].given, program, &task);
    const uint32_t liar = machine->liar ? index + 1 : 0;
    const bool traced = gm_profile_is_exact(task.profile);
    hand->lied = machine->liar;
    hand->copied = false;
    hand->answer = (struct gm_worker_answer){.size_bytes = 0};
    hand->done = (struct gm_worker_done){.flops = flops, .has_trace = traced};
    struct gm_sim_job *owner = gm_simulate_job_of(sim, hand->lease);
    owner = owner != NULL ? owner : &sim->jobs[job - 1];
    enum gm_status status = outputs_name(hand, owner, &task, &name, liar);
    if (status == GM_OK)
        status = gm_task_inputs_root(&task, program, &hand->done.inputs_root);
    gm_task_fini(&task);
    GM_TRY(status);
    hand->done.roots = (struct gm_bytes){(const uint8_t *)hand->roots,
                                         program->output_count * sizeof *hand->roots};
    if (traced) {
        hand->done.trace_root = gm_fake_trace(&name, liar);
        hand->done.record_count = gm_fake_records(program);
    }
    if (machine->busy_since_ms == 0)
        machine->busy_since_ms = sim->now_ms;
    const struct gm_simulate_event done = {.kind = GM_SIMULATE_EVENT_TASK_DONE,
                                           .hand = index,
                                           .life = hand->life,
                                           .number = actions->number};
    gm_simulate_job_join(sim, machine, owner);
    const uint64_t inputs_ms = gm_machine_download(sim, machine, inputs_bytes(program));
    const uint64_t base_ms = gm_machine_base_fetch(sim, machine, owner, program);
    const uint64_t fetch_ms = base_ms > inputs_ms ? base_ms : inputs_ms;
    hand->compute_ms = gm_machine_task_ms(machine, program, flops, traced);
    hand->store_ms = 0;
    if (is_outer_step(owner, program)) {
        hand->compute_ms = gm_machine_outer_ms(machine, program);
        hand->store_ms = gm_machine_store_ms(owner->recipe.shard_count * owner->update_bytes +
                                             3 * owner->weights_bytes + owner->update_bytes);
    }
    hand->done.busy_ns = (uint64_t)(hand->compute_ms * 1e6);
    return gm_simulate_event_put(sim, gm_machine_compute(sim, machine, fetch_ms, hand->compute_ms),
                                 &done);
}

/* The result leaves the device first, which is free for the other hand then. */
static enum gm_status upload_begin(struct gm_market_sim *sim, uint32_t index, uint64_t number)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = &machine->hands[index % 2];
    struct gm_simulate_event moment = {
        .kind = GM_SIMULATE_EVENT_UPLOAD_FREE, .hand = index, .life = hand->life, .number = number};
    uint64_t bytes = hand->answer.size_bytes;
    if (!hand->copied) {
        hand->copied = true;
        return gm_simulate_event_put(sim, 1, &moment);
    }
    for (uint32_t i = 0; i < hand->program->output_count; i++)
        bytes += size_of(hand->program, i);
    moment.kind = GM_SIMULATE_EVENT_UPLOADED;
    return gm_simulate_event_put(sim, hand->store_ms + gm_machine_upload(sim, machine, bytes),
                                 &moment);
}

/* The name of a lie's answer tells the check what it might find (broker.c). */
static void answer_make(struct gm_simulate_worker *hand)
{
    const struct gm_hash lease = gm_blake3(hand->lease, GM_ID_BYTES);
    hand->answer = (struct gm_worker_answer){
        .root = hand->lied ? lease : gm_fake_output(&lease, 0, 0), .size_bytes = ANSWER_BYTES};
}

enum gm_status gm_simulate_outputs_take(struct gm_market_sim *sim, const struct gm_machine *machine,
                                        const struct gm_simulate_worker *hand,
                                        const struct gm_program *program,
                                        const struct gm_hash *roots, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        struct gm_tile_layout layout;
        GM_TRY(gm_tensor_layout(&program->values[program->outputs[i].value], &layout, NULL));
        GM_TRY(gm_simulate_broker_take(sim, machine, hand, &roots[i], layout.blob_bytes));
    }
    return GM_OK;
}

static enum gm_status upload_end(struct gm_market_sim *sim, const struct gm_machine *machine,
                                 const struct gm_simulate_worker *hand)
{
    GM_TRY(gm_simulate_outputs_take(sim, machine, hand, hand->program, hand->roots,
                                    hand->program->output_count));
    gm_simulate_job_result(sim, hand->lease, machine->house ? 0 : hand->compute_ms);
    return hand->answer.size_bytes == 0
               ? GM_OK
               : gm_simulate_broker_take(sim, machine, hand, &hand->answer.root,
                                         hand->answer.size_bytes);
}

/* ---- decisions ---- */

static enum gm_status hand_step(struct gm_market_sim *sim, uint32_t index,
                                struct gm_worker_event *event, struct gm_error *err);

static enum gm_status actions_take(struct gm_market_sim *sim, uint32_t index,
                                   const struct gm_worker_actions *actions, struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = &machine->hands[index % 2];
    struct gm_simulate_event moment = {.kind = GM_SIMULATE_EVENT_ANSWERED,
                                       .hand = index,
                                       .life = hand->life,
                                       .number = actions->number};
    memcpy(hand->lease, actions->lease, GM_ID_BYTES);
    if (actions->text != NULL && sim->options.tell != NULL)
        sim->options.tell(sim->now_ms, index / 2 + 1, actions->text);
    if (actions->ask != NULL)
        GM_TRY(message_send(sim, index, actions->ask, actions->number, GM_CHANNEL_ASK,
                            actions->ask_wait_ms));
    if (actions->heartbeat) {
        struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
        memcpy(beat.heartbeat.lease, actions->lease, GM_ID_BYTES);
        GM_TRY(message_send(sim, index, &beat, 0, GM_CHANNEL_HEARTBEAT, BESIDE_WAIT_MS));
    }
    if (actions->segment.tell != NULL)
        GM_TRY(message_send(sim, index, actions->segment.tell, 0, GM_CHANNEL_EVIDENCE,
                            BESIDE_WAIT_MS));
    GM_TRY(gm_simulate_segment_act(sim, index, actions, err));
    if (actions->run && !actions->segment.active)
        GM_TRY(task_begin(sim, index, actions, err));
    if (actions->answer)
        GM_TRY(gm_simulate_event_put(sim, 1 + gm_simulate_random_draw(sim) % ANSWER_MS, &moment));
    if (actions->upload && !actions->segment.active)
        GM_TRY(upload_begin(sim, index, actions->number));
    if (actions->pass != NULL) {
        machine->turn = *actions->pass;
        machine->free = true;
    }
    if (actions->end)
        gm_simulate_workers_stop(sim, index / 2);
    return GM_OK;
}

static enum gm_status hand_step(struct gm_market_sim *sim, uint32_t index,
                                struct gm_worker_event *event, struct gm_error *err)
{
    struct gm_simulate_worker *hand = &sim->machines[index / 2].hands[index % 2];
    struct gm_worker_actions actions;
    event->now_ns = sim->now_ms * 1000000;
    event->unix_s = START_UNIX_S + sim->now_ms / 1000;
    gm_simulate_random_bytes(sim, event->random, sizeof event->random);
    event->other_bytes = gm_worker_held_bytes(sim->machines[index / 2].hands[1 - index % 2].worker);
    gm_worker_step(hand->worker, event, &actions);
    GM_TRY(actions_take(sim, index, &actions, err));
    if (hand->worker == NULL || hand->ticks)
        return GM_OK;
    /* These two are woken by what comes. */
    const enum gm_worker_phase phase = gm_worker_phase(hand->worker);
    return phase == GM_WORKER_ASKING || phase == GM_WORKER_WAITING
               ? GM_OK
               : tick_put(sim, index, TICK_MS, 1);
}

/* A device that is free goes to who waits for it. */
static enum gm_status turn_give(struct gm_market_sim *sim, size_t index, struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index];
    for (uint32_t i = 0; i < 2 && machine->free; i++) {
        struct gm_worker_event event = {.kind = GM_WORKER_TURN, .turn = &machine->turn};
        if (machine->hands[i].worker == NULL ||
            gm_worker_phase(machine->hands[i].worker) != GM_WORKER_WAITING)
            continue;
        machine->free = false;
        GM_TRY(hand_step(sim, (uint32_t)index * 2 + i, &event, err));
    }
    return GM_OK;
}

/* A question has one answer, or none; what comes later is lost. */
static bool answer_take(struct gm_simulate_worker *hand, const struct gm_simulate_event *moment)
{
    uint64_t *asked = &hand->asked[moment->channel];
    if (moment->kind != GM_SIMULATE_EVENT_TO_WORKER && moment->kind != GM_SIMULATE_EVENT_UNANSWERED)
        return true;
    if (*asked != moment->number)
        return false;
    *asked = 0;
    return true;
}

static void reply_note(struct gm_market_sim *sim, const struct gm_simulate_worker *hand,
                       const struct gm_message *message, bool house)
{
    if (message->type != GM_MESSAGE_LEASE || house)
        return;
    sim->waits++;
    sim->waited_ms += sim->now_ms - hand->asked_ms;
}

enum gm_status gm_simulate_workers_moment(struct gm_market_sim *sim,
                                          const struct gm_simulate_event *moment,
                                          struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[moment->hand / 2];
    struct gm_simulate_worker *hand = &machine->hands[moment->hand % 2];
    struct gm_worker_event event = {.number = moment->number, .text = "simulated"};
    static const enum gm_worker_event_kind replies[] = {GM_WORKER_REPLY, GM_WORKER_HEARTBEAT_REPLY,
                                                        GM_WORKER_EVIDENCE_REPLY};
    struct gm_message message;
    if (hand->worker == NULL || moment->life != hand->life || !answer_take(hand, moment))
        return GM_OK;
    if (moment->channel == GM_CHANNEL_EVIDENCE)
        event.number = hand->segment.number;
    switch (moment->kind) {
    case GM_SIMULATE_EVENT_TO_WORKER:
        GM_TRY(
            gm_message_decode((struct gm_bytes){moment->bytes, moment->size_bytes}, &message, err));
        reply_note(sim, hand, &message, machine->house);
        event.kind = replies[moment->channel];
        event.message = &message;
        break;
    case GM_SIMULATE_EVENT_UNANSWERED:
        event.kind =
            moment->channel == GM_CHANNEL_ASK ? GM_WORKER_UNREACHED : replies[moment->channel];
        event.status = GM_TIMEOUT;
        break;
    case GM_SIMULATE_EVENT_TASK_DONE:
        event.kind = GM_WORKER_TASK_DONE;
        event.done = &hand->done;
        sim->out->tasks++;
        machine->honest_flops += hand->lied ? 0 : hand->done.flops;
        gm_simulate_work_end(sim, machine);
        break;
    case GM_SIMULATE_EVENT_ANSWERED:
        answer_make(hand);
        event.kind = GM_WORKER_ANSWER_READY;
        event.answer = &hand->answer;
        break;
    case GM_SIMULATE_EVENT_UPLOAD_FREE:
        event.kind = GM_WORKER_UPLOAD_FREE;
        break;
    case GM_SIMULATE_EVENT_UPLOADED:
        event.status = upload_end(sim, machine, hand);
        event.kind = event.status == GM_OK ? GM_WORKER_UPLOAD_DONE : GM_WORKER_UPLOAD_FAILED;
        break;
    case GM_SIMULATE_EVENT_TICK:
        hand->ticks = false;
        event.kind = moment->number == 0 ? GM_WORKER_START : GM_WORKER_TICK;
        break;
    default:
        GM_TRY(gm_simulate_segment_outcome(sim, moment, &event));
        break;
    }
    GM_TRY(hand_step(sim, moment->hand, &event, err));
    return turn_give(sim, moment->hand / 2, err);
}
