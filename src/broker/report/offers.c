/* The devices that are here, for whoever wants to rent them. */
#include <string.h>

#include "broker/schedule/requester.h"
#include "broker/state/proven.h"
#include "broker/state/query.h"
#include "broker/state/reply.h"
#include "broker/state/table.h"

/* By key, then by slot. */
static int compare(const struct gm_key_public *key, uint64_t slot, const uint8_t *other_key,
                   uint64_t other_slot)
{
    const int order = memcmp(key->bytes, other_key, GM_KEY_BYTES);
    return order != 0 ? order : (slot > other_slot) - (slot < other_slot);
}

static bool is_offered(const struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    return !peer->house && (worker == NULL || !worker->banned);
}

static const struct gm_broker_peer *next_find(const struct gm_broker *broker,
                                              const struct gm_msg_offer_ask *ask, uint32_t *slot)
{
    const struct gm_broker_peer *next = NULL;
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        if (memcmp(peer->key.bytes, ask->key, GM_KEY_BYTES) < 0 ||
            (next != NULL && memcmp(peer->key.bytes, next->key.bytes, GM_KEY_BYTES) > 0) ||
            !is_offered(broker, peer))
            continue;
        for (uint32_t j = 0; j < GM_SLOTS_MAX; j++) {
            if (compare(&peer->key, j, ask->key, ask->slot) <= 0 ||
                !gm_broker_slot_heard(broker, peer, j, broker->event->now.mono_ms))
                continue;
            next = peer;
            *slot = j;
            break;
        }
    }
    return next;
}

static void record_add(const struct gm_broker_worker *worker, const struct gm_broker_slot *slot,
                       struct gm_msg_offer *offer)
{
    const struct gm_broker_proven *proven = gm_broker_proven_find(worker, slot->device);
    offer->accepted = worker->accepted;
    offer->dropped = worker->dropped;
    if (proven == NULL)
        return;
    offer->proven_flops_per_s = proven->flops_per_s;
    offer->proven_memory_bytes = proven->memory_bytes;
    offer->proven_unix_ms = proven->unix_ms;
}

enum gm_status gm_broker_offer_ask(struct gm_broker *broker, const struct gm_msg_offer_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_OFFER};
    struct gm_msg_offer *offer = &reply.offer;
    uint32_t number = 0;
    const struct gm_broker_peer *peer = next_find(broker, ask, &number);
    if (peer == NULL)
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    const struct gm_broker_slot *slot = &peer->slots[number];
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    memcpy(offer->key, peer->key.bytes, GM_KEY_BYTES);
    offer->slot = number;
    offer->name = gm_message_text(slot->name);
    offer->profiles = slot->profiles;
    offer->native = slot->native;
    offer->memory_bytes = slot->memory_bytes;
    offer->recomputes = (slot->features & GM_FEATURE_RECOMPUTE) != 0;
    offer->host_memory_bytes = slot->host_memory_bytes;
    offer->flops_per_s = slot->flops_claimed;
    offer->price_min = slot->price_min;
    if (number == peer->sites_slot)
        offer->sites = gm_broker_text_view(&peer->sites);
    if (worker != NULL)
        record_add(worker, slot, offer);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
