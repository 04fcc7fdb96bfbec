/* Requests for a lease, and those that wait for one. */
#ifndef GM_BROKER_SCHEDULE_ASK_H
#define GM_BROKER_SCHEDULE_ASK_H

#include "broker/state/state.h"

/* The operations that the asking slot computes: what it says, or those of the first release. */
struct gm_op_set gm_broker_operations(const struct gm_msg_lease_ask *ask);
/* Serves LEASE_ASK: an old lease, a new one, a wait, or none. */
enum gm_status gm_broker_lease_ask(struct gm_broker *broker,
                                   const struct gm_msg_lease_ask *ask) GM_MUST_USE;
/* Gives tasks to those who wait; tells those whose time is over that there is none. */
enum gm_status gm_broker_parked_serve(struct gm_broker *broker) GM_MUST_USE;

#endif
