/* Summarizes how well a job's steps were verified, given the current bans. Every report about a
   job's verification takes its numbers from here (SECURITY.md, the fifth invariant). */
#ifndef GM_BROKER_STATE_SEGMENT_ASSURANCE_H
#define GM_BROKER_STATE_SEGMENT_ASSURANCE_H

#include "networking/message/assurance.h"
#include "roles/broker/state/state.h"

struct gm_assurance gm_broker_assurance(const struct gm_broker *broker,
                                        const struct gm_broker_job *job);
/* Returns whether gm_broker_assurance counts this step among those that trusted workers have
   computed or repeated. */
bool gm_broker_step_is_trusted(const struct gm_broker *broker, const struct gm_broker_job *job,
                               uint32_t step);

/* The bit sets over a block of 64 training steps that gm_broker_assurance counts. */
struct gm_broker_assured {
    uint64_t here; /* Steps that were computed at this broker and whose result is stored. */
    /* The steps of `here` that are not suspect, and do not rest on one untrusted worker alone. */
    uint64_t sound;
    uint64_t trusted, confirmed, vouched;
};
struct gm_broker_assured gm_broker_block_verified_steps(const struct gm_broker *broker,
                                                        const struct gm_broker_job *job,
                                                        const struct gm_broker_provenance *block);
/* Returns the first step that gm_broker_assurance counts as doubtful, or else the job's newest. */
uint32_t gm_broker_first_doubtful_step(const struct gm_broker *broker,
                                       const struct gm_broker_job *job);

/* Returns the first step that a job with twins withholds, since it rests on one key that nobody
   vouches for, or else the job's newest. Doubtful steps are left to the buyer's choice. */
uint32_t gm_broker_first_withheld_step(const struct gm_broker *broker,
                                       const struct gm_broker_job *job);
/* Returns the step of the newest kept state that depends on no withheld step. */
uint32_t gm_broker_delivered_step(const struct gm_broker *broker, const struct gm_broker_job *job);

#endif
