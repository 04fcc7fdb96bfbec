#include "broker/segment/deadline.h"

#include <math.h>

#include "broker/devices/choice.h"
#include "broker/devices/uplink.h"
#include "broker/jobs/upload_cap.h"
#include "broker/segment/diloco_plan.h"
#include "broker/state/table.h"

enum {
    STEP_TIMES = 8,
    UPLOAD_TIMES = 4,
    SLOW_BYTES_PER_MS = 1000,  /* a download that is waited for */
    SLOWEST_BYTES_PER_MS = 32, /* an upload that is */
};

double gm_broker_segment_upload_ms(const struct gm_broker *broker, const struct gm_key_public *key,
                                   uint32_t slot, uint64_t bytes)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    return peer != NULL && peer->slots[slot].uplink_bytes_per_s != 0
               ? gm_broker_upload_ms(broker, key, slot, bytes)
               : (double)bytes / GM_SPEED_HOME_UP_BYTES_PER_MS;
}

void gm_broker_segment_extend(const struct gm_broker *broker, const struct gm_broker_job *job,
                              struct gm_broker_segment *segment)
{
    const struct gm_broker_config *config = &broker->config;
    const struct gm_broker_segmenting *all = &job->segments;
    struct gm_broker_lease *lease = segment->lease;
    const double rate = gm_broker_pace(broker, job, &lease->key, lease->slot);
    const double flops =
        (double)job->sizes.cost.step_flops + 2 * (double)job->sizes.cost.evaluate_flops;
    uint64_t ms =
        rate == 0
            ? config->lease_ms_unknown
            : (uint64_t)fmin(fmax(STEP_TIMES * flops * 1000 / rate, (double)config->lease_ms_min),
                             UINT32_MAX);
    if (gm_broker_segment_done(segment) == 0)
        ms += (uint64_t)fmin((double)(job->sizes.frozen_bytes + job->sizes.state_bytes) /
                                 SLOW_BYTES_PER_MS,
                             (double)config->lease_ms_unknown);
    if (gm_broker_segment_owed(segment) > 0 || lease->state == GM_BROKER_LEASE_COMMITTED)
        ms += config->upload_ms +
              gm_broker_capped_ms(broker, lease,
                                  all->evidence_bytes + job->sizes.upload_bytes[GM_TASK_GRADIENT]);
    if (lease->state == GM_BROKER_LEASE_COMMITTED)
        ms += (uint64_t)fmin(UPLOAD_TIMES * gm_broker_segment_upload_ms(broker, &lease->key,
                                                                        lease->slot,
                                                                        job->sizes.delivery_bytes),
                             (double)job->sizes.delivery_bytes / SLOWEST_BYTES_PER_MS);
    if (gm_broker_is_diloco(job) && gm_broker_segment_was_train(segment))
        gm_broker_diloco_progress(broker, job, segment);
    lease->length_ms =
        (uint64_t)((int64_t)broker->event->now.mono_ms - lease->granted_mono_ms) + ms;
    gm_broker_mark_set(&lease->mark);
}
