/* Keeps a large job with a tensor profile from GPUs that would emulate it, since one of them in
   either seat of a pair makes the job 25 to 60 times as slow.

   A device's tensor cores are its worker's own word. So where established keys are passed over, new
   keys of an open broker could take both seats just by claiming the right card. They then wait for
   an established key that has one, unless the buyer has agreed to them. */
#ifndef GM_BROKER_DEVICES_CORES_H
#define GM_BROKER_DEVICES_CORES_H

#include "roles/broker/state/state.h"

/* Whether the slot is a GPU whose tensor cores, if any, are not those of the profile. */
bool gm_broker_slot_emulates(const struct gm_broker_slot *slot, enum gm_profile profile);
/* Notes in the job's empty supply how many GPUs are passed over, and whether new keys wait. */
void gm_broker_cores_count(const struct gm_broker *broker, struct gm_broker_job *job);
/* Whether the slot gets no task of the job's profile, for either reason. `slot` may be NULL. */
bool gm_broker_cores_exclude(const struct gm_broker *broker, const struct gm_broker_job *job,
                             const struct gm_key_public *key, const struct gm_broker_slot *slot);
/* If the job lacks the right cards, says which, and returns true. */
bool gm_broker_cores_text(const struct gm_broker_job *job, char out[static GM_WIRE_TEXT_MAX]);

#endif
