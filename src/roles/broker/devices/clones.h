/* Separates worker processes that share a key, as on a cloned machine.

   Two processes in one slot would void each other's leases. Each process therefore names its
   instance in HELLO. A new instance may be a clone or a restart, so it waits: if the slot's holder
   is still heard more than a heartbeat later, the newcomer gets the highest free slot, and if the
   holder stays silent, the newcomer takes over. A holder that is at work is not displaced. */
#ifndef GM_BROKER_DEVICES_CLONES_H
#define GM_BROKER_DEVICES_CLONES_H

#include "roles/broker/state/state.h"

/* Whether a process other than `instance` is at work in the slot. The result is false if either
 * instance is all zeros. */
bool gm_broker_slot_is_taken(const struct gm_broker *broker, const struct gm_broker_peer *peer,
                             uint32_t slot, const uint8_t instance[static GM_ID_BYTES]);
/* Chooses the slot for a HELLO. Returns GM_BUSY while the holder's fate is unknown, and GM_EXISTS
   if the key has no free slot. In both cases the worker should repeat its HELLO. */
enum gm_status gm_broker_slot_assign(const struct gm_broker *broker, struct gm_broker_peer *peer,
                                     const struct gm_msg_hello *hello, uint32_t *out,
                                     struct gm_error *err) GM_MUST_USE;

#endif
