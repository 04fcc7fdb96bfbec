/* Which twin, replay or rerun a slot gets. Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_SECOND_PLAN_H
#define GM_BROKER_SEGMENT_SECOND_PLAN_H

#include "broker/segment/plan.h"

/* A second run of this segment, and a rerun for the dispute that this run is in; false: the slot
   gets none. The plan's share of audits is left to the caller, unless it is untraced. */
bool gm_broker_second_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                            const struct gm_broker_segment *segment,
                            const struct gm_broker_parked *request,
                            struct gm_broker_segment_offer *out);
bool gm_broker_rerun_offer(const struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_segment *run, const struct gm_broker_parked *request,
                           struct gm_broker_segment_offer *out);
/* Whether the slot's worker can leave the trace out. */
bool gm_broker_knows_twins(const struct gm_broker *broker, const struct gm_broker_parked *request);

/* Returns the time after which a second run is told to finish. */
uint64_t gm_broker_replay_ms_max(const struct gm_broker *broker, const struct gm_broker_job *job,
                                 const struct gm_broker_segment *second);

#endif
