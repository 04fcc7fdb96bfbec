/* How long the broker waits for a segment's worker. Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_DEADLINE_H
#define GM_BROKER_SEGMENT_DEADLINE_H

#include "roles/broker/state/state.h"

/* Returns the time that the slot needs to upload `bytes`. An uplink that has not been measured
   counts as a home connection. */
double gm_broker_segment_upload_ms(const struct gm_broker *broker, const struct gm_key_public *key,
                                   uint32_t slot, uint64_t bytes);
/* Extends the deadline of a segment that has shown progress, by as long as its next commit or
   upload may take. */
void gm_broker_segment_deadline_extend(const struct gm_broker *broker,
                                       const struct gm_broker_job *job,
                                       struct gm_broker_segment *segment);
/* Whether a new key's segment is taking too long, while a key with verified work could run its
   steps. */
bool gm_broker_segment_late(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment);

#endif
