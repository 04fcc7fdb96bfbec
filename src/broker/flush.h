/* Writes what a step has changed. */
#ifndef GM_BROKER_FLUSH_H
#define GM_BROKER_FLUSH_H

#include "broker/state/state.h"

/* Writes all dirty objects into the step's output. */
enum gm_status gm_broker_flush(struct gm_broker *broker) GM_MUST_USE;

#endif
