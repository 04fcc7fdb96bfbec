/* Disputes whose commits a restore or failover has lost (docs/internals/segments.md#lost-disputes).
   No tile can decide them any more. So the contested steps become doubtful, and the run that
   computes them again decides who is paid. The operator pays, as for all lost work. */
#ifndef GM_BROKER_JOBS_LOST_DISPUTES_H
#define GM_BROKER_JOBS_LOST_DISPUTES_H

#include "broker/state/state.h"

/* Brings runs and records in line with each other, before a loaded broker's first event. */
enum gm_status gm_broker_disputes_reconcile(struct gm_broker *broker) GM_MUST_USE;
/* Whether a lost dispute waits for one of this segment's steps. */
bool gm_broker_lost_dispute_awaits(const struct gm_broker *broker,
                                   const struct gm_broker_segment *segment);
/* A trusted worker has computed the segment, or a second key has confirmed it. */
enum gm_status gm_broker_lost_disputes_judge(struct gm_broker *broker,
                                             const struct gm_broker_segment *segment) GM_MUST_USE;
/* Ends those that no recheck will decide, and pays as far as the operator's account goes. */
enum gm_status gm_broker_lost_disputes_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
