#include "roles/broker/devices/uplink.h"

#include "foundations/base/mem.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/table.h"
#include "verification/rules/fit.h"

enum {
    TOOK_MS_MIN = 100, /* below it clocks and other requests are measured */
    SLOW_MS = 1000,    /* of slow uploads in a row: a busy machine delays some, but not all */
    KNOWN_MS = 15 * 60 * 1000, /* lines change: what was measured longer ago is tried anew */
    UNMEASURED_MS = 5 * 60 * 1000,
};

/* Amount by rate gives milliseconds, amount by milliseconds a rate per second. */
static uint64_t thousand_times(uint64_t amount, uint64_t by)
{
    return amount > UINT64_MAX / 1000 ? UINT64_MAX : amount * 1000 / by;
}

void gm_broker_uplink_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                           uint64_t bytes, bool is_there)
{
    struct gm_broker_peer *peer = gm_broker_peer_find(broker, &lease->key);
    uint64_t now = broker->event->now.mono_ms;
    if (peer == NULL || lease->upload_mono_ms == 0 || now < lease->upload_mono_ms ||
        gm_broker_was_absent(broker, (int64_t)lease->upload_mono_ms))
        return;
    struct gm_broker_slot *slot = &peer->slots[lease->slot];
    /* A slot sends one result after the other: until then this one waited for the one before. */
    uint64_t begun_ms = lease->upload_mono_ms;
    if (slot->uplink_mono_ms > begun_ms)
        begun_ms = slot->uplink_mono_ms;
    uint64_t took_ms = now - begun_ms;
    slot->uplink_slow_ms = took_ms > TOOK_MS_MIN ? slot->uplink_slow_ms + took_ms : 0;
    broker->offers_serial++;
    if (took_ms < TOOK_MS_MIN)
        took_ms = TOOK_MS_MIN;
    uint64_t rate = thousand_times(bytes, took_ms) + 1;
    bool known = slot->uplink_bytes_per_s != 0 && is_there;
    slot->uplink_bytes_per_s = known ? slot->uplink_bytes_per_s / 4 * 3 + rate / 4 + 1 : rate;
    slot->uplink_mono_ms = now;
}

double gm_broker_upload_ms(const struct gm_broker *broker, const struct gm_key_public *key,
                           uint32_t slot, uint64_t bytes)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    if (peer == NULL)
        return 0;
    const struct gm_broker_slot *own = &peer->slots[slot];
    /* A link that is always overtaken by a trusted worker never delivers an upload to measure. */
    if (own->uplink_bytes_per_s == 0 && !peer->house && own->leased_mono_ms != 0 &&
        broker->event->now.mono_ms - own->leased_mono_ms > UNMEASURED_MS)
        return (double)bytes / GM_SPEED_HOME_UP_BYTES_PER_MS;
    return own->uplink_slow_ms < SLOW_MS ? 0
                                         : (double)bytes * 1000 / (double)own->uplink_bytes_per_s;
}

bool gm_broker_uplink_short(const struct gm_broker *broker, const struct gm_broker_job *job,
                            enum gm_task_kind kind, const struct gm_broker_parked *request,
                            struct gm_broker_waits *waits)
{
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, &request->key);
    const struct gm_broker_slot *slot = peer == NULL ? NULL : &peer->slots[request->slot];
    enum gm_profile profile = gm_graph_profile(&job->recipe, kind);
    uint64_t rate = gm_broker_rate(broker, &request->key, request->slot, profile);
    /* Nobody else computes updates and replays, so without a trusted worker the job would stand. */
    if (gm_broker_is_house(broker, &request->key))
        return false;
    if (slot == NULL || rate == 0 || slot->uplink_bytes_per_s == 0 ||
        broker->event->now.mono_ms - slot->uplink_mono_ms > KNOWN_MS)
        return false;
    waits->upload_ms = thousand_times(job->sizes.upload_bytes[kind], slot->uplink_bytes_per_s);
    waits->compute_ms = thousand_times(job->sizes.flops[kind], rate);
    return gm_fit_upload_is_too_long((double)waits->upload_ms, (double)waits->compute_ms);
}

uint64_t gm_broker_transfer_ms(const struct gm_broker *broker, uint64_t bytes)
{
    enum { SLOW_BYTES_PER_MS = 1000 }; /* a link that is waited for */
    return gm_u64_min(bytes / SLOW_BYTES_PER_MS, broker->config.lease_ms_unknown);
}
