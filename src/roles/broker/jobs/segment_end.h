/* Ends segments. A segment is either paid or voided, and so are the runs that depend on it. */
#ifndef GM_BROKER_JOBS_SEGMENT_END_H
#define GM_BROKER_JOBS_SEGMENT_END_H

#include "roles/broker/devices/failures.h"
#include "roles/broker/state/state.h"

/* Has the job compute the segment's steps again, because another key has signed different results
   for them. */
enum gm_status gm_broker_segment_mark_doubtful(struct gm_broker *broker, struct gm_broker_job *job,
                                               struct gm_broker_segment *segment) GM_MUST_USE;
/* Refunds to the job's fair share the steps that the segment was allowed but will not compute. */
void gm_broker_unused_steps_refund(const struct gm_broker *broker, struct gm_broker_job *job,
                                   const struct gm_broker_segment *segment);
/* Ends a dispute and tells its reruns to finish. The winner is paid for one rerun; if `loser` is
   neither side, nobody is. */
enum gm_status gm_broker_dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *dispute,
                                     enum gm_broker_party loser) GM_MUST_USE;
/* Records that the key's segment has failed and delayed the job. */
void gm_broker_job_stall_record(struct gm_broker_job *job, const struct gm_key_public *key);

/* Each of the next six functions frees the segment, and voiding it also voids the segments that
   began from its state. */
enum gm_status gm_broker_segment_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment) GM_MUST_USE;
enum gm_status gm_broker_segment_void(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;
/* Voids a segment through its worker's fault. If an audit is unanswered, the key loses its trust
   too. */
enum gm_status gm_broker_segment_void_blamed(struct gm_broker *broker,
                                             struct gm_broker_segment *segment,
                                             const char *why) GM_MUST_USE;
/* Like gm_broker_segment_void_blamed, but it also counts as a failure of the slot, which may make
   it back off. */
enum gm_status gm_broker_segment_fail(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      enum gm_broker_blame blame, const char *why) GM_MUST_USE;
/* Pays or voids a delivered second run that has nothing left to be compared with. */
enum gm_status gm_broker_second_run_close(struct gm_broker *broker, struct gm_broker_job *job,
                                          struct gm_broker_segment *second) GM_MUST_USE;
/* Pays for a segment that the job has continued from, whether a second run has confirmed it or
   not. */
enum gm_status gm_broker_segment_close(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *segment) GM_MUST_USE;
/* Ends the job's segments from `step` on: delivered work is paid, and the rest is void. Runs that
   outlive the job or its move to another step stay (state/disputes.h). */
enum gm_status gm_broker_segments_close(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step) GM_MUST_USE;

#endif
