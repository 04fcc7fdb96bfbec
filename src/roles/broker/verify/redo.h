/* Compares a trusted worker's result with the results of workers that left their audit challenge
   unanswered (jobs/unanswered.h). */
#ifndef GM_BROKER_VERIFY_REDO_H
#define GM_BROKER_VERIFY_REDO_H

#include "roles/broker/state/state.h"

/* Compares a trusted worker's signed result with all results of the same task whose audit went
   unanswered. Call it whatever the purpose of the trusted lease was. */
enum gm_status gm_broker_unanswered_compare(struct gm_broker *broker,
                                            struct gm_broker_lease *trusted) GM_MUST_USE;

#endif
