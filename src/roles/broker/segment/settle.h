/* Adopts delivered segments, so that the job goes on from their state, and decides when they end.
 */
#ifndef GM_BROKER_SEGMENT_SETTLE_H
#define GM_BROKER_SEGMENT_SETTLE_H

#include "roles/broker/state/state.h"

/* Takes all decisions that are due about a running job's segments. It may end the job. */
enum gm_status gm_broker_segments_settle(struct gm_broker *broker,
                                         struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_segments_tick(struct gm_broker *broker) GM_MUST_USE;

/* Takes one token from the front of COMMIT's `results`. */
enum gm_status gm_broker_result_next(struct gm_bytes *results, struct gm_bytes *token,
                                     struct gm_error *err) GM_MUST_USE;

#endif
