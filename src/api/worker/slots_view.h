/* What `top` and the worker's page show of each device. */
#ifndef GM_API_WORKER_SLOTS_VIEW_H
#define GM_API_WORKER_SLOTS_VIEW_H

#include "api/worker/owner.h"

/* Returns the field "slots" of a worker's status. `whole` is the order for the whole worker. */
json_t *gm_owner_slots_view(struct gm_owner *owner, const struct gm_limits_order *whole);

#endif
