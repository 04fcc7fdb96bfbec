/* Handles a worker's heartbeat, which keeps its lease on a task alive, and its release of a lease.
   Internal to this folder. */
#ifndef GM_BROKER_HEARTBEAT_H
#define GM_BROKER_HEARTBEAT_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_heartbeat(struct gm_broker *broker,
                                   const struct gm_msg_heartbeat *heartbeat,
                                   struct gm_broker_peer *peer) GM_MUST_USE;
enum gm_status gm_broker_release(struct gm_broker *broker, const struct gm_msg_release *release,
                                 struct gm_broker_peer *peer) GM_MUST_USE;

#endif
