/* What people are told about a job's segments. Internal to this folder. */
#ifndef GM_BROKER_REPORT_SEGMENTS_H
#define GM_BROKER_REPORT_SEGMENTS_H

#include "broker/state/state.h"

/* What a job waits for that has segments, or is to have one; false: its tasks say that. */
bool gm_broker_segments_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                             uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);
/* Says why the job lacks its second key, if it does. True: it waits for nothing else. */
bool gm_broker_second_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                             char out[static GM_WIRE_TEXT_MAX]);
/* One sentence about a segment, without its key. */
void gm_broker_segment_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_segment *segment, uint64_t mono_ms,
                            char out[static GM_WIRE_TEXT_MAX]);

#endif
