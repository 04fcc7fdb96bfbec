/* How a worker moves between its phases: what it asks on entering one, how long it rests before it
   tries again, and how it lets a lease go. */
#include <stdio.h>
#include <string.h>

#include "roles/worker/worker_state.h"

enum {
    ANSWER_WAIT_MS = 10000, /* beyond the time a question may wait at the broker */
    PROOF_WAIT_MS = 30000,  /* the same of a proof: who is silent is not asked again */
};

void gm_worker_say(struct gm_worker *worker, struct gm_worker_actions *out, const char *text)
{
    if (text != worker->text)
        (void)snprintf(worker->text, sizeof worker->text, "%s", text);
    out->text = worker->text;
    out->usual = false;
}

void gm_worker_mention(struct gm_worker *worker, struct gm_worker_actions *out, const char *text)
{
    gm_worker_say(worker, out, text);
    out->usual = true;
}

void gm_worker_put(struct gm_worker *worker, struct gm_worker_actions *out)
{
    uint64_t wait_ms = worker->config.proof != NULL ? PROOF_WAIT_MS : ANSWER_WAIT_MS;
    if (worker->ask.type == GM_MESSAGE_LEASE_ASK)
        wait_ms += worker->ask.lease_ask.wait_ms;
    out->ask = &worker->ask;
    out->ask_wait_ms = (uint32_t)wait_ms;
}

void gm_worker_end(struct gm_worker *worker, struct gm_worker_actions *out, enum gm_status status,
                   const char *text)
{
    const bool failed = worker->config.proof != NULL && worker->fault.status != GM_OK;
    worker->phase = GM_WORKER_ENDED;
    out->end = true;
    out->status = failed ? worker->fault.status : status;
    gm_worker_say(worker, out, failed ? worker->fault.text : text);
    out->usual = out->status == GM_OK;
}

/* What comes before more work. */
static enum gm_worker_phase first_of(const struct gm_worker *worker, enum gm_worker_phase phase)
{
    if (phase != GM_WORKER_GREETING && phase != GM_WORKER_ASKING)
        return phase;
    if (worker->suspended && !worker->draining)
        return GM_WORKER_SUSPENDED;
    if (worker->lost)
        return GM_WORKER_REOPENING;
    if (phase == GM_WORKER_ASKING && gm_worker_pending_due(worker) != NULL)
        return GM_WORKER_SETTLING;
    if (!worker->has_turn)
        return GM_WORKER_WAITING;
    if (worker->turn.device != GM_WORKER_OPEN)
        return GM_WORKER_REOPENING;
    /* Who pays is told what the device is worth; its own house knows. */
    if (phase == GM_WORKER_ASKING && !worker->turn.greeted && worker->config.proof == NULL)
        return GM_WORKER_GREETING;
    const bool other = worker->turn.rests_percent != worker->rests_percent;
    return other && !worker->turn.house && !worker->draining ? GM_WORKER_GREETING : phase;
}

static void asking_enter(struct gm_worker *worker, const struct gm_worker_event *event,
                         struct gm_worker_actions *out)
{
    const uint64_t rest_ms = worker->rest_ms;
    worker->rest_ms = 0;
    if (worker->draining) {
        gm_worker_end(worker, out, GM_OK, "drained");
        return;
    }
    if (rest_ms > 0) {
        gm_worker_rest(worker, GM_WORKER_ASKING, rest_ms, event);
        return;
    }
    if (!worker->asking)
        memcpy(worker->request, event->random, GM_ID_BYTES);
    worker->asking = true;
    gm_worker_ask_lease(worker);
    gm_worker_put(worker, out);
}

static void reopening_enter(struct gm_worker *worker, struct gm_worker_actions *out)
{
    if (worker->draining) {
        gm_worker_end(worker, out, GM_OK, "drained");
        return;
    }
    worker->turn.device = GM_WORKER_OPENING;
    out->reopen = true;
    out->lost = worker->lost;
}

void gm_worker_enter(struct gm_worker *worker, enum gm_worker_phase phase,
                     const struct gm_worker_event *event, struct gm_worker_actions *out)
{
    phase = first_of(worker, phase);
    worker->phase = phase;
    out->number = ++worker->number;
    switch (phase) {
    case GM_WORKER_GREETING:
        gm_worker_ask_hello(worker);
        gm_worker_put(worker, out);
        break;
    case GM_WORKER_ASKING:
        asking_enter(worker, event, out);
        break;
    case GM_WORKER_RUNNING:
        worker->beat_ms = worker->now_ms;
        worker->segment.number = worker->number;
        out->run = true;
        out->task = gm_buf_view(&worker->task);
        out->lease_token = gm_buf_view(&worker->lease_token);
        out->command = worker->command;
        out->deal = &worker->deal;
        break;
    case GM_WORKER_ATTESTING:
        gm_worker_ask_attest(worker);
        gm_worker_put(worker, out);
        break;
    case GM_WORKER_ANSWERING:
        out->answer = true;
        out->challenge = gm_buf_view(&worker->challenge);
        out->attestation = gm_buf_view(&worker->attestation);
        out->lease_token = gm_buf_view(&worker->lease_token);
        break;
    case GM_WORKER_PLEDGING:
        gm_worker_ask_answer(worker);
        gm_worker_put(worker, out);
        break;
    case GM_WORKER_SETTLING:
        gm_worker_ask_verdict(worker);
        gm_worker_put(worker, out);
        break;
    case GM_WORKER_UPLOADING:
        out->upload = true;
        out->from_ram = worker->yields;
        break;
    case GM_WORKER_REPORTING:
        gm_worker_ask_uploaded(worker);
        gm_worker_put(worker, out);
        break;
    case GM_WORKER_RELEASING:
        gm_worker_ask_release(worker);
        gm_worker_put(worker, out);
        break;
    case GM_WORKER_WAITING:
    case GM_WORKER_SUSPENDED:
        if (worker->draining)
            gm_worker_end(worker, out, GM_OK, "drained");
        break;
    case GM_WORKER_REOPENING:
        reopening_enter(worker, out);
        break;
    case GM_WORKER_RESTING:
    case GM_WORKER_ENDED:
        break;
    }
}

/* The jitter keeps a crowd of workers from coming back at the same moment. */
void gm_worker_rest(struct gm_worker *worker, enum gm_worker_phase next, uint64_t asked_ms,
                    const struct gm_worker_event *event)
{
    const uint64_t wait_ms = gm_retry_wait_ms(GM_RETRY_WORKER, worker->failures);
    asked_ms = gm_retry_asked_ms(GM_RETRY_WORKER, asked_ms);
    uint64_t least_ms = asked_ms > wait_ms / 2 ? asked_ms : wait_ms / 2;
    uint64_t jitter_ms = gm_load_u32(event->random + GM_ID_BYTES) % (wait_ms / 2 + 1);
    worker->failures++;
    worker->number++; /* what is still to come about the last question is not heard */
    worker->phase = GM_WORKER_RESTING;
    worker->next = next;
    worker->resume_ms = worker->now_ms + least_ms + jitter_ms;
}

enum gm_worker_phase gm_worker_phase_due(const struct gm_worker *worker)
{
    return worker->phase == GM_WORKER_RESTING ? worker->next : worker->phase;
}

bool gm_worker_lease_held(const struct gm_worker *worker)
{
    const enum gm_worker_phase phase = gm_worker_phase_due(worker);
    return phase == GM_WORKER_RUNNING || phase == GM_WORKER_ATTESTING ||
           phase == GM_WORKER_ANSWERING || phase == GM_WORKER_PLEDGING ||
           phase == GM_WORKER_UPLOADING || phase == GM_WORKER_REPORTING;
}

void gm_worker_lease_lost(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out, const char *text)
{
    out->stop = true;
    gm_worker_say(worker, out, text);
    gm_worker_rest(worker, GM_WORKER_ASKING, 0, event);
}

void gm_worker_lease_release(struct gm_worker *worker, enum gm_release_reason reason,
                             enum gm_worker_phase next, const char *text,
                             const struct gm_worker_event *event, struct gm_worker_actions *out)
{
    out->stop = true;
    worker->release_reason = reason;
    worker->returned_count += !worker->unwanted;
    worker->next = next;
    gm_worker_say(worker, out, text);
    out->usual = reason == GM_RELEASE_SUSPEND;
    gm_worker_enter(worker, GM_WORKER_RELEASING, event, out);
}
