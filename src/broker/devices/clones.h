/* Two processes with one key and one slot, as on a cloned machine, would void each other's leases.
   The second waits until the first has shown whether it is alive, and then gets another slot. */
#ifndef GM_BROKER_DEVICES_CLONES_H
#define GM_BROKER_DEVICES_CLONES_H

#include "broker/state/state.h"

/* Whether another process than this one is at work in the slot. Older workers name no instance. */
bool gm_broker_slot_is_taken(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                             uint32_t slot, const uint8_t instance[static GM_ID_BYTES]);
/* The slot that a HELLO is for. GM_BUSY: it is to be repeated; GM_EXISTS: the same, but the key has
   no slot left. */
enum gm_status gm_broker_slot_assign(const struct gm_broker *broker, struct gm_broker_peer *peer,
                                     const struct gm_msg_hello *hello, uint32_t *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
