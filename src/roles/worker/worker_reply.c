/* What the broker's answers mean, and what it means when one does not come. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "roles/worker/worker_state.h"

enum { HEARTBEAT_MS_MIN = 100, FAILURE_SHOWN_MS = 600000 };

/* A token worth keeping, when there is one; `place` holds it until the next. */
static void keep(struct gm_buf *place, struct gm_bytes token, struct gm_bytes *out)
{
    if (token.size_bytes > 0 && gm_worker_buf_set(place, token, GM_TOKEN_BYTES_MAX))
        *out = gm_buf_view(place);
}

static void lease_arrived(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    struct gm_error err;
    worker->asking = false;
    worker->turn.void_since_ms = 0;
    if (event->message->lease.hello != 0)
        worker->turn.greeted = false;
    enum gm_status status = gm_worker_lease_take(worker, &event->message->lease, event, &err);
    if (status == GM_UNTRUSTED || status == GM_INVALID) {
        gm_worker_end(worker, out, status, err.text);
        return;
    }
    if (status != GM_OK) {
        gm_worker_say(worker, out, err.text);
        gm_worker_rest(worker, GM_WORKER_ASKING, 0, event);
        return;
    }
    out->keep[0] = gm_buf_view(&worker->lease_token);
    if (worker->lost)
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_GREETING,
                                "the device is lost", event, out);
    else
        gm_worker_deal_judge(worker, event, out);
}

/* The owner wants to know why nothing runs, but not every two seconds. */
const char *gm_worker_hindrance(const struct gm_worker *worker)
{
    return worker->hindrance;
}

const char *gm_worker_failure(const struct gm_worker *worker)
{
    const bool recent = worker->now_ms - worker->turn.failed_ms < FAILURE_SHOWN_MS;
    return recent && !gm_worker_segment_has_steps(worker) ? worker->turn.failure : "";
}

uint64_t gm_worker_void_since_ms(const struct gm_worker *worker)
{
    return worker->turn.void_since_ms;
}

const char *gm_worker_clash(const struct gm_worker *worker)
{
    if (worker->turn.crowded)
        return "other workers with this key use all of its slots: give each machine its own key";
    return worker->turn.other_slot == 0
               ? ""
               : "another worker has the same key and slot, so this one uses another slot: give "
                 "each machine its own key or --slot";
}

static void hindrance_note(struct gm_worker *worker, const char *text)
{
    (void)snprintf(worker->hindrance, sizeof worker->hindrance, "%.*s",
                   GM_WORKER_HINDRANCE_SIZE - 1, text);
}

static void lease_declined(struct gm_worker *worker, const struct gm_worker_event *event,
                           struct gm_worker_actions *out)
{
    const struct gm_msg_lease_none *none = &event->message->lease_none;
    char reason[GM_WIRE_TEXT_MAX];
    char text[GM_ERROR_TEXT_SIZE];
    worker->asking = false;
    if (none->hello != 0)
        worker->turn.greeted = false;
    out->partition = (uint32_t)none->partition;
    worker->turn.void_since_ms =
        none->void_ms == 0 ? 0 : worker->now_ms - gm_u64_min(none->void_ms, worker->now_ms - 1);
    (void)snprintf(reason, sizeof reason, "%.*s", (int)none->reason.size_bytes,
                   (const char *)none->reason.data);
    /* A broker cannot tell a job that the device has declined from one on which it has failed. */
    const char *refusal = none->void_ms == 0 ? gm_worker_refusal(worker) : "";
    hindrance_note(worker, refusal[0] != '\0' ? refusal : reason);
    if (refusal[0] == '\0' && reason[0] != '\0' && strcmp(reason, worker->declined) != 0) {
        (void)snprintf(text, sizeof text, "the broker has no task for this device: %.400s", reason);
        gm_worker_mention(worker, out, text);
        memcpy(worker->declined, reason, sizeof reason);
    }
    gm_worker_rest(worker, GM_WORKER_ASKING, worker->draining ? 0 : none->retry_ms, event);
    worker->failures = 0;
}

/* A broker that asks for what it may not ask for gets no answer; its own signed words are kept. */
static void challenge_arrived(struct gm_worker *worker, const struct gm_worker_event *event,
                              struct gm_worker_actions *out)
{
    struct gm_error err;
    struct gm_bytes token = event->message->receipt.challenge;
    gm_buf_fini(&worker->challenge);
    if (token.size_bytes == 0 || worker->segment.active) {
        gm_worker_enter(worker, GM_WORKER_UPLOADING, event, out);
        return;
    }
    enum gm_status status = gm_worker_challenge_check(worker, token, &worker->turn.previous,
                                                      &worker->lease.audit, &err);
    if (gm_token_kind_of(token) == GM_TOKEN_CHALLENGE || status == GM_OK)
        keep(&worker->challenge, token, &out->keep[1]);
    if (status == GM_OK && worker->challenge.status != GM_OK)
        status = gm_error_set(&err, GM_NO_MEMORY, "a challenge: not enough memory");
    if (status == GM_OK) {
        gm_worker_enter(worker, GM_WORKER_ANSWERING, event, out);
    } else {
        worker->fault = err;
        gm_worker_lease_release(worker, GM_RELEASE_FAILURE, GM_WORKER_ASKING, err.text, event, out);
    }
}

static void receipt_arrived(struct gm_worker *worker, const struct gm_worker_event *event,
                            struct gm_worker_actions *out)
{
    struct gm_error err;
    struct gm_bytes token = event->message->receipt.token;
    enum gm_status status = gm_worker_receipt_check(worker, token, &worker->turn.previous, &err);
    if (status != GM_OK) {
        gm_worker_end(worker, out, status, err.text);
        return;
    }
    keep(&worker->receipt, token, &out->keep[0]);
    if (event->message->receipt.wants_state != 0 && gm_worker_segment_has_steps(worker) &&
        !gm_diloco_is_inner(worker->segment.opened.recipe))
        worker->segment.uploads = true;
    challenge_arrived(worker, event, out);
}

/* What the broker said of a lease that is with it; `over`: it will say no more. */
static void settled(struct gm_worker *worker, bool over, const struct gm_worker_event *event,
                    struct gm_worker_actions *out)
{
    if (!over && gm_worker_proof_waits(worker)) {
        gm_worker_rest(worker, GM_WORKER_SETTLING, 0, event);
        return;
    }
    gm_worker_pending_heard(worker, over);
    gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
}

bool gm_worker_error_read(const struct gm_msg_error *error, char text[static GM_ERROR_TEXT_SIZE])
{
    (void)snprintf(text, GM_ERROR_TEXT_SIZE, "the broker says: %.*s", (int)error->text.size_bytes,
                   (const char *)error->text.data);
    return error->retry_ms == 0;
}

/* What an ERROR means depends on what was asked: a lease may be over; a key may be refused for
   good; all else is tried again. */
static void error_arrived(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    const struct gm_msg_error *error = &event->message->error;
    char text[GM_ERROR_TEXT_SIZE];
    const bool final = gm_worker_error_read(error, text);
    if (worker->phase == GM_WORKER_RELEASING) {
        gm_worker_enter(worker, worker->next, event, out); /* it is over either way */
    } else if (worker->phase == GM_WORKER_SETTLING) {
        settled(worker, final, event, out);
    } else if (worker->phase == GM_WORKER_REPORTING && error->status == GM_NOT_FOUND &&
               gm_worker_evidence_repeat(worker)) {
        gm_worker_say(worker, out, text);
        gm_worker_enter(worker, GM_WORKER_UPLOADING, event, out);
    } else if (gm_worker_lease_held(worker) && final) {
        gm_worker_lease_lost(worker, event, out, text);
    } else if (error->status == GM_REFUSED || error->status == GM_UNTRUSTED ||
               (error->status == GM_INVALID && worker->phase == GM_WORKER_GREETING)) {
        gm_worker_end(worker, out, (enum gm_status)error->status, text);
    } else if (worker->phase == GM_WORKER_GREETING && !final &&
               (error->status == GM_BUSY || error->status == GM_EXISTS)) {
        if (strncmp(worker->hindrance, text, GM_WORKER_HINDRANCE_SIZE - 1) != 0)
            gm_worker_mention(worker, out, text);
        hindrance_note(worker, text);
        worker->turn.crowded = error->status == GM_EXISTS;
        worker->failures = 0; /* the broker forgets a rival for its slot that waits long */
        gm_worker_rest(worker, worker->phase, error->retry_ms, event);
    } else {
        hindrance_note(worker, text);
        gm_worker_say(worker, out, text);
        gm_worker_rest(worker, worker->phase, error->retry_ms, event);
    }
}

static void verdict_keep(struct gm_worker *worker, const struct gm_msg_verdict *verdict,
                         struct gm_worker_actions *out)
{
    int place = verdict->state == GM_VERDICT_PENDING ? GM_WORKER_KEEP_ANSWERED : 0;
    keep(&worker->keep, verdict->token, &out->keep[place]);
    if (verdict->state == GM_VERDICT_REJECTED)
        gm_worker_say(
            worker, out,
            "a result was rejected: a replay or an audit gave other bits; is the hardware faulty?");
}

/* The result is with the broker, and so is the answer to its challenge: the worker should hold its
   word for that, or may later be called silent. */
static void answered_check(struct gm_worker *worker, struct gm_bytes receipt,
                           struct gm_worker_actions *out)
{
    struct gm_hash answer = gm_token_hash(gm_buf_view(&worker->answer));
    if (worker->challenge.size_bytes > 0 &&
        gm_worker_receipt_check(worker, receipt, &answer, NULL) != GM_OK)
        gm_worker_say(worker, out, "the broker gives no receipt for an answer: it may deny it");
}

static void verdict_arrived(struct gm_worker *worker, const struct gm_worker_event *event,
                            struct gm_worker_actions *out)
{
    const struct gm_msg_verdict *verdict = &event->message->verdict;
    verdict_keep(worker, verdict, out);
    if (verdict->state == GM_VERDICT_PENDING || verdict->state == GM_VERDICT_ACCEPTED)
        worker->done_count++;
    if (verdict->state == GM_VERDICT_PENDING) {
        answered_check(worker, verdict->token, out);
        gm_worker_pending_add(worker, worker->lease.lease);
    }
    worker->turn.losses = 0;
    gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
}

static void verdict_late(struct gm_worker *worker, const struct gm_worker_event *event,
                         struct gm_worker_actions *out)
{
    const struct gm_msg_verdict *verdict = &event->message->verdict;
    verdict_keep(worker, verdict, out);
    settled(worker, verdict->state != GM_VERDICT_PENDING, event, out);
}

static void greeting_arrived(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out)
{
    const struct gm_msg_hello_ok *said = &event->message->hello_ok;
    if (said->heartbeat_ms > 0)
        worker->turn.heartbeat_ms =
            said->heartbeat_ms > HEARTBEAT_MS_MIN ? said->heartbeat_ms : HEARTBEAT_MS_MIN;
    worker->turn.greeted = true;
    worker->turn.crowded = false;
    worker->turn.house = said->house != 0;
    if (said->other_slot != 0) {
        worker->turn.other_slot = (uint32_t)said->other_slot;
        gm_worker_say(worker, out, gm_worker_clash(worker));
    }
    gm_worker_enter(worker, GM_WORKER_ASKING, event, out);
}

void gm_worker_reply_take(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    enum gm_message_type type = event->message->type;
    worker->segment.heard_ms = worker->now_ms;
    if (worker->segment.committing) {
        gm_worker_commit_heard(worker, event, out);
        return;
    }
    if (type == GM_MESSAGE_ERROR) {
        error_arrived(worker, event, out);
        return;
    }
    worker->failures = 0;
    hindrance_note(worker, type == GM_MESSAGE_LEASE ? "" : gm_worker_refusal(worker));
    if (worker->phase == GM_WORKER_GREETING && type == GM_MESSAGE_HELLO_OK) {
        greeting_arrived(worker, event, out);
    } else if (worker->phase == GM_WORKER_ASKING && type == GM_MESSAGE_LEASE) {
        lease_arrived(worker, event, out);
    } else if (worker->phase == GM_WORKER_ASKING && type == GM_MESSAGE_LEASE_NONE) {
        lease_declined(worker, event, out);
    } else if (worker->phase == GM_WORKER_ATTESTING && type == GM_MESSAGE_RECEIPT) {
        receipt_arrived(worker, event, out);
    } else if (worker->phase == GM_WORKER_PLEDGING && type == GM_MESSAGE_OK) {
        gm_worker_enter(worker, GM_WORKER_UPLOADING, event, out);
    } else if (worker->phase == GM_WORKER_SETTLING && type == GM_MESSAGE_VERDICT) {
        verdict_late(worker, event, out);
    } else if (worker->phase == GM_WORKER_REPORTING && type == GM_MESSAGE_VERDICT) {
        verdict_arrived(worker, event, out);
    } else if (worker->phase == GM_WORKER_RELEASING && type == GM_MESSAGE_OK) {
        gm_worker_enter(worker, worker->next, event, out);
    } else {
        gm_worker_end(worker, out, GM_PEER, "the broker answered with a message that does not fit");
    }
}

void gm_worker_drain_give_up(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out)
{
    if (gm_worker_lease_held(worker))
        gm_worker_lease_release(worker, GM_RELEASE_DRAIN, GM_WORKER_ASKING, event->text, event,
                                out);
    else
        gm_worker_end(worker, out, GM_OK, "drained");
}

void gm_worker_reply_miss(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    /* A worker waits for an upgrade on either side, but somebody is waiting for a proof. */
    if (event->status == GM_UNTRUSTED ||
        (event->status == GM_OUTDATED && worker->config.proof != NULL)) {
        gm_worker_end(worker, out, event->status, event->text);
        return;
    }
    if (worker->segment.committing) {
        gm_worker_commit_heard(worker, event, out);
        return;
    }
    /* An upgrade may take days, which must not fill the log. */
    if (event->status != GM_OUTDATED ||
        strncmp(worker->hindrance, event->text, GM_WORKER_HINDRANCE_SIZE - 1) != 0)
        gm_worker_say(worker, out, event->text);
    hindrance_note(worker, event->text);
    if (worker->phase == GM_WORKER_RELEASING)
        gm_worker_enter(worker, worker->next, event, out); /* its deadline ends it anyway */
    else if (worker->phase == GM_WORKER_SETTLING && !worker->draining)
        gm_worker_rest(worker, GM_WORKER_ASKING, 0, event);
    else if (worker->draining && !gm_worker_proof_repeats(worker, event) &&
             !gm_worker_segment_waits(worker))
        gm_worker_drain_give_up(worker, event, out);
    else
        gm_worker_rest(worker, worker->phase, 0, event);
}
