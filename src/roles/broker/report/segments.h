/* Status texts about a job's segments. Internal to this folder. */
#ifndef GM_BROKER_REPORT_SEGMENTS_H
#define GM_BROKER_REPORT_SEGMENTS_H

#include "roles/broker/state/state.h"

/* Writes the status of a job that runs in segments, or is about to. Returns false if the status has
   to come from the job's tasks instead. */
bool gm_broker_segments_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                             uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);
/* Appends why no second key is available to repeat the job's steps, if that is so. Returns true if
   the job waits for nothing else. */
bool gm_broker_second_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                             char out[static GM_WIRE_TEXT_MAX]);
/* Writes one sentence about a segment's progress, without naming its worker's key. */
void gm_broker_segment_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment, uint64_t mono_ms,
                            char out[static GM_WIRE_TEXT_MAX]);

#endif
