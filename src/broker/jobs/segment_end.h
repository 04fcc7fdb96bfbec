/* How a segment ends: it is paid or void, and so is what depends on it. */
#ifndef GM_BROKER_JOBS_SEGMENT_END_H
#define GM_BROKER_JOBS_SEGMENT_END_H

#include "broker/state/state.h"

/* Two keys have signed different steps, and nothing proves which is right. */
enum gm_status gm_broker_segment_doubt(struct gm_broker *broker, struct gm_broker_job *job,
                                       const struct gm_broker_segment *segment,
                                       uint32_t agreed) GM_MUST_USE;
/* It computes no further step: those that it was allowed do not count as the job's work. */
void gm_broker_segment_unplan(const struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_segment *segment);
/* The replay's sides are told to finish. The one that is not `loser` is paid for its run; with a
   negative `loser` neither is. */
void gm_broker_dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_segment *replay, int loser);
/* The segment is gone after each of these three, and so are those that began from its state. */
enum gm_status gm_broker_segment_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment) GM_MUST_USE;
enum gm_status gm_broker_segment_void(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;
/* Void by its worker's doing. If an audit is unanswered, the key's trust is gone too. */
enum gm_status gm_broker_segment_lose(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;
/* The same of a delivered replay that has nothing to be compared with any more. */
enum gm_status gm_broker_replay_close(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *replay) GM_MUST_USE;
/* The verdict on an adopted segment that no replay will confirm. */
enum gm_status gm_broker_segment_unreplayed(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_segment *segment) GM_MUST_USE;
/* The job gives up what it has from this step on: delivered work is paid, and the rest is void. */
enum gm_status gm_broker_segments_close(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step) GM_MUST_USE;

#endif
