/* Workers under simulation: the production decisions, a stand-in for the machine they run on. */
#include "gm_test.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "broker/state/query.h"
#include "broker/state/table.h"
#include "broker/verify/trust.h"
#include "sim_state.h"
#include "trust/blake3.h"
#include "trust/tile.h"

enum { SLEEP_MS = 30000 };

static struct gm_worker_offer offer_of(const struct gm_sim *sim, const struct gm_sim_agent *agent)
{
    const struct gm_sim_options *options = &sim->options;
    return (struct gm_worker_offer){.device = {(uint8_t)agent->slot, 1},
                                    .thread_count = 1,
                                    .memory_bytes = 1 << 30,
                                    .flops_per_s =
                                        options->flops_per_s *
                                        (agent->liar && options->boast != 0 ? options->boast : 1),
                                    .profiles = agent->profiles};
}

static struct gm_sim_agent *device_of(struct gm_sim *sim, size_t index)
{
    return &sim->agents[index & ~(size_t)1];
}

/* The data that stays with the worker, of the first job. */
static struct gm_bytes sites_of(const struct gm_sim *sim, const struct gm_sim_agent *agent)
{
    const struct gm_recipe *recipe = &sim->options.labs[0].recipe;
    const size_t number = agent->process - sim->options.house_count;
    return agent->house || number >= recipe->site_count
               ? (struct gm_bytes){NULL, 0}
               : (struct gm_bytes){recipe->sites[number].bytes, GM_HASH_SIZE};
}

static void agent_start(struct gm_sim *sim, size_t index)
{
    struct gm_sim_agent *agent = &sim->agents[index];
    struct gm_worker_config config = {
        .key = &agent->key,
        .broker = sim->key.public_key,
        .software = "simulated",
        .version = "1",
        .slot = agent->slot,
        .offer = offer_of(sim, agent),
        .wait_ms = 20000,
        .second = index % 2 != 0,
        .sites = sites_of(sim, agent),
    };
    agent->incarnation++;
    agent->wakes_ms = 0;
    agent->worker = gm_worker_new(&config);
    cr_assert_not_null(agent->worker);
    struct gm_sim_event tick = {
        .kind = GM_SIM_TICK, .agent = index, .incarnation = agent->incarnation};
    gm_sim_schedule(sim, gm_sim_random(sim) % 500, &tick);
}

void gm_sim_agents_start(struct gm_sim *sim, size_t index)
{
    sim->agents[index].lost = sim->agents[index].free = false;
    agent_start(sim, index);
    agent_start(sim, index + 1);
}

static void agent_stop(struct gm_sim_agent *agent)
{
    gm_worker_free(agent->worker);
    agent->worker = NULL;
    agent->incarnation++;
}

void gm_sim_agent_kill(struct gm_sim *sim, size_t index)
{
    for (size_t i = 0; i < sim->agent_count; i++) {
        struct gm_sim_agent *agent = &sim->agents[i];
        if (agent->process != sim->agents[index].process || agent->worker == NULL)
            continue;
        agent_stop(agent);
    }
    sim->kill_count++;
}

static void agent_step(struct gm_sim *sim, size_t index, struct gm_worker_event *step);

void gm_sim_agent_disturb(struct gm_sim *sim, size_t index)
{
    if (sim->options.lid == GM_SIM_LID_KILLS) {
        gm_sim_agent_kill(sim, index);
        return;
    }
    for (size_t i = 0; i < sim->agent_count; i++) {
        struct gm_sim_agent *agent = &sim->agents[i];
        struct gm_worker_event rest = {.kind = GM_WORKER_SUSPEND};
        if (agent->process != sim->agents[index].process || agent->worker == NULL)
            continue;
        if (sim->options.lid == GM_SIM_LID_SLEEPS)
            agent->wakes_ms = sim->now_ms + SLEEP_MS;
        else
            agent_step(sim, i, &rest);
    }
}

/* ---- the machine ---- */

static const struct gm_lab *lab_of(const struct gm_sim *sim, const struct gm_task *task)
{
    for (size_t i = 0; i < sim->options.lab_count; i++) {
        const struct gm_lab *lab = &sim->options.labs[i];
        const struct gm_program *program = gm_lab_program(lab, task);
        struct gm_error err;
        if (program == NULL || gm_task_check(task, program, &err) != GM_OK)
            continue;
        /* Jobs may share programs: the data sets tell them apart. */
        bool own = true;
        for (uint32_t j = 0; j < task->input_count; j++) {
            if (task->inputs[j].kind == GM_TASK_INPUT_SLICE && lab->recipe.site_count == 0)
                own = own &&
                      (gm_hash_equal(&task->inputs[j].slice.root, &lab->recipe.train[0].root) ||
                       gm_hash_equal(&task->inputs[j].slice.root, &lab->recipe.train[1].root));
        }
        if (own)
            return lab;
    }
    return NULL;
}

/* While the lease is live, its holder may read all it needs, and it is there. False: it is not, as
   the broker has lost blobs. */
static bool inputs_check(const struct gm_sim *sim, const struct gm_sim_agent *agent,
                         const struct gm_task *task)
{
    bool live = false;
    for (size_t i = 0; i < sim->broker->lease_count; i++) {
        const struct gm_broker_lease *lease = sim->broker->leases[i];
        live = live || (memcmp(lease->id.bytes, agent->lease, GM_ID_BYTES) == 0 &&
                        lease->state == GM_BROKER_LEASE_LIVE);
    }
    for (uint32_t i = 0; live && i < task->input_count; i++) {
        const struct gm_hash *root = task->inputs[i].kind == GM_TASK_INPUT_SLICE
                                         ? &task->inputs[i].slice.root
                                         : &task->inputs[i].root;
        if (task->inputs[i].kind == GM_TASK_INPUT_GENERATED ||
            (task->inputs[i].kind == GM_TASK_INPUT_SLICE && task->profile == GM_PROFILE_PRIVATE))
            continue;
        if (sim->blobs_missing && !gm_blob_set_has(&sim->blobs, root))
            return false;
        cr_assert(gm_broker_may_read(sim->broker, &agent->key.public_key, root),
                  "seed %llu: an input of a live lease may not be read",
                  (unsigned long long)sim->options.seed);
        cr_assert(gm_blob_set_has(&sim->blobs, root),
                  "seed %llu: an input of a live lease is not stored",
                  (unsigned long long)sim->options.seed);
    }
    return true;
}

/* Whether this task is one that the agent lies about. */
static bool task_lies(struct gm_sim *sim, size_t index, const struct gm_task *task)
{
    if (!sim->agents[index].liar || device_of(sim, index)->task_count < sim->options.lie_after)
        return false;
    const struct gm_sim_agent *agent = &sim->agents[index];
    if (sim->options.wary &&
        gm_broker_key_is_new(sim->broker, &agent->key.public_key, gm_program_flops(agent->program)))
        return false;
    const struct gm_recipe *large = &sim->options.labs[sim->options.lab_count - 1].recipe;
    return sim->options.lie != GM_SIM_LIE_LARGE ||
           gm_hash_equal(&task->program, &large->gradient_program);
}

/* What is wrong with a replay that a sick device makes; 0: nothing is. */
static uint64_t sickness(struct gm_sim *sim, size_t index, bool by_processor)
{
    const struct gm_broker_id id = gm_broker_id_of(sim->agents[index].lease);
    const struct gm_broker_lease *lease = gm_broker_lease_find(sim->broker, &id);
    bool sick = index < 2 && !by_processor && lease != NULL &&
                (lease->role == GM_BROKER_REPLAY || lease->role == GM_BROKER_REDO) &&
                gm_sim_chance(sim, sim->options.sick_ppm);
    return sick ? 2000 : 0;
}

/* What the task runs: of a job, whose lab it is; or a chain of products. */
static const struct gm_lab *program_find(struct gm_sim *sim, struct gm_sim_agent *agent,
                                         const struct gm_task *task,
                                         const struct gm_capacity_shape *chain)
{
    gm_program_free(agent->chain);
    agent->chain = NULL;
    if (chain->size != 0) {
        cr_assert_eq(gm_capacity_program(chain, &agent->chain, NULL), GM_OK);
        agent->program = agent->chain;
        sim->chain_count++;
        return NULL;
    }
    const struct gm_lab *lab = lab_of(sim, task);
    cr_assert_not_null(lab, "a task of no job");
    agent->program = gm_lab_program(lab, task);
    return lab;
}

/* A chain takes what it has operations. */
static uint64_t work_ms(struct gm_sim *sim, const struct gm_sim_agent *agent)
{
    uint64_t times = agent->house                         ? sim->options.house_slow
                     : sim->now_ms < sim->options.busy_ms ? 8
                     : sim->options.slow_from_ms != 0 && sim->now_ms >= sim->options.slow_from_ms
                         ? 8
                         : 1;
    uint64_t about_ms = sim->options.work_ms * times;
    if (agent->lied && sim->options.lie_times != 0)
        about_ms /= sim->options.lie_times;
    if (agent->chain != NULL)
        return 1 + agent->done.flops * times * 1000 / sim->options.flops_per_s;
    return about_ms / 2 + gm_sim_random(sim) % (about_ms + 1);
}

static void task_run(struct gm_sim *sim, size_t index, const struct gm_worker_actions *actions)
{
    struct gm_sim_agent *agent = &sim->agents[index];
    struct gm_hash name = gm_blake3(actions->task.data, actions->task.size_bytes);
    struct gm_task task;
    cr_assert_eq(gm_task_decode(actions->task, &task, NULL), GM_OK);
    const struct gm_lab *lab = program_find(sim, agent, &task, &actions->chain);
    agent->starved = !inputs_check(sim, agent, &task);
    gm_sim_help_note(sim, agent, &task, &name);
    agent->root_count = agent->program->output_count;
    agent->roots = realloc(agent->roots, agent->root_count * sizeof *agent->roots);
    bool lies = task_lies(sim, index, &task);
    bool lies_of_end =
        lies && (sim->options.lie == GM_SIM_LIE_DIVERGED ||
                 (sim->options.lie == GM_SIM_LIE_ALTERED && gm_sim_chance(sim, 100000)));
    agent->lied = lies;
    agent->caught = lies && sim->options.lie >= GM_SIM_LIE_WIDE &&
                    sim->options.lie <= GM_SIM_LIE_SUSPEND &&
                    gm_sim_chance(sim, sim->options.catch_ppm);
    agent->answer = (struct gm_worker_answer){.size_bytes = 0};
    /* Honest devices differ under fast/1, each from all others. */
    uint64_t other = task.profile == GM_PROFILE_EXACT ? sickness(sim, index, actions->by_processor)
                                                      : 1000 + index;
    for (uint32_t i = 0; i < agent->root_count; i++)
        agent->roots[i] = gm_fake_output(&name, i, lies && !lies_of_end ? index + 1 : other);
    cr_assert(task.profile == GM_PROFILE_PRIVATE || (agent->profiles >> task.profile & 1),
              "seed %llu: a task of a profile nobody offered",
              (unsigned long long)sim->options.seed);
    agent->done = (struct gm_worker_done){
        .diverged = lab != NULL && gm_lab_diverges(lab, &task) != lies_of_end,
        .roots = {(const uint8_t *)agent->roots, agent->root_count * sizeof *agent->roots},
        .flops = task.sum.part == GM_SECAGG_MASK
                     ? gm_program_flops(lab->programs.gradient) * task.iterations
                     : gm_program_flops(agent->program),
        .has_trace = task.profile == GM_PROFILE_EXACT,
    };
    if (agent->done.has_trace) {
        agent->done.trace_root = gm_fake_trace(&name, lies && !lies_of_end ? index + 1 : other);
        agent->done.record_count = gm_fake_records(agent->program);
    }
    cr_assert_eq(gm_task_inputs_root(&task, agent->program, &agent->done.inputs_root), GM_OK);
    cr_assert_eq(gm_fake_outputs_root(agent->program, agent->roots, &agent->done.outputs_root),
                 GM_OK);
    gm_task_fini(&task);
    device_of(sim, index)->task_count++;
    struct gm_sim_event event = {.kind = GM_SIM_TASK_DONE,
                                 .agent = index,
                                 .incarnation = agent->incarnation,
                                 .number = actions->number};
    gm_sim_schedule(sim, work_ms(sim, agent), &event);
}

static enum gm_status task_end(struct gm_sim *sim, size_t index)
{
    if (!gm_sim_chance(sim, sim->options.gone_ppm))
        return sim->agents[index].starved ? GM_NOT_FOUND : GM_OK;
    sim->loss_count++;
    device_of(sim, index)->lost = true;
    return GM_UNAVAILABLE;
}

/* "The machine is needed": a worker as it is published would answer first. Nobody hears what the
   broker says to it. */
static void lease_give_back(struct gm_sim *sim, size_t index)
{
    struct gm_message message = {.type = GM_MESSAGE_RELEASE,
                                 .release = {.reason = GM_RELEASE_SUSPEND}};
    memcpy(message.release.lease, sim->agents[index].lease, GM_ID_BYTES);
    gm_sim_message_post(sim, &message, (struct gm_sim_event){.agent = index});
}

/* The answer, some time later; the device may have to run the task again first. A liar who sees
   that it would be found does what it has in mind. */
static void answer_make(struct gm_sim *sim, size_t index, uint64_t number)
{
    const struct gm_sim_agent *agent = &sim->agents[index];
    struct gm_sim_event event = {.kind = GM_SIM_ANSWERED,
                                 .agent = index,
                                 .incarnation = agent->incarnation,
                                 .number = number};
    uint64_t after_ms = 1 + gm_sim_random(sim) % (sim->options.work_ms + 1);
    if (agent->caught && sim->options.lie != GM_SIM_LIE_WIDE)
        sim->evaded_count++;
    if (agent->caught && sim->options.lie == GM_SIM_LIE_SUSPEND)
        lease_give_back(sim, index);
    if (agent->caught &&
        (sim->options.lie == GM_SIM_LIE_MUTE || sim->options.lie == GM_SIM_LIE_SUSPEND))
        return;
    if (agent->caught && sim->options.lie == GM_SIM_LIE_LATE)
        after_ms += 2 * sim->config.upload_ms;
    gm_sim_schedule(sim, after_ms, &event);
}

static enum gm_worker_event_kind answer_step(struct gm_sim *sim, struct gm_sim_agent *agent)
{
    enum gm_sim_truth truth = agent->caught ? GM_SIM_TRUTH_WRONG : GM_SIM_TRUTH_RIGHT;
    if (agent->caught && sim->options.lie == GM_SIM_LIE_FAULT)
        return GM_WORKER_ANSWER_SICK;
    if (agent->caught && sim->options.lie == GM_SIM_LIE_GARBAGE)
        truth = GM_SIM_TRUTH_GARBAGE;
    agent->answer = (struct gm_worker_answer){.root = gm_sim_answer_root(agent->lease, truth),
                                              .size_bytes = GM_SIM_ANSWER_BYTES};
    return GM_WORKER_ANSWER_READY;
}

/* Each blob is asked for, as the blob port does. */
static enum gm_status outputs_upload(struct gm_sim *sim, const struct gm_sim_agent *agent,
                                     bool want_late)
{
    for (uint32_t i = 0; i < agent->root_count && agent->chain == NULL; i++) {
        if (!want_late && i >= agent->late.first && i - agent->late.first < agent->late.count)
            continue;
        const struct gm_tensor_desc *desc =
            &agent->program->values[agent->program->outputs[i].value];
        struct gm_tile_layout layout;
        cr_assert_eq(gm_tile_layout_init(&layout, (uint32_t)gm_dtype_size_bytes(desc->dtype),
                                         desc->rank, desc->dims, NULL),
                     GM_OK);
        enum gm_status status = gm_broker_may_write(
            sim->broker, &agent->key.public_key, &agent->roots[i], layout.blob_bytes, agent->lease);
        (void)gm_broker_brought(sim->broker, &agent->key.public_key, &agent->roots[i]);
        if (status == GM_OK)
            gm_blob_set_add(&sim->blobs, &agent->roots[i]);
        else if (status != GM_EXISTS)
            return status;
    }
    return GM_OK;
}

static enum gm_status upload(struct gm_sim *sim, const struct gm_sim_agent *agent)
{
    GM_TRY(outputs_upload(sim, agent, true));
    if (agent->answer.size_bytes == 0)
        return GM_OK;
    enum gm_status status =
        gm_broker_may_write(sim->broker, &agent->key.public_key, &agent->answer.root,
                            agent->answer.size_bytes, agent->lease);
    if (status == GM_OK)
        gm_blob_set_add(&sim->blobs, &agent->answer.root);
    return status == GM_EXISTS ? GM_OK : status;
}

/* Nobody hears the answer: it goes to an incarnation that never was. */
static void early_tell(struct gm_sim *sim, size_t index)
{
    const struct gm_sim_agent *agent = &sim->agents[index];
    struct gm_message message = {.type = GM_MESSAGE_EARLY};
    memcpy(message.early.lease, agent->lease, GM_ID_BYTES);
    if (outputs_upload(sim, agent, false) == GM_OK)
        gm_sim_message_post(sim, &message, (struct gm_sim_event){.agent = index});
}

/* ---- events ---- */

/* A client hears one answer to a question, or that there was none; whatever comes later is lost. */
static bool answer_take(struct gm_sim_agent *agent, const struct gm_sim_event *event)
{
    uint64_t *asked = event->beat ? &agent->beat_asked : &agent->asked;
    if (event->kind != GM_SIM_TO_AGENT && event->kind != GM_SIM_UNANSWERED)
        return true;
    if (*asked != event->number)
        return false;
    *asked = 0;
    return true;
}

/* What the machine does about a worker's action, some time later. */
static void follow(struct gm_sim *sim, size_t index, enum gm_sim_event_kind kind, uint64_t number,
                   uint64_t after_ms)
{
    struct gm_sim_event event = {.kind = kind,
                                 .agent = index,
                                 .incarnation = sim->agents[index].incarnation,
                                 .number = number};
    gm_sim_schedule(sim, after_ms, &event);
}

/* What may be late is, and the next steps' gradients may be done before it. */
static void upload_begin(struct gm_sim *sim, size_t index, const struct gm_worker_actions *actions)
{
    struct gm_sim_agent *agent = &sim->agents[index];
    uint64_t after_ms = 1 + gm_sim_random(sim) % 200;
    agent->late = actions->late;
    if (!agent->copied && !gm_sim_chance(sim, 250000)) {
        follow(sim, index, GM_SIM_COPIED, actions->number, after_ms);
        return;
    }
    if (agent->late.count > 0) {
        follow(sim, index, GM_SIM_EARLY, actions->number, after_ms);
        after_ms += gm_sim_random(sim) % (6 * sim->options.work_ms);
    }
    follow(sim, index, GM_SIM_UPLOADED, actions->number, after_ms);
}

/* Nobody runs a task while the device is kept for what may be asked about another one's. */
static void device_check(struct gm_sim *sim, size_t index)
{
    const struct gm_sim_agent *other = &sim->agents[index ^ 1];
    enum gm_worker_phase phase = gm_worker_phase(other->worker);
    cr_assert(!device_of(sim, index)->lost, "seed %llu: work for a lost device",
              (unsigned long long)sim->options.seed);
    cr_assert(phase != GM_WORKER_RUNNING && phase != GM_WORKER_ATTESTING &&
                  phase != GM_WORKER_ANSWERING && phase != GM_WORKER_PLEDGING &&
                  (phase != GM_WORKER_UPLOADING || other->copied),
              "seed %llu: two at one device", (unsigned long long)sim->options.seed);
}

static void actions_take(struct gm_sim *sim, size_t index, const struct gm_worker_actions *actions)
{
    struct gm_sim_agent *agent = &sim->agents[index];
    memcpy(agent->lease, actions->lease, GM_ID_BYTES);
    if (actions->ask != NULL)
        gm_sim_message_send(sim, index, actions->ask, actions->number, false, actions->ask_wait_ms);
    if (actions->heartbeat) {
        struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
        memcpy(beat.heartbeat.lease, actions->lease, GM_ID_BYTES);
        gm_sim_message_send(sim, index, &beat, 0, true, 3000);
    }
    if (actions->run || (actions->upload && !agent->copied))
        device_check(sim, index);
    if (actions->run) {
        agent->copied = false;
        task_run(sim, index, actions);
    }
    if (actions->answer)
        answer_make(sim, index, actions->number);
    if (actions->upload)
        upload_begin(sim, index, actions);
    if (actions->reopen)
        follow(sim, index, GM_SIM_REOPENED, actions->number, 100 + gm_sim_random(sim) % 4000);
    if (actions->pass != NULL) {
        device_of(sim, index)->turn = *actions->pass;
        device_of(sim, index)->free = true;
    }
    if (actions->end) {
        cr_assert(agent->liar, "seed %llu: an honest worker ended: %s",
                  (unsigned long long)sim->options.seed, actions->text);
        agent_stop(agent);
        if (sim->agents[index ^ 1].worker != NULL)
            agent_stop(&sim->agents[index ^ 1]);
    }
}

static void agent_step(struct gm_sim *sim, size_t index, struct gm_worker_event *step)
{
    struct gm_worker_actions actions;
    step->now_ns = sim->now_ms * 1000000;
    step->unix_s = 1700000000 + sim->now_ms / 1000;
    gm_sim_random_bytes(sim, step->random, sizeof step->random);
    gm_worker_step(sim->agents[index].worker, step, &actions);
    actions_take(sim, index, &actions);
}

/* A device that is free goes to who waits for it. */
static void turn_give(struct gm_sim *sim, size_t index)
{
    struct gm_sim_agent *device = device_of(sim, index);
    for (size_t i = index & ~(size_t)1; device->free && i <= (index | 1); i++) {
        struct gm_worker_event step = {.kind = GM_WORKER_TURN, .turn = &device->turn};
        if (sim->agents[i].worker == NULL ||
            gm_worker_phase(sim->agents[i].worker) != GM_WORKER_WAITING)
            continue;
        device->free = false;
        agent_step(sim, i, &step);
    }
}

/* What happens to it while it sleeps happens when it wakes. */
static void postpone(struct gm_sim *sim, const struct gm_sim_event *event)
{
    struct gm_sim_event later = *event;
    if (event->bytes != NULL) {
        later.bytes = malloc(event->size_bytes);
        memcpy(later.bytes, event->bytes, event->size_bytes);
    }
    gm_sim_schedule(sim, sim->agents[event->agent].wakes_ms - sim->now_ms, &later);
}

void gm_sim_agent_event(struct gm_sim *sim, const struct gm_sim_event *event)
{
    struct gm_sim_agent *agent = &sim->agents[event->agent];
    struct gm_worker_event step = {.number = event->number, .text = "simulated"};
    struct gm_worker_offer offer = offer_of(sim, agent);
    struct gm_sim_agent *device = device_of(sim, event->agent);
    struct gm_message message;
    if (agent->worker == NULL || event->incarnation != agent->incarnation)
        return;
    if (sim->now_ms < agent->wakes_ms) {
        postpone(sim, event);
        return;
    }
    if (!answer_take(agent, event))
        return;
    switch (event->kind) {
    case GM_SIM_TO_AGENT:
        cr_assert_eq(
            gm_message_decode((struct gm_bytes){event->bytes, event->size_bytes}, &message, NULL),
            GM_OK);
        step.kind = event->beat ? GM_WORKER_HEARTBEAT_REPLY : GM_WORKER_REPLY;
        step.message = &message;
        break;
    case GM_SIM_UNANSWERED:
        step.kind = event->beat ? GM_WORKER_HEARTBEAT_REPLY : GM_WORKER_UNREACHED;
        step.status = GM_TIMEOUT;
        break;
    case GM_SIM_TASK_DONE:
        step.done = &agent->done;
        step.status = task_end(sim, event->agent);
        step.kind = step.status == GM_OK ? GM_WORKER_TASK_DONE : GM_WORKER_TASK_FAILED;
        break;
    case GM_SIM_ANSWERED:
        step.kind = answer_step(sim, agent);
        step.answer = &agent->answer;
        break;
    case GM_SIM_REOPENED:
        device->lost = gm_sim_chance(sim, 500000);
        step.kind = device->lost ? GM_WORKER_DEVICE_MISSING : GM_WORKER_DEVICE_OPENED;
        step.offer = &offer;
        break;
    case GM_SIM_COPIED:
        step.kind = GM_WORKER_UPLOAD_FREE;
        agent->copied = true;
        break;
    case GM_SIM_EARLY:
        early_tell(sim, event->agent);
        return;
    case GM_SIM_UPLOADED:
        step.status = upload(sim, agent);
        step.kind = step.status == GM_OK ? GM_WORKER_UPLOAD_DONE : GM_WORKER_UPLOAD_FAILED;
        break;
    default: {
        struct gm_sim_event tick = *event;
        tick.number = 1; /* the first one starts the worker */
        gm_sim_schedule(sim, 100, &tick);
        step.kind = event->number == 0                                      ? GM_WORKER_START
                    : gm_worker_phase(agent->worker) == GM_WORKER_SUSPENDED ? GM_WORKER_RESUME
                                                                            : GM_WORKER_TICK;
        break;
    }
    }
    agent_step(sim, event->agent, &step);
    turn_give(sim, event->agent);
}
