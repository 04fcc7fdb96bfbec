/* The phases of a run and of a dispute. docs/internals/segments.md draws both. A run may become
   void in any phase, and is paid only from DELIVERED on; either way it is then removed. */
#ifndef GM_BROKER_STATE_SEGMENT_PHASE_H
#define GM_BROKER_STATE_SEGMENT_PHASE_H

#include "broker/state/segment/segments.h"

enum gm_broker_run_phase gm_broker_run_phase(const struct gm_broker_job *job,
                                             const struct gm_broker_segment *run);
/* Asserts that one event can lead from the run's last stored phase to its present one. */
void gm_broker_run_phase_store(const struct gm_broker_job *job, struct gm_broker_segment *run);

/* Whether the run is the challenger in a dispute. */
static inline bool gm_broker_disputes(const struct gm_broker_segment *run)
{
    return run->dispute.phase != GM_BROKER_DISPUTE_NONE;
}

/* Asserts that this phase can follow the present one. */
void gm_broker_dispute_enter(struct gm_broker_segment *challenger,
                             enum gm_broker_dispute_phase phase);

#endif
