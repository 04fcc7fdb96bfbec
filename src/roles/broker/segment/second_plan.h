/* Decides which slot gets a second run of a segment (a twin or a replay), or a rerun for a dispute.
   Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_SECOND_PLAN_H
#define GM_BROKER_SEGMENT_SECOND_PLAN_H

#include "roles/broker/segment/plan.h"

/* These two offer the slot a second run of `segment`, or a rerun for the dispute that `run` is in.
   They return false if it gets none. The caller sets the plan's audit rate, unless the plan is
   untraced. */
bool gm_broker_second_run_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                                const struct gm_broker_segment *segment,
                                const struct gm_broker_parked *request,
                                struct gm_broker_segment_offer *out);
bool gm_broker_rerun_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_segment *run, const struct gm_broker_parked *request,
                           struct gm_broker_segment_offer *out);

/* Returns the time after which a second run is told to finish. */
uint64_t gm_broker_replay_ms_max(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *second);

#endif
