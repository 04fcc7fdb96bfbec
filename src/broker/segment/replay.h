/* Replays of segments by a second key, and the disputes of two that differ
   (docs/adr/0011-segments.md). Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_REPLAY_H
#define GM_BROKER_SEGMENT_REPLAY_H

#include "broker/state/state.h"

/* The segment waits for a replayer. */
bool gm_broker_replay_wanted(const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment);
/* The steps on which two runs from the same state agree. */
uint32_t gm_broker_agreed(const struct gm_broker_segment *a, const struct gm_broker_segment *b);
/* The replay of this segment whose dispute has ended without a proof; NULL: there is none. */
struct gm_broker_segment *gm_broker_contested(const struct gm_broker_job *job,
                                              const struct gm_broker_segment *segment);
/* If the key has yet to be given its side in the replay's dispute: its own run; else NULL. */
const struct gm_broker_segment *gm_broker_summoned(const struct gm_broker *broker,
                                                   const struct gm_broker_segment *replay,
                                                   const struct gm_key_public *key);
/* NULL: it has not begun, or has ended. */
struct gm_broker_segment *gm_broker_dispute_side(const struct gm_broker_job *job,
                                                 const struct gm_broker_segment *replay,
                                                 uint32_t side);

/* Takes the next decision about a replay that has passed its audits, or about a segment that waits
   for one, if a decision is due: *changed says so. Either may be gone afterwards. */
enum gm_status gm_broker_replay_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *replay, bool *changed) GM_MUST_USE;
enum gm_status gm_broker_unreplayed_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_segment *segment,
                                           bool *changed) GM_MUST_USE;
/* The verdict on an adopted segment that no replay will confirm. */
enum gm_status gm_broker_segment_unreplayed(struct gm_broker *broker, struct gm_broker_job *job,
                                            struct gm_broker_segment *segment) GM_MUST_USE;
/* The same of a delivered replay that has nothing to be compared with any more. */
enum gm_status gm_broker_replay_close(struct gm_broker *broker, struct gm_broker_job *job,
                                      struct gm_broker_segment *replay) GM_MUST_USE;
/* What a check found of the current query of a dispute's side; not a proof. */
enum gm_status gm_broker_round_checked(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *side,
                                       const struct gm_broker_checked *checked) GM_MUST_USE;
/* The replay's sides are told to finish. The one that is not `loser` is paid for its run; with a
   negative `loser` neither is. */
void gm_broker_dispute_end(struct gm_broker *broker, struct gm_broker_job *job,
                           struct gm_broker_segment *replay, int loser);

#endif
