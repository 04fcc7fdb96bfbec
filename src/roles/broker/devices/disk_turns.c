#include "roles/broker/devices/disk_turns.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/doubt.h"
#include "roles/broker/state/table.h"
#include "verification/rules/speed.h"

enum { TURN_DOWNLOADS = 10, UNUSED_HEARTBEATS = 6 };

/* Returns the list of jobs that the worker has cached. Its devices share one disk, so the list is
   kept at its first slot. */
static struct gm_broker_cached *cached_jobs_of(const struct gm_broker *broker,
                                               const struct gm_broker_parked *request)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    if (peer == NULL || request->house || request->disk_bytes == 0)
        return NULL;
    return peer->slots[peer->slots[request->slot].slot_first].cached;
}

/* Returns the bytes that the job adds to a disk that holds `others`. The jobs of a hyperparameter
   sweep share most of their data. */
static uint64_t extra_disk_bytes(const struct gm_broker_job *job,
                                 const struct gm_broker_job *const *others, size_t count)
{
    uint64_t data_bytes = job->sizes.data_bytes, base_bytes = job->sizes.frozen_bytes;
    for (size_t i = 0; i < count; i++) {
        const struct gm_recipe *own = &job->recipe, *other = &others[i]->recipe;
        if (gm_hash_equal(&own->train[0].root, &other->train[0].root))
            data_bytes = 0;
        if (own->frozen_count > 0 && other->frozen_count > 0 &&
            gm_hash_equal(&own->frozen[0], &other->frozen[0]))
            base_bytes = 0;
    }
    return data_bytes + base_bytes;
}

/* Returns, as a bit set, the cached jobs that `job` would evict from the disk, oldest first. */
static uint32_t evicted_jobs_mask(const struct gm_broker *broker, const struct gm_broker_job *job,
                                  const struct gm_broker_cached *cached, uint64_t disk_bytes)
{
    const struct gm_broker_job *kept[GM_BROKER_CACHED_JOBS + 1] = {job};
    uint64_t used_bytes = extra_disk_bytes(job, kept, 0);
    uint32_t evicted = 0;
    for (size_t i = 0, count = 1; i < GM_BROKER_CACHED_JOBS; i++) {
        const struct gm_broker_job *other = gm_broker_job_find(broker, &cached[i].job);
        if (other == NULL || !other->loaded || gm_broker_job_over(other))
            continue;
        const uint64_t bytes = extra_disk_bytes(other, kept, count);
        used_bytes += bytes;
        kept[count++] = other;
        evicted |= (uint32_t)(bytes > 0 && used_bytes > disk_bytes) << i;
    }
    return evicted;
}

static bool is_in_use(const struct gm_broker *broker, const struct gm_key_public *key,
                      const struct gm_broker_cached *cached)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, key);
    uint64_t used_ms = cached->leased_mono_ms;
    for (size_t i = 0; i < own.count; i++) {
        if (gm_broker_id_equal(&own.at[i]->job, &cached->job))
            used_ms = gm_u64_max(used_ms, own.at[i]->heard_mono_ms);
    }
    return broker->event->now.mono_ms < used_ms + UNUSED_HEARTBEATS * broker->config.heartbeat_ms;
}

bool gm_broker_disk_is_taken(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request)
{
    const struct gm_broker_cached *cached = cached_jobs_of(broker, request);
    if (cached == NULL || job->recipe.site_count > 0)
        return false;
    const uint32_t evicted = evicted_jobs_mask(broker, job, cached, request->disk_bytes);
    for (size_t i = 0; i < GM_BROKER_CACHED_JOBS; i++) {
        if ((evicted >> i & 1) != 0 && broker->event->now.mono_ms < cached[i].until_mono_ms &&
            is_in_use(broker, &request->key, &cached[i]))
            return true;
    }
    return false;
}

static uint64_t disk_time_slice_ms(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    const uint64_t download_ms = extra_disk_bytes(job, NULL, 0) / GM_SPEED_HOME_DOWN_BYTES_PER_MS;
    return gm_u64_max(broker->config.segment_ms, TURN_DOWNLOADS * download_ms);
}

void gm_broker_disk_note(struct gm_broker *broker, const struct gm_broker_job *job,
                         const struct gm_broker_parked *request)
{
    const uint64_t now_ms = broker->event->now.mono_ms;
    struct gm_broker_cached *cached = cached_jobs_of(broker, request);
    if (cached == NULL)
        return;
    const uint32_t evicted = evicted_jobs_mask(broker, job, cached, request->disk_bytes);
    struct gm_broker_cached next[GM_BROKER_CACHED_JOBS] = {
        {.job = job->id,
         .leased_mono_ms = now_ms,
         .until_mono_ms = now_ms + disk_time_slice_ms(broker, job)}};
    for (size_t i = 0, count = 1; i < GM_BROKER_CACHED_JOBS; i++) {
        if (gm_broker_id_equal(&cached[i].job, &job->id))
            next[0].until_mono_ms = cached[i].until_mono_ms;
        else if ((evicted >> i & 1) == 0 && count < GM_BROKER_CACHED_JOBS)
            next[count++] = cached[i];
    }
    memcpy(cached, next, sizeof next);
}
