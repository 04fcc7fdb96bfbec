/* Compares a trusted worker's result with those whose challenge went unanswered
 * (jobs/unanswered.h). */
#ifndef GM_BROKER_VERIFY_REDO_H
#define GM_BROKER_VERIFY_REDO_H

#include "broker/state/state.h"

/* A trusted worker has attested a task, for whatever reason: compares it with all that is owed an
   answer for about the same one. */
enum gm_status gm_broker_unanswered_compare(struct gm_broker *broker,
                                            struct gm_broker_lease *trusted) GM_MUST_USE;

#endif
