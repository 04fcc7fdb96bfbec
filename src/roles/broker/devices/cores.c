#include "roles/broker/devices/cores.h"

#include <stdio.h>

#include "foundations/base/text.h"
#include "roles/broker/devices/choice.h"
#include "roles/broker/devices/rate.h"
#include "roles/broker/state/query.h"
#include "verification/rules/fit.h"

bool gm_broker_slot_emulates(const struct gm_broker_slot *slot, enum gm_profile profile)
{
    return slot->native != profile && gm_broker_slot_is_gpu(slot);
}

static bool admits_new_keys(const struct gm_broker *broker, const struct gm_broker_job *job)
{
    return job->allows_new_keys || !job->twins || broker->roster.closed || job->members_only ||
           job->workers.size_bytes > 0 || job->segments.second.choice == GM_SECOND_NAMED;
}

void gm_broker_cores_count(const struct gm_broker *broker, struct gm_broker_job *job)
{
    struct gm_broker_job_supply *supply = &job->segments.supply;
    bool established_emulates = false, established_native = false, new_native = false;
    for (size_t i = 0; job->native_only && i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        const bool established = gm_broker_is_established(broker, job, &peer->key);
        for (uint32_t number = 0; number < GM_SLOTS_MAX; number++) {
            const struct gm_broker_slot *slot = &peer->slots[number];
            if (!slot->greeted ||
                !gm_broker_slot_heard(broker, peer, number, broker->event->now.mono_ms))
                continue;
            const bool emulates = gm_broker_slot_emulates(slot, job->recipe.profile);
            const bool native = slot->native == job->recipe.profile;
            supply->emulating_count += emulates;
            established_emulates |= established && emulates && !peer->house;
            established_native |= established && native && !peer->house;
            new_native |= !established && native;
        }
    }
    supply->new_keys_wait =
        new_native && established_emulates && !established_native && !admits_new_keys(broker, job);
}

/* After a restart, nothing is known of a device until its next HELLO. */
bool gm_broker_cores_exclude(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_key_public *key, const struct gm_broker_slot *slot)
{
    return job->native_only &&
           (slot == NULL || !slot->greeted || gm_broker_slot_emulates(slot, job->recipe.profile) ||
            (job->segments.supply.new_keys_wait && !gm_broker_is_established(broker, job, key)));
}

bool gm_broker_cores_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX])
{
    const struct gm_broker_job_supply *supply = &job->segments.supply;
    const char *cards = gm_fit_native_cards(job->recipe.profile);
    const bool has_none = supply->capacity.segment_devices == 0 && !supply->replayable;
    if (supply->emulating_count == 0 ||
        !(has_none || supply->new_keys_wait || supply->lacks_second ||
          !gm_broker_is_nobody(&supply->lone)))
        return false;
    if (supply->new_keys_wait)
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "it needs %s, which only new keys claim to have. One forger could own them "
                       "all, so it waits for an established key, unless you submit it again with "
                       "--set allow=new_keys",
                       cards);
    else
        (void)snprintf(out, GM_WIRE_TEXT_MAX,
                       "it waits for %s%s, since %u connected GPU%s would emulate %s slowly. "
                       "gradmill init --for-broker chooses a profile for them, and --set "
                       "allow=emulation accepts them",
                       has_none ? "" : "a second owner of ", cards, supply->emulating_count,
                       gm_text_s(supply->emulating_count), gm_profile_name(job->recipe.profile));
    return true;
}
