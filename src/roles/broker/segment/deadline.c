#include "roles/broker/segment/deadline.h"

#include <math.h>

#include "foundations/base/mem.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/uplink.h"
#include "roles/broker/jobs/upload_cap.h"
#include "roles/broker/segment/diloco_plan.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/table.h"
#include "verification/rules/length.h"

enum {
    STEP_TIMES = 8,
    UPLOAD_TIMES = 4,
    SLOWEST_BYTES_PER_MS = 32, /* The deadline allows for uploads down to this rate. */
};

double gm_broker_segment_upload_ms(const struct gm_broker *broker, const struct gm_key_public *key,
                                   uint32_t slot, uint64_t bytes)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    return peer != NULL && peer->slots[slot].uplink_bytes_per_s != 0
               ? gm_broker_upload_ms(broker, key, slot, bytes)
               : (double)bytes / GM_SPEED_HOME_UP_BYTES_PER_MS;
}

void gm_broker_segment_deadline_extend(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       struct gm_broker_segment *segment)
{
    const struct gm_broker_config *config = &broker->config;
    const struct gm_broker_segmenting *all = &job->segments;
    struct gm_broker_lease *lease = segment->lease;
    const double rate = gm_broker_slot_rate(broker, job, &lease->key, lease->slot);
    const double flops =
        (double)job->sizes.cost.step_flops + 2 * (double)job->sizes.cost.evaluate_flops;
    uint64_t ms =
        rate == 0
            ? config->lease_ms_unknown
            : (uint64_t)fmin(fmax(STEP_TIMES * flops * 1000 / rate, (double)config->lease_ms_min),
                             UINT32_MAX);
    if (gm_broker_segment_done(segment) == 0)
        ms += gm_broker_transfer_ms(broker, job->sizes.frozen_bytes + job->sizes.state_bytes);
    if (gm_broker_segment_open_queries(segment) > 0 || lease->state == GM_BROKER_LEASE_COMMITTED)
        ms += config->upload_ms +
              gm_broker_capped_ms(broker, lease,
                                  all->evidence_bytes + job->sizes.upload_bytes[GM_TASK_GRADIENT]);
    if (lease->state == GM_BROKER_LEASE_COMMITTED)
        ms += (uint64_t)fmin(UPLOAD_TIMES * gm_broker_segment_upload_ms(broker, &lease->key,
                                                                        lease->slot,
                                                                        job->sizes.delivery_bytes),
                             (double)job->sizes.delivery_bytes / SLOWEST_BYTES_PER_MS);
    if (gm_broker_is_diloco(job) && gm_broker_segment_began_as_training(segment))
        gm_broker_diloco_due_time_renew(broker, job, segment);
    if (gm_broker_is_diloco(job) && gm_broker_segment_began_as_training(segment) &&
        lease->state == GM_BROKER_LEASE_LIVE && gm_broker_segment_done(segment) > 0)
        ms += GM_LENGTH_REPLICA_BREAK_MS;
    lease->length_ms =
        (uint64_t)((int64_t)broker->event->now.mono_ms - lease->granted_mono_ms) + ms;
    gm_broker_mark_set(&lease->mark);
}

/* Whether an established worker that has the job's model is waiting. A new key that has not begun
   its segment must not keep the job from it. */
static bool established_worker_waits(const struct gm_broker *broker,
                                     const struct gm_broker_job *job)
{
    for (size_t i = 0; i < broker->parked_count; i++) {
        const struct gm_broker_parked *other = &broker->parked[i];
        if (!other->house && gm_broker_is_established(broker, job, &other->key) &&
            gm_broker_has_model(gm_broker_peer_find(broker, &other->key), job) &&
            gm_broker_segment_fits(broker, job, other))
            return true;
    }
    return false;
}

/* Returns the time that a new key gets for a segment. It follows from an established worker's
   speed, and not from anything that the key claims. */
static double new_key_allowed_ms(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *segment, double flops_per_s)
{
    const uint64_t known_bytes = job->segments.evidence_bytes;
    return gm_length_takeover_after_ms(&(struct gm_late_facts){
        .lease_ms = broker->config.lease_ms_min,
        .flops = (double)gm_broker_segment_flops(job, segment),
        .flops_per_s = flops_per_s,
        .down_bytes = job->sizes.frozen_bytes + job->sizes.state_bytes,
        .up_bytes = job->sizes.state_bytes +
                    segment->plan.count *
                        gm_u64_max(known_bytes, job->sizes.upload_bytes[GM_TASK_GRADIENT])});
}

bool gm_broker_segment_late(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment)
{
    const struct gm_broker_lease *lease = segment->lease;
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    const int64_t since_ms =
        lease->granted_here ? lease->granted_mono_ms : (int64_t)broker->loaded_mono_ms;
    const double took_ms =
        (double)gm_broker_listened_ms(broker, since_ms, broker->event->now.mono_ms) -
        (double)segment->unfed_ms;
    if (segment->plan.purpose != GM_SEGMENT_TRAIN || !gm_broker_unit(job)->chained ||
        segment->plan.first != job->step || !gm_broker_lease_open(lease) ||
        supply->proven_rate < 0 || gm_broker_is_established(broker, job, &lease->key))
        return false;
    if (gm_broker_segment_done(segment) == 0 && took_ms >= (double)broker->config.lease_ms_min &&
        established_worker_waits(broker, job))
        return true;
    if (supply->proven_idle_rate >= 0)
        return took_ms > new_key_allowed_ms(broker, job, segment, supply->proven_idle_rate);
    return took_ms > fmax(new_key_allowed_ms(broker, job, segment, supply->proven_rate),
                          (double)gm_length_segment_max_ms(broker->config.segment_ms));
}
