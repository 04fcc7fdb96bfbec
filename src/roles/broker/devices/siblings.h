/* Chooses among the devices of one key.

   Some work is bound to a key: a twin, a replay, a dispute's rerun, the test of a claim of NaN, or
   a site's shard. No faster key can take it over, so it must not go to the CPU that a worker offers
   beside its GPU. A slot leaves such work to a sibling that is far faster, even while that sibling
   is busy. The fastest slot that fits the job always qualifies, so the work is never stranded. */
#ifndef GM_BROKER_DEVICES_SIBLINGS_H
#define GM_BROKER_DEVICES_SIBLINGS_H

#include "roles/broker/state/state.h"

/* Whether the slot can compute for the job, in the mode in which the job runs now. */
bool gm_broker_slot_can_run(const struct gm_broker *broker, const struct gm_broker_job *job,
                            const struct gm_broker_parked *request);
/* Whether no other connected slot of the key can run the job far faster than this one. */
bool gm_broker_slot_keeps_up(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_broker_parked *request);

#endif
