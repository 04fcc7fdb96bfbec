/* What becomes of the segments that run a DiLoCo job's replicas and evaluations
   (docs/internals/diloco.md). Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_DILOCO_SETTLE_H
#define GM_BROKER_SEGMENT_DILOCO_SETTLE_H

#include "broker/state/state.h"

/* The segment is whole and has passed its audits: its task is done, and another run of that task
   becomes its replay. */
enum gm_status gm_broker_diloco_adopt(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment) GM_MUST_USE;
/* It has passed its audits, but ends before its task does. It is gone afterwards. */
enum gm_status gm_broker_diloco_unfinished(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_segment *segment) GM_MUST_USE;

#endif
