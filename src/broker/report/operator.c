/* What the broker's own key is told of the workers that it deals with. */
#include "broker/report/operator.h"

#include <string.h>

#include "broker/devices/presence.h"
#include "broker/report/tables.h"
#include "broker/state/query.h"
#include "broker/state/table.h"

static bool is_operator(const struct gm_broker *broker, const struct gm_key_public *key)
{
    return gm_key_public_equal(&broker->config.key->public_key, key);
}

static uint64_t slots_heard(const struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    uint64_t heard = 0;
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++)
        heard += gm_broker_slot_heard(broker, peer, i, broker->event->now.mono_ms);
    return heard;
}

static bool is_here(const struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    return slots_heard(broker, peer) > 0 ||
           gm_broker_worker_trouble(peer, broker->event->now.mono_ms)[0] != '\0';
}

uint64_t gm_broker_workers_known(const struct gm_broker *broker)
{
    uint64_t known = broker->worker_count;
    if (!is_operator(broker, &broker->event->peer))
        return 0;
    for (size_t i = 0; i < broker->peer_count; i++)
        known += is_here(broker, broker->peers[i]) &&
                 gm_broker_worker_find(broker, &broker->peers[i]->key) == NULL;
    return known;
}

/* The lesser of the two, if `key` stands behind `after`. */
static void nearer_take(const struct gm_key_public **nearest, const struct gm_key_public *key,
                        const uint8_t after[static GM_KEY_BYTES])
{
    if (memcmp(key->bytes, after, GM_KEY_BYTES) > 0 &&
        (*nearest == NULL || memcmp(key->bytes, (*nearest)->bytes, GM_KEY_BYTES) < 0))
        *nearest = key;
}

/* Of those that are known for good and those that are here now. */
static const struct gm_key_public *key_after(const struct gm_broker *broker,
                                             const uint8_t after[static GM_KEY_BYTES])
{
    const struct gm_key_public *nearest = NULL;
    for (size_t i = 0; i < broker->worker_count; i++)
        nearer_take(&nearest, &broker->workers[i]->key, after);
    for (size_t i = 0; i < broker->peer_count; i++) {
        if (is_here(broker, broker->peers[i]))
            nearer_take(&nearest, &broker->peers[i]->key, after);
    }
    return nearest;
}

static void offer_add(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                      struct gm_msg_worker_info *info)
{
    info->slots = slots_heard(broker, peer);
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        if (!gm_broker_slot_heard(broker, peer, i, broker->event->now.mono_ms))
            continue;
        info->memory_bytes += peer->slots[i].memory_bytes;
        info->flops_per_s += peer->slots[i].flops_claimed;
    }
}

static void record_add(const struct gm_broker_worker *worker, struct gm_msg_worker_info *info)
{
    for (uint32_t i = 0; i < worker->proven_count; i++) {
        info->proven_memory_bytes += worker->proven[i].memory_bytes;
        info->proven_flops_per_s += worker->proven[i].flops_per_s;
    }
    info->banned_unix_ms = worker->banned ? worker->banned_unix_ms : 0;
    info->dropped = worker->dropped;
}

static enum gm_status presence_add(struct gm_broker *broker, const struct gm_key_public *key,
                                   struct gm_msg_worker_info *info)
{
    const struct gm_broker_presence *presence = gm_broker_presence_of(broker, key);
    const bool here = info->slots > 0 || gm_broker_key_has_lease(broker, key, NULL);
    const char *farewell = here ? "" : gm_broker_presence_farewell(broker, key);
    info->connected_ms = presence->connected_ms;
    info->computing_ms = presence->computing_ms;
    info->seen_unix_ms = presence->seen_unix_ms;
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(presence->label), &info->label));
    return gm_broker_out_copy(broker->out, gm_message_text(farewell), &info->farewell);
}

enum gm_status gm_broker_worker_ask(struct gm_broker *broker, const struct gm_msg_worker_ask *ask)
{
    struct gm_message reply = {.type = GM_MESSAGE_WORKER_INFO};
    struct gm_msg_worker_info *info = &reply.worker_info;
    struct gm_broker_standing standing = {.banned = false};
    if (!is_operator(broker, &broker->event->peer))
        return gm_broker_out_error(broker->out, broker->event->handle, GM_REFUSED, 0,
                                   "only the operator (the broker's own key) may list the workers");
    const struct gm_key_public *key = key_after(broker, ask->after);
    if (key == NULL)
        return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
    const struct gm_broker_worker *worker = gm_broker_worker_find(broker, key);
    const struct gm_broker_peer *peer = gm_broker_peer_find(broker, key);
    memcpy(info->key, key->bytes, GM_KEY_BYTES);
    info->house = gm_broker_is_house(broker, key);
    char versions[GM_BROKER_VERSIONS_SIZE];
    char trouble[GM_WIRE_TEXT_MAX];
    gm_broker_worker_troubles(peer, broker->event->now.mono_ms, trouble);
    gm_broker_worker_versions(peer, broker->event->now.mono_ms, versions);
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(versions), &info->version));
    GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(trouble), &info->trouble));
    if (peer != NULL)
        offer_add(broker, peer, info);
    if (worker != NULL) {
        record_add(worker, info);
        GM_TRY(gm_broker_out_copy(broker->out, gm_message_text(worker->why), &info->why));
    }
    GM_TRY(presence_add(broker, key, info));
    (void)gm_broker_standing(broker, key, &standing);
    info->verified = standing.verified_flops;
    info->held = standing.held_flops;
    info->released = standing.released_flops;
    info->voided = standing.void_flops;
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}
