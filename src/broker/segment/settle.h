/* How segments end: the job goes on from their state, and they are paid or void. Internal to this
   folder. */
#ifndef GM_BROKER_SEGMENT_SETTLE_H
#define GM_BROKER_SEGMENT_SETTLE_H

#include "broker/state/state.h"

/* Takes all decisions that are due about a running job's segments. It may end the job. */
enum gm_status gm_broker_segments_settle(struct gm_broker *broker,
                                         struct gm_broker_job *job) GM_MUST_USE;
enum gm_status gm_broker_segments_tick(struct gm_broker *broker) GM_MUST_USE;
/* The job gives up what it has from this step on: delivered work is paid, and the rest is void. */
enum gm_status gm_broker_segments_close(struct gm_broker *broker, struct gm_broker_job *job,
                                        uint32_t step) GM_MUST_USE;

/* The segment is gone after each of these three, and so are those that began from its state. */
enum gm_status gm_broker_segment_pay(struct gm_broker *broker, struct gm_broker_job *job,
                                     struct gm_broker_segment *segment) GM_MUST_USE;
enum gm_status gm_broker_segment_void(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;
/* Void by its worker's doing. If an audit is unanswered, the key's trust is gone too. */
enum gm_status gm_broker_segment_lose(struct gm_broker *broker, struct gm_broker_segment *segment,
                                      const char *why) GM_MUST_USE;

/* It computes no further step: those that it was allowed do not count as the job's work. */
void gm_broker_segment_unplan(const struct gm_broker *broker, struct gm_broker_job *job,
                              const struct gm_broker_segment *segment);
/* Takes one token from the front of COMMIT's `results`. */
enum gm_status gm_broker_result_next(struct gm_bytes *results, struct gm_bytes *token,
                                     struct gm_error *err) GM_MUST_USE;

#endif
