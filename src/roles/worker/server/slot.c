/* A slot of the runner: its decider's questions and actions carried out by lanes. */
#include <stdio.h>
#include <string.h>

#include <sodium.h>

#include "foundations/base/mem.h"
#include "foundations/base/os/clock.h"
#include "roles/worker/server/state.h"
#include "roles/worker/waits.h"

enum { PROBE_WAIT_MS = 10000, PATIENCE_MS = 60000 };

/* ---- questions ---- */

/* A lease whose inputs cannot be fetched would only hold its job up. Any answer shows that the port
   is open, a refusal too. */
static enum gm_status blob_port_probe(struct gm_hand *hand, struct gm_error *err)
{
    const struct gm_message echo = {.type = GM_MESSAGE_ECHO_ASK};
    struct gm_reply reply;
    if (atomic_load(&hand->slot->reaches_blobs))
        return GM_OK;
    const enum gm_status status =
        gm_client_call(hand->transfer.client, GM_PORT_BLOBS, &echo, PROBE_WAIT_MS, &reply, err);
    if (status != GM_OK)
        return gm_error_at(err, status, "no task is taken until the connection for blobs works");
    gm_reply_fini(&reply);
    atomic_store(&hand->slot->reaches_blobs, true);
    return GM_OK;
}

/* What only the runner knows. `models` must last as long as the message. */
static void cache_tell(struct gm_runner *runner, struct gm_msg_lease_ask *ask,
                       struct gm_hash models[static GM_MODELS_MAX])
{
    ask->disk_bytes = atomic_load(&runner->health.room_bytes);
    if (atomic_load(&runner->groups_failed))
        ask->group = 0;
    ask->has_hub = runner->config.hub.endpoint != NULL;
    ask->models =
        (struct gm_bytes){models->bytes, gm_runner_bases_held(runner, models) * sizeof *models};
}

static void question_ask(struct gm_hand *hand, struct gm_lane_job *job,
                         enum gm_worker_event_kind answered, enum gm_worker_event_kind missing)
{
    struct gm_message message;
    struct gm_hash models[GM_MODELS_MAX];
    struct gm_error err = {.status = GM_OK};
    struct gm_notice notice = {.slot = hand->slot->number,
                               .hand = hand->number,
                               .event = {.kind = answered, .number = job->number}};
    enum gm_status status = gm_message_decode(gm_buf_view(&job->bytes), &message, &err);
    if (status == GM_OK && message.type == GM_MESSAGE_LEASE_ASK) {
        status = blob_port_probe(hand, &err);
        cache_tell(hand->slot->runner, &message.lease_ask, models);
    }
    if (status == GM_OK)
        status = gm_client_call(hand->transfer.client, GM_PORT_CONTROL, &message, job->wait_ms,
                                &notice.reply, &err);
    notice.has_reply = status == GM_OK;
    if (status == GM_OK && notice.reply.message.type == GM_MESSAGE_HELLO_OK)
        gm_runner_greeted(hand->slot->runner, notice.reply.message.hello_ok.unix_ms);
    if (status == GM_OK || answered == missing)
        gm_runner_notify(hand->slot->runner, &notice);
    else
        gm_hand_fail(hand, missing, job->number, status, &err);
}

/* Between its questions a hand uploads what is off the device. Who asks again is done with that,
   except that a segment keeps its state until the verdict. */
static void ask_work(void *ctx, struct gm_lane_job *job)
{
    struct gm_hand *hand = ctx;
    struct gm_error err = {.status = GM_OK};
    if (job->kind != GM_LANE_UPLOAD) {
        if (!job->segment.active && atomic_load(&hand->loaded))
            gm_parcel_drop(hand);
        if (job->kind == GM_LANE_ASK)
            question_ask(hand, job, GM_WORKER_REPLY, GM_WORKER_UNREACHED);
        return;
    }
    struct gm_notice notice = {.slot = hand->slot->number,
                               .hand = hand->number,
                               .event = {.kind = GM_WORKER_UPLOAD_DONE, .number = job->number}};
    enum gm_status status = gm_parcel_send(hand, job->lease, &err);
    if (status == GM_OK)
        gm_runner_notify(hand->slot->runner, &notice);
    else
        gm_hand_fail(hand, GM_WORKER_UPLOAD_FAILED, job->number, status, &err);
}

static void beat_work(void *ctx, struct gm_lane_job *job)
{
    question_ask(ctx, job, GM_WORKER_HEARTBEAT_REPLY, GM_WORKER_HEARTBEAT_REPLY);
}

static void evidence_work(void *ctx, struct gm_lane_job *job)
{
    struct gm_error err = {.status = GM_OK};
    if (job->kind == GM_LANE_ASK) {
        question_ask(ctx, job, GM_WORKER_EVIDENCE_REPLY, GM_WORKER_EVIDENCE_REPLY);
        return;
    }
    const enum gm_status status =
        gm_evidence_send(ctx, job->lease, job->segment.upload_query, &err);
    gm_hand_fail(ctx, GM_WORKER_EVIDENCE_SENT, job->number, status, &err);
}

/* ---- carrying out decisions ---- */

static void question_give(struct gm_hand *hand, struct gm_lane *lane,
                          const struct gm_message *message, uint64_t number, uint32_t wait_ms)
{
    struct gm_lane_job job = {.kind = GM_LANE_ASK, .number = number, .wait_ms = wait_ms};
    job.segment.active = hand->in_segment;
    gm_buf_init(&job.bytes, GM_WIRE_BYTES_MAX);
    enum gm_status status = gm_message_encode(message, &job.bytes);
    if (status == GM_OK) {
        gm_lane_give(lane, job);
        return;
    }
    struct gm_error err;
    gm_buf_fini(&job.bytes);
    (void)gm_error_set(&err, status, "%s: does not fit a message", gm_message_name(message->type));
    gm_hand_fail(hand, GM_WORKER_UNREACHED, number, status, &err);
}

static void heartbeat_give(struct gm_hand *hand, const struct gm_worker_actions *actions)
{
    struct gm_message message = {.type = GM_MESSAGE_HEARTBEAT};
    memcpy(message.heartbeat.lease, actions->lease, GM_ID_BYTES);
    question_give(hand, &hand->beat_lane, &message, 0, GM_WORKER_HEARTBEAT_WAIT_MS);
}

static void device_give(struct gm_hand *hand, struct gm_lane_job job)
{
    job.hand = hand->number;
    job.serial = ++hand->given;
    job.closes = hand->slot->rests;
    gm_slot_recall(hand->slot);
    if (job.closes)
        gm_slot_hasten(hand->slot);
    gm_lane_give(&hand->slot->work_lane, job);
}

static void work_give(struct gm_hand *hand, const struct gm_worker_actions *actions)
{
    struct gm_lane_job job = {.number = actions->number, .segment = actions->segment};
    job.kind = actions->run      ? GM_LANE_RUN
               : actions->answer ? GM_LANE_ANSWER
               : actions->upload ? GM_LANE_UPLOAD
                                 : GM_LANE_REOPEN;
    memcpy(job.lease, actions->lease, GM_ID_BYTES);
    job.chain = actions->chain;
    job.base = actions->base;
    job.by_processor = actions->by_processor;
    job.command = actions->command;
    if (actions->deal != NULL)
        job.deal = *actions->deal;
    job.late = actions->late;
    job.from_ram = actions->from_ram;
    job.lost = actions->lost;
    struct gm_bytes bytes = actions->run ? actions->task : actions->challenge;
    gm_buf_init(&job.bytes, GM_TASK_ENCODED_MAX);
    gm_buf_init(&job.attestation, GM_TOKEN_BYTES_MAX);
    gm_buf_init(&job.lease_token, GM_TOKEN_BYTES_MAX);
    gm_buf_append(&job.bytes, bytes.data, bytes.size_bytes);
    gm_buf_append(&job.attestation, actions->attestation.data, actions->attestation.size_bytes);
    gm_buf_append(&job.lease_token, actions->lease_token.data, actions->lease_token.size_bytes);
    if (actions->upload && hand->copied)
        gm_lane_give(&hand->ask_lane, job);
    else
        device_give(hand, job);
}

/* A job that has not begun is told by its serial number. */
static void step_abandon(struct gm_hand *hand)
{
    atomic_store(&hand->abandoned, hand->given);
    atomic_store(&hand->abandon, true);
    if (hand->in_segment && !hand->copied)
        gm_slot_group_stop(hand->slot);
}

void gm_hand_stop(struct gm_hand *hand)
{
    step_abandon(hand);
    atomic_store(&hand->halted, hand->given);
    atomic_store(&hand->stop, true);
}

/* Any job that replaces one of these frees the same. */
static void segment_close(struct gm_hand *hand)
{
    const struct gm_lane_job close = {.kind = GM_LANE_CLOSE};
    gm_evidence_drop(&hand->evidence, UINT32_MAX);
    gm_lane_give(&hand->ask_lane, close);
    if (!hand->copied)
        device_give(hand, close);
    hand->steps = 0;
    hand->taken_bytes = 0;
}

static void segment_carry_out(struct gm_hand *hand, const struct gm_worker_actions *actions)
{
    const struct gm_worker_segment_actions *segment = &actions->segment;
    struct gm_lane_job job = {.kind = segment->step ? GM_LANE_STEP : GM_LANE_EVIDENCE,
                              .number = segment->number,
                              .segment = *segment};
    memcpy(job.lease, actions->lease, GM_ID_BYTES);
    gm_evidence_drop(&hand->evidence, segment->keep_query);
    if (segment->abandon)
        step_abandon(hand);
    if (segment->tell != NULL)
        question_give(hand, &hand->evidence_lane, segment->tell, job.number,
                      GM_WORKER_EVIDENCE_WAIT_MS);
    if (segment->upload)
        gm_lane_give(&hand->evidence_lane, job);
    if (segment->query != NULL) {
        gm_buf_init(&job.bytes, GM_WIRE_BYTES_MAX);
        gm_query_encode(segment->query, &job.bytes);
    }
    if (segment->step || segment->query != NULL)
        device_give(hand, job);
}

/* Of a worker with several devices every line says which. */
static void line_log(const struct gm_slot *slot, const struct gm_worker_actions *actions)
{
    const struct gm_runner_config *config = &slot->runner->config;
    enum gm_log_level level = actions->usual ? GM_LOG_INFO : GM_LOG_WARN;
    if (config->slot_count == 1)
        gm_log(config->log, level, "%s", actions->text);
    else
        gm_log(config->log, level, "slot %u (%s): %s", config->slot_first + slot->number,
               config->slots[slot->number].name, actions->text);
}

/* That it was drained a slot says once, when both are; and not after it gave its device up. */
static bool goes_without_saying(const struct gm_hand *hand, const struct gm_worker_actions *actions)
{
    const struct gm_slot *slot = hand->slot;
    return actions->end && actions->status == GM_OK &&
           (slot->left || !slot->hands[1 - hand->number].ended);
}

static void actions_carry_out(struct gm_hand *hand, const struct gm_worker_actions *actions)
{
    struct gm_slot *slot = hand->slot;
    if (actions->text != NULL && !goes_without_saying(hand, actions))
        line_log(slot, actions);
    if (actions->partition != 0)
        slot->runner->partition = actions->partition;
    if (actions->run)
        slot->runner->vain_moves = 0;
    if (actions->stop)
        gm_hand_stop(hand);
    slot->rests = slot->rests && !actions->reopen && !actions->segment.reopens;
    if (actions->segment.active)
        segment_carry_out(hand, actions);
    else if (hand->in_segment)
        segment_close(hand);
    hand->in_segment = actions->segment.active;
    if (actions->heartbeat)
        heartbeat_give(hand, actions);
    if (actions->run)
        hand->copied = false;
    slot->rests = slot->rests || actions->close;
    if (actions->close)
        device_give(hand, (struct gm_lane_job){.kind = GM_LANE_REST,
                                               .saves_state = actions->saves_state,
                                               .parks = actions->parks});
    if (actions->run || actions->answer || actions->upload || actions->reopen)
        work_give(hand, actions);
    if (actions->ask != NULL)
        question_give(hand, &hand->ask_lane, actions->ask, actions->number, actions->ask_wait_ms);
    if (actions->pass != NULL) {
        slot->turn = *actions->pass;
        slot->free = true;
    }
    /* Last, beside the work that was just given out: it waits for the disk. */
    for (int i = 0; i < GM_WORKER_KEEP_MAX; i++) {
        if (actions->keep[i].size_bytes > 0)
            gm_keep_token(slot->runner, actions->keep[i]);
    }
}

/* A transfer has found nobody, or the blobs are another broker's from now on. */
static bool doubts_blob_port(const struct gm_worker_event *event)
{
    const bool transfers = event->kind == GM_WORKER_TASK_FAILED ||
                           event->kind == GM_WORKER_ANSWER_FAILED ||
                           event->kind == GM_WORKER_UPLOAD_FAILED;
    return event->kind == GM_WORKER_MOVED ||
           (transfers && (event->status == GM_TIMEOUT || event->status == GM_PEER));
}

static void event_step(struct gm_hand *hand, struct gm_worker_event *event,
                       struct gm_worker_actions *actions)
{
    event->now_ns = gm_clock_monotonic_ns();
    event->unix_s = gm_clock_unix_s();
    event->other_bytes =
        gm_worker_held_bytes(hand->slot->hands[1 - hand->number].worker) + hand->taken_bytes;
    randombytes_buf(event->random, sizeof event->random);
    if (event->kind == GM_WORKER_UPLOAD_FREE)
        hand->copied = true;
    if (doubts_blob_port(event))
        atomic_store(&hand->slot->reaches_blobs, false);
    gm_worker_step(hand->worker, event, actions);
    actions_carry_out(hand, actions);
    hand->ended = hand->ended || actions->end;
}

void gm_hand_step(struct gm_hand *hand, struct gm_worker_event *event,
                  struct gm_worker_actions *actions)
{
    struct gm_slot *slot = hand->slot;
    event_step(hand, event, actions);
    for (int i = 0; i < GM_HANDS && slot->free; i++) {
        struct gm_worker_event turn = {.kind = GM_WORKER_TURN, .turn = &slot->turn};
        struct gm_worker_actions taken;
        if (!gm_worker_takes_turn(slot->hands[i].worker, &slot->turn))
            continue;
        slot->free = false;
        event_step(&slot->hands[i], &turn, &taken);
    }
}

/* ---- life ---- */

static struct gm_bytes site_roots(const struct gm_site *site)
{
    size_t count;
    const struct gm_hash *roots = gm_site_roots(site, &count);
    return (struct gm_bytes){(const uint8_t *)roots, count * sizeof *roots};
}

static enum gm_status hand_init(struct gm_slot *slot, uint32_t number, struct gm_error *err)
{
    const struct gm_runner_config *config = &slot->runner->config;
    struct gm_hand *hand = &slot->hands[number];
    struct gm_worker_config worker = {
        .key = config->key,
        .broker = config->broker,
        .software = config->proof != NULL ? "gradmill bench" : "gradmill",
        .version = config->version,
        .build = config->build,
        .label = config->label,
        .end_ms = config->end_ms,
        .slot = config->slot_first + slot->number,
        .slot_first = config->slot_first,
        .offer = gm_slot_offer(slot),
        .group = slot->group.number,
        .wait_ms = GM_WORKER_LEASE_WAIT_MS,
        .price_min = config->price_min,
        .upload_bytes_per_s = config->upload_bytes_per_s / config->slot_count,
        .paid_only = config->paid_only,
        .policy = config->policy,
        .sites = site_roots(config->site),
        .sites_told = slot->number == 0 ? gm_site_told(config->site) : (struct gm_bytes){NULL, 0},
        .second = number > 0,
        .unopened = slot->device.device == NULL ? slot->device.unopened : NULL,
        .proof = config->proof,
    };
    struct gm_buf *queue = &slot->runner->unsettled;
    if (number == 0 && queue->size_bytes > 0) { /* It asks for these before its first lease. */
        const size_t size_bytes = (size_t)gm_u64_min(
            queue->size_bytes, (uint64_t)GM_WORKER_PENDING_MAX / 2 * GM_ID_BYTES);
        queue->size_bytes -= size_bytes;
        worker.unsettled = (struct gm_bytes){queue->data + queue->size_bytes, size_bytes};
    }
    hand->slot = slot;
    hand->number = number;
    hand->transfer = (struct gm_transfer){
        .client = config->client, .patience_ms = PATIENCE_MS, .stop = &hand->stop};
    hand->evidence = (struct gm_evidence_list){.lock = PTHREAD_MUTEX_INITIALIZER};
    hand->worker = gm_worker_new(&worker);
    if (hand->worker == NULL || gm_lane_start(&hand->ask_lane, ask_work, hand) != GM_OK ||
        gm_lane_start(&hand->beat_lane, beat_work, hand) != GM_OK ||
        gm_lane_start(&hand->evidence_lane, evidence_work, hand) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "worker: not enough memory");
    return GM_OK;
}

enum gm_status gm_slot_init(struct gm_slot *slot, struct gm_runner *runner, uint32_t number,
                            struct gm_error *err)
{
    const struct gm_runner_config *config = &runner->config;
    slot->runner = runner;
    slot->number = number;
    gm_kept_weights_init(&slot->segment.weights);
    slot->device = config->slots[number];
    slot->guest = slot->device.guest != NULL ? slot->device.guest : gm_guest_current();
    slot->wanted = slot->told = GM_WORKER_RESUME;
    slot->transfer = (struct gm_transfer){.client = config->client,
                                          .patience_ms = PATIENCE_MS,
                                          .stop = &slot->hands[0].stop,
                                          .bypass = config->bypass};
    gm_market_source_init(&slot->source, &slot->transfer, &runner->data, slot->device.memory_bytes);
    slot->source.models = config->models;
    atomic_store(&slot->closed, slot->device.device == NULL);
    atomic_store(&slot->flops_per_s, slot->device.flops_per_s);
    if (slot->device.device != NULL)
        GM_TRY(gm_slot_executor_make(slot, err));
    if (config->proof != NULL)
        GM_TRY(gm_slot_rehearse(slot, &config->proof->chain, err));
    for (uint32_t i = 0; i < GM_HANDS; i++)
        GM_TRY(hand_init(slot, i, err));
    if (gm_lane_start(&slot->work_lane, gm_slot_work, slot) != GM_OK)
        return gm_error_set(err, GM_NO_MEMORY, "worker: not enough memory");
    return GM_OK;
}

void gm_slot_fini(struct gm_slot *slot)
{
    for (int i = 0; i < GM_HANDS; i++) {
        gm_lane_stop(&slot->hands[i].ask_lane);
        gm_lane_stop(&slot->hands[i].beat_lane);
        gm_lane_stop(&slot->hands[i].evidence_lane);
    }
    gm_lane_stop(&slot->work_lane);
    for (int i = 0; i < GM_HANDS; i++) {
        gm_parcel_drop(&slot->hands[i]);
        if (slot->hands[i].worker != NULL)
            gm_evidence_drop(&slot->hands[i].evidence, UINT32_MAX);
        gm_worker_free(slot->hands[i].worker);
    }
    gm_slot_segment_close(&slot->segment);
    gm_slot_executor_drop(slot);
    for (int i = 0; i < GM_SLOT_PROGRAMS; i++)
        gm_program_free(slot->admitted[i].program);
    gm_buf_fini(&slot->roots);
    gm_buf_fini(&slot->answer);
    gm_market_source_fini(&slot->source);
}
