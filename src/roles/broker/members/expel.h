/* Enforces the operator's decision to ban or remove a key, or to take a role from it. */
#ifndef GM_BROKER_MEMBERS_EXPEL_H
#define GM_BROKER_MEMBERS_EXPEL_H

#include "roles/broker/state/state.h"

/* Ends the waiting requests and the leases of keys that are no longer entitled to them, and cancels
   the jobs of banned and removed keys. No fraud is involved, so no pay is forfeited and nothing is
   rechecked. */
enum gm_status gm_broker_expel(struct gm_broker *broker) GM_MUST_USE;

#endif
