/* When one twin is banned, the other still stands for their steps. It is their *witness*: a recheck
   in segments then needs only one more run, by a drawn key of another owner, unless that gives
   other states (docs/internals/segments.md#twins). */
#ifndef GM_BROKER_STATE_WITNESS_H
#define GM_BROKER_STATE_WITNESS_H

#include "roles/broker/state/state.h"

/* Returns a key in good standing that has computed or repeated all of the recorded step, or
   zeros. */
struct gm_key_public gm_broker_step_witness(const struct gm_broker *broker,
                                            const struct gm_broker_job *job, uint32_t step);
/* Returns that key only if the job's running recheck may rely on it. */
struct gm_key_public gm_broker_witness(const struct gm_broker *broker,
                                       const struct gm_broker_job *job, uint32_t step);
/* Returns how many doubtful steps have a witness. */
uint32_t gm_broker_witnessed_step_count(const struct gm_broker *broker,
                                        const struct gm_broker_job *job);
/* Whether the segment began without a twin, and a witness of another owner has its state after this
   step. */
bool gm_broker_step_matches_witness(const struct gm_broker *broker, const struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment, uint32_t step);
/* Whether that holds for all of its steps. */
bool gm_broker_segment_matches_witness(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       const struct gm_broker_segment *segment);

#endif
