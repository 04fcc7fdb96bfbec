/* Collects the state that the broker has changed while handling one event, so that it is stored. */
#ifndef GM_BROKER_FLUSH_H
#define GM_BROKER_FLUSH_H

#include "roles/broker/state/state.h"

/* Serializes all dirty objects into the output of the current event, for the server to store. */
enum gm_status gm_broker_flush(struct gm_broker *broker) GM_MUST_USE;

#endif
