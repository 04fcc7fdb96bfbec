/* The mode in which a worker only gives a proof of capacity (a benchmark timed by the broker). It
   asks for the challenge, runs it, and exits like a draining worker, with an error if nothing was
   proven. */
#include <string.h>

#include "roles/worker/worker_state.h"

enum { VERDICT_MS = 300000, REPEATS_MAX = 8 /* these retries span half a minute */ };

/* Asks the broker for the challenge. In this mode the worker sends no HELLO and no heartbeats. */
void gm_worker_prove(struct gm_worker *worker, const struct gm_worker_event *event,
                     struct gm_worker_actions *out)
{
    const struct gm_worker_offer *offer = &worker->turn.offer;
    worker->draining = true;
    worker->turn.heartbeat_ms = UINT64_MAX;
    if (!worker->has_turn) {
        gm_worker_end(worker, out, GM_OK, "the other one proves");
        return;
    }
    worker->phase = GM_WORKER_ASKING;
    out->number = ++worker->number;
    worker->ask = (struct gm_message){.type = GM_MESSAGE_PROVE_ASK};
    worker->ask.prove_ask =
        (struct gm_msg_prove_ask){.memory_bytes = offer->memory_bytes,
                                  .flops_per_s = offer->flops_per_s,
                                  .seconds = worker->config.proof->seconds,
                                  .kind = worker->config.proof->kind,
                                  .profile = worker->config.proof->chain.profile};
    memcpy(worker->ask.prove_ask.device, offer->device, GM_ID_BYTES);
    memcpy(worker->ask.prove_ask.request, event->random, GM_ID_BYTES);
    gm_worker_put(worker, out);
}

static void fault_set_from_refusal(struct gm_worker *worker, enum gm_status status,
                                   struct gm_bytes text)
{
    (void)gm_error_set(&worker->fault, status, "the broker %s: %.*s",
                       worker->phase == GM_WORKER_ASKING ? "gives no challenge" : "says",
                       (int)text.size_bytes, (const char *)text.data);
}

static void fault_set_from_reply(struct gm_worker *worker, const struct gm_message *reply)
{
    worker->fault.status = GM_OK;
    if (reply->type == GM_MESSAGE_ERROR)
        fault_set_from_refusal(worker, (enum gm_status)reply->error.status, reply->error.text);
    else if (reply->type == GM_MESSAGE_LEASE_NONE)
        fault_set_from_refusal(worker, GM_BUSY, reply->lease_none.reason);
    else if (reply->type == GM_MESSAGE_VERDICT && reply->verdict.state == GM_VERDICT_PENDING)
        (void)gm_error_set(&worker->fault, GM_TIMEOUT, "the broker has not checked the answer");
    else if (reply->type == GM_MESSAGE_VERDICT && reply->verdict.state != GM_VERDICT_ACCEPTED)
        (void)gm_error_set(&worker->fault, GM_REFUSED, "the broker does not accept the proof");
}

void gm_worker_proof_note(struct gm_worker *worker, const struct gm_worker_event *event)
{
    if (worker->phase == GM_WORKER_RELEASING) /* worker->fault already holds the reason. */
        return;
    if (event->kind == GM_WORKER_REPLY)
        fault_set_from_reply(worker, event->message);
    else if (event->status != GM_OK)
        (void)gm_error_set(&worker->fault, event->status, "%s", event->text);
}

bool gm_worker_proof_repeats(const struct gm_worker *worker, const struct gm_worker_event *event)
{
    return worker->config.proof != NULL && event->status == GM_PEER &&
           worker->failures < REPEATS_MAX;
}

bool gm_worker_proof_waits(const struct gm_worker *worker)
{
    return worker->config.proof != NULL &&
           worker->now_ms < worker->pending[0].ask_ms + (uint64_t)VERDICT_MS;
}
