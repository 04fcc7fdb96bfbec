/* Back-off for a device that keeps failing.

   A broken card fails without being provably wrong, so no ban ends it, and it would take and lose
   the same work for ever. From its third failure in a row, a slot therefore rests after each one,
   twice as long each time. Any accepted result ends the series.

   A buyer must not be able to rest the fleet with a job that nobody can run. So a slot rests from
   all jobs only for failures that its device must have caused, and otherwise from the job at which
   it failed. A rest never keeps a key from a dispute, and trusted workers and sites never rest,
   because nobody could stand in for them. */
#ifndef GM_BROKER_DEVICES_FAILURES_H
#define GM_BROKER_DEVICES_FAILURES_H

#include "broker/state/state.h"

enum gm_broker_blame {
    GM_BROKER_BLAME_OPEN,   /* the job may be the cause */
    GM_BROKER_BLAME_DEVICE, /* its evidence was invalid, or its worker found it wrong */
};

enum gm_status gm_broker_failure_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                      enum gm_broker_blame blame, const char *why) GM_MUST_USE;

/* Whether the slot has failed often enough in a row to be rested, now or after its next failure. */
bool gm_broker_slot_keeps_failing(const struct gm_broker_slot *slot);
bool gm_broker_slot_backs_off(const struct gm_broker_slot *slot, const struct gm_broker_job *job,
                              uint64_t mono_ms);
/* Returns for how long all work of a resting slot has been void, or 0 if the slot does not rest. */
uint64_t gm_broker_slot_void_ms(const struct gm_broker_slot *slot, uint64_t mono_ms);
/* Appends "has failed 4 times in a row, ..." about a slot that keeps failing. */
void gm_broker_failures_append(const struct gm_broker_slot *slot,
                               char out[static GM_WIRE_TEXT_MAX]);

#endif
