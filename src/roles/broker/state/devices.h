/* What connected devices have reported about themselves. It is stored, because a worker that is
   busy when the broker restarts reports again only after its task.
   Only status reports use it, while scheduling trusts only what this process has received. */
#ifndef GM_BROKER_STATE_DEVICES_H
#define GM_BROKER_STATE_DEVICES_H

#include "foundations/trust/cbor/cbor.h"
#include "roles/broker/state/state.h"

struct gm_broker_description {
    uint8_t device[GM_ID_BYTES];
    char name[GM_BROKER_DEVICE_NAME_SIZE];
    struct gm_broker_device_metrics {
        uint64_t flops_claimed, native;
        uint64_t profiles, memory_bytes, host_memory_bytes, price_min;
        uint64_t unused; /* Stored records have this number. */
    } figures;
    uint64_t lora_step_us, qlora_step_us; /* These step times are not stored. */
    /* The worker's private datasets. The bytes are valid until the broker's next event. */
    struct gm_bytes sites;
};

/* Describes one of a peer's devices. Returns false if the device has not contacted this process, or
   nothing is known about it. */
bool gm_broker_device_describe(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t slot, struct gm_broker_description *out);

/* Stores the descriptions that have changed, and deletes those of peers that the broker has
   forgotten. */
enum gm_status gm_broker_devices_tick(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_devices_snapshot(const struct gm_broker *broker,
                                          struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_device_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                     struct gm_cbor_reader *r) GM_MUST_USE;
void gm_broker_devices_fini(struct gm_broker *broker);

#endif
