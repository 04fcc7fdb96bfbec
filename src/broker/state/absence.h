/* Times in which workers could not reach the broker, and which count against none of them.

   The broker's clock leaves out a suspension (broker/clock.h), so no deadline passes during one.
   Afterwards the workers still have to connect again, and that time is excused here. So is the
   outage of a tunnel, for as long as the pool that runs the broker keeps reporting it. Only
   measurements on the broker's own machine may lead here, and never what a peer says. */
#ifndef GM_BROKER_STATE_ABSENCE_H
#define GM_BROKER_STATE_ABSENCE_H

#include "broker/state/state.h"

/* Takes note if the event tells of a suspension or an outage. Every step begins with this. */
enum gm_status gm_broker_absence_note(struct gm_broker *broker) GM_MUST_USE;

/* The time from `since_ms` to `mono_ms`, without the latest excused span. */
uint64_t gm_broker_listened_ms(const struct gm_broker *broker, int64_t since_ms, uint64_t mono_ms);
/* Whether an absence has distorted the time since then, which so says nothing about a speed. */
bool gm_broker_was_absent(const struct gm_broker *broker, int64_t since_ms);

#endif
