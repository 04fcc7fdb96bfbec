/* What a key loses when the operator takes a right from it. */
#ifndef GM_BROKER_MEMBERS_EXPEL_H
#define GM_BROKER_MEMBERS_EXPEL_H

#include "broker/state/state.h"

/* Ends the waiting requests and the leases that their keys may no longer have, and cancels the jobs
   of banned and removed keys. Nobody has lied, so no pay is forfeited and nothing is rechecked. */
enum gm_status gm_broker_expel(struct gm_broker *broker) GM_MUST_USE;

#endif
