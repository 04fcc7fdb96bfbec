#include "roles/broker/hello.h"

#include <stdio.h>
#include <string.h>

#include "foundations/base/plain_text.h"
#include "roles/broker/devices/attendance.h"
#include "roles/broker/devices/clones.h"
#include "roles/broker/jobs/lease.h"
#include "roles/broker/jobs/upload_cap.h"
#include "roles/broker/schedule/ask.h"
#include "roles/broker/state/proven.h"
#include "roles/broker/state/query.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

enum { HELLO_AGAIN_MS = 300 };

static void text_copy(char *out, size_t size, struct gm_bytes text)
{
    (void)snprintf(out, size, "%.*s", (int)text.size_bytes,
                   text.size_bytes > 0 ? (const char *)text.data : "");
}

/* Records the private datasets that a worker offers for federated learning. At most one of a key's
   workers has any, so a HELLO without them clears the record only if it is from the same slot. */
static enum gm_status private_datasets_note(struct gm_broker_peer *peer,
                                            const struct gm_msg_hello *hello, uint32_t slot)
{
    if (hello->sites.size_bytes == 0 && slot != peer->sites_slot)
        return GM_OK;
    peer->sites_slot = slot;
    return gm_broker_text_set(&peer->sites, hello->sites);
}

enum gm_status gm_broker_hello(struct gm_broker *broker, const struct gm_msg_hello *hello,
                               struct gm_broker_peer *peer)
{
    struct gm_message reply = {.type = GM_MESSAGE_HELLO_OK};
    if (hello->profiles == 0)
        return gm_broker_out_error(broker->out, broker->event->handle, GM_INVALID, 0,
                                   "slot %u offers no profile", (unsigned)hello->slot);
    struct gm_error err;
    uint32_t number;
    if (gm_broker_slot_assign(broker, peer, hello, &number, &err) != GM_OK)
        return gm_broker_out_error(broker->out, broker->event->handle, err.status, HELLO_AGAIN_MS,
                                   "%s", err.text);
    /* The slot's leases are kept. Those of an earlier worker process expire for lack of
       heartbeats. */
    struct gm_broker_slot *slot = &peer->slots[number];
    struct gm_broker_cached cached[GM_BROKER_CACHED_JOBS];
    memcpy(cached, slot->cached, sizeof cached);
    GM_TRY(private_datasets_note(peer, hello, number));
    *slot = (struct gm_broker_slot){
        .uplink_bytes_per_s = slot->uplink_bytes_per_s, /* the network link has not changed */
        .uplink_mono_ms = slot->uplink_mono_ms,
        .uplink_slow_ms = slot->uplink_slow_ms,
        .upload_cap_bytes_per_s = slot->upload_cap_bytes_per_s,
        .pace = memcmp(slot->device, hello->device, GM_ID_BYTES) == 0
                    ? slot->pace
                    : (struct gm_broker_pace){.flops_per_s = 0},
        /* kept, or a worker could postpone its next speed test by sending HELLO */
        .again = slot->again,
        .habits = slot->habits,
        .failures = slot->failures,
        .there = true,
        .greeted = true,
        .heard_mono_ms = broker->event->now.mono_ms,
        .flops_claimed = hello->flops_per_s,
        .native_flops_claimed =
            gm_profile_is_tensor((enum gm_profile)hello->native) ? hello->native_flops_per_s : 0,
        .lora_step_us = hello->lora_step_us,
        .qlora_step_us = hello->qlora_step_us,
        .memory_bytes = hello->memory_bytes,
        .profiles = hello->profiles,
        .native = hello->native,
        .exits_mono_ms = hello->stays_ms == 0
                             ? 0
                             : gm_u64_saturating_add(broker->event->now.mono_ms, hello->stays_ms),
    };
    memcpy(slot->device, hello->device, GM_ID_BYTES);
    memcpy(slot->instance, hello->instance, GM_ID_BYTES);
    text_copy(slot->name, sizeof slot->name, hello->name);
    text_copy(slot->version, sizeof slot->version, hello->version);
    gm_plain_copy(slot->label, sizeof slot->label, hello->label);
    memcpy(slot->cached, cached, sizeof cached);
    gm_broker_proven_name(broker, peer, slot);
    reply.hello_ok = (struct gm_msg_hello_ok){
        .house = peer->house,
        .heartbeat_ms = broker->config.heartbeat_ms,
        .unix_ms = broker->event->now.unix_ms,
        .other_slot = number != hello->slot ? number + 1 : 0,
    };
    return gm_broker_out_reply(broker->out, broker->event->handle, &reply);
}

/* Records which base models the worker has cached. The list is left alone while the key has an open
   lease, since the worker may still be downloading a model that it was given. */
static void cached_models_note(const struct gm_broker *broker, const struct gm_msg_lease_ask *ask,
                               struct gm_broker_peer *peer)
{
    const struct gm_broker_leases own = gm_broker_leases_of(broker, &peer->key);
    for (size_t i = 0; i < own.count; i++) {
        if (gm_broker_lease_open(own.at[i]))
            return;
    }
    memset(peer->models, 0, sizeof peer->models);
    if (ask->models.size_bytes > 0)
        memcpy(peer->models, ask->models.data, ask->models.size_bytes);
}

enum gm_status gm_broker_slot_ask(struct gm_broker *broker, const struct gm_msg_lease_ask *ask,
                                  struct gm_broker_peer *peer)
{
    struct gm_broker_slot *slot = &peer->slots[ask->slot];
    if (gm_broker_slot_is_taken(broker, peer, (uint32_t)ask->slot, ask->instance))
        return gm_broker_none_send(broker, broker->event->handle, 0, "", 0, true);
    memcpy(slot->instance, ask->instance, GM_ID_BYTES);
    if (ask->disk_bytes != 0)
        cached_models_note(broker, ask, peer);
    peer->farewell[0] = '\0';
    slot->disk_bytes = ask->disk_bytes;
    slot->has_hub = ask->has_hub != 0;
    broker->offers_serial += !slot->asked;
    slot->there = slot->asked = true;
    slot->segment_bytes = ask->segment_bytes;
    gm_broker_upload_cap_set(slot, ask->upload_bytes_per_s, broker->event->now.mono_ms);
    slot->paid_only = ask->paid_only != 0;
    slot->heard_mono_ms = broker->event->now.mono_ms;
    slot->memory_bytes = ask->memory_bytes;
    slot->host_memory_bytes = ask->host_memory_bytes;
    slot->price_min = ask->price_min;
    slot->slot_first = ask->slot_first;
    slot->group = ask->group;
    slot->profiles = ask->profiles;
    memcpy(slot->operations.bytes, ask->operations, GM_OPERATIONS_BYTES);
    gm_broker_proven_name(broker, peer, slot);
    return gm_broker_lease_ask(broker, ask);
}

enum gm_status gm_broker_trouble(struct gm_broker *broker, const struct gm_msg_trouble *trouble,
                                 struct gm_broker_peer *peer)
{
    if (trouble->leaves != 0) {
        GM_TRY(gm_broker_peer_exit_record(broker, peer, trouble));
        return gm_broker_ok(broker);
    }
    text_copy(peer->trouble, sizeof peer->trouble, trouble->text);
    peer->trouble_mono_ms = broker->event->now.mono_ms;
    return gm_broker_ok(broker);
}
