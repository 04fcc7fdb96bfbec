#include "broker/devices/rate.h"

#include <assert.h>

#include "broker/state/proven.h"
#include "broker/state/table.h"

/* A device may have no tensor cores for a profile: whole numbers take so many times as long. */
enum { WHOLE_NUMBERS = 16 };

uint64_t *gm_broker_shown(struct gm_broker_worker *worker, uint32_t slot, enum gm_profile profile)
{
    _Static_assert(GM_PROFILE_END == GM_PROFILE_COUNT + 4, "two versions of two tensor profiles");
    if (profile < GM_PROFILE_COUNT)
        return &worker->flops_per_s[slot][profile];
    const uint32_t tensor = profile - GM_PROFILE_COUNT;
    return &worker->tensor_flops_per_s[tensor / 2][slot][tensor % 2];
}

uint64_t gm_broker_rate_claimed(const struct gm_broker *broker, const struct gm_key_public *key,
                                uint32_t slot, enum gm_profile profile)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    if (peer == NULL)
        return 0;
    const uint64_t claimed = peer->slots[slot].flops_claimed;
    const struct gm_broker_proven *proven =
        profile == GM_PROFILE_EXACT ? gm_broker_proven_find(worker, peer->slots[slot].device)
                                    : NULL;
    if (gm_profile_is_tensor(profile) && peer->slots[slot].native != profile)
        return claimed / WHOLE_NUMBERS;
    return proven != NULL && (claimed == 0 || proven->flops_per_s < claimed) ? proven->flops_per_s
                                                                             : claimed;
}

uint64_t gm_broker_rate(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint32_t slot, enum gm_profile profile)
{
    if (profile == GM_PROFILE_PRIVATE) /* a site takes the time that it always takes */
        return 0;
    struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const uint64_t shown = worker != NULL ? *gm_broker_shown(worker, slot, profile) : 0;
    const uint64_t claimed = gm_broker_rate_claimed(broker, key, slot, profile);
    if (gm_profile_is_tensor(profile) && shown != 0)
        return shown;
    return shown == 0 || (claimed != 0 && claimed < shown) ? claimed : shown;
}
