/* What connected devices have said about themselves. It is stored, because a worker that is busy
   when the broker restarts says it again only after its task, and an older one never does. It is
   for reports only: scheduling trusts only what this process has heard. */
#ifndef GM_BROKER_STATE_DEVICES_H
#define GM_BROKER_STATE_DEVICES_H

#include "broker/state/state.h"
#include "trust/cbor/cbor.h"

struct gm_broker_description {
    uint8_t device[GM_ID_BYTES];
    char name[GM_BROKER_DEVICE_NAME_SIZE];
    struct gm_broker_device_metrics {
        uint64_t flops_claimed, native;
        uint64_t profiles, memory_bytes, host_memory_bytes, recomputes, price_min;
    } figures;
    uint64_t lora_step_us, qlora_step_us; /* not stored */
    struct gm_bytes sites;                /* valid until the broker's next step */
};

/* False: the slot has not been heard by this process, or nothing is known about it. */
bool gm_broker_device_describe(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                               uint32_t slot, struct gm_broker_description *out);

/* Stores what has changed, and drops the devices of peers that are forgotten. */
enum gm_status gm_broker_devices_tick(struct gm_broker *broker) GM_MUST_USE;
enum gm_status gm_broker_devices_snapshot(const struct gm_broker *broker,
                                          struct gm_broker_out *out) GM_MUST_USE;
enum gm_status gm_broker_device_load(struct gm_broker *broker, const struct gm_entry_key *key,
                                     struct gm_cbor_reader *r) GM_MUST_USE;
void gm_broker_devices_fini(struct gm_broker *broker);

#endif
