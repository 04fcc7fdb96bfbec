/* Decides when a worker closes its device to give it back to the machine's owner, and how it
   reopens a device that was closed or lost. */
#include <stdio.h>
#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/base/plain_text.h"
#include "roles/worker/worker_state.h"
#include "verification/rules/audit.h"
#include "verification/rules/length.h"

enum {
    REOPEN_TRIES = 6, /* After this many attempts, reopening a lost device is retried less often. */
    REOPEN_MS_LATER = 60000,
    REOPEN_TRIES_MAX = 60,
    LOSSES_MAX = 20, /* A device is abandoned after it has been lost this many times in a row. */
    /* The first delay after a failed open. It doubles with each attempt, up to about a minute. */
    UNOPENED_MS = 1000,
    /* The owner must get the device back within a minute, and stopping and closing it takes the
       remaining seconds. */
    YIELD_MS_MAX = 55000,
    /* The broker waits two minutes for a commit, or the time of eight steps. A parked segment ends
       a little sooner, since a missed deadline counts against the worker. */
    PARKED_MS = 110000,
    PARKED_STEPS = 7,
    AUDITS_RISKED_PERCENT = 10,
};

/* ---- closing ---- */

void gm_worker_word_note(struct gm_worker *worker, const struct gm_worker_event *event)
{
    const bool yields = event->kind == GM_WORKER_YIELD;
    const bool gives_back =
        yields || event->kind == GM_WORKER_SUSPEND || event->kind == GM_WORKER_LEAVE;
    if (!gives_back && event->kind != GM_WORKER_LAST && event->kind != GM_WORKER_RESUME)
        return;
    if (!worker->yields)
        worker->yield_ms = worker->now_ms;
    worker->yields = yields;
    worker->gives_back = gives_back;
    worker->is_wanted = yields || event->kind == GM_WORKER_LEAVE;
}

/* Returns whether the current lease still needs the device. A shard can be audited after its result
   is attested, whereas a segment's audits come before that. */
static bool needs_device(const struct gm_worker *worker)
{
    if (!worker->has_turn || worker->turn.device == GM_WORKER_CLOSED ||
        !gm_worker_lease_held(worker))
        return false;
    const enum gm_worker_phase phase = gm_worker_phase_due(worker);
    if (!worker->segment.active || phase == GM_WORKER_UPLOADING)
        return phase != GM_WORKER_REPORTING;
    return phase == GM_WORKER_RUNNING && !gm_worker_segment_is_computed(worker);
}

bool gm_worker_yields_after_audit(const struct gm_worker *worker)
{
    const struct gm_worker_segment *segment = &worker->segment;
    if (!worker->yields || !needs_device(worker))
        return false;
    return segment->active ? segment->evidence.made < segment->evidence.count
                           : gm_worker_phase_due(worker) == GM_WORKER_ANSWERING;
}

/* Returns whether giving the device back must wait for the broker's reply to a commit or an
   attestation, since only that reply tells whether an audit is due. */
bool gm_worker_yields_after_broker(const struct gm_worker *worker)
{
    const struct gm_worker_segment *segment = &worker->segment;
    if (!worker->yields || !needs_device(worker) || gm_worker_yields_after_audit(worker))
        return false;
    return segment->active ? segment->stored < segment->head.count
                           : gm_worker_phase_due(worker) != GM_WORKER_UPLOADING;
}

static bool yield_is_overdue(const struct gm_worker *worker)
{
    return worker->yields && worker->now_ms - worker->yield_ms >= YIELD_MS_MAX;
}

static bool segment_runs(const struct gm_worker *worker)
{
    return worker->phase == GM_WORKER_RUNNING && gm_worker_segment_has_steps(worker);
}

/* Returns whether the segment is to wait in RAM if its device is closed now. */
static bool segment_parks(const struct gm_worker *worker)
{
    return segment_runs(worker) && worker->segment.device == GM_DOES_NOTHING &&
           (gm_worker_segment_is_computed(worker) ? gm_worker_replica_waits(worker)
                                                  : yield_is_overdue(worker));
}

bool gm_worker_is_parked(const struct gm_worker *worker)
{
    return segment_runs(worker) && worker->suspended && worker->turn.device == GM_WORKER_CLOSED;
}

/* An audit needs the device, and one that stays unanswered costs the key its standing. Audits are
   likely only early in a segment, when there are few steps to lose. */
bool gm_worker_withholds_steps(const struct gm_worker *worker)
{
    const struct gm_worker_segment *segment = &worker->segment;
    double audits = 0;
    if (!gm_worker_is_parked(worker) || segment->terms.audit_ppm == 0)
        return false;
    for (uint32_t step = segment->stored; step < segment->head.count; step++)
        audits += gm_audit_chance(step, segment->terms.audit_ppm);
    return 100 * audits > AUDITS_RISKED_PERCENT;
}

/* Ends a parked segment before the broker does. Evidence that is due has a longer deadline, and
   leaving it unanswered would cost as much as missing that. */
static void parking_limit(struct gm_worker *worker, const struct gm_worker_event *event,
                          struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    const uint64_t step_ms = segment->busy_ns / 1000000 / segment->head.count;
    if (worker->beat_missed || segment->evidence.delivered < segment->evidence.count)
        segment->renewed_ms = worker->now_ms;
    const uint64_t patience_ms = gm_u64_max(PARKED_MS, PARKED_STEPS * step_ms) +
                                 (gm_worker_in_replica(worker) ? GM_LENGTH_REPLICA_BREAK_MS : 0);
    if (!worker->draining && worker->now_ms - segment->renewed_ms < patience_ms)
        return;
    segment->ending = true;
    if (gm_worker_withholds_steps(worker) || segment->evidence.made < segment->evidence.count)
        gm_worker_lease_release(worker, GM_RELEASE_SUSPEND, GM_WORKER_ASKING,
                                "the lease goes back unpaid, because its audits would need the "
                                "device, which its owner still uses",
                                event, out);
}

/* Abandons the lease once the owner has waited too long for the device. A segment that can be
   parked, or has only its state left to copy, is spared, since it is about to free the device. */
void gm_worker_yield_limit(struct gm_worker *worker, const struct gm_worker_event *event,
                           struct gm_worker_actions *out)
{
    if (event->kind != GM_WORKER_TICK || out->answer || out->upload)
        return;
    if (gm_worker_is_parked(worker))
        parking_limit(worker, event, out);
    if (!yield_is_overdue(worker) || segment_parks(worker))
        return;
    if (gm_worker_yields_after_broker(worker))
        gm_worker_lease_release(worker, GM_RELEASE_SUSPEND, GM_WORKER_ASKING,
                                "the lease goes back unpaid, because waiting for the broker would "
                                "keep the device from its owner for more than a minute",
                                event, out);
    else if (worker->segment.active ? gm_worker_yields_after_audit(worker) : needs_device(worker))
        gm_worker_lease_release(worker, GM_RELEASE_SUSPEND, GM_WORKER_ASKING,
                                "the lease goes back unpaid, because its audit or upload would "
                                "keep the device from its owner for more than a minute",
                                event, out);
}

void gm_worker_device_give_back(struct gm_worker *worker, struct gm_worker_actions *out)
{
    struct gm_worker_segment *segment = &worker->segment;
    if (!worker->gives_back || !(worker->has_turn || out->pass != NULL) ||
        worker->turn.device == GM_WORKER_CLOSED || (needs_device(worker) && !segment_parks(worker)))
        return;
    out->parks = segment_parks(worker);
    worker->turn.device = GM_WORKER_CLOSED;
    memset(worker->turn.continues, 0, GM_ID_BYTES);
    out->close = true;
    if (!worker->has_turn || !segment->active)
        return;
    /* A twin (a second worker running the same steps) learns only from its receipt whether the
       broker wants its state, so the state is saved in case. */
    out->saves_state =
        out->parks || (worker->phase != GM_WORKER_RUNNING && gm_worker_segment_has_steps(worker) &&
                       (segment->uploads || segment->run.count == 0));
    /* Only a replica goes on when the owner frees the device again, since it counts only whole. */
    segment->ending = !gm_worker_replica_waits(worker);
    segment->more = false;
    if (out->parks && out->text == NULL)
        gm_worker_mention(worker, out, "the steps so far wait in RAM while their lease stands");
}

/* ---- opening ---- */

const char *gm_worker_unopened(const struct gm_worker *worker)
{
    return worker->unopened;
}

/* Gives up on the device until the worker process is restarted. */
static void device_abandon(struct gm_worker *worker, const char *text,
                           struct gm_worker_actions *out)
{
    char last[GM_ERROR_TEXT_SIZE];
    (void)snprintf(last, sizeof last, "%.*s: restart the worker to use this device again",
                   (int)sizeof last - 60, text);
    gm_worker_end(worker, out, GM_UNAVAILABLE, last);
}

/* Handles a device that has been opened. The worker repeats its HELLO to the broker if the device's
   capabilities have changed, and after a loss, since what failed may work now. A device that keeps
   getting lost is offered after longer and longer delays. */
void gm_worker_device_opened(struct gm_worker *worker, const struct gm_worker_event *event,
                             struct gm_worker_actions *out)
{
    const bool lost = worker->lost;
    if (lost && worker->turn.losses > LOSSES_MAX) {
        device_abandon(worker, "the device is lost under every task", out);
        return;
    }
    if (memcmp(&worker->turn.offer, event->offer, sizeof *event->offer) != 0)
        worker->turn.greeted = false;
    worker->lost = false;
    worker->failures = lost ? worker->turn.losses - 1 : 0;
    worker->open_failures = 0;
    worker->unopened[0] = '\0';
    worker->turn.device = GM_WORKER_OPEN;
    worker->turn.offer = *event->offer;
    memset(worker->turn.continues, 0, GM_ID_BYTES);
    if (event->text[0] != '\0')
        gm_worker_mention(worker, out, event->text);
    if (lost && worker->turn.losses > 1)
        gm_worker_rest(worker, GM_WORKER_GREETING,
                       worker->turn.losses <= REOPEN_TRIES ? 0 : REOPEN_MS_LATER, event);
    else
        gm_worker_enter(worker, lost ? GM_WORKER_GREETING : GM_WORKER_ASKING, event, out);
}

/* Schedules another attempt to open the device, with exponential backoff. There is no limit on
   attempts, because another program may hold the GPU for days. */
void gm_worker_device_await(struct gm_worker *worker, const char *why,
                            const struct gm_worker_event *event)
{
    gm_plain_copy(worker->unopened, sizeof worker->unopened, gm_message_text(why));
    worker->turn.device = GM_WORKER_CLOSED;
    worker->failures = 0;
    gm_worker_rest(worker, GM_WORKER_ASKING,
                   (uint64_t)UNOPENED_MS << gm_u64_min(worker->open_failures++, REOPEN_TRIES),
                   event);
}

void gm_worker_device_missing(struct gm_worker *worker, const struct gm_worker_event *event,
                              struct gm_worker_actions *out)
{
    char text[GM_ERROR_TEXT_SIZE];
    if (event->status == GM_REFUSED ||
        (worker->lost && worker->open_failures >= REOPEN_TRIES_MAX)) {
        device_abandon(worker, event->text, out);
    } else if (!worker->lost) {
        (void)snprintf(text, sizeof text, "the device is tried again later: %.400s", event->text);
        if (worker->open_failures == 0)
            gm_worker_say(worker, out, text);
        gm_worker_device_await(worker, event->text, event);
    } else {
        gm_plain_copy(worker->unopened, sizeof worker->unopened, gm_message_text(event->text));
        gm_worker_say(worker, out, event->text);
        gm_worker_rest(worker, GM_WORKER_REOPENING,
                       worker->open_failures++ < REOPEN_TRIES ? 0 : REOPEN_MS_LATER, event);
    }
}
