/* Handles a worker's claim that the running step gives NaN or infinity. It ends the job only if a
   key that the buyer trusts confirms it, or a whole panel of randomly drawn keys does
   (devices/second_key.h). The claim of each key past probation is stored as a second run that stops
   before that step, so a finite result opens an ordinary dispute with it. Internal to this
   folder. */
#ifndef GM_BROKER_SEGMENT_DIVERGENCE_H
#define GM_BROKER_SEGMENT_DIVERGENCE_H

#include "roles/broker/state/state.h"

/* Records a delivered segment's claim that the step after its last one diverges. */
enum gm_status gm_broker_nan_claim_note(struct gm_broker *broker, struct gm_broker_job *job,
                                        const struct gm_broker_segment *segment) GM_MUST_USE;
/* Ends the job if the claim of NaN is confirmed, or if nobody has tested it for as long as a stage
   of a dispute may take. */
enum gm_status gm_broker_divergence_settle(struct gm_broker *broker,
                                           struct gm_broker_job *job) GM_MUST_USE;

#endif
