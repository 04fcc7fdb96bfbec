/* Lists the connected devices for buyers who want to rent them. */
#include "roles/broker/report/offers.h"

#include <string.h>

#include "roles/broker/devices/groups.h"
#include "roles/broker/devices/machines.h"
#include "roles/broker/report/tables.h"
#include "roles/broker/state/devices.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/table.h"

/* Orders devices by key, then by slot. */
static int compare(const struct gm_key_public *key, uint64_t slot, const uint8_t *other_key,
                   uint64_t other_slot)
{
    const int order = memcmp(key->bytes, other_key, GM_KEY_BYTES);
    return order != 0 ? order : (slot > other_slot) - (slot < other_slot);
}

static bool is_worker_listable(const struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    const struct gm_broker_member *member = gm_broker_member_record(broker, &peer->key);
    return !peer->house && (worker == NULL || !worker->banned) &&
           (member == NULL || (!member->banned && !(member->removed && broker->roster.closed)));
}

static const struct gm_broker_peer *next_online_device_find(const struct gm_broker *broker,
                                                            const struct gm_msg_offer_ask *ask,
                                                            uint32_t *slot,
                                                            struct gm_broker_description *said)
{
    for (size_t i = 0; i < broker->peer_count; i++) {
        const struct gm_broker_peer *peer = broker->peers[i];
        if (memcmp(peer->key.bytes, ask->key, GM_KEY_BYTES) < 0 ||
            !is_worker_listable(broker, peer))
            continue;
        for (*slot = 0; *slot < GM_SLOTS_MAX; ++*slot) {
            if (compare(&peer->key, *slot, ask->key, ask->slot) > 0 &&
                gm_broker_device_online(broker, peer, *slot, broker->event->now.mono_ms, said))
                return peer;
        }
    }
    return NULL;
}

static void worker_record_add(const struct gm_broker_worker *worker,
                              const struct gm_broker_description *said, struct gm_msg_offer *offer)
{
    const struct gm_broker_proven *proven = gm_broker_proven_find(worker, said->device);
    offer->accepted = worker->accepted;
    offer->dropped = worker->dropped;
    if (proven == NULL || !gm_broker_proven_holds(proven, said))
        return;
    offer->proven_flops_per_s = proven->flops_per_s;
    offer->proven_memory_bytes = proven->memory_bytes;
    offer->proven_unix_ms = proven->unix_ms;
}

enum gm_status gm_broker_offer_ask(struct gm_broker *broker, const struct gm_msg_offer_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_OFFER};
    struct gm_msg_offer *offer = &reply.offer;
    struct gm_broker_description said;
    uint32_t number = 0;
    const struct gm_broker_peer *peer = next_online_device_find(broker, ask, &number, &said);
    if (peer == NULL)
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, &peer->key);
    memcpy(offer->key, peer->key.bytes, GM_KEY_BYTES);
    offer->slot = number;
    offer->activity =
        gm_broker_device_state(broker, peer, number, broker->event->now.mono_ms).activity;
    offer->group_devices = gm_broker_group_count(broker, peer, number);
    offer->profiles = said.figures.profiles;
    offer->native = said.figures.native;
    offer->memory_bytes = said.figures.memory_bytes;
    offer->host_memory_bytes = said.figures.host_memory_bytes;
    offer->flops_per_s = said.figures.flops_claimed;
    offer->lora_step_us = said.lora_step_us;
    offer->qlora_step_us = said.qlora_step_us;
    offer->price_min = said.figures.price_min;
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(said.name), &offer->name));
    GM_TRY(gm_broker_out_copy(broker->out, said.sites, &offer->sites));
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(gm_broker_key_name(broker, &peer->key)),
                              &offer->member));
    if (worker != NULL)
        worker_record_add(worker, &said, offer);
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
