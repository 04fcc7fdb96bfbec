#include "roles/broker/schedule/ask.h"

#include <string.h>

#include "roles/broker/billing/anonymous.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/segment_end.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/schedule/grant.h"
#include "roles/broker/schedule/partition_work.h"
#include "roles/broker/schedule/pick.h"
#include "roles/broker/schedule/reserve.h"
#include "roles/broker/segment/plan.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "roles/broker/verify/prove_again.h"

enum {
    RETRY_MS = 2000,
    REORDER_MS = 5000,    /* for so long a request may still arrive after the slot's next one */
    RECONNECT_MS = 15000, /* by then a running worker has found its restarted broker */
};

_Static_assert(GM_OPERATIONS_BYTES == sizeof(struct gm_op_set), "messages hold a whole set");

/* Those included whose result waits for the house's. */
static size_t leases_held(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    size_t held = 0;
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if ((gm_broker_lease_open(lease) || gm_broker_unanswered(lease)) &&
            lease->role != GM_BROKER_PROOF && lease->slot == request->slot)
            held++;
    }
    return held;
}

static const char *const held_enough =
    "this slot has reached its limit of open leases and unanswered challenges";

static const char *const reserved = "this slot is reserved for a job that is about to have tasks";

/* Why there is no task for this key now; NULL when there may be one. */
static const char *refusal(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &request->key);
    if (worker != NULL && worker->banned)
        return "this key is banned";
    return broker->paused[0] != '\0' ? broker->paused : NULL;
}

static uint64_t void_ms(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    return peer == NULL
               ? 0
               : gm_broker_slot_void_ms(&peer->slots[request->slot], broker->event->now.mono_ms);
}

static enum gm_status idle_reply(struct gm_broker *broker, const struct gm_broker_parked *request,
                                 uint64_t retry_ms)
{
    char text[GM_WIRE_TEXT_MAX];
    gm_broker_idle_text(broker, request, text);
    struct gm_message reply = {.type = GM_MESSAGE_LEASE_NONE};
    reply.lease_none = (struct gm_msg_lease_none){
        .retry_ms = retry_ms,
        .hello = !gm_broker_greeted(broker, &request->key, request->slot),
        .void_ms = void_ms(broker, request)};
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(text), &reply.lease_none.reason));
    return gm_broker_out_reply(broker->out, request->handle, &reply);
}

/* 2 for a trusted worker, 0 for a key that anybody can make, and 1 for the others. */
static int standing(const struct gm_broker_parked *request)
{
    return request->house ? 2 : !request->anonymous;
}

static enum gm_status crowded_reply(struct gm_broker *broker, uint64_t handle)
{
    return gm_broker_none_reply(broker, handle,
                                RETRY_MS * (1 + broker->peer_count / broker->config.parked_max),
                                "too many workers are waiting already");
}

/* Where all places are taken, the newest request of a lower standing gives way. */
static enum gm_status park(struct gm_broker *broker, const struct gm_broker_parked *request)
{
    struct gm_broker_parked waiting = *request;
    size_t anonymous_count = 0;
    waiting.anonymous = gm_broker_is_anonymous(broker, &request->key);
    for (size_t i = 0; waiting.anonymous && i < broker->parked_count; i++)
        anonymous_count += broker->parked[i].anonymous;
    if (anonymous_count >= gm_broker_anonymous_share(broker->config.parked_max))
        return crowded_reply(broker, request->handle);
    if (broker->parked_count >= broker->config.parked_max) {
        const int own = standing(&waiting);
        size_t end = own == 0 ? 0 : broker->parked_count;
        while (end > 0 && standing(&broker->parked[end - 1]) >= own)
            end--;
        if (end == 0)
            return crowded_reply(broker, request->handle);
        GM_TRY(crowded_reply(broker, broker->parked[end - 1].handle));
        gm_broker_parked_remove(broker, end - 1);
    }
    GM_TRY(GM_LIST_ROOM(broker->parked, broker->parked_count, broker->parked_capacity));
    broker->parked[broker->parked_count] = waiting;
    broker->parked[broker->parked_count++].serial = broker->parked_serial++;
    return GM_OK;
}

/* A task or a segment: the job of the other one is NULL. */
struct work {
    struct gm_broker_offer task;
    struct gm_broker_segment_offer segment;
};

/* What other jobs wait for goes first, and new work to the job whose turn it is. */
static bool work_pick(const struct gm_broker *broker, const struct gm_broker_parked *request,
                      struct work *out)
{
    const struct gm_broker_offer *task = &out->task;
    const bool found = gm_broker_pick(broker, request, &out->task);
    out->segment = gm_broker_segment_pick(broker, request);
    if (found && out->segment.job != NULL &&
        (task->role != GM_BROKER_RESULT || task->task->id.kind != GM_TASK_GRADIENT ||
         (out->segment.plan.purpose == GM_SEGMENT_TRAIN &&
          gm_broker_job_precedes(task->job, out->segment.job))))
        out->segment.job = NULL;
    return found || out->segment.job != NULL;
}

/* Whether the slot had better wait for a buyer who is behind. */
static bool work_waits(const struct gm_broker *broker, const struct work *work,
                       struct gm_broker_parked *request)
{
    return work->segment.job == NULL && gm_broker_hold_begin(broker, request, &work->task);
}

static enum gm_status work_grant(struct gm_broker *broker, const struct work *work,
                                 const struct gm_broker_parked *request)
{
    return work->segment.job != NULL ? gm_broker_segment_grant(broker, &work->segment, request)
                                     : gm_broker_grant(broker, &work->task, request);
}

/* A slot asks only while its device is free. So if it has a segment, its worker has been restarted,
   or the request is an old one. */
static const struct gm_broker_lease *segment_running(const struct gm_broker *broker,
                                                     const struct gm_broker_parked *request)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &request->key);
    for (size_t i = 0; i < own.count; i++) {
        const struct gm_broker_lease *lease = own.at[i];
        if (lease->segment != NULL && lease->slot == request->slot &&
            lease->state == GM_BROKER_LEASE_LIVE)
            return lease;
    }
    return NULL;
}

enum gm_status gm_broker_lease_ask(struct gm_broker *broker, const struct gm_msg_lease_ask *ask)
{
    const struct gm_broker_event *event = broker->event;
    struct gm_broker_parked request = {
        .handle = event->handle,
        .key = event->peer,
        .house = gm_broker_is_house(broker, &event->peer),
        .slot = (uint32_t)ask->slot,
        .since_mono_ms = event->now.mono_ms,
        .profiles = ask->profiles,
        .lease = gm_broker_lease_id(&event->peer, (uint32_t)ask->slot, ask->request),
        .memory_bytes = ask->memory_bytes,
        .host_memory_bytes = ask->host_memory_bytes,
        .segment_bytes = ask->segment_bytes,
        .continues = gm_broker_id_of(ask->continues),
        .price_min = ask->price_min,
        .disk_bytes = ask->disk_bytes,
        .paid_only = ask->paid_only != 0,
        .has_hub = ask->has_hub != 0,
        .site_count = (uint32_t)(ask->sites.size_bytes / GM_ROOT_BYTES),
    };
    memcpy(request.operations.bytes, ask->operations, GM_OPERATIONS_BYTES);
    if (ask->sites.size_bytes > 0)
        memcpy(request.sites, ask->sites.data, ask->sites.size_bytes);
    const struct gm_broker_lease *lease = gm_broker_lease_granted(broker, &request);
    if (lease != NULL)
        return gm_broker_repeated_reply(broker, lease);
    for (size_t i = broker->parked_count; i-- > 0;) {
        const uint64_t handle = broker->parked[i].handle;
        if (!gm_broker_id_equal(&broker->parked[i].lease, &request.lease))
            continue;
        gm_broker_parked_remove(broker, i);
        GM_TRY(gm_broker_none_reply(broker, handle, 0, "the request was repeated"));
    }
    const struct gm_broker_lease *running = segment_running(broker, &request);
    if (running != NULL && (int64_t)event->now.mono_ms - running->granted_mono_ms < REORDER_MS)
        return gm_broker_none_reply(broker, request.handle, RETRY_MS,
                                    "this slot has just been given a segment");
    /* A restart forgets which process has the slot, so this may be another machine with the same
       key, unless the segment's heartbeats stay away. */
    if (running != NULL && !running->granted_here &&
        gm_broker_listened_ms(broker, (int64_t)running->heard_mono_ms, event->now.mono_ms) <=
            RECONNECT_MS)
        return gm_broker_none_reply(broker, request.handle, RETRY_MS,
                                    "this slot has a segment from before the broker's restart");
    if (running != NULL)
        GM_TRY(gm_broker_segment_fail(broker, running->segment, GM_BROKER_BLAME_OPEN,
                                      "its worker has lost it"));
    gm_broker_supplies_update(broker);
    gm_broker_sites_heard(broker, &request);
    const char *why = refusal(broker, &request);
    if (why == NULL && leases_held(broker, &request) >= broker->config.leases_per_slot)
        why = held_enough;
    if (why != NULL)
        return gm_broker_none_reply(broker, request.handle, RETRY_MS, why);
    struct work work;
    bool given;
    bool ready = work_pick(broker, &request, &work);
    GM_TRY(gm_broker_prove_again(broker, &request, ready, &given));
    if (given)
        return GM_OK;
    if (ready && (ask->wait_ms == 0 || !work_waits(broker, &work, &request)))
        return work_grant(broker, &work, &request);
    if (ask->wait_ms == 0 || void_ms(broker, &request) != 0) /* it must hear of its rest in time */
        return idle_reply(broker, &request, RETRY_MS);
    uint64_t now = event->now.mono_ms;
    request.until_mono_ms = ask->wait_ms > UINT64_MAX - now ? UINT64_MAX : now + ask->wait_ms;
    return park(broker, &request);
}

/* The next update reads what this slot has: the weights and twice as much of the optimizer's. */
static bool has_state(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    for (size_t i = 0; i < broker->index.active_count; i++) {
        if (broker->index.active[i]->state == GM_JOB_RUNNING &&
            gm_broker_made_state(broker->index.active[i], &request->key, request->slot))
            return true;
    }
    return false;
}

/* It is established, and has the tensor cores for a job that others would emulate. */
static bool is_native(const struct gm_broker *broker, const struct gm_broker_parked *request)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const uint64_t native = peer == NULL || request->house ? 0 : peer->slots[request->slot].native;
    for (size_t i = 0; native != 0 && i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (job->state == GM_JOB_RUNNING && job->recipe.profile == native &&
            gm_broker_is_established(broker, job, &request->key))
            return true;
    }
    return false;
}

/* A sign of life, or somebody who begins to wait, brings nobody a task. These are most events, and
   the house looks through all tasks. */
static bool brings_none(const struct gm_broker_event *event)
{
    return event->kind == GM_BROKER_REQUEST && (event->message->type == GM_MESSAGE_HEARTBEAT ||
                                                event->message->type == GM_MESSAGE_PRESENCE ||
                                                event->message->type == GM_MESSAGE_UNNEEDED_ASK ||
                                                event->message->type == GM_MESSAGE_LEASE_ASK);
}

/* Trying a request looks at every job. A tick has time for about LOOKS_MAX looks, and any event for
   JOBS_FEW. */
enum { LOOKS_MAX = 1 << 15, JOBS_FEW = 64, NEWS_JOBS_MAX = 16 };

/* Why requests may find what they did not find before. */
struct news {
    size_t every, turn;                        /* one request in so many is tried; 0: none */
    struct gm_broker_job *jobs[NEWS_JOBS_MAX]; /* and any for which one of these has work */
    size_t job_count;
};

static void news_add(struct news *news, struct gm_broker_job *job, size_t turns)
{
    if (news->job_count < NEWS_JOBS_MAX)
        news->jobs[news->job_count++] = job;
    else
        news->every = turns;
}

/* Others than the house need a job with something new for them, or time to have passed: hundreds
   may wait, and most events are none of their business. For the house any change may do. */
static void news_take(struct gm_broker *broker, struct news *others, struct news *house)
{
    const enum gm_broker_event_kind kind = broker->event->kind;
    const size_t jobs = broker->index.active_count;
    const size_t turns = kind == GM_BROKER_PAUSE ? 1 : 1 + broker->parked_count * jobs / LOOKS_MAX;
    const bool all = kind == GM_BROKER_TICK || kind == GM_BROKER_PAUSE || kind == GM_BROKER_NOTICES;
    *others = (struct news){.every = all ? turns : 0, .turn = broker->parked_turn};
    *house = (struct news){.every = all || (jobs <= JOBS_FEW && !brings_none(broker->event))};
    for (size_t i = 0; i < jobs; i++) {
        struct gm_broker_job *job = broker->index.active[i];
        if (job->news && turns == 1)
            others->every = 1;
        else if (job->news)
            news_add(others, job, turns);
        if ((job->settled || job->dirty) && jobs > JOBS_FEW)
            news_add(house, job, 1);
        job->news = job->settled = false;
    }
    broker->parked_turn += others->every != 0;
}

static bool news_concerns(const struct gm_broker *broker, const struct news *news,
                          const struct gm_broker_parked *request)
{
    if (news->every != 0 && (request->serial + news->turn) % news->every == 0)
        return true;
    for (size_t i = 0; i < news->job_count; i++) {
        struct gm_broker_parked narrow = *request;
        struct work work;
        narrow.only = news->jobs[i];
        if (work_pick(broker, &narrow, &work))
            return true;
    }
    return false;
}

/* *served: it got its answer, and waits no more. */
static enum gm_status parked_try(struct gm_broker *broker, struct gm_broker_parked *request,
                                 bool *served)
{
    struct work work;
    const char *why = refusal(broker, request);
    *served = true;
    gm_broker_hold_end(broker, request);
    if (why == NULL && work_pick(broker, request, &work)) {
        if (leases_held(broker, request) >= broker->config.leases_per_slot)
            return gm_broker_none_reply(broker, request->handle, RETRY_MS, held_enough);
        if (!work_waits(broker, &work, request))
            return work_grant(broker, &work, request);
        *served = broker->event->now.mono_ms >= request->until_mono_ms;
        return *served ? gm_broker_none_reply(broker, request->handle, 0, reserved) : GM_OK;
    }
    if (why != NULL)
        return gm_broker_none_reply(broker, request->handle, RETRY_MS, why);
    const uint32_t partition = gm_broker_partition_with_work(broker, request);
    if (partition != 0)
        return gm_broker_none_send(broker, request->handle, 0, "", partition, false);
    if (broker->event->now.mono_ms >= request->until_mono_ms)
        return idle_reply(broker, request, 0);
    *served = false;
    return GM_OK;
}

/* When the request must be looked at again, whatever happens. */
static uint64_t due_mono_ms(const struct gm_broker_parked *request)
{
    const uint64_t held = request->hold.until_mono_ms;
    return held != 0 && held < request->until_mono_ms ? held : request->until_mono_ms;
}

/* Those first who have the state or the tensor cores that a job needs, then all in order of
 * arrival. */
enum gm_status gm_broker_parked_serve(struct gm_broker *broker)
{
    struct news others, house;
    news_take(broker, &others, &house);
    for (int everybody = 0; everybody <= 1; everybody++) {
        for (size_t i = 0; i < broker->parked_count;) {
            struct gm_broker_parked *waits = &broker->parked[i];
            bool served = false;
            if ((broker->event->now.mono_ms >= due_mono_ms(waits) ||
                 news_concerns(broker, &others, waits) ||
                 ((waits->house || waits->hold.until_mono_ms != 0) &&
                  news_concerns(broker, &house, waits))) &&
                (everybody || has_state(broker, waits) || is_native(broker, waits))) {
                struct gm_broker_parked request = *waits;
                GM_TRY(parked_try(broker, &request, &served));
                if (!served)
                    waits->hold = request.hold;
            }
            if (served)
                gm_broker_parked_remove(broker, i);
            else
                i++;
        }
    }
    return GM_OK;
}

uint64_t gm_broker_wait_ms(const struct gm_broker *broker, uint64_t mono_ms)
{
    uint64_t wait = UINT64_MAX;
    for (size_t i = 0; i < broker->parked_count; i++) {
        uint64_t until = due_mono_ms(&broker->parked[i]);
        uint64_t left = until > mono_ms ? until - mono_ms : 0;
        if (left < wait)
            wait = left;
    }
    return wait;
}
