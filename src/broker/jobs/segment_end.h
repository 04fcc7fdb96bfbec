/* How a segment ends: it is paid or void, and so is what depends on it. */
#ifndef GM_BROKER_JOBS_SEGMENT_END_H
#define GM_BROKER_JOBS_SEGMENT_END_H

#include "broker/devices/failures.h"
#include "broker/state/state.h"

/* Another key has signed other steps, so the job computes these again. */
enum gm_status gm_broker_segment_doubt(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *segment) GM_MUST_USE;
/* It computes no further step: those that it was allowed do not count as the job's work. */
void gm_broker_segment_unplan(const struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_segment *segment);
/* The reruns are told to finish. The side that is not `loser` is paid for one of its own, unless
   neither has lost. */
enum gm_status gm_broker_dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *dispute,
                                     enum gm_broker_party loser) GM_MUST_USE;
/* The key's segment has come to nothing, and has cost the job time. */
void gm_broker_stall_note(struct gm_broker_job *job, const struct gm_key_public *key);

/* The segment is gone after each of these six, and so are those that began from its state. */
enum gm_status gm_broker_segment_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment) GM_MUST_USE;
enum gm_status gm_broker_segment_void(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;
/* Void by its worker's doing. If an audit is unanswered, the key's trust is gone too. */
enum gm_status gm_broker_segment_lose(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;
/* Loses the segment, and counts that as a failure of its slot. */
enum gm_status gm_broker_segment_fail(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      enum gm_broker_blame blame, const char *why) GM_MUST_USE;
/* The verdict on a delivered second run that has nothing to be compared with any more. */
enum gm_status gm_broker_second_close(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *second) GM_MUST_USE;
/* Pays for an adopted segment, whether a second run has confirmed it or not. */
enum gm_status gm_broker_segment_close(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *segment) GM_MUST_USE;
/* The job gives up what it has from this step on: delivered work is paid, and the rest is void.
   What outlives the job or survives its move stays (state/disputes.h). */
enum gm_status gm_broker_segments_close(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step) GM_MUST_USE;

#endif
