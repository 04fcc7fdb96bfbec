/* Says what a job does or waits for. */
#ifndef GM_BROKER_REPORT_STANDING_H
#define GM_BROKER_REPORT_STANDING_H

#include "roles/broker/state/state.h"

/* Counts the workers with a device that takes work. */
uint64_t gm_broker_workers_heard(const struct gm_broker *broker, uint64_t mono_ms);
/* Writes what the job does or waits for, as a sentence. Returns the same information as a bit set
   of reasons. */
uint64_t gm_broker_job_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                            uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);
/* Writes which rounds and sites a federated job has missed, or "" if there are none. */
void gm_broker_shortfall_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX]);

#endif
