/* A worker's claim that the running step gives NaN or infinity. It ends the job only if a key that
   the buyer trusts confirms it, or the whole panel of drawn keys does (devices/second_key.h). Each
   established key's claim is kept as a second run that stops before that step, so a finite result
   opens an ordinary dispute with it. Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_DIVERGENCE_H
#define GM_BROKER_SEGMENT_DIVERGENCE_H

#include "broker/state/state.h"

/* The delivered segment says that the step after its last one diverges. */
enum gm_status gm_broker_claim_note(struct gm_broker *broker, struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment) GM_MUST_USE;
/* Ends the job, if the claim is confirmed or nobody has tested it for as long as a dispute's round
   may take. */
enum gm_status gm_broker_divergence_settle(struct gm_broker *broker,
                                           struct gm_broker_job *job) GM_MUST_USE;

#endif
