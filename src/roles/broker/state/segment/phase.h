/* The phases of a run (a lease for many consecutive steps) and of a dispute.
   docs/internals/segments.md has diagrams of both. A run may become void in any phase, and is paid
   only from DELIVERED on. Either way it is then removed. */
#ifndef GM_BROKER_STATE_SEGMENT_PHASE_H
#define GM_BROKER_STATE_SEGMENT_PHASE_H

#include "roles/broker/state/segment/segments.h"

enum gm_broker_run_phase gm_broker_run_phase(const struct gm_broker_job *job,
                                             const struct gm_broker_segment *run);
/* Records the run's current phase as stored, and asserts that one event can lead there from the
   previously stored phase. */
void gm_broker_run_phase_store(const struct gm_broker_job *job, struct gm_broker_segment *run);

/* Whether the run is the challenger in a dispute. */
static inline bool gm_broker_is_challenger(const struct gm_broker_segment *run)
{
    return run->dispute.phase != GM_BROKER_DISPUTE_NONE;
}

/* Moves a dispute to `phase`, and asserts that this transition is allowed. */
void gm_broker_dispute_phase_set(struct gm_broker_segment *challenger,
                                 enum gm_broker_dispute_phase phase);

#endif
