/* How long the broker waits for a segment's worker. Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_DEADLINE_H
#define GM_BROKER_SEGMENT_DEADLINE_H

#include "broker/state/state.h"

/* An uplink that has not been measured counts as a home connection's. */
double gm_broker_segment_upload_ms(const struct gm_broker *broker, const struct gm_key_public *key,
                                   uint32_t slot, uint64_t bytes);
/* The segment has shown progress: its deadline is as far ahead as its next sign may take. */
void gm_broker_segment_extend(const struct gm_broker *broker, const struct gm_broker_job *job,
                              struct gm_broker_segment *segment);
/* A new key's segment that takes too long, while a key with verified work could run its steps. */
bool gm_broker_segment_late(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment);

#endif
