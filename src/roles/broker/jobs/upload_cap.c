#include "roles/broker/jobs/upload_cap.h"

#include "roles/broker/jobs/lease.h"
#include "roles/broker/state/segment/segments.h"
#include "roles/broker/state/table.h"

enum {
    /* Lower caps are raised to this, or a worker could claim any deadline. */
    BYTES_PER_S_MIN = 2000,
    /* A cap counts as this much time of slow uploads, which is enough for uplink.c to believe the
       rate. */
    SLOW_MS = 60000,
    /* A cap is renewed at this age, before uplink.c would forget the measurement. */
    STALE_MS = 600000,
    /* Deadlines allow twice the time, as a state and audit evidence may be uploading together. */
    SHARED_TIMES = 2,
    DECLINE_MS = 60000,
};

void gm_broker_upload_cap_set(struct gm_broker_slot *slot, uint64_t bytes_per_s, uint64_t mono_ms)
{
    const uint64_t cap =
        bytes_per_s != 0 && bytes_per_s < BYTES_PER_S_MIN ? BYTES_PER_S_MIN : bytes_per_s;
    const bool changed = cap != slot->upload_cap_bytes_per_s;
    slot->upload_cap_bytes_per_s = cap;
    if (changed || (cap != 0 && mono_ms - slot->uplink_mono_ms > STALE_MS)) {
        slot->uplink_bytes_per_s = cap;
        slot->uplink_slow_ms = 0;
        slot->uplink_mono_ms = mono_ms;
    }
    /* The cap also replaces a rate from small uploads, which are too short to time and seem slower
       than the link is. */
    if (cap != 0 && (slot->uplink_bytes_per_s > cap || slot->uplink_slow_ms == 0)) {
        slot->uplink_bytes_per_s = cap;
        slot->uplink_slow_ms = SLOW_MS;
    }
}

uint64_t gm_broker_capped_ms(const struct gm_broker *broker, const struct gm_broker_lease *lease,
                             uint64_t bytes)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    const uint64_t cap = peer != NULL ? peer->slots[lease->slot].upload_cap_bytes_per_s : 0;
    return cap != 0 ? bytes / cap * 1000 * SHARED_TIMES : 0;
}

bool gm_broker_lease_is_declined(const struct gm_broker *broker,
                                 const struct gm_broker_lease *lease,
                                 const struct gm_msg_release *release)
{
    return release->declined != 0 && lease->state == GM_BROKER_LEASE_LIVE &&
           (lease->segment == NULL || (gm_broker_segment_done(lease->segment) == 0 &&
                                       gm_broker_segment_open_queries(lease->segment) == 0)) &&
           (int64_t)broker->event->now.mono_ms - lease->granted_mono_ms < DECLINE_MS;
}

enum gm_status gm_broker_declined_lease_end(struct gm_broker *broker, struct gm_broker_lease *lease)
{
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, &lease->key);
    GM_TRY(gm_broker_lease_end(broker, lease, "its worker declined it"));
    broker->offers_serial++;
    if (worker != NULL)
        worker->dropped--;
    return GM_OK;
}
