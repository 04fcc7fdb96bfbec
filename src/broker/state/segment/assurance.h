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

#endif
