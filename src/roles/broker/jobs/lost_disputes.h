/* Handles disputes between two workers whose commits a restore or failover has lost
   (docs/internals/segments.md#lost-disputes). The broker can no longer decide them by recomputing
   one tile. So the contested steps are computed again, and that result decides who is paid. The
   operator pays, as for all lost work. */
#ifndef GM_BROKER_JOBS_LOST_DISPUTES_H
#define GM_BROKER_JOBS_LOST_DISPUTES_H

#include "roles/broker/state/state.h"

/* Reconciles the stored runs with the ledger's records of disputes, before a loaded broker's first
   event. */
enum gm_status gm_broker_disputes_reconcile(struct gm_broker *broker) GM_MUST_USE;
/* Whether the segment recomputes a step that would decide a dispute which was lost in a restore. */
bool gm_broker_decides_lost_dispute(const struct gm_broker *broker,
                                    const struct gm_broker_segment *segment);
/* Decides the lost disputes about this segment's steps. Call it once a trusted worker has computed
   the segment, or a second key has confirmed it. */
enum gm_status gm_broker_lost_disputes_judge(struct gm_broker *broker,
                                             const struct gm_broker_segment *segment) GM_MUST_USE;
/* Ends the lost disputes that no recheck will decide, and pays what is owed as far as the
   operator's account covers it. */
enum gm_status gm_broker_lost_disputes_tick(struct gm_broker *broker) GM_MUST_USE;

#endif
