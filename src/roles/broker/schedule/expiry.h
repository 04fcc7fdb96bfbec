/* Ends leases whose time is over, and forgets the oldest of those that have ended. */
#ifndef GM_BROKER_SCHEDULE_EXPIRY_H
#define GM_BROKER_SCHEDULE_EXPIRY_H

#include "roles/broker/state/state.h"

/* Ends leases whose time is over, forgets the oldest ended ones. */
enum gm_status gm_broker_leases_tick(struct gm_broker *broker) GM_MUST_USE;
/* Ends a lease whose deadline has passed, or whose worker sends no heartbeats. */
enum gm_status gm_broker_lease_expire(struct gm_broker *broker,
                                      struct gm_broker_lease *lease) GM_MUST_USE;

#endif
