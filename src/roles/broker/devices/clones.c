#include "roles/broker/devices/clones.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "roles/broker/state/absence.h"
#include "roles/broker/state/query.h"

/* A second process that wants an occupied slot (a rival) repeats its HELLO sooner than this. */
enum { RIVAL_GAP_MS = 5000 };

bool gm_broker_slot_is_taken(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                             uint32_t slot, const uint8_t instance[static GM_ID_BYTES])
{
    static const uint8_t none[GM_ID_BYTES];
    const uint8_t *holder = peer->slots[slot].instance;
    return memcmp(instance, none, GM_ID_BYTES) != 0 && memcmp(holder, none, GM_ID_BYTES) != 0 &&
           memcmp(instance, holder, GM_ID_BYTES) != 0 &&
           gm_broker_slot_is_at_work(broker, peer, slot, broker->event->now.mono_ms);
}

/* Searches from the highest slot down, since workers number their devices and --slot from 0 up. */
static bool free_slot_find(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                           uint32_t *out)
{
    for (*out = GM_SLOTS_MAX; (*out)-- > 0;) {
        if (!gm_broker_slot_heard(broker, peer, *out, broker->event->now.mono_ms) &&
            !gm_broker_slot_is_at_work(broker, peer, *out, broker->event->now.mono_ms))
            return true;
    }
    return false;
}

enum gm_status gm_broker_slot_assign(const struct gm_broker *broker, struct gm_broker_peer *peer,
                                     const struct gm_msg_hello *hello, uint32_t *out,
                                     struct gm_error *err)
{
    const uint64_t now = broker->event->now.mono_ms;
    struct gm_broker_slot *slot = &peer->slots[hello->slot];
    *out = (uint32_t)hello->slot;
    if (!gm_broker_slot_is_taken(broker, peer, *out, hello->instance))
        return GM_OK;
    if (slot->rival.last_mono_ms == 0 || now > slot->rival.last_mono_ms + RIVAL_GAP_MS)
        slot->rival.first_mono_ms = now;
    slot->rival.last_mono_ms = now;
    /* An outage would excuse the silence of the slot's holder. But the rival's HELLOs show that the
       broker is reachable again, so the rival gets the slot. */
    if (now > gm_u64_max(slot->heard_mono_ms, slot->rival.first_mono_ms) +
                  gm_broker_silence_ms(&broker->config) + RIVAL_GAP_MS &&
        gm_broker_was_absent(broker, (int64_t)slot->heard_mono_ms))
        return GM_OK;
    /* A killed process's last messages may arrive after its successor's first, so they do not yet
       prove that it is alive. */
    if (slot->heard_mono_ms <= slot->rival.first_mono_ms + gm_broker_silence_ms(&broker->config))
        return gm_error_set(err, GM_BUSY,
                            "waiting to see whether the last worker with this key in slot %u is "
                            "still running",
                            *out);
    if (free_slot_find(broker, peer, out))
        return GM_OK;
    return gm_error_set(err, GM_EXISTS,
                        "other workers with this key use all of its %d slots: give each machine a "
                        "key of its own",
                        GM_SLOTS_MAX);
}
