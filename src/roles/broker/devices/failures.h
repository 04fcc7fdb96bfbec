/* Back-off for a device that keeps failing.

   A broken GPU fails, and a worker crashes, without being provably wrong, so it is never banned,
   and it would take and lose the same work forever. From its third failure in a row, a slot (one
   device of a worker) therefore gets no work for a while after each failure, twice as long each
   time. Any accepted result resets the count.

   A buyer must not be able to idle the fleet with a job that nobody can run. So a slot backs off
   from all jobs only for failures that its device must have caused, and otherwise only from the
   jobs at which it last failed. A back-off never keeps a key from answering a dispute. Trusted
   workers and federated sites never back off, because nobody could stand in for them. */
#ifndef GM_BROKER_DEVICES_FAILURES_H
#define GM_BROKER_DEVICES_FAILURES_H

#include "roles/broker/state/state.h"

enum gm_broker_blame {
    GM_BROKER_BLAME_OPEN, /* The cause is unknown, and may be the job. */
    /* The device's audit evidence was invalid, or its own worker found a result wrong. */
    GM_BROKER_BLAME_DEVICE,
};

enum gm_status gm_broker_failure_note(struct gm_broker *broker, const struct gm_broker_lease *lease,
                                      enum gm_broker_blame blame, const char *why) GM_MUST_USE;

/* Whether the slot has failed often enough in a row to back off, now or after its next failure. */
bool gm_broker_slot_keeps_failing(const struct gm_broker_slot *slot);
bool gm_broker_slot_backs_off(const struct gm_broker_slot *slot, const struct gm_broker_job *job,
                              uint64_t mono_ms);
/* Returns for how long all work of a slot in back-off has failed, or 0 if it is not in back-off. */
uint64_t gm_broker_slot_void_ms(const struct gm_broker_slot *slot, uint64_t mono_ms);
/* Appends "has failed 4 times in a row, ..." about a slot that keeps failing. */
void gm_broker_failures_append(const struct gm_broker_slot *slot,
                               char out[static GM_WIRE_TEXT_MAX]);

#endif
