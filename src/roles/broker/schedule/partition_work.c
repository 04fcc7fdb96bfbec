#include "roles/broker/schedule/partition_work.h"

#include "foundations/base/mem.h"
#include "roles/broker/devices/sites.h"
#include "roles/broker/state/mail.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

enum {
    /* A worker that is sent to another partition takes this long to get work there. */
    TRAVEL_MS = 3000,
    /* A trusted worker counts as present this long after a request; it asks again after ten
       seconds. */
    HEARD_MS = 15000,
    IDLE_MS = 1000, /* A worker is idle this long before it is sent to another partition. */
};

static bool task_awaits_replay(const struct gm_broker_task *task)
{
    return task->replay == GM_BROKER_FORCED && task->state >= GM_BROKER_UPLOADED &&
           !task->replaying;
}

static uint64_t trusted_count(const struct gm_broker *broker, uint64_t now_ms)
{
    uint64_t count = 0;
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        count += peer->house && !peer->sent && now_ms < peer->heard_mono_ms + HEARD_MS;
    }
    return count;
}

/* Whether the job needs a second key to repeat its steps, and none that is connected here
   qualifies. */
static bool lacks_second_worker(const struct gm_broker_job *job)
{
    return job->state == GM_JOB_RUNNING && job->segments.supply.lacks_second &&
           gm_broker_is_nobody(&job->segments.supply.awaited);
}

void gm_broker_notice_make(struct gm_broker *broker, uint64_t mono_ms, struct gm_broker_notice *out)
{
    struct gm_broker_wants wants = {0, 0};
    *out =
        (struct gm_broker_notice){.there = true, .trusted_workers = trusted_count(broker, mono_ms)};
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        out->jobs += job->state == GM_JOB_RUNNING;
        if (job->state != GM_JOB_RUNNING || job->broken || job->budget.stopped_unix_ms != 0 ||
            gm_broker_segment_tip(job) != NULL)
            continue;
        for (size_t j = 0; j < job->task_count; j++) {
            const struct gm_broker_task *task = job->tasks[j];
            const bool ready = task->state == GM_BROKER_READY;
            out->sites += ready && gm_broker_is_sites(job, task->id.kind);
            wants.workers += ready && task->id.kind == GM_TASK_GRADIENT;
            wants.trusted +=
                (ready && task->id.kind != GM_TASK_GRADIENT) || task_awaits_replay(task);
        }
    }
    /* Each unanswered challenge needs a trusted worker's rerun, for which the key's escrow
       waits. */
    for (size_t i = 0; i < broker->lease_count; i++)
        wants.trusted += gm_broker_unanswered(broker->leases[i]);
    /* A trusted worker has to stand in for a federated site that does not come. */
    wants.trusted += out->sites > 0;
    for (size_t i = 0; i < broker->parked_count; i++) {
        uint64_t *want = broker->parked[i].house ? &wants.trusted : &wants.workers;
        *want -= *want > 0;
    }
    for (size_t i = 0; i < broker->index.active_count; i++)
        wants.workers += lacks_second_worker(broker->index.active[i]);
    /* Only demand that shows in two notices in a row is reported, since the rest is about to be
       served. */
    out->waiting = gm_u64_min(wants.workers, broker->partitions.wants.workers);
    out->waiting_trusted = gm_u64_min(wants.trusted, broker->partitions.wants.trusted);
    broker->partitions.wants = wants;
    for (uint32_t i = 0; i < broker->config.partition_count; i++)
        out->seen[i] = broker->partitions.at[i].seen;
}

static bool has_dataset_of_running_job(const struct gm_broker *broker,
                                       const struct gm_broker_parked *request)
{
    for (size_t i = 0; i < broker->index.active_count; i++) {
        const struct gm_broker_job *job = broker->index.active[i];
        if (job->state == GM_JOB_RUNNING && gm_broker_slot_has_job_dataset(job, request))
            return true;
    }
    return false;
}

/* Whether another partition has work for this worker. A federated site that a job needs here leaves
   only for another federated job, since ordinary tasks could keep it away forever. A trusted worker
   goes only to a partition that has fewer of them, unless no job runs here. */
static bool has_work(const struct gm_broker *broker, const struct gm_broker_partition *partition,
                     const struct gm_broker_parked *request, uint64_t now_ms)
{
    const uint64_t guests = now_ms < partition->guests_mono_ms + TRAVEL_MS ? partition->guests : 0;
    if (request->site_count > 0 && partition->notice.sites > 0)
        return true;
    if (!request->house)
        return partition->notice.waiting > guests && !has_dataset_of_running_job(broker, request);
    return partition->notice.waiting_trusted > 0 && guests == 0 &&
           (gm_broker_jobs_running(broker) == 0 ||
            trusted_count(broker, now_ms) > partition->notice.trusted_workers);
}

uint32_t gm_broker_partition_with_work(struct gm_broker *broker,
                                       const struct gm_broker_parked *request)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer == NULL || now_ms < request->since_mono_ms + IDLE_MS)
        return 0;
    for (uint32_t number = 1; number <= broker->config.partition_count; number++) {
        struct gm_broker_partition *partition = &broker->partitions.at[number - 1];
        if (!gm_broker_other_partition_is_up(broker, number) ||
            !has_work(broker, partition, request, now_ms))
            continue;
        partition->guests =
            now_ms < partition->guests_mono_ms + TRAVEL_MS ? partition->guests + 1 : 1;
        partition->guests_mono_ms = now_ms;
        peer->sent = true;
        return number;
    }
    return 0;
}
