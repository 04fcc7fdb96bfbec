/* Times in which workers could not reach the broker, and which count against none of them.

   The broker's clock leaves out a suspension (broker/clock.h), so no deadline passes during one.
   Afterwards the workers still have to connect again, and that time is excused here. An outage
   through which the broker keeps running can be excused in the same way, again at every tick.
   Only the broker's own measurements may lead here, and never what a peer says. */
#ifndef GM_BROKER_STATE_ABSENCE_H
#define GM_BROKER_STATE_ABSENCE_H

#include "broker/state/state.h"

/* Takes note if the event's time shows a new suspension. Every step begins with this. */
enum gm_status gm_broker_suspension_note(struct gm_broker *broker) GM_MUST_USE;
/* Nobody has to be heard in the next `span_ms`, and open leases get that time in addition. Spans
   that overlap count once. */
void gm_broker_absence_excuse(struct gm_broker *broker, uint64_t span_ms);

/* The time from `since_ms` to `mono_ms`, without the latest excused span. */
uint64_t gm_broker_listened_ms(const struct gm_broker *broker, int64_t since_ms, uint64_t mono_ms);
/* Whether an absence has distorted the time since then, which so says nothing about a speed. */
bool gm_broker_was_absent(const struct gm_broker *broker, int64_t since_ms);

#endif
