/* Handles workers' requests for a lease, including those that wait until a task is ready. */
#ifndef GM_BROKER_SCHEDULE_ASK_H
#define GM_BROKER_SCHEDULE_ASK_H

#include "roles/broker/state/state.h"

/* Handles a LEASE_ASK request. The slot gets its existing lease again, gets a new one, waits, or is
   told that there is none. */
enum gm_status gm_broker_lease_ask(struct gm_broker *broker,
                                   const struct gm_msg_lease_ask *ask) GM_MUST_USE;
/* Gives tasks to the waiting lease requests, and tells those that have timed out that there is
   none. */
enum gm_status gm_broker_parked_serve(struct gm_broker *broker) GM_MUST_USE;

#endif
