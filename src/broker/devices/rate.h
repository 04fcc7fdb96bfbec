/* How fast a slot computes, as it claims and as it has shown. */
#ifndef GM_BROKER_DEVICES_RATE_H
#define GM_BROKER_DEVICES_RATE_H

#include "broker/state/state.h"

/* Where it stands what the slot has shown under this profile; 0: nothing yet. */
uint64_t *gm_broker_shown(struct gm_broker_worker *worker, uint32_t slot, enum gm_profile profile);
/* What the slot claims, or has proven if that is less; 0: unknown. */
uint64_t gm_broker_rate_claimed(const struct gm_broker *broker, const struct gm_key_public *key,
                                uint32_t slot, enum gm_profile profile);
/* What the slot has shown under this profile, in floating-point operations per second; what it
   claims, or has proven, when that is less: a slot may have another device since its worker was
   started anew. 0: unknown. */
uint64_t gm_broker_rate(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint32_t slot, enum gm_profile profile);

#endif
