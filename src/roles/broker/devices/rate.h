/* Estimates the throughput of a slot, which is one device of a key.

   Scheduling needs a device's speed, but a worker can claim any figure. The broker has three
   sources: the benchmark that the worker claims, the rate that it has proven in a timed challenge,
   and the rate that it has shown on real tasks. Rates are in FLOP/s under one numeric profile, and
   0 always means unknown. */
#ifndef GM_BROKER_DEVICES_RATE_H
#define GM_BROKER_DEVICES_RATE_H

#include "roles/broker/state/state.h"

/* Returns the field of the worker's record with the rate that the slot has shown on real tasks
   under this profile. */
uint64_t *gm_broker_shown(struct gm_broker_worker *worker, uint32_t slot, enum gm_profile profile);
/* Whether the slot has tensor cores, or the speed of a GPU. */
bool gm_broker_slot_is_gpu(const struct gm_broker_slot *slot);
/* Returns the rate that the worker's benchmark claims, scaled to the profile. For bitwise
   reproducible profiles, the rate proven in a timed challenge caps it. */
uint64_t gm_broker_rate_claimed(const struct gm_broker *broker, const struct gm_key_public *key,
                                uint32_t slot, enum gm_profile profile);
/* Returns the rate to plan with. That is the lower of the shown and claimed rates that are known,
   because a restarted worker may have another device in the slot. For tensor profiles and int8 a
   shown rate always wins, and until there is one, int8 counts half its claim. The private profile
   has no rate. */
uint64_t gm_broker_rate(const struct gm_broker *broker, const struct gm_key_public *key,
                        uint32_t slot, enum gm_profile profile);

#endif
