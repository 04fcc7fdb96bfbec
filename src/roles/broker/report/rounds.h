/* Status texts about the rounds of a DiLoCo job. They count rounds and replicas from 1. Internal to
   this folder. */
#ifndef GM_BROKER_REPORT_ROUNDS_H
#define GM_BROKER_REPORT_ROUNDS_H

#include "roles/broker/state/segment/unit.h"
#include "roles/broker/state/state.h"

/* Writes how far the running round is, or what it waits for. Returns whether it waits for a
   worker. */
bool gm_broker_round_text(const struct gm_broker *broker, const struct gm_broker_job *job,
                          uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);

/* Continues the text "waits for a worker" with what a device needs for the job's segments, and why
   the connected ones get none. */
void gm_broker_device_needs_append(const struct gm_broker *broker, const struct gm_broker_job *job,
                                   uint64_t mono_ms, char out[static GM_WIRE_TEXT_MAX]);

/* Returns a task's name, such as "replica 2 of round 3", "the outer step of round 3" or "the
   evaluation after round 3". */
const char *gm_broker_round_task_text(const struct gm_broker_job *job, struct gm_task_id task,
                                      char out[static GM_BROKER_SEGMENT_NAME_SIZE]);

#endif
