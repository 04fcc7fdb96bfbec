/* Turns a picked task into a lease, with its deadline and its price. */
#ifndef GM_BROKER_SCHEDULE_GRANT_H
#define GM_BROKER_SCHEDULE_GRANT_H

#include "roles/broker/schedule/pick.h"
#include "roles/broker/state/state.h"

/* Leases the task and replies with the lease. */
enum gm_status gm_broker_grant(struct gm_broker *broker, const struct gm_broker_offer *offer,
                               const struct gm_broker_parked *request) GM_MUST_USE;

#endif
