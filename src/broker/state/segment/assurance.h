/* What a job's record of evidence amounts to under today's bans. Every report about how a job was
   checked takes its numbers from here (SECURITY.md, the fifth invariant). */
#ifndef GM_BROKER_STATE_SEGMENT_ASSURANCE_H
#define GM_BROKER_STATE_SEGMENT_ASSURANCE_H

#include "broker/state/state.h"
#include "message/assurance.h"

struct gm_assurance gm_broker_assurance(const struct gm_broker *broker,
                                        const struct gm_broker_job *job);
/* Whether it counts this step among those that trusted workers have computed or repeated. */
bool gm_broker_step_is_trusted(const struct gm_broker *broker, const struct gm_broker_job *job,
                               uint32_t step);

/* These are the sets of a block's steps that gm_broker_assurance counts. */
struct gm_broker_assured {
    uint64_t here;  /* stored, and computed at this broker */
    uint64_t sound; /* of those, neither single nor doubtful */
    uint64_t trusted, confirmed;
};
struct gm_broker_assured gm_broker_block_assured(const struct gm_broker *broker,
                                                 const struct gm_broker_job *job,
                                                 const struct gm_broker_provenance *block);

#endif
