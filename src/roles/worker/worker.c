#include "roles/worker/worker.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "networking/message/heartbeat.h"
#include "roles/worker/worker_state.h"

enum {
    FAILED_MS = 250, /* doubled by every task that fails in a row */
    /* A device that is lent gives up its weights, so it first waits for its own job to go on. The
       next segment comes at once, but the next shard may wait for a whole step. */
    AFTER_SEGMENT_MS = 2000,
    AFTER_TASK_MS = 60000,
};

/* ---- life ---- */

struct gm_worker *gm_worker_new(const struct gm_worker_config *config)
{
    struct gm_worker *worker = gm_mem_new(1, sizeof *worker);
    if (worker == NULL)
        return NULL;
    worker->config = *config;
    worker->phase = GM_WORKER_RESTING;
    worker->next = GM_WORKER_GREETING;
    worker->has_turn = !config->second;
    worker->turn.offer = config->offer;
    worker->price_min = config->price_min;
    worker->turn.heartbeat_ms = (uint64_t)GM_DEFAULT_HEARTBEAT_S * 1000;
    worker->config.unsettled = (struct gm_bytes){.size_bytes = 0};
    for (size_t i = 0; i + GM_ID_BYTES <= config->unsettled.size_bytes; i += GM_ID_BYTES)
        gm_worker_pending_add(worker, config->unsettled.data + i);
    return worker;
}

void gm_worker_free(struct gm_worker *worker)
{
    if (worker == NULL)
        return;
    gm_buf_fini(&worker->task);
    gm_buf_fini(&worker->lease_token);
    gm_buf_fini(&worker->attestation);
    gm_buf_fini(&worker->roots);
    gm_buf_fini(&worker->receipt);
    gm_buf_fini(&worker->challenge);
    gm_buf_fini(&worker->answer);
    gm_buf_fini(&worker->keep);
    gm_worker_segment_fini(&worker->segment);
    gm_mem_free(worker);
}

enum gm_worker_phase gm_worker_phase(const struct gm_worker *worker)
{
    return worker->phase;
}

uint64_t gm_worker_done_count(const struct gm_worker *worker)
{
    return worker->done_count;
}

uint64_t gm_worker_returned_count(const struct gm_worker *worker)
{
    return worker->returned_count;
}

static void start(struct gm_worker *worker, const struct gm_worker_event *event,
                  struct gm_worker_actions *out)
{
    memcpy(worker->turn.instance, event->random + GM_ID_BYTES, GM_ID_BYTES);
    if (worker->config.proof != NULL)
        gm_worker_prove(worker, event, out);
    else if (worker->config.unopened != NULL && worker->has_turn)
        gm_worker_device_await(worker, worker->config.unopened, event);
    else
        gm_worker_enter(worker, GM_WORKER_GREETING, event, out);
}

/* ---- the task ---- */

static void task_done(struct gm_worker *worker, const struct gm_worker_event *event,
                      struct gm_worker_actions *out)
{
    struct gm_error err;
    enum gm_status status =
        gm_worker_buf_set(&worker->roots, event->done->roots, GM_WIRE_BYTES_MAX)
            ? gm_worker_attest(worker, event->done, event->unix_s, &err)
            : gm_error_set(&err, worker->roots.status, "an attestation: too many outputs");
    if (status != GM_OK) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, err.text, event, out);
        return;
    }
    worker->failed_tasks = 0;
    out->keep[0] = gm_buf_view(&worker->attestation);
    gm_worker_enter(worker, GM_WORKER_ATTESTING, event, out);
}

/* What the device held is gone, or cannot be believed, and so is the result: the lease goes back
   with the reason, and the device is opened and tested anew. */
static void device_given_up(struct gm_worker *worker, enum gm_release_reason reason,
                            const struct gm_worker_event *event, struct gm_worker_actions *out)
{
    worker->lost = true;
    worker->turn.losses++;
    worker->failures = 0;
    gm_worker_lease_release(worker, reason, GM_WORKER_GREETING, event->text, event, out);
}

static void device_lost(struct gm_worker *worker, const struct gm_worker_event *event,
                        struct gm_worker_actions *out)
{
    device_given_up(worker, GM_RELEASE_FAILURE, event, out);
}

/* Whatever it was that found the device lost or wrong is given up; the device is what it is. */
static void device_lost_before(struct gm_worker *worker, const struct gm_worker_event *event,
                               struct gm_worker_actions *out)
{
    if (gm_worker_lease_held(worker)) {
        device_lost(worker, event, out);
        return;
    }
    worker->lost = true; /* a lease that is asked for already goes back when it comes */
    worker->turn.losses++;
    gm_worker_say(worker, out, event->text);
}

static void task_failed(struct gm_worker *worker, const struct gm_worker_event *event,
                        struct gm_worker_actions *out)
{
    if (event->status == GM_UNAVAILABLE) {
        device_lost(worker, event, out);
        return;
    }
    if (gm_worker_segment_survives(worker, event, out))
        return;
    /* The inputs did not come because the broker is away, and it keeps the lease meanwhile. */
    if (gm_retry_is_passing(event->status) && worker->beat_missed && !worker->draining &&
        !worker->suspended && worker->segment.opened.recipe == NULL) {
        gm_worker_say(worker, out, event->text);
        gm_worker_enter(worker, GM_WORKER_RUNNING, event, out);
        worker->beat_missed = false;
        return;
    }
    if (event->declined || (worker->command != NULL && event->status == GM_REFUSED)) {
        gm_worker_deal_failed(worker, event, out);
        return;
    }
    worker->turn.refusal[0] = '\0';
    gm_plain_copy(worker->turn.failure, sizeof worker->turn.failure, gm_message_text(event->text));
    worker->turn.failed_ms = worker->now_ms;
    if (worker->failed_tasks++ > 0) /* not by chance: the next would fail as well */
        worker->rest_ms = FAILED_MS << (worker->failed_tasks < 8 ? worker->failed_tasks : 8);
    gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, event->text, event, out);
}

/* ---- the answer to a challenge ---- */

static void answer_ready(struct gm_worker *worker, const struct gm_worker_event *event,
                         struct gm_worker_actions *out)
{
    struct gm_error err;
    enum gm_status status = gm_worker_answer_sign(worker, event->answer, event->unix_s, &err);
    if (status != GM_OK) {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, err.text, event, out);
        return;
    }
    out->keep[0] = gm_buf_view(&worker->answer);
    gm_worker_enter(worker, GM_WORKER_PLEDGING, event, out);
}

static void answer_failed(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    const bool may_do_later = gm_retry_is_passing(event->status); /* inputs are fetched again */
    if (event->status == GM_UNAVAILABLE) {
        device_lost(worker, event, out);
    } else if (may_do_later && !worker->draining) {
        gm_worker_say(worker, out, event->text);
        gm_worker_rest(worker, GM_WORKER_ANSWERING, 0, event);
    } else if (may_do_later) {
        gm_worker_drain_give_up(worker, event, out);
    } else {
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, event->text, event,
                                out);
    }
}

/* ---- uploads ---- */

/* What was computed, and answered for where that was asked, is off the device, which is well. */
static void upload_free(struct gm_worker *worker, struct gm_worker_actions *out)
{
    worker->turn.losses = 0;
    worker->turn.failure[0] = '\0';
    worker->has_turn = false;
    if (worker->segment.active && !worker->suspended && worker->turn.device == GM_WORKER_OPEN)
        memcpy(worker->turn.continues, worker->lease.lease, GM_ID_BYTES);
    out->pass = &worker->turn;
    out->number = worker->number;
    out->upload = true;
}

/* A segment reports once its evidence is there, too. */
static void upload_done(struct gm_worker *worker, const struct gm_worker_event *event,
                        struct gm_worker_actions *out)
{
    if (worker->segment.active)
        worker->segment.state_sent = true;
    else
        gm_worker_enter(worker, GM_WORKER_REPORTING, event, out);
}

static void upload_failed(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    switch (event->status) {
    case GM_TIMEOUT:
    case GM_PEER:
    case GM_BUSY:
    case GM_NO_SPACE:
        gm_worker_say(worker, out, event->text);
        if (worker->draining && !gm_worker_segment_waits(worker))
            gm_worker_drain_give_up(worker, event, out);
        else
            gm_worker_rest(worker, GM_WORKER_UPLOADING, 0, event);
        break;
    case GM_STALE:
    case GM_REFUSED:
    case GM_UNTRUSTED:
        gm_worker_lease_lost(worker, event, out, event->text);
        break;
    case GM_UNAVAILABLE:
        device_lost(worker, event, out);
        break;
    default: /* it would fail again */
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, event->text, event,
                                out);
    }
}

/* ---- turns ---- */

bool gm_worker_takes_turn(const struct gm_worker *worker, const struct gm_worker_turn *turn)
{
    return worker->phase == GM_WORKER_WAITING ||
           (worker->gives_back && turn->device != GM_WORKER_CLOSED);
}

/* A worker that only closes the device may upload for minutes, so it does not keep the turn. */
static void turn_taken(struct gm_worker *worker, const struct gm_worker_event *event,
                       struct gm_worker_actions *out)
{
    worker->turn = *event->turn;
    worker->has_turn = !worker->gives_back;
    if (worker->gives_back)
        out->pass = &worker->turn;
    else if (worker->phase == GM_WORKER_WAITING)
        gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
}

/* ---- time ---- */

static void heartbeat_answered(struct gm_worker *worker, const struct gm_worker_event *event,
                               struct gm_worker_actions *out)
{
    worker->beating = false;
    worker->beat_missed = event->message == NULL;
    bool same = memcmp(worker->beat_lease, worker->lease.lease, GM_ID_BYTES) == 0;
    if (event->message == NULL || !gm_worker_lease_held(worker) || !same)
        return;
    worker->segment.heard_ms = worker->now_ms;
    if (worker->phase == GM_WORKER_REPORTING)
        return; /* it may be over because the broker has the result: the answer to that says it */
    if (event->message->type == GM_MESSAGE_HEARTBEAT_OK && event->message->heartbeat_ok.live == 0)
        gm_worker_lease_lost(worker, event, out, "the lease is over");
}

static void tick(struct gm_worker *worker, const struct gm_worker_event *event,
                 struct gm_worker_actions *out)
{
    worker->rests_percent = event->rests_percent;
    if (worker->phase == GM_WORKER_RESTING && worker->now_ms >= worker->resume_ms)
        gm_worker_enter(worker, worker->next, event, out);
    /* The turn does not come back while the other one finds no work. */
    if (worker->phase == GM_WORKER_WAITING && gm_worker_pending_due(worker) != NULL)
        gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
    if (gm_worker_lease_held(worker) && !worker->beating &&
        worker->now_ms - worker->beat_ms >= worker->turn.heartbeat_ms) {
        worker->beating = true;
        worker->beat_ms = worker->now_ms;
        memcpy(worker->beat_lease, worker->lease.lease, GM_ID_BYTES);
        out->heartbeat = true;
    }
}

/* Who waits for its turn has time to ask for the last verdicts. */
static void drain(struct gm_worker *worker, const struct gm_worker_event *event,
                  struct gm_worker_actions *out)
{
    worker->draining = true;
    if (worker->phase == GM_WORKER_WAITING)
        gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
    else if (!gm_worker_lease_held(worker) && worker->phase != GM_WORKER_RELEASING)
        gm_worker_end(worker, out, GM_OK, "drained");
}

/* What is attested is answered for and uploaded first: that takes little of the machine, and the
   work would be lost. For a proof of capacity nobody waits. */
static bool ends_its_lease(const struct gm_worker *worker)
{
    return gm_worker_lease_held(worker) && worker->phase != GM_WORKER_RUNNING &&
           worker->chain.size == 0;
}

/* The device is not needed for what is still to be done. */
static bool is_computed(const struct gm_worker *worker)
{
    const enum gm_worker_phase phase = gm_worker_phase_due(worker);
    return phase != GM_WORKER_ATTESTING && phase != GM_WORKER_ANSWERING;
}

static void suspend(struct gm_worker *worker, const struct gm_worker_event *event,
                    struct gm_worker_actions *out)
{
    worker->suspended = true;
    worker->keeps = event->kind == GM_WORKER_LAST;
    if (event->kind == GM_WORKER_LAST && gm_worker_lease_held(worker))
        return;
    if (event->kind != GM_WORKER_LAST) /* the device's memory goes back to the owner */
        memset(worker->turn.continues, 0, GM_ID_BYTES);
    out->segment.abandon = worker->segment.device == GM_DOES_STEP;
    if (gm_worker_segment_has_steps(worker) ||
        (ends_its_lease(worker) && (event->kind != GM_WORKER_LEAVE || is_computed(worker)))) {
        /* A large result is sent straight from the device, so that upload begins again from RAM. */
        if (worker->yields && worker->has_turn && !worker->segment.active &&
            gm_worker_phase_due(worker) == GM_WORKER_UPLOADING) {
            out->stop = true;
            gm_worker_enter(worker, GM_WORKER_UPLOADING, event, out);
        }
        gm_worker_mention(worker, out, gm_worker_suspension_text(worker));
        return;
    }
    if (gm_worker_lease_held(worker)) {
        gm_worker_lease_release(worker, GM_RELEASE_SUSPEND, GM_WORKER_SUSPENDED, "suspended", event,
                                out);
        return;
    }
    if (worker->draining && worker->phase != GM_WORKER_RELEASING) {
        gm_worker_end(worker, out, GM_OK, "drained"); /* it only asked for its last verdicts */
        return;
    }
    bool waits = worker->phase == GM_WORKER_WAITING; /* the other one says it */
    if (worker->phase == GM_WORKER_RELEASING)
        worker->next = GM_WORKER_SUSPENDED;
    else
        worker->phase = GM_WORKER_SUSPENDED;
    if (!waits && event->kind != GM_WORKER_LAST)
        gm_worker_mention(worker, out, "suspended");
}

static void resume(struct gm_worker *worker, const struct gm_worker_event *event,
                   struct gm_worker_actions *out)
{
    worker->suspended = false;
    if (worker->phase == GM_WORKER_SUSPENDED)
        gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
    else if (worker->phase == GM_WORKER_RELEASING)
        worker->next = GM_WORKER_ASKING;
}

/* Whether the event speaks of something that has been given up meanwhile. */
static bool event_is_old(const struct gm_worker *worker, const struct gm_worker_event *event)
{
    if (worker->segment.active && event->number == worker->segment.number)
        return false;
    switch (event->kind) {
    case GM_WORKER_SEGMENT_OPENED:
    case GM_WORKER_STEP_DONE:
    case GM_WORKER_EVIDENCE_MADE:
    case GM_WORKER_EVIDENCE_REPLY:
    case GM_WORKER_EVIDENCE_SENT:
        return true;
    case GM_WORKER_REPLY:
    case GM_WORKER_UNREACHED:
    case GM_WORKER_TASK_DONE:
    case GM_WORKER_TASK_FAILED:
    case GM_WORKER_ANSWER_READY:
    case GM_WORKER_ANSWER_FAILED:
    case GM_WORKER_ANSWER_SICK:
    case GM_WORKER_UPLOAD_FREE:
    case GM_WORKER_UPLOAD_DONE:
    case GM_WORKER_UPLOAD_FAILED:
    case GM_WORKER_DEVICE_OPENED:
    case GM_WORKER_DEVICE_MISSING:
        return event->number != worker->number || worker->phase == GM_WORKER_SUSPENDED;
    default:
        return false;
    }
}

/* Drained or suspended while it asked for a lease, which comes after all: it goes back at once
   instead of by its silence. False: this is none. */
static bool late_lease(struct gm_worker *worker, const struct gm_worker_event *event,
                       struct gm_worker_actions *out)
{
    struct gm_error err;
    bool suspended = worker->phase == GM_WORKER_SUSPENDED;
    bool drained = worker->draining && worker->phase == GM_WORKER_ENDED;
    if (!(drained || suspended) || event->kind != GM_WORKER_REPLY ||
        event->message->type != GM_MESSAGE_LEASE ||
        gm_worker_lease_take(worker, &event->message->lease, event, &err) != GM_OK)
        return false;
    if (suspended) {
        gm_worker_lease_release(worker, GM_RELEASE_SUSPEND, GM_WORKER_SUSPENDED,
                                "a lease came after the suspension and goes back", event, out);
        return true;
    }
    worker->release_reason = GM_RELEASE_DRAIN;
    gm_worker_mention(worker, out, "a lease came after the end and goes back");
    out->number = ++worker->number;
    gm_worker_ask_release(worker);
    gm_worker_put(worker, out);
    return true;
}

/* Of two who share a device the one that has it speaks of it, and says it once. */
static bool tells_of_loss(const struct gm_worker *worker, const struct gm_worker_event *event)
{
    const bool lost =
        (event->kind == GM_WORKER_TASK_FAILED || event->kind == GM_WORKER_ANSWER_FAILED ||
         event->kind == GM_WORKER_UPLOAD_FAILED) &&
        event->status == GM_UNAVAILABLE;
    return (lost || event->kind == GM_WORKER_ANSWER_SICK) && worker->has_turn && !worker->lost;
}

static void event_take(struct gm_worker *worker, const struct gm_worker_event *event,
                       struct gm_worker_actions *out)
{
    switch (event->kind) {
    case GM_WORKER_START:
        start(worker, event, out);
        break;
    case GM_WORKER_TICK:
        tick(worker, event, out);
        break;
    case GM_WORKER_REPLY:
        gm_worker_reply_take(worker, event, out);
        break;
    case GM_WORKER_UNREACHED:
        gm_worker_reply_miss(worker, event, out);
        break;
    case GM_WORKER_HEARTBEAT_REPLY:
        heartbeat_answered(worker, event, out);
        break;
    case GM_WORKER_TASK_DONE:
        task_done(worker, event, out);
        break;
    case GM_WORKER_TASK_FAILED:
        task_failed(worker, event, out);
        break;
    case GM_WORKER_ANSWER_READY:
        answer_ready(worker, event, out);
        break;
    case GM_WORKER_ANSWER_FAILED:
        answer_failed(worker, event, out);
        break;
    case GM_WORKER_ANSWER_SICK:
        device_given_up(worker, GM_RELEASE_FAULT, event, out);
        break;
    case GM_WORKER_UPLOAD_FREE:
        upload_free(worker, out);
        break;
    case GM_WORKER_UPLOAD_DONE:
        upload_done(worker, event, out);
        break;
    case GM_WORKER_UPLOAD_FAILED:
        upload_failed(worker, event, out);
        break;
    case GM_WORKER_DEVICE_OPENED:
        gm_worker_device_opened(worker, event, out);
        break;
    case GM_WORKER_DEVICE_MISSING:
        gm_worker_device_missing(worker, event, out);
        break;
    case GM_WORKER_TURN:
        turn_taken(worker, event, out);
        break;
    case GM_WORKER_DRAIN:
        drain(worker, event, out);
        break;
    case GM_WORKER_LAST:
    case GM_WORKER_SUSPEND:
    case GM_WORKER_LEAVE:
    case GM_WORKER_YIELD:
        suspend(worker, event, out);
        break;
    case GM_WORKER_RESUME:
        resume(worker, event, out);
        break;
    case GM_WORKER_MOVED:
        worker->turn.greeted = false;
        break;
    default:
        gm_worker_segment_heard(worker, event, out);
    }
}

void gm_worker_step(struct gm_worker *worker, const struct gm_worker_event *event,
                    struct gm_worker_actions *out)
{
    *out = (struct gm_worker_actions){.status = GM_OK};
    worker->now_ms = event->now_ns / 1000000;
    if (event->kind == GM_WORKER_START || event->kind == GM_WORKER_TICK) {
        worker->due_ms = event->due_ms;
        worker->price_min = gm_u64_max(worker->config.price_min, event->price_min);
    }
    gm_worker_word_note(worker, event);
    if (late_lease(worker, event, out))
        return;
    if (worker->phase == GM_WORKER_ENDED) { /* Other slots may keep the process alive for long. */
        if (event->kind == GM_WORKER_TURN)
            turn_taken(worker, event, out);
        gm_worker_device_give_back(worker, out);
        return;
    }
    if (gm_worker_lease_held(worker))
        worker->turn.idle_from_ms =
            worker->now_ms + (worker->segment.active ? AFTER_SEGMENT_MS : AFTER_TASK_MS);
    const bool old = event_is_old(worker, event);
    if (!old && worker->config.proof != NULL)
        gm_worker_proof_note(worker, event);
    if (!old && worker->command != NULL &&
        (event->kind == GM_WORKER_TASK_DONE || event->kind == GM_WORKER_SEGMENT_OPENED))
        worker->turn.command_failures = 0;
    /* A broker that has restarted under another protocol has ended all leases, without blame. */
    if (!old && event->status == GM_OUTDATED && gm_worker_lease_held(worker))
        gm_worker_lease_lost(worker, event, out, event->text);
    else if (!old)
        event_take(worker, event, out);
    else if (tells_of_loss(worker, event))
        device_lost_before(worker, event, out);
    gm_worker_yield_limit(worker, event, out);
    if (worker->segment.active)
        gm_worker_segment_advance(worker, event, out);
    gm_worker_device_give_back(worker, out);
    memcpy(out->lease, worker->lease.lease, GM_ID_BYTES);
    out->chain = worker->chain;
    out->base = worker->base;
    out->by_processor = worker->by_processor;
    out->late = worker->late;
}
