/* Replays of segments by a second key, and the disputes of two that differ
   (docs/adr/0011-segments.md). Internal to this folder. */
#ifndef GM_BROKER_SEGMENT_REPLAY_H
#define GM_BROKER_SEGMENT_REPLAY_H

#include "broker/state/state.h"

/* Takes the next decision about a replay that has passed its audits, or about a segment that waits
   for one, if a decision is due: *changed says so. Either may be gone afterwards. */
enum gm_status gm_broker_replay_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *replay, bool *changed) GM_MUST_USE;
enum gm_status gm_broker_unreplayed_settle(struct gm_broker *broker, struct gm_broker_job *job,
                                           struct gm_broker_segment *segment,
                                           bool *changed) GM_MUST_USE;
/* What a check found of the current query of a dispute's side; not a proof. */
enum gm_status gm_broker_round_checked(struct gm_broker *broker, struct gm_broker_job *job,
                                       struct gm_broker_segment *side,
                                       const struct gm_broker_checked *checked) GM_MUST_USE;

#endif
