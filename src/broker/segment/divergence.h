/* A worker's claim that the running step gives NaN or infinity. It ends the job only if a trusted
   worker, the key that the buyer has named, or a drawn and established key confirms it. Internal to
   this folder. */
#ifndef GM_BROKER_SEGMENT_DIVERGENCE_H
#define GM_BROKER_SEGMENT_DIVERGENCE_H

#include "broker/state/state.h"

/* `step` is the running one, or the first of a replica. */
void gm_broker_claim_note(const struct gm_broker *broker, struct gm_broker_job *job,
                          const struct gm_key_public *key, uint32_t step);
/* Ends the job, if the claim is confirmed or nobody has tested it for as long as a dispute's round
   may take. */
enum gm_status gm_broker_divergence_settle(struct gm_broker *broker,
                                           struct gm_broker_job *job) GM_MUST_USE;

#endif
