#include "roles/broker/schedule/reserve.h"

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/jobs/share.h"
#include "roles/broker/schedule/pick.h"
#include "roles/broker/state/checks/invariant.h"
#include "roles/broker/state/table.h"

enum {
    /* A step counts as stalled once it is late by this many of the rival job's tasks. */
    LATE_TASKS = 2,
    DEBT_TIMES = 3, /* A slot is held idle for at most a third of its time. */
    /* The share of idle time is averaged over about this many of the rival job's tasks. */
    DEBT_TASKS = 16,
    /* The rival job may yield at most this many times the job's operations per second. */
    YIELD_TIMES = 2,
    /* Slots are held only if there are at most this many for each of the job's shards. */
    POOL_TIMES = 2,
    /* A slot is not held if it takes over this many times as long as the fastest one. */
    SLOW_TIMES = 3,
};
/* A slot is held only for a buyer that has had less than this share of the rival buyer's recent
   work. */
static const double BEHIND = 0.9;

/* Whether the job is efficient enough to wait for. One whose tasks are mostly overhead would turn
   the slot's time into little work. */
static bool is_worth_reserving_for(struct gm_reserve_side job, struct gm_reserve_side rival)
{
    return job.task_ms != 0 &&
           YIELD_TIMES * job.flops * (double)rival.task_ms >= rival.flops * (double)job.task_ms;
}

uint64_t gm_reserve_duration_ms(const struct gm_reserve_case *c)
{
    if (c->step_ms == 0 || c->job.served >= BEHIND * c->rival.served ||
        !is_worth_reserving_for(c->job, c->rival))
        return 0;
    if (c->slowness > SLOW_TIMES) /* The job's whole step would wait for a slow slot's shard. */
        return 0;
    if (!c->trusted && c->slots >= c->shards)
        return 0;
    /* In a larger pool some slot is soon free anyway, and all workers might have to wait for a
       trusted one that is held. */
    if (c->pool > POOL_TIMES * c->shards)
        return 0;
    /* Early in the step, the rival's task still fits into the gap (Slurm's backfill). After
       `end_ms`, the job counts as stalled. */
    const uint64_t end_ms = c->step_ms + LATE_TASKS * c->rival.task_ms;
    const uint64_t limit_ms = DEBT_TASKS * c->rival.task_ms;
    if (c->elapsed_ms + c->busy_ms < c->step_ms || c->elapsed_ms >= end_ms ||
        c->debt_ms >= limit_ms)
        return 0;
    return gm_u64_min(end_ms - c->elapsed_ms, (limit_ms - c->debt_ms) / DEBT_TIMES);
}

/* Describes a job for the decision. Its buyer's usage omits the fair-share factor, since a
   newcomer's bonus lasts for days and is not worth idle time. */
static struct gm_reserve_side reserve_side_of(const struct gm_broker_job *job)
{
    return (struct gm_reserve_side){.served = job->buyer->usage.recent,
                                    .flops = (double)job->sizes.flops[GM_TASK_GRADIENT],
                                    .task_ms = job->timing.usual_ms};
}

static void job_slots_tally(const struct gm_broker *broker, const struct gm_broker_job *job,
                            struct gm_reserve_case *c)
{
    for (size_t i = 0; i < job->task_count; i++)
        c->slots +=
            job->tasks[i]->id.kind == GM_TASK_GRADIENT && job->tasks[i]->state == GM_BROKER_LEASED;
    for (size_t i = 0; i < broker->parked_count; i++) {
        const struct gm_broker_parked *other = &broker->parked[i];
        if (other->hold.until_mono_ms == 0 || !gm_key_public_equal(&other->hold.buyer, &job->owner))
            continue;
        c->slots++;
        c->trusted = c->trusted && !other->house;
    }
}

/* Whether the job is running normally in shards, and another step will follow this one. */
static bool is_under_way(const struct gm_broker_job *job)
{
    return job->state == GM_JOB_RUNNING && !job->broken && job->budget.stopped_unix_ms == 0 &&
           !job->recheck.closing && job->recipe.site_count == 0 &&
           job->step + 1 < job->recipe.step_count && !gm_broker_in_segments(job);
}

static uint64_t slot_reservation_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_broker_parked *request,
                                    struct gm_reserve_case c)
{
    c.job = reserve_side_of(job);
    c.step_ms = job->timing.step_ms;
    c.elapsed_ms = broker->event->now.mono_ms - job->step_mono_ms;
    c.shards = job->recipe.shard_count;
    c.pool = job->segments.supply.capacity.shard_devices;
    /* The first call cheaply rules out most jobs, before any slots are counted. */
    if (gm_reserve_duration_ms(&c) == 0 || !gm_broker_could_serve(broker, job, request))
        return 0;
    const double pace = gm_broker_slot_rate(broker, job, &request->key, request->slot);
    const double best_ms = job->segments.supply.alone_ms;
    if (pace > 0 && best_ms > 0)
        c.slowness = (double)job->sizes.cost.step_flops * 1000 / pace / best_ms;
    job_slots_tally(broker, job, &c);
    return gm_reserve_duration_ms(&c);
}

bool gm_broker_hold_begin(const struct gm_broker *broker, struct gm_broker_parked *request,
                          const struct gm_broker_offer *offer)
{
    const uint64_t now = broker->event->now.mono_ms;
    const struct gm_broker_job *rival = offer->job;
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer == NULL || offer->role == GM_BROKER_REDO ||
        broker->buyers.weight <= (double)rival->buyer->weight)
        return false;
    const uint64_t repaid = peer->slots[request->slot].repaid_mono_ms;
    const uint64_t rate =
        gm_broker_rate(broker, &request->key, request->slot, rival->recipe.profile);
    const struct gm_reserve_case c = {
        .rival = reserve_side_of(rival),
        .busy_ms = rate == 0 ? rival->timing.usual_ms
                             : (uint64_t)((double)rival->sizes.flops[GM_TASK_GRADIENT] * 1000 /
                                          (double)rate),
        .trusted = request->house,
        .debt_ms = repaid > now ? repaid - now : 0};
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (job->buyer == rival->buyer || !is_under_way(job) || !gm_broker_job_precedes(job, rival))
            continue;
        const uint64_t ms = slot_reservation_ms(broker, job, request, c);
        if (ms != 0) {
            request->hold = (struct gm_broker_hold){job->owner, now, now + ms};
            return true;
        }
    }
    return false;
}

void gm_broker_hold_end(struct gm_broker *broker, struct gm_broker_parked *request)
{
    const struct gm_broker_hold hold = request->hold;
    struct gm_broker_peer *peer =
        hold.until_mono_ms == 0 ? NULL : gm_broker_peer_find(broker, &request->key);
    request->hold.until_mono_ms = 0;
    if (peer == NULL)
        return;
    uint64_t *repaid = &peer->slots[request->slot].repaid_mono_ms;
    *repaid = (*repaid > hold.since_mono_ms ? *repaid : hold.since_mono_ms) +
              DEBT_TIMES * (broker->event->now.mono_ms - hold.since_mono_ms);
}
