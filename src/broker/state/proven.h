/* What devices have proven of themselves. */
#ifndef GM_BROKER_STATE_PROVEN_H
#define GM_BROKER_STATE_PROVEN_H

#include "broker/state/state.h"

/* What the device proved last; NULL: nothing. `worker` may be NULL. */
const struct gm_broker_proven *gm_broker_proven_find(const struct gm_broker_worker *worker,
                                                     const uint8_t device[static GM_ID_BYTES]);
/* The same to write to: one that is new takes the place of the oldest if need be. */
struct gm_broker_proven *gm_broker_proven_place(struct gm_broker_worker *worker,
                                                const uint8_t device[static GM_ID_BYTES]);

#endif
