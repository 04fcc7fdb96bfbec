/* Decides what happens when a second run of a segment (a twin or a replay) is delivered, or none
   comes (docs/internals/segments.md). Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_REPLAY_H
#define GM_BROKER_SEGMENT_REPLAY_H

#include "roles/broker/state/state.h"

/* These two take the next decision about a delivered second run, or about an adopted segment, and
   set *changed if one was due. Any run of the job may have been freed afterwards. */
enum gm_status gm_broker_second_run_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_segment *second,
                                           bool *changed) GM_MUST_USE;
enum gm_status gm_broker_adopted_segment_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                                struct gm_broker_segment *segment,
                                                bool *changed) GM_MUST_USE;

#endif
