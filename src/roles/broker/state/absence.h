/* Tracks periods in which workers could not reach the broker, so that no worker is penalized for
   them.

   The broker's clock stops while its machine is suspended (broker/clock.h), so no deadline passes
   then. The time that workers need to reconnect afterwards is excused here. So is a tunnel's
   outage, for as long as the pool that runs the broker keeps reporting it. Only measurements on the
   broker's own machine may excuse time, and never a peer's claim. */
#ifndef GM_BROKER_STATE_ABSENCE_H
#define GM_BROKER_STATE_ABSENCE_H

#include "roles/broker/state/state.h"

/* Extends the workers' deadlines if the current event reports a suspension or an outage. The
   handling of every event begins with this. */
enum gm_status gm_broker_absence_note(struct gm_broker *broker) GM_MUST_USE;

/* Returns the time from `since_ms` to `mono_ms`, less the broker's latest excused outage. */
uint64_t gm_broker_listened_ms(const struct gm_broker *broker, int64_t since_ms, uint64_t mono_ms);
/* Returns whether a broker outage overlaps the time since `since_ms`, which is then useless for
   measuring a speed. */
bool gm_broker_was_absent(const struct gm_broker *broker, int64_t since_ms);

#endif
