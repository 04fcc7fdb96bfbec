/* Fed jobs, whose buyer supplies each step's data (its feed) while they run (job/feed.h). This file
   accepts feeds, gives each run the input for its next step, and decides which generated answers
   count. docs/internals/segments.md has the rules. */
#ifndef GM_BROKER_SEGMENT_FEED_H
#define GM_BROKER_SEGMENT_FEED_H

#include "roles/broker/state/segment/feeds.h"

enum gm_status gm_broker_feed(struct gm_broker *broker, const struct gm_msg_feed *feed) GM_MUST_USE;
enum gm_status gm_broker_feed_halt(struct gm_broker *broker,
                                   const struct gm_msg_feed_halt *halt) GM_MUST_USE;
enum gm_status gm_broker_feeds_ask(struct gm_broker *broker,
                                   const struct gm_msg_feeds_ask *ask) GM_MUST_USE;

/* Whether the job has the input for a segment that follows `tip`, or that begins at the job's step
   if `tip` is NULL. It is always true for a job that is not fed. */
bool gm_broker_feed_is_ready(const struct gm_broker_job *job, const struct gm_broker_segment *tip);
/* Gives a live segment its next input if there is one, and tells it to finish if none will come. */
void gm_broker_next_feed_assign(struct gm_broker *broker, struct gm_broker_job *job,
                                struct gm_broker_segment *segment);
/* Whether a newly committed step has used the input that the segment was given for it. */
bool gm_broker_feed_was_read(const struct gm_broker_segment *segment,
                             const struct gm_step_fed *fed);
/* Adds up the time that a live segment has waited for its buyer's next feed, and returns whether
   that is too long. */
bool gm_broker_feed_is_overdue(const struct gm_broker *broker, const struct gm_broker_job *job,
                               struct gm_broker_segment *segment);

/* Records the blob with the generated answers that a training segment has committed to for
   `step`. */
void gm_broker_step_answers_record(struct gm_broker_job *job, struct gm_broker_segment *segment,
                                   uint32_t step, const struct gm_hash *blob);
/* Whether the segment repeats steps that the job had already adopted with the same feeds and
   answers. It is always true for a job that is not fed. */
bool gm_broker_feeds_match_accepted(const struct gm_broker_job *job,
                                    const struct gm_broker_segment *segment);
/* Makes the answers of a segment that the job has just adopted the recorded ones. */
enum gm_status gm_broker_feed_answers_accept(struct gm_broker *broker, struct gm_broker_job *job,
                                             const struct gm_broker_segment *segment) GM_MUST_USE;
/* Gives up the steps whose feeds gm_broker_feed_answers_accept has dropped. It may free any segment
   of the job. */
enum gm_status gm_broker_unfed_steps_cut(struct gm_broker *broker,
                                         struct gm_broker_job *job) GM_MUST_USE;
/* Returns the probability of a replay, in millionths, at which faking generated tokens no longer
   pays. */
uint32_t gm_broker_tokens_replay_ppm(const struct gm_broker_job *job,
                                     const struct gm_broker_segment *segment);

#endif
