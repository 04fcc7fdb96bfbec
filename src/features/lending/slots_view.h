/* Builds the per-device status that `gradmill top` and the worker's web page show. */
#ifndef GM_LENDING_SLOTS_VIEW_H
#define GM_LENDING_SLOTS_VIEW_H

#include "features/lending/owner.h"

/* Returns the field "slots" of a worker's status, with an entry for each device. `whole` is what
   the owner's limits have decided for the whole worker. */
json_t *gm_owner_slots_view(struct gm_owner *owner, const struct gm_limits_order *whole,
                            const char *currency);
/* Returns a JSON array of warnings, each of which names a device and its problem. A device that is
   merely closed is listed only if `with_closed` is set. */
json_t *gm_owner_slots_warnings(struct gm_owner *owner, bool with_closed);

#endif
