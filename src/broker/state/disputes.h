/* Questions about the replays of a segment, and about their disputes. */
#ifndef GM_BROKER_STATE_DISPUTES_H
#define GM_BROKER_STATE_DISPUTES_H

#include "broker/state/state.h"

/* The first step in which two runs differ, as the job file counts. */
uint32_t gm_broker_differing_step(const struct gm_broker_job *job,
                                  const struct gm_broker_segment *run, uint32_t agreed);
/* The replay of this segment whose dispute has ended without a proof; NULL: there is none. */
struct gm_broker_segment *gm_broker_undecided_replay(const struct gm_broker_job *job,
                                                     const struct gm_broker_segment *segment);
/* The segment waits for a replayer. */
bool gm_broker_replay_wanted(const struct gm_broker_job *job,
                             const struct gm_broker_segment *segment);
/* The steps on which two runs from the same state agree. */
uint32_t gm_broker_agreed(const struct gm_broker_segment *a, const struct gm_broker_segment *b);
/* If the key has yet to be given its side in the replay's dispute: its own run; else NULL. */
const struct gm_broker_segment *gm_broker_dispute_side_due(const struct gm_broker *broker,
                                                           const struct gm_broker_segment *replay,
                                                           const struct gm_key_public *key);
/* NULL: it has not begun, or has ended. */
struct gm_broker_segment *gm_broker_dispute_side(const struct gm_broker_job *job,
                                                 const struct gm_broker_segment *replay,
                                                 uint32_t side);

#endif
