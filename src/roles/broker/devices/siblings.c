#include "roles/broker/devices/siblings.h"

#include <math.h>
#include <string.h>

#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/fit.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"
#include "verification/rules/fit.h"

bool gm_broker_slot_can_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request)
{
    return gm_broker_in_segments(job) || job->segments.count > 0
               ? gm_broker_segment_fits(broker, job, request)
               : gm_broker_lacks(broker, job, GM_TASK_GRADIENT, request) == GM_BROKER_LACKS_NOTHING;
}

/* Whether another slot of the same key can run the job. The devices of one worker share its private
   datasets. */
static bool sibling_can_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_peer *peer, uint32_t slot,
                            const struct gm_broker_parked *request)
{
    if (slot == request->slot || !peer->slots[slot].asked ||
        !gm_broker_slot_heard(broker, peer, slot, broker->event->now.mono_ms))
        return false;
    struct gm_broker_parked sibling = gm_broker_slot_request(peer, slot);
    if (peer->slots[slot].slot_first == peer->slots[request->slot].slot_first) {
        sibling.site_count = request->site_count;
        memcpy(sibling.sites, request->sites, sizeof sibling.sites);
    }
    return gm_broker_slot_can_run(broker, job, &sibling);
}

/* Few jobs reach a benchmark's rate, so the two kinds are never mixed: measured rates are compared
   only if all slots have one. */
bool gm_broker_slot_keeps_up(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request)
{
    const struct gm_key_public *key = &request->key;
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    const enum gm_profile profile = job->recipe.profile;
    bool measured = gm_broker_has_measured_speed(broker, job, key, request->slot);
    double best_measured = 0, best_claimed = 0;
    for (uint32_t slot = 0; peer != NULL && slot < GM_SLOTS_MAX; slot++) {
        if (!sibling_can_run(broker, job, peer, slot, request))
            continue;
        measured = measured && gm_broker_has_measured_speed(broker, job, key, slot);
        best_measured = fmax(best_measured, gm_broker_slot_rate(broker, job, key, slot));
        best_claimed =
            fmax(best_claimed, (double)gm_broker_rate_claimed(broker, key, slot, profile));
    }
    if (measured)
        return gm_fit_is_fast_enough(gm_broker_slot_rate(broker, job, key, request->slot),
                                     best_measured);
    const double claimed = (double)gm_broker_rate_claimed(broker, key, request->slot, profile);
    return claimed == 0 || gm_fit_is_fast_enough(claimed, best_claimed);
}
