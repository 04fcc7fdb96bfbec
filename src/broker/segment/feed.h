/* Fed jobs (job/feed.h): what their buyers append, what each run is given for its next step, and
   which answers stand. docs/internals/segments.md has the rules. */
#ifndef GM_BROKER_SEGMENT_FEED_H
#define GM_BROKER_SEGMENT_FEED_H

#include "broker/state/segment/feeds.h"

enum gm_status gm_broker_feed(struct gm_broker *broker, const struct gm_msg_feed *feed) GM_MUST_USE;
enum gm_status gm_broker_feed_halt(struct gm_broker *broker,
                                   const struct gm_msg_feed_halt *halt) GM_MUST_USE;
enum gm_status gm_broker_feeds_ask(struct gm_broker *broker,
                                   const struct gm_msg_feeds_ask *ask) GM_MUST_USE;

/* Whether the job has the feed for a segment after `tip`, or without one at its step. True unless
   it is fed. */
bool gm_broker_feed_is_ready(const struct gm_broker_job *job, const struct gm_broker_segment *tip);
/* Gives a live segment its next input if there is one, and tells it to finish if none will come. */
void gm_broker_feed_offer(struct gm_broker *broker, struct gm_broker_job *job,
                          struct gm_broker_segment *segment);
/* Whether a new step has read what the segment was given for it. */
bool gm_broker_feed_was_read(const struct gm_broker_segment *segment,
                             const struct gm_step_fed *fed);
/* Counts a live segment's waiting for its buyer up to now, and says whether that is too long. */
bool gm_broker_feed_is_overdue(const struct gm_broker *broker, const struct gm_broker_job *job,
                               struct gm_broker_segment *segment);

/* The blob has the answers that a training segment has committed to. */
void gm_broker_answers_note(struct gm_broker_job *job, struct gm_broker_segment *segment,
                            uint32_t step, const struct gm_hash *blob);
/* Whether the job has gone on from the same feeds and answers before. True unless it is fed. */
bool gm_broker_feeds_repeated(const struct gm_broker_job *job,
                              const struct gm_broker_segment *segment);
/* The job has just gone on from the segment, whose answers now stand. */
enum gm_status gm_broker_feeds_adopt(struct gm_broker *broker, struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment) GM_MUST_USE;
/* Gives up the steps whose feeds that has dropped. It may free any segment of the job. */
enum gm_status gm_broker_unfed_steps_cut(struct gm_broker *broker,
                                         struct gm_broker_job *job) GM_MUST_USE;
/* The chance of a replay that takes the gain out of false tokens, in millionths. */
uint32_t gm_broker_tokens_replay_ppm(const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment);

#endif
