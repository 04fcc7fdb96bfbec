/* What becomes of the segments that run a DiLoCo job's replicas and evaluations
   (docs/internals/diloco.md). Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_DILOCO_SETTLE_H
#define GM_BROKER_SEGMENT_DILOCO_SETTLE_H

#include "roles/broker/state/state.h"

/* Accepts a complete segment that has passed its audits as its task's result. Any other run of that
   task becomes its replay. */
enum gm_status gm_broker_diloco_result_accept(struct gm_broker *broker, struct gm_broker_job *job,
                                              struct gm_broker_segment *segment) GM_MUST_USE;
/* Settles and frees a segment that has passed its audits, but ended before its task was
   complete. */
enum gm_status gm_broker_diloco_partial_run_close(struct gm_broker *broker,
                                                  struct gm_broker_job *job,
                                                  struct gm_broker_segment *segment) GM_MUST_USE;

#endif
