/* What devices have proven of themselves. */
#ifndef GM_BROKER_STATE_PROVEN_H
#define GM_BROKER_STATE_PROVEN_H

#include "roles/broker/state/devices.h"

/* What the device proved last; NULL: nothing. `worker` may be NULL. */
const struct gm_broker_proven *gm_broker_proven_find(const struct gm_broker_worker *worker,
                                                     const uint8_t device[static GM_ID_BYTES]);
/* The same to write to: one that is new takes the place of the oldest if need be. */
struct gm_broker_proven *gm_broker_proven_place(struct gm_broker_worker *worker,
                                                const uint8_t device[static GM_ID_BYTES]);

/* Records a rate in f32. `name` is that of the device, or NULL if the broker does not know it. */
void gm_broker_proven_renew(struct gm_broker_proven *proven, uint64_t flops_per_s,
                            const char *name);
/* Ties a proof to the name of its slot, unless it has a name already. `bench --prove` tells no
   name, and earlier releases stored none, so such a proof takes the first one that the broker
   hears. */
void gm_broker_proven_name(struct gm_broker *broker, const struct gm_broker_peer *peer,
                           const struct gm_broker_slot *slot);
/* A proof lapses while its device has another name, or claims less than a third of it. Only reports
   ask this. The scheduler still caps claims by a lapsed proof and challenges its device again, so
   nobody gains by letting a proof lapse. */
bool gm_broker_proven_holds(const struct gm_broker_proven *proven,
                            const struct gm_broker_description *said);
/* Adds up the rates and the memory of a key's proofs, without those that are known to have lapsed.
 */
struct gm_broker_proven gm_broker_proven_total(const struct gm_broker *broker,
                                               const struct gm_broker_worker *worker);

#endif
