/* Simulated workers, which run the production decision logic and send their messages over a lossy
   network. */
#include <string.h>

#include "roles/simulate/state.h"
#include "roles/worker/waits.h"

enum {
    WAY_MS = 40,
    DUPLICATE_WAY_MS = 4000,
    REOPEN_MS = 4000,
    STAY_MS = 1000, /* the minimum time that a worker stays at one broker partition */
};

static struct gm_simulate_worker *worker_at(struct gm_market_sim *sim, uint32_t index)
{
    return &sim->machines[index / 2].hands[index % 2];
}

enum gm_status gm_simulate_worker_event_put(struct gm_market_sim *sim, uint32_t hand,
                                            enum gm_simulate_event_kind kind, uint64_t number,
                                            uint64_t after_ms)
{
    const struct gm_simulate_event moment = {
        .kind = kind, .hand = hand, .life = worker_at(sim, hand)->life, .number = number};
    return gm_simulate_event_put(sim, after_ms, &moment);
}

/* ---- starting and stopping workers ---- */

/* Tick number 0 starts the worker. */
static enum gm_status tick_schedule(struct gm_market_sim *sim, uint32_t hand, uint64_t after_ms,
                                    uint64_t number)
{
    worker_at(sim, hand)->ticks = true;
    return gm_simulate_worker_event_put(sim, hand, GM_SIMULATE_EVENT_TICK, number, after_ms);
}

/* Returns the private dataset that this machine holds for federated learning, if any. The first
   untrusted worker gets the first dataset, and so on through all jobs. */
static struct gm_bytes private_dataset_of(const struct gm_market_sim *sim, size_t machine)
{
    size_t number = machine / sim->options.slot_count - sim->options.house_count;
    for (size_t i = 0; i < sim->job_count && !sim->machines[machine].trusted; i++) {
        const struct gm_recipe *recipe = &sim->jobs[i].recipe;
        if (number < recipe->site_count)
            return (struct gm_bytes){recipe->sites[number].bytes, GM_HASH_SIZE};
        number -= recipe->site_count;
    }
    return (struct gm_bytes){NULL, 0};
}

static struct gm_worker_offer offer_of(const struct gm_market_sim *sim, size_t index)
{
    const struct gm_machine *machine = &sim->machines[index];
    const enum gm_profile profile = sim->jobs->recipe.profile;
    return (struct gm_worker_offer){
        .name = "simulated",
        .device = {(uint8_t)index, (uint8_t)(index >> 8), (uint8_t)(index >> 16), 1},
        .thread_count = 1,
        .memory_bytes =
            machine->trusted ? sim->options.trusted_memory_bytes : sim->options.memory_bytes,
        .segment_bytes = machine->segment_bytes,
        .flops_per_s = machine->claimed_flops_per_s,
        .native = machine->cores != 0             ? machine->cores
                  : gm_profile_is_tensor(profile) ? profile
                                                  : 0,
        .profiles = machine->profiles};
}

enum gm_status gm_simulate_workers_start(struct gm_market_sim *sim, size_t index,
                                         struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index];
    machine->free = machine->lost = machine->closed = false;
    machine->wakes_ms = 0;
    gm_simulate_lent_device_reclaim(sim, machine);
    for (uint32_t i = 0; i < 2; i++) {
        const struct gm_worker_config config = {.key = &machine->key,
                                                .broker = sim->key.public_key,
                                                .software = "gradmill",
                                                .version = "simulated",
                                                .slot = machine->slot,
                                                .offer = offer_of(sim, index),
                                                .group = sim->options.groups,
                                                .wait_ms = GM_WORKER_LEASE_WAIT_MS,
                                                .sites = private_dataset_of(sim, index),
                                                .second = i != 0};
        struct gm_simulate_worker *hand = &machine->hands[i];
        hand->life++;
        memset(hand->asked, 0, sizeof hand->asked);
        hand->worker = gm_worker_new(&config);
        if (hand->worker == NULL ||
            tick_schedule(sim, (uint32_t)index * 2 + i, gm_simulate_random_draw(sim) % sim->tick_ms,
                          0) != GM_OK)
            return gm_error_set(err, GM_NO_MEMORY, "no memory for so many workers");
    }
    return GM_OK;
}

void gm_simulate_work_end(struct gm_market_sim *sim, struct gm_machine *machine)
{
    if (machine->busy_since_ms != 0 && !machine->trusted)
        sim->busy_ms += sim->now_ms - machine->busy_since_ms;
    machine->busy_since_ms = 0;
    gm_simulate_group_devices_release(sim, machine);
}

static void loaded_state_drop(struct gm_market_sim *sim, struct gm_machine *machine)
{
    machine->state = (struct gm_hash){{0}};
    machine->round.job = machine->weights_job = machine->loaded = NULL;
    gm_simulate_lent_device_reclaim(sim, machine);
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
    loaded_state_drop(sim, machine);
    gm_simulate_machine_job_set(sim, machine, NULL);
    gm_line_reservations_cancel(&machine->device, sim->now_ms);
    gm_line_reservations_cancel(&machine->up, sim->now_ms);
    gm_line_reservations_cancel(&machine->down, sim->now_ms);
    gm_line_reservations_cancel(&machine->link, sim->now_ms);
}

/* ---- the network ---- */

/* Sends a request to the broker, possibly losing or duplicating it. `moment` identifies the worker
   that waits for the reply. */
static enum gm_status request_post(struct gm_market_sim *sim, const struct gm_message *message,
                                   struct gm_simulate_event moment)
{
    const struct gm_machine *machine = &sim->machines[moment.hand / 2];
    const int copies = 1 + gm_simulate_random_fault(sim, sim->options.faults.duplicate_ppm);
    moment.kind = GM_SIMULATE_EVENT_TO_BROKER;
    moment.at = machine->at;
    for (int i = 0; i < copies; i++) {
        struct gm_buf bytes;
        if (gm_simulate_random_chance(sim, sim->options.loss_ppm))
            continue;
        gm_buf_init(&bytes, GM_WIRE_BYTES_MAX);
        GM_TRY(gm_message_encode(message, &bytes));
        moment.bytes = bytes.data;
        moment.size_bytes = bytes.size_bytes;
        const uint64_t way_ms = gm_simulate_random_draw(sim) % (i == 0 ? WAY_MS : DUPLICATE_WAY_MS);
        GM_TRY(gm_simulate_event_put(sim, 1 + way_ms, &moment));
    }
    return GM_OK;
}

enum gm_status gm_simulate_message_post(struct gm_market_sim *sim, uint32_t hand,
                                        const struct gm_message *message)
{
    return request_post(sim, message, (struct gm_simulate_event){.hand = hand, .life = 0});
}

static struct gm_simulate_event timeout_event_make(struct gm_market_sim *sim, uint32_t index,
                                                   enum gm_channel channel)
{
    const struct gm_simulate_worker *hand = worker_at(sim, index);
    return (struct gm_simulate_event){.kind = GM_SIMULATE_EVENT_UNANSWERED,
                                      .hand = index,
                                      .life = hand->life,
                                      .number = hand->asked[channel],
                                      .channel = channel};
}

static enum gm_status request_send_with_timeout(struct gm_market_sim *sim, uint32_t index,
                                                const struct gm_message *message, uint64_t number,
                                                enum gm_channel channel, uint64_t wait_ms)
{
    struct gm_simulate_worker *hand = worker_at(sim, index);
    hand->asked[channel] = channel == GM_CHANNEL_ASK ? number : ++sim->beats;
    if (message->type == GM_MESSAGE_LEASE_ASK)
        hand->asked_ms = sim->now_ms;
    const struct gm_simulate_event timeout = timeout_event_make(sim, index, channel);
    GM_TRY(gm_simulate_event_put(sim, wait_ms, &timeout));
    return request_post(sim, message, timeout);
}

enum gm_status gm_simulate_workers_disconnect(struct gm_market_sim *sim, size_t machine)
{
    for (uint32_t i = 0; i < 2 * GM_CHANNEL_COUNT; i++) {
        const struct gm_simulate_event timeout =
            timeout_event_make(sim, (uint32_t)machine * 2 + i % 2, (enum gm_channel)(i / 2));
        if (timeout.number != 0)
            GM_TRY(gm_simulate_event_put(sim, 1 + gm_simulate_random_draw(sim) % WAY_MS, &timeout));
    }
    return GM_OK;
}

/* Moves all devices of one worker key to another broker partition together, but only once none of
   them has a lease or awaits a verdict. */
static enum gm_status worker_partition_move(struct gm_market_sim *sim, size_t machine,
                                            uint32_t partition, struct gm_error *err)
{
    const size_t first = machine - sim->machines[machine].slot,
                 end = first + sim->options.slot_count;
    bool stays = sim->now_ms < sim->machines[machine].moved_ms + STAY_MS;
    for (size_t i = 2 * first; i < 2 * end; i++) {
        const struct gm_worker *worker = worker_at(sim, (uint32_t)i)->worker;
        stays = stays || (worker != NULL && gm_worker_is_engaged(worker));
    }
    for (size_t i = first; i < end && !stays; i++) {
        GM_TRY(gm_simulate_connections_close(sim, i, err));
        GM_TRY(gm_simulate_workers_disconnect(sim, i));
        sim->machines[i].at = &sim->brokers[partition - 1];
        sim->machines[i].moved_ms = sim->now_ms;
        sim->moves++;
        GM_TRY(gm_simulate_workers_notify(sim, i, GM_WORKER_MOVED, err));
    }
    return GM_OK;
}

/* ---- carrying out the workers' decisions ---- */

static enum gm_status worker_requests_send(struct gm_market_sim *sim, uint32_t index,
                                           const struct gm_worker_actions *actions)
{
    struct gm_message beat = {.type = GM_MESSAGE_HEARTBEAT};
    memcpy(beat.heartbeat.lease, actions->lease, GM_ID_BYTES);
    if (actions->ask != NULL)
        GM_TRY(request_send_with_timeout(sim, index, actions->ask, actions->number, GM_CHANNEL_ASK,
                                         actions->ask_wait_ms));
    if (actions->heartbeat)
        GM_TRY(request_send_with_timeout(sim, index, &beat, 0, GM_CHANNEL_HEARTBEAT,
                                         GM_WORKER_HEARTBEAT_WAIT_MS));
    if (actions->segment.tell != NULL)
        GM_TRY(request_send_with_timeout(sim, index, actions->segment.tell, 0, GM_CHANNEL_EVIDENCE,
                                         GM_WORKER_EVIDENCE_WAIT_MS));
    return GM_OK;
}

/* Checks that a worker may use the device. It may not if the device is lost, or if the other worker
   that shares it still needs it for a result that may be audited. */
static enum gm_status device_check(const struct gm_machine *machine, uint32_t index,
                                   struct gm_error *err)
{
    const struct gm_simulate_worker *other = &machine->hands[1 - index % 2];
    const enum gm_worker_phase phase = gm_worker_phase(other->worker);
    const bool taken = other->segment.job == NULL &&
                       ((phase >= GM_WORKER_RUNNING && phase <= GM_WORKER_PLEDGING) ||
                        (phase == GM_WORKER_UPLOADING && !other->copied));
    return machine->lost || taken
               ? gm_error_set(err, GM_INTERNAL, "a worker uses a device that it does not have")
               : GM_OK;
}

/* Records the closing of a device, and checks that a closed device computes nothing and uploads
   only what was saved from it. */
static enum gm_status device_close_apply(struct gm_market_sim *sim, uint32_t index,
                                         const struct gm_worker_actions *actions,
                                         struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    const struct gm_simulate_worker *hand = worker_at(sim, index);
    const bool lacks = actions->segment.active
                           ? hand->segment.upload_number == 0 && actions->segment.state &&
                                 !machine->has_saved_state
                           : !hand->copied;
    if (actions->close) {
        machine->closed = true;
        machine->has_saved_state = actions->saves_state;
        sim->closed_uploads += gm_worker_lease_held(hand->worker);
        loaded_state_drop(sim, machine);
    }
    machine->closed = machine->closed && !actions->segment.reopens;
    if (machine->closed && (actions->run || actions->answer || actions->segment.step ||
                            actions->segment.query != NULL || (actions->upload && lacks)))
        return gm_error_set(err, GM_INTERNAL, "a worker uses a device that it has closed");
    return GM_OK;
}

static enum gm_status worker_actions_run(struct gm_market_sim *sim, uint32_t index,
                                         const struct gm_worker_actions *actions,
                                         struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index / 2];
    struct gm_simulate_worker *hand = worker_at(sim, index);
    memcpy(hand->lease, actions->lease, GM_ID_BYTES);
    if (actions->text != NULL && sim->options.tell != NULL)
        sim->options.tell(sim->now_ms, index / 2 + 1, actions->text);
    GM_TRY(worker_requests_send(sim, index, actions));
    GM_TRY(device_close_apply(sim, index, actions, err));
    if (actions->run || (actions->upload && !hand->copied && !actions->segment.active))
        GM_TRY(device_check(machine, index, err));
    if (actions->run)
        gm_simulate_lent_device_reclaim(sim, machine);
    GM_TRY(gm_simulate_segment_actions_run(sim, index, actions, err));
    GM_TRY(gm_simulate_task_actions_run(sim, index, actions, err));
    if (actions->reopen)
        GM_TRY(gm_simulate_worker_event_put(sim, index, GM_SIMULATE_EVENT_REOPENED, actions->number,
                                            1 + gm_simulate_random_draw(sim) % REOPEN_MS));
    if (actions->pass != NULL) {
        machine->turn = *actions->pass;
        machine->free = true;
    }
    sim->honest_ends += actions->end && !machine->liar;
    if (actions->end)
        gm_simulate_workers_stop(sim, index / 2);
    return actions->partition != 0 ? worker_partition_move(sim, index / 2, actions->partition, err)
                                   : GM_OK;
}

static enum gm_status worker_step_run(struct gm_market_sim *sim, uint32_t index,
                                      struct gm_worker_event *event, struct gm_error *err)
{
    struct gm_simulate_worker *hand = worker_at(sim, index);
    struct gm_worker_actions actions;
    event->now_ns = sim->now_ms * 1000000;
    event->unix_s = (sim->start_unix_ms + sim->now_ms) / 1000;
    gm_simulate_random_bytes(sim, event->random, sizeof event->random);
    event->other_bytes = gm_worker_held_bytes(sim->machines[index / 2].hands[1 - index % 2].worker);
    gm_worker_step(hand->worker, event, &actions);
    GM_TRY(worker_actions_run(sim, index, &actions, err));
    if (hand->worker == NULL || hand->ticks)
        return GM_OK;
    /* A worker that waits for a reply or for the device is woken by that event. It needs ticks only
       if it must also poll for verdicts on its results. */
    const enum gm_worker_phase phase = gm_worker_phase(hand->worker);
    return phase == GM_WORKER_ASKING ||
                   (phase == GM_WORKER_WAITING && !gm_worker_is_engaged(hand->worker))
               ? GM_OK
               : tick_schedule(sim, index, sim->tick_ms, 1);
}

/* Hands a free device to whichever of its two workers is waiting for it. */
static enum gm_status device_hand_over(struct gm_market_sim *sim, size_t index,
                                       struct gm_error *err)
{
    struct gm_machine *machine = &sim->machines[index];
    for (uint32_t i = 0; i < 2 && machine->free; i++) {
        struct gm_worker_event event = {.kind = GM_WORKER_TURN, .turn = &machine->turn};
        if (machine->hands[i].worker == NULL ||
            !gm_worker_takes_turn(machine->hands[i].worker, &machine->turn))
            continue;
        machine->free = false;
        GM_TRY(worker_step_run(sim, (uint32_t)index * 2 + i, &event, err));
    }
    return GM_OK;
}

/* Returns whether to deliver the event. Only the first reply or timeout for a request counts, and
   later ones are dropped. */
static bool reply_accept_once(struct gm_simulate_worker *hand,
                              const struct gm_simulate_event *moment)
{
    uint64_t *asked = &hand->asked[moment->channel];
    if (moment->kind != GM_SIMULATE_EVENT_TO_WORKER && moment->kind != GM_SIMULATE_EVENT_UNANSWERED)
        return true;
    if (*asked != moment->number)
        return false;
    *asked = 0;
    return true;
}

enum gm_status gm_simulate_workers_notify(struct gm_market_sim *sim, size_t machine,
                                          enum gm_worker_event_kind kind, struct gm_error *err)
{
    for (uint32_t i = 0; i < 2 && sim->machines[machine].hands[i].worker != NULL; i++)
        GM_TRY(worker_step_run(
            sim, (uint32_t)machine * 2 + i,
            &(struct gm_worker_event){.kind = kind, .status = GM_UNAVAILABLE, .text = "simulated"},
            err));
    return device_hand_over(sim, machine, err);
}

static void lease_wait_record(struct gm_market_sim *sim, const struct gm_simulate_event *moment)
{
    struct gm_simulate_worker *hand = worker_at(sim, moment->hand);
    hand->job = moment->job;
    if (sim->machines[moment->hand / 2].trusted)
        return;
    sim->waits++;
    sim->waited_ms += sim->now_ms - hand->asked_ms;
}

/* Translates a simulation event into the worker's event, which may point to `message` and
   `offer`. */
static enum gm_status event_make(struct gm_market_sim *sim, const struct gm_simulate_event *moment,
                                 struct gm_message *message, struct gm_worker_offer *offer,
                                 struct gm_worker_event *event, struct gm_error *err)
{
    static const enum gm_worker_event_kind replies[] = {GM_WORKER_REPLY, GM_WORKER_HEARTBEAT_REPLY,
                                                        GM_WORKER_EVIDENCE_REPLY};
    struct gm_machine *machine = &sim->machines[moment->hand / 2];
    struct gm_simulate_worker *hand = worker_at(sim, moment->hand);
    switch (moment->kind) {
    case GM_SIMULATE_EVENT_TO_WORKER:
        GM_TRY(
            gm_message_decode((struct gm_bytes){moment->bytes, moment->size_bytes}, message, err));
        if (message->type == GM_MESSAGE_LEASE)
            lease_wait_record(sim, moment);
        event->kind = replies[moment->channel];
        event->message = message;
        return GM_OK;
    case GM_SIMULATE_EVENT_UNANSWERED:
        event->kind =
            moment->channel == GM_CHANNEL_ASK ? GM_WORKER_UNREACHED : replies[moment->channel];
        event->status = GM_TIMEOUT;
        return GM_OK;
    case GM_SIMULATE_EVENT_TICK:
        hand->ticks = false;
        event->kind = moment->number == 0 ? GM_WORKER_START
                      : (gm_worker_phase(hand->worker) == GM_WORKER_SUSPENDED ||
                         gm_worker_is_parked(hand->worker)) &&
                              sim->now_ms >= machine->resumes_ms
                          ? GM_WORKER_RESUME
                          : GM_WORKER_TICK;
        return GM_OK;
    case GM_SIMULATE_EVENT_REOPENED:
        machine->lost = machine->lost && gm_simulate_random_chance(sim, GM_PPM / 2);
        machine->closed = machine->closed && machine->lost;
        *offer = offer_of(sim, moment->hand / 2);
        event->kind = machine->lost ? GM_WORKER_DEVICE_MISSING : GM_WORKER_DEVICE_OPENED;
        event->offer = offer;
        return GM_OK;
    default:
        return moment->kind >= GM_SIMULATE_EVENT_OPENED
                   ? gm_simulate_segment_event_handle(sim, moment, event)
                   : gm_simulate_task_event_handle(sim, moment, event);
    }
}

enum gm_status gm_simulate_worker_event_handle(struct gm_market_sim *sim,
                                               const struct gm_simulate_event *moment,
                                               struct gm_error *err)
{
    struct gm_simulate_worker *hand = worker_at(sim, moment->hand);
    struct gm_worker_event event = {
        .number = moment->channel == GM_CHANNEL_EVIDENCE ? hand->segment.number : moment->number,
        .text = "simulated"};
    struct gm_message message;
    struct gm_worker_offer offer;
    if (hand->worker == NULL || moment->life != hand->life)
        return GM_OK;
    if (sim->now_ms < sim->machines[moment->hand / 2].wakes_ms)
        return gm_simulate_event_postpone(sim, *moment, sim->machines[moment->hand / 2].wakes_ms);
    if (!reply_accept_once(hand, moment))
        return GM_OK;
    GM_TRY(event_make(sim, moment, &message, &offer, &event, err));
    GM_TRY(worker_step_run(sim, moment->hand, &event, err));
    return device_hand_over(sim, moment->hand / 2, err);
}
