/* Whose word suffices for a step. Vouching spares a key the twin, probation and the replays that a
   job would wait for. It gives no other right, and the key is still audited. */
#ifndef GM_BROKER_STATE_VOUCH_H
#define GM_BROKER_STATE_VOUCH_H

#include "broker/state/state.h"

/* Whether the key is a trusted worker's, or the job's buyer or the operator vouches for it. */
bool gm_broker_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);
/* Whether a second key has to repeat all that this key computes for the job. */
bool gm_broker_needs_twin(const struct gm_broker *broker, const struct gm_broker_job *job,
                          const struct gm_key_public *key);
/* Whether the segment's steps stand on its worker's word. */
bool gm_broker_run_is_vouched(const struct gm_broker *broker, const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment);

#endif
