/* Handles the messages in which workers describe themselves: their devices, their caches and their
   problems. */
#ifndef GM_BROKER_HELLO_H
#define GM_BROKER_HELLO_H

#include "roles/broker/state/state.h"

enum gm_status gm_broker_hello(struct gm_broker *broker, const struct gm_msg_hello *hello,
                               struct gm_broker_peer *peer) GM_MUST_USE;
/* Handles a request for work: records the limits and price of the worker's device (its slot), and
   looks for a task for it. */
enum gm_status gm_broker_slot_ask(struct gm_broker *broker, const struct gm_msg_lease_ask *ask,
                                  struct gm_broker_peer *peer) GM_MUST_USE;
enum gm_status gm_broker_trouble(struct gm_broker *broker, const struct gm_msg_trouble *trouble,
                                 struct gm_broker_peer *peer) GM_MUST_USE;

#endif
