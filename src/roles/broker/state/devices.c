#include "roles/broker/state/devices.h"

#include <string.h>

#include "foundations/base/mem.h"
#include "foundations/trust/cbor/schema.h"
#include "roles/broker/state/list.h"
#include "roles/broker/state/reply.h"
#include "roles/broker/state/table.h"

struct gm_broker_device {
    struct gm_entry_key key; /* The worker's public key, followed by the slot number. */
    struct gm_broker_description said;
    struct gm_broker_text sites; /* This owns the bytes that said.sites points to. */
};

static struct gm_entry_key key_make(const struct gm_key_public *worker, uint32_t slot)
{
    struct gm_entry_key key = {.kind = GM_ENTRY_DEVICE, .size_bytes = GM_KEY_SIZE + 1};
    memcpy(key.bytes, worker->bytes, GM_KEY_SIZE);
    key.bytes[GM_KEY_SIZE] = (uint8_t)slot;
    return key;
}

static int device_compare(const void *key, const void *element)
{
    return gm_entry_key_compare(key, &((const struct gm_broker_device *)element)->key);
}

static struct gm_broker_device *device_find(const struct gm_broker *broker,
                                            const struct gm_entry_key *key, size_t *at)
{
    int found;
    *at = gm_list_find((void *const *)broker->devices, broker->device_count, key, device_compare,
                       &found);
    return found ? broker->devices[*at] : NULL;
}

static void device_free(struct gm_broker_device *device)
{
    gm_broker_text_fini(&device->sites);
    gm_mem_free(device);
}

/* Creates or updates a device's record. `said` must not point into that record. */
static enum gm_status device_set(struct gm_broker *broker, const struct gm_entry_key *key,
                                 const struct gm_broker_description *said)
{
    size_t at;
    struct gm_broker_device *device = device_find(broker, key, &at);
    if (device == NULL) {
        GM_TRY(gm_list_room((void **)&broker->devices, broker->device_count,
                            &broker->device_capacity, sizeof(void *)));
        if ((device = gm_mem_new(1, sizeof *device)) == NULL)
            return GM_NO_MEMORY;
        device->key = *key;
        GM_TRY(gm_list_insert((void ***)&broker->devices, &broker->device_count,
                              &broker->device_capacity, at, device));
    }
    GM_TRY(gm_broker_text_set(&device->sites, said->sites));
    device->said = *said;
    device->said.sites = gm_broker_text_view(&device->sites);
    return GM_OK;
}

bool gm_broker_device_describe(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t number, struct gm_broker_description *out)
{
    const struct gm_broker_slot *slot = &peer->slots[number];
    if (!slot->there && slot->heard_mono_ms == 0)
        return false;
    const struct gm_entry_key key = key_make(&peer->key, number);
    size_t at;
    const struct gm_broker_device *stored = slot->greeted ? NULL : device_find(broker, &key, &at);
    *out = stored != NULL ? stored->said : (struct gm_broker_description){.name = ""};
    if (slot->greeted) {
        memcpy(out->device, slot->device, sizeof out->device);
        memcpy(out->name, slot->name, sizeof out->name);
        out->figures.flops_claimed = slot->flops_claimed;
        out->figures.native = slot->native;
        out->lora_step_us = slot->lora_step_us;
        out->qlora_step_us = slot->qlora_step_us;
        if (number == peer->sites_slot)
            out->sites = gm_broker_text_view(&peer->sites);
    }
    if (slot->there) {
        out->figures.profiles = slot->profiles;
        out->figures.memory_bytes = slot->memory_bytes;
        out->figures.host_memory_bytes = slot->host_memory_bytes;
        out->figures.price_min = slot->price_min;
    }
    return slot->there || stored != NULL;
}

/* ---- the store ---- */

#define DEVICE(...) GM_SCHEMA_FIELD(struct gm_broker_description, __VA_ARGS__)
static const struct gm_schema_field device_fields[] = {
    DEVICE(0, device, &gm_schema_bytes),
    /* The name may have been truncated in the middle of a UTF-8 character. */
    DEVICE(1, name, &gm_schema_string),
    DEVICE(2, sites, &gm_schema_view),
    DEVICE(3, figures.flops_claimed, &gm_schema_uint),
    DEVICE(4, figures.native, &gm_schema_uint),
    DEVICE(5, figures.profiles, &gm_schema_uint),
    DEVICE(6, figures.memory_bytes, &gm_schema_uint),
    DEVICE(7, figures.host_memory_bytes, &gm_schema_uint),
    DEVICE(8, figures.unused, &gm_schema_uint),
    DEVICE(9, figures.price_min, &gm_schema_uint),
    GM_SCHEMA_END,
};

static enum gm_status device_put(struct gm_broker_out *out, const struct gm_entry_key *key,
                                 const struct gm_broker_description *said)
{
    struct gm_buf value;
    gm_buf_init(&value, GM_ENTRY_VALUE_MAX);
    gm_schema_put(device_fields, said, &value);
    const enum gm_status status =
        value.status != GM_OK ? value.status : gm_broker_out_put(out, *key, gm_buf_view(&value));
    gm_buf_fini(&value);
    return status;
}

enum gm_status gm_broker_device_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                     struct gm_cbor_reader *r)
{
    struct gm_broker_description said = {.name = ""};
    if (key->size_bytes != GM_KEY_SIZE + 1)
        return gm_error_set(r->err, GM_INVALID, "a device's key of %u bytes", key->size_bytes);
    GM_TRY(gm_schema_pairs_read(device_fields, &said, r));
    return device_set(broker, key, &said);
}

enum gm_status gm_broker_devices_snapshot(const struct gm_broker *broker, struct gm_broker_out *out)
{
    for (size_t i = 0; i < broker->device_count; i++)
        GM_TRY(device_put(out, &broker->devices[i]->key, &broker->devices[i]->said));
    return GM_OK;
}

static bool description_equal(const struct gm_broker_description *a,
                              const struct gm_broker_description *b)
{
    return memcmp(a->device, b->device, sizeof a->device) == 0 && strcmp(a->name, b->name) == 0 &&
           memcmp(&a->figures, &b->figures, sizeof a->figures) == 0 &&
           a->sites.size_bytes == b->sites.size_bytes &&
           (a->sites.size_bytes == 0 ||
            memcmp(a->sites.data, b->sites.data, a->sites.size_bytes) == 0);
}

static enum gm_status peer_store(struct gm_broker *broker, const struct gm_broker_peer *peer)
{
    for (uint32_t i = 0; i < GM_SLOTS_MAX; i++) {
        struct gm_broker_description said;
        size_t at;
        if (!peer->slots[i].greeted || !peer->slots[i].asked ||
            !gm_broker_device_describe(broker, peer, i, &said))
            continue;
        const struct gm_entry_key key = key_make(&peer->key, i);
        const struct gm_broker_device *stored = device_find(broker, &key, &at);
        if (stored != NULL && description_equal(&stored->said, &said))
            continue;
        GM_TRY(device_set(broker, &key, &said));
        GM_TRY(device_put(broker->out, &key, &said));
    }
    return GM_OK;
}

enum gm_status gm_broker_devices_tick(struct gm_broker *broker)
{
    const uint64_t now = broker->event->now.mono_ms;
    /* Nothing is stored while the broker is paused by a full disk. */
    if (broker->paused[0] != '\0')
        return GM_OK;
    for (size_t i = 0; i < broker->peer_count; i++)
        GM_TRY(peer_store(broker, broker->peers[i]));
    if (now <=
        broker->loaded_mono_ms + GM_BROKER_FORGOTTEN_HEARTBEATS * broker->config.heartbeat_ms)
        return GM_OK;
    for (size_t i = broker->device_count; i-- > 0;) {
        struct gm_broker_device *device = broker->devices[i];
        struct gm_key_public worker;
        memcpy(worker.bytes, device->key.bytes, GM_KEY_SIZE);
        if (gm_broker_peer_find(broker, &worker) != NULL)
            continue;
        GM_TRY(gm_broker_out_drop(broker->out, device->key));
        gm_list_remove((void **)broker->devices, &broker->device_count, i);
        device_free(device);
    }
    return GM_OK;
}

void gm_broker_devices_fini(struct gm_broker *broker)
{
    for (size_t i = 0; i < broker->device_count; i++)
        device_free(broker->devices[i]);
    gm_mem_free(broker->devices);
}
